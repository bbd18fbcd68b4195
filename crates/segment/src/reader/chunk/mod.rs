//! Chunks: the common interface for reading rows from an arena or a segment. Columns are decoded on first
//! use.

mod metadata;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use larch_types::{StreamId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::batch::{Batch, read_extras};
use crate::column::blobs::PageUse;
use crate::column::lines::StoredLines;
use crate::column::search;
use crate::column::stored::Picks;
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError, Section};
use crate::format::{ChunkEntry, Column, LinePages, PageEntry, PageRef};
use crate::once::once;
use crate::page::optional::{self, OptionalTexts};
use crate::page::runs::{self, StreamRun};
use crate::page::shapes::Shapes;
use crate::page::stamps::{self, Stamps};
use crate::page::{lengths, times};
use crate::reader::fields::Fields;
use crate::reader::metadata::Rest;
use crate::row::RowIdentity;
use crate::texts::{Lines, PickedFrom, PickedLines, Substring, Texts};

/// For more than one row in this many, all rows are decoded, so that later reads can use them.
const FEW_ROWS: usize = 2;

/// Size and ranges of a chunk, known without reading it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChunkInfo {
    pub rows: usize,
    /// Bytes of lines and pushed metadata.
    pub raw_bytes: u64,
    /// Time range; both ends are inclusive.
    pub first_time: Timestamp,
    pub last_time: Timestamp,
    /// Range of stream ordinals; both ends are inclusive. Streams in between may be missing.
    pub first_stream: u32,
    pub last_stream: u32,
}

impl ChunkInfo {
    pub(crate) const fn of_entry(entry: &ChunkEntry) -> Self {
        Self {
            rows: entry.rows as usize,
            raw_bytes: entry.raw_bytes,
            first_time: entry.first_time,
            last_time: entry.last_time,
            first_stream: entry.first_stream,
            last_stream: entry.last_stream,
        }
    }
}

/// Rows sorted by stream, time and stamp.
pub struct Chunk {
    info: ChunkInfo,
    source: Source,
    times: OnceLock<Vec<i64>>,
    lengths: OnceLock<Vec<u32>>,
    runs: OnceLock<Vec<StreamRun>>,
    stamps: OnceLock<Stamps>,
    levels: OnceLock<OptionalTexts>,
    shapes: OnceLock<Shapes>,
    columns: OnceLock<Vec<OnceLock<OptionalTexts>>>,
    rest: OnceLock<Rest>,
    head: OnceLock<StoredLines>,
    used: Arc<PageUse>,
    lines: OnceLock<Texts>,
}

enum Source {
    Memory(Arc<Batch>),
    Pages { all: Vec<PageEntry>, fetched: Vec<(PageRef, Bytes)> },
}

impl Chunk {
    pub(crate) fn in_memory(batch: Arc<Batch>, info: ChunkInfo) -> Self {
        Self::new(info, Source::Memory(batch))
    }

    /// `all` lists the pages of the chunk, `fetched` has the contents of some of them.
    pub(crate) fn of_pages(info: ChunkInfo, all: Vec<PageEntry>, fetched: Vec<(PageRef, Bytes)>) -> Self {
        Self::new(info, Source::Pages { all, fetched })
    }

    fn new(info: ChunkInfo, source: Source) -> Self {
        Self {
            info,
            source,
            times: OnceLock::new(),
            lengths: OnceLock::new(),
            runs: OnceLock::new(),
            stamps: OnceLock::new(),
            levels: OnceLock::new(),
            shapes: OnceLock::new(),
            columns: OnceLock::new(),
            rest: OnceLock::new(),
            head: OnceLock::new(),
            used: Arc::default(),
            lines: OnceLock::new(),
        }
    }

    /// Drops the chunk and keeps its largest buffer in the decoder, for the next chunk.
    pub fn recycle(self, decoder: &mut Decoder) {
        if let Some(lines) = self.lines.into_inner() {
            decoder.keep(lines.bytes);
        }
    }

    pub const fn info(&self) -> &ChunkInfo {
        &self.info
    }

    pub const fn rows(&self) -> usize {
        self.info.rows
    }

