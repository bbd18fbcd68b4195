//! Opens chunks: finds their matching rows and reads the lines.
//!
//! Each column is fetched only if it is needed. Times come first, with the lines if the whole chunk is in the
//! time range. Metadata and levels follow for chunks with matching rows.

use std::sync::Arc;

use bytes::Bytes;
use larch_proto::{Direction, PlannedChunk};
use larch_rpc::CallError;
use larch_segment::{Chunk, Columns, Decoder, ReadError};

use crate::rows::chunks::{ChunkPlace, LateStamps, Pages, ReadUnit, Reader, invalid_plan};

const LINES: Columns = Columns { lines: true, lengths: false, metadata: false, levels: false, stamps: false };
const DETAILS: Columns =
    Columns { lines: false, lengths: false, metadata: true, levels: true, stamps: false };

/// A chunk with its matching rows. The next row is last.
pub(super) struct OpenChunk {
    pub(super) segment: usize,
    pub(super) rows: Vec<PlaceInChunk>,
    /// Matching lines, concatenated. `starts` has the offset of each line, and the end of the last one.
    lines: Bytes,
    starts: Vec<u32>,
    /// Columns with metadata and levels.
    pub(super) details: Chunk,
    pub(super) stamps: Arc<LateStamps>,
    /// Approximate memory.
    pub(super) bytes: usize,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct PlaceInChunk {
    pub(super) time: i64,
    /// Number of the stream in the plan.
    pub(super) stream: u32,
    pub(super) row: u32,
    /// Number of the line in `lines`.
    line: u32,
}

impl OpenChunk {
    pub(super) fn line(&self, place: PlaceInChunk) -> Bytes {
        let at = |number: u32| self.starts.get(number as usize).map_or(0, |start| *start as usize);
        self.lines.slice(at(place.line)..at(place.line + 1))
    }
}

/// Matching rows, with their lines and offsets if these have been fetched.
struct CandidateRows {
    rows: Vec<PlaceInChunk>,
    lines: Option<(Vec<u8>, Vec<u32>)>,
}

/// Opens the chunks of a unit. Omits chunks without matching rows.
pub(super) async fn open(reader: Arc<Reader>, unit: ReadUnit) -> Result<Vec<OpenChunk>, CallError> {
    let mut first = Vec::with_capacity(unit.chunks.len());
    for (place, chunk) in &unit.chunks {
        let is_inside = reader.has_time(chunk.first.nanos()) && reader.has_time(chunk.last.nanos());
        let is_whole = is_inside && reader.needles.is_empty();
        let columns =
            Columns { lines: is_inside, metadata: is_whole, levels: is_whole, ..Columns::default() };
        first.push((place.as_ref(), columns));
    }
    let pages = reader.pages(&first).await?;
    let columns: Vec<Columns> = first.into_iter().map(|(_, columns)| columns).collect();
    let mut opened = Vec::new();
    for (((place, chunk), columns), pages) in unit.chunks.into_iter().zip(columns).zip(pages) {
        reader.count_chunk();
        opened.extend(open_chunk(&reader, unit.segment, place, chunk, columns, pages).await?);
    }
    Ok(opened)
}

async fn open_chunk(
    reader: &Arc<Reader>,
    segment: usize,
    place: Arc<ChunkPlace>,
    chunk: PlannedChunk,
    has: Columns,
    pages: Pages,
) -> Result<Option<OpenChunk>, CallError> {
    let mut kept = pages.clone();
    let mut candidates = find_candidates(reader, &place, &chunk, has.lines, pages).await?;
    if candidates.rows.is_empty() {
        return Ok(None);
    }
    if !has.lines {
        let lines = reader.pages_of(&place, LINES).await?;
        kept.extend(lines);
        candidates = find_candidates(reader, &place, &chunk, true, kept.clone()).await?;
    }
    if candidates.rows.is_empty() {
        return Ok(None);
    }
    if !has.metadata {
        kept = reader.pages_of(&place, DETAILS).await?;
    }
    kept.retain(|(page, _)| DETAILS.has(page.column));
    let (lines, starts) = candidates.lines.unwrap_or_default();
    let mut rows = candidates.rows;
    // The next row is last.
    match reader.direction {
        Direction::Forward => rows.sort_by_key(|row| std::cmp::Reverse(row.time)),
        Direction::Backward => rows.sort_by_key(|row| row.time),
    }
    let page_bytes: usize = kept.iter().map(|(_, page)| page.len()).sum();
    let bytes = lines.len() + rows.len() * (size_of::<PlaceInChunk>() + size_of::<u32>()) + 2 * page_bytes;
    let stamps = LateStamps::new(Arc::clone(reader), Arc::clone(&place));
    let details = place.directory.chunk(kept);
    Ok(Some(OpenChunk { segment, rows, lines: lines.into(), starts, details, stamps, bytes }))
}

/// Finds the rows in the time range. If lines are fetched, also checks the needles and copies the lines.
async fn find_candidates(
    reader: &Arc<Reader>,
    place: &Arc<ChunkPlace>,
    chunk: &PlannedChunk,
    has_lines: bool,
    pages: Pages,
) -> Result<CandidateRows, CallError> {
    let inner = Arc::clone(reader);
    let at = Arc::clone(place);
    let streams = chunk.streams.clone();
    let search = reader.cpu.run(move |_| {
        let chunk = at.directory.chunk(pages);
        let times = chunk.times()?;
        let mut rows = Vec::new();
        let mut places = Vec::new();
        for run in &streams {
            for row in run.first_row..run.first_row.saturating_add(run.rows) {
                let Some(time) = times.get(row as usize).copied() else { return Ok(None) };
                if inner.has_time(time) {
                    rows.push(row);
                    places.push(PlaceInChunk { time, stream: run.stream, row, line: 0 });
                }
            }
        }
        if !has_lines || rows.is_empty() {
            return Ok(Some(CandidateRows { rows: places, lines: None }));
        }
        let candidates = filter_lines(&inner, &chunk, rows, places);
        inner.count_decompressed(&chunk);
        candidates.map(Some)
    });
    match search.await? {
        Ok(Some(candidates)) => Ok(candidates),
        Ok(None) => Err(invalid_plan()),
        Err(error) => Err(reader.report_unreadable(place, error).await),
    }
}

/// `rows` are the row numbers of `places`, ascending.
fn filter_lines(
    reader: &Reader,
    chunk: &Chunk,
    rows: Vec<u32>,
    mut places: Vec<PlaceInChunk>,
) -> Result<CandidateRows, ReadError> {
    let mut decoder = Decoder::new();
    if !reader.needles.is_empty() {
        let kept = reader.needles.filter_rows(rows, chunk, &mut decoder)?;
        places.retain(|place| kept.binary_search(&place.row).is_ok());
    }
    let rows: Vec<u32> = places.iter().map(|place| place.row).collect();
    let picked = chunk.pick_lines(&rows, &mut decoder)?;
    // Lines of a page have at most 64 MiB, so offsets fit.
    let mut bytes = Vec::new();
    let mut starts = vec![0_u32];
    for (number, place) in places.iter_mut().enumerate() {
        place.line = number as u32;
        bytes.extend_from_slice(picked.get(number));
        starts.push(bytes.len() as u32);
    }
    Ok(CandidateRows { rows: places, lines: Some((bytes, starts)) })
}
