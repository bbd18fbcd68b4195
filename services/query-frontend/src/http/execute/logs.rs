//! Runs log queries range by range until there are enough rows.

use larch_api::Bounds;
use larch_logql::{Expr, reads_clock, scans};
use larch_proto::{Direction, Page, PageQuestion, Piece, PieceTenant, Question};
use larch_types::{Span, Timestamp};

use super::estimate::rare_needles;
use super::{Execution, PieceCounts, QueryResult};
use crate::check::{check_query, query_type_of};
use crate::error::ReadError;
use crate::join::merge_rows;
use crate::limits::LimitError;
use crate::observe::QueryType;
use crate::plan::{PieceTemplate, Range, build_piece, list_shards};
use crate::run::{PieceResult, Sharing};
use crate::split::{Extent, split_growing};
use crate::tenants::TenantSelection;

/// Parameters of a log query.
pub(in crate::http) struct LogParams {
    pub(in crate::http) bounds: Bounds,
    pub(in crate::http) limit: u32,
    pub(in crate::http) direction: Direction,
    /// Minimum time between returned rows; zero returns all.
    pub(in crate::http) interval: Span,
    /// Asks for the places of the rows. The caller sorts the results by them.
    pub(in crate::http) page: Option<Page>,
}

impl LogParams {
    pub(in crate::http) const fn new(bounds: Bounds, limit: u32, direction: Direction) -> Self {
        Self { bounds, limit, direction, interval: Span::ZERO, page: None }
    }
}

/// Needles count as rare if they leave less than this share of a piece: about 50 chunks by default.
const RARE_SHARE: u64 = 16;

/// A log query for the selected tenants.
struct LogQuery {
    tenants: Vec<PieceTenant>,
    /// Without matchers on the tenant, as in `text`.
    expr: Expr,
    text: String,
    range: Range,
    direction: Direction,
    limit: u32,
    interval: Span,
    page: Option<Page>,
}

impl Execution<'_> {
    /// Checks the limits on the text of a query and on the number of its rows.
    pub(in crate::http) fn check_log_query(
        &self,
        expr: &Expr,
        text: &str,
        requested: u32,
    ) -> Result<(), LimitError> {
        let limit = self.limits.entries;
        if limit > 0 && requested > limit {
            return Err(LimitError::Entries { requested, limit });
        }
        check_query(expr, text, &self.limits, &self.request.tags)
    }

    /// Returns rows in the order of the answer, at most `limit`. The shards of a page are not merged.
    pub(in crate::http) async fn run_log_query(
        &self,
        expr: Expr,
        text: &str,
        params: LogParams,
    ) -> Result<QueryResult, ReadError> {
        let LogParams { bounds, limit, direction, interval, page } = params;
        let Some(Bounds { start, end }) = self.clamp(bounds)? else { return Ok(QueryResult::default()) };
        let TenantSelection { tenants, expr, query: text } = self.select_tenants(expr, text)?;
        let range = page.unwrap_or_default().narrow((start, end), direction);
        let query = LogQuery { tenants, expr, text, range, direction, limit, interval, page };
        self.check_enabled()?;
        if query.tenants.is_empty() || query.range.0 >= query.range.1 {
            return Ok(self.finish(Vec::new(), PieceCounts::default()));
        }
        let (ranges, extent) = self.split_log_query(&query).await?;
        let template = self.piece_template(query.tenants.clone(), 0);
        let mut missing = query.limit;
        let mut last_shown = None;
        let mut all = Vec::new();
        let mut counts = PieceCounts::default();
        for (number, range) in ranges.iter().enumerate() {
            let Some(range) = skip_interval(*range, last_shown, &query) else { continue };
            // The interval applies to rows of all streams, so shards cannot apply it separately.
            let shards = if query.interval.is_zero() { count_shards(&extent, &query, range) } else { 1 };
            let mut pieces = self.new_pieces();
            for piece in build_log_pieces(&template, &query, range, missing, shards) {
                pieces.push(piece)?;
            }
            let is_sharded = shards > 1;
            counts.ranges = number + 1;
            counts.shards += if is_sharded { shards as usize } else { 0 };
            let mut results = self.run_pieces(pieces, self.log_sharing(&query)).await?;
            if is_sharded && page.is_none() {
                merge_rows(&mut results, query.direction, missing, query.tenants.len() > 1)?;
            }
            missing = missing.saturating_sub(count_rows(&results));
            last_shown = last_timestamp(&results).or(last_shown);
            all.extend(results);
            if missing == 0 {
                break;
            }
        }
        Ok(self.finish(all, counts))
    }

    /// Splits the range. Without a filter, the first rows are the result, so no estimate is needed.
    async fn split_log_query(&self, query: &LogQuery) -> Result<(Vec<Range>, Option<Extent>), ReadError> {
        let interval = self.limits.split_interval;
        if query_type_of(&query.expr) != QueryType::Filter {
            return Ok((split_growing(query.range, interval, query.direction, None), None));
        }
        let extent = self.estimate_extent(&query.tenants, &query.expr, query.range, true).await?;
        // If needles leave much, the first range probably has enough rows, and the others are not even planned.
        let share = if rare_needles(&scans(&query.expr)).is_empty() { 1 } else { RARE_SHARE };
        if extent.bytes <= self.limits.shard_bytes / share {
            self.check_pieces(&extent, 1, 1)?;
            return Ok((vec![query.range], Some(extent)));
        }
        let pieces = extent.bytes.div_ceil(extent.range_bytes());
        let whole = query.range.1.since(query.range.0).nanos();
        let max_length = Span::from_nanos(whole / i64::try_from(pieces).unwrap_or(i64::MAX).max(1));
        let ranges = split_growing(query.range, interval, query.direction, Some(max_length));
        self.check_pieces(&extent, ranges.len(), extent.shards(ranges.len()))?;
        Ok((ranges, Some(extent)))
    }

    fn log_sharing(&self, query: &LogQuery) -> Sharing {
        // A page is rarely read twice, and an export would evict everything else from the cache.
        if query.page.is_some() || reads_clock(&query.expr) {
            return Sharing::Private;
        }
        let cache = self.frontend.caches.results.as_ref();
        Sharing::Shared(self.cache_policy(cache, self.limits.freshness))
    }
}

