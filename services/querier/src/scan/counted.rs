//! Adds the counts of histograms to a metric query.

use std::sync::Arc;

use larch_engine::{CountedRows, MetricAccumulator};
use larch_rpc::CallError;

use super::ingester_rows::RowTarget;
use super::streams::{KnownStreams, Texts};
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
    for CountedStream { tenant, text, id } in counts.streams {
        known.push(streams.of_text(id, &mut Texts::new(&tenant, vec![text]), 0)?.clone());
    }
    streams.charge()?;
    let cells = counts.cells;
    let step = move |_: &_| {
        let mut rows: Vec<CountedRows> = Vec::new();
        for same in cells.chunk_by(|one, next| (one.stream, &one.level) == (next.stream, &next.level)) {
            rows.clear();
            rows.extend(same.iter().map(|one| one.rows));
            let stream = &known[same[0].stream as usize];
            let level = same[0].level.as_deref();
            target.query.add_counted(&target.ranges, stream, level, &rows, &mut accumulator)?;
        }
        Ok(accumulator)
    };
    cpu.run(step).await?.map_err(|error| to_call_error(&error))
}
