//! Pages of metadata values and levels. Such a page has all three parts of a column:
//! `codec · bytes of blob(head) · bytes of the narrow part · the wide part`.

use bytes::Bytes;

use crate::column::blobs::{PageBuffers, Pages};
use crate::column::encode::put_column;
use crate::column::stored::{Picks, StoredColumn};
use crate::compress::{Decoder, Encoder};
use crate::error::{ReadError, Section};
use crate::page::codec;
use crate::split::Value;
use crate::texts::Values;
use crate::wire::{Cursor, put_bytes};

/// A page whose head has been read.
pub(crate) struct ValuesPage {
    column: StoredColumn,
    pages: Pages,
}

/// There must be at least one value.
pub(crate) fn encode(values: &[Value<'_>], encoder: &mut Encoder) -> Vec<u8> {
    let mut parts = PageBuffers::new(encoder);
    put_column(values, &mut parts);
    let mut head = Vec::new();
    let mut out = vec![codec::COLUMN];
    parts.encoder.put_blob(&mut head, &parts.head);
    put_bytes(&mut out, &head);
    put_bytes(&mut out, &parts.narrow);
    out.extend_from_slice(&parts.wide);
    out
}

impl ValuesPage {
    pub(crate) fn open(
        page: &Bytes,
        count: usize,
        section: Section,
        decoder: &mut Decoder,
    ) -> Result<Self, ReadError> {
        let mut cursor = Cursor::new(page, section);
        if cursor.u8()? != codec::COLUMN {
            return Err(cursor.corrupt("unknown codec").into());
        }
        let head = decoder.blob(&mut Cursor::new(cursor.bytes()?, section))?.into_owned();
        let narrow = page.slice_ref(cursor.bytes()?);
        let wide = page.slice_ref(cursor.rest());
        let pages = Pages::new(head, narrow, Some(wide), section);
        Ok(Self { column: StoredColumn::open(&pages, count)?, pages })
    }

    pub(crate) const fn needs_times(&self) -> bool {
        self.column.needs_times
    }

    pub(crate) fn values(
        self,
        picks: Picks<'_>,
        decoder: &mut Decoder,
    ) -> Result<Values<'static>, ReadError> {
        Ok(self.column.values(picks, &self.pages, decoder)?.into_owned())
    }
}
