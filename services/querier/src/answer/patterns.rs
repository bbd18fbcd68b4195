//! Mines the patterns of the selected lines.

use larch_engine::{Pattern, PatternQuery};
use larch_proto::{PatternSeries, QueryStatistics, ResultPart, Selector};
use larch_rpc::CallError;
use larch_types::Span;

use super::output::Output;
use super::statistics;
use crate::rows::{QueryContext, Read, to_call_error};
use crate::scan::scan_patterns;
use crate::task::Task;

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    step: Span,
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let query = PatternQuery::new(step, message_fields(&task.context), &task.context.memory);
    let (counts, report) = scan_patterns(task, query, Read::all(any_of.to_vec(), task.range)).await?;
    let rows = report.rows.rows;
    let statistics = statistics::of_full_scan(report, rows);
    let patterns = task.cpu.run(move |_| counts.finish()).await?.map_err(|error| to_call_error(&error))?;
    let to_series = |Pattern { text, level, counts }: Pattern| PatternSeries { text, level, counts };
    let series: Vec<PatternSeries> = patterns.into_iter().map(to_series).collect();
    output.send_list(series, |one| (1 + one.counts.len(), one.text.len()), ResultPart::Patterns).await?;
    Ok(statistics)
}

/// The fields that hold the message of a line for any of the tenants, the most important first.
fn message_fields(context: &QueryContext) -> Vec<String> {
    let mut fields: Vec<String> = Vec::new();
    for tenant in &context.tenants {
        let limits = context.deps.limits.limits(&tenant.tenant);
        let removed = &limits.pattern_ingester_tokenizable_json_fields_delete;
        let defaults = limits.pattern_ingester_tokenizable_json_fields_default.iter();
        let kept = defaults.filter(|field| !removed.contains(field));
        for field in kept.chain(&limits.pattern_ingester_tokenizable_json_fields_append) {
            if !fields.contains(field) {
                fields.push(field.clone());
            }
        }
    }
    fields
}
