//! The codes of a dictionary: the entry of each value. Entries are numbered in the order of their first use.
//!
//! With more than 256 entries, the first use of an entry is stored as 0 and each later one as its number plus 1. A rare
//! entry then costs about one bit more than without a dictionary.

use std::sync::OnceLock;

use foldhash::HashMap;

use crate::column::blobs::{HeadReader, PageBuffers, Pages};
use crate::column::integers::{self, Integers};
use crate::compress::Decoder;
use crate::error::{Corrupt, ReadError};
use crate::once::once;
use crate::split::Value;

/// The codes of this many entries fit into one plane.
pub(super) const FEW_ENTRIES: usize = 256;

/// Beyond this many entries, the search for repeats ends if less than one value in 16 was one.
const TRIED_ENTRIES: usize = 512;

/// A dictionary that is ready to be written.
pub(super) struct Distinct<'a> {
    pub(super) entries: Vec<Value<'a>>,
    codes: Vec<u32>,
}

#[derive(Debug)]
pub(super) struct Codes {
    stored: Integers,
    decoded: OnceLock<Vec<u32>>,
}

/// `None` if there are more than `max_entries`, or hardly any repeats.
pub(super) fn find_distinct<'a>(values: &[Value<'a>], max_entries: usize) -> Option<Distinct<'a>> {
    let mut numbers: HashMap<&[u8], u32> = HashMap::default();
    let mut distinct = Distinct { entries: Vec::new(), codes: Vec::with_capacity(values.len()) };
    for value in values {
        let next = distinct.entries.len();
        let code = *numbers.entry(value.text).or_insert(next as u32);
        if code as usize == next {
            if next == max_entries || (next > TRIED_ENTRIES && next * 16 > distinct.codes.len() * 15) {
                return None;
            }
            distinct.entries.push(*value);
        }
        distinct.codes.push(code);
    }
    Some(distinct)
}

impl Distinct<'_> {
    pub(super) fn put_codes(mut self, out: &mut PageBuffers<'_>) {
        if self.entries.len() > FEW_ENTRIES {
            let mut next = 0;
            for code in &mut self.codes {
                let is_new = *code == next;
                next += u32::from(is_new);
                *code = if is_new { 0 } else { *code + 1 };
            }
        }
        integers::put(self.codes.iter().map(|code| i64::from(*code)), out);
    }
}

impl Codes {
    pub(super) fn read(head: &mut HeadReader<'_>) -> Result<Self, Corrupt> {
        Ok(Self { stored: Integers::read(head)?, decoded: OnceLock::new() })
    }

    pub(super) fn decode(
        &self,
        count: usize,
        entries: usize,
        pages: &Pages,
        decoder: &mut Decoder,
    ) -> Result<&[u32], ReadError> {
        let codes = once(&self.decoded, || {
            if entries <= FEW_ENTRIES {
                return self.stored.decode_codes(count, entries, pages, decoder);
            }
            let mut codes = self.stored.decode_codes(count, entries + 1, pages, decoder)?;
            let mut next = 0;
            for code in &mut codes {
                let is_new = *code == 0;
                *code = std::hint::select_unpredictable(is_new, next, code.wrapping_sub(1));
                next += u32::from(is_new);
            }
            if next as usize != entries {
                return Err(pages.corrupt("first uses do not match the entries").into());
            }
            Ok(codes)
        });
        codes.map(Vec::as_slice)
    }
}
