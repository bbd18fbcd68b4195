//! Line filters, with the substrings that a search can find for them. For `|~ "error \d+"` that is `error `.

use larch_logql::stage::LineFilter as LineTest;
use larch_logql::{
    AnyOf, EvalError, LineSearch, LogExpr, Needle, RequiredNeedles, Stage, ascii_needles, build_line_filter,
    front_filters, line_search, run_order,
};
use larch_segment::Substring;

/// The filters that run before any stage that changes the line, cheapest first.
#[derive(Debug)]
pub(crate) struct LineFilters(pub(crate) Vec<LineFilter>);

#[derive(Debug)]
pub(crate) struct LineFilter {
    /// A matching line contains at least one needle from every group.
    pub(crate) required: RequiredNeedles,
    /// The small groups of `required`.
    pub(crate) groups: Vec<Vec<Substring>>,
    /// Whether every line with these needles matches, so that `test` need not run.
    pub(crate) is_exact: bool,
    /// If `is_exact` fails only because of [`larch_logql::FOLD_VARIANTS`]: an exact group for chunks without them.
    pub(crate) ascii_group: Option<Vec<Substring>>,
    pub(crate) negated: bool,
    pub(crate) test: LineTest,
}

/// Groups with more needles are ignored: each needle costs a search of the page.
pub(crate) const MAX_SEARCHES: usize = 8;

impl LineFilters {
    pub(crate) fn new(log: &LogExpr) -> Result<Self, EvalError> {
        let stages = run_order(&log.pipeline);
        let mut filters = Vec::new();
        for stage in &stages[..front_filters(&stages)] {
            if let Stage::LineFilter(written) = stage
                && !written.keeps_all()
            {
                filters.push(LineFilter::new(written)?);
            }
        }
        filters.sort_by_key(LineFilter::cost);
        Ok(Self(filters))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl LineFilter {
    pub(super) fn new(written: &larch_logql::LineFilter) -> Result<Self, EvalError> {
        let LineSearch { required, is_whole, negated } = line_search(written);
        let is_few = |any: &AnyOf| any.0.len() <= MAX_SEARCHES;
        let is_exact = is_whole && required.0.iter().all(is_few);
        let groups = required.0.iter().filter(|any| is_few(any));
        let groups = groups.map(|any| any.0.iter().map(substring).collect()).collect();
        let ascii_group = ascii_needles(written).filter(|needles| !is_exact && needles.len() <= MAX_SEARCHES);
        let ascii_group = ascii_group.map(|needles| needles.iter().map(substring).collect());
        Ok(Self { required, groups, is_exact, ascii_group, negated, test: build_line_filter(written)? })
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
}

pub(crate) fn substring(needle: &Needle) -> Substring {
    if needle.ignore_ascii_case { Substring::any_case(&needle.bytes) } else { Substring::new(&needle.bytes) }
}
