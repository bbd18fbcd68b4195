//! Locates the rows of streams within a chunk, using the index alone.

use std::ops::Range;

use foldhash::HashMap;

use crate::error::{Corrupt, Section};
use crate::format::Column;
use crate::index::{SeriesSpan, StreamWalk};
use crate::reader::Segment;

/// Finds row ranges of streams. It is fastest if chunks and streams ascend from call to call.
pub struct RowFinder<'a> {
    segment: &'a Segment,
    walk: StreamWalk<'a>,
    /// Buffer for the chunks of one stream.
    spans: Vec<SeriesSpan>,
    /// Streams with several chunks. Each of their chunks needs them again.
    known: HashMap<u32, Vec<SeriesSpan>>,
    next: Option<Position>,
}

/// Start of a stream within a chunk.
#[derive(Clone, Copy)]
struct Position {
    chunk: u32,
    stream: u32,
    row: u32,
    /// Number of earlier streams with rows in the chunk.
    spans: usize,
    has_metadata: bool,
}

/// Location and size of the rows of one stream in a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpanPlace {
    pub first_row: u32,
    /// Bytes of the lines, without metadata. `None` if the chunk has metadata, and the optional section with them is missing.
    pub line_bytes: Option<u64>,
}

impl<'a> RowFinder<'a> {
    pub fn new(segment: &'a Segment) -> Self {
        Self {
            segment,
            walk: segment.index().walk(),
            spans: Vec::new(),
            known: HashMap::default(),
            next: None,
        }
    }

    /// Row range of each stream in the chunk. The streams must have rows in the chunk. Panics if the chunk does
    /// not exist.
    pub fn rows(&mut self, chunk: u32, streams: &[u32]) -> Result<Vec<Range<u32>>, Corrupt> {
        let mut found = Vec::with_capacity(streams.len());
        for stream in streams {
            let start = self.seek(chunk, *stream)?;
            let rows = self.rows_of(*stream, chunk)?;
            self.pass(start, rows)?;
            found.push(start.row..start.row + rows);
        }
        Ok(found)
    }

    /// Locates a span of a stream. Panics if its chunk does not exist.
    pub fn place(&mut self, stream: u32, span: &SeriesSpan) -> Result<SpanPlace, Corrupt> {
        let start = self.seek(span.chunk, stream)?;
        self.pass(start, span.rows)?;
        let line_bytes = if start.has_metadata {
            let recorded = self.segment.line_bytes.as_ref();
            recorded.and_then(|all| all.of_chunk(span.chunk).get(start.spans)).map(|bytes| u64::from(*bytes))
        } else {
            Some(span.raw_bytes)
        };
        Ok(SpanPlace { first_row: start.row, line_bytes })
    }

    /// Rows are sorted by stream, so this counts the rows of all earlier streams.
    fn seek(&mut self, chunk: u32, stream: u32) -> Result<Position, Corrupt> {
        let mut at =
            self.next.filter(|next| next.chunk == chunk && next.stream <= stream).unwrap_or_else(|| {
                let entry = &self.segment.chunks[chunk as usize];
                let has_metadata = entry.pages.iter().any(|page| page.column == Column::Shapes);
                Position { chunk, stream: entry.first_stream, row: 0, spans: 0, has_metadata }
            });
        while at.stream < stream {
            let rows = self.rows_of(at.stream, chunk)?;
            at = self.pass(at, rows)?;
        }
        if at.stream > stream {
            return Err(Corrupt::new(Section::Series, "a stream has rows before the start of their chunk"));
        }
        Ok(at)
    }

    /// Moves behind a stream with this many rows.
    fn pass(&mut self, at: Position, rows: u32) -> Result<Position, Corrupt> {
        let row = at.row.saturating_add(rows);
        if row > self.segment.chunks[at.chunk as usize].rows {
            return Err(Corrupt::new(Section::Series, "streams have more rows than their chunk"));
        }
        let stream = at.stream.saturating_add(1);
        let spans = at.spans + usize::from(rows > 0);
        Ok(*self.next.insert(Position { stream, row, spans, ..at }))
    }

    fn rows_of(&mut self, stream: u32, chunk: u32) -> Result<u32, Corrupt> {
        if let Some(spans) = self.known.get(&stream) {
            return Ok(rows_in(spans, chunk));
        }
        self.walk.spans(stream, &mut self.spans)?;
        if self.spans.len() > 1 {
            self.known.insert(stream, self.spans.clone());
        }
        Ok(rows_in(&self.spans, chunk))
    }
}

fn rows_in(spans: &[SeriesSpan], chunk: u32) -> u32 {
    spans.binary_search_by_key(&chunk, |span| span.chunk).map_or(0, |place| spans[place].rows)
}
