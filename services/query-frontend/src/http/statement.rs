//! Runs an SQL statement: hands it to a `larch-sql` process, runs the scans that it asks for, and passes on its output.
//!
//! The process has no credentials. It gets only the rows that the caller may see, because its scans run as this request.

use std::collections::BTreeSet;
use std::pin::pin;

use bytes::Bytes;
use futures_util::future::{Either, select};
use larch_api::{ALERT_HISTORY, Bounds, SqlRequest};
use larch_logql::Memory;
use larch_proto::sql::{Format, MAX_SCANS, Plan, TableBatch, from_engine, to_engine};
use tokio::sync::mpsc;

use super::execute::{Execution, TableScan};
use crate::check::check_statement;
use crate::compute::paying_tenant;
use crate::engines::{Engine, Slot, SqlError};
use crate::error::ReadError;
use crate::observe::{QueryParams, QueryType};

/// The engine has fewer kinds of warnings. The limit only guards against a faulty one.
const MAX_WARNINGS: usize = 8;

/// Where the output of a statement goes.
pub(super) enum Sink<'s> {
    /// Warnings about names are collected too.
    Table(&'s mut Vec<u8>),
    /// Each scan needs a lower time bound.
    Rule(&'s mut Vec<u8>),
    Stream(mpsc::Sender<OutputPart>),
}

pub(super) struct OutputPart {
    pub(super) bytes: Bytes,
    pub(super) format: Format,
    /// The time range of all scans.
    pub(super) bounds: Option<Bounds>,
    /// The warnings about the statement so far.
    pub(super) notes: BTreeSet<String>,
}

/// Returns the time range of all scans, if there is one.
pub(super) async fn run_statement(
    execution: &mut Execution<'_>,
    request: &SqlRequest,
    mut sink: Sink<'_>,
) -> Result<Option<Bounds>, ReadError> {
    let frontend = execution.frontend;
    let read = execution.request;
    let text = &request.statement.text;
    execution.record.params =
        Some(QueryParams::new(QueryType::Sql, text, Bounds { start: read.now, end: read.now }));
    check_statement(text, &execution.limits, &read.tags)?;
    let slot =
        frontend.engines.wait_for_slot(paying_tenant(&read.access.tenants), execution.time_left()).await?;
    let time_left = execution.time_left();
    let timeout = SqlError::Timeout(execution.limits.timeout);
    let running = Box::pin(serve_engine(execution, &slot, request, &mut sink));
    let scans = match tokio::time::timeout(time_left, select(running, pin!(slot.watch_memory()))).await {
        Ok(Either::Left((Err(ReadError::TimedOut), _))) | Err(_) => return Err(timeout.into()),
        Ok(Either::Left((scans, _))) => scans?,
        Ok(Either::Right((error, _))) => return Err(error.into()),
    };
    drop(slot);
    if matches!(sink, Sink::Table(_)) {
        execution.warn_about_names(&scans).await;
    }
    execution.record.statistics.exec = execution.elapsed();
    Ok(time_range(&scans))
}

/// Answers the messages of the engine until it is done. Dropping the future kills the process.
async fn serve_engine(
    execution: &mut Execution<'_>,
    slot: &Slot<'_>,
    request: &SqlRequest,
    sink: &mut Sink<'_>,
) -> Result<Vec<TableScan>, ReadError> {
    let (mut engine, mut message) = slot.start(&request.statement).await?;
    let mut scans = Vec::new();
    // Unlike those of the execution, they do not mean that rows may be missing.
    let mut warnings = BTreeSet::new();
    loop {
        match message {
            from_engine::Kind::Plan(plan) => {
                if !scans.is_empty() || plan.scans.len() > MAX_SCANS {
                    return Err(SqlError::Protocol("it has too many scans").into());
                }
                scans = open_scans(execution, plan, request, matches!(sink, Sink::Rule(_))).await?;
            }
            from_engine::Kind::Read(index) => {
                let scan =
                    scans.get_mut(index as usize).ok_or(SqlError::Protocol("it reads an unknown scan"))?;
                send_block(execution, scan, &mut engine).await?;
                // A file has no place for warnings, and must not look complete.
                if let (Sink::Stream(_), Some(warning)) = (&sink, execution.warnings.first()) {
                    return Err(SqlError::Incomplete(warning.clone()).into());
                }
            }
            from_engine::Kind::Output(bytes) => match sink {
                Sink::Table(all) | Sink::Rule(all) => {
                    // A vector grows by doubling.
                    execution.request.memory.take(2 * bytes.len() as u64)?;
                    all.extend_from_slice(&bytes);
                }
                Sink::Stream(sender) => {
                    let part = OutputPart {
                        bytes,
                        format: request.statement.format(),
                        bounds: time_range(&scans),
                        notes: warnings.clone(),
                    };
                    sender.send(part).await.map_err(|_| ReadError::Cancelled)?;
                }
            },
            from_engine::Kind::Warning(text) => {
                if warnings.len() < MAX_WARNINGS {
                    warnings.insert(text);
                }
            }
            from_engine::Kind::Done(rows) => {
                if matches!(sink, Sink::Table(_)) {
                    execution.warnings.extend(warnings);
                }
                execution.record.statistics.entries = rows;
                slot.finish(engine);
                return Ok(scans);
            }
            from_engine::Kind::Failed(failure) => {
                slot.finish(engine);
                return Err(SqlError::Failed(failure.into()).into());
            }
        }
        message = engine.receive().await?;
    }
}

async fn open_scans(
    execution: &mut Execution<'_>,
    plan: Plan,
    request: &SqlRequest,
    is_rule: bool,
) -> Result<Vec<TableScan>, ReadError> {
    if is_rule && plan.scans.iter().any(|scan| scan.start_ns.is_none()) {
        return Err(SqlError::NoStart.into());
    }
    let mut scans = execution.open_scans(plan.scans, request).await?;
    // The history quotes the lines of an alert, which would fire it again.
    if is_rule && !request.statement.text.contains(ALERT_HISTORY.1) {
        scans.iter_mut().for_each(TableScan::hide_alert_history);
    }
    if let Some((params, bounds)) = execution.record.params.as_mut().zip(time_range(&scans)) {
        params.bounds = bounds;
    }
    Ok(scans)
}

async fn send_block(
    execution: &mut Execution<'_>,
    scan: &mut TableScan,
    engine: &mut Engine,
) -> Result<(), ReadError> {
    let block = execution.read_block(scan).await?;
    let mut memory = Memory::of(&execution.request.memory);
    memory.take(block.batches.iter().map(TableBatch::bytes).sum())?;
    Ok(engine.send(to_engine::Kind::Block(block)).await?)
}

fn time_range(scans: &[TableScan]) -> Option<Bounds> {
    let all = scans.iter().filter_map(|scan| scan.bounds);
    all.reduce(|one, other| Bounds { start: one.start.min(other.start), end: one.end.max(other.end) })
}
