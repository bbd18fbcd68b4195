//! Answers the scans of SQL statements.

use std::sync::Arc;

use larch_api::INTERNAL_LABELS;
use larch_engine::{PartialTable, TableQuery, parse_filter, table_selection};
use larch_logql::{LabelNeed, LogExpr};
use larch_proto::sql::TableQuestion;
use larch_proto::{AnswerPath, CountedLabels, Direction, ResultPart};
use larch_rpc::CallError;
use larch_types::{ErrorKind, MatchOp, Matcher, Timestamp};

use super::output::Output;
use super::{Execution, statistics};
use crate::rows::{Read, log_read, to_call_error};
use crate::scan::scan_table;
use crate::task::Task;

pub(super) async fn answer(
    task: &Task,
    question: &TableQuestion,
    output: &Output,
) -> Result<Execution, CallError> {
    let filter = parse_filter(&question.filter)
        .map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
    let question = question.clone();
    let range = task.range;
    let now = task.now;
    let memory = Arc::clone(&task.context.memory);
    // Compiling regexes may take half a second.
    let compile = move |_: &_| {
        (table_read(&question, &filter, range), TableQuery::new(question, &filter, now, &memory))
    };
    let (mut read, built) = task.cpu.run(compile).await?;
    let query = Arc::new(built.map_err(|error| to_call_error(&error))?);
    if let LabelNeed::Only(names) = query.labels_to_read() {
        read.labels = Arc::new(CountedLabels::Only(names));
    }
    let (mut partials, report) = scan_table(task, Arc::clone(&query), &read).await?;
    let statistics = statistics::of_full_scan(report, partials.iter().map(PartialTable::rows).sum());
    for batch in query.finish(&mut partials) {
        output.send(ResultPart::Table(batch)).await?;
    }
    Ok(Execution::new(AnswerPath::Columns, statistics))
}

/// A scan may select all streams, except the internal ones.
pub(super) fn table_read(question: &TableQuestion, filter: &LogExpr, range: (Timestamp, Timestamp)) -> Read {
    let mut selection = table_selection(question, filter);
    let absent = |name: &str| Matcher { name: name.to_owned(), op: MatchOp::Equal, value: String::new() };
    selection.matchers.extend(INTERNAL_LABELS.map(absent));
    log_read(&selection, range, Direction::Forward, 0)
}
