//! Scans of SQL statements, and the messages of `larch-sql`.
//!
//! Services use the generated types, because copying their columns would cost more than all checks. Readers must not
//! trust their indexes.

use bytes::Bytes;
use larch_values::Value;
use prost::Message;

use crate::InvalidMessage;
pub use crate::wire::sql::{
    Block, Bound, Condition, EntryKind, Format, FromEngine, Grouping, Measure, MeasureKind, Parameter, Plan,
    Scan, Source, SourceKind, Statement, TableBatch, TableColumn, TableQuestion, TextColumn, TimeOrder,
    ToEngine, Total, TotalColumn, from_engine, to_engine,
};

/// A piece with a larger result fails with [`PIECE_TOO_LARGE`], and the query-frontend splits it. A query-frontend has memory
/// for a few of them.
pub const MAX_PIECE_BYTES: usize = 32 << 20;
pub const PIECE_TOO_LARGE: &str = "the result of a piece exceeds 32 MB";

/// A statement has at most this many scans, and each scan this many columns. Each column costs a pass over every chunk.
pub const MAX_SCANS: usize = 8;
pub const MAX_COLUMNS: usize = 128;

/// A message with its length in front.
pub fn encode_frame(message: &impl Message) -> Vec<u8> {
    let length = message.encoded_len();
    let mut frame = Vec::with_capacity(4 + length);
    // The receiver refuses a frame of this length.
    frame.extend(u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes());
    message.encode_raw(&mut frame);
    frame
}

/// Decodes the bytes behind the length.
pub fn decode_frame<M: Message + Default>(bytes: Vec<u8>) -> Result<M, InvalidMessage> {
    M::decode(Bytes::from(bytes)).map_err(|error| InvalidMessage::new("frame", error.to_string()))
}

impl TableQuestion {
    pub fn bytes(&self) -> usize {
        self.encoded_len()
    }
}

impl TableBatch {
    /// Its size in a message, and about that in memory.
    pub fn bytes(&self) -> usize {
        self.encoded_len()
    }
}

impl TextColumn {
    /// `None` for NULL, and for a code that does not exist.
    #[inline]
    pub fn entry(&self, code: u32) -> Option<&str> {
        let index = code.checked_sub(1)? as usize;
        let start = index.checked_sub(1).map_or(Some(&0), |before| self.ends.get(before))?;
        self.entries.get(*start as usize..*self.ends.get(index)? as usize)
    }

    #[inline]
    pub fn get(&self, row: usize) -> Option<&str> {
        self.entry(*self.codes.get(row)?)
    }

    #[inline]
    pub fn kind(&self, code: u32) -> EntryKind {
        let kind = code.checked_sub(1).and_then(|index| self.kinds.get(index as usize));
        kind.and_then(|kind| EntryKind::try_from(*kind).ok()).unwrap_or_default()
    }

    /// An entry with its type.
    #[inline]
    pub fn value(&self, code: u32) -> Option<Value<'_>> {
        let text = self.entry(code)?;
        Some(match self.kind(code) {
            EntryKind::Unspecified => Value::Untyped(text),
            EntryKind::JsonString => Value::Text(text),
            EntryKind::Json => Value::Json(text),
        })
    }

    /// Sets the kind of the entry that was added last.
    #[inline]
    pub fn set_last_kind(&mut self, kind: EntryKind) {
        if kind != EntryKind::Unspecified {
            self.kinds.resize(self.ends.len().saturating_sub(1), EntryKind::Unspecified.into());
            self.kinds.push(kind.into());
        }
    }

    /// Copies an entry of another column, and returns its code here.
    pub fn copy_entry(&mut self, other: &Self, code: u32) -> u32 {
        let Some(text) = other.entry(code) else { return 0 };
        let new = self.add_entry(text);
        self.set_last_kind(other.kind(code));
        new
    }

    /// Adds an entry, and returns its code. Callers keep columns far below 4 GB.
    #[inline]
    pub fn add_entry(&mut self, text: &str) -> u32 {
        self.entries.push_str(text);
        self.ends.push(self.entries.len() as u32);
        self.ends.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_columns_have_nulls() {
        let column = TextColumn {
            entries: "aäb".to_owned(),
            ends: vec![1, 2, 4, 3, 9],
            codes: vec![0, 1, 2, 4, 5, 6],
            kinds: vec![9],
        };
        let values: Vec<_> = (0..7).map(|row| column.get(row)).collect();
        assert_eq!(values, [None, Some("a"), None, None, None, None, None]);
    }
}
