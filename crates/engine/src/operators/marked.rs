//! Finds the slots of a skeleton that hold the needed labels. A parser reads the skeleton with markers as values:
//!
//! ```text
//! skeleton   {"http":{"status":▯},"user":"▯"}
//! line       {"http":{"status":0QZX0000},"user":"0QZX0001"}
//! labels     http_status is slot 0, user is slot 1
//! ```
//!
//! That is right only if the parser takes the same way through the line for all values. The caller must know that.

use std::sync::Arc;

use foldhash::HashMap;
use larch_logql::BudgetError;
use larch_logql::stage::{ErrorName, LabelState, Members, PartialRow, ValueKind};
use larch_segment::{Skeleton, SkeletonKind};
use memchr::memmem;

use crate::operators::source::{Piece, Source, Syntax};
use crate::plan::parser::{Parser, ParserKind};

/// For all ranges of a query. A full cache is cleared. Readings take about 200 bytes, and larger ones are not kept.
const MAX_READINGS: usize = 1 << 13;
const MAX_KEPT_BYTES: usize = 1 << 10;

/// Each slot of a value takes a pass over the rows. With more, parsing lines is cheaper.
const MAX_SLOTS_OF_VALUE: usize = 32;

/// A marker is a prefix and the number of its slot, in four digits of base eight. A skeleton has fewer than 8^4 slots.
#[derive(Clone, Copy)]
pub(crate) struct Markers {
    prefix: &'static [u8],
    zero: u8,
}

const DIGITS: usize = 4;

/// A skeleton with markers in its slots.
pub(crate) struct MarkedLine<'a> {
    pub(crate) skeleton: Skeleton<'a>,
    pub(crate) text: Vec<u8>,
    markers: Markers,
}

/// What a parser does to the rows of one skeleton and layout.
#[derive(Debug)]
pub(super) enum Reading {
    Labels {
        /// By label.
        states: Vec<LabelState>,
        written: Vec<(usize, SlotText)>,
        error: Option<ErrorName>,
    },
    /// It finds the same in this shorter line.
    ShortLine(SlotText),
    /// Only the lines can tell.
    Unknown,
}

/// A text made of literals and slots. Its [`Piece::Slot`] are numbers of slots, and not of columns.
#[derive(Debug)]
pub(super) struct SlotText {
    pieces: Vec<Piece>,
    syntax: Syntax,
}

/// The readings that one thread has made. Most chunks of a service have the same skeletons.
#[derive(Debug, Default)]
pub(crate) struct Readings {
    known: HashMap<ReadingKey, Arc<Reading>>,
    max: usize,
}

#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct ReadingKey {
    pub(super) operator: usize,
    pub(super) skeleton: u128,
    /// Four bits for each label.
    pub(super) states: u128,
}

impl Readings {
    /// For one of this many ranges.
    pub(crate) fn new(ranges: usize) -> Self {
        Self { known: HashMap::default(), max: MAX_READINGS / ranges }
    }

    pub(super) fn find_or_read(
        &mut self,
        key: ReadingKey,
        read: impl FnOnce() -> Result<Reading, BudgetError>,
    ) -> Result<Arc<Reading>, BudgetError> {
        if let Some(known) = self.known.get(&key) {
            return Ok(Arc::clone(known));
        }
        let reading = Arc::new(read()?);
        if self.known.len() >= self.max {
            self.known.clear();
        }
        if reading.bytes() <= MAX_KEPT_BYTES {
            self.known.insert(key, Arc::clone(&reading));
        }
        Ok(reading)
    }
}

impl Reading {
    pub(super) fn new(
        parser: &Parser,
        skeleton: Skeleton<'_>,
        states: &[LabelState],
        work: &mut PartialRow,
    ) -> Result<Self, BudgetError> {
        let markers =
            if matches!(parser.kind, ParserKind::Pattern(_)) { Markers::BINARY } else { Markers::WORDS };
        let Some(line) = MarkedLine::new(skeleton, markers) else { return Ok(Self::Unknown) };
        let is_json = skeleton.kind() == SkeletonKind::Json;
        if let ParserKind::JsonElements(members) = &parser.kind
            && is_json
        {
            return Ok(line.only_members(members).map_or(Self::Unknown, Self::ShortLine));
        }
        work.load(states, &line.text);
        work.run(&parser.stage)?;
        // The limit on names depends on the length of the line.
        if is_json && parser.kind == ParserKind::Json && work.error().is_some() {
            return Ok(Self::Unknown);
        }
        let mut written = Vec::new();
        for label in 0..states.len() {
            let Some(value) = work.written(label) else { continue };
            let Some(pieces) = line.pieces(value) else { return Ok(Self::Unknown) };
            written.push((label, SlotText { syntax: line.syntax(&parser.kind, &pieces), pieces }));
        }
        let states = (0..states.len()).map(|label| work.state(label)).collect();
        Ok(Self::Labels { states, written, error: work.error() })
    }

