//! Lists the streams of the output with their spans in the inputs, and decides which chunks can be copied.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use larch_segment::{Corrupt, Filter, OrdinalSet, SeriesSpan, StreamRank};
use larch_types::{Labels, StreamId};

use super::MergeError;
use super::input::OpenInput;

/// Smaller chunks are combined row by row: they compress worse, and each costs a query a request.
const MIN_COPIED_BYTES: u64 = 512 << 10;

/// A stream of the output.
pub(super) struct PlannedStream {
    pub(super) labels: Labels,
    /// Sorted by their first times. Those of one input keep their order. Each has a visible row.
    pub(super) spans: Vec<InputSpan>,
}

/// Rows of a stream in one chunk of an input.
#[derive(Debug, Clone, Copy)]
pub(super) struct InputSpan {
    pub(super) input: usize,
    /// Ordinal in the input.
    pub(super) stream: u32,
    pub(super) span: SeriesSpan,
    has_histogram: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct InputChunk {
    pub(super) input: usize,
    pub(super) number: u32,
}

impl PlannedStream {
    /// Whether the inputs have histograms for at least half of its rows. Completing the histogram then pays.
    pub(super) fn is_dense(&self) -> bool {
        let rows = |span: &InputSpan| u64::from(span.span.rows);
        let counted: u64 = self.spans.iter().filter(|span| span.has_histogram).map(rows).sum();
        2 * counted >= self.spans.iter().map(rows).sum::<u64>()
    }
}

impl InputSpan {
    pub(super) const fn chunk(&self) -> InputChunk {
        InputChunk { input: self.input, number: self.span.chunk }
    }
}

/// All streams with visible rows, in segment order.
pub(super) fn list_streams(inputs: &[OpenInput<'_>]) -> Result<Vec<PlannedStream>, MergeError> {
    let mut by_id = HashMap::new();
    for (number, input) in inputs.iter().enumerate() {
        add_streams(number, input, &mut by_id).map_err(|error| input.damaged(error))?;
    }
    let mut streams: Vec<PlannedStream> = by_id.into_values().collect();
    streams.sort_by_cached_key(|stream| StreamRank::of(&stream.labels, StreamId::of(&stream.labels)));
    for stream in &mut streams {
        stream.spans.sort_by_key(|span| span.span.first_time);
    }
    Ok(streams)
}

fn add_streams(
    input: usize,
    open: &OpenInput<'_>,
    by_id: &mut HashMap<StreamId, PlannedStream>,
) -> Result<(), Corrupt> {
    let index = open.segment.index();
    let dense = match open.segment.histograms() {
        Some(histograms) => histograms.streams_among(&OrdinalSet::all(index.streams()))?,
        None => Vec::new(),
    };
    let mut walk = index.walk();
    let mut spans = Vec::new();
    for stream in 0..index.streams() {
        walk.spans(stream, &mut spans)?;
        spans.retain(|span| {
            !open.input.skipped_chunks.contains(&span.chunk)
                && !open.hidden_spans.contains(&(span.chunk, stream))
        });
        if spans.is_empty() {
            continue;
        }
        let planned = match by_id.entry(index.stream_id(stream)?) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(free) => {
                free.insert(PlannedStream { labels: index.labels(stream)?, spans: Vec::new() })
            }
        };
        let has_histogram = dense.binary_search(&stream).is_ok();
        planned.spans.extend(spans.iter().map(|span| InputSpan {
            input,
            stream,
            span: *span,
            has_histogram,
        }));
    }
    Ok(())
}

/// For each input, its large chunks that lose no rows, have enough hash bits, and overlap with no other input.
pub(super) fn unchanged_chunks(inputs: &[OpenInput<'_>], streams: &[PlannedStream]) -> Vec<OrdinalSet> {
    let entries: usize = inputs.iter().filter_map(|open| open.segment.filter()).map(Filter::entries).sum();
    let mut unchanged = Vec::with_capacity(inputs.len());
    for open in inputs {
        let mut chunks = OrdinalSet::none(open.segment.totals().chunks);
        for (number, chunk) in (0..).zip(open.segment.chunks()) {
            let loses_rows =
                open.visible.contains_key(&number) || open.input.skipped_chunks.contains(&number);
            let has_bits = open.segment.filter().is_some_and(|filter| filter.has_bits_for(number, entries));
            if chunk.raw_bytes >= MIN_COPIED_BYTES && !loses_rows && has_bits {
                chunks.insert(number);
            }
        }
        unchanged.push(chunks);
    }
    for stream in streams {
        let mut rest = stream.spans.as_slice();
        while !rest.is_empty() {
            let overlapping;
            (overlapping, rest) = rest.split_at(count_overlapping(rest));
            // Spans of one input can share a time, but never a row.
            if overlapping.iter().any(|span| span.input != overlapping[0].input) {
                overlapping.iter().for_each(|span| unchanged[span.input].remove(span.span.chunk));
            }
        }
    }
    unchanged
}

/// Number of spans before the first gap in time.
fn count_overlapping(spans: &[InputSpan]) -> usize {
    let mut last = None;
    for (count, InputSpan { span, .. }) in spans.iter().enumerate() {
        if last.is_some_and(|last| last < span.first_time) {
            return count;
        }
        last = last.max(Some(span.last_time));
    }
    spans.len()
}
