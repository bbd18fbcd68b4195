//! Integers as byte planes: the lowest bytes of all values, then their second bytes, and so on. Each plane is compressed
//! by itself, so zstd fits a Huffman code to it.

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
    planes: Vec<Place>,
}

pub(super) fn put(values: impl ExactSizeIterator<Item = i64> + Clone, out: &mut PageBuffers<'_>) {
    let range = |(least, most): (i64, i64), value: i64| (least.min(value), most.max(value));
    let (least, most) = values.clone().fold((i64::MAX, i64::MIN), range);
    let planes = width_of(most.wrapping_sub(least) as u64).div_ceil(8);
    put_signed(&mut out.head, least);
    out.head.push(planes as u8);
    let page = if values.len() <= MAX_INLINE_VALUES { Page::Head } else { Page::Narrow };
    let mut bytes = Vec::new();
    for plane in 0..planes {
        bytes.clear();
        bytes.extend(values.clone().map(|value| (value.wrapping_sub(least) >> (8 * plane)) as u8));
        out.put(page, &bytes);
    }
}

impl Integers {
    pub(super) fn read(head: &mut HeadReader<'_>) -> Result<Self, Corrupt> {
        let least = head.cursor.signed()?;
        let planes = (0..head.cursor.at_most(8)?).map(|_| head.place()).collect::<Result<_, _>>()?;
        Ok(Self { least, planes })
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
        let mut codes = vec![u32::from(least); count];
        let mut bound = u32::from(least);
        for number in 0..self.planes.len() {
            let plane = self.plane(number, count, pages, decoder)?;
            codes.iter_mut().zip(&*plane).for_each(|(code, byte)| *code += u32::from(*byte) << (8 * number));
            bound += u32::from(plane.iter().fold(0, |most, byte| *byte.max(&most))) << (8 * number);
        }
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
        if plane.len() != count {
            return Err(pages.corrupt("length of a plane does not match the number of values").into());
        }
        Ok(plane)
    }
}
