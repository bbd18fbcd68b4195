//! Sums bytes of lines by labels. Copies of a row count once.

use std::collections::{BTreeMap, BTreeSet};

use larch_engine::{MetricAccumulator, MetricQuery, Volume, VolumeLabels, Volumes};
use larch_logql::{EvalLimits, LabelSet};
use larch_proto::{QueryStatistics, SampleSeries, Selector};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span, TENANT_LABEL};

use super::output::{Output, to_pairs};
use super::{samples, statistics};
use crate::counts::CountQuery;
use crate::rows::{AnswerHead, Budget, RangeRead, Read, to_call_error};
use crate::scan::{MetricRead, scan_metric};
use crate::task::Task;

/// How bytes are grouped.
pub(super) struct VolumeGrouping<'a> {
    pub(super) target_labels: &'a [String],
    /// Groups by label names instead of values.
    pub(super) by_label_names: bool,
    /// Zero means a single sum.
    pub(super) step: Span,
}

/// Volumes, and how they were read.
pub(super) struct VolumeScan {
    pub(super) volumes: Volumes,
    pub(super) statistics: QueryStatistics,
    pub(super) heads: Vec<AnswerHead>,
    /// Whether all rows were in planned chunks.
    pub(super) is_planned: bool,
}

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    grouping: &VolumeGrouping<'_>,
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let labels = VolumeLabels {
        names: grouping_labels(any_of, grouping),
        required: grouping.target_labels.to_vec(),
        omits_values: grouping.by_label_names,
    };
    let VolumeScan { volumes, statistics, .. } = scan_volumes(task, any_of, labels, grouping.step).await?;
    let by_label_names = grouping.by_label_names;
    let max_series = task.max_series;
    let memory = task.context.budget();
    let series =
        task.cpu.run(move |_| to_series(volumes.series, by_label_names, max_series, memory)).await??;
    samples::send(series, output).await?;
    Ok(statistics)
}

/// Counts the rows and bytes of the piece in buckets of this width, or in a single one for zero.
pub(super) async fn scan_volumes(
    task: &Task,
    any_of: &[Selector],
    labels: VolumeLabels,
    width: Span,
) -> Result<VolumeScan, CallError> {
    // A set of names is not a series yet.
    let max_series = if labels.omits_values { usize::MAX } else { task.max_series };
    let query = MetricQuery::of_volumes(labels, width, task.range, &EvalLimits { max_series, ..task.limits });
    let query = query.map_err(|error| to_call_error(&error))?.within(&task.context.memory);
    let read = RangeRead { read: Read::all(any_of.to_vec(), task.range), ranges: vec![0] };
    let count = Ok(CountQuery::of_buckets(any_of, width, task.range));
    let scanned = scan_metric(task, query, vec![MetricRead { read, count }]).await?;
    let passed = scanned.accumulators.iter().map(MetricAccumulator::sample_count).sum();
    let statistics = statistics::of_metric_scan(&scanned, passed, 0);
    let is_planned = scanned.refusal.is_some() && statistics.ingester_rows == 0;
    let volumes = task.cpu.run(move |_| Volumes::of(scanned.accumulators)).await?;
    Ok(VolumeScan { volumes, statistics, heads: scanned.heads, is_planned })
}

/// Memory of one sum.
const CELL_BYTES: usize = 48;

/// Sorted by labels. By label names, the bytes of a stream count for each of its names.
fn to_series(
    volumes: Vec<Volume>,
    by_label_names: bool,
    max_series: usize,
    mut memory: Budget,
) -> Result<Vec<SampleSeries>, CallError> {
    let mut all: BTreeMap<LabelSet, BTreeMap<u32, u64>> = BTreeMap::new();
    for Volume { labels, buckets } in volumes {
        let one_each = || labels.iter().map(|label| LabelSet::from_pairs([(&*label.name, "")])).collect();
        for labels in if by_label_names { one_each() } else { vec![labels] } {
            let sums = all.entry(labels).or_default();
            let before = sums.len();
            buckets.iter().for_each(|bucket| *sums.entry(bucket.number).or_default() += bucket.line_bytes);
            memory.take((sums.len() - before) * CELL_BYTES)?;
        }
        if all.len() > max_series {
            let text = format!("the query hit the max number of series limit (limit: {max_series} series)");
            return Err(CallError::new(ErrorKind::Invalid, text));
        }
    }
    let mut series = Vec::with_capacity(all.len());
    for (labels, sums) in all {
        let (steps, values) = sums.into_iter().map(|(bucket, bytes)| (bucket, bytes as f64)).unzip();
        series.push(SampleSeries { labels: to_pairs(&labels), steps, values, remainders: Vec::new() });
    }
    Ok(series)
}

/// Returns the labels to group by, or `None` for all labels. Without target labels, a volume by values uses
/// the labels in the selectors.
fn grouping_labels(any_of: &[Selector], grouping: &VolumeGrouping<'_>) -> Option<BTreeSet<String>> {
    let mut names: BTreeSet<String> = grouping.target_labels.iter().cloned().collect();
    if names.is_empty() && !grouping.by_label_names {
        names.extend(
            any_of.iter().flat_map(|selector| &selector.matchers).map(|matcher| matcher.name.clone()),
        );
        names.remove(TENANT_LABEL);
    }
    (!names.is_empty()).then_some(names)
}