/// Builds one piece for each shard of a time range.
fn build_log_pieces(
    template: &PieceTemplate,
    query: &LogQuery,
    range: Range,
    limit: u32,
    shards: u32,
) -> impl Iterator<Item = Piece> {
    let LogQuery { direction, interval, page, .. } = *query;
    let query = query.text.clone();
    let limit = u64::from(limit);
    let question = match page {
        Some(page) => Question::Page(PageQuestion { query, direction, limit, page }),
        None => Question::Logs { query, direction, limit, interval },
    };
    let shards = match page.and_then(|page| page.shard()) {
        Some(own) => vec![Some(own)],
        None => list_shards(shards),
    };
    shards.into_iter().map(move |shard| build_piece(template, question.clone(), range, shard))
}

/// Returns the number of shards for one range, assuming that the bytes are spread evenly over time.
fn count_shards(extent: &Option<Extent>, query: &LogQuery, range: Range) -> u32 {
    let Some(extent) = extent else { return 1 };
    let nanos = |(start, end): Range| u128::from(end.since(start).nanos().unsigned_abs());
    let bytes = u128::from(extent.bytes) * nanos(range) / nanos(query.range).max(1);
    Extent { bytes: u64::try_from(bytes).unwrap_or(u64::MAX), ..*extent }.shards(1)
}

/// Returns the part of a range that is at least the interval away from the last returned row.
fn skip_interval((start, end): Range, last_shown: Option<Timestamp>, query: &LogQuery) -> Option<Range> {
    let (start, end) = match last_shown.filter(|_| !query.interval.is_zero()) {
        None => (start, end),
        Some(last) if query.direction == Direction::Forward => (start.max(last.plus(query.interval)), end),
        // The end of a range is exclusive.
        Some(last) => (start, end.min(last.minus(query.interval).plus(Span::from_nanos(1)))),
    };
    (start < end).then_some((start, end))
}

/// Returns the timestamp of the last row in the order of the answer.
fn last_timestamp(results: &[PieceResult]) -> Option<Timestamp> {
    let batches = results.iter().flat_map(|piece| &piece.entries);
    batches.filter_map(|batch| batch.entries.last()).next_back().map(|entry| entry.timestamp)
}

fn count_rows(results: &[PieceResult]) -> u32 {
    let batches = results.iter().flat_map(|piece| &piece.entries);
    let rows: usize = batches.map(|batch| batch.entries.len()).sum();
    u32::try_from(rows).unwrap_or(u32::MAX)
}
