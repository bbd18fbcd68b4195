//! Drops rows that cannot pass the label filters of a query, without parsing them.
//!
//! For `| json | user="ann"`, a row stays if its stream or its metadata has `user=ann`, if its line contains `ann`, or
//! if its line has an escape that may hide it. The pipeline must still run for these rows.

use std::ops::Range;

use larch_logql::LabelNeedle;
use larch_segment::{Chunk, Decoder, ReadError, Substring};

use crate::scan::chunk_rows::ChunkRows;
use crate::scan::row_lists::intersect;

/// A row must have one value of every group.
#[derive(Debug)]
pub struct LabelNeedles(Vec<Vec<ValueSearch>>);

/// The fetched pages of one chunk. Both may be the same.
#[derive(Clone, Copy)]
pub struct NeedlePages<'a> {
    /// Needs lines only if a parser precedes a filter.
    pub lines: &'a Chunk,
    /// Needs the shapes, and the metadata columns that the filters name.
    pub metadata: &'a Chunk,
}

#[derive(Debug)]
struct ValueSearch {
    needle: LabelNeedle,
    /// A line that has the value contains one of these texts.
    in_line: Vec<Substring>,
}

impl LabelNeedles {
    /// Ignores the parts of values: they are for the index, and filters search for them themselves.
    pub fn new(mut groups: Vec<Vec<LabelNeedle>>) -> Self {
        groups.retain(|group| !group.iter().any(|needle| needle.is_part));
        Self(groups.into_iter().map(|group| group.into_iter().map(ValueSearch::new).collect()).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &LabelNeedle> {
        self.0.iter().flatten().map(|search| &search.needle)
    }

    /// Returns the rows that can pass. `rows` must ascend. `labelled` returns the rows of the streams that have the label of
    /// a needle.
    pub fn select_rows(
        &self,
        mut rows: Vec<u32>,
        pages: NeedlePages<'_>,
        decoder: &mut Decoder,
        labelled: impl Fn(&LabelNeedle) -> Vec<Range<u32>>,
    ) -> Result<Vec<u32>, ReadError> {
        for group in &self.0 {
            if rows.is_empty() {
                break;
            }
            let mut found: Vec<u32> = Vec::new();
            for ValueSearch { needle, in_line } in group {
                found.extend(labelled(needle).into_iter().flatten());
                for name in needle.metadata_names() {
                    found.extend(pages.metadata.rows_with_metadata(name, &needle.value, decoder)?);
                }
                for search in in_line {
                    found.extend(pages.lines.rows_with(search, decoder)?);
                }
            }
            // The stable sort merges ascending runs.
            found.sort();
            found.dedup();
            rows = intersect(&rows, &found);
        }
        Ok(rows)
    }

    /// Like [`LabelNeedles::select_rows`], for the rows of a planned chunk.
    pub(crate) fn select_planned(
        &self,
        rows: Vec<u32>,
        planned: &ChunkRows,
        pages: NeedlePages<'_>,
        decoder: &mut Decoder,
    ) -> Result<Vec<u32>, ReadError> {
        let count = pages.metadata.rows() as u32;
        self.select_rows(rows, pages, decoder, |needle| {
            let mut ranges = Vec::new();
            for one in &planned.streams {
                if one.stream.labels().get(&needle.name) == Some(needle.value.as_str()) {
                    ranges.push(one.first_row..one.first_row.saturating_add(one.rows).min(count));
                }
            }
            ranges
        })
    }
}

impl ValueSearch {
    fn new(needle: LabelNeedle) -> Self {
        // A blank in the value may be an invalid byte in the line.
        let part = needle.value.split(' ').max_by_key(|part| part.len()).unwrap_or_default();
        let mut in_line = Vec::new();
        if needle.may_be_capture || needle.may_be_field {
            in_line.push(Substring::new(part.as_bytes()));
        }
        if needle.may_be_field {
            // Most escapes in lines are `\"` and `\n`, and most values have neither.
            let has_short_escape =
                part.bytes().any(|byte| byte < b' ' || matches!(byte, b'"' | b'\'' | b'/'));
            let escape = if has_short_escape { "\\" } else { "\\u" };
            in_line.push(Substring::new(escape.as_bytes()));
        }
        Self { needle, in_line }
    }
}
