//! Runs the scans of an SQL statement. A scan reads on only when the engine asks for its next block.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use larch_api::{Bounds, SqlRequest, hide_alert_history};
use larch_engine::{parse_filter, table_selection};
use larch_logql::{BudgetError, EvalError, Expr, LogExpr, QueryBudget};
use larch_proto::sql::{Block, PIECE_TOO_LARGE, Scan, TableBatch, TableQuestion, TimeOrder};
use larch_proto::{AccessPolicy, Question, Selector};
use larch_types::{Span, Timestamp};

use super::Execution;
use super::slices::{Slice, Slices};
use crate::check::check_query;
use crate::compute::paying_tenant;
use crate::engines::SqlError;
use crate::error::ReadError;
use crate::join::sum_statistics;
use crate::limits::LimitError;
use crate::plan::{PieceTemplate, build_piece, list_shards};
use crate::run::{PieceResult, Sharing};
use crate::split::{Extent, split_evenly};
use crate::tenants::TenantSelection;

/// An ordered scan reads this much in its first piece, whatever its length. It is about 50 chunks.
const SMALL_SCAN_BYTES: u64 = 32 << 20;

/// If the engine wants more rows than the limit, it has dropped some. The next piece gets this many times as many.
const LIMIT_GROWTH: u32 = 8;

/// How far an upper bound without a lower one reaches beyond now. The clocks of senders are rarely further ahead.
const MAX_AHEAD: Span = Span::from_secs(3600);

/// A scan that was checked against the limits.
pub(in crate::http) struct TableScan {
    /// `None` if it has no rows.
    pub(in crate::http) bounds: Option<Bounds>,
    /// The size that was estimated for it, if any.
    pub(super) bytes: u64,
    pub(super) question: TableQuestion,
    pub(super) names: Vec<String>,
    pub(super) selection: LogExpr,
    pub(super) template: PieceTemplate,
    /// The columns that rows had. `None` until a piece was read.
    pub(super) found: Option<BTreeSet<u32>>,
    slices: Slices,
    /// The results of the last wave, and their memory.
    ready: VecDeque<Vec<TableBatch>>,
    memory: Option<Arc<QueryBudget>>,
}

