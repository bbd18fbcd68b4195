//! Runs a parsed request: applies limits, splits the query into pieces, runs them and sums statistics.

mod estimate;
mod explain;
mod logs;
mod metric;
mod pieces;

use std::sync::Arc;

use larch_api::{Bounds, ExplainedPiece, Statistics, explains};
use larch_logql::Memory;
use larch_proto::{PieceTenant, Question};
use larch_rpc::Deadline;
use larch_types::{Monotonic, Span};
use parking_lot::Mutex;

use explain::{describe_piece, explain_result};
pub(super) use logs::LogQuery;
pub(super) use metric::MetricQuery;
use pieces::PieceList;

use super::request::ReadRequest;
use crate::check::{check_length, within_lookback};
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::limits::{LimitError, ReadLimits};
use crate::plan::{PieceTemplate, Range, build_piece};
use crate::queue::Owner;
use crate::run::{CachePolicy, Job, PieceResult, ResultCache, Sharing};
use crate::split::split_evenly;

/// An explanation repeats each piece in the statistics, in the record of the query and in the response.
const EXPLAINED_COPIES: u64 = 3;

/// A running request.
pub(super) struct Execution<'a> {
    pub(super) frontend: &'a Frontend,
    pub(super) request: &'a ReadRequest,
    pub(super) limits: ReadLimits,
    started: Monotonic,
    /// Deadline for all pieces of the request.
    deadline: Deadline,
    owner: Owner,
    /// Pieces and how they were run, if the request asks for an explanation.
    explained: Option<Mutex<Vec<ExplainedPiece>>>,
}

/// A query for anything but rows and samples, such as labels or volumes.
pub(super) struct MetadataQuery {
    pub(super) tenants: Vec<PieceTenant>,
    pub(super) question: Question,
    pub(super) range: Range,
    /// Zero disables the limit.
    pub(super) max_series: u32,
}

/// Merged results of a query, and its cost.
#[derive(Default)]
pub(super) struct QueryResult {
    pub(super) results: Vec<PieceResult>,
    pub(super) statistics: Statistics,
    pub(super) warnings: Vec<String>,
}

impl<'a> Execution<'a> {
    pub(super) fn begin(frontend: &'a Frontend, request: &'a ReadRequest) -> Self {
        let mut limits = frontend.limits_of(&request.tenants);
        if let Some(own) = &request.header_limits {
            limits.tighten(own);
        }
        Self {
            deadline: Deadline::after(limits.timeout.to_std()),
            owner: Owner { name: Arc::from(request.user.as_str()), share: limits.workers },
            frontend,
            request,
            limits,
            started: frontend.env.clock.monotonic(),
            explained: explains(&request.form).then(Mutex::default),
        }
    }

    /// Returns the part of the range within the lookback limit, or `None` if the answer is empty.
    pub(super) fn clamp(&self, bounds: Bounds) -> Result<Option<Bounds>, LimitError> {
        let Some(bounds) = within_lookback(bounds, self.request.now, self.limits.lookback) else {
            return Ok(None);
        };
        check_length(bounds, self.limits.length)?;
        Ok(Some(bounds))
    }

    /// Runs the query. Returns an empty result if no tenant or no time remains.
    pub(super) async fn run_metadata_query(&self, query: MetadataQuery) -> Result<QueryResult, ReadError> {
        self.check_enabled()?;
        let MetadataQuery { tenants, question, range, max_series } = query;
        if tenants.is_empty() || range.0 >= range.1 {
            return Ok(self.finish(Vec::new(), PieceCounts::default()));
        }
        let ranges = match &question {
            Question::Labels { .. } => self.metadata_ranges(range),
            _ => vec![range],
        };
        let caches = &self.frontend.caches;
        let freshness = self.limits.stats_freshness;
        let cache_policy = match &question {
            Question::Stats { .. } => self.cache_policy(caches.stats.as_ref(), freshness),
            Question::Volume { .. } => self.cache_policy(caches.volume.as_ref(), freshness),
            _ => None,
        };
        let template = self.piece_template(tenants, max_series);
        let mut pieces = self.new_pieces();
        for range in &ranges {
            pieces.push(build_piece(&template, question.clone(), *range, None))?;
        }
        let results = self.run_pieces(pieces, Sharing::Shared(cache_policy)).await?;
        Ok(self.finish(results, PieceCounts { ranges: ranges.len(), shards: 0 }))
    }

    fn check_enabled(&self) -> Result<(), LimitError> {
        if self.limits.parallelism == 0 { Err(LimitError::Disabled) } else { Ok(()) }
    }

    /// Splits the range of a label query. The recent window can have a different interval.
    fn metadata_ranges(&self, (start, end): Range) -> Vec<Range> {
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

    /// Allows caching for ranges that are old enough. Newer rows are still in ingesters and may change.
    fn cache_policy(&self, cache: Option<&Arc<ResultCache>>, freshness: Span) -> Option<CachePolicy> {
        let cache = cache.filter(|_| !self.request.no_cache)?;
        Some(CachePolicy { cache: Arc::clone(cache), until: self.request.now.minus(freshness) })
    }

    fn piece_template(&self, tenants: Vec<PieceTenant>, max_series: u32) -> PieceTemplate {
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

    fn new_pieces(&self) -> PieceList {
        PieceList::new(Memory::of(&self.request.memory), self.limits.parallelism)
    }

    async fn run_pieces(&self, list: PieceList, sharing: Sharing) -> Result<Vec<PieceResult>, ReadError> {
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
            memory: Arc::clone(&self.request.memory),
            sharing,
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
    fn finish(&self, results: Vec<PieceResult>, counts: PieceCounts) -> QueryResult {
        let (mut statistics, warnings) = join::sum_statistics(&results);
        statistics.exec = self.frontend.env.clock.monotonic().since(self.started);
        statistics.splits = counts.ranges as u64;
        statistics.shards = counts.shards as u64;
        statistics.explained = self.explained.as_ref().map(|pieces| pieces.lock().clone());
        self.frontend.observer.metrics.observe_split(counts.ranges, counts.shards);
        QueryResult { results, statistics, warnings }
    }
}

/// Number of pieces of a query.
#[derive(Debug, Clone, Copy, Default)]
struct PieceCounts {
    ranges: usize,
    /// Pieces of all time ranges together; zero if the query was not split by stream.
    shards: usize,
}
