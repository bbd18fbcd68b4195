//! Row and byte counts of each stream by minute and level. `count_over_time` queries are answered from them
//! without reading rows, if a digest of the rows' identities proves that no other source has the same rows.
//!
//! ```text
//! section := levels varint · (length · text)* · streams varint · stream*
//! stream  := distance to the ordinal varint · length varint · minutes varint · minute*
//! minute  := minute (first: signed, later: distance varint) · digest u64 · levels varint · level*
//! level   := level varint · rows varint · line bytes varint · metadata bytes varint
//! ```

use std::collections::{BTreeMap, HashMap};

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

/// Counts of one stream that are not encoded yet.
#[derive(Default)]
pub(crate) struct StreamHistogram {
    /// Sorted by minute.
    cells: Vec<Cell>,
    rows: u64,
    is_dropped: bool,
}

impl StreamHistogram {
    /// For a stream that gets no histogram. It ignores all rows.
    pub(crate) fn dropped() -> Self {
        Self { is_dropped: true, ..Self::default() }
    }

    pub(crate) const fn is_dropped(&self) -> bool {
        self.is_dropped
    }

    fn add(&mut self, minute: i64, digest: u64, added: LevelCount) {
        if self.is_dropped {
            return;
        }
        let place = match self.cells.last() {
            Some(last) if last.minute == minute => self.cells.len() - 1,
            Some(last) if last.minute < minute => self.cells.len(),
            _ => self.cells.partition_point(|cell| cell.minute < minute),
        };
        if self.cells.get(place).is_none_or(|cell| cell.minute != minute) {
            self.cells.insert(place, Cell { minute, ..Cell::default() });
        }
        self.rows = self.rows.saturating_add(added.rows);
        let cell = &mut self.cells[place];
        cell.digest = cell.digest.wrapping_add(digest);
        match cell.levels.iter_mut().find(|count| count.level == added.level) {
            Some(count) => {
                count.rows = count.rows.saturating_add(added.rows);
                count.line_bytes = count.line_bytes.saturating_add(added.line_bytes);
                count.metadata_bytes = count.metadata_bytes.saturating_add(added.metadata_bytes);
            }
            None => cell.levels.push(added),
        }
        self.is_dropped = cell.levels.len() > MAX_LEVELS;
    }
}

/// Builds the section. Streams and their rows may arrive in any order.
#[derive(Default)]
pub(crate) struct HistogramBuilder {
    level_places: HashMap<Box<str>, u32>,
    levels: Vec<Box<str>>,
    /// Keeps streams that a writer would leave out.
    keeps_all: bool,
    /// Encoded minutes of the finished streams.
    streams: BTreeMap<u32, Vec<u8>>,
}

impl HistogramBuilder {
    /// Keeps the histogram of every stream.
    pub(crate) fn keeping_all() -> Self {
        Self { keeps_all: true, ..Self::default() }
    }

    pub(crate) fn add(
        &mut self,
        stream: &mut StreamHistogram,
        time: Timestamp,
        identity: RowIdentity,
        bytes: RowBytes,
        level: &str,
    ) {
        if stream.is_dropped {
            return;
        }
        let level = self.place_of(level);
        let count = LevelCount { level, rows: 1, line_bytes: bytes.line, metadata_bytes: bytes.metadata };
        stream.add(minute_of(time), identity.0, count);
    }

    /// Adds the histogram of the stream in another segment, which has these levels.
    pub(crate) fn add_minutes(
        &mut self,
        stream: &mut StreamHistogram,
        minutes: &[MinuteCount],
        levels: &[String],
    ) {
        for minute in minutes {
            let mut digest = minute.digest;
            for count in &minute.levels {
                let level = self.place_of(&levels[count.level as usize]);
                // The digest counts once, with the first level.
                stream.add(
                    minute_of(minute.end),
                    std::mem::take(&mut digest),
                    LevelCount { level, ..*count },
                );
            }
        }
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
    pub(crate) fn finish_stream(&mut self, ordinal: u32, stream: &StreamHistogram) {
        let pays = self.keeps_all || stream.rows >= MIN_ROWS_PER_MINUTE * stream.cells.len() as u64;
        if stream.rows > 0 && !stream.is_dropped && pays {
            self.streams.insert(ordinal, put_cells(&stream.cells));
        }
    }

    /// Returns the encoded section, or `None` if no stream has a histogram.
    pub(crate) fn finish(self) -> Option<Vec<u8>> {
        if self.streams.is_empty() {
            return None;
        }
        let mut out = Vec::new();
        put_varint(&mut out, self.levels.len() as u64);
        for level in &self.levels {
            put_bytes(&mut out, level.as_bytes());
        }
        put_varint(&mut out, self.streams.len() as u64);
        let mut next = 0;
        for (ordinal, minutes) in self.streams {
            put_varint(&mut out, u64::from(ordinal - next));
            put_bytes(&mut out, &minutes);
            next = ordinal + 1;
        }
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
        for (stream, rows, raw_bytes) in [(3, 70, 10), (4, 63, 10_000), (9, 70, 10), (7, 64, 10_000)] {
            let mut histogram = StreamHistogram::default();
            for row in 0..rows {
                let time = Timestamp::from_nanos(i64::MAX - 10 + i64::from(row) / 7);
                let level = if row < 2 { "" } else { "info" };
                let bytes = RowBytes { line: raw_bytes - 3, metadata: 3 };
                builder.add(&mut histogram, time, RowIdentity(u64::MAX - 1), bytes, level);
            }
            builder.finish_stream(stream, &histogram);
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
            let mut histogram = StreamHistogram::default();
            for row in 0..1000 {
                let level = (row % levels).to_string();
                let bytes = RowBytes { line: 1, metadata: 0 };
                builder.add(&mut histogram, Timestamp::EPOCH, RowIdentity(1), bytes, &level);
            }
            builder.finish_stream(0, &histogram);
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