    /// Timestamp of each row in nanoseconds since 1970.
    pub fn times(&self) -> Result<&[i64], ReadError> {
        if let Source::Memory(batch) = &self.source {
            return Ok(batch.times());
        }
        once(&self.times, || Ok(times::decode(self.page(Column::Times)?, self.rows())?)).map(Vec::as_slice)
    }

    /// Rows of each stream, in ascending order of streams.
    pub fn streams(&self, decoder: &mut Decoder) -> Result<&[StreamRun], ReadError> {
        let runs = once(&self.runs, || match &self.source {
            Source::Memory(batch) => Ok(batch.runs()),
            Source::Pages { .. } => Ok(runs::decode(self.page(Column::Streams)?, self.rows(), decoder)?),
        });
        runs.map(Vec::as_slice)
    }

    /// Push stamps of the rows. They order rows of one stream with equal timestamps, also across chunks.
    pub fn stamps(&self, decoder: &mut Decoder) -> Result<&Stamps, ReadError> {
        once(&self.stamps, || match &self.source {
            Source::Memory(batch) => Ok(Stamps::new((0..batch.len()).map(|row| batch.stamp(row)))),
            Source::Pages { .. } => match self.optional_page(Column::Stamps)? {
                Some(page) => Ok(stamps::decode(page, self.rows(), decoder)?),
                None => Ok(Stamps::default()),
            },
        })
    }

    /// Levels that Larch derived, as opposed to pushed ones.
    pub fn levels(&self, decoder: &mut Decoder) -> Result<&OptionalTexts, ReadError> {
        once(&self.levels, || match &self.source {
            Source::Memory(batch) => {
                let mut metadata = Vec::new();
                let level_of = |row| read_extras(batch.extras(row), &mut metadata);
                Ok(OptionalTexts::from_rows((0..batch.len()).map(level_of)))
            }
            Source::Pages { .. } => match self.optional_page(Column::Levels)? {
                Some(page) => Ok(optional::decode(page, self.rows(), decoder)?),
                None => Ok(OptionalTexts::none(self.rows())),
            },
        })
    }

