//! The places where rows have a text, and their decoded values.

use std::borrow::Cow;
use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::stage::{for_each_logfmt_pair, push_readable, push_unescaped};
use larch_logql::{BudgetError, EvalError, Memory, QueryBudget};
use larch_segment::{Chunk, Decoder, Fields, Lines, OptionalTexts, ReadError, Texts, Values};

use crate::operators::groups::Groups;
use crate::scan::error::ReadFailure;

/// A frame holds a few copies of the lines of its chunk at most. Beyond this, templates have made large texts.
const MAX_BYTES: u64 = 64 << 20;

/// Why a frame ends early.
#[derive(Debug)]
pub(crate) enum Halt {
    Failed(ReadFailure),
    /// The rows must pass through the stages one by one: the frame needs too much memory, or cannot tell their metadata.
    NeedsRows,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SourceId(u32);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Source {
    /// Streams, metadata and the outputs of stages: their values are known from the start.
    Listed,
    Line,
    /// Literal text and slots of a skeleton, by their columns.
    Pieces(Vec<Piece>, Syntax),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Piece {
    Text(Box<[u8]>),
    Slot(u32),
}

/// How a parser turns the text in a line into a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Syntax {
    Verbatim,
    Json,
    BareLogfmt,
    QuotedLogfmt,
}

pub(super) struct Sources<'c> {
    all: Vec<Source>,
    ids: HashMap<Source, SourceId>,
    /// By source. Later operators mostly ask for some of the same rows again.
    decoded: Vec<Option<Decoded<'c>>>,
    /// By source: whether no decoded entry has an escape or a byte outside ASCII.
    is_plain: Vec<bool>,
    chunk: &'c Chunk,
    pub(super) decoder: &'c mut Decoder,
    memory: Memory,
    pub(super) rebuilt_rows: usize,
}

/// The values that some rows have in a source.
pub(super) struct Decoded<'c> {
    pub(super) entries: Entries<'c>,
    /// `None` stands for all rows of the chunk.
    pub(super) rows: Option<Vec<u32>>,
    /// The entry of each of these rows.
    pub(super) codes: Cow<'c, [u32]>,
}

