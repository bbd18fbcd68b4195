//! Column of texts that some rows lack, such as derived levels.
//!
//! `codec · length varint · blob(bitmap of the rows with a text) · page of values`. Length 0 means that all
//! rows have a text, and the bitmap is missing.

use bytes::Bytes;

use crate::column::stored::Picks;
use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, ReadError, Section};
use crate::page::codec;
use crate::page::values::{self, ValuesPage};
use crate::split::Value;
use crate::texts::{SEPARATOR, Texts, Values};
use crate::wire::{Cursor, put_bytes, put_varint};

/// An optional text for each row. Rows with the same code have the same text.
#[derive(Debug, Clone, Default)]
pub struct OptionalTexts {
    /// Each entry is followed by a separator.
    entries: String,
    starts: Vec<u32>,
    /// Entry of each row's text. Rows without a text have the code behind the last entry.
    codes: Vec<u32>,
    code_count: usize,
}

/// Place of a row without a text.
pub(crate) const NONE: u32 = u32::MAX;

impl OptionalTexts {
    /// Panics if the row does not exist.
    pub fn get(&self, row: usize) -> Option<&str> {
        self.text_of(self.codes[row] as usize)
    }

    /// The text of the rows with this code.
    pub fn text_of(&self, code: usize) -> Option<&str> {
        self.entries.get(*self.starts.get(code)? as usize..*self.starts.get(code + 1)? as usize - 1)
    }

    /// The code of each row.
    pub fn codes(&self) -> &[u32] {
        &self.codes
    }

    /// All codes are below this number.
    pub const fn code_count(&self) -> usize {
        self.code_count
    }

    /// `places` has the index of each row's value, or [`NONE`]. Without it, every row has a value.
    pub(crate) fn new(
        places: Option<Vec<u32>>,
        values: Values<'_>,
        section: Section,
    ) -> Result<Self, Corrupt> {
        let Texts { bytes, starts } = values.entries.into_owned();
        let is_separated = starts[1..].iter().all(|end| bytes[*end as usize - 1] == SEPARATOR);
        let entries = String::from_utf8(bytes).ok().filter(|_| is_separated);
        let entries = entries.ok_or(Corrupt::new(section, "text is not valid UTF-8"))?;
        let absent = starts.len() as u32 - 1;
        let of_values = values.codes.map_or_else(|| (0..absent).collect(), |codes| codes.into_owned());
        let Some(mut codes) = places else {
            return Ok(Self { entries, starts, codes: of_values, code_count: absent as usize });
        };
        codes.iter_mut().for_each(|code| *code = of_values.get(*code as usize).copied().unwrap_or(absent));
        Ok(Self { entries, starts, codes, code_count: absent as usize + 1 })
    }

    /// For rows in memory. Only the first distinct texts share their entries, because later ones are mostly ids.
    pub(crate) fn from_rows<'a>(rows: impl Iterator<Item = Option<&'a str>>) -> Self {
        const SHARED_ENTRIES: usize = 256;
        let mut texts = Self { starts: vec![0], ..Self::default() };
        let mut shared = foldhash::HashMap::default();
        for text in rows {
            let next = texts.starts.len() as u32 - 1;
            let code = text.map_or(NONE, |text| shared.get(text).copied().unwrap_or(next));
            if let Some(text) = text.filter(|_| code == next) {
                texts.entries.extend([text, "\0"]);
                texts.starts.push(texts.entries.len() as u32);
                shared.extend((shared.len() < SHARED_ENTRIES).then_some((text, code)));
            }
            texts.codes.push(code);
        }
        texts.code_count = texts.starts.len();
        texts.codes.iter_mut().for_each(|code| *code = (*code).min(texts.code_count as u32 - 1));
        texts
    }

    pub(crate) fn none(rows: usize) -> Self {
        Self { codes: vec![0; rows], code_count: 1, ..Self::default() }
    }
}

/// At least one row must have a text.
pub(crate) fn encode(rows: &[Option<&str>], encoder: &mut Encoder) -> Vec<u8> {
    let mut bitmap = vec![0_u8; rows.len().div_ceil(8)];
    let mut texts = Vec::with_capacity(rows.len());
    for (row, text) in rows.iter().enumerate() {
        if let Some(text) = text {
            bitmap[row / 8] |= 1 << (row % 8);
            // With the time 0, a prediction from it needs no times to decode.
            texts.push(Value { text: text.as_bytes(), time: 0 });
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
    out.extend_from_slice(&values::encode(&texts, encoder));
    out
}

pub(crate) fn decode(page: &Bytes, rows: usize, decoder: &mut Decoder) -> Result<OptionalTexts, ReadError> {
    let mut cursor = Cursor::new(page, Section::Levels);
    if cursor.u8()? != codec::OPTIONAL {
        return Err(cursor.corrupt("unknown codec").into());
    }
    let part = cursor.bytes()?;
    let mut places = None;
    let mut count = rows;
    if !part.is_empty() {
        let bitmap = decoder.blob(&mut Cursor::new(part, Section::Levels))?;
        if bitmap.len() != rows.div_ceil(8) {
            return Err(cursor.corrupt("length of the bitmap does not match the number of rows").into());
        }
        let places = places.insert(Vec::with_capacity(rows));
        count = 0;
        for row in 0..rows {
            let has_one = bitmap[row / 8] & 1 << (row % 8) != 0;
            places.push(if has_one { count as u32 } else { NONE });
            count += usize::from(has_one);
        }
    }
    let page = ValuesPage::open(&page.slice_ref(cursor.rest()), count, Section::Levels, decoder)?;
    Ok(OptionalTexts::new(
        places,
        page.values(Picks { indexes: None, times: &[] }, decoder)?,
        Section::Levels,
    )?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(rows: &[Option<&str>]) {
        let page = encode(rows, &mut Encoder::new(1)).into();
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
    }
}