    /// All lines. Rebuilding them takes about a millisecond for each megabyte.
    pub fn lines(&self, decoder: &mut Decoder) -> Result<Lines<'_>, ReadError> {
        if let Source::Memory(batch) = &self.source {
            return Ok(batch.lines());
        }
        once(&self.lines, || self.rebuild(self.head(decoder)?, None, decoder)).map(Texts::view)
    }

    /// Some of the lines. If they are few, the others are not rebuilt. `rows` must ascend. Panics if a row does not exist.
    pub fn pick_lines<'a>(
        &'a self,
        rows: &'a [u32],
        decoder: &mut Decoder,
    ) -> Result<PickedLines<'a>, ReadError> {
        Ok(PickedLines(match self.head_before_rebuild(decoder)? {
            Some(head) if rows.len() * FEW_ROWS < self.rows() => {
                PickedFrom::Columns(self.rebuild(head, Some(rows), decoder)?)
            }
            _ => PickedFrom::All(self.lines(decoder)?, rows),
        }))
    }

    /// The rows whose line contains the text, ascending.
    pub fn rows_with(&self, text: &Substring, decoder: &mut Decoder) -> Result<Vec<u32>, ReadError> {
        let raw_bytes = self.info.raw_bytes as usize;
        if let Some(lines) = self.head_before_rebuild(decoder)?
            && let Some(rows) = search::rows_with(lines, text, self.times()?, raw_bytes, decoder)?
        {
            return Ok(rows);
        }
        Ok(self.lines(decoder)?.rows_with(&text.finder, text.ignores_case))
    }

    /// The lines as skeletons and columns. `None` for rows in memory.
    pub fn fields(&self, decoder: &mut Decoder) -> Result<Option<Fields<'_>>, ReadError> {
        if matches!(self.source, Source::Memory(_)) {
            return Ok(None);
        }
        let lines = self.head(decoder)?;
        let of_rows = lines.skeletons.codes(&lines.pages, decoder)?;
        Ok(Some(Fields { lines, of_rows, times: self.times()?, raw_bytes: self.info.raw_bytes as usize }))
    }

    /// The pages of lines whose lack has failed a read.
    pub fn missed_pages(&self) -> LinePages {
        self.used.missed()
    }

    /// The bytes that reads have decompressed from the pages of lines.
    pub fn decoded_bytes(&self) -> u64 {
        self.used.decoded_bytes() as u64
    }

    /// Fails with [`ReadError::NotFetched`] unless all pages of the lines were fetched.
    pub fn require_lines(&self) -> Result<(), ReadError> {
        let Source::Pages { all, fetched } = &self.source else { return Ok(()) };
        let is_fetched = |column: Column| fetched.iter().any(|(page, _)| page.column == column);
        if all.iter().all(|page| !page.column.is_of_lines() || is_fetched(page.column)) {
            return Ok(());
        }
        Err(self.used.miss(LinePages::ALL, Section::Lines))
    }

    /// Length of each line.
    pub fn lengths(&self) -> Result<&[u32], ReadError> {
        let lengths = once(&self.lengths, || match &self.source {
            Source::Memory(batch) => Ok(batch.lines().iter().map(|line| line.len() as u32).collect()),
            Source::Pages { .. } => Ok(lengths::decode(self.page(Column::Lengths)?, self.rows())?),
        });
        lengths.map(Vec::as_slice)
    }

    /// Hash that identifies the row. `stream` must be the id of its stream. Panics if the row does not exist.
    pub fn identity(
        &self,
        row: usize,
        stream: StreamId,
        decoder: &mut Decoder,
    ) -> Result<RowIdentity, ReadError> {
        if let Source::Memory(batch) = &self.source {
            return Ok(batch.row(row).identity);
        }
        let time = Timestamp::from_nanos(self.times()?[row]);
        let line = self.lines(decoder)?.get(row);
        let metadata = self.row_metadata(row, decoder)?;
        Ok(RowIdentity::of(stream, time, line, metadata.into_iter()))
    }

    fn head(&self, decoder: &mut Decoder) -> Result<&StoredLines, ReadError> {
        once(&self.head, || {
            let if_fetched = |column| match self.optional_page(column) {
                Ok(page) => Ok(Some(page.cloned().unwrap_or_default())),
                Err(ReadError::NotFetched(_)) => Ok(None),
                Err(error) => Err(error),
            };
            let head =
                if_fetched(Column::Head)?.ok_or_else(|| self.used.miss(LinePages::FIRST, Section::Lines))?;
            StoredLines::open(&head, self.rows(), if_fetched, &self.used, decoder)
        })
    }

    /// `None` for rows in memory, and once all lines are rebuilt, because they are then the faster way.
    fn head_before_rebuild(&self, decoder: &mut Decoder) -> Result<Option<&StoredLines>, ReadError> {
        let has_lines = matches!(self.source, Source::Memory(_)) || self.lines.get().is_some();
        if has_lines { Ok(None) } else { self.head(decoder).map(Some) }
    }

    fn rebuild(
        &self,
        lines: &StoredLines,
        rows: Option<&[u32]>,
        decoder: &mut Decoder,
    ) -> Result<Texts, ReadError> {
        let all = self.times()?;
        let picked = rows
            .map(|rows| rows.iter().filter_map(|row| all.get(*row as usize).copied()).collect::<Vec<_>>());
        let picks = Picks { indexes: rows, times: picked.as_deref().unwrap_or(all) };
        lines.rebuild(picks, decoder)
    }

    /// Page of a column that every chunk has.
    fn page(&self, column: Column) -> Result<&Bytes, ReadError> {
        match self.optional_page(column)? {
            Some(page) => Ok(page),
            None => Err(Corrupt::new(column.section(), "required page is missing").into()),
        }
    }

    /// Page of a column, with its checksum verified. `None` if the chunk does not have it.
    fn optional_page(&self, column: Column) -> Result<Option<&Bytes>, ReadError> {
        let Source::Pages { all, fetched } = &self.source else { return Ok(None) };
        let Some(entry) = all.iter().find(|page| page.column == column) else { return Ok(None) };
        let page = fetched.iter().find(|(fetched, _)| fetched.column == column);
        let (page, bytes) = page.ok_or(ReadError::NotFetched(column.section()))?;
        if bytes.len() as u64 != entry.len
            || page.checksum.unwrap_or_else(|| xxh3_64(bytes)) != entry.checksum
        {
            return Err(Corrupt::new(column.section(), "the checksum does not match").into());
        }
        Ok(Some(bytes))
    }
}
