//! Compares the times of overlapping sources, so that only true ties need their lines.

use std::collections::{BTreeMap, BTreeSet};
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

/// Times are compared in slices with about this many rows. Each takes at most 32 MB.
const SLICE_ROWS: u64 = 1 << 20;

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
    let mut of_ingesters: BTreeSet<u32> = loose.iter().map(|(stream, _)| *stream).collect();
    let mut unknown = keys(parts, read);
    unknown.retain(|(stream, _)| !of_ingesters.contains(stream));
    untied.keep_unknown(&mut unknown);
    let mut streams: BTreeSet<u32> = unknown.iter().map(|(stream, _)| *stream).collect();
    streams.append(&mut of_ingesters);
    let chunks = contested_chunks(parts, &streams)?;
    let (overlaps, mut tied) = (Arc::new(overlaps), Overlaps::default());
    for (start, end) in slices(&chunks, read) {
        let calls: Vec<_> =
            units(&chunks, (start, end)).into_iter().map(|unit| read_times(task, unit)).collect();
        let mut finders: Vec<TieFinder> =
            stream::iter(calls).buffer_unordered(UNITS_AHEAD).try_collect().await?;
        let mut finder = TieFinder::new(&task.context.memory);
        let in_slice = loose.iter().copied().filter(|(_, time)| (start.nanos()..end.nanos()).contains(time));
        finder.add_rows(in_slice).map_err(|error| to_call_error(&error))?;
        finders.push(finder);
        let overlaps = Arc::clone(&overlaps);
        let step = move |_: &_| {
            TieFinder::find(finders, &overlaps, &mut tied);
            tied
        };
        tied = task.cpu.run(step).await?;
    }
    untied
        .add(unknown.into_iter().filter(|(stream, _)| tied.of_stream(*stream).is_none()).map(|(_, key)| key));
    Ok(tied)
}

/// For each contested stream, a hash of everything that decides whether its stored rows have ties.
fn keys(parts: &[PlanPart], read: &Read) -> Vec<(u32, u128)> {
    let mut keys: BTreeMap<u32, u128> = BTreeMap::new();
    for part in parts {
        for chunk in &part.chunks {
            for one in chunk.rows.streams.iter().filter(|one| one.is_contested()) {
                let (first, last) =
                    (one.first.max(read.start.nanos()), one.last.min(read.end.nanos().saturating_sub(1)));
                let place = u128::from(chunk.rows.order) << 64
                    | u128::from(one.first_row) << 32
                    | u128::from(one.rows);
                let times = u128::from(first.cast_unsigned()) << 64 | u128::from(last.cast_unsigned());
                let fields =
                    [one.stream.id.as_u128(), part.entry.id.as_u128(), place, times].map(u128::to_le_bytes);
                let key = keys.entry(one.stream.place).or_default();
                *key = key.wrapping_add(xxh3_128(fields.as_flattened()));
            }
        }
    }
    keys.into_iter().collect()
}

fn contested_chunks(parts: &[PlanPart], streams: &BTreeSet<u32>) -> Result<Vec<ContestedChunk>, CallError> {
    let mut found = Vec::new();
    for part in parts.iter().filter(|_| !streams.is_empty()) {
        for chunk in &part.chunks {
            let is_wanted = |one: &&StreamRows| one.is_contested() && streams.contains(&one.stream.place);
            let streams: Vec<StreamRows> = chunk.rows.streams.iter().filter(is_wanted).cloned().collect();
            let first = streams.iter().map(|one| one.first).min();
            let Some((first, last)) = first.zip(streams.iter().map(|one| one.last).max()) else { continue };
            let (reader, place) = (Arc::clone(&part.reader), chunk.place(&part.entry)?);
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

/// Splits the time range of the read where enough chunks have begun. Each slice excludes its end.
fn slices(chunks: &[ContestedChunk], read: &Read) -> Vec<(Timestamp, Timestamp)> {
    let rows_of = |chunk: &ContestedChunk| chunk.rows.streams.iter().map(|one| u64::from(one.rows)).sum();
    let mut begins: Vec<(i64, u64)> = chunks.iter().map(|chunk| (chunk.first, rows_of(chunk))).collect();
    begins.sort_unstable();
    let (mut slices, mut start, mut rows) = (Vec::new(), read.start, 0);
    for (first, more) in begins {
        let first = Timestamp::from_nanos(first);
        if rows >= SLICE_ROWS && start < first && first < read.end {
            slices.push((start, first));
            (start, rows) = (first, 0);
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
        (chunk.rows.start, chunk.rows.end) = (start, end);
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
    let (reader, times) = (Arc::clone(&unit[0].reader), ColumnSet { times: true, ..ColumnSet::default() });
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
            let (stream, last) = (stream.clone(), 200);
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
