//! Joins the literal text of templates with the values of their slots.

use crate::column::blobs::Pages;
use crate::column::templates::Templates;
use crate::compress::Decoder;
use crate::error::Corrupt;
use crate::texts::{Texts, Values};

/// Most pieces and values are shorter. A copy of this fixed length takes two instructions instead of a call, and the next
/// copy overwrites the surplus.
const BLOCK: usize = 32;

/// The values of one column that are still to be used.
struct Source<'v> {
    bytes: &'v [u8],
    /// Start and length in `bytes`.
    spans: std::vec::IntoIter<(u32, u32)>,
}

/// Finds the values that the templates at these ascending indexes need. Returns their indexes by column.
pub(super) fn find_indexes(
    templates: &Templates,
    head: &[u8],
    codes: &[u32],
    indexes: &[u32],
) -> Vec<Vec<u32>> {
    let mut found = vec![Vec::new(); templates.counts.len()];
    let mut next = vec![0; templates.counts.len()];
    // Skipped values are counted by template first, which is cheaper than by column.
    let mut skipped = vec![0_u32; templates.len()];
    let mut touched = Vec::new();
    let mut done = 0;
    for index in indexes {
        for code in &codes[done..*index as usize] {
            if skipped[*code as usize] == 0 {
                touched.push(*code as usize);
            }
            skipped[*code as usize] += 1;
        }
        for code in touched.drain(..) {
            let values = std::mem::take(&mut skipped[code]);
            templates.get(code, head).columns().for_each(|column| next[column as usize] += values);
        }
        for column in templates.get(codes[*index as usize] as usize, head).columns() {
            found[column as usize].push(next[column as usize]);
            next[column as usize] += 1;
        }
        done = *index as usize + 1;
    }
    found
}

/// Makes one text for each code. `columns` has exactly the values that they need, in order.
pub(super) fn join(
    templates: &Templates,
    pages: &Pages,
    codes: &[u32],
    columns: &[Option<Values<'_>>],
    decoder: &mut Decoder,
) -> Result<Texts, Corrupt> {
    let mut sources: Vec<Source<'_>> = columns.iter().map(|values| Source::new(values.as_ref())).collect();
    let literal_bytes = codes.iter().map(|code| templates.get(*code as usize, &pages.head).text().len() + 1);
    let value_bytes = sources.iter().flat_map(|source| source.spans.as_slice()).map(|(_, len)| *len as usize);
    let len = literal_bytes.sum::<usize>() + value_bytes.sum::<usize>();
    pages.check_size(len)?;
    let mut texts = Texts::with_capacity(codes.len(), 0);
    let mut out = decoder.buffer(len + BLOCK);
    let mut at = 0;
    out.resize(len + BLOCK, 0);
    for code in codes {
        let template = templates.get(*code as usize, &pages.head);
        let text = template.padded_text();
        let mut done = 0;
        for slot in template.slots {
            at = copy(&mut out, at, &text[done..], slot.at as usize - done);
            done = slot.at as usize;
            let source = &mut sources[slot.column as usize];
            let (start, len) = source.spans.next().unwrap_or_default();
            at = copy(&mut out, at, &source.bytes[start as usize..], len as usize);
        }
        at = copy(&mut out, at, &text[done..], template.text().len() - done) + 1;
        out[at - 1] = crate::texts::SEPARATOR;
        texts.starts.push(at as u32);
    }
    out.truncate(at);
    texts.bytes = out;
    Ok(texts)
}

/// Copies the first `len` bytes of `from`. Returns the position behind them.
#[inline]
fn copy(out: &mut [u8], at: usize, from: &[u8], len: usize) -> usize {
    match from.first_chunk::<BLOCK>() {
        Some(block) if len <= BLOCK => out[at..at + BLOCK].copy_from_slice(block),
        _ => out[at..at + len].copy_from_slice(&from[..len]),
    }
    at + len
}

impl<'v> Source<'v> {
    fn new(values: Option<&'v Values<'_>>) -> Self {
        let Some(Values { entries, codes }) = values else {
            return Self { bytes: &[], spans: Vec::new().into_iter() };
        };
        let starts = entries.starts.as_slice();
        let span = |entry: usize| (starts[entry], starts[entry + 1] - starts[entry] - 1);
        let spans: Vec<_> = match codes {
            Some(codes) => codes.iter().map(|code| span(*code as usize)).collect(),
            None => (0..entries.len()).map(span).collect(),
        };
        Self { bytes: &entries.bytes, spans: spans.into_iter() }
    }
}
