//! Runs metric queries: splits them by time and stream, runs all pieces in parallel and merges the results.

use std::sync::Arc;

use larch_logql::{
    EvalLimits, Expr, MetricAnswer, MetricEvaluation, MetricExpr, QueryBudget, SplitQuery, Steps, StopFlag,
    VectorOp, reach, reads_clock, split_metric,
};
use larch_proto::{PieceTenant, Question};
use larch_types::{ByteSize, Span};

use super::{Execution, PieceCounts, PieceList, QueryResult};
use crate::compute::{compute, paying_tenant};
use crate::error::ReadError;
use crate::frontend::MERGE_MEMORY;
use crate::join::{self, SampleOrigin};
use crate::plan::{PieceTemplate, Range, build_piece, list_shards, row_range};
use crate::run::Sharing;
use crate::split::{Extent, split_instants};

/// A metric query for the selected tenants.
pub(in crate::http) struct MetricQuery {
    pub(in crate::http) tenants: Vec<PieceTenant>,
    /// Without matchers on the tenant, as in `text`.
    pub(in crate::http) expr: MetricExpr,
    pub(in crate::http) text: String,
    pub(in crate::http) steps: Steps,
    /// Zero for an instant query.
    pub(in crate::http) step: Span,
    /// Zero disables the limit.
    pub(in crate::http) max_series: u32,
}

/// Maximum number of time ranges if the query is split at every interval for the cache.
const MAX_RANGES: i64 = 1000;

/// How a metric query is split.
#[derive(Debug, Clone)]
struct SplitPlan {
    /// First and last instant of each time range.
    times: Vec<Range>,
    shards: u32,
    /// Length of each part of a range such as `[1d]`, if instant queries are split.
    window: Option<Span>,
}

/// Pieces of a metric query.
struct MetricPieces {
    pieces: PieceList,
    /// Origin of the samples of each piece, in the same order.
    origins: Vec<SampleOrigin>,
}

/// An expression that pieces evaluate.
struct Part<'q> {
    /// Index of its subquery in the split query.
    subquery: usize,
    expr: &'q MetricExpr,
    text: &'q str,
    /// Number of stream shards.
    shards: u32,
}

