//! Answers queries with a stage that cannot be built, such as `|~ "("`.

use larch_logql::EvalError;
use larch_proto::QueryStatistics;
use larch_rpc::CallError;
use larch_types::{Span, Timestamp};

use super::statistics;
use crate::rows::{OpenRows, Read, to_call_error};
use crate::task::Task;

/// Loki's queriers ask ingesters for rows up to this age by default (`query_ingesters_within`).
const INGESTERS_REACH: Span = Span::from_hours(3);

/// Longest time range of Loki's chunks by default (`max_chunk_age`).
const CHUNK_LENGTH: Span = Span::from_hours(2);

/// Returns the error, except where Loki returns an empty answer: its ingesters build the stages of every
/// query, but its store builds them only if a chunk of a selected stream overlaps the range.
pub(super) async fn answer(
    task: &Task,
    reads: &[Read],
    error: &EvalError,
) -> Result<QueryStatistics, CallError> {
    if !matches!(error, EvalError::Build(_)) || reaches_ingesters(task.range, task.now) {
        return Err(to_call_error(error));
    }
    let any_row = |read: &Read| Read {
        start: read.start.minus(CHUNK_LENGTH),
        end: read.end.plus(CHUNK_LENGTH),
        needles: Vec::new(),
        limit: 1,
        ..read.clone()
    };
    // A single read, because ingesters hold chunks for each.
    let union = reads.iter().map(any_row).reduce(|mut all, read| {
        all.any_of.extend(read.any_of);
        Read { start: all.start.min(read.start), end: all.end.max(read.end), ..all }
    });
    let OpenRows { mut rows, heads } = task.context.open(union.as_slice()).await?;
    if rows.next_batch().await?.is_some_and(|batch| !batch.is_empty()) {
        return Err(to_call_error(error));
    }
    Ok(statistics::of_rows(&rows, &heads, 0, 0))
}

fn reaches_ingesters((start, end): (Timestamp, Timestamp), now: Timestamp) -> bool {
    start <= now && end > now.minus(INGESTERS_REACH)
}
