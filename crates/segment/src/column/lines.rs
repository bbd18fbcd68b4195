//! The lines of a chunk: skeletons in the head page, and their columns in *groups* of two pages each.
//!
//! ```text
//! head        {"id":▯,"user":"▯","text":"▯"}    id is in group 3, user and text are in group 9
//! narrow 3    codec of id, its numbers
//! narrow 9    codecs of user and text, the codes of user
//! wide 9      the texts
//! ```
//!
//! A group is opened on its first use, so a query for one field of wide lines reads a small part of the chunk.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::column::blobs::{HeadReader, Page, PageBuffers, PageUse, Pages};
use crate::column::encode::put_below_skeletons;
use crate::column::facts::LineFacts;
use crate::column::stored::{Allowance, OpenColumn, Picks, StoredColumn, rebuild};
use crate::column::templates::{self, Templates};
use crate::compress::{Decoder, Encoder};
use crate::error::{ReadError, Section};
use crate::format::{Column, GROUPS, LinePages};
use crate::once::once;
use crate::split::{self, SkeletonKind, Split, Value};
use crate::texts::{Lines, Texts};
use crate::wire::{Cursor, put_bytes};

/// With fewer columns or bytes, all columns are in group 0: further pages would cost more than they save.
const MIN_GROUPED_COLUMNS: usize = 32;
const MIN_GROUPED_BYTES: usize = 256 << 10;

#[derive(Debug)]
pub(crate) struct StoredLines {
    pub(crate) skeletons: Templates,
    pub(crate) facts: LineFacts,
    pub(crate) pages: Pages,
    /// By column.
    places: Vec<ColumnPlace>,
    groups: Vec<Group>,
    allowance: Mutex<Allowance>,
}

#[derive(Debug, Clone, Copy)]
struct ColumnPlace {
    group: u8,
    /// Among the columns of the group.
    index: u32,
}

#[derive(Debug)]
struct Group {
    /// `None` stands for a page that was not fetched.
    narrow: Option<Bytes>,
    wide: Option<Bytes>,
    /// The number of values in each of its columns.
    counts: Vec<usize>,
    opened: OnceLock<(Vec<StoredColumn>, Pages)>,
}

/// Returns the pages that are not empty. `on_text` receives texts that together have all words of the lines, and no others.
pub(crate) fn put_lines(
    lines: Lines<'_>,
    times: &[i64],
    encoder: &mut Encoder,
    on_text: &mut dyn FnMut(&[u8]),
) -> Vec<(Column, Vec<u8>)> {
    let values: Vec<Value<'_>> =
        lines.iter().zip(times).map(|(text, time)| Value { text, time: *time }).collect();
    let split = split::lines(&values, on_text);
    let groups = choose_groups(&split, lines.buffer().len());
    let is_logfmt = |code: u32| split.templates[code as usize].kind == SkeletonKind::Logfmt;
    let others = lines.iter().zip(&split.codes).filter(|(_, code)| !is_logfmt(**code)).map(|(line, _)| line);

    let mut out = PageBuffers::new(encoder);
    LineFacts::of(lines.buffer(), others).put(&mut out.head);
    templates::put(&split, &mut out);
    out.head.extend_from_slice(&groups);
    let mut pages = vec![(Column::Head, take_head_and_narrow(&mut out))];
    for group in 0..GROUPS {
        for (column, _) in split.columns.iter().zip(&groups).filter(|(_, own)| **own == group) {
            put_below_skeletons(column, &mut out, on_text);
        }
        if !out.head.is_empty() {
            pages.push((Column::Narrow(group), take_head_and_narrow(&mut out)));
        }
        if !out.wide.is_empty() {
            pages.push((Column::Wide(group), std::mem::take(&mut out.wide)));
        }
    }
    pages
}

/// By column. A field has the same group in all wide chunks, so a query learns from its first chunk which pages to fetch.
fn choose_groups(split: &Split<'_>, bytes: usize) -> Vec<u8> {
    let fields = split.columns.iter().filter(|column| column.path.is_some()).count();
    let is_grouped = fields >= MIN_GROUPED_COLUMNS && bytes >= MIN_GROUPED_BYTES;
    let group_of = |path: u64| 1 + (path % u64::from(GROUPS - 1)) as u8;
    split.columns.iter().map(|column| column.path.filter(|_| is_grouped).map_or(0, group_of)).collect()
}

