//! Pages of short texts, mostly values of structured metadata. The encoder takes the first codec that is
//! lossless for all values and saves space.

mod constant;
mod decimals;
mod dictionary;
mod hex;
mod integers;
mod strings;
mod uuid;

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::codec;

/// Decoded texts. If the page was a dictionary, each distinct text is stored once.
#[derive(Debug, Clone, Default)]
pub(crate) struct Texts {
    entries: String,
    /// Start of each entry, and the end of the last.
    starts: Vec<u32>,
    /// Entry of each value. `None` if every value has its own.
    codes: Option<Vec<u32>>,
}

impl Texts {
    /// Panics if the value does not exist.
    pub(crate) fn get(&self, index: usize) -> &str {
        self.entry(self.codes.as_ref().map_or(index, |codes| codes[index] as usize))
    }

    /// Panics if the entry does not exist.
    pub(crate) fn entry(&self, entry: usize) -> &str {
        &self.entries[self.starts[entry] as usize..self.starts[entry + 1] as usize]
    }

    pub(crate) fn entries(&self) -> usize {
        self.starts.len().saturating_sub(1)
    }

    /// Returns the entry of each value. Only the entries remain.
    pub(crate) fn take_codes(&mut self) -> Vec<u32> {
        self.codes.take().unwrap_or_else(|| (0..self.entries() as u32).collect())
    }

    pub(crate) fn from_values(values: &[&str]) -> Self {
        let mut builder = TextsBuilder::with_capacity(values.len(), values.iter().map(|v| v.len()).sum());
        for value in values {
            builder.push(value);
        }
        builder.finish(None)
    }
}

/// Collects entries.
struct TextsBuilder {
    entries: String,
    starts: Vec<u32>,
}

impl TextsBuilder {
    fn with_capacity(entries: usize, bytes: usize) -> Self {
        let mut starts = Vec::with_capacity(entries + 1);
        starts.push(0);
        Self { entries: String::with_capacity(bytes), starts }
    }

    fn push(&mut self, entry: &str) {
        self.entries.push_str(entry);
        self.end();
    }

    /// Ends an entry, which consists of all text appended since the last one.
    fn end(&mut self) {
        self.starts.push(self.entries.len() as u32);
    }

    fn finish(self, codes: Option<Vec<u32>>) -> Texts {
        Texts { entries: self.entries, starts: self.starts, codes }
    }
}

pub(crate) fn encode(values: &[&str], encoder: &mut Encoder) -> Vec<u8> {
    if let Some(page) = constant::encode(values) {
        return page;
    }
    if let Some(page) = dictionary::encode(values, encoder) {
        return page;
    }
    for typed in [integers::encode, decimals::encode, hex::encode, uuid::encode] {
        if let Some(page) = typed(values) {
            return page;
        }
    }
    strings::encode(values, encoder)
}

pub(crate) fn decode(
    page: &[u8],
    count: usize,
    section: Section,
    decoder: &mut Decoder,
) -> Result<Texts, Corrupt> {
    let (codec, body) = page.split_first().ok_or(Corrupt::new(section, "the page is empty"))?;
    match *codec {
        codec::TEXT_CONSTANT => constant::decode(body, count, section),
        codec::TEXT_DICTIONARY => dictionary::decode(body, count, section, decoder),
        codec::TEXT_INTEGERS => integers::decode(body, count, section),
        codec::TEXT_DECIMALS => decimals::decode(body, count, section),
        codec::TEXT_HEX => hex::decode(body, count, section),
        codec::TEXT_UUID => uuid::decode(body, count, section),
        codec::TEXT_STRINGS => strings::decode(body, count, section, decoder),
        _ => Err(Corrupt::new(section, "unknown codec")),
    }
}

#[cfg(test)]
mod tests;
