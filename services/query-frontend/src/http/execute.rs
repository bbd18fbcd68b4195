//! Runs a parsed request: applies limits, splits the query into pieces, runs them and sums statistics.

mod estimate;
mod explain;
mod logs;
mod metadata;
mod metric;
mod names;
mod pieces;
mod slices;
mod table;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use larch_api::{Bounds, ExplainedPiece, Statistics, explains};
use larch_logql::{Expr, Memory, QueryBudget};
use larch_proto::PieceTenant;
use larch_rpc::Deadline;
use larch_types::{Monotonic, Span};
use parking_lot::Mutex;

use explain::{describe_piece, explain_result};
pub(super) use logs::LogParams;
pub(super) use metadata::StreamSelection;
pub(super) use metric::MetricQuery;
use pieces::PieceList;
pub(super) use table::TableScan;

use super::request::ReadRequest;
use crate::check::{check_length, within_lookback};
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::limits::{LimitError, ReadLimits};
use crate::observe::{Client, QueryRecord, QueryUsage};
use crate::plan::PieceTemplate;
use crate::queue::Owner;
use crate::run::{CachePolicy, Job, PieceResult, ResultCache, Sharing};
use crate::tenants::{TenantSelection, select_tenants};

/// An explanation repeats each piece in the statistics, in the record of the query and in the response.
const EXPLAINED_COPIES: u64 = 3;

/// A running request.
pub(super) struct Execution<'a> {
    pub(super) frontend: &'a Frontend,
    pub(super) request: &'a ReadRequest,
    pub(super) limits: ReadLimits,
    pub(super) record: QueryRecord,
    /// Of an SQL statement, which has many results.
    pub(super) warnings: Vec<String>,
    started: Monotonic,
    /// Deadline for all pieces of the request.
    deadline: Deadline,
    owner: Owner,
    /// Pieces and how they were run, if the request asks for an explanation.
    explained: Option<Mutex<Vec<ExplainedPiece>>>,
}

/// Merged results of a query, and its cost.
#[derive(Default)]
pub(super) struct QueryResult {
    pub(super) results: Vec<PieceResult>,
    pub(super) statistics: Statistics,
    pub(super) warnings: Vec<String>,
}

impl<'a> Execution<'a> {
    /// `op` names the endpoint in logs and metrics.
    pub(super) fn begin(frontend: &'a Frontend, request: &'a ReadRequest, op: &'static str) -> Self {
        let client = Client {
            user: request.user.clone(),
            tags: request.tags.clone(),
            headers: request.logged_headers.clone(),
        };
        let usage = QueryUsage::new(request.access.tenants.as_slice(), request.credential_name.clone());
        let mut limits = frontend.limits_of(&request.access.tenants);
        if let Some(own) = &request.header_limits {
            limits.tighten(own);
        }
        Self {
            deadline: Deadline::after(limits.timeout.to_std()),
            owner: Owner { name: Arc::from(request.user.as_str()), share: limits.workers },
            frontend,
            request,
            limits,
            record: QueryRecord::start(&frontend.observer, op, client, usage),
            warnings: Vec::new(),
            started: frontend.env.clock.monotonic(),
            explained: explains(&request.form).then(Mutex::default),
        }
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline.time_left()
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.frontend.env.clock.monotonic().since(self.started)
    }

