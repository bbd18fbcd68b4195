//! Columns of ids that differ only in hexadecimal digits, such as trace ids, UUIDs and MAC addresses. Each such digit takes
//! half a byte.
//!
//! ```text
//! values   7c9e-4f01   e2b0-4a77
//! shape    ▯▯▯▯-4▯▯▯
//! ```

use std::ops::Range;
use std::sync::OnceLock;

use crate::column::blobs::{HeadReader, Page, PageBuffers, Pages, Place};
use crate::column::byte_set::ByteSet;
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::once::once;
use crate::split::Value;
use crate::texts::Texts;
use crate::wire::put_bytes;

/// Marks a digit that varies in a shape.
const DIGIT: u8 = 0;

/// By case.
const DIGITS: [&[u8; 16]; 2] = [b"0123456789abcdef", b"0123456789ABCDEF"];

/// Fewer digits are more likely words or numbers.
const MIN_DIGITS: usize = 6;

/// A SHA-512 has 128 digits.
const MAX_LEN: usize = 160;

/// By case and byte: the value of the digit, or 16.
static VALUES: [[u8; 256]; 2] = {
    let mut values = [[16; 256]; 2];
    let mut digit = 0;
    while digit < 16 {
        values[0][DIGITS[0][digit] as usize] = digit as u8;
        values[1][DIGITS[1][digit] as usize] = digit as u8;
        digit += 1;
    }
    values
};

/// A column that is ready to be written.
pub(super) struct Packed {
    shape: Vec<u8>,
    case: usize,
    bytes: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct HexIds {
    /// In the head.
    shape: Range<usize>,
    case: usize,
    place: Place,
    decoded: OnceLock<Vec<u8>>,
}

/// `None` if the values do not suit this codec.
pub(super) fn pack(values: &[Value<'_>]) -> Option<Packed> {
    let mut shape = values[0].text.to_vec();
    if !(MIN_DIGITS..=MAX_LEN).contains(&shape.len()) || shape.contains(&DIGIT) {
        return None;
    }
    for value in values {
        if value.text.len() != shape.len() {
            return None;
        }
        for (known, byte) in shape.iter_mut().zip(value.text) {
            *known = if known == byte { *known } else { DIGIT };
        }
    }
    let places = places_of(&shape);
    (0..DIGITS.len()).filter(|_| places.len() >= MIN_DIGITS).find_map(|case| {
        let mut bytes = Vec::with_capacity(values.len() * places.len().div_ceil(2));
        for value in values {
            let digit = |at: usize| VALUES[case][usize::from(value.text[at])];
            let mut all = 0;
            bytes.extend(places.chunks(2).map(|pair| {
                let high = digit(pair[0]);
                let low = pair.get(1).map_or(0, |at| digit(*at));
                all |= high | low;
                high << 4 | low
            }));
            if all > 15 {
                return None;
            }
        }
        Some(Packed { shape: shape.clone(), case, bytes })
    })
}

fn places_of(shape: &[u8]) -> Vec<usize> {
    memchr::memchr_iter(DIGIT, shape).collect()
}

impl Packed {
    pub(super) fn put(&self, out: &mut PageBuffers<'_>) {
        put_bytes(&mut out.head, &self.shape);
        out.head.push(self.case as u8);
        out.put(Page::Wide, &self.bytes);
    }
}

impl HexIds {
    pub(super) fn read(head: &mut HeadReader<'_>) -> Result<Self, Corrupt> {
        let shape = head.range()?;
        if shape.len() > MAX_LEN {
            return Err(head.cursor.corrupt("ids are too long"));
        }
        Ok(Self { shape, case: head.cursor.at_most(1)?, place: head.place()?, decoded: OnceLock::new() })
    }

    pub(super) fn bytes(&self, pages: &Pages) -> ByteSet {
        ByteSet::of(&pages.head[self.shape.clone()]).without(DIGIT).union(ByteSet::of(DIGITS[self.case]))
    }

    pub(super) fn texts(
        &self,
        indexes: impl ExactSizeIterator<Item = usize>,
        count: usize,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Texts, ReadError> {
        let shape = &pages.head[self.shape.clone()];
        let digits = DIGITS[self.case];
        let mut places = places_of(shape);
        // The spare half of a byte goes to the separator, which is written afterwards.
        places.resize(places.len().next_multiple_of(2), shape.len());
        let pairs: Vec<[u8; 2]> = places.chunks(2).map(|pair| [pair[0] as u8, pair[1] as u8]).collect();
        let packed = once(&self.decoded, || pages.blob(&self.place, decoder).map(|blob| blob.into_owned()))?;
        if pairs.is_empty() || packed.len() != count * pairs.len() {
            return Err(pages.corrupt("length of the ids does not match their number").into());
        }
        pages.check_size(indexes.len() * (shape.len() + 1))?;
        let mut texts = Texts::with_capacity(indexes.len(), indexes.len() * (shape.len() + 1));
        let mut text = [0; 256];
        text[..shape.len()].copy_from_slice(shape);
        for index in indexes {
            for ([high, low], byte) in pairs.iter().zip(&packed[index * pairs.len()..]) {
                text[usize::from(*high)] = digits[usize::from(byte >> 4)];
                text[usize::from(*low)] = digits[usize::from(byte & 15)];
            }
            texts.push(&text[..shape.len()]);
        }
        Ok(texts)
    }
}
