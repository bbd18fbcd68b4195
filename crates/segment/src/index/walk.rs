//! Reader for the labels and chunks of many streams.

use larch_types::write_canonical;

use crate::error::{Corrupt, Section};
use crate::index::series::{Series, SeriesSpan, SeriesWalk};
use crate::index::symbols::Symbols;

/// Factor that decides when to decode the whole symbol table: once 1/64 as many streams were read as there
/// are symbols, decoding blocks again and again has cost as much.
const SYMBOLS_A_TEXT: usize = 64;

/// Reads streams one after the other. If ordinals ascend, nothing is read twice.
pub struct StreamWalk<'a> {
    series: &'a Series,
    symbols: &'a Symbols,
    chunks: u32,
    records: SeriesWalk<'a>,
    pairs: Vec<(u32, u32)>,
    /// Number of label sets that were formatted.
    texts: usize,
    decoded: Option<SymbolTexts>,
}

/// Decoded symbol table.
struct SymbolTexts {
    texts: String,
    ends: Vec<usize>,
}

impl<'a> StreamWalk<'a> {
    pub(super) const fn new(series: &'a Series, symbols: &'a Symbols, chunks: u32) -> Self {
        Self { series, symbols, chunks, records: series.walk(), pairs: Vec::new(), texts: 0, decoded: None }
    }

    /// Replaces the contents of `spans` by the chunks that contain rows of the stream.
    pub fn spans(&mut self, ordinal: u32, spans: &mut Vec<SeriesSpan>) -> Result<(), Corrupt> {
        self.records.spans(ordinal, self.chunks, spans)
    }

    /// Canonical text of the stream's labels.
    pub fn canonical(&mut self, ordinal: u32) -> Result<String, Corrupt> {
        let symbols = self.symbols;
        self.texts += 1;
        if self.decoded.is_none() && self.texts.saturating_mul(SYMBOLS_A_TEXT) >= symbols.len() {
            self.decoded = Some(SymbolTexts::of(symbols)?);
        }
        let Some(texts) = &self.decoded else { return Ok(self.series.labels(ordinal, symbols)?.canonical()) };
        let pairs = &mut self.pairs;
        pairs.clear();
        self.records.labels(ordinal, |name, value| pairs.push((name, value)))?;
        let (mut last, mut bytes) = ("", 0);
        for (name, value) in pairs.iter() {
            let (name, value) = (texts.get(*name)?, texts.get(*value)?);
            if name <= last || value.is_empty() {
                return Err(Corrupt::new(Section::Series, "invalid labels"));
            }
            last = name;
            bytes += name.len() + value.len() + r#"="", "#.len();
        }
        let text = |symbol: u32| texts.get(symbol).unwrap_or_default();
        let mut out = String::with_capacity(bytes);
        write_canonical(&mut out, pairs.iter().map(|(name, value)| (text(*name), text(*value))));
        Ok(out)
    }
}

impl SymbolTexts {
    fn of(symbols: &Symbols) -> Result<Self, Corrupt> {
        let (mut texts, mut ends) = (String::new(), Vec::with_capacity(symbols.len()));
        let mut walk = symbols.walk();
        for symbol in 0..symbols.len() as u32 {
            texts.push_str(walk.get(symbol)?);
            ends.push(texts.len());
        }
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
