//! Estimates how much a query reads and checks the limits for it.

use larch_logql::{Expr, Scan, scans};
use larch_proto::{NeedleGroup, PieceTenant, Question, Selector};
use larch_store::needle_groups;
use larch_types::ByteSize;

use super::Execution;
use crate::error::ReadError;
use crate::limits::LimitError;
use crate::plan::{Range, build_piece};
use crate::run::Sharing;
use crate::split::Extent;

/// A minute of pushes at 1 GB/s. If a size grows by more, queriers still stop at their limit.
const MAX_GROWTH: u64 = 60 << 30;

/// Length of the shortest IPv4 address. Shorter needles are mostly words such as `error`, which nearly all chunks have.
/// Queries that differ only in such words share their estimate.
const MIN_RARE_NEEDLE: usize = 7;

impl Execution<'_> {
    /// Finds the size of a query, and checks it against the limit.
    pub(in crate::http) async fn estimate_extent(
        &self,
        tenants: &[PieceTenant],
        expr: &Expr,
        range: Range,
        has_shards: bool,
    ) -> Result<Extent, ReadError> {
        let mut any_of: Vec<Selector> = Vec::new();
        let scans = scans(expr);
        for scan in &scans {
            let selector = Selector { matchers: scan.matchers.to_vec() };
            if !any_of.contains(&selector) {
                any_of.push(selector);
            }
        }
        // Hidden streams can put a needle into a chunk. The size would then decide on limits and pieces, which the caller sees.
        let needles = if self.request.access.is_restricted() { Vec::new() } else { rare_needles(&scans) };
        let bytes = self.estimate_bytes(tenants, any_of, needles, range).await?;
        self.check_bytes(bytes)?;
        let is_old_enough = range.1 <= self.request.now.minus(self.limits.min_sharding_lookback);
        let allows_shards = self.frontend.config.query_range.parallelise_shardable_queries && is_old_enough;
        Ok(Extent { bytes, piece_bytes: self.limits.shard_bytes, has_shards: has_shards && allows_shards })
    }

    pub(super) async fn estimate_bytes(
        &self,
        tenants: &[PieceTenant],
        any_of: Vec<Selector>,
        needles: Vec<NeedleGroup>,
        range: Range,
    ) -> Result<u64, ReadError> {
        let sizes = &self.frontend.sizes;
        let limits = &self.limits;
        let key = sizes.key(tenants, &any_of, &needles);
        // A remembered size may split a query, but limits need the current one.
        if let Some(bytes) = sizes.get(key, range, self.started)
            && limits.query_bytes == 0
            && (limits.piece_bytes == 0 || bytes.saturating_add(MAX_GROWTH) <= limits.piece_bytes)
        {
            return Ok(bytes);
        }
        let template = self.piece_template(tenants.to_vec(), 0);
        let mut pieces = self.new_pieces();
        pieces.push(build_piece(&template, Question::Estimate { any_of, needles }, range, None))?;
        let results = self.run_pieces(pieces, Sharing::Shared(None)).await?;
        let bytes = results.iter().fold(0, |sum: u64, piece| sum.saturating_add(piece.stats.bytes));
        sizes.insert(key, range, bytes, self.started);
        Ok(bytes)
    }

    /// Checks the size of a whole query.
    pub(super) fn check_bytes(&self, bytes: u64) -> Result<(), LimitError> {
        let limit = self.limits.query_bytes;
        if limit > 0 && bytes > limit {
            return Err(LimitError::QueryBytes {
                requested: ByteSize::bytes(bytes),
                limit: ByteSize::bytes(limit),
            });
        }
        Ok(())
    }

    /// Checks the size of each piece against the limit for one querier.
    pub(in crate::http) fn check_pieces(
        &self,
        extent: &Extent,
        pieces: usize,
        shards: u32,
    ) -> Result<(), LimitError> {
        let limit = self.limits.piece_bytes;
        let bytes = extent.bytes.div_ceil(pieces.max(1) as u64 * u64::from(shards.max(1)));
        if limit == 0 || bytes <= limit {
            return Ok(());
        }
        let requested = ByteSize::bytes(bytes);
        let limit = ByteSize::bytes(limit);
        if !extent.has_shards {
            Err(LimitError::UnshardableBytes { requested, limit })
        } else if shards > 1 {
            Err(LimitError::ShardBytes { requested, limit })
        } else {
            Err(LimitError::PieceBytes { requested, limit })
        }
    }
}

/// Needles that may rule out most chunks, if all reads have the same. A search for an id then runs as one piece.
pub(super) fn rare_needles(scans: &[Scan<'_>]) -> Vec<NeedleGroup> {
    let Some((first, others)) = scans.split_first() else { return Vec::new() };
    if others.iter().any(|scan| scan.needles != first.needles || scan.label_needles != first.label_needles) {
        return Vec::new();
    }
    let mut groups = needle_groups(&first.needles, &first.label_needles);
    groups.retain(|group| group.lengths().iter().all(|len| *len >= MIN_RARE_NEEDLE));
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_needles_of_all_reads_count() {
        for (query, want) in [
            (r#"{a="1"} |= "error" | trace_id="4bf92f3577b34da6""#, 1),
            (r#"{a="1"} |= "10.2.3.4" or "error""#, 0),
            (r#"rate({a="1"} |= "10.2.3.4" [1m]) / rate({a="2"} |= "10.2.3.4" [1m])"#, 1),
            (r#"rate({a="1"} |= "10.2.3.4" [1m]) / rate({a="1"}[1m])"#, 0),
        ] {
            let expr = larch_logql::parse(query).unwrap();
            assert_eq!(rare_needles(&scans(&expr)).len(), want, "{query}");
        }
    }
}