    /// The statistics for the response. Logs and metrics get all of them.
    pub(super) fn shown_statistics(&self) -> Cow<'_, Statistics> {
        let all = &self.record.statistics;
        if self.request.access.is_restricted() { Cow::Owned(all.without_scans()) } else { Cow::Borrowed(all) }
    }

    /// Selects the tenants of a query, which then pay for it. `text` is the text of `expr`.
    pub(super) fn select_tenants(&self, expr: Expr, text: &str) -> Result<TenantSelection, ReadError> {
        let selection = select_tenants(&self.request.access, expr, text)?;
        self.record.usage.select(&selection.tenants, &selection.expr);
        Ok(selection)
    }

    /// Returns the part of the range within the lookback limit, or `None` if the answer is empty.
    pub(super) fn clamp(&self, bounds: Bounds) -> Result<Option<Bounds>, LimitError> {
        let Some(bounds) = within_lookback(bounds, self.request.now, self.limits.lookback) else {
            return Ok(None);
        };
        check_length(bounds, self.limits.length)?;
        Ok(Some(bounds))
    }

    pub(super) fn check_enabled(&self) -> Result<(), LimitError> {
        if self.limits.parallelism == 0 { Err(LimitError::Disabled) } else { Ok(()) }
    }

    /// Allows caching for ranges that are old enough. Newer rows are still in ingesters and may change.
    pub(super) fn cache_policy(
        &self,
        cache: Option<&Arc<ResultCache>>,
        freshness: Span,
    ) -> Option<CachePolicy> {
        let cache = cache.filter(|_| !self.request.no_cache)?;
        Some(CachePolicy { cache: Arc::clone(cache), until: self.request.now.minus(freshness) })
    }

    pub(super) fn piece_template(&self, tenants: Vec<PieceTenant>, max_series: u32) -> PieceTemplate {
        PieceTemplate {
            tenants,
            request: self.request.id.clone(),
            trace: self.request.trace,
            query_tags: self.request.tags.as_str().to_owned(),
            no_cache: self.request.no_cache,
            max_bytes: self.limits.piece_bytes,
            max_series: u64::from(max_series),
        }
    }

    pub(super) fn new_pieces(&self) -> PieceList {
        PieceList::new(Memory::of(&self.request.memory), self.limits.parallelism)
    }

    pub(super) async fn run_pieces(
        &self,
        list: PieceList,
        sharing: Sharing,
    ) -> Result<Vec<PieceResult>, ReadError> {
        self.run_pieces_within(list, sharing, &self.request.memory).await
    }

    /// The results count against `budget` until it is dropped.
    async fn run_pieces_within(
        &self,
        list: PieceList,
        sharing: Sharing,
        budget: &Arc<QueryBudget>,
    ) -> Result<Vec<PieceResult>, ReadError> {
        let PieceList { pieces, memory, .. } = list;
        let described: Vec<ExplainedPiece> = match &self.explained {
            Some(_) => {
                self.request.memory.take(EXPLAINED_COPIES * memory.used())?;
                pieces.iter().map(describe_piece).collect()
            }
            None => Vec::new(),
        };
        let job = Job {
            owner: self.owner.clone(),
            pieces,
            deadline: self.deadline,
            parallelism: self.limits.parallelism,
            memory: Arc::clone(budget),
            sharing,
            authority: Arc::clone(&self.request.access.authority),
            scanned: Arc::clone(&self.record.usage.scanned),
        };
        let results = self.frontend.runner.run(job).await?;
        if let Some(explained) = &self.explained {
            let pieces = described.into_iter().zip(&results);
            let pieces = pieces.map(|(piece, result)| explain_result(piece, result));
            explained.lock().extend(pieces);
        }
        Ok(results)
    }

    /// Sums the statistics of all pieces.
    pub(super) fn finish(&self, results: Vec<PieceResult>, counts: PieceCounts) -> QueryResult {
        let (mut statistics, warnings) = join::sum_statistics(&results);
        statistics.exec = self.elapsed();
        statistics.splits = counts.ranges as u64;
        statistics.shards = counts.shards as u64;
        statistics.explained = self.explained.as_ref().map(|pieces| pieces.lock().clone());
        self.frontend.observer.metrics.observe_split(counts.ranges, counts.shards);
        QueryResult { results, statistics, warnings }
    }
}

/// Number of pieces of a query.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PieceCounts {
    pub(super) ranges: usize,
    /// Pieces of all time ranges together; zero if the query was not split by stream.
    pub(super) shards: usize,
}
