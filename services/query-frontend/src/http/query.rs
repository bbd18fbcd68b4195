//! Endpoints for range and instant queries.

use larch_api::{
    Bounds, InstantRequest, JsonBody, LogRows, RangeRequest, Statistics, hide_alert_history, legacy_logs,
    logs, metric,
};
use larch_logql::{
    Expr, LineFilter, LineOp, LineOperand, MetricAnswer, Stage, Steps, Text, check_pattern_filters,
    check_stages, parse, parse_log, parse_metric,
};
use larch_proto::Direction;
use larch_types::{Span, Timestamp};

use super::execute::{Execution, LogParams, MetricQuery, QueryResult};
use crate::check::{check_query, query_type_of};
use crate::compute::hold_answer;
use crate::error::ReadError;
use crate::join;
use crate::limits::LimitError;
use crate::observe::QueryParams;
use crate::tenants::TenantSelection;

/// Instant log queries return rows of the last hour.
const INSTANT_REACH: Span = Span::from_hours(1);

/// Instants at which a metric query is evaluated.
#[derive(Clone, Copy)]
struct Times {
    bounds: Bounds,
    /// Zero evaluates the query only at the end.
    step: Span,
}

impl Times {
    fn at(time: Timestamp) -> Self {
        Self { bounds: Bounds { start: time, end: time }, step: Span::ZERO }
    }
}

pub(super) async fn range(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let RangeRequest { query, bounds, limit, direction, step, interval } =
        RangeRequest::read(&execution.request.form, execution.request.now)?;
    let expr = parse(&query)?;
    let logged = QueryParams::new(query_type_of(&expr), &query, bounds);
    execution.record.params = Some(QueryParams { step, limit, ..logged });
    match &expr {
        Expr::Log(_) => {
            answer_log(
                execution,
                &query,
                expr,
                LogParams { interval, ..LogParams::new(bounds, limit, direction) },
            )
            .await
        }
        Expr::Metric(_) => answer_metric(execution, &query, expr, Times { bounds, step }).await,
    }
}

pub(super) async fn instant(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let InstantRequest { query, time, limit, .. } =
        InstantRequest::read(&execution.request.form, execution.request.now)?;
    let expr = parse(&query)?;
    let times = Times::at(time);
    let logged = QueryParams::new(query_type_of(&expr), &query, times.bounds);
    execution.record.params = Some(QueryParams { is_instant: true, limit, ..logged });
    match &expr {
        Expr::Log(_) => {
            let bounds = Bounds { start: time.minus(INSTANT_REACH), end: time };
            // Instant queries always return the newest rows.
            let params = LogParams::new(bounds, limit, Direction::Backward);
            answer_log(execution, &query, expr, params).await
        }
        Expr::Metric(_) => answer_metric(execution, &query, expr, times).await,
    }
}

pub(super) async fn legacy(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let request = execution.request;
    let RangeRequest { query, bounds, limit, direction, .. } =
        RangeRequest::read(&request.form, request.now)?;
    let (expr, query) = legacy_query(&query, request.form.get("regexp"))?;
    let logged = QueryParams::new(query_type_of(&expr), &query, bounds);
    execution.record.params = Some(QueryParams { limit, ..logged });
    let params = LogParams::new(bounds, limit, direction);
    let (rows, _) = run_log(execution, &query, expr, params, false).await?;
    Ok(legacy_logs(rows, &execution.shown_statistics()))
}

/// Adds the filter that old clients send as a separate parameter.
fn legacy_query(query: &str, regexp: &str) -> Result<(Expr, String), ReadError> {
    if regexp.is_empty() {
        return match parse(query)? {
            expr @ Expr::Log(_) => Ok((expr, query.to_owned())),
            Expr::Metric(_) => Err(ReadError::LegacyMetric),
        };
    }
    let mut log = parse_log(query)?;
    let operands = vec![LineOperand::Text(Text::from(regexp))];
    log.pipeline.push(Stage::LineFilter(LineFilter { op: LineOp::Regex, operands }));
    let expr = Expr::Log(log);
    check_stages(&expr)?;
    let text = expr.to_string();
    Ok((expr, text))
}

async fn answer_log(
    execution: &mut Execution<'_>,
    query: &str,
    expr: Expr,
    params: LogParams,
) -> Result<JsonBody, ReadError> {
    let flags = &execution.request.flags;
    let (rows, warnings) = run_log(execution, query, expr, params, flags.categorizes()).await?;
    Ok(logs(rows, flags, &execution.shown_statistics(), &warnings))
}

/// Returns the rows of a log query with its warnings, and records its cost.
async fn run_log(
    execution: &mut Execution<'_>,
    query: &str,
    expr: Expr,
    params: LogParams,
    is_categorized: bool,
) -> Result<(LogRows, Vec<String>), ReadError> {
    let limit = params.limit;
    execution.check_log_query(&expr, query, limit)?;
    check_pattern_filters(&expr)?;
    let mut result = execution.run_log_query(expr, query, params).await?;
    let rows = join::rows(&mut result.results, is_categorized, limit);
    execution.record.statistics = Statistics { entries: rows.rows(), ..result.statistics };
    Ok((rows, result.warnings))
}

/// Evaluates the query of a rule at one time.
pub(super) async fn samples_at(
    execution: &mut Execution<'_>,
    query: &str,
    time: Timestamp,
) -> Result<MetricAnswer, ReadError> {
    let mut expr = Expr::Metric(parse_metric(query)?);
    let times = Times::at(time);
    let logged = QueryParams::new(query_type_of(&expr), query, times.bounds);
    execution.record.params = Some(QueryParams { is_instant: true, ..logged });
    check_metric(execution, query, &expr)?;
    // The history has the name and the texts of an alert, which could keep it firing. The added matcher comes after the
    // checks, because it would satisfy `required_labels`.
    if let Expr::Metric(metric) = &mut expr {
        metric.selectors_mut().into_iter().for_each(hide_alert_history);
    }
    let text = expr.to_string();
    let (answer, _) = evaluate_metric(execution, &text, expr, times).await?;
    Ok(answer)
}

async fn answer_metric(
    execution: &mut Execution<'_>,
    query: &str,
    expr: Expr,
    times: Times,
) -> Result<JsonBody, ReadError> {
    check_metric(execution, query, &expr)?;
    let (answer, warnings) = evaluate_metric(execution, query, expr, times).await?;
    Ok(metric(answer, times.bounds.end, &execution.shown_statistics(), &warnings))
}

fn check_metric(execution: &Execution<'_>, query: &str, expr: &Expr) -> Result<(), ReadError> {
    check_query(expr, query, &execution.limits, &execution.request.tags)?;
    Ok(check_pattern_filters(expr)?)
}

/// Returns the answer of a checked metric query with its warnings, and records its cost.
async fn evaluate_metric(
    execution: &mut Execution<'_>,
    query: &str,
    expr: Expr,
    times: Times,
) -> Result<(MetricAnswer, Vec<String>), ReadError> {
    let (answer, result) = match execution.clamp(times.bounds)? {
        None => (empty_answer(times.step), QueryResult::default()),
        Some(bounds) => run_metric(execution, query, expr, Times { bounds, ..times }).await?,
    };
    let QueryResult { statistics, mut warnings, .. } = result;
    let answer = limit_series(execution, answer, &mut warnings)?;
    hold_answer(&execution.request.memory, join::answer_bytes(&answer))?;
    execution.record.statistics = Statistics { entries: join::count_points(&answer), ..statistics };
    Ok((answer, warnings))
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
    let TenantSelection { tenants, expr, query } = execution.select_tenants(expr, query)?;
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
