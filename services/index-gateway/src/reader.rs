//! Reads the footers and pages that one planner call needs. Its errors name the affected object.

use std::sync::Arc;

use larch_proto::{NeedleGroup, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{Corrupt, OrdinalSet, Probe, ReadError, Segment};
use larch_store::{PossibleChunks, SegmentError, Segments, SelectedRows};
use larch_types::TenantId;

use crate::failure::failed;
use crate::selection::{SuspectStreams, VisibleSelection};

/// Segments that one call opens in parallel, because their footers may have to be fetched from the store.
pub(crate) const PARALLEL_SEGMENTS: usize = 16;

#[derive(Clone, Copy)]
pub(crate) struct SegmentReader<'a> {
    pub(crate) segments: &'a Segments,
    pub(crate) tenant: &'a TenantId,
    pub(crate) selection: &'a VisibleSelection,
}

/// An open segment and its selected streams.
pub(crate) struct OpenSegment<'e> {
    pub(crate) entry: &'e SegmentEntry,
    pub(crate) segment: Arc<Segment>,
    pub(crate) streams: OrdinalSet,
}

impl SegmentReader<'_> {
    /// See [`VisibleSelection::candidates`].
    pub(crate) async fn open_candidates<'e>(
        self,
        entry: &'e SegmentEntry,
    ) -> Result<(OpenSegment<'e>, Option<SuspectStreams>), CallError> {
        let segment = self.segments.open(self.tenant, entry).await.map_err(|error| failed(&error))?;
        let (streams, suspects) = self.selection.candidates(entry, &segment).await?;
        Ok((OpenSegment { entry, segment, streams }, suspects))
    }

    /// Returns the chunks that can have a selected row with one needle of every group.
    pub(crate) async fn possible_chunks(
        self,
        open: &OpenSegment<'_>,
        needles: &[NeedleGroup],
    ) -> Result<PossibleChunks, CallError> {
        let selected =
            SelectedRows { segment: &open.segment, streams: &open.streams, range: self.selection.range() };
        let resolve = |probe: Probe| self.resolve(open.entry, probe);
        let corrupt = |error: Corrupt| self.corrupt(open.entry, error);
        larch_store::possible_chunks(selected, needles, resolve, corrupt).await
    }

    async fn resolve(self, entry: &SegmentEntry, probe: Probe) -> Result<OrdinalSet, CallError> {
        let ranges: Vec<_> = probe.ranges().collect();
        let fetched =
            self.segments.pages(self.tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
        match probe.chunks(&fetched.pages) {
            Ok(found) => Ok(found),
            Err(error) => {
                self.segments.forget(self.tenant, entry, &ranges).await;
                Err(self.corrupt(entry, error))
            }
        }
    }

    pub(crate) fn corrupt(self, entry: &SegmentEntry, error: impl Into<ReadError>) -> CallError {
        failed(&SegmentError::in_page(self.tenant, entry, error))
    }
}
