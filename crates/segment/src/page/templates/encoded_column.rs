//! Column as it is encoded in the page. It is validated when the page is read, but its values are decoded on
//! first use: most queries need one column of many.

use std::sync::OnceLock;

use bytes::Bytes;

use crate::compress::Decoder;
use crate::error::{Corrupt, Section};
use crate::pack::{packed_len, unpack_bytes, unpack_into, width_of};
use crate::page::plain::PlainLinesBuf;
use crate::page::templates::SlotKind;
use crate::page::templates::column::{
    Column, ENTRIES, HEX, MAX_DIGITS, MAX_ENTRIES, PACKED, PREFIXED, RUNS, TEXT, longest_number,
};
use crate::wire::Cursor;

#[derive(Debug)]
pub(super) struct EncodedColumn {
    count: usize,
    stored: Encoding,
    values: OnceLock<Column>,
}

/// Encoding of a column, already validated.
#[derive(Debug)]
enum Encoding {
    Packed { format: u8, least: u64, width: u32, bytes: Bytes },
    Entries { format: u8, known: Vec<u64>, width: u32, bytes: Bytes },
    Runs { format: u8, runs: Vec<(u64, u32)> },
    Hex { digits: usize },
    Text,
}

impl EncodedColumn {
    /// Reads a column of `count` values. `page` must be the buffer that the cursor reads.
    pub(super) fn read(
        cursor: &mut Cursor<'_>,
        page: &Bytes,
        count: usize,
        decoder: &mut Decoder,
    ) -> Result<Self, Corrupt> {
        let column = |stored| Self { count, stored, values: OnceLock::new() };
        match cursor.u8()? {
            HEX => {
                let digits = cursor.at_most(2 * cursor.remaining())?.max(1);
                let len = digits.div_ceil(2).checked_mul(count).ok_or(cursor.corrupt("ids are too long"))?;
                let bytes = page.slice_ref(cursor.take(len)?);
                let values = OnceLock::from(Column::Hex { digits, bytes });
                Ok(Self { count, stored: Encoding::Hex { digits }, values })
            }
            TEXT => {
                let mut part = Cursor::new(cursor.bytes()?, Section::Lines);
                let joined = decoder.blob(&mut part)?.into_owned();
                let texts = PlainLinesBuf::separated(joined, count, Section::Lines)?;
                Ok(Self { count, stored: Encoding::Text, values: OnceLock::from(Column::Text(texts)) })
            }
            way => {
                let format = cursor.u8()?;
                if format as usize > MAX_DIGITS && format != PREFIXED {
                    return Err(cursor.corrupt("unknown number format"));
                }
                read_numbers(way, format, cursor, page, count).map(column)
            }
        }
    }

    /// The values, decoded on first use.
    pub(super) fn get(&self) -> &Column {
        self.values.get_or_init(|| self.decode())
    }

    fn decode(&self) -> Column {
        let mut values = Vec::new();
        let format = match &self.stored {
            Encoding::Packed { format, least, width, bytes } => {
                values.resize(self.count, 0);
                unpack_into(bytes, *width, &mut values);
                values.iter_mut().for_each(|value| *value = least.wrapping_add(*value));
                *format
            }
            Encoding::Entries { format, known, width, bytes } => {
                let (mut codes, last) = (unpack_bytes(bytes, *width, self.count), known.len() as u8 - 1);
                // Only a forged page has indexes out of range. Checking them early would decode unused columns.
                codes.iter_mut().for_each(|code| *code = last.min(*code));
                return Column::Entries { format: *format, known: known.clone(), codes };
            }
            Encoding::Runs { format, runs } => {
                values.reserve_exact(self.count);
                for (value, len) in runs {
                    values.resize(values.len() + *len as usize, *value);
                }
                *format
            }
            // These two are decoded when the column is read.
            Encoding::Hex { .. } | Encoding::Text => 0,
        };
        Column::Numbers { format, values }
    }

    /// Upper bound of the size of all values, without decoding them.
    pub(super) fn size_estimate(&self) -> usize {
        match &self.stored {
            Encoding::Packed { format, least, width, .. } => {
                let widest = u64::MAX.checked_shr(64 - width).unwrap_or(0);
                longest_number(*format, least.checked_add(widest).unwrap_or(u64::MAX)) * self.count
            }
            Encoding::Entries { format, known, .. } => {
                longest_number(*format, known.iter().copied().max().unwrap_or(0)) * self.count
            }
            Encoding::Runs { format, runs } => {
                longest_number(*format, runs.iter().map(|(value, _)| *value).max().unwrap_or(0)) * self.count
            }
            Encoding::Hex { .. } | Encoding::Text => self.get().max_total_bytes(),
        }
    }

    /// Whether the column can have a value that equals the text (`is_whole`) or contains it, judged by its
    /// encoding alone.
    pub(super) fn can_hold(&self, text: &[u8], is_whole: bool) -> bool {
        match &self.stored {
            // Numbers of 64 bits have at most 20 digits.
            Encoding::Packed { .. } | Encoding::Entries { .. } | Encoding::Runs { .. } => {
                text.len() <= 20 && SlotKind::Digits.run(text) == text.len()
            }
            Encoding::Hex { digits } if is_whole => text.len() == *digits,
            Encoding::Hex { digits } => text.len() <= *digits,
            Encoding::Text => true,
        }
    }
}

fn read_numbers(
    way: u8,
    format: u8,
    cursor: &mut Cursor<'_>,
    page: &Bytes,
    count: usize,
) -> Result<Encoding, Corrupt> {
    match way {
        PACKED => {
            let least = cursor.varint()?;
            let width = u32::from(cursor.u8()?);
            if width > 64 {
                return Err(cursor.corrupt("bit width out of range"));
            }
            let bytes = page.slice_ref(cursor.take(packed_len(count, width))?);
            Ok(Encoding::Packed { format, least, width, bytes })
        }
        ENTRIES => {
            let entries = cursor.at_most(MAX_ENTRIES)?;
            if entries == 0 {
                return Err(cursor.corrupt("column without entries"));
            }
            let mut known = Vec::with_capacity(entries);
            for _ in 0..entries {
                known.push(cursor.varint()?);
            }
            let width = width_of(entries as u64 - 1);
            let bytes = page.slice_ref(cursor.take(packed_len(count, width))?);
            Ok(Encoding::Entries { format, known, width, bytes })
        }
        RUNS => {
            let (mut value, mut left, mut runs) = (0_u64, count, Vec::new());
            for _ in 0..cursor.count()? {
                value = value.wrapping_add(cursor.signed()? as u64);
                let len = cursor.at_most(left)?;
                left -= len;
                // A page has far fewer than 2^32 values.
                runs.push((value, len as u32));
            }
            if left > 0 {
                return Err(cursor.corrupt("runs do not cover all rows"));
            }
            Ok(Encoding::Runs { format, runs })
        }
        _ => Err(cursor.corrupt("unknown kind of column")),
    }
}
