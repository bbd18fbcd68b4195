//! Decides which rows a sampling rule keeps.
//!
//! The hash has no key and no seed. So all distributors, retries and rules agree, and a trace that a rule with `keep: 0.1`
//! keeps is also kept by one with `keep: 0.5`.

use larch_limits::IngestRule;
use larch_types::Labels;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::error::RuleError;
use crate::find::{Findings, Names};
use crate::rule_set::RuleSet;
use crate::selector::IncomingRow;
use crate::unescape::Unescaped;

#[derive(Debug)]
pub(crate) struct Sampler {
    /// Rows with a larger hash are dropped.
    highest: u64,
    /// The field to hash, as the name of rule 0.
    field: Option<Names>,
}

impl Sampler {
    pub(crate) fn new(rule: &IngestRule) -> Self {
        let mut names = Names::default();
        names.add_field(&rule.by, 0);
        Self { highest: (rule.keep * u64::MAX as f64) as u64, field: (!rule.by.is_empty()).then_some(names) }
    }

    /// A row without the field is hashed by its time and line. An import may give it other labels and metadata than a push.
    pub(crate) fn keeps(&self, labels: &Labels, row: IncomingRow<'_>) -> Result<bool, RuleError> {
        let of_field = match &self.field {
            Some(field) => hash_field(field, labels, row)?,
            None => None,
        };
        let of_row = || xxh3_64_with_seed(row.line, row.timestamp.nanos().cast_unsigned());
        Ok(of_field.unwrap_or_else(of_row) <= self.highest)
    }
}

fn hash_field(field: &Names, labels: &Labels, row: IncomingRow<'_>) -> Result<Option<u64>, RuleError> {
    let rules = RuleSet::of(0);
    let labels = labels.iter().map(|label| (label.name.as_bytes(), label.value.as_bytes()));
    for (name, value) in row.metadata.iter().copied().chain(labels) {
        if !value.is_empty() && !field.rules_for(name, rules).is_empty() {
            return Ok(Some(xxh3_64(value)));
        }
    }
    let text = Unescaped::new(row.line)?;
    let mut findings = Findings::new(&text);
    field.find(&mut findings, rules, RuleSet::first);
    Ok(findings.finish()?.first().map(|found| xxh3_64(&text.bytes[found.range.clone()])))
}
