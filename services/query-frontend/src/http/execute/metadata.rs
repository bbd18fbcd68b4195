//! Runs queries for anything but rows and samples, such as labels or volumes.

use larch_api::Bounds;
use larch_logql::{Expr, LogExpr};
use larch_proto::{PieceTenant, Question, Selector};
use larch_types::Matcher;

use super::{Execution, PieceCounts};
use crate::check::check_internal;
use crate::error::ReadError;
use crate::plan::{Range, build_piece};
use crate::run::{PieceResult, Sharing};
use crate::split::split_evenly;
use crate::tenants::select_tenants_of_selectors;

/// The streams and the time range that a query reads.
pub(in crate::http) struct StreamSelection {
    pub(in crate::http) tenants: Vec<PieceTenant>,
    /// Without matchers on the tenant.
    pub(in crate::http) any_of: Vec<Selector>,
    pub(in crate::http) range: Range,
}

impl Execution<'_> {
    /// Applies the limits to selectors and their time range. Returns `None` if the answer is empty.
    pub(in crate::http) fn select_streams(
        &self,
        mut selectors: Vec<Vec<Matcher>>,
        bounds: Bounds,
    ) -> Result<Option<StreamSelection>, ReadError> {
        for matchers in &selectors {
            check_internal(matchers, &self.request.tags)?;
        }
        let tenants = select_tenants_of_selectors(&self.request.access, selectors.iter_mut().collect())?;
        let any_of = selectors.into_iter().map(|matchers| Selector { matchers }).collect();
        let Some(Bounds { start, end }) = self.clamp(bounds)? else { return Ok(None) };
        Ok(Some(StreamSelection { tenants, any_of, range: (start, end) }))
    }

    /// Runs the query and records its cost. Returns no results if no tenant or no time remains.
    pub(in crate::http) async fn run_metadata_query(
        &mut self,
        tenants: Vec<PieceTenant>,
        question: Question,
        range: Range,
    ) -> Result<Vec<PieceResult>, ReadError> {
        self.check_enabled()?;
        if tenants.is_empty() || range.0 >= range.1 {
            self.record.statistics = self.finish(Vec::new(), PieceCounts::default()).statistics;
            return Ok(Vec::new());
        }
        // Patterns read all lines of their selector, in one piece.
        if let Question::Patterns { any_of, .. } = &question
            && let [selector] = any_of.as_slice()
        {
            let expr = Expr::Log(LogExpr { matchers: selector.matchers.clone(), pipeline: Vec::new() });
            let extent = self.estimate_extent(&tenants, &expr, range, false).await?;
            self.check_pieces(&extent, 1, 1)?;
        }
        let ranges = match &question {
            Question::Labels { .. } => self.label_ranges(range),
            _ => vec![range],
        };
        let caches = &self.frontend.caches;
        let (cache, max_series) = match &question {
            Question::Stats { .. } => (caches.stats.as_ref(), 0),
            Question::Volume { .. } => (caches.volume.as_ref(), self.limits.volume_series),
            _ => (None, 0),
        };
        let template = self.piece_template(tenants, max_series);
        let mut pieces = self.new_pieces();
        for range in &ranges {
            pieces.push(build_piece(&template, question.clone(), *range, None))?;
        }
        let sharing = Sharing::Shared(self.cache_policy(cache, self.limits.stats_freshness));
        let results = self.run_pieces(pieces, sharing).await?;
        let result = self.finish(results, PieceCounts { ranges: ranges.len(), shards: 0 });
        self.record.statistics = result.statistics;
        Ok(result.results)
    }

    /// Splits the range of a label query. The recent window can have a different interval.
    fn label_ranges(&self, (start, end): Range) -> Vec<Range> {
        let limits = &self.limits;
        let recent = self.request.now.minus(limits.recent_metadata_window).clamp(start, end);
        if limits.recent_metadata_window.is_zero() || recent >= end {
            return split_evenly((start, end), limits.metadata_interval);
        }
        let mut ranges = Vec::new();
        if start < recent {
            ranges.extend(split_evenly((start, recent), limits.metadata_interval));
        }
        ranges.extend(split_evenly((recent, end), limits.recent_metadata_interval));
        ranges
    }
}
