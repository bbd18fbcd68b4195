//! Endpoints for range and instant queries.

use larch_api::{
    Bounds, EncodingFlags, InstantRequest, JsonBody, LogRows, RangeRequest, Statistics, legacy_logs, logs,
    metric,
};
use larch_logql::{
    Expr, LineFilter, LineOp, LineOperand, LogExpr, MetricAnswer, Stage, Steps, Text, check_pattern_filters,
    check_stages, parse, parse_log, parse_metric,
};
use larch_proto::Direction;
use larch_types::{Span, Timestamp};

use super::execute::{Execution, LogQuery, MetricQuery, QueryResult};
use super::request::ReadRequest;
use crate::check::{check_query, query_type_of};
use crate::compute::hold_answer;
use crate::error::ReadError;
use crate::frontend::Frontend;
use crate::join;
use crate::limits::LimitError;
use crate::observe::{QueryParams, QueryRecord, RangeType};
use crate::tenants::{TenantSelection, select_tenants};

/// Instant log queries return rows of the last hour.
const INSTANT_REACH: Span = Span::from_hours(1);

/// Parameters of a log query.
struct LogParams {
    bounds: Bounds,
    limit: u32,
    direction: Direction,
    interval: Span,
}

/// Instants at which a metric query is evaluated.
#[derive(Clone, Copy)]
struct Times {
    bounds: Bounds,
    /// Zero evaluates the query only at the end.
    step: Span,
}

pub(super) async fn range(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    let params = RangeRequest::read(&request.form, request.now)?;
    let expr = parse(&params.query)?;
    let facts = query_facts(&params.query, &expr, RangeType::Range, params.bounds, params.limit);
    record.set_params(QueryParams { step: params.step, ..facts });
    let execution = Execution::begin(frontend, request);
    match &expr {
        Expr::Log(_) => {
            let RangeRequest { bounds, limit, direction, interval, query, .. } = params;
            let rows = LogParams { bounds, limit, direction, interval };
            answer_log(&execution, record, &query, expr, rows).await
        }
        Expr::Metric(_) => {
            let times = Times { bounds: params.bounds, step: params.step };
            answer_metric(&execution, record, &params.query, expr, times).await
        }
    }
}

pub(super) async fn instant(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    let params = InstantRequest::read(&request.form, request.now)?;
    let expr = parse(&params.query)?;
    let at = Bounds { start: params.time, end: params.time };
    record.set_params(query_facts(&params.query, &expr, RangeType::Instant, at, params.limit));
    let execution = Execution::begin(frontend, request);
    match &expr {
        Expr::Log(_) => {
            let bounds = Bounds { start: params.time.minus(INSTANT_REACH), end: params.time };
            // Instant queries always return the newest rows.
            let direction = Direction::Backward;
            let rows = LogParams { bounds, limit: params.limit, direction, interval: Span::ZERO };
            answer_log(&execution, record, &params.query, expr, rows).await
        }
        Expr::Metric(_) => {
            let times = Times { bounds: at, step: Span::ZERO };
            answer_metric(&execution, record, &params.query, expr, times).await
        }
    }
}

pub(super) async fn legacy(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
) -> Result<JsonBody, ReadError> {
    let params = RangeRequest::read(&request.form, request.now)?;
    let (log, query) = legacy_query(&params.query, request.form.get("regexp"))?;
    let expr = Expr::Log(log);
    record.set_params(query_facts(&query, &expr, RangeType::Range, params.bounds, params.limit));
    let execution = Execution::begin(frontend, request);
    let RangeRequest { bounds, limit, direction, .. } = params;
    let rows = LogParams { bounds, limit, direction, interval: Span::ZERO };
    let (rows, result) = run_log(&execution, &query, expr, rows, false).await?;
    record.set_statistics(&result.statistics);
    Ok(legacy_logs(rows, &result.statistics))
}

/// Adds the filter that old clients send as a separate parameter.
fn legacy_query(query: &str, regexp: &str) -> Result<(LogExpr, String), ReadError> {
    if regexp.is_empty() {
        return match parse(query)? {
            Expr::Log(log) => Ok((log, query.to_owned())),
            Expr::Metric(_) => Err(ReadError::LegacyMetric),
        };
    }
    let mut log = parse_log(query)?;
    let operands = vec![LineOperand::Text(Text::from(regexp))];
    log.pipeline.push(Stage::LineFilter(LineFilter { op: LineOp::Regex, operands }));
    let expr = Expr::Log(log.clone());
    check_stages(&expr)?;
    Ok((log, expr.to_string()))
}

fn query_facts(query: &str, expr: &Expr, range: RangeType, bounds: Bounds, limit: u32) -> QueryParams {
    QueryParams {
        query: query.to_owned(),
        query_type: query_type_of(expr),
        range,
        bounds,
        step: Span::ZERO,
        limit,
    }
}

async fn answer_log(
    execution: &Execution<'_>,
    record: &mut QueryRecord,
    query: &str,
    expr: Expr,
    params: LogParams,
) -> Result<JsonBody, ReadError> {
    let flags: EncodingFlags = execution.request.flags.clone();
    let (rows, result) = run_log(execution, query, expr, params, flags.categorizes()).await?;
    record.set_statistics(&result.statistics);
    Ok(logs(rows, &flags, &result.statistics, &result.warnings))
}

