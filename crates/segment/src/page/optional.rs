//! Column of texts that some rows lack, such as derived levels.
//!
//! `codec · length varint · blob(bitmap of the rows with a text) · page of texts`. Length 0 means that all
//! rows have a text, and the bitmap is missing.

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::codec;
use crate::page::text::{self, Texts};
use crate::wire::{Cursor, put_bytes, put_varint};

/// An optional text for each row. Rows with the same code have the same text.
#[derive(Debug, Clone, Default)]
pub struct OptionalTexts {
    texts: Texts,
    /// Entry of each row's text. Rows without a text have the code behind the last entry.
    codes: Vec<u32>,
    code_count: usize,
}

/// Place of a row without a text.
const NONE: u32 = u32::MAX;

impl OptionalTexts {
    /// Panics if the row does not exist.
    pub fn get(&self, row: usize) -> Option<&str> {
        self.text_of(self.codes[row] as usize)
    }

    /// The text of the rows with this code.
    pub fn text_of(&self, code: usize) -> Option<&str> {
        (code < self.texts.entries()).then(|| self.texts.entry(code))
    }

    /// The code of each row.
    pub fn codes(&self) -> &[u32] {
        &self.codes
    }

    /// All codes are below this number.
    pub const fn code_count(&self) -> usize {
        self.code_count
    }

    /// `places` has the index of each row's text, or [`NONE`]. Without it, every row has a text.
    pub(crate) fn new(places: Option<Vec<u32>>, mut texts: Texts) -> Self {
        let (entries, of_values) = (texts.entries(), texts.take_codes());
        let Some(mut codes) = places else { return Self { texts, codes: of_values, code_count: entries } };
        for code in &mut codes {
            *code = of_values.get(*code as usize).copied().unwrap_or(entries as u32);
        }
        Self { texts, codes, code_count: entries + 1 }
    }

    pub(crate) fn from_rows<'a>(rows: impl Iterator<Item = Option<&'a str>>) -> Self {
        let (mut places, mut texts) = (Vec::new(), Vec::new());
        for text in rows {
            places.push(text.map_or(NONE, |_| texts.len() as u32));
            texts.extend(text);
        }
        Self::new(Some(places), Texts::from_values(&texts))
    }

    pub(crate) fn none(rows: usize) -> Self {
        Self { texts: Texts::default(), codes: vec![0; rows], code_count: 1 }
    }
}

pub(crate) fn encode(rows: &[Option<&str>], encoder: &mut Encoder) -> Vec<u8> {
    let mut bitmap = vec![0_u8; rows.len().div_ceil(8)];
    let mut texts = Vec::with_capacity(rows.len());
    for (row, text) in rows.iter().enumerate() {
        if let Some(text) = text {
            bitmap[row / 8] |= 1 << (row % 8);
            texts.push(*text);
        }
    }
    let mut out = vec![codec::OPTIONAL];
    if texts.len() == rows.len() {
        put_varint(&mut out, 0);
    } else {
        let mut part = Vec::new();
        encoder.put_blob(&mut part, &bitmap);
        put_bytes(&mut out, &part);
    }
    out.extend_from_slice(&text::encode(&texts, encoder));
    out
}

pub(crate) fn decode(page: &[u8], rows: usize, decoder: &mut Decoder) -> Result<OptionalTexts, Corrupt> {
    let mut cursor = Cursor::new(page, Section::Levels);
    if cursor.u8()? != codec::OPTIONAL {
        return Err(cursor.corrupt("unknown codec"));
    }
    let part = cursor.bytes()?;
    if part.is_empty() {
        return Ok(OptionalTexts::new(None, text::decode(cursor.rest(), rows, Section::Levels, decoder)?));
    }
    let bitmap = decoder.blob(&mut Cursor::new(part, Section::Levels))?;
    if bitmap.len() != rows.div_ceil(8) {
        return Err(cursor.corrupt("length of the bitmap does not match the number of rows"));
    }
    let (mut places, mut count) = (Vec::with_capacity(rows), 0);
    for row in 0..rows {
        let has_one = bitmap[row / 8] & 1 << (row % 8) != 0;
        places.push(if has_one { count as u32 } else { NONE });
        count += usize::from(has_one);
    }
    Ok(OptionalTexts::new(Some(places), text::decode(cursor.rest(), count, Section::Levels, decoder)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(rows: &[Option<&str>]) {
        let page = encode(rows, &mut Encoder::new(1));
        let back = decode(&page, rows.len(), &mut Decoder::new()).unwrap();
        let memory = OptionalTexts::from_rows(rows.iter().copied());
        for (row, text) in rows.iter().enumerate() {
            assert_eq!(back.get(row), *text);
            assert_eq!(memory.get(row), *text);
        }
        assert!(decode(&page, rows.len() + 8, &mut Decoder::new()).is_err());
    }

    #[test]
    fn optional_texts_round_trip() {
        check(&[Some("info"), Some("warn"), Some("info")]);
        check(&[None, Some("warn"), None, Some(""), None, None, None, None, Some("x")]);
        check(&[None, None]);
    }
}
