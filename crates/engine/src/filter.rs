//! Runs line filters over all lines of a chunk.
//!
//! Substrings that a filter needs are searched in the columns. For `|~ "error \d+"` that is `error `.
//! Only lines with a hit are decoded and tested with the regex.

use larch_logql::stage::LineFilter as LineTest;
use larch_logql::{
    AnyOf, EvalError, FOLD_VARIANTS, LineFilter, LineSearch, LogExpr, Needle, QueryBudget, Stage,
    ascii_needles, build_line_filter, front_filters, line_search, run_order,
};
use larch_segment::{Chunk, Decoder, ReadError, Substring};

use crate::error::ReadFailure;
use crate::span::{RowSpan, list_rows};

/// The filters that run before any stage that changes the line, cheapest first.
#[derive(Debug)]
pub(crate) struct LineFilters(Vec<Filter>);

#[derive(Debug)]
struct Filter {
    /// A matching line contains at least one needle from every group.
    groups: Vec<Vec<Substring>>,
    /// Whether every line with these needles matches, so that `test` need not run.
    is_exact: bool,
    /// If `is_exact` fails only because of [`FOLD_VARIANTS`]: an exact group for chunks without them.
    ascii_group: Option<Vec<Substring>>,
    negated: bool,
    test: LineTest,
}

/// Groups with more needles are ignored: each needle costs a search of the page.
const MAX_SEARCHES: usize = 8;

impl LineFilters {
    pub(crate) fn new(log: &LogExpr) -> Result<Self, EvalError> {
        let stages = run_order(&log.pipeline);
        let mut filters = Vec::new();
        for stage in &stages[..front_filters(&stages)] {
            if let Stage::LineFilter(written) = stage
                && !written.keeps_all()
            {
                filters.push(Filter::new(written)?);
            }
        }
        filters.sort_by_key(Filter::cost);
        Ok(Self(filters))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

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

impl Filter {
    fn new(written: &LineFilter) -> Result<Self, EvalError> {
        let LineSearch { required, is_whole, negated } = line_search(written);
        let is_few = |any: &AnyOf| any.0.len() <= MAX_SEARCHES;
        let is_exact = is_whole && required.0.iter().all(is_few);
        let groups = required.0.iter().filter(|any| is_few(any));
        let groups = groups.map(|any| any.0.iter().map(substring).collect()).collect();
        let ascii_group = ascii_needles(written).filter(|needles| !is_exact && needles.len() <= MAX_SEARCHES);
        let ascii_group = ascii_group.map(|needles| needles.iter().map(substring).collect());
        Ok(Self { groups, is_exact, ascii_group, negated, test: build_line_filter(written)? })
    }

    /// A sort key. Filters that need only searches come first, then those that narrow the rows by a search,
    /// then those that must decode every line.
    fn cost(&self) -> (u8, usize) {
        let searches = self.groups.iter().map(Vec::len).sum();
        match (self.is_exact, self.negated, self.groups.is_empty()) {
            (true, false, _) => (0, searches),
            (false, false, false) => (1, searches),
            (true, true, _) => (2, searches),
            (false, true, false) => (3, searches),
            (_, _, true) => (4, 0),
        }
    }

    /// `rows` is the result of earlier filters, or `None` for all rows of the spans.
    fn select_rows(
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

fn substring(needle: &Needle) -> Substring {
    if needle.ignore_ascii_case { Substring::any_case(&needle.bytes) } else { Substring::new(&needle.bytes) }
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

/// Returns the rows that are in both sorted lists.
pub(crate) fn intersect(left: &[u32], right: &[u32]) -> Vec<u32> {
    let mut both = Vec::with_capacity(left.len().min(right.len()));
    let mut right = right.iter().peekable();
    for row in left {
        while right.next_if(|other| *other < row).is_some() {}
        if right.next_if(|other| *other == row).is_some() {
            both.push(*row);
        }
    }
    both
}

/// Returns the rows of the first sorted list that are not in the second.
fn subtract(mut rows: Vec<u32>, others: &[u32]) -> Vec<u32> {
    let mut others = others.iter().peekable();
    rows.retain(|row| {
        while others.next_if(|other| *other < row).is_some() {}
        others.peek() != Some(&row)
    });
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn combines_row_lists() {
        assert_eq!(intersect(&[1, 3, 5, 7], &[0, 3, 4, 7, 9]), [3, 7]);
        assert_eq!(subtract(vec![1, 3, 5, 7], &[0, 3, 4, 7, 9]), [1, 5]);
        let spans = [RowSpan { stream: 0, rows: 1..3 }, RowSpan { stream: 1, rows: 5..6 }];
        assert_eq!(restrict_to_spans(&spans, &[0, 1, 2, 3, 4, 5, 6]), [1, 2, 5]);
        assert_eq!(list_rows(&spans), [1, 2, 5]);
    }
}
