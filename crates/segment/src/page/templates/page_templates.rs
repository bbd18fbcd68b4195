//! Decodes the front of a page: the templates and the template of each row.
//!
//! Many queries need no slot values, such as `|= "error"` or a count by level. Finding the slots and their columns would
//! take most of their time.

use std::sync::OnceLock;

use bytes::Bytes;
use memchr::{memchr_iter, memmem};
use xxhash_rust::xxh3::xxh3_128;

use crate::compress::Decoder;
use crate::error::{Corrupt, Section};
use crate::format::MAX_READ_ROWS;
use crate::page::plain::SEPARATOR;
use crate::page::templates::split::is_literal;
use crate::page::templates::{MAX_TEMPLATE_BYTES, SlotKind, is_mark};
use crate::wire::Cursor;

/// The templates of a page and the template of each row, without the values of slots. Methods
/// panic if a template does not exist.
#[derive(Debug)]
pub struct PageTemplates {
    /// Each template is followed by a separator.
    text: Vec<u8>,
    /// Start of each template in `text`, and the end of the last.
    starts: Vec<u32>,
    rows: Vec<u16>,
    uses: OnceLock<Vec<usize>>,
    /// The rest of the page.
    pub(super) columns: Bytes,
}

impl PageTemplates {
    pub(crate) fn decode(body: &Bytes, rows: usize, decoder: &mut Decoder) -> Result<Self, Corrupt> {
        let mut cursor = Cursor::new(body, Section::Lines);
        let text = decoder.blob(&mut Cursor::new(cursor.bytes()?, Section::Lines))?.into_owned();
        if text.len() > MAX_TEMPLATE_BYTES {
            return Err(cursor.corrupt("templates are too long"));
        }
        if text.last().is_some_and(|last| *last != SEPARATOR) {
            return Err(cursor.corrupt("unterminated template"));
        }
        let templates = memchr_iter(SEPARATOR, &text).count();
        if templates > MAX_READ_ROWS {
            return Err(cursor.corrupt("too many templates"));
        }
        let mut starts = Vec::with_capacity(templates + 1);
        starts.push(0);
        starts.extend(memchr_iter(SEPARATOR, &text).map(|end| end as u32 + 1));
        let rows = read_rows(&mut cursor, rows, templates, decoder)?;
        Ok(Self { text, starts, rows, uses: OnceLock::new(), columns: body.slice_ref(cursor.rest()) })
    }

    /// Number of templates.
    pub fn count(&self) -> usize {
        self.starts.len() - 1
    }

    /// Template of each row.
    pub fn of_rows(&self) -> &[u16] {
        &self.rows
    }

    /// Number of rows of each template.
    pub fn uses(&self) -> &[usize] {
        self.uses.get_or_init(|| {
            // Neighbours often have the same template. With a single counter, each would wait for the one before.
            let mut counters = vec![[0_u32; 8]; self.count()];
            let (groups, rest) = self.rows.as_chunks::<8>();
            for group in groups {
                for (lane, template) in group.iter().enumerate() {
                    counters[usize::from(*template)][lane] += 1;
                }
            }
            rest.iter().for_each(|template| counters[usize::from(*template)][0] += 1);
            counters.iter().map(|lanes| lanes.iter().sum::<u32>() as usize).collect()
        })
    }

    /// Hash of the template's text, which identifies it across pages.
    pub fn key(&self, template: usize) -> u128 {
        xxh3_128(self.text(template))
    }

    /// Literal text before, between and after the slots.
    pub fn pieces(&self, template: usize) -> impl Iterator<Item = &[u8]> {
        self.text(template).split(|byte| is_mark(*byte))
    }

    pub fn slots(&self, template: usize) -> impl Iterator<Item = SlotKind> {
        self.text(template).iter().copied().filter(|byte| is_mark(*byte)).map(SlotKind::of_mark)
    }

    /// Rows whose line contains the needle. `None` if that depends on the values of slots.
    pub fn rows_with(&self, needle: &memmem::Finder<'_>) -> Option<Vec<u32>> {
        is_literal(needle.needle()).then(|| self.search(&self.text, needle))
    }

    /// Like [`PageTemplates::rows_with`], ignoring ASCII case. The needle must be lower case.
    pub fn rows_with_any_case(&self, needle: &[u8]) -> Option<Vec<u32>> {
        is_literal(needle).then(|| self.search(&self.text.to_ascii_lowercase(), &memmem::Finder::new(needle)))
    }

    /// A literal needle has no separator, so each hit lies within one template.
    fn search(&self, text: &[u8], needle: &memmem::Finder<'_>) -> Vec<u32> {
        let (mut matching, mut template) = (vec![false; self.count()], 0);
        for hit in needle.find_iter(text).take_while(|hit| *hit < text.len()) {
            template += self.starts[template + 1..].iter().take_while(|end| **end as usize <= hit).count();
            matching[template] = true;
        }
        if !matching.contains(&true) {
            return Vec::new();
        }
        // Writes every row and keeps only the matching ones, because a branch would be mispredicted.
        let (mut rows, mut len) = (vec![0; self.rows.len()], 0);
        for (row, template) in (0..).zip(&self.rows) {
            rows[len] = row;
            len += usize::from(matching[usize::from(*template)]);
        }
        rows.truncate(len);
        rows
    }

    /// Text with a mark for each slot.
    pub(super) fn text(&self, template: usize) -> &[u8] {
        &self.text[self.starts[template] as usize..self.starts[template + 1] as usize - 1]
    }

    pub(crate) fn into_buffer(self) -> Vec<u8> {
        self.text
    }
}

fn read_rows(
    cursor: &mut Cursor<'_>,
    rows: usize,
    templates: usize,
    decoder: &mut Decoder,
) -> Result<Vec<u16>, Corrupt> {
    let mut part = Cursor::new(cursor.bytes()?, Section::Lines);
    let plain = decoder.blob(&mut part)?;
    let places: Vec<u16> = if templates <= 256 {
        plain.iter().map(|place| u16::from(*place)).collect()
    } else {
        plain.chunks(2).map(|pair| u16::from_le_bytes([pair[0], pair.get(1).copied().unwrap_or(0)])).collect()
    };
    if places.len() != rows || places.iter().copied().max().is_some_and(|last| usize::from(last) >= templates)
    {
        return Err(cursor.corrupt("templates of rows are missing or out of range"));
    }
    Ok(places)
}
