//! Feeds merged rows into an evaluation, batch by batch.

use std::pin::pin;

use futures_util::future::{Either, select};
use larch_logql::{EvalError, LogEvaluation};
use larch_rpc::CallError;
use larch_types::Timestamp;

use crate::cpu::Cpu;
use crate::rows::{InputRows, MergedRows, QueryRow, to_call_error};

/// Evaluation of a query over rows in the order of time.
pub(crate) trait Evaluation: Send + 'static {
    fn add_rows(&mut self, rows: &InputRows<'_>) -> Result<(), EvalError>;
    /// Whether a row that is read after this time can still change the result.
    fn wants_behind(&self, time: Timestamp) -> bool;
}

impl Evaluation for LogEvaluation {
    fn add_rows(&mut self, rows: &InputRows<'_>) -> Result<(), EvalError> {
        self.add(rows.iter())
    }

    fn wants_behind(&self, time: Timestamp) -> bool {
        LogEvaluation::wants_behind(self, time)
    }
}

/// Feeds rows until the evaluation has enough. The next batch is prefetched during each step. An unneeded
/// prefetch is dropped, even if it failed.
pub(crate) async fn feed<E: Evaluation>(
    cpu: &Cpu,
    rows: &mut MergedRows,
    mut evaluation: E,
) -> Result<E, CallError> {
    let mut batch = rows.next_batch().await?;
    while let Some(current) = batch {
        // A batch has all rows of its last time, so every later row is behind it.
        let Some(last) = current.last().map(|row| row.timestamp) else { break };
        let step = pin!(cpu.run(move |_| add(evaluation, &current)));
        let next = pin!(rows.next_batch());
        let (stepped, next) = match select(step, next).await {
            Either::Left((stepped, next)) => (stepped, Either::Left(next)),
            Either::Right((next, step)) => (step.await, Either::Right(next)),
        };
        evaluation = stepped?.map_err(|error| to_call_error(&error))?;
        if !evaluation.wants_behind(last) {
            break;
        }
        batch = match next {
            Either::Left(next) => next.await?,
            Either::Right(next) => next?,
        };
    }
    Ok(evaluation)
}

fn add<E: Evaluation>(mut evaluation: E, rows: &[QueryRow]) -> Result<E, EvalError> {
    evaluation.add_rows(&InputRows::new(rows))?;
    Ok(evaluation)
}
