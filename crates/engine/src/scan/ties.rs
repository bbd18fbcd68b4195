//! Narrows contested times to those at which two sources really have a row.
//!
//! Pushes that overtake each other make segments overlap, though they have no row in common. Copies have equal times, so
//! comparing the times spares a query that only counts the lines of these chunks.

use std::sync::Arc;

use larch_logql::{EvalError, Memory, QueryBudget};
use larch_segment::Chunk;

use crate::scan::chunk_rows::ChunkRows;
use crate::scan::error::ReadFailure;
use crate::scan::overlap::{ContestedTimes, Overlaps};
use crate::scan::span::{find_spans, time_range};

/// Collects the contested times of all sources.
#[derive(Debug)]
pub struct TieFinder {
    /// `KnownStream::place` and time.
    times: Vec<(u32, i64)>,
    memory: Memory,
}

/// The list grows by doubling.
const TIME_BYTES: usize = 2 * size_of::<(u32, i64)>();

impl TieFinder {
    pub fn new(budget: &Arc<QueryBudget>) -> Self {
        Self { times: Vec::new(), memory: Memory::of(budget) }
    }

    /// Adds contested rows outside of chunks, by their streams and times.
    pub fn add_rows(&mut self, rows: impl Iterator<Item = (u32, i64)>) -> Result<(), EvalError> {
        let before = self.times.len();
        self.times.extend(rows);
        Ok(self.memory.take((self.times.len() - before) * TIME_BYTES)?)
    }

    /// Adds the contested rows of a chunk. It needs only its times.
    pub fn add_chunk(&mut self, rows: &ChunkRows, chunk: &Chunk) -> Result<(), ReadFailure> {
        let times = chunk.times()?;
        let before = self.times.len();
        for span in find_spans(&rows.streams, times, time_range(rows))? {
            let one = &rows.streams[span.stream];
            let Some(contested) = &one.contested else { continue };
            let mut rest = &times[span.rows.start as usize..span.rows.end as usize];
            for (first, last) in
                contested.0.iter().filter(|(first, last)| *first <= one.last && one.first <= *last)
            {
                rest = &rest[rest.partition_point(|time| time < first)..];
                let contested = &rest[..rest.partition_point(|time| time <= last)];
                // Rows of one chunk are no copies of each other.
                self.times.extend(contested.chunk_by(i64::eq).map(|same| (one.stream.place, same[0])));
            }
        }
        Ok(self.memory.take((self.times.len() - before) * TIME_BYTES).map_err(EvalError::from)?)
    }

    /// Adds those times of `overlaps` to `tied` that several sources have. They must be later than those in `tied`.
    pub fn find(mut finders: Vec<Self>, overlaps: &Overlaps, tied: &mut Overlaps) {
        let mut times: Vec<(u32, i64)> = Vec::with_capacity(finders.iter().map(|one| one.times.len()).sum());
        // The finders stay, because they hold the budget for this memory.
        for finder in &mut finders {
            times.extend(std::mem::take(&mut finder.times));
        }
        // The stable sort merges ascending runs.
        times.sort();
        for of_stream in times.chunk_by(|one, next| one.0 == next.0) {
            let stream = of_stream[0].0;
            if let Some(contested) = overlaps.of_stream(stream) {
                tied.append(stream, find_ties(of_stream, contested));
            }
        }
    }
}

/// Successive ties become one range, unless they are from different ranges of `contested`: the rows between those were not
/// collected, and are not contested.
fn find_ties(times: &[(u32, i64)], contested: &ContestedTimes) -> ContestedTimes {
    let mut tied: Vec<(i64, i64)> = Vec::new();
    let mut open: Option<usize> = None;
    for same in times.chunk_by(|one, next| one.1 == next.1) {
        let time = same[0].1;
        let range = (same.len() > 1).then(|| contested.0.partition_point(|(_, last)| *last < time));
        match (range, tied.last_mut()) {
            (None, _) => {}
            (Some(_), Some(last)) if range == open => last.1 = time,
            (Some(_), _) => tied.push((time, time)),
        }
        open = range;
    }
    ContestedTimes(tied)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_times_stay_contested() {
        let contested = ContestedTimes(vec![(0, 9), (20, 29)]);
        for (times, want) in [
            (&[1, 2, 3][..], &[][..]),
            (&[1, 2, 2, 3], &[(2, 2)]),
            (&[1, 1, 3, 3, 3, 4, 5, 5], &[(1, 3), (5, 5)]),
            (&[9, 9, 20, 20], &[(9, 9), (20, 20)]),
        ] {
            let times: Vec<(u32, i64)> = times.iter().map(|time| (0, *time)).collect();
            assert_eq!(find_ties(&times, &contested).0, want, "{times:?}");
        }
    }
}
