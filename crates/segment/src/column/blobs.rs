//! Places the blobs of a column in its three pages, and finds them again.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;

use crate::compress::{Decoder, Encoder, MAX_PAGE_BYTES};
use crate::error::{Corrupt, ReadError, Section};
use crate::format::{Column, LinePages};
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

/// The pages of a column or a group, with the head decompressed.
#[derive(Debug)]
pub(crate) struct Pages {
    pub(crate) head: Vec<u8>,
    narrow: Bytes,
    /// `None` if it was not fetched.
    wide: Option<Bytes>,
    pub(super) section: Section,
    group: u8,
    pub(super) used: Arc<PageUse>,
}

/// What the reads of one chunk's lines have decoded, and what they have missed.
#[derive(Debug, Default)]
pub(crate) struct PageUse {
    /// Columns keep what they have decoded, so all blobs together are limited too.
    decoded_bytes: AtomicUsize,
    missed: AtomicU64,
}

impl PageUse {
    pub(crate) fn miss(&self, pages: LinePages, section: Section) -> ReadError {
        self.missed.fetch_or(pages.0, Ordering::Relaxed);
        ReadError::NotFetched(section)
    }

    pub(crate) fn missed(&self) -> LinePages {
        LinePages(self.missed.load(Ordering::Relaxed))
    }

    pub(crate) fn decoded_bytes(&self) -> usize {
        self.decoded_bytes.load(Ordering::Relaxed)
    }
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
    pub(crate) fn new(head: Vec<u8>, narrow: Bytes, wide: Option<Bytes>, section: Section) -> Self {
        Self { head, narrow, wide, section, group: 0, used: Arc::default() }
    }

    pub(super) fn in_group(self, group: u8, used: &Arc<PageUse>) -> Self {
        Self { group, used: Arc::clone(used), ..self }
    }

    pub(super) fn miss(&self, page: Page, group: u8) -> ReadError {
        let column = if page == Page::Wide { Column::Wide(group) } else { Column::Narrow(group) };
        self.used.miss(LinePages::of(column), self.section)
    }

    pub(super) fn count_decoded(&self, bytes: usize) -> Result<(), Corrupt> {
        self.check_size(self.used.decoded_bytes.fetch_add(bytes, Ordering::Relaxed) / 2)
    }

    pub(super) fn blob(&self, place: &Place, decoder: &mut Decoder) -> Result<Cow<'_, [u8]>, ReadError> {
        let page = match place.page {
            Page::Head => return Ok(Cow::Borrowed(self.inline(place))),
            Page::Narrow => &self.narrow,
            Page::Wide => self.wide.as_ref().ok_or_else(|| self.miss(Page::Wide, self.group))?,
        };
        let bytes = page.get(place.range.clone()).ok_or(self.corrupt("a blob extends past its page"))?;
        let blob = decoder.blob(&mut Cursor::new(bytes, self.section))?;
        self.count_decoded(blob.len())?;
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