    fn bytes(&self) -> usize {
        match self {
            Self::Labels { written, .. } => written.iter().map(|(_, text)| text.bytes()).sum(),
            Self::ShortLine(text) => text.bytes(),
            Self::Unknown => 0,
        }
    }
}

impl SlotText {
    pub(super) fn source(&self, skeleton: Skeleton<'_>) -> Source {
        let in_columns = |piece: &Piece| match piece {
            Piece::Slot(slot) => Piece::Slot(skeleton.column(*slot as usize)),
            text => text.clone(),
        };
        Source::Pieces(self.pieces.iter().map(in_columns).collect(), self.syntax)
    }

    fn bytes(&self) -> usize {
        let text_bytes = |piece: &Piece| if let Piece::Text(text) = piece { text.len() } else { 0 };
        size_of::<Self>()
            + self.pieces.iter().map(|piece| size_of::<Piece>() + text_bytes(piece)).sum::<usize>()
    }
}

impl Markers {
    /// They are valid numbers, strings and keys for `json` and `logfmt`.
    pub(crate) const WORDS: Self = Self { prefix: b"0QZX", zero: b'0' };
    /// No literal of a pattern matches in them, because they are not UTF-8.
    const BINARY: Self = Self { prefix: b"\xff\xff", zero: 0xf6 };
}

impl<'a> MarkedLine<'a> {
    /// `None` if the literal text could be taken for a marker.
    pub(crate) fn new(skeleton: Skeleton<'a>, markers: Markers) -> Option<Self> {
        if memmem::find(skeleton.text(), &markers.prefix[1..]).is_some() {
            return None;
        }
        let slots = skeleton.columns().len();
        let mut text = Vec::with_capacity(skeleton.text().len() + slots * (markers.prefix.len() + DIGITS));
        for slot in 0..slots {
            text.extend_from_slice(skeleton.piece(slot));
            text.extend_from_slice(markers.prefix);
            text.extend((0..DIGITS).rev().map(|digit| markers.zero + (slot >> (3 * digit) & 7) as u8));
        }
        text.extend_from_slice(skeleton.piece(slots));
        Some(Self { skeleton, text, markers })
    }

    pub(crate) fn has_marker(&self, text: &[u8]) -> bool {
        memmem::find(text, self.markers.prefix).is_some()
    }

    /// The slot, if the text is exactly one marker.
    pub(crate) fn slot(&self, text: &[u8]) -> Option<usize> {
        let digits = text.strip_prefix(self.markers.prefix).filter(|digits| digits.len() == DIGITS)?;
        let slot = digits
            .iter()
            .fold(0, |slot, digit| slot << 3 | usize::from(digit.wrapping_sub(self.markers.zero)));
        (slot < self.skeleton.columns().len()).then_some(slot)
    }

    /// Splits a part of the line into literals and slots.
    fn pieces(&self, mut text: &[u8]) -> Option<Vec<Piece>> {
        let mut pieces = Vec::new();
        while let Some(start) = memmem::find(text, self.markers.prefix) {
            let (literal, rest) = text.split_at(start);
            let (marker, rest) = rest.split_at_checked(self.markers.prefix.len() + DIGITS)?;
            pieces.extend((!literal.is_empty()).then(|| Piece::Text(literal.into())));
            pieces.push(Piece::Slot(self.slot(marker)? as u32));
            text = rest;
        }
        pieces.extend((!text.is_empty()).then(|| Piece::Text(text.into())));
        (pieces.len() <= 2 * MAX_SLOTS_OF_VALUE).then_some(pieces)
    }

    fn syntax(&self, parser: &ParserKind, pieces: &[Piece]) -> Syntax {
        match (parser, pieces) {
            (ParserKind::Pattern(_), _) => Syntax::Verbatim,
            (ParserKind::PlainLogfmt | ParserKind::Logfmt, [Piece::Slot(slot)])
                if self.skeleton.piece(*slot as usize).ends_with(b"\"") =>
            {
                Syntax::QuotedLogfmt
            }
            (ParserKind::PlainLogfmt | ParserKind::Logfmt, _) => Syntax::BareLogfmt,
            // An extraction copies an object as it is.
            (_, [Piece::Text(start), ..]) if start.starts_with(b"{") => Syntax::Verbatim,
            _ => Syntax::Json,
        }
    }

    /// The object with only these members.
    fn only_members(&self, names: &[Box<[u8]>]) -> Option<SlotText> {
        let mut members = Members::new(&self.text).ok().filter(|_| self.text.starts_with(b"{"))?;
        let mut text = b"{".to_vec();
        while let Some((key, _)) = members.key().ok()? {
            let value = members.value().ok()?;
            if names.iter().any(|name| **name == *key) {
                let quote: &[u8] = if value.kind == ValueKind::String { b"\"" } else { b"" };
                let comma: &[u8] = if text.len() > 1 { b"," } else { b"" };
                text.extend_from_slice(&[comma, b"\"", key, b"\":", quote, value.text, quote].concat());
            }
            members.advance().ok()?;
        }
        text.push(b'}');
        Some(SlotText { pieces: self.pieces(&text)?, syntax: Syntax::Verbatim })
    }
}
