//! Columns of arbitrary texts, compressed together.

use std::sync::OnceLock;

use crate::column::blobs::{HeadReader, Page, PageBuffers, Pages, Place};
use crate::column::byte_set::ByteSet;
use crate::column::integers::{self, Integers};
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::once::once;
use crate::split::Value;
use crate::texts::{SEPARATOR, Texts};

#[derive(Debug)]
pub(super) struct TextColumn {
    /// Only if a text contains the separator.
    lengths: Option<Integers>,
    place: Place,
    /// Only if the texts are not in the head.
    bytes: Option<ByteSet>,
    decoded: OnceLock<Texts>,
}

/// The texts are in the head if they have at most `max_inline` bytes.
pub(super) fn put(values: &[Value<'_>], max_inline: usize, out: &mut PageBuffers<'_>) {
    let mut joined = Vec::with_capacity(values.iter().map(|value| value.text.len() + 1).sum());
    for value in values {
        joined.extend_from_slice(value.text);
        joined.push(SEPARATOR);
    }
    let has_separator = memchr::memchr_iter(SEPARATOR, &joined).count() > values.len();
    out.head.push(has_separator.into());
    if has_separator {
        integers::put(values.iter().map(|value| value.text.len() as i64), out);
    }
    if joined.len() <= max_inline {
        out.put(Page::Head, &joined);
        return;
    }
    out.put(Page::Wide, &joined);
    out.head.extend_from_slice(&bytes_of(&joined, has_separator).0);
}

fn bytes_of(joined: &[u8], has_separator: bool) -> ByteSet {
    let bytes = ByteSet::of(joined);
    if has_separator { bytes } else { bytes.without(SEPARATOR) }
}

impl TextColumn {
    pub(super) fn read(head: &mut HeadReader<'_>) -> Result<Self, Corrupt> {
        let lengths = if head.cursor.at_most(1)? == 1 { Some(Integers::read(head)?) } else { None };
        let place = head.place()?;
        let bytes = if place.page == Page::Head { None } else { Some(ByteSet(head.cursor.array()?)) };
        Ok(Self { lengths, place, bytes, decoded: OnceLock::new() })
    }

    pub(super) fn bytes(&self, pages: &Pages) -> ByteSet {
        self.bytes.unwrap_or_else(|| bytes_of(pages.inline(&self.place), self.lengths.is_some()))
    }

    pub(super) fn texts(
        &self,
        count: usize,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<&Texts, ReadError> {
        once(&self.decoded, || {
            let bytes = pages.blob(&self.place, decoder)?.into_owned();
            let Some(lengths) = &self.lengths else {
                return Ok(Texts::separated(bytes, count, pages.section)?);
            };
            let mut starts = vec![0_u32];
            for len in lengths.decode(count, pages, decoder)? {
                let start = starts[starts.len() - 1];
                let len = u32::try_from(len).unwrap_or(u32::MAX);
                starts.push(start.saturating_add(len).saturating_add(1));
            }
            if starts[count] as usize != bytes.len() {
                return Err(pages.corrupt("lengths do not cover the texts").into());
            }
            Ok(Texts { bytes, starts })
        })
    }
}
