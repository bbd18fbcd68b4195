//! Estimates how much a query reads and checks the limits for it.

use larch_logql::{Expr, scans};
use larch_proto::{PieceTenant, Question, Selector};
use larch_types::ByteSize;

use super::Execution;
use crate::error::ReadError;
use crate::limits::LimitError;
use crate::plan::{Range, build_piece};
use crate::run::Sharing;
use crate::split::Extent;

/// A minute of pushes at 1 GB/s. If a size grows by more, queriers still stop at their limit.
const MAX_GROWTH: u64 = 60 << 30;

impl Execution<'_> {
    /// Finds the size of a query, and checks it against the limit.
    pub(super) async fn estimate_extent(
        &self,
        tenants: &[PieceTenant],
        expr: &Expr,
        range: Range,
        has_shards: bool,
    ) -> Result<Extent, ReadError> {
        let mut any_of: Vec<Selector> = Vec::new();
        for scan in scans(expr) {
            let selector = Selector { matchers: scan.matchers.to_vec() };
            if !any_of.contains(&selector) {
                any_of.push(selector);
            }
        }
        let bytes = self.estimate_bytes(tenants, any_of, range).await?;
        let limit = self.limits.query_bytes;
        if limit > 0 && bytes > limit {
            let (requested, limit) = (ByteSize::bytes(bytes), ByteSize::bytes(limit));
            return Err(LimitError::QueryBytes { requested, limit }.into());
        }
        let is_old_enough = range.1 <= self.request.now.minus(self.limits.min_sharding_lookback);
        let allows_shards = self.frontend.config.query_range.parallelise_shardable_queries && is_old_enough;
        Ok(Extent { bytes, piece_bytes: self.limits.shard_bytes, has_shards: has_shards && allows_shards })
    }

    async fn estimate_bytes(
        &self,
        tenants: &[PieceTenant],
        any_of: Vec<Selector>,
        range: Range,
    ) -> Result<u64, ReadError> {
        let (sizes, limits) = (&self.frontend.sizes, &self.limits);
        let key = sizes.key(tenants, &any_of);
        // A remembered size may split a query, but limits need the current one.
        if let Some(bytes) = sizes.get(key, range, self.started)
            && limits.query_bytes == 0
            && (limits.piece_bytes == 0 || bytes.saturating_add(MAX_GROWTH) <= limits.piece_bytes)
        {
            return Ok(bytes);
        }
        let template = self.piece_template(tenants.to_vec(), 0);
        let mut pieces = self.new_pieces();
        pieces.push(build_piece(&template, Question::Estimate { any_of }, range, None))?;
        let results = self.run_pieces(pieces, Sharing::Shared(None)).await?;
        let bytes = results.iter().fold(0, |sum: u64, piece| sum.saturating_add(piece.stats.bytes));
        sizes.insert(key, range, bytes, self.started);
        Ok(bytes)
    }

    /// Checks the size of each piece against the limit for one querier.
    pub(super) fn check_pieces(&self, extent: &Extent, pieces: usize, shards: u32) -> Result<(), LimitError> {
        let limit = self.limits.piece_bytes;
        let bytes = extent.bytes.div_ceil(pieces.max(1) as u64 * u64::from(shards.max(1)));
        if limit == 0 || bytes <= limit {
            return Ok(());
        }
        let (requested, limit) = (ByteSize::bytes(bytes), ByteSize::bytes(limit));
        if !extent.has_shards {
            Err(LimitError::UnshardableBytes { requested, limit })
        } else if shards > 1 {
            Err(LimitError::ShardBytes { requested, limit })
        } else {
            Err(LimitError::PieceBytes { requested, limit })
        }
    }
}
