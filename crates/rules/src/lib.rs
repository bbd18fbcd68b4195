//! Alerting and recording rules: reads and checks rule files, and evaluates groups of rules.
//!
//! ```text
//! text of a file ── read_file ── RuleGroup ── check ── GroupProgram ── FoundAlert ── ActiveAlerts
//! ```
//!
//! The crate does no I/O, reads no clock and runs no queries on stored rows. Callers pass times and query results, so
//! the same code runs in a ruler and in tests.
//!
//! Rules come from tenants, so all work on them pays a [`RuleBudget`].

mod alerts;
mod budget;
mod check;
mod expansion;
mod fuzz;
mod group;
mod program;
mod read;
mod schedule;
mod shared;
mod templates;
mod trial;
mod write;

pub use alerts::{ActiveAlert, ActiveAlerts, AlertState, AlertTiming, FoundAlert, LimitExceeded, Transition};
pub use budget::{OverBudget, RuleBudget, sample_bytes, series_bytes};
pub use expansion::{Expansion, Progress};
pub use fuzz::{fuzz_alert_template, fuzz_rules};
pub use group::{Rule, RuleGroup, RuleNamespaces};
pub use program::{GroupProgram, InvalidRule, RuleError, RuleKind, RuleProgram, Series};
pub use read::{InvalidRules, read_file, read_group};
pub use schedule::Schedule;
pub use shared::SharedQueries;
pub use templates::TemplateContext;
pub use write::{fingerprint, write_group, write_namespaces};
