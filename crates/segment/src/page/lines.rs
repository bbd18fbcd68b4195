//! Lines of a chunk. They are stored either as plain text in one buffer, which is searched as a whole, or as
//! templates with columns of numbers and ids, which are searched without rebuilding the lines.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use memchr::memmem;

use crate::compress::{Decoder, Encoder};
use crate::error::{Corrupt, Section};
use crate::page::plain::{PlainLines, PlainLinesBuf};
use crate::page::templates::{self, PageTemplates, SlotColumns, Split, TemplateLines};
use crate::page::{codec, once, separated, sized};

/// Lines of a chunk, as plain text or as templates.
#[derive(Debug, Clone, Copy)]
pub struct Lines<'a>(Source<'a>);

#[derive(Debug, Clone, Copy)]
enum Source<'a> {
    Plain(PlainLines<'a>),
    Templates(&'a TemplateLines),
}

impl<'a> Lines<'a> {
    pub fn len(&self) -> usize {
        match self.0 {
            Source::Plain(lines) => lines.len(),
            Source::Templates(lines) => lines.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Panics if the row does not exist.
    pub fn get(&self, row: usize) -> &'a [u8] {
        self.plain().get(row)
    }

    pub fn iter(self) -> impl Iterator<Item = &'a [u8]> {
        self.plain().iter()
    }

    /// All lines in one buffer. Bytes between two lines belong to neither.
    pub fn buffer(&self) -> &'a [u8] {
        self.plain().buffer()
    }

    /// Rows whose line contains the needle, in ascending order.
    pub fn rows_with(&self, needle: &memmem::Finder<'_>) -> Vec<u32> {
        if needle.needle().is_empty() {
            return (0..self.len() as u32).collect();
        }
        match self.0 {
            Source::Templates(lines) if !lines.is_joined() => lines.rows_with(needle.needle()),
            _ => self.plain().rows_with(needle),
        }
    }

    /// Rows whose line contains the needle, ignoring ASCII case, in ascending order. The needle must be lower
    /// case.
    pub fn rows_with_any_case(&self, needle: &[u8]) -> Vec<u32> {
        if needle.is_empty() {
            return (0..self.len() as u32).collect();
        }
        match self.0 {
            Source::Templates(lines) if !lines.is_joined() => lines.rows_with_any_case(needle),
            _ => self.plain().rows_with_any_case(needle),
        }
    }

    /// Reads some of the lines. If they are few, the others are not rebuilt from their templates. `rows` must
    /// ascend. Panics if a row does not exist.
    pub fn pick<'r>(&self, rows: &'r [u32]) -> PickedLines<'r>
    where
        'a: 'r,
    {
        match self.0 {
            Source::Templates(lines) if !lines.is_joined() && rows.len() * FEW < lines.len() => {
                PickedLines(LineSource::Apart(lines.pick(rows)))
            }
            _ => PickedLines(LineSource::Among(self.plain(), rows)),
        }
    }

    /// The values in the slots of the templates. `None` if the lines are stored as plain text or were rebuilt already.
    pub fn slot_columns(&self) -> Option<SlotColumns<'a>> {
        match self.0 {
            Source::Templates(lines) if !lines.is_joined() => Some(SlotColumns(lines)),
            _ => None,
        }
    }

    fn plain(&self) -> PlainLines<'a> {
        match self.0 {
            Source::Plain(lines) => lines,
            Source::Templates(lines) => lines.plain(),
        }
    }

    /// See [`PlainLines::joined`].
    pub(crate) const fn joined(bytes: &'a [u8], starts: &'a [u32], is_separated: bool) -> Self {
        Self(Source::Plain(PlainLines::joined(bytes, starts, is_separated)))
    }
}

/// Rebuilding a single line costs as much as rebuilding four in sequence.
const FEW: usize = 4;

/// Lines selected by [`Lines::pick`], in the order of their rows.
#[derive(Debug)]
pub struct PickedLines<'a>(LineSource<'a>);

#[derive(Debug)]
enum LineSource<'a> {
    Among(PlainLines<'a>, &'a [u32]),
    Apart(PlainLinesBuf),
}

impl PickedLines<'_> {
    /// Line of the n-th selected row. Panics if there are not that many.
    pub fn get(&self, number: usize) -> &[u8] {
        match &self.0 {
            LineSource::Among(lines, rows) => lines.get(rows[number] as usize),
            LineSource::Apart(lines) => lines.view().get(number),
        }
    }
}

/// Decoded page of lines.
#[derive(Debug)]
pub(crate) enum DecodedLines {
    Plain(PlainLinesBuf),
    /// The columns are decoded on first use.
    Templates(Arc<PageTemplates>, OnceLock<TemplateLines>),
}

impl DecodedLines {
    /// Returns the buffer of the lines for reuse, if there is one.
    pub(crate) fn into_buffer(self) -> Option<Vec<u8>> {
        match self {
            Self::Plain(lines) => Some(lines.bytes),
            Self::Templates(page_templates, lines) => {
                match lines.into_inner().and_then(TemplateLines::into_joined) {
                    Some(lines) => Some(lines.bytes),
                    None => Arc::into_inner(page_templates).map(PageTemplates::into_buffer),
                }
            }
        }
    }