impl Execution<'_> {
    pub(in crate::http) async fn run_metric_query(
        &self,
        query: MetricQuery,
    ) -> Result<(MetricAnswer, QueryResult), ReadError> {
        self.check_enabled()?;
        let Some(rows) = row_range(&query.expr, query.steps.start(), query.steps.end()) else {
            return Ok((self.evaluate_without_rows(query).await?, QueryResult::default()));
        };
        let has_empty_windows = reach(&query.expr).is_some_and(|reach| reach.longest_range.is_zero());
        if query.tenants.is_empty() || has_empty_windows {
            let result = self.finish(Vec::new(), PieceCounts::default());
            return Ok((self.evaluate_without_rows(query).await?, result));
        }
        let expr = Expr::Metric(query.expr.clone());
        let has_shards = split_metric(&query.expr, None).is_some();
        let extent = self.estimate_extent(&query.tenants, &expr, rows, has_shards).await?;
        let plan = self.plan_split(&query, &extent);
        let MetricPieces { pieces, origins } = {
            let split = split_of(&query.expr, &plan);
            self.check_pieces(&extent, count_ranges(&plan, split.as_ref()), plan.shards)?;
            self.build_metric_pieces(&query, &plan, split.as_ref())?
        };
        let shards = if plan.shards > 1 { origins.len() } else { 0 };
        let counts = PieceCounts { ranges: plan.times.len(), shards };
        let caches = &self.frontend.caches;
        let cache = if query.steps.is_instant() { &caches.instant } else { &caches.results };
        let sharing = match reads_clock(&expr) {
            true => Sharing::Private,
            false => Sharing::Shared(self.cache_policy(cache.as_ref(), self.limits.freshness)),
        };
        let results = self.run_pieces(pieces, sharing).await?;
        let mut result = self.finish(results, counts);
        let answer = self.merge_samples(query, &plan, origins, &mut result).await?;
        Ok((answer, result))
    }

    fn plan_split(&self, query: &MetricQuery, extent: &Extent) -> SplitPlan {
        let first = query.steps.start();
        let last = query.steps.end();
        let longest = reach(&query.expr).map_or(Span::ZERO, |reach| reach.longest_range);
        if query.steps.is_instant() {
            let interval = self.limits.instant_interval;
            let window = extent.piece_length(longest, interval);
            let window = (window > Span::ZERO).then_some(window);
            let split = window.and_then(|window| split_metric(&query.expr, Some(window)));
            let parts = split.map_or(1, |split| {
                split.subqueries.iter().map(|subquery| subquery.parts.len()).max().unwrap_or(1)
            });
            return SplitPlan { times: vec![(first, last)], shards: extent.shards(parts), window };
        }
        let interval = self.limits.split_interval;
        let is_cached = self.frontend.caches.results.is_some() && !self.request.no_cache;
        // Splitting at every interval lets queries for other ranges reuse cached results.
        let length = if is_cached {
            interval
        } else {
            extent.range_query_length(last.since(first), interval, longest)
        };
        // Pieces shorter than the window of the query would read every row several times.
        let shortest = longest.max(Span::from_nanos(last.since(first).nanos() / MAX_RANGES));
        let length = if length.is_zero() { length } else { round_up(interval, length.max(shortest)) };
        let times = split_instants(first, last, query.step, length);
        SplitPlan { shards: extent.shards(times.len()), times, window: None }
    }

    fn build_metric_pieces(
        &self,
        query: &MetricQuery,
        plan: &SplitPlan,
        split: Option<&SplitQuery<'_>>,
    ) -> Result<MetricPieces, ReadError> {
        // With several subqueries, the limit applies only after they are combined.
        let has_one_subquery = split.is_none_or(SplitQuery::is_one_subquery);
        let template =
            self.piece_template(query.tenants.clone(), if has_one_subquery { query.max_series } else { 0 });
        let mut out = MetricPieces { pieces: self.new_pieces(), origins: Vec::new() };
        for times in &plan.times {
            let Some(split) = split else {
                let part = Part { subquery: 0, expr: &query.expr, text: &query.text, shards: 1 };
                out.add(&template, part, *times, query.step)?;
                continue;
            };
            for (number, subquery) in split.subqueries.iter().enumerate() {
                let shards = if subquery.merge.is_some() { plan.shards } else { 1 };
                for expr in &subquery.parts {
                    let part = Part { subquery: number, expr, text: &expr.to_string(), shards };
                    out.add(&template, part, *times, query.step)?;
                }
            }
        }
        Ok(out)
    }

    async fn merge_samples(
        &self,
        query: MetricQuery,
        plan: &SplitPlan,
        origins: Vec<SampleOrigin>,
        result: &mut QueryResult,
    ) -> Result<MetricAnswer, ReadError> {
        let mut results = std::mem::take(&mut result.results);
        let step = query.step;
        if split_of(&query.expr, plan).is_none() {
            return Ok(if query.steps.is_instant() {
                MetricAnswer::Vector(join::vector(&mut results, has_sort(&query.expr)))
            } else {
                MetricAnswer::Matrix(join::matrix(&mut results, &origins, step))
            });
        }
        let now = self.request.now;
        let plan = plan.clone();
        let pool = Arc::clone(&self.frontend.merges);
        let tenant = paying_tenant(&self.request.access.tenants).clone();
        // Merging thousands of steps of hundreds of series would delay other requests.
        let join = move |stop: &StopFlag| {
            // The same expression always gives the same split.
            let Some(split) = split_of(&query.expr, &plan) else { return Ok(None) };
            let limits = EvalLimits { max_series: usize::MAX, max_range: None, max_memory: MERGE_MEMORY };
            let whole = MetricEvaluation::of_split(&split, query.steps, now, &limits)?;
            let whole = whole.within(&QueryBudget::of_tenant(MERGE_MEMORY, &pool, &tenant, stop.clone()));
            join::subqueries(whole, &mut results, &origins, step, stop)
        };
        let joined = compute(self.frontend, &self.request.access.tenants, join).await??;
        joined.ok_or_else(|| ReadError::Malformed("the split of the query changed".to_owned()))
    }

    /// Evaluates a query that reads no rows, such as `vector(1)` or `absent_over_time({app="a"}[0s])`.
    async fn evaluate_without_rows(&self, query: MetricQuery) -> Result<MetricAnswer, ReadError> {
        let limits = EvalLimits { max_series: usize::MAX, max_range: None, max_memory: CONSTANT_MEMORY };
        let now = self.request.now;
        let pool = Arc::clone(&self.frontend.merges);
        let tenant = paying_tenant(&self.request.access.tenants).clone();
        let evaluate = move |stop: &StopFlag| {
            let budget = QueryBudget::of_tenant(CONSTANT_MEMORY, &pool, &tenant, stop.clone());
            let evaluation = MetricEvaluation::new(&query.expr, query.steps, now, &limits)?;
            evaluation.within(&budget).finish_while(|| !stop.is_set())
        };
        compute(self.frontend, &self.request.access.tenants, evaluate).await??.ok_or(ReadError::Cancelled)
    }
}

