//! Orders the work of a merge.
//!
//! The chunks of a stream must ascend in time. So a chunk is copied once all earlier rows of all its streams are written:
//!
//! ```text
//! stream a   rows 1..2   chunk X 3..5               chunk Y 6..9      steps: rows of a, X, rows of b, Y
//! stream b               chunk X 1..4   rows 5..6   chunk Y 7..9
//! ```
//!
//! The other chunks of an input are read one after the other. If many cover the same streams, reading stream by stream
//! would decode each of them again for every stream.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use larch_segment::OrdinalSet;

use super::plan::{InputChunk, InputSpan, PlannedStream};

/// Streams are named by their ordinals in the output. The first steps of the streams follow that order.
pub(super) enum Step {
    /// Merges these spans of a stream row by row.
    Rows { stream: u32, spans: Range<usize> },
    /// Copies a chunk with these streams, which ascend.
    Copy { chunk: InputChunk, streams: Vec<u32> },
}

/// Puts every span into exactly one step. It always continues with the first stream that does not wait, which keeps the
/// chunks of a service together.
///
/// Two chunks cannot both be copied if each has the earlier rows of some stream. Such chunks are removed from `copied`,
/// which has a set for each input.
pub(super) fn interleave(streams: &[PlannedStream], copied: &mut [OrdinalSet]) -> Vec<Step> {
    let mut schedule = Schedule {
        streams,
        unread: BTreeMap::new(),
        queues: vec![BTreeSet::new(); copied.len()],
        copied,
        next_spans: vec![0; streams.len()],
        ready: (0..streams.len() as u32).collect(),
        waiting: BTreeMap::new(),
        steps: Vec::new(),
    };
    for span in streams.iter().flat_map(|stream| &stream.spans) {
        let chunk = span.chunk();
        *schedule.unread.entry(chunk).or_default() += 1;
        if !schedule.is_copied(chunk) {
            schedule.queues[chunk.input].insert(chunk.number);
        }
    }
    loop {
        if let Some(stream) = schedule.ready.pop_first() {
            schedule.advance(stream);
        } else if let Some((chunk, blocked)) = schedule.waiting.pop_first() {
            // All streams wait for each other.
            schedule.copied[chunk.input].remove(chunk.number);
            schedule.queues[chunk.input].remove(&chunk.number);
            schedule.ready.extend(blocked);
        } else {
            return schedule.steps;
        }
    }
}

struct Schedule<'a> {
    streams: &'a [PlannedStream],
    copied: &'a mut [OrdinalSet],
    /// Number of spans of each chunk that are in no step of rows yet.
    unread: BTreeMap<InputChunk, usize>,
    /// By input: the chunks to decode. Streams wait for any but the first.
    queues: Vec<BTreeSet<u32>>,
    /// By stream: its first span that is in no step yet.
    next_spans: Vec<usize>,
    ready: BTreeSet<u32>,
    /// All other unfinished streams, by the chunk of their next span.
    waiting: BTreeMap<InputChunk, Vec<u32>>,
    steps: Vec<Step>,
}

impl Schedule<'_> {
    /// Takes the spans of a stream until it ends or must wait.
    fn advance(&mut self, stream: u32) {
        let streams = self.streams;
        let spans = &streams[stream as usize].spans;
        let start = self.next_spans[stream as usize];
        let mut end = start;
        let mut last_time = None;
        while let Some(next) = spans.get(end) {
            // Overlapping spans must be merged in one step.
            let overlaps = last_time.is_some_and(|last| last >= next.span.first_time);
            if self.is_copied(next.chunk()) || (!overlaps && self.is_queued(next.chunk())) {
                break;
            }
            self.read_span(next.chunk());
            last_time = last_time.max(Some(next.span.last_time));
            end += 1;
        }
        self.next_spans[stream as usize] = end;
        if start == 0 || start < end {
            self.steps.push(Step::Rows { stream, spans: start..end });
        }
        let Some(chunk) = spans.get(end).map(InputSpan::chunk) else { return };
        let arrived = self.waiting.entry(chunk).or_default();
        arrived.push(stream);
        let is_complete = self.unread.get(&chunk) == Some(&arrived.len());
        if is_complete && self.is_copied(chunk) {
            self.copy(chunk);
        }
    }

    fn read_span(&mut self, chunk: InputChunk) {
        let unread = self.unread.entry(chunk).or_default();
        *unread -= 1;
        if *unread > 0 {
            return;
        }
        let queue = &mut self.queues[chunk.input];
        queue.remove(&chunk.number);
        if let Some(&number) = queue.first() {
            self.ready.extend(self.waiting.remove(&InputChunk { number, ..chunk }).unwrap_or_default());
        }
    }

    fn copy(&mut self, chunk: InputChunk) {
        let mut streams = self.waiting.remove(&chunk).unwrap_or_default();
        streams.sort_unstable();
        for stream in &streams {
            self.next_spans[*stream as usize] += 1;
            self.ready.insert(*stream);
        }
        self.steps.push(Step::Copy { chunk, streams });
    }

    fn is_copied(&self, chunk: InputChunk) -> bool {
        self.copied[chunk.input].contains(chunk.number)
    }

    /// Whether the chunk waits for an earlier one of its input.
    fn is_queued(&self, chunk: InputChunk) -> bool {
        let queue = &self.queues[chunk.input];
        queue.contains(&chunk.number) && queue.first() != Some(&chunk.number)
    }
}
