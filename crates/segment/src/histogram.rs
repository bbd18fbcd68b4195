//! Row and byte counts of each stream by minute and level. `count_over_time` queries are answered from them
//! without reading rows, if a digest of the rows' identities proves that no other source has the same rows.
//!
//! ```text
//! section := levels varint · (length · text)* · streams varint · stream*
//! stream  := distance to the ordinal varint · length varint · minutes varint · minute*
//! minute  := minute (first: signed, later: distance varint) · digest u64 · levels varint · level*
//! level   := level varint · rows varint · line bytes varint · metadata bytes varint
//! ```

use std::collections::HashMap;

use bytes::Bytes;
use larch_types::Timestamp;

use crate::error::{Corrupt, Section};
use crate::row::RowIdentity;
use crate::set::OrdinalSet;
use crate::wire::{Cursor, put_bytes, put_signed, put_varint};

const NANOS_PER_MINUTE: i64 = 60_000_000_000;

/// Minimum average of rows per minute for a stream to get a histogram. An entry takes some 20 bytes and a
/// timestamp 2 bytes, so with fewer rows reading the timestamps is just as cheap.
const MIN_ROWS_PER_MINUTE: u64 = 64;

/// Maximum number of levels per minute. A stream with more has arbitrary values in its level, which nobody
/// counts by, and gets no histogram.
const MAX_LEVELS: usize = 32;

/// Larch detects seven levels and `unknown`.
const USUAL_LEVELS: usize = 8;

/// Rows and bytes of one level within a minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LevelCount {
    /// Index into [`StreamCounts::levels`].
    pub level: u32,
    pub rows: u64,
    /// Bytes that LogQL's `bytes_over_time` counts.
    pub line_bytes: u64,
    /// Bytes of the pushed metadata.
    pub metadata_bytes: u64,
}

/// Counts of one stream in one minute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinuteCount {
    /// End of the minute, inclusive. The minute is (end − 1 min, end].
    pub end: Timestamp,
    /// Sum modulo 2^64 of the rows' identities.
    pub digest: u64,
    pub levels: Vec<LevelCount>,
}

impl MinuteCount {
    pub fn rows(&self) -> u64 {
        self.levels.iter().fold(0, |sum, level| sum.saturating_add(level.rows))
    }

    pub fn line_bytes(&self) -> u64 {
        self.levels.iter().fold(0, |sum, level| sum.saturating_add(level.line_bytes))
    }
}

/// Histograms of several streams.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamCounts {
    /// Level names. The empty text stands for rows without a level.
    pub levels: Vec<String>,
    /// Streams that have a histogram, in segment order, with their minutes.
    pub streams: Vec<(u32, Vec<MinuteCount>)>,
}

/// Size of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RowBytes {
    pub(crate) line: u64,
    pub(crate) metadata: u64,
}

impl RowBytes {
    pub(crate) const fn new(line: usize, raw: usize) -> Self {
        Self { line: line as u64, metadata: raw.saturating_sub(line) as u64 }
    }
}

#[derive(Default)]
struct Cell {
    minute: i64,
    digest: u64,
    /// A linear list: there are only a few levels.
    levels: Vec<LevelCount>,
}

/// Builds the histograms stream by stream. Rows of a stream must arrive in time order.
#[derive(Default)]
pub(crate) struct HistogramBuilder {
    level_places: HashMap<Box<str>, u32>,
    levels: Vec<Box<str>>,
    cells: Vec<Cell>,
    rows: u64,
    has_too_many_levels: bool,
    /// Keeps streams that a writer would leave out.
    keeps_all: bool,
    streams: u64,
    next_stream: u32,
    out: Vec<u8>,
}

impl HistogramBuilder {
    /// Keeps the histogram of every stream.
    pub(crate) fn keeping_all() -> Self {
        Self { keeps_all: true, ..Self::default() }
    }

    pub(crate) fn add(&mut self, time: Timestamp, identity: RowIdentity, bytes: RowBytes, level: &str) {
        if self.has_too_many_levels {
            return;
        }
        let minute = minute_of(time);
        if self.cells.last().is_none_or(|cell| cell.minute != minute) {
            self.cells.push(Cell { minute, ..Cell::default() });
        }
        let level = self.place_of(level);
        self.rows += 1;
        let Some(cell) = self.cells.last_mut() else { return };
        cell.digest = cell.digest.wrapping_add(identity.0);
        match cell.levels.iter_mut().find(|count| count.level == level) {
            Some(count) => {
                count.rows += 1;
                count.line_bytes += bytes.line;
                count.metadata_bytes += bytes.metadata;
            }
            None => cell.levels.push(LevelCount {
                level,
                rows: 1,
                line_bytes: bytes.line,
                metadata_bytes: bytes.metadata,
            }),
        }
        self.has_too_many_levels = cell.levels.len() > MAX_LEVELS;
    }

