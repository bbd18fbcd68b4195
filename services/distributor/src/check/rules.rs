//! Passes the rows of a stream through the tenant's ingest rules, and accounts for those that do not come out.

use std::collections::BTreeMap;
use std::slice;

use larch_ingest_rules::RuleError;

use super::problems::Problem;
use super::{CheckContext, CheckedPush, volume_of};
use crate::error::PushError;
use crate::ingest_rules::{PushRules, arrived_labels};
use crate::labels::StreamLabels;
use crate::metrics::{Account, Volume};
use crate::pushed::PushedEntry;

impl CheckedPush {
    /// Returns the remaining rows. Dropped ones are a success for the client.
    pub(super) fn apply_rules(
        &mut self,
        against: &CheckContext<'_>,
        rules: &mut PushRules<'_>,
        labels: &StreamLabels,
        account: Account<'_>,
        mut entries: Vec<PushedEntry>,
    ) -> Result<Vec<PushedEntry>, PushError> {
        let (arrived, changed_by) = arrived_labels(labels);
        let Some(stream) = rules.run.stream(&arrived, changed_by) else { return Ok(entries) };
        let mut dropped = BTreeMap::<usize, Volume>::new();
        let mut kept = 0;
        for place in 0..entries.len() {
            let outcome = rules.apply(&stream, &mut entries[place]);
            let row = slice::from_ref(&entries[place]);
            match outcome {
                Ok(None) => {
                    rules.reserve()?;
                    entries.swap(kept, place);
                    kept += 1;
                }
                Ok(Some(rule)) => dropped.entry(rule).or_default().add(volume_of(row)),
                Err(error @ RuleError::Stopped) => return Err(error.into()),
                Err(error) => {
                    let problem = Problem::RuleFailed { stream: &labels.text, error };
                    against.discard(
                        account,
                        Some(&labels.labels),
                        problem.reason(),
                        volume_of(row),
                        &problem,
                    );
                    self.problems.add(&problem, row);
                }
            }
        }
        for (rule, volume) in dropped {
            let reason = format!("rule:{}", rules.run.rules().rule(rule).name);
            against.usage.dropped(Some(&labels.labels), &reason, volume);
        }
        entries.truncate(kept);
        Ok(entries)
    }
}