    pub(crate) fn templates(&self) -> Option<&PageTemplates> {
        let Self::Templates(page_templates, _) = self else { return None };
        Some(page_templates)
    }

    pub(crate) fn view(&self, decoder: &mut Decoder) -> Result<Lines<'_>, Corrupt> {
        Ok(Lines(match self {
            Self::Plain(lines) => Source::Plain(lines.view()),
            Self::Templates(page_templates, lines) => {
                Source::Templates(once(lines, || templates::decode(page_templates, decoder))?)
            }
        }))
    }
}

/// Time spent on finding the shortest encoding of lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PageEffort {
    /// Use the encoding that is most likely shorter.
    Quick,
    /// Encode both ways and keep the shorter page, unless the result is clear: no zstd level saves a fifth
    /// over level 1 on log lines.
    Thorough,
}

/// Encoded page, and whether all lines were reported to the callback of [`encode`].
pub(crate) struct EncodedLines {
    pub(crate) page: Vec<u8>,
    pub(crate) is_reported: bool,
}

/// Encodes the lines. If they are split into templates, `on_split` receives templates and lines on the way.
pub(crate) fn encode(
    lines: Lines<'_>,
    page_effort: PageEffort,
    encoder: &mut Encoder,
    on_split: &mut dyn FnMut(Split<'_>),
) -> EncodedLines {
    let lines = lines.plain();
    if !lines.is_separated {
        return EncodedLines { page: sized::encode(lines.iter(), encoder), is_reported: false };
    }
    let Some(split) = templates::encode(lines, encoder, on_split) else {
        return EncodedLines { page: separated::encode(lines.buffer(), encoder), is_reported: false };
    };
    if page_effort == PageEffort::Thorough && split.len() * 10 > encoder.quick_len(lines.buffer()) * 8 {
        let plain = separated::encode(lines.buffer(), encoder);
        if plain.len() <= split.len() {
            return EncodedLines { page: plain, is_reported: true };
        }
    }
    EncodedLines { page: split, is_reported: true }
}

/// Decodes a page in any of the formats for lines.
pub(crate) fn decode(page: &Bytes, rows: usize, decoder: &mut Decoder) -> Result<DecodedLines, Corrupt> {
    match page.first() {
        Some(&codec::LINES_TEMPLATES) => Ok(DecodedLines::Templates(
            Arc::new(PageTemplates::decode(&page.slice(1..), rows, decoder)?),
            OnceLock::new(),
        )),
        _ => decode_plain(page, rows, Section::Lines, decoder).map(DecodedLines::Plain),
    }
}

/// Decodes a page of plain text. Pages of metadata use this, as they never have templates.
pub(crate) fn decode_plain(
    page: &[u8],
    rows: usize,
    section: Section,
    decoder: &mut Decoder,
) -> Result<PlainLinesBuf, Corrupt> {
    match page.first() {
        Some(&codec::LINES_SEPARATED) => separated::decode(&page[1..], rows, section, decoder),
        Some(&codec::LINES_SIZED) => sized::decode(&page[1..], rows, section, decoder),
        _ => Err(Corrupt::new(section, "unknown codec")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::page::plain::SEPARATOR;

    fn check(lines: &[Vec<u8>], needle: &[u8]) {
        let mut bytes = Vec::new();
        let mut starts = vec![0];
        for line in lines {
            bytes.extend_from_slice(line);
            bytes.push(SEPARATOR);
            starts.push(bytes.len() as u32);
        }
        let is_separated = !lines.iter().any(|line| line.contains(&SEPARATOR));
        let before = Lines::joined(&bytes, &starts, is_separated);
        let finder = memmem::Finder::new(needle);
        let want: Vec<u32> =
            (0..lines.len() as u32).filter(|row| finder.find(&lines[*row as usize]).is_some()).collect();
        assert_eq!(before.rows_with(&finder), want, "in memory");
        assert_eq!(before.rows_with_any_case(needle), want, "in any case");
        for page_effort in [PageEffort::Quick, PageEffort::Thorough] {
            let page = Bytes::from(encode(before, page_effort, &mut Encoder::new(1), &mut |_| {}).page);
            let after = decode(&page, lines.len(), &mut Decoder::new()).unwrap();
            let after = after.view(&mut Decoder::new()).unwrap();
            assert_eq!(after.rows_with(&finder), want);
            assert_eq!(after.rows_with_any_case(needle), want);
            let picked = after.pick(&want);
            for (number, row) in want.iter().enumerate() {
                assert_eq!(picked.get(number), lines[*row as usize]);
            }
            assert!(after.iter().eq(lines.iter().map(Vec::as_slice)));
            assert_eq!(after.rows_with(&finder), want, "once the starts are known");
            assert!(decode(&page, lines.len() + 1, &mut Decoder::new()).is_err());
        }
    }

    proptest! {
        #[test]
        fn lines_round_trip_and_are_searchable(
            lines in prop::collection::vec(prop::collection::vec(0_u8..4, 0..6), 0..40),
            needle in prop::collection::vec(0_u8..4, 0..4),
            lift in 0_u8..2,
        ) {
            let lift = |bytes: &Vec<u8>| bytes.iter().map(|byte| byte + 2 * lift).collect::<Vec<u8>>();
            check(&lines.iter().map(lift).collect::<Vec<_>>(), &lift(&needle));
        }
    }
}
