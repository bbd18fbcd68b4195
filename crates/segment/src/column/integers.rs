//! Integers as byte planes: the lowest bytes of all values, then their second bytes, and so on. Each plane is compressed
//! by itself, so zstd fits a Huffman code to it. If the last plane needs at most four bits, several values share a byte: Huffman
//! codes then come below one bit a value, and decode faster.

use std::borrow::Cow;

use crate::column::blobs::{HeadReader, Page, PageBuffers, Pages, Place};
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::pack::width_of;
use crate::wire::put_signed;

/// Shorter planes are in the head: a Huffman table of their own would cost more than it saves.
const MAX_INLINE_VALUES: usize = 96;

#[derive(Debug)]
pub(super) struct Integers {
    /// The planes hold the differences to it.
    least: i64,
    /// The width of the differences.
    bits: usize,
    planes: Vec<Place>,
}

pub(super) fn put(values: impl ExactSizeIterator<Item = i64> + Clone, out: &mut PageBuffers<'_>) {
    let range = |(least, most): (i64, i64), value: i64| (least.min(value), most.max(value));
    let (least, most) = values.clone().fold((i64::MAX, i64::MIN), range);
    let bits = width_of(most.wrapping_sub(least) as u64) as usize;
    put_signed(&mut out.head, least);
    out.head.push(bits as u8);
    let page = if values.len() <= MAX_INLINE_VALUES { Page::Head } else { Page::Narrow };
    let mut bytes = Vec::new();
    for plane in 0..bits.div_ceil(8) {
        bytes.clear();
        bytes.extend(values.clone().map(|value| (value.wrapping_sub(least) >> (8 * plane)) as u8));
        match values_per_byte(bits, plane) {
            1 => out.put(page, &bytes),
            count => {
                let join =
                    |values: &[u8]| values.iter().rev().fold(0, |byte, value| byte << (8 / count) | value);
                out.put(page, &bytes.chunks(count).map(join).collect::<Vec<u8>>());
            }
        }
    }
}

const fn values_per_byte(bits: usize, plane: usize) -> usize {
    match bits - 8 * plane {
        1 => 8,
        2 => 4,
        3 | 4 => 2,
        _ => 1,
    }
}

/// Gives each value a byte of its own.
fn expand<const COUNT: usize>(packed: &[u8]) -> Vec<u8> {
    let width = 8 / COUNT;
    let mut values = vec![[0; COUNT]; packed.len()];
    for (values, byte) in values.iter_mut().zip(packed) {
        *values = std::array::from_fn(|place| byte >> (width * place) & ((1 << width) - 1));
    }
    values.into_flattened()
}

impl Integers {
    pub(super) fn read(head: &mut HeadReader<'_>) -> Result<Self, Corrupt> {
        let least = head.cursor.signed()?;
        let bits = head.cursor.at_most(64)?;
        let mut planes = Vec::with_capacity(bits.div_ceil(8));
        for _ in 0..bits.div_ceil(8) {
            planes.push(head.place()?);
        }
        Ok(Self { least, bits, planes })
    }

    /// The value, if all are equal.
    pub(super) fn constant(&self) -> Option<i64> {
        self.planes.is_empty().then_some(self.least)
    }

    pub(super) fn decode(
        &self,
        count: usize,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Vec<i64>, ReadError> {
        let mut values = vec![self.least; count];
        for number in 0..self.planes.len() {
            for (value, byte) in values.iter_mut().zip(&*self.plane(number, count, pages, decoder)?) {
                *value = value.wrapping_add(i64::from(*byte) << (8 * number));
            }
        }
        Ok(values)
    }

    /// Like `decode`, for values that must be below `limit`.
    pub(super) fn decode_codes(
        &self,
        count: usize,
        limit: usize,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadError> {
        let out_of_range = pages.corrupt("a code is out of range");
        let least = u16::try_from(self.least).ok().filter(|_| self.planes.len() < 4).ok_or(out_of_range)?;
        let mut codes = Vec::new();
        let mut bound = u32::from(least);
        for number in 0..self.planes.len() {
            let plane = self.plane(number, count, pages, decoder)?;
            codes.iter_mut().zip(&*plane).for_each(|(code, byte)| *code += u32::from(*byte) << (8 * number));
            codes.extend(plane[codes.len()..].iter().map(|byte| u32::from(least) + u32::from(*byte)));
            bound += u32::from(plane.iter().fold(0, |most, byte| *byte.max(&most))) << (8 * number);
        }
        codes.resize(count, least.into());
        // With one plane, the bound is exact.
        if bound as usize >= limit && codes.iter().any(|code| *code as usize >= limit) {
            return Err(out_of_range.into());
        }
        Ok(codes)
    }

    fn plane<'p>(
        &self,
        number: usize,
        count: usize,
        pages: &'p Pages,
        decoder: &mut Decoder,
    ) -> Result<Cow<'p, [u8]>, ReadError> {
        let plane = pages.blob(&self.planes[number], decoder)?;
        let per_byte = values_per_byte(self.bits, number);
        if plane.len() != count.div_ceil(per_byte) {
            return Err(pages.corrupt("length of a plane does not match the number of values").into());
        }
        let mut values = match per_byte {
            1 => return Ok(plane),
            2 => expand::<2>(&plane),
            4 => expand::<4>(&plane),
            _ => expand::<8>(&plane),
        };
        values.truncate(count);
        Ok(Cow::Owned(values))
    }
}
