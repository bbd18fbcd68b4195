//! The delete requests of the tenant in Larch. They also hide lines that arrive later, so such lines can never be verified.

use larch_client::Row;
use larch_logql::{InputRow, QueryBudget, RowFilter};
use larch_types::{ByteSize, PushStamp, RowOrder, StreamId};

use super::identity::labels_of;
use super::peer::{Peer, optional};
use crate::delete::range_of;
use crate::failure::Failure;
use crate::process::now;
use crate::terminal::Progress;
use crate::times::Range;

/// Limit for compiling a request, and for applying it to a line. Real ones need kilobytes.
const MAX_MEMORY: ByteSize = ByteSize::mib(64);

pub(super) struct Deletes(Vec<(Range, RowFilter)>);

impl Deletes {
    /// Has no requests if deletes are off, or the credentials may not list them.
    pub(super) async fn read(target: &Peer, progress: &Progress, range: Range) -> Result<Self, Failure> {
        let requests = target.ask(progress, async || optional(target.client.deletes().await)).await?;
        let mut filters = Vec::new();
        for request in requests.unwrap_or_default() {
            let times = range_of(&request);
            if times.overlaps(range) {
                filters.push((times, RowFilter::new(&request.query, MAX_MEMORY.as_u64())));
            }
        }
        Ok(Self(filters))
    }

    pub(super) fn hide(&self, row: &Row) -> bool {
        self.0
            .iter()
            .any(|(times, filter)| (times.start..times.end).contains(&row.timestamp) && matches(filter, row))
    }
}

/// After an error, the row is imported. Its verification then shows whether Larch returns it.
fn matches(filter: &RowFilter, row: &Row) -> bool {
    let Some(labels) = labels_of(row).filter(|labels| filter.matches_stream(labels)) else { return false };
    let metadata = Vec::from_iter(row.metadata.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let input = InputRow {
        stream: StreamId::of(&labels),
        labels: &labels,
        order: RowOrder { timestamp: row.timestamp, stamp: PushStamp(0), index: 0 },
        line: row.line.as_bytes(),
        metadata: &metadata,
        level: None,
    };
    filter.matching_rows([input], now(), &QueryBudget::new(MAX_MEMORY)).is_ok_and(|found| !found.is_empty())
}
