//! Compares the times of overlapping sources, so that only true ties need their lines.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, ColumnSet, Overlaps, StreamRows, TieFinder};
use larch_rpc::CallError;
use larch_types::Timestamp;
use xxhash_rust::xxh3::xxh3_128;

use super::plan::PlanPart;
use crate::rows::{ChunkPlace, Read, Reader, is_unit_full, to_call_error};
use crate::task::Task;

/// Units that are fetched at the same time. The times of a unit take some 200 kB.
const UNITS_AHEAD: usize = 16;

/// Times are compared for about this many rows at once. They take 32 MB.
const SLICE_ROWS: u64 = 1 << 20;

/// The stored rows of one stream that lie in contested times.
struct ContestedStream {
    place: u32,
    rows: u64,
    /// A hash of everything that decides whether they have ties.
    key: u128,
}

/// A chunk with only its contested rows.
#[derive(Clone)]
struct ContestedChunk {
    reader: Arc<Reader>,
    place: Arc<ChunkPlace>,
    rows: ChunkRows,
    /// Time range of these rows. Includes both ends.
    first: i64,
    last: i64,
}

/// Returns the times of `overlaps` at which several sources have a row. The parts must have their contested times, and
/// `loose` has the streams and times of the contested rows of ingesters.
pub(super) async fn narrow(
    task: &Task,
    read: &Read,
    parts: &[PlanPart],
    loose: &[(u32, i64)],
    overlaps: Overlaps,
) -> Result<Overlaps, CallError> {
    let untied = &task.context.deps.untied;
    let of_ingesters: BTreeSet<u32> = loose.iter().map(|(stream, _)| *stream).collect();
    let mut streams = contested_streams(parts, read);
    untied.remove_known(&mut streams, |one| (!of_ingesters.contains(&one.place)).then_some(one.key));
    let overlaps = Arc::new(overlaps);
    let mut tied = Overlaps::default();
    for group in group_streams(&streams) {
        let chunks = contested_chunks(parts, &group)?;
        for (start, end) in slices(&chunks, read) {
            let calls: Vec<_> =
                units(&chunks, (start, end)).into_iter().map(|unit| read_times(task, unit)).collect();
            let mut finders: Vec<TieFinder> =
                stream::iter(calls).buffer_unordered(UNITS_AHEAD).try_collect().await?;
            let mut finder = TieFinder::new(&task.context.memory);
            let is_inside = |(stream, time): &(u32, i64)| {
                (start.nanos()..end.nanos()).contains(time) && group.contains(stream)
            };
            finder
                .add_rows(loose.iter().copied().filter(is_inside))
                .map_err(|error| to_call_error(&error))?;
            finders.push(finder);
            let overlaps = Arc::clone(&overlaps);
            let step = move |_: &_| {
                TieFinder::find(finders, &overlaps, &mut tied);
                tied
            };
            tied = task.cpu.run(step).await?;
        }
    }
    untied.add(streams.iter().filter(|one| tied.of_stream(one.place).is_none()).map(|one| one.key));
    Ok(tied)
}

/// Groups streams whose rows fit into memory together. Neighbours share chunks, so most chunks are read only once.
fn group_streams(streams: &[ContestedStream]) -> Vec<BTreeSet<u32>> {
    let mut groups: Vec<BTreeSet<u32>> = Vec::new();
    let mut rows: u64 = 0;
    for stream in streams {
        rows += stream.rows;
        match groups.last_mut().filter(|_| rows <= SLICE_ROWS) {
            Some(group) => group.extend([stream.place]),
            None => {
                groups.push(BTreeSet::from([stream.place]));
                rows = stream.rows;
            }
        }
    }
    groups
}

/// Sorted by place.
fn contested_streams(parts: &[PlanPart], read: &Read) -> Vec<ContestedStream> {
    let mut streams = Vec::new();
    for part in parts {
        for chunk in &part.chunks {
            for one in chunk.rows.streams.iter().filter(|one| one.is_contested()) {
                let first = one.first.max(read.start.nanos());
                let last = one.last.min(read.end.nanos().saturating_sub(1));
                let place = u128::from(chunk.rows.order) << 64
                    | u128::from(one.first_row) << 32
                    | u128::from(one.rows);
                let times = u128::from(first.cast_unsigned()) << 64 | u128::from(last.cast_unsigned());
                let fields =
                    [one.stream.id.as_u128(), part.entry.id.as_u128(), place, times].map(u128::to_le_bytes);
                let key = xxh3_128(fields.as_flattened());
                streams.push(ContestedStream { place: one.stream.place, rows: one.rows.into(), key });
            }
        }
    }
    streams.sort_by_key(|one| one.place);
    streams.dedup_by(|next, one| {
        let is_same = next.place == one.place;
        if is_same {
            one.rows += next.rows;
            one.key = one.key.wrapping_add(next.key);
        }
        is_same
    });
    streams
}

