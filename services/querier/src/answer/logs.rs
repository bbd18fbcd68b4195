//! Answers log queries.

use larch_engine::LogQuery;
use larch_logql::{EvalError, LogEvaluation, LogExpr, LogParams, LogRow, Origin, parse_log};
use larch_proto::{AnswerPath, Direction, ResultPart};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span};

use super::entries::PartialBatch;
use super::output::Output;
use super::{Execution, invalid_stage, statistics, unused_needles};
use crate::rows::{Read, log_read, rename_tenant_label};
use crate::scan::{KnownStreams, scan_logs};
use crate::task::Task;

/// `interval` is the minimum time between two rows. Zero returns all rows.
pub(super) async fn answer(
    task: &Task,
    query: &str,
    direction: Direction,
    limit: u64,
    interval: Span,
    output: &Output,
) -> Result<Execution, CallError> {
    let log = parse_log(query).map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
    // With an interval, any number of rows may be skipped, so the read has no limit.
    let read = log_read(&log, task.range, direction, if interval.is_zero() { limit } else { 0 });
    let reasons = unused_needles::explain([log.pipeline.as_slice()]);
    let engine = match compile(task, log, &read, limit, interval).await? {
        Ok(engine) => engine,
        Err(error) => {
            let statistics = invalid_stage::answer(task, &[read], &error).await?;
            return Ok(Execution::new(AnswerPath::Rows, statistics).with_reason("columns", error));
        }
    };
    let mut scan = scan_logs(task, engine, &read, LogEvaluation::finish_with_origins).await?;
    let rows = std::mem::take(&mut scan.rows);
    send(rows, &scan.streams, output).await?;
    Ok(Execution { path: AnswerPath::Columns, statistics: statistics::of_log_scan(&scan), reasons })
}

/// Compiles a query for the time range and direction of its read.
pub(super) async fn compile(
    task: &Task,
    mut log: LogExpr,
    read: &Read,
    limit: u64,
    interval: Span,
) -> Result<Result<LogQuery, EvalError>, CallError> {
    if task.context.has_several_tenants() {
        rename_tenant_label(&mut log.matchers);
    }
    let params = LogParams {
        start: read.start,
        end: read.end,
        direction: read.direction,
        limit: usize::try_from(limit).unwrap_or(usize::MAX),
        interval,
        now: task.now,
    };
    let limits = task.limits;
    // Compiling regexes may take half a second.
    let built = task.cpu.run(move |_| LogQuery::new(&log, params, &limits)).await?;
    Ok(built.map(|engine| engine.within(&task.context.memory)))
}

async fn send(rows: Vec<(Origin, LogRow)>, streams: &KnownStreams, output: &Output) -> Result<(), CallError> {
    let mut part = PartialBatch::default();
    for (origin, row) in rows {
        if part.is_full() {
            output.send(ResultPart::Entries(std::mem::take(&mut part).batch)).await?;
        }
        part.add(origin.stream, row, streams)?;
    }
    if !part.batch.entries.is_empty() {
        output.send(ResultPart::Entries(part.batch)).await?;
    }
    Ok(())
}
