//! Alerting and recording rules: reads and checks rule files, and evaluates groups of rules.
//!
//! ```text
//! text of a file ── read_file ── RuleGroup ── check ── GroupProgram ── FoundAlert ── ActiveAlerts
//! ```
//!
//! The crate does no I/O, reads no clock and runs no queries on stored rows. Callers pass times and query results, so
//! the same code runs in a ruler and for a [`TestFile`].
//!
//! Rules come from tenants, so all work on them pays a [`RuleBudget`].
//!
//! ```
//! use std::collections::BTreeMap;
//!
//! use larch_logql::Sample;
//! use larch_rules::{ActiveAlerts, AlertState, Expansion, GroupProgram, Progress, RuleBudget};
//! use larch_rules::{RuleKind, TemplateContext, read_group};
//! use larch_types::Timestamp;
//!
//! let text = "{name: shop, rules: [{alert: Errors, expr: 'vector(3)', for: 5m}]}";
//! let budget = &mut RuleBudget::default();
//! let program = GroupProgram::new(read_group(text)?.into(), budget)?;
//! let rule = &program.rules[0];
//! let RuleKind::Alerting(timing) = rule.kind else { panic!("a recording rule") };
//!
//! // The caller runs the query of the rule.
//! let mut expansion = Expansion::new(vec![Sample { labels: Default::default(), value: 3.0 }].into());
//! let now = Timestamp::from_secs(1_800_000_000);
//! let context = TemplateContext { external_labels: &BTreeMap::new(), external_url: "", now };
//! let Progress::Done(found) = expansion.advance(rule, &context, budget)? else { panic!("needs a query") };
//!
//! let mut alerts = ActiveAlerts::default();
//! alerts.update(timing, found, 0, now)?;
//! assert_eq!(alerts.state(), AlertState::Pending);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod alerts;
mod budget;
mod check;
mod expansion;
mod fuzz;
mod group;
mod lint;
mod program;
mod read;
mod rows;
mod schedule;
mod shared;
mod templates;
mod test_file;
mod trial;
mod write;

pub use alerts::{ActiveAlert, ActiveAlerts, AlertState, AlertTiming, FoundAlert, LimitExceeded, Transition};
pub use budget::{OverBudget, RuleBudget, sample_bytes, series_bytes};
pub use expansion::{Expansion, Progress};
pub use fuzz::{fuzz_alert_template, fuzz_rules};
pub use group::{Rule, RuleGroup, RuleNamespaces};
pub use lint::RuleFiles;
pub use program::{GroupProgram, InvalidRule, RuleError, RuleKind, RuleProgram, Series};
pub use read::{InvalidRules, read_file, read_group, read_namespaces};
pub use rows::{Column, InvalidRows, QueryResult};
pub use schedule::Schedule;
pub use shared::SharedQueries;
pub use templates::TemplateContext;
pub use test_file::{CheckError, CheckFailure, FileKind, RuleTest, TestFile};
pub use write::{fingerprint, write_file, write_group, write_namespaces, write_readable_group};
