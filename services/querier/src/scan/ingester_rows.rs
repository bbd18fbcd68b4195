//! Adds rows of ingesters to a query that counts rows.

use std::collections::HashMap;
use std::sync::Arc;

use larch_engine::{Coverage, Deduplicator, LooseRow, MetricAccumulator, MetricQuery};
use larch_logql::EvalError;
use larch_rpc::CallError;

use super::plan::INGESTERS;
use super::streams::KnownStreams;
use crate::counts::UncountedRanges;
use crate::cpu::Cpu;
use crate::rows::{InputRows, MergedRows, QueryRow, to_call_error};

/// Where the rows and chunks of one read are added. All its threads share it.
pub(super) struct RowTarget {
    pub(super) query: Arc<MetricQuery>,
    /// Numbers of the query's ranges that the read serves.
    pub(super) ranges: Vec<usize>,
    pub(super) deduplicator: Arc<Deduplicator>,
    /// If histograms have counted most rows: the others.
    pub(super) only: Option<UncountedRanges>,
}

/// A query that takes rows of ingesters.
pub(super) trait RowSink: Send + Sync + 'static {
    /// The partial result of a thread.
    type Partial: Send + 'static;

    fn add_rows(&self, rows: &[LooseRow<'_>], partial: &mut Self::Partial) -> Result<(), EvalError>;

    /// The streams and times to take, if not all.
    fn only(&self) -> Option<&UncountedRanges> {
        None
    }
}

impl RowSink for RowTarget {
    type Partial = MetricAccumulator;

    fn add_rows(&self, rows: &[LooseRow<'_>], accumulator: &mut MetricAccumulator) -> Result<(), EvalError> {
        self.query.read_rows(&self.ranges, rows, accumulator, &self.deduplicator)
    }

    fn only(&self) -> Option<&UncountedRanges> {
        self.only.as_ref()
    }
}

/// Adds all rows, and adds the streams and times of the rows to `covered`. It must already have those of all
/// segments, so that the engine knows which rows may have copies there. Their streams and times go to `contested`.
pub(super) async fn add_all<S: RowSink>(
    cpu: &Cpu,
    target: &Arc<S>,
    rows: &mut MergedRows,
    streams: &mut KnownStreams,
    covered: &mut Vec<Coverage>,
    contested: &mut Vec<(u32, i64)>,
    mut accumulator: S::Partial,
) -> Result<S::Partial, CallError> {
    // Most reads of older times have no such rows.
    let mut times_by_stream = None;
    let mut spans: HashMap<u32, Coverage> = HashMap::new();
    while let Some(mut batch) = rows.next_batch().await? {
        if let Some(only) = target.only() {
            batch.retain(|row| only.contains(row.stream.id, row.timestamp));
        }
        let times_by_stream = times_by_stream.get_or_insert_with(|| covered_times(covered));
        let mut flags = Vec::with_capacity(batch.len());
        for (number, row) in batch.iter().enumerate() {
            let stream = streams.of_rows(&row.stream).place;
            let time = row.timestamp.nanos();
            let known = spans.entry(stream);
            let span = known.or_insert(Coverage { stream, source: INGESTERS, first: time, last: time });
            span.first = span.first.min(time);
            span.last = span.last.max(time);
            let has_time = |(first, last): &(i64, i64)| *first <= time && time <= *last;
            let is_contested = times_by_stream.get(&stream).is_some_and(|times| times.iter().any(has_time));
            contested.extend(is_contested.then_some((stream, time)));
            flags.push((stream, is_contested, is_tied(&batch, number)));
        }
        let target = Arc::clone(target);
        let step = move |_: &_| {
            let inputs = InputRows::new(&batch);
            let mut loose = Vec::with_capacity(flags.len());
            for (row, (stream, is_contested, is_tied)) in inputs.iter().zip(flags) {
                loose.push(LooseRow { stream, row, is_contested, is_tied });
            }
            target.add_rows(&loose, &mut accumulator)?;
            Ok(accumulator)
        };
        accumulator = cpu.run(step).await?.map_err(|error| to_call_error(&error))?;
    }
    covered.extend(spans.into_values());
    Ok(accumulator)
}

/// Whether another row has the same time. A batch has all rows of a time, next to each other.
fn is_tied(batch: &[QueryRow], number: usize) -> bool {
    let time = batch[number].timestamp;
    let is_same = |row: Option<&QueryRow>| row.is_some_and(|row| row.timestamp == time);
    is_same(batch.get(number + 1)) || is_same(number.checked_sub(1).and_then(|before| batch.get(before)))
}

/// Merges the covered times of each stream into disjoint ranges.
fn covered_times(covered: &[Coverage]) -> HashMap<u32, Vec<(i64, i64)>> {
    let mut by_stream: HashMap<u32, Vec<(i64, i64)>> = HashMap::new();
    let mut sorted: Vec<&Coverage> = covered.iter().collect();
    sorted.sort_unstable_by_key(|one| (one.stream, one.first));
    for one in sorted {
        let times = by_stream.entry(one.stream).or_default();
        match times.last_mut() {
            Some(last) if last.1 >= one.first => last.1 = last.1.max(one.last),
            _ => times.push((one.first, one.last)),
        }
    }
    by_stream
}