fn contested_chunks(parts: &[PlanPart], streams: &BTreeSet<u32>) -> Result<Vec<ContestedChunk>, CallError> {
    let mut found = Vec::new();
    for part in parts {
        for chunk in &part.chunks {
            let is_wanted = |one: &&StreamRows| one.is_contested() && streams.contains(&one.stream.place);
            let streams: Vec<StreamRows> = chunk.rows.streams.iter().filter(is_wanted).cloned().collect();
            let first = streams.iter().map(|one| one.first).min();
            let Some((first, last)) = first.zip(streams.iter().map(|one| one.last).max()) else { continue };
            let reader = Arc::clone(&part.reader);
            let place = chunk.place(&part.entry)?;
            found.push(ContestedChunk {
                reader,
                place,
                rows: ChunkRows { streams, ..chunk.rows },
                first,
                last,
            });
        }
    }
    Ok(found)
}

/// Splits the time range of the read where enough chunks have begun. Only a single large stream has that many, and its chunks
/// follow each other in time. Each slice excludes its end.
fn slices(chunks: &[ContestedChunk], read: &Read) -> Vec<(Timestamp, Timestamp)> {
    let rows_of = |chunk: &ContestedChunk| chunk.rows.streams.iter().map(|one| u64::from(one.rows)).sum();
    let mut begins: Vec<(i64, u64)> = chunks.iter().map(|chunk| (chunk.first, rows_of(chunk))).collect();
    begins.sort_unstable();
    let mut slices = Vec::new();
    let mut start = read.start;
    let mut rows = 0;
    for (first, more) in begins {
        let first = Timestamp::from_nanos(first);
        if rows >= SLICE_ROWS && start < first && first < read.end {
            slices.push((start, first));
            start = first;
            rows = 0;
        }
        rows += more;
    }
    slices.extend((rows > 0).then_some((start, read.end)));
    slices
}

/// The chunks with rows in a slice, in groups that are fetched together.
fn units(chunks: &[ContestedChunk], (start, end): (Timestamp, Timestamp)) -> Vec<Vec<ContestedChunk>> {
    let mut units: Vec<Vec<ContestedChunk>> = Vec::new();
    for chunk in chunks.iter().filter(|chunk| chunk.first < end.nanos() && start.nanos() <= chunk.last) {
        let mut chunk = chunk.clone();
        chunk.rows.start = start;
        chunk.rows.end = end;
        let has_room = |unit: &[ContestedChunk]| {
            Arc::ptr_eq(&unit[0].place.entry, &chunk.place.entry) && !is_unit_full(unit.len(), 0)
        };
        match units.last_mut() {
            Some(unit) if has_room(unit) => unit.push(chunk),
            _ => units.push(vec![chunk]),
        }
    }
    units
}

/// The unit must not be empty.
async fn read_times(task: &Task, unit: Vec<ContestedChunk>) -> Result<TieFinder, CallError> {
    let reader = Arc::clone(&unit[0].reader);
    let times = ColumnSet { times: true, ..ColumnSet::default() };
    let wanted = unit.iter().map(|chunk| times.pages(&chunk.place.directory)).collect();
    let pages = reader.fetch(&unit[0].place.entry, wanted).await?;
    let mut finder = TieFinder::new(&task.context.memory);
    let step = move |_: &_| {
        for (ContestedChunk { place, rows, .. }, pages) in unit.into_iter().zip(pages) {
            finder.add_chunk(&rows, &place.directory.chunk(pages)).map_err(|failure| (place, failure))?;
        }
        Ok(finder)
    };
    match task.cpu.run(step).await? {
        Ok(finder) => Ok(finder),
        Err((place, failure)) => Err(reader.report(&place, failure).await),
    }
}

#[cfg(test)]
mod tests {
    use larch_engine::{StreamLabels, StreamTable};
    use larch_types::StreamId;

    use super::*;

    #[tokio::test]
    async fn slices_cover_the_read_and_end_where_chunks_begin() {
        let read = Read::all(Vec::new(), (Timestamp::from_nanos(10), Timestamp::from_nanos(100)));
        let (reader, place) = crate::tests::any_chunk(&read);
        let labels = || StreamLabels::new("t".parse().unwrap(), r#"{app="a"}"#.to_owned(), None);
        let stream = StreamTable::default().find_or_add(StreamId::from_u128(1), labels).clone();
        let chunk = |&(first, rows): &(i64, u32)| {
            let stream = stream.clone();
            let last = 200;
            let one = StreamRows {
                stream,
                first_row: 0,
                rows,
                first,
                last,
                is_cut: false,
                line_bytes: None,
                contested: None,
            };
            let rows = ChunkRows { streams: vec![one], order: 0, start: read.start, end: read.end };
            ContestedChunk { reader: Arc::clone(&reader), place: Arc::clone(&place), rows, first, last }
        };
        let full = SLICE_ROWS as u32;
        for (begins, want) in [
            (&[][..], &[][..]),
            (&[(20, full - 1), (30, 1)], &[(10, 100)]),
            (&[(40, 1), (30, 1), (20, full - 1)], &[(10, 40), (40, 100)]),
            (&[(20, full), (30, full), (30, full), (50, 1)], &[(10, 30), (30, 50), (50, 100)]),
            // No slice is empty or outside of the read.
            (&[(0, full), (5, full), (10, full), (100, 1)], &[(10, 100)]),
        ] {
            let chunks: Vec<ContestedChunk> = begins.iter().map(chunk).collect();
            let found: Vec<(i64, i64)> =
                slices(&chunks, &read).into_iter().map(|(start, end)| (start.nanos(), end.nanos())).collect();
            let want: &[(i64, i64)] = want;
            assert_eq!(found, want, "{begins:?}");
        }
    }
}
