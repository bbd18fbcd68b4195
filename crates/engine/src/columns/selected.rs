//! The rows of a chunk that a query evaluates.
//!
//! The other rows may be hidden from the caller, and the engine cannot tell. They share dictionaries and skeletons with the
//! selected ones, so the caller's regexes and parsers run only on the entries that selected rows use.

use crate::span::RowSpan;

#[derive(Clone, Copy)]
pub(crate) enum SelectedRows<'r> {
    Spans(&'r [RowSpan]),
    /// Without duplicates.
    Listed(&'r [u32]),
}

impl SelectedRows<'_> {
    /// Whether these are all rows of a chunk with this many.
    pub(super) fn are_all(self, rows: usize) -> bool {
        match self {
            Self::Spans(spans) => spans.iter().map(|span| span.rows.len()).sum::<usize>() == rows,
            Self::Listed(listed) => listed.len() == rows,
        }
    }

    /// By code: whether a selected row has it. `codes` are by row, and below `count`.
    pub(super) fn used_codes(self, codes: &[u32], count: usize) -> Vec<bool> {
        if self.are_all(codes.len()) {
            return vec![true; count];
        }
        match self {
            Self::Spans(spans) => mark(spans.iter().flat_map(|span| span.rows.clone()), codes, count),
            Self::Listed(listed) => mark(listed.iter().copied(), codes, count),
        }
    }
}

fn mark(rows: impl Iterator<Item = u32>, codes: &[u32], count: usize) -> Vec<bool> {
    let mut is_used = vec![false; count];
    let mut unused = count;
    for row in rows {
        let code = codes[row as usize] as usize;
        if !is_used[code] {
            is_used[code] = true;
            unused -= 1;
            if unused == 0 {
                break;
            }
        }
    }
    is_used
}
