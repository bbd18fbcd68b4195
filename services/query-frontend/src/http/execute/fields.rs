//! Runs queries for fields. Counts of pieces add up, so a query is split by time and by stream.

use larch_api::{Bounds, FieldsRequest};
use larch_logql::{Expr, reads_clock};
use larch_proto::Question;

use super::{Execution, PieceCounts, QueryResult};
use crate::error::ReadError;
use crate::plan::{build_piece, list_shards};
use crate::run::Sharing;
use crate::split::split_evenly;
use crate::tenants::TenantSelection;

impl Execution<'_> {
    /// Also returns how many results belong to the selection. Those of the baseline follow them.
    pub(in crate::http) async fn run_field_query(
        &self,
        expr: Expr,
        params: &FieldsRequest,
    ) -> Result<(QueryResult, usize), ReadError> {
        let TenantSelection { tenants, expr, query } = self.select_tenants(expr, &params.query)?;
        self.check_enabled()?;
        let question = Question::Fields { query, names: params.names.clone() };
        let template = self.piece_template(tenants, 0);
        let mut pieces = self.new_pieces();
        let mut counts = PieceCounts::default();
        let mut of_selection = 0;
        for (bounds, is_selection) in [(Some(params.bounds), true), (params.baseline, false)] {
            let Some(bounds) = bounds else { continue };
            let Some(Bounds { start, end }) = self.clamp(bounds)? else { continue };
            if template.tenants.is_empty() || start >= end {
                continue;
            }
            let extent = self.estimate_extent(&template.tenants, &expr, (start, end), true).await?;
            let ranges =
                split_evenly((start, end), extent.piece_length(end.since(start), self.limits.split_interval));
            let shards = extent.shards(ranges.len());
            self.check_pieces(&extent, ranges.len(), shards)?;
            for range in &ranges {
                for shard in list_shards(shards) {
                    pieces.push(build_piece(&template, question.clone(), *range, shard))?;
                }
            }
            counts.ranges += ranges.len();
            counts.shards += if shards > 1 { ranges.len() * shards as usize } else { 0 };
            if is_selection {
                of_selection = pieces.pieces.len();
            }
        }
        if pieces.pieces.is_empty() {
            return Ok((self.finish(Vec::new(), counts), 0));
        }
        let cache = self.cache_policy(self.frontend.caches.results.as_ref(), self.limits.freshness);
        let sharing = if reads_clock(&expr) { Sharing::Private } else { Sharing::Shared(cache) };
        let results = self.run_pieces(pieces, sharing).await?;
        Ok((self.finish(results, counts), of_selection))
    }
}
