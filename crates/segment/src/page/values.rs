//! Pages of metadata values and levels. In version 2, such a page has all three parts of a column:
//! `codec · bytes of blob(head) · bytes of the narrow part · the wide part`.

use bytes::Bytes;

use crate::column::blobs::{PageBuffers, Pages};
use crate::column::encode::put_column;
use crate::column::stored::{Picks, StoredColumn};
use crate::compress::{Decoder, Encoder};
use crate::error::{ReadError, Section};
use crate::format::FormatVersion;
use crate::page::{codec, version1};
use crate::split::Value;
use crate::texts::Values;
use crate::wire::{Cursor, put_bytes};

/// A page whose head has been read.
pub(crate) enum ValuesPage {
    Column(Box<(StoredColumn, Pages)>),
    /// Version 1 is decoded at once.
    Decoded(Values<'static>),
}

/// There must be at least one value.
pub(crate) fn encode(values: &[Value<'_>], version: FormatVersion, encoder: &mut Encoder) -> Vec<u8> {
    if version == FormatVersion::V1 {
        return version1::texts::encode(values.iter().map(|value| value.text), encoder);
    }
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
            return Ok(Self::Decoded(version1::texts::decode(page, count, section, decoder)?));
        }
        let head = decoder.blob(&mut Cursor::new(cursor.bytes()?, section))?.into_owned();
        let narrow = page.slice_ref(cursor.bytes()?);
        let wide = page.slice_ref(cursor.rest());
        let pages = Pages::new(head, Some(narrow), Some(wide), section);
        Ok(Self::Column(Box::new((StoredColumn::open(&pages, count)?, pages))))
    }

    pub(crate) fn needs_times(&self) -> bool {
        matches!(self, Self::Column(column) if column.0.needs_times)
    }

    pub(crate) fn values(
        self,
        picks: Picks<'_>,
        decoder: &mut Decoder,
    ) -> Result<Values<'static>, ReadError> {
        match (self, picks.indexes) {
            (Self::Column(column), _) => Ok(column.0.values(picks, &column.1, decoder)?.into_owned()),
            (Self::Decoded(values), None) => Ok(values),
            (Self::Decoded(Values { entries, codes }), Some(indexes)) => {
                let code = |index: &u32| codes.as_ref().map_or(*index, |codes| codes[*index as usize]);
                Ok(Values { entries, codes: Some(indexes.iter().map(code).collect()) })
            }
        }
    }
}