impl Execution<'_> {
    /// Checks the scans of a statement, each by itself and their size together.
    pub(in crate::http) async fn open_scans(
        &self,
        scans: Vec<Scan>,
        request: &SqlRequest,
    ) -> Result<Vec<TableScan>, ReadError> {
        let mut open = Vec::new();
        for scan in scans {
            open.push(self.open_scan(scan, request).await?);
            self.check_bytes(open.iter().map(|scan: &TableScan| scan.bytes).sum())?;
        }
        Ok(open)
    }

    pub(in crate::http) async fn read_block(&mut self, scan: &mut TableScan) -> Result<Block, ReadError> {
        while scan.ready.is_empty() && !scan.slices.pending.is_empty() {
            scan.memory = None;
            self.check_bytes(self.record.usage.scanned.load(Ordering::Relaxed))?;
            let wave = scan.slices.next_wave();
            let memory = self.frontend.new_budget(paying_tenant(&self.request.access.tenants));
            match self.run_wave(scan, &wave, &memory).await {
                Ok(results) => {
                    self.add_statistics(&results);
                    scan.take_results(&wave, results);
                    scan.memory = Some(memory);
                }
                Err(error) if is_too_large(&error) && scan.slices.shrink(&wave) => {}
                Err(ReadError::Piece(error)) if error.text() == PIECE_TOO_LARGE => {
                    return Err(SqlError::DenseRows.into());
                }
                Err(error) => return Err(error),
            }
        }
        let batches = scan.ready.pop_front().unwrap_or_default();
        if scan.ready.is_empty() {
            scan.memory = None;
        }
        Ok(Block { batches, is_last: scan.ready.is_empty() && scan.slices.pending.is_empty() })
    }

    async fn open_scan(&self, scan: Scan, request: &SqlRequest) -> Result<TableScan, ReadError> {
        let bounds = self.clamp(self.scan_bounds(&scan, request))?.filter(|bounds| bounds.start < bounds.end);
        let mut question = scan.question.ok_or(SqlError::Protocol("a scan has no question"))?;
        let filter = Expr::Log(parse_filter(&question.filter)?);
        let TenantSelection { tenants, query, .. } = self.select_tenants(filter, &question.filter)?;
        question.filter = query;
        let selection = table_selection(&question, &parse_filter(&question.filter)?);
        let expr = Expr::Log(selection.clone());
        check_query(&expr, &question.filter, &self.limits, &self.request.tags)?;
        let bounds = bounds.filter(|_| !tenants.is_empty());
        let mut bytes = 0;
        let mut slices = Slices::default();
        if let Some(Bounds { start, end }) = bounds {
            // Without conditions, the first rows are probably the result.
            let is_short =
                question.limit > 0 && question.conditions.is_empty() && selection.pipeline.is_empty();
            let has_shards = question.grouping.is_some();
            let extent = match is_short {
                true => None,
                false => Some(self.estimate_extent(&tenants, &expr, (start, end), has_shards).await?),
            };
            bytes = extent.map_or(0, |extent| extent.bytes);
            slices = self.first_slices(question.order(), Bounds { start, end }, extent)?;
        }
        let template = self.piece_template(tenants, 0);
        let names = scan.names;
        let (found, ready, memory) = Default::default();
        Ok(TableScan { bounds, bytes, question, names, selection, template, found, slices, ready, memory })
    }

    /// Without bounds, a scan reads as much as it may, up to now.
    fn scan_bounds(&self, scan: &Scan, request: &SqlRequest) -> Bounds {
        let now = Timestamp::from_nanos(request.statement.now_ns).plus(Span::from_nanos(1));
        let end = scan.end_ns.map(Timestamp::from_nanos).into_iter().chain(request.end).min().unwrap_or(now);
        match scan.start_ns.map(Timestamp::from_nanos).max(request.start) {
            Some(start) => Bounds { start: start.max(Timestamp::EPOCH).min(end), end },
            None if self.limits.length.is_zero() => Bounds { start: Timestamp::EPOCH.min(end), end },
            None => {
                let end = end.min(now.plus(MAX_AHEAD.min(Span::from_nanos(self.limits.length.nanos() / 2))));
                Bounds { start: end.minus(self.limits.length), end }
            }
        }
    }

    fn first_slices(
        &self,
        order: TimeOrder,
        bounds: Bounds,
        extent: Option<Extent>,
    ) -> Result<Slices, LimitError> {
        let range = (bounds.start, bounds.end);
        let whole = bounds.length();
        let interval = self.limits.split_interval;
        let max_width = self.limits.parallelism as usize;
        let is_backward = order == TimeOrder::NewestFirst;
        let pending = [Slice { range, shard: None }].into();
        let mut slices =
            Slices { pending, is_backward, length: whole, max_length: whole, width: 1, max_width };
        let Some(extent) = extent else {
            return Ok(Slices { length: if interval.is_zero() { whole } else { interval }, ..slices });
        };
        let length = Extent { has_shards: false, ..extent }.piece_length(whole, interval);
        let ranges = split_evenly(range, length);
        let shards = extent.shards(ranges.len());
        self.check_pieces(&extent, ranges.len(), shards)?;
        if order == TimeOrder::Unspecified {
            let of_range = |range| list_shards(shards).into_iter().map(move |shard| Slice { range, shard });
            slices.pending = ranges.into_iter().flat_map(of_range).collect();
            slices.width = max_width;
        } else if extent.bytes > SMALL_SCAN_BYTES && !interval.is_zero() {
            slices.length = interval;
            slices.max_length = if length.is_zero() { whole } else { length };
        }
        Ok(slices)
    }

    async fn run_wave(
        &self,
        scan: &TableScan,
        wave: &[Slice],
        memory: &Arc<QueryBudget>,
    ) -> Result<Vec<PieceResult>, ReadError> {
        let mut pieces = self.new_pieces();
        for Slice { range, shard } in wave {
            pieces.push(build_piece(
                &scan.template,
                Question::Table(scan.question.clone()),
                *range,
                *shard,
            ))?;
        }
        // Rows would evict everything else from the cache, and a filter may read the clock.
        let sharing = match scan.question.grouping.is_some() && scan.question.filter.is_empty() {
            true => Sharing::Shared(
                self.cache_policy(self.frontend.caches.results.as_ref(), self.limits.freshness),
            ),
            false => Sharing::Private,
        };
        self.run_pieces_within(pieces, sharing, memory).await
    }

    fn add_statistics(&mut self, results: &[PieceResult]) {
        let (more, warnings) = sum_statistics(results);
        let total = &mut self.record.statistics;
        total.cost = total.cost.plus(&more.cost);
        total.queue += more.queue;
        total.splits += results.len() as u64;
        total.results_asked += more.results_asked;
        total.results_found += more.results_found;
        total.results_bytes += more.results_bytes;
        for warning in warnings {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }
}

impl TableScan {
    /// Only for rules, which may read all other streams. A matcher in the selector would satisfy `required_labels`.
    pub(in crate::http) fn hide_alert_history(&mut self) {
        let mut others = Selector::default();
        hide_alert_history(&mut others.matchers);
        for tenant in &mut self.template.tenants {
            tenant.policy = AccessPolicy::AnyOf(vec![others.clone()]);
        }
    }

    fn take_results(&mut self, wave: &[Slice], results: Vec<PieceResult>) {
        self.slices.adapt(&results.iter().map(|result| result.bytes).collect::<Vec<_>>());
        for (number, (slice, result)) in wave.iter().zip(results).enumerate() {
            let batches = result.tables;
            self.found.get_or_insert_default().extend(batches.iter().flat_map(|batch| &batch.found));
            let cutoff = batches.iter().find_map(|batch| batch.cutoff_ns);
            self.ready.extend(
                Some(batches).filter(|batches| batches.iter().any(|batch| !batch.times_ns.is_empty())),
            );
            if let Some(cutoff) = cutoff {
                self.slices.resume(*slice, Timestamp::from_nanos(cutoff), &wave[number + 1..]);
                self.question.limit = self.question.limit.saturating_mul(LIMIT_GROWTH);
                return;
            }
        }
    }
}

/// Whether smaller pieces may succeed.
fn is_too_large(error: &ReadError) -> bool {
    match error {
        ReadError::Piece(error) => {
            error.text() == PIECE_TOO_LARGE || BudgetError::is_over_limit(error.text())
        }
        ReadError::Evaluation(EvalError::Budget(error)) => *error != BudgetError::Stopped,
        _ => false,
    }
}
