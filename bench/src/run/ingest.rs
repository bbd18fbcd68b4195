//! Pushes a dataset, and measures what it costs to store it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use super::dataset::{Dataset, Workload};
use super::expected::quantile;
use super::progress::{Progress, Step};
use super::report::{Cells, Figure, Figures, cell, number_cell};
use super::system::System;
use super::target::in_parallel;
use crate::Result;
use crate::bodies::MIB;

const CLIENTS: usize = 4;

pub(super) const NOTE: &str = "Four clients push at full speed. Wall time ends with the flush. CPU time and memory count \
    until all rows are stored and the server is idle. Larch syncs a push to disk before it answers, and VictoriaLogs does not. \
    The figures of VictoriaLogs include its merges. Those of Larch do not, because its compactor runs later.";

pub(super) struct IngestCost {
    pub(super) cpu_seconds: f64,
    pub(super) stored_mib: f64,
    pub(super) cells: Cells,
    pub(super) figures: Figures,
}

/// Pushes and flushes all rows.
pub(super) fn store(
    system: &System,
    workload: Workload,
    dataset: &Dataset,
    progress: &Progress,
) -> Result<IngestCost> {
    let step = progress.step(format!("push {} to {}", workload.name(), system.name), dataset.pushes.len());
    let meter = system.meter()?;
    let start = Instant::now();
    let millis = push(system, workload, dataset, &step)?;
    system.flush()?;
    let wall = start.elapsed();
    system.settle(&step)?;
    let cpu_seconds = meter.cpu()?.as_secs_f64();
    let stored_mib = system.stored_bytes()? / MIB;
    let values = vec![
        Figure::new("pushes, wall s", wall.as_secs_f64()),
        Figure::new("pushes, CPU s", cpu_seconds),
        Figure::new("pushes, peak MiB", meter.peak_mib()),
        Figure::new("stored MiB", stored_mib),
    ];
    let cells = vec![
        cell("server", system.name),
        number_cell("wall s", wall.as_secs_f64()),
        number_cell("CPU s", cpu_seconds),
        number_cell("peak MiB", meter.peak_mib()),
        number_cell("stored MiB", stored_mib),
        number_cell("store requests", (!system.target.is_peer).then_some(system.store_requests()?)),
        number_cell("push p50 ms", quantile(millis.clone(), 0.5)),
        number_cell("push p99 ms", quantile(millis, 0.99)),
    ];
    Ok(IngestCost {
        cpu_seconds,
        stored_mib,
        cells,
        figures: Figures { name: system.name.to_owned(), values },
    })
}

/// Returns the milliseconds of each push.
pub(super) fn push(
    system: &System,
    workload: Workload,
    dataset: &Dataset,
    step: &Step<'_>,
) -> Result<Vec<f64>> {
    let target = system.target;
    let next = AtomicUsize::new(0);
    let millis: Vec<Vec<f64>> = in_parallel(CLIENTS, |_| {
        let mut millis = Vec::new();
        while let Some(position) = dataset.pushes.get(next.fetch_add(1, Ordering::Relaxed)) {
            millis.push(target.push(workload, &dataset.read_push(position)?)?);
            step.advance()?;
        }
        Ok(millis)
    })?;
    Ok(millis.concat())
}
