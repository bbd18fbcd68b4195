//! Adds the counts of histograms to a metric query.

use std::sync::Arc;

use larch_engine::{CountedRows, MetricAccumulator};
use larch_rpc::CallError;

use super::ingester_rows::RowTarget;
use super::plan::KnownStreams;
use crate::counts::{CountedStream, Counts};
use crate::cpu::Cpu;
use crate::rows::to_call_error;

pub(super) async fn add_counts(
    cpu: &Cpu,
    target: Arc<RowTarget>,
    counts: Counts,
    streams: &mut KnownStreams,
    mut accumulator: MetricAccumulator,
) -> Result<MetricAccumulator, CallError> {
    let mut known = Vec::with_capacity(counts.streams.len());
    let mut counted = counts.streams.into_iter().peekable();
    while let Some(CountedStream { tenant, text, .. }) = counted.next() {
        let mut texts = vec![text];
        while let Some(next) = counted.next_if(|next| next.tenant == tenant) {
            texts.push(next.text);
        }
        known.extend(streams.add_all(&tenant, texts)?);
    }
    let cells = counts.cells;
    let step = move |_: &_| {
        let mut rows: Vec<CountedRows> = Vec::new();
        for same in cells.chunk_by(|one, next| (one.stream, &one.level) == (next.stream, &next.level)) {
            rows.clear();
            rows.extend(same.iter().map(|one| one.rows));
            let (stream, level) = (&known[same[0].stream as usize], same[0].level.as_deref());
            target.query.add_counted(&target.ranges, stream, level, &rows, &mut accumulator)?;
        }
        Ok(accumulator)
    };
    cpu.run(step).await?.map_err(|error| to_call_error(&error))
}
