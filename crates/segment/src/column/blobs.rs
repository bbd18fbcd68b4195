//! Places the blobs of a column in its three pages, and finds them again.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use crate::compress::{Decoder, Encoder, MAX_PAGE_BYTES};
use crate::error::{Corrupt, ReadError, Section};
use crate::wire::{Cursor, put_varint};

/// The values of all fields together may be split into this many columns. Real logs need a few thousand, and every query reads
/// their descriptions.
const MAX_NESTED_COLUMNS: usize = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Page {
    Head = 0,
    Narrow = 1,
    Wide = 2,
}

/// The pages of a column while it is written. The head is not compressed yet.
pub(crate) struct PageBuffers<'e> {
    pub(crate) head: Vec<u8>,
    pub(crate) narrow: Vec<u8>,
    pub(crate) wide: Vec<u8>,
    pub(crate) encoder: &'e mut Encoder,
    pub(super) columns_left: usize,
}

/// The pages of a column, with the head decompressed. `None` stands for a page that was not fetched.
#[derive(Debug)]
pub(crate) struct Pages {
    pub(crate) head: Vec<u8>,
    narrow: Option<Bytes>,
    wide: Option<Bytes>,
    pub(super) section: Section,
    /// Columns keep what they have decoded, so all blobs together are limited too.
    decoded_bytes: AtomicUsize,
}

/// Location of a blob.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub(super) page: Page,
    range: Range<usize>,
}

/// Reads a head front to back. The blobs of the other pages follow each other in the order of their places.
pub(super) struct HeadReader<'h> {
    pub(super) cursor: Cursor<'h>,
    head_len: usize,
    /// The offset of the next blob, by page.
    ends: [usize; 3],
}

impl<'e> PageBuffers<'e> {
    pub(crate) const fn new(encoder: &'e mut Encoder) -> Self {
        Self {
            head: Vec::new(),
            narrow: Vec::new(),
            wide: Vec::new(),
            encoder,
            columns_left: MAX_NESTED_COLUMNS,
        }
    }

    /// Appends the data to the page, and its place to the head.
    pub(super) fn put(&mut self, page: Page, data: &[u8]) {
        let narrow = self.narrow.len();
        let wide = self.wide.len();
        let len = match page {
            Page::Head => data.len(),
            Page::Narrow => {
                self.encoder.put_plane(&mut self.narrow, data);
                self.narrow.len() - narrow
            }
            Page::Wide => {
                self.encoder.put_blob(&mut self.wide, data);
                self.wide.len() - wide
            }
        };
        put_varint(&mut self.head, (len as u64) << 2 | page as u64);
        if page == Page::Head {
            self.head.extend_from_slice(data);
        }
    }
}

impl Pages {
    pub(crate) const fn new(
        head: Vec<u8>,
        narrow: Option<Bytes>,
        wide: Option<Bytes>,
        section: Section,
    ) -> Self {
        Self { head, narrow, wide, section, decoded_bytes: AtomicUsize::new(0) }
    }

    pub(super) fn blob(&self, place: &Place, decoder: &mut Decoder) -> Result<Cow<'_, [u8]>, ReadError> {
        let page = match place.page {
            Page::Head => return Ok(Cow::Borrowed(self.inline(place))),
            Page::Narrow => &self.narrow,
            Page::Wide => &self.wide,
        };
        let page = page.as_ref().ok_or(ReadError::NotFetched(self.section))?;
        let bytes = page.get(place.range.clone()).ok_or(self.corrupt("a blob extends past its page"))?;
        let blob = decoder.blob(&mut Cursor::new(bytes, self.section))?;
        self.check_size(self.decoded_bytes.fetch_add(blob.len(), Ordering::Relaxed) / 2)?;
        Ok(blob)
    }

    /// The place must be in the head.
    pub(super) fn inline(&self, place: &Place) -> &[u8] {
        &self.head[place.range.clone()]
    }

    pub(super) const fn check_size(&self, bytes: usize) -> Result<(), Corrupt> {
        if bytes > MAX_PAGE_BYTES {
            Err(self.corrupt("the values of a column are too large"))
        } else {
            Ok(())
        }
    }

    pub(super) const fn corrupt(&self, what: &'static str) -> Corrupt {
        Corrupt::new(self.section, what)
    }
}

impl<'h> HeadReader<'h> {
    pub(super) fn new(pages: &'h Pages) -> Self {
        Self { cursor: Cursor::new(&pages.head, pages.section), head_len: pages.head.len(), ends: [0; 3] }
    }

    pub(super) const fn offset(&self) -> usize {
        self.head_len - self.cursor.remaining()
    }

    /// Reads a length, and skips that many bytes. Returns their range in the head.
    pub(super) fn range(&mut self) -> Result<Range<usize>, Corrupt> {
        let len = self.cursor.bytes()?.len();
        Ok(self.offset() - len..self.offset())
    }

    pub(super) fn place(&mut self) -> Result<Place, Corrupt> {
        let code = self.cursor.u32()? as usize;
        let (page, len) = match code & 3 {
            0 => (Page::Head, code >> 2),
            1 => (Page::Narrow, code >> 2),
            2 => (Page::Wide, code >> 2),
            _ => return Err(self.cursor.corrupt("unknown page of a blob")),
        };
        if page == Page::Head {
            self.ends[0] = self.offset();
            self.cursor.take(len)?;
        }
        let start = self.ends[page as usize];
        self.ends[page as usize] = start.saturating_add(len);
        Ok(Place { page, range: start..self.ends[page as usize] })
    }
}
