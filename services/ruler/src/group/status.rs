//! The state of a group between two evaluations.

use std::collections::BTreeMap;
use std::time::Duration;

use larch_rules::{ActiveAlerts, GroupProgram};
use larch_types::Timestamp;

#[derive(Debug, Clone, Default)]
pub(crate) struct GroupStatus {
    /// In the order of the group.
    pub(crate) rules: Vec<RuleStatus>,
    pub(crate) evaluated_at: Option<Timestamp>,
    pub(crate) took: Duration,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RuleStatus {
    /// Empty for recording rules.
    pub(crate) alerts: ActiveAlerts,
    pub(crate) health: Health,
    pub(crate) last_error: String,
    pub(crate) evaluated_at: Option<Timestamp>,
    pub(crate) took: Duration,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Health {
    /// Not evaluated yet.
    #[default]
    Unknown,
    Good,
    Bad,
}

impl Health {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Good => "ok",
            Self::Bad => "err",
        }
    }
}

impl GroupStatus {
    /// The status before the first evaluation.
    pub(crate) fn unknown(program: &GroupProgram) -> Self {
        Self { rules: vec![RuleStatus::default(); program.rules.len()], ..Self::default() }
    }

    /// The status of a changed group. Rules that existed before keep their alerts.
    pub(crate) fn adapted(&self, before: &GroupProgram, now: &GroupProgram) -> Self {
        let mut old: BTreeMap<String, RuleStatus> =
            rule_keys(before).into_iter().zip(self.rules.iter().cloned()).collect();
        let rules = rule_keys(now).iter().map(|key| old.remove(key).unwrap_or_default()).collect();
        Self { rules, evaluated_at: self.evaluated_at, took: self.took }
    }
}

/// Texts that identify the rules of a group, also after it was edited: name and labels, and a number if several rules
/// have the same.
pub(crate) fn rule_keys(program: &GroupProgram) -> Vec<String> {
    let mut uses: BTreeMap<String, u32> = BTreeMap::new();
    let mut keys = Vec::with_capacity(program.rules.len());
    for rule in &program.rules {
        let key = format!("{} {:?}", rule.name, rule.labels);
        let uses = uses.entry(key.clone()).or_default();
        *uses += 1;
        keys.push(if *uses == 1 { key } else { format!("{key} {uses}") });
    }
    keys
}
