//! Runs line filters over all lines of a chunk.
//!
//! Their substrings are searched in the columns. Only lines with a hit are decoded and tested with the regex.

use larch_logql::{EvalError, FOLD_VARIANTS, QueryBudget};
use larch_segment::{Chunk, Decoder, ReadError, Substring};

use crate::plan::line_filter::{LineFilter, LineFilters};
use crate::scan::error::ReadFailure;
use crate::scan::row_lists::{intersect, subtract};
use crate::scan::span::{RowSpan, list_rows};

impl LineFilters {
    /// Returns the rows of the spans whose lines pass all filters, in ascending order.
    pub(crate) fn select_rows(
        &self,
        spans: &[RowSpan],
        chunk: &Chunk,
        decoder: &mut Decoder,
        budget: &QueryBudget,
    ) -> Result<Vec<u32>, ReadFailure> {
        let mut rows: Option<Vec<u32>> = None;
        for filter in &self.0 {
            let kept = filter.select_rows(rows.as_deref(), spans, chunk, decoder, budget)?;
            if kept.is_empty() {
                return Ok(kept);
            }
            rows = Some(kept);
        }
        Ok(rows.unwrap_or_else(|| list_rows(spans)))
    }
}

impl LineFilter {
    /// `rows` is the result of earlier filters, or `None` for all rows of the spans.
    pub(super) fn select_rows(
        &self,
        rows: Option<&[u32]>,
        spans: &[RowSpan],
        chunk: &Chunk,
        decoder: &mut Decoder,
        budget: &QueryBudget,
    ) -> Result<Vec<u32>, ReadFailure> {
        let matching = self.find_matching(rows, spans, chunk, decoder, budget)?;
        if !self.negated {
            return Ok(matching);
        }
        let all = rows.map_or_else(|| list_rows(spans), <[u32]>::to_vec);
        Ok(subtract(all, &matching))
    }

    /// Returns the rows that match the filter before negation.
    fn find_matching(
        &self,
        rows: Option<&[u32]>,
        spans: &[RowSpan],
        chunk: &Chunk,
        decoder: &mut Decoder,
        budget: &QueryBudget,
    ) -> Result<Vec<u32>, ReadFailure> {
        let mut candidates: Option<Vec<u32>> = None;
        let mut groups = self.groups.as_slice();
        let mut is_exact = self.is_exact;
        if let Some(group) = &self.ascii_group
            && search_group(&FOLD_VARIANTS.map(|letter| Substring::new(letter.as_bytes())), chunk, decoder)?
                .is_empty()
        {
            groups = std::slice::from_ref(group);
            is_exact = true;
        }
        for group in groups {
            budget.check().map_err(EvalError::from)?;
            let found = search_group(group, chunk, decoder)?;
            let found = match (&candidates, rows) {
                (Some(candidates), _) => intersect(candidates, &found),
                (None, Some(rows)) => intersect(rows, &found),
                (None, None) => restrict_to_spans(spans, &found),
            };
            if found.is_empty() {
                return Ok(found);
            }
            candidates = Some(found);
        }
        let candidates = candidates.or_else(|| rows.map(<[u32]>::to_vec)).unwrap_or_else(|| list_rows(spans));
        if is_exact {
            return Ok(candidates);
        }
        let picked = chunk.pick_lines(&candidates, decoder)?;
        let mut kept = Vec::new();
        for (index, row) in candidates.iter().enumerate() {
            // A regex can take long for a single line, so check for cancellation before each one.
            budget.check().map_err(EvalError::from)?;
            if self.test.keeps(picked.get(index)) != self.negated {
                kept.push(*row);
            }
        }
        Ok(kept)
    }
}

/// Returns the rows of the page that contain any needle of the group.
fn search_group(group: &[Substring], chunk: &Chunk, decoder: &mut Decoder) -> Result<Vec<u32>, ReadError> {
    if let [only] = group {
        return chunk.rows_with(only, decoder);
    }
    let mut rows = Vec::new();
    for search in group {
        rows.extend(chunk.rows_with(search, decoder)?);
    }
    // The stable sort merges ascending runs.
    rows.sort();
    rows.dedup();
    Ok(rows)
}

/// Returns the rows that are in a span. `rows` must be sorted.
fn restrict_to_spans(spans: &[RowSpan], rows: &[u32]) -> Vec<u32> {
    let mut kept = Vec::with_capacity(rows.len());
    let mut rest = rows;
    for span in spans {
        rest = &rest[rest.partition_point(|row| *row < span.rows.start)..];
        let (in_span, after) = rest.split_at(rest.partition_point(|row| *row < span.rows.end));
        kept.extend_from_slice(in_span);
        rest = after;
    }
    kept
}