pub(super) enum Entries<'c> {
    Texts(Cow<'c, Texts>),
    Lines(Lines<'c>),
    Metadata(&'c OptionalTexts),
}

impl SourceId {
    pub(super) const ABSENT: Self = Self(0);
    /// The line as it is stored.
    pub(super) const LINE: Self = Self(1);
}

impl<'c> Sources<'c> {
    pub(super) fn new(chunk: &'c Chunk, decoder: &'c mut Decoder, budget: &Arc<QueryBudget>) -> Self {
        Self {
            all: vec![Source::Listed, Source::Line],
            ids: HashMap::default(),
            decoded: vec![None, None],
            is_plain: vec![false; 2],
            chunk,
            decoder,
            memory: Memory::of(budget),
            rebuilt_rows: 0,
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn find_or_add(&mut self, source: Source) -> SourceId {
        *self.ids.entry(source).or_insert_with_key(|source| {
            self.all.push(source.clone());
            self.decoded.push(None);
            self.is_plain.push(false);
            SourceId(self.all.len() as u32 - 1)
        })
    }

    /// The caller must [`fill`](Self::fill) it.
    pub(super) fn add_listed(&mut self) -> SourceId {
        self.all.push(Source::Listed);
        self.decoded.push(None);
        self.is_plain.push(false);
        SourceId(self.all.len() as u32 - 1)
    }

    pub(super) fn fill(&mut self, id: SourceId, values: Decoded<'c>) {
        self.decoded[id.0 as usize] = Some(values);
    }

    /// The columns of the fields that the source reads.
    pub(super) fn columns(&self, id: SourceId) -> impl Iterator<Item = u32> {
        let pieces = if let Source::Pieces(pieces, _) = &self.all[id.0 as usize] { &pieces[..] } else { &[] };
        pieces.iter().filter_map(|piece| if let Piece::Slot(column) = piece { Some(*column) } else { None })
    }

    /// The column of the fields that the source is, unless its values are decoded already.
    pub(super) fn encoded_column(&mut self, id: SourceId) -> Result<Option<(Fields<'c>, u32)>, ReadError> {
        let Source::Pieces(pieces, _) = &self.all[id.0 as usize] else { return Ok(None) };
        let ([Piece::Slot(column)], None) = (&pieces[..], &self.decoded[id.0 as usize]) else {
            return Ok(None);
        };
        Ok(self.chunk.fields(self.decoder)?.map(|fields| (fields, *column)))
    }

    /// Calls `each` once for each entry that the rows use, and gives them its result. `results` is by row of the chunk.
    pub(super) fn map<T: Copy>(
        &mut self,
        id: SourceId,
        rows: &[u32],
        results: &mut [T],
        each: &mut impl FnMut(&[u8]) -> Result<T, Halt>,
    ) -> Result<(), Halt> {
        let codes = self.codes(id, rows)?;
        let Some(Decoded { entries, .. }) = &self.decoded[id.0 as usize] else { return Ok(()) };
        let syntax = self.syntax(id);
        let mut known: Vec<Option<T>> = vec![None; entries.len()];
        let mut buffer = Vec::new();
        for (row, code) in rows.iter().zip(codes) {
            results[*row as usize] = match &mut known[code as usize] {
                Some(result) => *result,
                unknown => {
                    // A regex can take long for a single value.
                    self.memory.budget().check()?;
                    *unknown.insert(each(syntax.resolve(entries.get(code as usize), &mut buffer))?)
                }
            };
        }
        Ok(())
    }

    /// The number of entries of a decoded source.
    pub(super) fn entries(&self, id: SourceId) -> usize {
        self.decoded[id.0 as usize].as_ref().map_or(0, |decoded| decoded.entries.len())
    }

    /// An entry of a decoded source. Other sources have only empty values.
    #[inline]
    pub(super) fn value<'v>(&'v self, id: SourceId, entry: u32, buffer: &'v mut Vec<u8>) -> &'v [u8] {
        let Some(Decoded { entries, .. }) = &self.decoded[id.0 as usize] else { return &[] };
        self.syntax(id).resolve(entries.get(entry as usize), buffer)
    }

    #[inline]
    fn syntax(&self, id: SourceId) -> Syntax {
        match self.all[id.0 as usize] {
            Source::Pieces(_, syntax) if !self.is_plain[id.0 as usize] => syntax,
            _ => Syntax::Verbatim,
        }
    }

    /// Counts memory until the frame ends.
    pub(super) fn hold(&mut self, bytes: usize) -> Result<(), Halt> {
        let fits = self.memory.used() + bytes as u64 <= MAX_BYTES && self.memory.take(bytes).is_ok();
        if fits { Ok(()) } else { Err(Halt::NeedsRows) }
    }

    pub(super) fn release(&mut self, bytes: usize) {
        self.memory.give_back(bytes);
    }

    /// The entry of each row. Decodes the source if necessary.
    pub(super) fn codes(&mut self, id: SourceId, rows: &[u32]) -> Result<Vec<u32>, Halt> {
        if let Some(codes) = self.decoded[id.0 as usize].as_ref().and_then(|known| known.codes_of(rows)) {
            return Ok(codes);
        }
        let (entries, codes) = match &self.all[id.0 as usize] {
            Source::Pieces(pieces, _) => {
                let fields = self.chunk.fields(self.decoder)?.ok_or(Halt::NeedsRows)?;
                decode_pieces(pieces, fields, rows, self.decoder)?
            }
            Source::Line => {
                self.rebuilt_rows += rows.len();
                decode_lines(self.chunk, rows, self.decoder)?
            }
            Source::Listed => return Err(Halt::Failed(ReadFailure::Plan)),
        };
        if let Entries::Texts(Cow::Owned(texts)) = &entries {
            self.hold(texts.size())?;
        }
        // One look at all entries pays unless the rows use only a few of them.
        let is_used = |texts: &Texts| rows.len() * 4 >= texts.len();
        self.is_plain[id.0 as usize] =
            matches!(&entries, Entries::Texts(texts) if is_used(texts) && is_plain(texts.buffer()));
        self.fill(id, Decoded { entries, rows: Some(rows.to_vec()), codes: codes.clone().into() });
        Ok(codes)
    }
}

fn decode_lines<'c>(
    chunk: &'c Chunk,
    rows: &[u32],
    decoder: &mut Decoder,
) -> Result<(Entries<'c>, Vec<u32>), ReadError> {
    if rows.len() * 2 >= chunk.rows() {
        return Ok((Entries::Lines(chunk.lines(decoder)?), rows.to_vec()));
    }
    let lines = chunk.pick_lines(rows, decoder)?;
    let mut texts = Texts::with_capacity(rows.len(), 0);
    (0..rows.len()).for_each(|place| texts.push(lines.get(place)));
    Ok((Entries::Texts(Cow::Owned(texts)), (0..rows.len() as u32).collect()))
}

fn decode_pieces<'c>(
    pieces: &[Piece],
    fields: Fields<'c>,
    rows: &[u32],
    decoder: &mut Decoder,
) -> Result<(Entries<'c>, Vec<u32>), Halt> {
    let codes_of = |values: &mut Values<'_>| {
        values.codes.take().map_or_else(|| (0..rows.len() as u32).collect(), Cow::into_owned)
    };
    if let [Piece::Slot(column)] = pieces {
        let mut values = fields.pick(*column, rows, decoder)?;
        let codes = codes_of(&mut values);
        return Ok((Entries::Texts(values.entries), codes));
    }
    let mut groups = Groups::new(rows.len());
    let mut slots = Vec::new();
    let mut bytes = 0;
    for piece in pieces {
        let Piece::Slot(column) = piece else { continue };
        let mut values = fields.pick(*column, rows, decoder)?;
        let codes = codes_of(&mut values);
        groups.refine(&codes, values.entries.len());
        bytes += values.entries.size();
        if bytes > MAX_BYTES as usize {
            return Err(Halt::NeedsRows);
        }
        slots.push((values.entries, codes));
    }
    let mut texts = Texts::with_capacity(0, 0);
    let mut entries = vec![None; groups.count];
    let mut text = Vec::new();
    for (place, code) in groups.codes.iter_mut().enumerate() {
        if texts.size() > MAX_BYTES as usize {
            return Err(Halt::NeedsRows);
        }
        *code = *entries[*code as usize].get_or_insert_with(|| {
            let mut values = slots.iter().map(|(entries, codes)| entries.get(codes[place] as usize));
            text.clear();
            for piece in pieces {
                text.extend_from_slice(match piece {
                    Piece::Text(literal) => literal,
                    Piece::Slot(_) => values.next().unwrap_or_default(),
                });
            }
            texts.push(&text);
            texts.len() as u32 - 1
        });
    }
    Ok((Entries::Texts(Cow::Owned(texts)), groups.codes))
}

impl Decoded<'_> {
    /// `None` if a row was not decoded.
    fn codes_of(&self, rows: &[u32]) -> Option<Vec<u32>> {
        let Some(known) = &self.rows else {
            return Some(rows.iter().map(|row| self.codes[*row as usize]).collect());
        };
        if known == rows {
            return Some(self.codes.to_vec());
        }
        let mut pairs = known.iter().zip(self.codes.iter());
        let mut codes = Vec::with_capacity(rows.len());
        for row in rows {
            codes.push(*pairs.find(|(known, _)| *known == row)?.1);
        }
        Some(codes)
    }
}