async fn run_log(
    execution: &Execution<'_>,
    query: &str,
    expr: Expr,
    params: LogParams,
    is_categorized: bool,
) -> Result<(LogRows, QueryResult), ReadError> {
    let limits = &execution.limits;
    if limits.entries > 0 && params.limit > limits.entries {
        return Err(LimitError::Entries { requested: params.limit, limit: limits.entries }.into());
    }
    check_query(&expr, query, limits, &execution.request.tags)?;
    check_pattern_filters(&expr)?;
    let Some(bounds) = execution.clamp(params.bounds)? else { return Ok(Default::default()) };
    let TenantSelection { tenants, expr, query } = select_tenants(&execution.request.tenants, expr, query)?;
    let LogParams { limit, direction, interval, .. } = params;
    let range = (bounds.start, bounds.end);
    let query = LogQuery { tenants, expr: &expr, text: query, range, direction, limit, interval };
    let mut result = execution.run_log_query(query).await?;
    let rows = join::rows(&mut result.results, is_categorized, params.limit);
    result.statistics.entries = rows.rows();
    Ok((rows, result))
}

/// Evaluates a metric query at one time, for other services.
pub(super) async fn samples_at(
    frontend: &Frontend,
    request: &ReadRequest,
    record: &mut QueryRecord,
    query: &str,
    time: Timestamp,
) -> Result<MetricAnswer, ReadError> {
    let expr = Expr::Metric(parse_metric(query)?);
    let bounds = Bounds { start: time, end: time };
    record.set_params(query_facts(query, &expr, RangeType::Instant, bounds, 0));
    let execution = Execution::begin(frontend, request);
    let (answer, statistics, _) =
        evaluate_metric(&execution, query, expr, Times { bounds, step: Span::ZERO }).await?;
    record.set_statistics(&statistics);
    Ok(answer)
}

async fn answer_metric(
    execution: &Execution<'_>,
    record: &mut QueryRecord,
    query: &str,
    expr: Expr,
    times: Times,
) -> Result<JsonBody, ReadError> {
    let time = times.bounds.end;
    let (answer, statistics, warnings) = evaluate_metric(execution, query, expr, times).await?;
    record.set_statistics(&statistics);
    Ok(metric(answer, time, &statistics, &warnings))
}

/// Returns the answer of a metric query with its statistics and warnings.
async fn evaluate_metric(
    execution: &Execution<'_>,
    query: &str,
    expr: Expr,
    times: Times,
) -> Result<(MetricAnswer, Statistics, Vec<String>), ReadError> {
    check_query(&expr, query, &execution.limits, &execution.request.tags)?;
    check_pattern_filters(&expr)?;
    let (answer, result) = match execution.clamp(times.bounds)? {
        None => (empty_answer(times.step), QueryResult::default()),
        Some(bounds) => run_metric(execution, query, expr, Times { bounds, ..times }).await?,
    };
    let QueryResult { mut statistics, mut warnings, .. } = result;
    let answer = limit_series(execution, answer, &mut warnings)?;
    hold_answer(&execution.request.memory, join::answer_bytes(&answer))?;
    statistics.entries = join::count_points(&answer);
    Ok((answer, statistics, warnings))
}

fn empty_answer(step: Span) -> MetricAnswer {
    if step.is_zero() { MetricAnswer::Vector(Vec::new()) } else { MetricAnswer::Matrix(Vec::new()) }
}

async fn run_metric(
    execution: &Execution<'_>,
    query: &str,
    expr: Expr,
    times: Times,
) -> Result<(MetricAnswer, QueryResult), ReadError> {
    let TenantSelection { tenants, expr, query } = select_tenants(&execution.request.tenants, expr, query)?;
    // Selecting tenants never changes the type of a query.
    let Expr::Metric(expr) = expr else { return Ok((empty_answer(times.step), QueryResult::default())) };
    // Queriers report an error beyond this limit. Logs Drilldown accepts partial results, so it has no limit
    // here.
    let max_series = if execution.request.tags.is_drilldown() { 0 } else { execution.limits.series };
    let steps = query_steps(execution, times);
    let query = MetricQuery { tenants, expr, text: query, steps, step: times.step, max_series };
    execution.run_metric_query(query).await
}

/// Returns the instants of a query. If queries are split by time, they are aligned to multiples of the step,
/// so that pieces can be shared and cached.
fn query_steps(execution: &Execution<'_>, times: Times) -> Steps {
    let Times { bounds, step } = times;
    let is_aligned = execution.limits.split_interval > Span::ZERO
        || execution.frontend.config.query_range.align_queries_with_step;
    match Steps::range(bounds.start, bounds.end, step) {
        Some(steps) if is_aligned => steps.aligned(),
        Some(steps) => steps,
        // An instant query has a step of zero. The parameters allow no other invalid step.
        None => Steps::at(bounds.end),
    }
}

/// Rejects an answer with too many series, except for Logs Drilldown, which gets a partial result with a
/// warning.
fn limit_series(
    execution: &Execution<'_>,
    mut answer: MetricAnswer,
    warnings: &mut Vec<String>,
) -> Result<MetricAnswer, ReadError> {
    let limit = execution.limits.series;
    let max_series = usize::try_from(limit).unwrap_or(usize::MAX);
    if limit == 0 || join::count_series(&answer) <= max_series {
        return Ok(answer);
    }
    if !execution.request.tags.is_drilldown() {
        return Err(LimitError::Series(limit).into());
    }
    join::truncate_series(&mut answer, max_series);
    warnings.push(format!(
        "maximum number of series ({limit}) reached for a single query; returning partial results"
    ));
    Ok(answer)
}
