//! Reports and counts the parts of a push that could not be decoded.

use super::problems::Problem;
use super::{CheckContext, CheckedPush, InvalidStream, volume_of};
use crate::decode::InvalidRecord;
use crate::metrics::{Account, Volume};

impl CheckedPush {
    /// Rejects a stream with invalid labels.
    pub(super) fn refuse_unreadable(&mut self, against: &CheckContext<'_>, unreadable: &InvalidStream) {
        let problem = Problem::InvalidLabels { text: &unreadable.text, error: &unreadable.error };
        self.count_without_labels(against, volume_of(&unreadable.entries), &problem);
        self.problems.add(&problem, &unreadable.entries);
    }

    pub(super) fn refuse_invalid(&mut self, against: &CheckContext<'_>, invalid: &[InvalidRecord]) {
        let Some(first) = invalid.first() else { return };
        let line_bytes = invalid.iter().map(|record| record.bytes as u64).sum();
        let volume = Volume { rows: invalid.len() as u64, line_bytes, metadata_bytes: 0 };
        self.count_without_labels(against, volume, &problem_of(first));
        for record in invalid {
            self.problems.add_records(&problem_of(record), [record.record.unwrap_or_default()]);
        }
    }

    fn count_without_labels(&mut self, against: &CheckContext<'_>, volume: Volume, problem: &Problem<'_>) {
        let CheckContext { tenant, compiled, head, metrics, .. } = against;
        let retention_hours = compiled.default_retention();
        let account =
            Account { tenant, protocol: head.protocol, retention_hours, policy: "", internal: false };
        metrics.received(account, volume);
        self.received.add(volume);
        against.discard(account, None, problem.reason(), volume, problem);
    }
}

fn problem_of(invalid: &InvalidRecord) -> Problem<'_> {
    Problem::InvalidRecord { record: invalid.record, reason: &invalid.reason }
}