    fn place_of(&mut self, level: &str) -> u32 {
        // Comparing the few usual levels is faster than hashing.
        if let Some(place) = self.levels.iter().take(USUAL_LEVELS).position(|known| **known == *level) {
            return place as u32;
        }
        if let Some(place) = self.level_places.get(level) {
            return *place;
        }
        let place = self.levels.len() as u32;
        self.levels.push(level.into());
        self.level_places.insert(level.into(), place);
        place
    }

    /// Ends a stream. Its histogram is kept only if it pays off.
    pub(crate) fn finish_stream(&mut self, stream: u32) {
        let pays = self.keeps_all || self.rows >= MIN_ROWS_PER_MINUTE * self.cells.len() as u64;
        if self.rows > 0 && !self.has_too_many_levels && pays {
            put_varint(&mut self.out, u64::from(stream - self.next_stream));
            put_bytes(&mut self.out, &put_cells(&self.cells));
            self.streams += 1;
            self.next_stream = stream + 1;
        }
        self.cells.clear();
        self.rows = 0;

        self.has_too_many_levels = false;
    }

    /// Returns the encoded section, or `None` if no stream has a histogram.
    pub(crate) fn finish(self) -> Option<Vec<u8>> {
        if self.streams == 0 {
            return None;
        }
        let mut out = Vec::with_capacity(self.out.len() + 64);
        put_varint(&mut out, self.levels.len() as u64);
        for level in &self.levels {
            put_bytes(&mut out, level.as_bytes());
        }
        put_varint(&mut out, self.streams);
        out.extend_from_slice(&self.out);
        Some(out)
    }
}

/// Number of the minute (m − 1 min, m] since 1970.
const fn minute_of(time: Timestamp) -> i64 {
    let nanos = time.nanos();
    nanos.div_euclid(NANOS_PER_MINUTE) + (nanos.rem_euclid(NANOS_PER_MINUTE) > 0) as i64
}

fn put_cells(cells: &[Cell]) -> Vec<u8> {
    let mut out = Vec::new();
    put_varint(&mut out, cells.len() as u64);
    let mut previous = None;
    for cell in cells {
        match previous {
            None => put_signed(&mut out, cell.minute),
            Some(previous) => put_varint(&mut out, (cell.minute - previous) as u64),
        }
        previous = Some(cell.minute);
        out.extend_from_slice(&cell.digest.to_le_bytes());
        put_varint(&mut out, cell.levels.len() as u64);
        for count in &cell.levels {
            put_varint(&mut out, u64::from(count.level));
            put_varint(&mut out, count.rows);
            put_varint(&mut out, count.line_bytes);
            put_varint(&mut out, count.metadata_bytes);
        }
    }
    out
}

/// Encoded section. Streams are decoded on demand.
#[derive(Debug, Clone)]
pub struct Histograms {
    bytes: Bytes,
}

impl Histograms {
    pub(crate) const fn new(bytes: Bytes) -> Self {
        Self { bytes }
    }

    /// Histograms of the given streams, in segment order. Streams without a histogram are missing from the
    /// result.
    pub fn of(&self, streams: &OrdinalSet) -> Result<StreamCounts, Corrupt> {
        let mut found = Vec::new();
        let levels = self.find(streams, |stream, minutes| found.push((stream, minutes)))?;
        let mut counts = StreamCounts { levels, streams: Vec::with_capacity(found.len()) };
        for (stream, minutes) in found {
            let mut minutes = Cursor::new(minutes, Section::Histograms);
            counts.streams.push((stream, read_cells(&mut minutes, counts.levels.len())?));
        }
        Ok(counts)
    }

    /// Those of the given streams that have a histogram, in segment order.
    pub fn streams_among(&self, streams: &OrdinalSet) -> Result<Vec<u32>, Corrupt> {
        let mut found = Vec::new();
        self.find(streams, |stream, _| found.push(stream))?;
        Ok(found)
    }

    /// Calls `each` with the encoded minutes of the given streams, and returns the levels.
    fn find<'a>(
        &'a self,
        streams: &OrdinalSet,
        mut each: impl FnMut(u32, &'a [u8]),
    ) -> Result<Vec<String>, Corrupt> {
        let mut cursor = Cursor::new(&self.bytes, Section::Histograms);
        let levels = read_levels(&mut cursor)?;
        let mut next = 0_u32;
        for _ in 0..cursor.count()? {
            let stream = next.checked_add(cursor.u32()?).ok_or(cursor.corrupt("stream out of range"))?;
            let minutes = cursor.bytes()?;
            if streams.contains(stream) {
                each(stream, minutes);
            }
            next = stream.saturating_add(1);
        }
        cursor.finish()?;
        Ok(levels)
    }
}