/// A constant has at most 11,000 points, far less than this.
const CONSTANT_MEMORY: ByteSize = ByteSize::mib(16);

/// Returns how the expression is split, or `None` if each piece evaluates it unchanged.
fn split_of<'q>(expr: &'q MetricExpr, plan: &SplitPlan) -> Option<SplitQuery<'q>> {
    let is_split = plan.shards > 1 || plan.window.is_some();
    if is_split { split_metric(expr, plan.window) } else { None }
}

fn count_ranges(plan: &SplitPlan, split: Option<&SplitQuery<'_>>) -> usize {
    let parts = split.and_then(|split| split.subqueries.iter().map(|subquery| subquery.parts.len()).max());
    plan.times.len() * parts.unwrap_or(1)
}

impl MetricPieces {
    /// Adds one piece for each shard. `absent_over_time` needs a piece even if its window is empty.
    fn add(
        &mut self,
        template: &PieceTemplate,
        part: Part<'_>,
        (first, last): Range,
        step: Span,
    ) -> Result<(), ReadError> {
        let Some(rows) = row_range(part.expr, first, last) else { return Ok(()) };
        for shard in list_shards(part.shards) {
            let question = Question::Metric { query: part.text.to_owned(), start: first, end: last, step };
            self.pieces.push(build_piece(template, question, rows, shard))?;
            self.origins.push(SampleOrigin { subquery: part.subquery, start: first });
        }
        Ok(())
    }
}

/// Rounds a length up to a multiple of the interval.
fn round_up(interval: Span, length: Span) -> Span {
    let nanos = interval.nanos().max(1);
    let cells = length.nanos() / nanos + i64::from(length.nanos() % nanos > 0);
    Span::from_nanos(nanos.saturating_mul(cells))
}

/// Returns true if the query sorts its series with `sort` or `sort_desc`.
fn has_sort(metric: &MetricExpr) -> bool {
    match metric {
        MetricExpr::Vector(vector) => {
            matches!(vector.op, VectorOp::Sort | VectorOp::SortDesc) || has_sort(&vector.expr)
        }
        MetricExpr::Binary(binary) => has_sort(&binary.left) || has_sort(&binary.right),
        MetricExpr::LabelReplace(replace) => has_sort(&replace.expr),
        MetricExpr::Range(_) | MetricExpr::Literal(_) | MetricExpr::VectorOf(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use larch_logql::parse_metric;

    use super::*;

    #[test]
    fn sorting_queries() {
        for (query, want) in [
            (r#"sort(rate({a="1"}[1m]))"#, true),
            (r#"1 + sort_desc(rate({a="1"}[1m]))"#, true),
            (r#"topk(2, rate({a="1"}[1m]))"#, false),
            ("vector(1)", false),
        ] {
            assert_eq!(has_sort(&parse_metric(query).unwrap()), want, "{query}");
        }
    }
}
