//! Counts the fields of the rows that a log query selects, and their most frequent values.

use std::sync::Arc;

use larch_engine::{CountedField, FieldCounts, FieldQuery};
use larch_logql::parse_any_log;
use larch_proto::{AnswerPath, Direction, FieldBatch, FieldSummary, ResultPart, ValueCount};
use larch_rpc::CallError;
use larch_types::ErrorKind;

use super::output::Output;
use super::{Execution, statistics};
use crate::rows::{log_read, to_call_error};
use crate::scan::scan_fields;
use crate::task::Task;

/// Without `names`, it counts all fields.
pub(super) async fn answer(
    task: &Task,
    query: &str,
    names: &[String],
    output: &Output,
) -> Result<Execution, CallError> {
    let log = parse_any_log(query).map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
    let read = log_read(&log, task.range, Direction::Forward, 0);
    let names = names.iter().cloned().collect();
    let now = task.now;
    let memory = Arc::clone(&task.context.memory);
    // Compiling regexes may take half a second.
    let built = task.cpu.run(move |_| FieldQuery::new(&log, names, now, &memory)).await?;
    let (counts, report) = scan_fields(task, built.map_err(|error| to_call_error(&error))?, &read).await?;
    let statistics = statistics::of_full_scan(report, counts.rows);
    let FieldCounts { rows, fields, has_more_fields } = counts;
    output.send(ResultPart::Fields(FieldBatch { rows, has_more_fields, fields: Vec::new() })).await?;
    let size = |field: &FieldSummary| (1 + field.values.len(), field.text_bytes());
    let to_part = |fields| ResultPart::Fields(FieldBatch { fields, ..FieldBatch::default() });
    output.send_list(fields.into_iter().map(to_summary).collect(), size, to_part).await?;
    Ok(Execution::new(AnswerPath::Columns, statistics))
}

fn to_summary(field: CountedField) -> FieldSummary {
    let CountedField { name, sources, json_path, rows, values, max_error } = field;
    let sources = sources.into_iter().map(str::to_owned).collect();
    let values = values.into_iter().map(|(value, rows)| ValueCount { value, rows }).collect();
    FieldSummary { name, sources, json_path, rows, values, max_error }
}
