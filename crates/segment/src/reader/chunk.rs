//! Chunks: the common interface for reading rows from an arena or a segment. Columns are decoded on first
//! use.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use larch_types::{StreamId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::batch::{Batch, has_metadata, read_extras};
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::format::{ChunkEntry, Column, PageEntry, PageRef};
use crate::page::lines::{self, DecodedLines, Lines};
use crate::page::optional::{self, OptionalTexts};
use crate::page::runs::{self, StreamRun};
use crate::page::shapes::{self, Place, Shapes, ShapesBuilder};
use crate::page::stamps::{self, Stamps};
use crate::page::templates::PageTemplates;
use crate::page::{lengths, once, text, times};
use crate::reader::metadata::{MetadataColumns, Rest};
use crate::row::RowIdentity;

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
    lines: OnceLock<DecodedLines>,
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

    const fn new(info: ChunkInfo, source: Source) -> Self {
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
            lines: OnceLock::new(),
        }
    }

    /// Drops the chunk and keeps its largest buffer in the decoder, for the next chunk.
    pub fn recycle(self, decoder: &mut Decoder) {
        if let Some(buffer) = self.lines.into_inner().and_then(DecodedLines::into_buffer) {
            decoder.keep(buffer);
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

    pub fn lines(&self, decoder: &mut Decoder) -> Result<Lines<'_>, ReadError> {
        if let Source::Memory(batch) = &self.source {
            return Ok(batch.lines());
        }
        Ok(self.page_of_lines(decoder)?.view(decoder)?)
    }

    /// Length of each line. Chunks without a page of lengths need their lines for it.
    pub fn lengths(&self, decoder: &mut Decoder) -> Result<&[u32], ReadError> {
        let lengths = once(&self.lengths, || match self.optional_page(Column::Lengths)? {
            Some(page) => Ok::<_, ReadError>(lengths::decode(page, self.rows())?),
            None => Ok(self.lines(decoder)?.iter().map(|line| line.len() as u32).collect()),
        });
        lengths.map(Vec::as_slice)
    }

    /// The templates of the lines, which cost less to decode than [`Chunk::lines`]. `None` if the lines are plain text.
    pub fn templates(&self, decoder: &mut Decoder) -> Result<Option<&PageTemplates>, ReadError> {
        match &self.source {
            Source::Memory(_) => Ok(None),
            Source::Pages { .. } => Ok(self.page_of_lines(decoder)?.templates()),
        }
    }

    /// Metadata names of all rows, without derived levels.
    pub fn metadata_names(&self, decoder: &mut Decoder) -> Result<&[Box<str>], ReadError> {
        Ok(&self.shapes(decoder)?.names)
    }

    /// The columns that [`Chunk::metadata`] may need for these names.
    pub fn metadata_columns(
        &self,
        is_wanted: impl Fn(&str) -> bool,
        decoder: &mut Decoder,
    ) -> Result<Vec<Column>, ReadError> {
        let shapes = self.shapes(decoder)?;
        let wanted = (0..).zip(&shapes.columns).filter(|(_, name)| is_wanted(&shapes.names[**name as usize]));
        let rest = shapes.has_rest.then_some(Column::MetadataRest);
        Ok(wanted.map(|(number, _)| Column::Metadata(number)).chain(rest).collect())
    }

    /// Decodes the metadata with the wanted names, and no other.
    pub fn metadata(
        &self,
        is_wanted: impl Fn(&str) -> bool,
        decoder: &mut Decoder,
    ) -> Result<MetadataColumns<'_>, ReadError> {
        let shapes = self.shapes(decoder)?;
        let wanted: Vec<bool> = shapes.names.iter().map(|name| is_wanted(name)).collect();
        let mut columns = vec![None; shapes.columns.len()];
        for (number, name) in shapes.columns.iter().enumerate() {
            if wanted[*name as usize] {
                columns[number] = Some(self.column(number, decoder)?);
            }
        }
        let mut pairs = shapes.shapes.iter().flatten();
        let needs_rest =
            shapes.has_rest && pairs.any(|pair| pair.place == Place::Rest && wanted[pair.name as usize]);
        let rest = if needs_rest { Some(self.rest(decoder)?) } else { None };
        Ok(MetadataColumns { shapes, wanted, columns, rest })
    }

    /// Metadata of a row as it was pushed. Panics if the row does not exist.
    pub fn row_metadata(&self, row: usize, decoder: &mut Decoder) -> Result<Vec<(&str, &str)>, ReadError> {
        let shapes = self.shapes(decoder)?;
        let mut pairs = Vec::new();
        if shapes.names.is_empty() {
            return Ok(pairs);
        }
        let mut in_rest = 0;
        for pair in shapes.of_row(row) {
            let value = match pair.place {
                Place::Column(column) => self.column(column, decoder)?.get(row).unwrap_or_default(),
                Place::Rest => {
                    in_rest += 1;
                    self.rest(decoder)?.get(row, in_rest - 1)
                }
            };
            pairs.push((&*shapes.names[pair.name as usize], value));
        }
        Ok(pairs)
    }

    /// Rows that may have this pair of metadata, ascending. Reads only the columns of that name: rows that have the name
    /// outside of a column are returned whatever their value.
    pub fn rows_with_metadata(
        &self,
        name: &str,
        value: &str,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadError> {
        let mut rows = Vec::new();
        if let Source::Memory(batch) = &self.source {
            let mut metadata = Vec::new();
            for row in (0..batch.len()).filter(|row| batch.has_extras() && has_metadata(batch.extras(*row))) {
                read_extras(batch.extras(row), &mut metadata);
                if metadata.iter().any(|pair| pair.0 == name && pair.1 == value) {
                    rows.push(row as u32);
                }
            }
            return Ok(rows);
        }
        let shapes = self.shapes(decoder)?;
        let is_named = |number: u32| *shapes.names[number as usize] == *name;
        for (number, _) in shapes.columns.iter().enumerate().filter(|(_, name)| is_named(**name)) {
            let column = self.column(number, decoder)?;
            rows.extend((0..self.rows() as u32).filter(|row| column.get(*row as usize) == Some(value)));
        }
        if shapes.has_rest {
            for row in 0..self.rows() {
                if shapes.of_row(row).iter().any(|pair| pair.place == Place::Rest && is_named(pair.name)) {
                    rows.push(row as u32);
                }
            }
        }
        rows.sort_unstable();
        rows.dedup();
        Ok(rows)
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

    fn page_of_lines(&self, decoder: &mut Decoder) -> Result<&DecodedLines, ReadError> {
        once(&self.lines, || Ok(lines::decode(self.page(Column::Lines)?, self.rows(), decoder)?))
    }

    fn shapes(&self, decoder: &mut Decoder) -> Result<&Shapes, ReadError> {
        once(&self.shapes, || match &self.source {
            Source::Memory(batch) => Ok(self.shapes_of(batch)),
            Source::Pages { .. } => match self.optional_page(Column::Shapes)? {
                Some(page) => Ok(shapes::decode(page, self.rows(), decoder)?),
                None => Ok(Shapes::default()),
            },
        })
    }

    /// Decodes all metadata columns at once. If two threads do this at the same time, both get the same
    /// result.
    fn shapes_of(&self, batch: &Batch) -> Shapes {
        if !batch.has_extras() {
            return Shapes::default();
        }
        let mut builder = ShapesBuilder::default();
        let mut metadata = Vec::new();
        for row in 0..batch.len() {
            read_extras(batch.extras(row), &mut metadata);
            builder.push(&metadata);
        }
        let (shapes, columns, rest) = builder.finish();
        self.columns.get_or_init(|| {
            let mut decoded = Vec::with_capacity(columns.len());
            for (number, values) in columns.iter().enumerate() {
                let texts = OptionalTexts::new(shapes.places(number), text::Texts::from_values(values));
                decoded.push(OnceLock::from(texts));
            }
            decoded
        });
        self.rest
            .get_or_init(|| Rest { texts: text::Texts::from_values(&rest), starts: shapes.rest_starts() });
        shapes
    }

    fn column(&self, number: usize, decoder: &mut Decoder) -> Result<&OptionalTexts, ReadError> {
        let shapes = self.shapes(decoder)?;
        let columns = self.columns.get_or_init(|| shapes.columns.iter().map(|_| OnceLock::new()).collect());
        once(&columns[number], || {
            let column = Column::Metadata(number as u32);
            let count = shapes.values_at(Place::Column(number));
            let texts = text::decode(self.page(column)?, count, column.section(), decoder)?;
            Ok(OptionalTexts::new(shapes.places(number), texts))
        })
    }

    fn rest(&self, decoder: &mut Decoder) -> Result<&Rest, ReadError> {
        let shapes = self.shapes(decoder)?;
        once(&self.rest, || {
            let column = Column::MetadataRest;
            let count = shapes.values_at(Place::Rest);
            let texts = text::decode(self.page(column)?, count, column.section(), decoder)?;
            Ok(Rest { texts, starts: shapes.rest_starts() })
        })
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
