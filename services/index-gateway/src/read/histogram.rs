//! Counts rows and bytes per stream and time cell, using only footers.

use std::num::NonZeroU32;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{CountedLabels, HistogramBatch, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{Corrupt, OrdinalSet, Segment};
use larch_store::SegmentCounter;
use larch_types::ErrorKind;

use super::open::open_segment;
use crate::reader::{OpenSegment, PARALLEL_SEGMENTS, SegmentReader};

/// Limit for stream and time cells without a histogram. Beyond it, reading the rows costs no more.
const MAX_GAPS: usize = 100_000;

/// A stream without a histogram is looked up twice: here, and in the plan for its rows. That takes as long as counting
/// this many rows by their times, which is the work that histograms save.
const ROWS_PER_SPARSE_STREAM: u64 = 256;

/// This many streams without a histogram cost less than a millisecond.
const FEW_SPARSE_STREAMS: u64 = 256;

/// How much of a selection the histograms cover.
#[derive(Default)]
struct Density {
    /// Streams without a histogram. They count once for each segment.
    sparse_streams: u64,
    /// Rows of the others.
    dense_rows: u64,
}

pub(crate) struct HistogramResult<P> {
    pub(crate) batches: P,
    pub(crate) chunks_in_range: u64,
}

pub(crate) async fn read(
    reader: SegmentReader<'_>,
    entries: &[SegmentEntry],
    minutes_per_cell: NonZeroU32,
    labels: CountedLabels,
) -> Result<HistogramResult<impl Iterator<Item = HistogramBatch> + Send + 'static>, CallError> {
    let calls: Vec<_> = entries.iter().map(|entry| open_segment(reader, entry)).collect();
    let mut opened = stream::iter(calls).buffered(PARALLEL_SEGMENTS);
    let mut counting = SegmentCounter::new(reader.selection.range(), minutes_per_cell, labels);
    let mut density = Density::default();
    while let Some(OpenSegment { entry, segment, streams }) = opened.try_next().await? {
        density.add(&segment, &streams).map_err(|error| reader.corrupt(entry, error))?;
        let is_sparse =
            density.sparse_streams > FEW_SPARSE_STREAMS + density.dense_rows / ROWS_PER_SPARSE_STREAM;
        if !is_sparse {
            counting.add(&segment, entry, &streams).map_err(|error| reader.corrupt(entry, error))?;
        }
        if is_sparse || counting.gaps() > MAX_GAPS {
            let text = "too many streams have no histogram; read their rows instead";
            return Err(CallError::new(ErrorKind::Unprocessable, text));
        }
    }
    let chunks_in_range = counting.chunks();
    Ok(HistogramResult { batches: counting.finish(), chunks_in_range })
}

impl Density {
    fn add(&mut self, segment: &Segment, streams: &OrdinalSet) -> Result<(), Corrupt> {
        let dense = segment.histograms().map_or(Ok(Vec::new()), |all| all.streams_among(streams))?;
        self.sparse_streams += (streams.len() - dense.len()) as u64;
        let mut walk = segment.index().walk();
        let mut spans = Vec::new();
        for stream in dense {
            walk.spans(stream, &mut spans)?;
            self.dense_rows += spans.iter().map(|span| u64::from(span.rows)).sum::<u64>();
        }
        Ok(())
    }
}
