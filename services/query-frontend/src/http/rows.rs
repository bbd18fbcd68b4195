//! Endpoints with cursors: pages of a log query, and the neighbours of a row.

use larch_api::{
    Bounds, ContextRequest, JsonBody, PageRow, RowContext, RowsRequest, Statistics, row_context, row_page,
};
use larch_logql::{BudgetError, Expr, LogExpr, check_pattern_filters, parse_log, parse_selector};
use larch_proto::{Direction, Page};
use larch_types::Span;

use super::execute::{Execution, LogParams, QueryResult};
use crate::check::query_type_of;
use crate::error::ReadError;
use crate::observe::QueryParams;

/// How far from a row its neighbours may be. A quiet stream costs a plan for all of this time.
const CONTEXT_REACH: Span = Span::from_days(1);

/// A page that exceeds the memory limit is read again with this share of its rows. The default limits allow 5000 lines of
/// 256 KB, and a sixteenth of that fits in the default memory.
const SHORTER_PAGE_SHARE: u32 = 16;

pub(super) async fn page(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let RowsRequest { query, bounds, limit, direction, cursor } =
        RowsRequest::read(&execution.request.form, execution.request.now)?;
    let expr = Expr::Log(parse_log(&query)?);
    let mut limit = lower_limit(execution, limit);
    let mut reader = PageReader::new(execution, expr, &query, bounds, limit)?;
    let rows = loop {
        match reader.read(bounds, limit, direction, Page { cursor, is_one_stream: false }).await {
            Err(error) if limit > 1 && BudgetError::is_over_limit(&error.to_string()) => {
                limit = limit.div_ceil(SHORTER_PAGE_SHARE);
            }
            rows => break rows?,
        }
    };
    let next = rows.last().filter(|_| rows.len() == limit as usize).map(|row| row.place);
    Ok(row_page(rows, next, &reader.execution.shown_statistics(), &reader.warnings))
}

pub(super) async fn context(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let ContextRequest { query, cursor, before, after, is_one_stream } =
        ContextRequest::read(&execution.request.form)?;
    let expr = Expr::Log(LogExpr { matchers: parse_selector(&query)?, pipeline: Vec::new() });
    let before_limit = lower_limit(execution, before);
    let after_limit = lower_limit(execution, after);
    let length = execution.limits.length;
    let reach = if length > Span::ZERO { length.min(CONTEXT_REACH) } else { CONTEXT_REACH };
    let start = cursor.timestamp();
    let end = cursor.timestamp().plus(Span::from_nanos(1));
    let earlier = Bounds { start: end.minus(reach), end };
    let later = Bounds { start, end: start.plus(reach) };
    let both = Bounds { start: earlier.start, end: later.end };
    let mut reader =
        PageReader::new(execution, expr, &query, both, before_limit.saturating_add(after_limit))?;

    let page = Page { cursor: Some(cursor), is_one_stream };
    let mut before = reader.read(earlier, before_limit, Direction::Backward, page).await?;
    before.reverse();
    let page = Page { cursor: Some(cursor.just_before()), is_one_stream };
    let mut after = reader.read(later, after_limit.saturating_add(1), Direction::Forward, page).await?;
    let row = after.iter().position(|row| row.place.is_same_row(&cursor)).map(|index| after.remove(index));
    after.truncate(after_limit as usize);
    let context = RowContext { before, row, after };
    Ok(row_context(&context, &reader.execution.shown_statistics(), &reader.warnings))
}

/// A client with a cursor can ask for the rest, so too many rows are no error.
fn lower_limit(execution: &Execution<'_>, limit: u32) -> u32 {
    match execution.limits.entries {
        0 => limit,
        max => limit.min(max),
    }
}

/// Reads pages of one query, and records their cost.
struct PageReader<'a, 'r> {
    execution: &'a mut Execution<'r>,
    expr: Expr,
    query: &'a str,
    warnings: Vec<String>,
}

impl<'a, 'r> PageReader<'a, 'r> {
    /// Checks the query. `bounds` and `limit` are for the query log.
    fn new(
        execution: &'a mut Execution<'r>,
        expr: Expr,
        query: &'a str,
        bounds: Bounds,
        limit: u32,
    ) -> Result<Self, ReadError> {
        let logged = QueryParams::new(query_type_of(&expr), query, bounds);
        execution.record.params = Some(QueryParams { limit, ..logged });
        execution.check_log_query(&expr, query, 0)?;
        check_pattern_filters(&expr)?;
        Ok(Self { execution, expr, query, warnings: Vec::new() })
    }

    async fn read(
        &mut self,
        bounds: Bounds,
        limit: u32,
        direction: Direction,
        page: Page,
    ) -> Result<Vec<PageRow>, ReadError> {
        if limit == 0 {
            return Ok(Vec::new());
        }
        let params = LogParams { page: Some(page), ..LogParams::new(bounds, limit, direction) };
        let QueryResult { results, statistics, mut warnings } =
            self.execution.run_log_query(self.expr.clone(), self.query, params).await?;
        let mut rows = Vec::new();
        for batch in results.into_iter().flat_map(|piece| piece.entries) {
            let malformed = || ReadError::Malformed("a row of a page has no place".to_owned());
            rows.extend(PageRow::of_batch(batch).ok_or_else(malformed)?);
        }
        // Merges the shards. Each is sorted already, which the stable sort makes use of.
        rows.sort_by(|left, right| left.place.compare(&right.place, direction));
        rows.truncate(limit as usize);
        warnings.retain(|warning| !self.warnings.contains(warning));
        self.warnings.extend(warnings);
        let total = &mut self.execution.record.statistics;
        *total = Statistics {
            cost: total.cost.plus(&statistics.cost),
            queue: total.queue + statistics.queue,
            entries: total.entries + rows.len() as u64,
            splits: total.splits + statistics.splits,
            shards: total.shards + statistics.shards,
            ..statistics
        };
        Ok(rows)
    }
}
