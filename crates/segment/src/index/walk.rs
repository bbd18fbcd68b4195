//! Reader for the labels and chunks of many streams.

use larch_types::{Labels, write_canonical};

use crate::error::{Corrupt, Section};
use crate::index::series::{Series, SeriesSpan, SeriesWalk};
use crate::index::symbols::Symbols;
use crate::set::OrdinalSet;

/// Looking up the name and value of one label decodes about this many symbols. Once that adds up to the whole table, it
/// is decoded and kept.
const SYMBOLS_PER_LABEL: usize = 16;

/// Reads streams one after the other. If ordinals ascend, nothing is read twice.
pub struct StreamWalk<'a> {
    symbols: &'a Symbols,
    chunks: u32,
    records: SeriesWalk<'a>,
    pairs: Vec<(u32, u32)>,
    /// Number of labels that were formatted.
    labels_read: usize,
    decoded: Option<SymbolTexts>,
}

/// Decoded symbol table.
struct SymbolTexts {
    texts: String,
    ends: Vec<usize>,
}

impl<'a> StreamWalk<'a> {
    pub(super) const fn new(series: &'a Series, symbols: &'a Symbols, chunks: u32) -> Self {
        Self { symbols, chunks, records: series.walk(), pairs: Vec::new(), labels_read: 0, decoded: None }
    }

    /// Replaces the contents of `spans` by the chunks that contain rows of the stream.
    pub fn spans(&mut self, ordinal: u32, spans: &mut Vec<SeriesSpan>) -> Result<(), Corrupt> {
        self.records.spans(ordinal, self.chunks, spans)
    }

    /// Announces that the labels of this many streams will be formatted.
    pub const fn expect_streams(&mut self, streams: usize) {
        self.labels_read = streams;
    }

    /// Canonical text of the stream's labels.
    pub fn canonical(&mut self, ordinal: u32) -> Result<String, Corrupt> {
        self.select_labels(ordinal, None)?;
        self.selected_text()
    }

    /// Selects the labels of a stream with these names, which come from [`Index::names_where`](super::Index::names_where).
    /// `None` selects all. Returns their symbols: within a segment, equal symbols mean equal labels.
    pub fn select_labels(
        &mut self,
        ordinal: u32,
        names: Option<&OrdinalSet>,
    ) -> Result<&[(u32, u32)], Corrupt> {
        let pairs = &mut self.pairs;
        pairs.clear();
        self.records.labels(ordinal, |name, value| {
            if names.is_none_or(|names| names.contains(name)) {
                pairs.push((name, value));
            }
        })?;
        Ok(pairs)
    }

    /// Canonical text of the labels that were selected last.
    pub fn selected_text(&mut self) -> Result<String, Corrupt> {
        let symbols = self.symbols;
        let invalid = Corrupt::new(Section::Series, "invalid labels");
        self.labels_read += self.pairs.len();
        if self.decoded.is_none() && self.labels_read.saturating_mul(SYMBOLS_PER_LABEL) >= symbols.len() {
            self.decoded = Some(SymbolTexts::of(symbols)?);
        }
        let Some(texts) = &self.decoded else {
            let pairs =
                self.pairs.iter().map(|(name, value)| Ok((symbols.get(*name)?, symbols.get(*value)?)));
            let labels = Labels::from_pairs(pairs.collect::<Result<Vec<_>, Corrupt>>()?);
            return labels.map(|labels| labels.canonical()).map_err(|_| invalid);
        };
        let mut last = "";
        let mut bytes = 0;
        for (name, value) in &self.pairs {
            let name = texts.get(*name)?;
            let value = texts.get(*value)?;
            if name <= last || value.is_empty() {
                return Err(invalid);
            }
            last = name;
            bytes += name.len() + value.len() + r#"="", "#.len();
        }
        let text = |symbol: u32| texts.get(symbol).unwrap_or_default();
        let mut out = String::with_capacity(bytes);
        write_canonical(&mut out, self.pairs.iter().map(|(name, value)| (text(*name), text(*value))));
        Ok(out)
    }
}

impl SymbolTexts {
    fn of(symbols: &Symbols) -> Result<Self, Corrupt> {
        let mut bytes = Vec::new();
        let mut ends = Vec::with_capacity(symbols.len());
        let mut walk = symbols.walk();
        for symbol in 0..symbols.len() as u32 {
            bytes.extend_from_slice(walk.bytes(symbol)?);
            ends.push(bytes.len());
        }
        let texts = String::from_utf8(bytes)
            .map_err(|_| Corrupt::new(Section::Symbols, "text is not valid UTF-8"))?;
        Ok(Self { texts, ends })
    }

    fn get(&self, symbol: u32) -> Result<&str, Corrupt> {
        let symbol = symbol as usize;
        let start = symbol.checked_sub(1).map_or(Some(0), |before| self.ends.get(before).copied());
        let end = self.ends.get(symbol).copied();
        let range = start.zip(end).map(|(start, end)| start..end);
        let text = range.and_then(|range| self.texts.get(range));
        text.ok_or(Corrupt::new(Section::Symbols, "symbol out of range"))
    }
}
