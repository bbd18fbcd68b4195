//! Reads pages of planned chunks.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::TryFutureExt;
use larch_engine::ReadFailure;
use larch_proto::{Direction, SegmentEntry};
use larch_rpc::{CallError, Deadline};
use larch_segment::{Chunk, ChunkDirectory, Column, Columns, PageRef, ReadError};
use larch_store::{FetchedPages, Needles, SegmentError, Segments};
use larch_types::{ErrorKind, TenantId, Timestamp};

use super::received::ReceivedPages;
use crate::cpu::Cpu;
use crate::rows::budget::to_call_error;
use crate::rows::reads::Read;
use crate::rows::statistics::ReadCounters;

/// Reader for one read of one tenant.
pub(crate) struct Reader {
    segments: Segments,
    /// Pages of segments that are not in the store.
    pub(crate) received: Option<ReceivedPages>,
    tenant: TenantId,
    pub(crate) needles: Needles,
    pub(crate) direction: Direction,
    start: Timestamp,
    end: Timestamp,
    pub(crate) cpu: Cpu,
    counters: Arc<ReadCounters>,
    deadline: Deadline,
}

/// Location of a chunk.
#[derive(Debug)]
pub(crate) struct ChunkPlace {
    pub(crate) entry: Arc<SegmentEntry>,
    pub(crate) directory: ChunkDirectory<'static>,
}

impl ChunkPlace {
    pub(crate) fn of(entry: &Arc<SegmentEntry>, directory: &Bytes) -> Result<Arc<Self>, CallError> {
        let directory = ChunkDirectory::decode(directory, entry.object_bytes)
            .map_err(|error| CallError::new(error.kind(), format!("segment {}: {error}", entry.id)))?;
        Ok(Arc::new(Self { entry: Arc::clone(entry), directory }))
    }
}

pub(crate) type Pages = Vec<(PageRef, Bytes)>;

impl Reader {
    pub(crate) fn new(
        segments: Segments,
        tenant: TenantId,
        read: &Read,
        cpu: Cpu,
        counters: Arc<ReadCounters>,
        deadline: Deadline,
    ) -> Result<Self, CallError> {
        let needles =
            Needles::new(&read.needles).map_err(|error| CallError::new(error.kind(), error.to_string()))?;
        let Read { direction, start, end, .. } = *read;
        Ok(Self { segments, received: None, tenant, needles, direction, start, end, cpu, counters, deadline })
    }

    pub(crate) fn has_time(&self, nanos: i64) -> bool {
        let time = Timestamp::from_nanos(nanos);
        self.start <= time && time < self.end
    }

    /// Fetches columns of chunks that are all in one segment. Returns the pages of each chunk. Omits the
    /// column with the streams, because the plan has them.
    pub(crate) async fn pages(&self, wanted: &[(&ChunkPlace, Columns)]) -> Result<Vec<Pages>, CallError> {
        let Some((place, _)) = wanted.first() else { return Ok(Vec::new()) };
        let mut refs: Vec<Vec<PageRef>> = Vec::with_capacity(wanted.len());
        for (place, columns) in wanted {
            let mut pages = place.directory.pages(*columns);
            pages.retain(|page| page.column != Column::Streams);
            refs.push(pages);
        }
        self.fetch(&place.entry, refs).await
    }

    /// Like `pages`, for one chunk.
    pub(crate) async fn pages_of(&self, place: &ChunkPlace, columns: Columns) -> Result<Pages, CallError> {
        Ok(self.pages(&[(place, columns)]).await?.pop().unwrap_or_default())
    }

    /// Fetches pages of chunks that are all in one segment. Returns the pages of each chunk.
    pub(crate) async fn fetch(
        &self,
        segment: &SegmentEntry,
        wanted: Vec<Vec<PageRef>>,
    ) -> Result<Vec<Pages>, CallError> {
        let ranges: Vec<Range<u64>> = wanted.iter().flatten().map(|page| page.range.clone()).collect();
        let received = |range: &Range<u64>| self.received.as_ref()?.get(segment.id, range.start);
        let fetched = match ranges.iter().map(received).collect() {
            Some(pages) => FetchedPages { pages, ..FetchedPages::default() },
            None => {
                let fetch = self.segments.pages(&self.tenant, segment, &ranges);
                let fetch = fetch.map_err(|error| CallError::new(error.kind(), error.to_string()));
                self.deadline.wait_for("the object store", fetch).await?
            }
        };
        add(&self.counters.pages, ranges.len() as u64);
        add(&self.counters.page_bytes, ranges.iter().map(|range| range.end - range.start).sum());
        add(&self.counters.pages_from_cache, fetched.from_cache);
        add(&self.counters.page_bytes_from_cache, fetched.bytes_from_cache);
        let mut bytes = fetched.pages.into_iter();
        let mut checksums = fetched.checksums.into_iter();
        let of_chunk = |refs: Vec<PageRef>| -> Pages {
            refs.into_iter()
                .map(|page| {
                    (PageRef { checksum: checksums.next(), ..page }, bytes.next().unwrap_or_default())
                })
                .collect()
        };
        Ok(wanted.into_iter().map(of_chunk).collect())
    }

    pub(crate) fn count_chunk(&self) {
        add(&self.counters.chunks, 1);
    }

    pub(crate) fn count_decompressed(&self, chunk: &Chunk) {
        add(&self.counters.decompressed_bytes, chunk.decoded_bytes());
    }

    /// Builds the error for a chunk that the engine could not read.
    pub(crate) async fn report(&self, place: &ChunkPlace, failure: ReadFailure) -> CallError {
        match failure {
            ReadFailure::Query(error) => to_call_error(&error),
            ReadFailure::Plan => invalid_plan(),
            ReadFailure::Chunk(error) => self.report_unreadable(place, error).await,
        }
    }

    /// Builds the error for an unreadable chunk. Removes its pages from the cache, because the object itself
    /// may be intact.
    pub(crate) async fn report_unreadable(&self, place: &ChunkPlace, error: ReadError) -> CallError {
        let pages = place.directory.pages(Columns::ALL);
        let ranges: Vec<Range<u64>> = pages.into_iter().map(|page| page.range).collect();
        self.segments.forget(&self.tenant, &place.entry, &ranges).await;
        let received = |range: &Range<u64>| self.received.as_ref()?.get(place.entry.id, range.start);
        let is_stored = ranges.iter().all(|range| received(range).is_none());
        let text = match error {
            ReadError::Corrupt(_) if is_stored => {
                SegmentError::in_page(&self.tenant, &place.entry, error).to_string()
            }
            _ => format!("segment {}: {error}", place.entry.id),
        };
        CallError::new(error.kind(), text)
    }
}

/// Error for a plan whose rows or streams do not exist. Plans of other processes are checked when they are
/// received, so this is a bug.
pub(crate) fn invalid_plan() -> CallError {
    CallError::new(ErrorKind::Internal, "a plan refers to rows or streams that do not exist")
}

fn add(counter: &AtomicU64, amount: u64) {
    counter.fetch_add(amount, Ordering::Relaxed);
}
