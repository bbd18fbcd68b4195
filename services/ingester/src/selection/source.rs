//! One source of rows for a query: plain rows, sealed rows, or an open segment file.

use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use larch_proto::{NeedleGroup, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{
    Chunk, ChunkInfo, Columns, Corrupt, OrdinalSet, Probe, ReadError, RowPart, SealedRows, Segment, Selector,
    Snapshot, StreamWalk,
};
use larch_store::{PossibleChunks, SelectedRows, StreamIndex, plain_entry_of, possible_chunks};
use larch_types::{ErrorKind, Labels, StreamId};

use super::VisibleSelection;
use crate::segment_file::OpenFile;

#[derive(Clone)]
pub(crate) enum Source {
    Plain(Snapshot),
    Segment(LocalSegment),
}

/// A segment on this node.
#[derive(Clone)]
pub(crate) enum LocalSegment {
    Sealed(Arc<SealedRows>),
    File(OpenFile),
}

impl From<&RowPart> for Source {
    fn from(part: &RowPart) -> Self {
        match part {
            RowPart::Plain(rows) => Self::Plain(rows.snapshot()),
            RowPart::Sealed(rows) => Self::Segment(LocalSegment::Sealed(Arc::clone(rows))),
        }
    }
}

impl LocalSegment {
    pub(crate) fn segment(&self) -> &Segment {
        match self {
            Self::Sealed(rows) => rows.segment(),
            Self::File(file) => file.segment(),
        }
    }

    pub(crate) fn entry(&self) -> SegmentEntry {
        let bytes = match self {
            Self::Sealed(rows) => rows.object().len() as u64,
            Self::File(file) => file.file().bytes,
        };
        plain_entry_of(self.segment(), bytes)
    }

    /// Reads ranges that the segment's footer names.
    pub(crate) async fn read(&self, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, CallError> {
        match self {
            Self::Sealed(rows) => Ok(ranges
                .iter()
                .map(|range| rows.object().slice(range.start as usize..range.end as usize))
                .collect()),
            Self::File(file) => file.read(ranges).await,
        }
    }

    /// The chunks that can have rows of these streams with the needles.
    pub(crate) async fn possible_chunks(
        &self,
        streams: &OrdinalSet,
        selection: &VisibleSelection,
        needles: &[NeedleGroup],
    ) -> Result<PossibleChunks, CallError> {
        let resolve = |probe: Probe| async move {
            let pages = self.read(probe.ranges().collect()).await?;
            probe.chunks(&pages).map_err(|error| self.unreadable(error))
        };
        let selected =
            SelectedRows { segment: self.segment(), streams, range: (selection.start, selection.end) };
        possible_chunks(selected, needles, resolve, |error: Corrupt| self.unreadable(error)).await
    }

    pub(crate) fn unreadable(&self, error: impl Display) -> CallError {
        match self {
            Self::Sealed(_) => CallError::new(ErrorKind::Internal, format!("read sealed rows: {error}")),
            Self::File(file) => {
                CallError::new(ErrorKind::Corrupt, format!("segment file {}: {error}", file.file().name()))
            }
        }
    }
}

impl Source {
    /// The source as a segment, if it is one and has no expired or deleted rows. Its index and pages can then
    /// stand for its rows.
    pub(crate) fn visible_segment(&self, selection: &VisibleSelection) -> Option<&LocalSegment> {
        let Self::Segment(local) = self else { return None };
        let totals = local.segment().totals();
        (!selection.hidden.touches(totals.first_time, totals.last_time)).then_some(local)
    }

    /// Whether the source may have rows in the time range.
    pub(crate) fn may_overlap(&self, selection: &VisibleSelection) -> bool {
        let Self::Segment(local) = self else { return true };
        let totals = local.segment().totals();
        totals.first_time < selection.end && selection.start <= totals.last_time
    }

    /// Whether rows of the source, at any time, can be expired or deleted.
    pub(crate) fn may_have_hidden_rows(&self, selection: &VisibleSelection) -> bool {
        match self {
            Self::Plain(snapshot) => {
                let mut infos = snapshot.chunks().iter().map(|chunk| chunk.info());
                infos.any(|info| selection.hidden.touches(info.first_time, info.last_time))
            }
            Self::Segment(_) => self.visible_segment(selection).is_none(),
        }
    }

    /// The streams that the selection matches. With patterns, the source must have no hidden rows.
    pub(crate) async fn selected(&self, selection: &VisibleSelection) -> Result<OrdinalSet, CallError> {
        let source = self.clone();
        selection
            .run_if(selection.is_costly(), move |selection, budget| selection.streams(&source, budget))
            .await
    }

    pub(crate) fn labels(&self, stream: u32) -> Result<Labels, CallError> {
        match self {
            Self::Plain(snapshot) => Ok(snapshot.labels(stream)),
            Self::Segment(local) => {
                local.segment().index().labels(stream).map_err(|error| local.unreadable(error))
            }
        }
    }

    /// Label names of these streams, sorted.
    pub(crate) fn names_of(&self, streams: &OrdinalSet) -> Result<Vec<String>, CallError> {
        match self {
            Self::Plain(snapshot) => Ok(snapshot.names_of(streams)),
            Self::Segment(local) => {
                local.segment().index().names_of(streams).map_err(|error| local.unreadable(error))
            }
        }
    }

    /// Reads the canonical labels of many streams.
    pub(crate) fn texts(&self) -> StreamTexts<'_> {
        match self {
            Self::Plain(snapshot) => StreamTexts::Plain(snapshot),
            Self::Segment(local) => StreamTexts::Segment(local, Box::new(local.segment().index().walk())),
        }
    }

    pub(crate) fn stream_id(&self, stream: u32) -> Result<StreamId, CallError> {
        match self {
            Self::Plain(snapshot) => Ok(snapshot.stream_id(stream)),
            Self::Segment(local) => {
                local.segment().index().stream_id(stream).map_err(|error| local.unreadable(error))
            }
        }
    }

    pub(crate) fn chunks(&self) -> Vec<ChunkInfo> {
        match self {
            Self::Plain(snapshot) => snapshot.chunks().iter().map(|chunk| *chunk.info()).collect(),
            Self::Segment(local) => local.segment().chunks().collect(),
        }
    }

    /// Reads a chunk. With lines, it yields to other tasks first, because the caller searches them for about a millisecond.
    pub(crate) async fn chunk(&self, number: usize, columns: Columns) -> Result<Arc<Chunk>, CallError> {
        if columns.lines {
            tokio::task::yield_now().await;
        } else {
            tokio::task::consume_budget().await;
        }
        match self {
            Self::Plain(snapshot) => Ok(Arc::clone(&snapshot.chunks()[number])),
            Self::Segment(local) => {
                let pages = local.segment().pages(number as u32, columns);
                let bytes = local.read(pages.iter().map(|page| page.range.clone()).collect()).await?;
                Ok(Arc::new(local.segment().chunk(number as u32, pages.into_iter().zip(bytes).collect())))
            }
        }
    }

    pub(crate) fn unreadable(&self, error: &ReadError) -> CallError {
        match self {
            // Never happens: plain rows are not encoded. The error only exists for stored chunks.
            Self::Plain(_) => CallError::new(ErrorKind::Internal, format!("read rows in memory: {error}")),
            Self::Segment(local) => local.unreadable(error),
        }
    }
}

impl StreamIndex for Source {
    type Error = CallError;

    fn streams(&self) -> u32 {
        match self {
            Self::Plain(snapshot) => snapshot.streams(),
            Self::Segment(local) => local.segment().index().streams(),
        }
    }

    fn stream_id(&self, stream: u32) -> Result<StreamId, CallError> {
        self.stream_id(stream)
    }

    fn select(&self, selectors: &[Selector<'_>]) -> Result<OrdinalSet, CallError> {
        match self {
            Self::Plain(snapshot) => Ok(snapshot.select(selectors)),
            Self::Segment(local) => {
                local.segment().index().select(selectors).map_err(|error| local.unreadable(error))
            }
        }
    }

    fn values_of(&self, name: &str, streams: &OrdinalSet) -> Result<Vec<String>, CallError> {
        match self {
            Self::Plain(snapshot) => Ok(snapshot.values_of(name, streams)),
            Self::Segment(local) => {
                local.segment().index().values_of(name, streams).map_err(|error| local.unreadable(error))
            }
        }
    }
}

/// Canonical labels of streams. It is fastest if streams are asked for in ascending order.
pub(crate) enum StreamTexts<'a> {
    Plain(&'a Snapshot),
    Segment(&'a LocalSegment, Box<StreamWalk<'a>>),
}

impl StreamTexts<'_> {
    pub(crate) fn get(&mut self, stream: u32) -> Result<String, CallError> {
        match self {
            Self::Plain(snapshot) => Ok(snapshot.canonical(stream)),
            Self::Segment(local, walk) => walk.canonical(stream).map_err(|error| local.unreadable(error)),
        }
    }
}
