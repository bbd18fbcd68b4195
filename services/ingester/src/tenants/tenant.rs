//! One tenant on this node.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use larch_proto::{AppendEntry, AppendRequest, AppendStream, WalPosition};
use larch_segment::{PushPart, Row};
use larch_telemetry::Counter;
use larch_types::{InvalidLabels, Labels, Monotonic, StreamId, TenantId};
use tracing::error;

use super::feed::{Feed, FeedCount};
use super::flush_state::FlushState;
use super::rows::TenantRows;
use super::streams::Streams;
use crate::record::PushOrigin;

pub(crate) struct Tenant {
    pub(crate) id: TenantId,
    /// Active streams and their limits.
    pub(crate) streams: Streams,
    /// Streams of recent imports. A stream can be in both tables.
    pub(crate) imported_streams: Streams,
    /// Latest pushes, for live tails.
    pub(crate) feed: Feed,
    pub(crate) rows: TenantRows,
    pub(crate) flushes: FlushState,
    /// Memory of the rows when [`super::Tenants::update_memory`] was called last.
    memory: AtomicUsize,
}

/// Rows of one stream of a push that the node had already.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Duplicates {
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    pub(crate) metadata_bytes: u64,
}

/// Result of applying a push that is in the log.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedPush {
    /// One for each stream.
    pub(crate) duplicates: Vec<Duplicates>,
    /// Rows that no segment can hold. This version refuses them before they are logged, so another version has
    /// logged them.
    pub(crate) unfit: u64,
}

impl AppliedPush {
    /// Counts and logs the record if it has unfit rows.
    pub(crate) fn report_unfit(
        &self,
        tenant: &TenantId,
        position: WalPosition,
        unreadable_records: &Counter,
    ) {
        if self.unfit > 0 {
            unreadable_records.inc();
            let position = position.0;
            let rows = self.unfit;
            error!(%tenant, position, rows, "the log has rows that no segment can hold; they are skipped");
        }
    }
}

impl Tenant {
    pub(crate) fn new(id: TenantId, feeds: FeedCount) -> Self {
        Self {
            id,
            streams: Streams::default(),
            imported_streams: Streams::default(),
            feed: Feed::new(feeds),
            rows: TenantRows::new(),
            flushes: FlushState::default(),
            memory: AtomicUsize::new(0),
        }
    }

    /// Adds the rows of a logged push to memory and offers them to live tails.
    pub(crate) fn apply(
        &self,
        request: &Arc<AppendRequest>,
        origin: &PushOrigin,
        position: WalPosition,
        now: Monotonic,
    ) -> Result<AppliedPush, InvalidLabels> {
        let outcome = self.rows.apply(origin, position, now, |arena| {
            let mut outcome = AppliedPush {
                duplicates: Vec::with_capacity(request.streams.len()),
                ..AppliedPush::default()
            };
            for stream in &request.streams {
                let mut duplicates = Duplicates::default();
                for_each_part(request, stream, |part| {
                    let pushed = arena.apply(part);
                    duplicates.rows += pushed.duplicates as u64;
                    duplicates.bytes += pushed.duplicate_bytes as u64;
                    duplicates.metadata_bytes += pushed.duplicate_metadata_bytes as u64;
                    outcome.unfit += pushed.unfit as u64;
                })?;
                outcome.duplicates.push(duplicates);
            }
            Ok(outcome)
        })?;
        // Tails have got adopted rows from their primary, possibly hours ago.
        if !request.is_import && !matches!(origin, PushOrigin::Adopted(_)) {
            self.feed.offer(request, position, now);
        }
        Ok(outcome)
    }

    /// The table that counts the streams of a push.
    pub(crate) fn streams_of(&self, request: &AppendRequest) -> &Streams {
        if request.is_import { &self.imported_streams } else { &self.streams }
    }

    /// Whether the tenant has neither rows nor files nor tails here, and no stream was pushed to for a while.
    pub(crate) fn is_idle(&self) -> bool {
        let streams = self.streams.counts().active + self.imported_streams.counts().active;
        self.rows.is_empty() && self.feed.is_unused() && streams == 0
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory.load(Ordering::Relaxed)
    }

    /// Notes the memory of the rows and returns the change.
    pub(super) fn set_memory(&self, bytes: usize) -> isize {
        bytes as isize - self.memory.swap(bytes, Ordering::Relaxed) as isize
    }
}

/// Splits the rows of a stream as the arena takes them: each part has rows with consecutive places in the push.
/// Rows 0, 1, 2, 5 and 6 make the parts 0..=2 and 5..=6.
pub(crate) fn for_each_part(
    request: &AppendRequest,
    stream: &AppendStream,
    mut visit: impl FnMut(&PushPart<'_>),
) -> Result<(), InvalidLabels> {
    let labels: Labels = stream.labels.parse()?;
    let id = StreamId::of_canonical(&stream.labels);
    for entries in stream.entries.chunk_by(|a, b| a.index.checked_add(1) == Some(b.index)) {
        let pairs = borrowed_pairs(entries);
        let mut rows = Vec::with_capacity(entries.len());
        let mut next_pair = 0;
        for entry in entries {
            let level = entry.level.and_then(|level| request.levels.get(level as usize));
            let end = next_pair + entry.metadata.len();
            rows.push(Row {
                timestamp: entry.timestamp,
                line: &entry.line,
                metadata: &pairs[next_pair..end],
                level: level.map(String::as_str),
            });
            next_pair = end;
        }
        let first_index = entries[0].index;
        visit(&PushPart { labels: &labels, id, stamp: request.stamp, first_index, rows: &rows });
    }
    Ok(())
}

fn borrowed_pairs(entries: &[AppendEntry]) -> Vec<(&str, &str)> {
    let mut pairs = Vec::with_capacity(entries.iter().map(|entry| entry.metadata.len()).sum());
    for entry in entries {
        pairs.extend(entry.metadata.iter().map(|pair| (pair.name.as_str(), pair.value.as_str())));
    }
    pairs
}