fn take_head_and_narrow(out: &mut PageBuffers<'_>) -> Vec<u8> {
    let mut head = Vec::new();
    out.encoder.put_blob(&mut head, &out.head);
    let mut page = Vec::with_capacity(head.len() + out.narrow.len() + size_of::<u64>());
    put_bytes(&mut page, &head);
    page.append(&mut out.narrow);
    out.head.clear();
    page
}

impl StoredLines {
    /// `page_of` returns `None` for a page that was not fetched, and no bytes for one that does not exist.
    pub(crate) fn open(
        head: &Bytes,
        rows: usize,
        page_of: impl Fn(Column) -> Result<Option<Bytes>, ReadError>,
        used: &Arc<PageUse>,
        decoder: &mut Decoder,
    ) -> Result<Self, ReadError> {
        let pages = open_pages(head, Some(Bytes::new()), 0, used, decoder)?;
        let mut reader = HeadReader::new(&pages);
        let facts = LineFacts::read(&mut reader.cursor)?;
        let skeletons = Templates::read(&mut reader, rows)?;
        let mut groups = Vec::with_capacity(GROUPS.into());
        for group in 0..GROUPS {
            let narrow = page_of(Column::Narrow(group))?;
            let wide = page_of(Column::Wide(group))?;
            groups.push(Group { narrow, wide, counts: Vec::new(), opened: OnceLock::new() });
        }
        let mut places = Vec::with_capacity(skeletons.counts.len());
        for count in &skeletons.counts {
            let group = reader.cursor.at_most(usize::from(GROUPS - 1))?;
            places.push(ColumnPlace { group: group as u8, index: groups[group].counts.len() as u32 });
            groups[group].counts.push(*count);
        }
        reader.cursor.finish()?;
        Ok(Self { skeletons, facts, pages, places, groups, allowance: Mutex::new(Allowance::FULL) })
    }

    /// Panics if the column does not exist.
    pub(crate) fn column(&self, number: u32, decoder: &mut Decoder) -> Result<OpenColumn<'_>, ReadError> {
        let ColumnPlace { group, index } = self.places[number as usize];
        let (columns, pages) =
            once(&self.groups[usize::from(group)].opened, || self.open_group(group, decoder))?;
        Ok(OpenColumn { column: &columns[index as usize], pages })
    }

    /// Fails unless the narrow pages of these columns were fetched. It notes all that are missing.
    pub(crate) fn require(&self, columns: impl Iterator<Item = u32>) -> Result<(), ReadError> {
        let mut result = Ok(());
        for column in columns {
            let group = self.places[column as usize].group;
            if self.groups[usize::from(group)].narrow.is_none() {
                result = Err(self.pages.used.miss(LinePages::of(Column::Narrow(group)), Section::Lines));
            }
        }
        result
    }

    /// For work on whole lines. It needs all pages.
    pub(crate) fn all_columns(&self, decoder: &mut Decoder) -> Result<Vec<OpenColumn<'_>>, ReadError> {
        if self.groups.iter().any(|group| group.narrow.is_none() || group.wide.is_none()) {
            return Err(self.pages.used.miss(LinePages::ALL, Section::Lines));
        }
        (0..self.places.len() as u32).map(|number| self.column(number, decoder)).collect()
    }

    pub(crate) fn rebuild(&self, picks: Picks<'_>, decoder: &mut Decoder) -> Result<Texts, ReadError> {
        rebuild(&self.skeletons, &self.all_columns(decoder)?, picks, &self.pages, decoder)
    }

    fn open_group(&self, number: u8, decoder: &mut Decoder) -> Result<(Vec<StoredColumn>, Pages), ReadError> {
        let group = &self.groups[usize::from(number)];
        let narrow = group.narrow.as_ref().ok_or_else(|| self.pages.miss(Page::Narrow, number))?;
        let pages = open_pages(narrow, group.wide.clone(), number, &self.pages.used, decoder)?;
        let columns = StoredColumn::open_all(&pages, &group.counts, &mut self.allowance.lock())?;
        Ok((columns, pages))
    }
}

fn open_pages(
    page: &Bytes,
    wide: Option<Bytes>,
    group: u8,
    used: &Arc<PageUse>,
    decoder: &mut Decoder,
) -> Result<Pages, ReadError> {
    let mut cursor = Cursor::new(page, Section::Lines);
    let head = decoder.blob(&mut Cursor::new(cursor.bytes()?, Section::Lines))?.into_owned();
    let pages = Pages::new(head, page.slice_ref(cursor.rest()), wide, Section::Lines).in_group(group, used);
    pages.count_decoded(pages.head.len())?;
    Ok(pages)
}
