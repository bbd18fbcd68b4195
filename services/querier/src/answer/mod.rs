//! Answers pieces. Each kind of question has its own file.

mod cache_key;
mod entries;
mod estimate;
mod fields;
mod invalid_stage;
mod labels;
mod logs;
mod metric;
mod output;
mod page;
mod patterns;
mod samples;
mod statistics;
mod stats;
mod table;
mod unused_needles;
mod volume;

use std::time::Duration;

use larch_proto::{AnswerPath, QueryStatistics, Question, ResultSummary};
use larch_rpc::CallError;
use tracing::debug;

use crate::rows::{explain_missing_segment, needs_new_plan};
use crate::task::Task;

pub(crate) use output::Output;

/// Sends the parts of the answer and returns its summary, which the caller sends as the last part. If the
/// frontend has a valid answer in its cache, only the summary is sent.
pub(crate) async fn answer(
    task: &mut Task,
    question: &Question,
    output: &Output,
) -> Result<ResultSummary, CallError> {
    let cache_key = if task.is_cacheable { cache_key::compute(task, question).await? } else { None };
    if cache_key.is_some() && cache_key == task.cached_key {
        return Ok(ResultSummary {
            cache_key,
            warnings: task.context.warnings.list(),
            unchanged: true,
            path: AnswerPath::Cached,
            ..ResultSummary::default()
        });
    }
    let mut summary = answer_with_retry(task, question, output).await?;
    if task.is_cacheable {
        summary.reasons.insert(0, explain_cache_miss(task, cache_key).to_owned());
    }
    Ok(ResultSummary { cache_key, warnings: task.context.warnings.list(), ..summary })
}

fn explain_cache_miss(task: &Task, cache_key: Option<u128>) -> &'static str {
    match (cache_key, task.cached_key) {
        (None, _) => {
            "cache: answers that include rows of ingesters are not cached, nor are those of some endpoints"
        }
        (Some(_), None) => "cache: no entry for this query",
        (Some(_), Some(_)) => "cache: the entry is outdated, because the stored segments have changed",
    }
}

/// A merge or repair may replace a planned segment before it is read. The question is then planned again with a current
/// view of the catalog. No part was sent by then, because parts are sent when all rows are read.
async fn answer_with_retry(
    task: &mut Task,
    question: &Question,
    output: &Output,
) -> Result<ResultSummary, CallError> {
    match answer_once(task, question, output).await {
        Err(error) if needs_new_plan(&error) => {
            debug!(%error, "planning again: a planned segment was replaced");
            task.context.max_view_age = Duration::ZERO;
        }
        answer => return answer,
    }
    answer_once(task, question, output).await.map_err(explain_missing_segment)
}

async fn answer_once(task: &Task, question: &Question, output: &Output) -> Result<ResultSummary, CallError> {
    let Execution { path, statistics, reasons } = match question {
        Question::Logs { query, direction, limit, interval } => {
            logs::answer(task, query, *direction, *limit, *interval, output).await?
        }
        Question::Page(question) => page::answer(task, question, output).await?,
        Question::Metric { query, start, end, step } => {
            metric::answer(task, query, *start, *end, *step, output).await?
        }
        Question::Fields { query, names } => fields::answer(task, query, names, output).await?,
        Question::Table(question) => table::answer(task, question, output).await?,
        Question::Labels { query, any_of } => {
            Execution::new(AnswerPath::Index, labels::answer(task, query, any_of, output).await?)
        }
        Question::Volume { any_of, target_labels, by_label_names, step } => {
            let grouping =
                volume::VolumeGrouping { target_labels, by_label_names: *by_label_names, step: *step };
            let statistics = volume::answer(task, any_of, &grouping, output).await?;
            Execution::new(AnswerPath::Unknown, statistics)
        }
        Question::Stats { any_of } => {
            Execution::new(AnswerPath::Unknown, stats::answer(task, any_of, output).await?)
        }
        Question::Estimate { any_of, needles } => {
            Execution::new(AnswerPath::Index, estimate::answer(task, any_of, needles, output).await?)
        }
        Question::Patterns { any_of, step } => {
            Execution::new(AnswerPath::Unknown, patterns::answer(task, any_of, *step, output).await?)
        }
    };
    Ok(ResultSummary { statistics, path, reasons, ..ResultSummary::default() })
}

/// How a question was answered.
struct Execution {
    /// Shown when a query is explained. `Unknown` for endpoints that are not explained.
    path: AnswerPath,
    statistics: QueryStatistics,
    /// Why faster paths were not possible.
    reasons: Vec<String>,
}

impl Execution {
    const fn new(path: AnswerPath, statistics: QueryStatistics) -> Self {
        Self { path, statistics, reasons: Vec::new() }
    }

    /// Adds why a faster path was not possible.
    fn with_reason(mut self, path: &str, reason: impl std::fmt::Display) -> Self {
        self.reasons.push(format!("{path}: {reason}"));
        self
    }
}