impl Entries<'_> {
    fn len(&self) -> usize {
        match self {
            Self::Texts(texts) => texts.len(),
            Self::Lines(lines) => lines.len(),
            Self::Metadata(texts) => texts.code_count(),
        }
    }

    #[inline]
    fn get(&self, entry: usize) -> &[u8] {
        match self {
            Self::Texts(texts) => texts.get(entry),
            Self::Lines(lines) => lines.get(entry),
            Self::Metadata(texts) => texts.text_of(entry).unwrap_or_default().as_bytes(),
        }
    }
}

impl Syntax {
    #[inline]
    fn resolve<'t>(self, text: &'t [u8], buffer: &'t mut Vec<u8>) -> &'t [u8] {
        if self == Self::Verbatim || is_plain(text) {
            return text;
        }
        buffer.clear();
        match self {
            Self::Json => push_unescaped(buffer, text),
            Self::QuotedLogfmt => {
                for_each_logfmt_pair(&[b"v=\"", text, b"\""].concat(), |_, value| {
                    push_readable(buffer, value)
                });
            }
            Self::BareLogfmt | Self::Verbatim => push_readable(buffer, text),
        }
        buffer
    }
}

#[inline]
fn is_plain(text: &[u8]) -> bool {
    memchr::memchr(b'\\', text).is_none() && text.is_ascii()
}

impl From<EvalError> for Halt {
    fn from(error: EvalError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<ReadError> for Halt {
    fn from(error: ReadError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<BudgetError> for Halt {
    fn from(error: BudgetError) -> Self {
        Self::Failed(EvalError::from(error).into())
    }
}
