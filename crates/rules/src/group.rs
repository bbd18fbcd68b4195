//! Groups of rules, as they are written in rule files.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::{Span, TenantId};

/// Groups by namespace. A rule file is a namespace.
pub type RuleNamespaces = BTreeMap<String, Vec<Arc<RuleGroup>>>;

/// Rules that are evaluated together, in this order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RuleGroup {
    pub name: String,
    /// Zero means the default of the ruler.
    pub interval: Span,
    /// Queries look at this time before the evaluation, so that late lines count.
    pub query_offset: Span,
    /// Maximum number of alerts or samples of each rule; 0 means no limit.
    pub limit: u64,
    pub rules: Vec<Rule>,
    /// Added to all rules. Labels of a rule win.
    pub labels: BTreeMap<String, String>,
    /// Tenants whose logs the rules read; empty means the group's own tenant.
    pub source_tenants: Vec<TenantId>,
}

/// A rule. A valid one has exactly one of `record` and `alert`, and one of `expr` and `sql`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rule {
    /// Name of the series that a recording rule writes.
    pub record: String,
    /// Name of the alert.
    pub alert: String,
    pub expr: String,
    /// A statement whose rows are the alerts or samples.
    pub sql: String,
    /// How long the expression must hold before the alert fires (`for`).
    pub hold: Span,
    /// How long an alert keeps firing after the expression stopped to hold.
    pub keep_firing_for: Span,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}

impl RuleGroup {
    /// The size of its texts. It is less than that of its YAML, unless that has aliases.
    pub fn text_bytes(&self) -> usize {
        let pairs = |pairs: &BTreeMap<String, String>| -> usize {
            pairs.iter().map(|(name, value)| name.len() + ": \n".len() + value.len()).sum()
        };
        let mut bytes = "name: ".len() + self.name.len() + pairs(&self.labels);
        for rule in &self.rules {
            bytes +=
                "- sql: ".len() + rule.record.len() + rule.alert.len() + rule.expr.len() + rule.sql.len();
            bytes += pairs(&rule.labels) + pairs(&rule.annotations);
        }
        bytes + self.source_tenants.iter().map(|tenant| tenant.as_str().len()).sum::<usize>()
    }
}

impl Rule {
    pub fn name(&self) -> &str {
        if self.record.is_empty() { &self.alert } else { &self.record }
    }
}