fn read_levels(cursor: &mut Cursor<'_>) -> Result<Vec<String>, Corrupt> {
    let count = cursor.count()?;
    let mut levels = Vec::new();
    for _ in 0..count {
        levels.push(cursor.text()?.to_owned());
    }
    Ok(levels)
}

fn read_cells(cursor: &mut Cursor<'_>, levels: usize) -> Result<Vec<MinuteCount>, Corrupt> {
    let count = cursor.count()?;
    let mut minutes = Vec::new();
    let mut minute = 0_i64;
    for index in 0..count {
        minute = if index == 0 {
            cursor.signed()?
        } else {
            minute.checked_add_unsigned(cursor.varint()?).ok_or(cursor.corrupt("minute out of range"))?
        };
        let end = Timestamp::from_nanos(minute.saturating_mul(NANOS_PER_MINUTE));
        let digest = cursor.u64_le()?;
        let mut counts = Vec::new();
        for _ in 0..cursor.count()? {
            let level = cursor.at_most(levels)?;
            if level == levels {
                return Err(cursor.corrupt("level out of range"));
            }
            counts.push(LevelCount {
                level: level as u32,
                rows: cursor.varint()?,
                line_bytes: cursor.varint()?,
                metadata_bytes: cursor.varint()?,
            });
        }
        minutes.push(MinuteCount { end, digest, levels: counts });
    }
    cursor.finish()?;
    Ok(minutes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_round_trip() {
        let mut builder = HistogramBuilder::default();
        for (stream, rows, raw_bytes) in [(3, 70, 10), (4, 63, 10_000), (7, 64, 10_000), (9, 70, 10)] {
            for row in 0..rows {
                let time = Timestamp::from_nanos(i64::MAX - 10 + i64::from(row) / 7);
                let level = if row < 2 { "" } else { "info" };
                let bytes = RowBytes { line: raw_bytes - 3, metadata: 3 };
                builder.add(time, RowIdentity(u64::MAX - 1), bytes, level);
            }
            builder.finish_stream(stream);
        }
        let histograms = Histograms::new(builder.finish().unwrap().into());
        let all = histograms.of(&OrdinalSet::all(20)).unwrap();
        assert_eq!(
            all.streams.iter().map(|(stream, _)| *stream).collect::<Vec<_>>(),
            [3, 7, 9],
            "stream 4 has too few rows"
        );
        assert_eq!(all.levels, ["", "info"]);
        for (stream, minutes) in &all.streams {
            let (rows, line) = if *stream == 7 { (64, 9_997) } else { (70, 7) };
            assert_eq!(minutes.len(), 1);
            assert_eq!(minutes[0].rows(), rows);
            assert_eq!(minutes[0].digest, (u64::MAX - 1).wrapping_mul(rows));
            let info = LevelCount {
                level: 1,
                rows: rows - 2,
                line_bytes: line * (rows - 2),
                metadata_bytes: 3 * (rows - 2),
            };
            assert_eq!((minutes[0].levels[1], minutes[0].line_bytes()), (info, line * rows));
            assert_eq!(minutes[0].end, Timestamp::MAX);
        }
        let mut some = OrdinalSet::none(8);
        some.insert_range(4..8);
        assert_eq!(histograms.of(&some).unwrap().streams, all.streams[1..2]);
        assert_eq!(histograms.streams_among(&some).unwrap(), [7]);
        assert!(HistogramBuilder::default().finish().is_none());
    }

    #[test]
    fn streams_with_too_many_levels_get_no_histogram() {
        for levels in [MAX_LEVELS, MAX_LEVELS + 1] {
            let mut builder = HistogramBuilder::default();
            for row in 0..1000 {
                let level = (row % levels).to_string();
                let bytes = RowBytes { line: 1, metadata: 0 };
                builder.add(Timestamp::EPOCH, RowIdentity(1), bytes, &level);
            }
            builder.finish_stream(0);
            assert_eq!(builder.finish().is_some(), levels == MAX_LEVELS);
        }
    }

    #[test]
    fn minutes_are_numbered_by_their_end() {
        for (nanos, minute) in [(0, 0), (1, 1), (NANOS_PER_MINUTE, 1), (NANOS_PER_MINUTE + 1, 2), (-1, 0)] {
            assert_eq!(minute_of(Timestamp::from_nanos(nanos)), minute, "{nanos}");
        }
    }
}
