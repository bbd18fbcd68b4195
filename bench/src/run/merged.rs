//! Lets the compactor merge all stored segments, and measures its throughput.

use std::thread::sleep;
use std::time::Duration;

use larch_testkit::process::cpu_time;

use super::dataset::Dataset;
use super::progress::{Progress, Step};
use super::report::{Report, cell, number_cell};
use super::system::{Binary, NO_MERGES, System};
use crate::Result;
use crate::bodies::MIB;

const ROUNDS: &str = "loki_boltdb_shipper_compact_tables_operation_total";
const READ_BYTES: &str = r#"larch_compactor_bytes_total{action="read"}"#;
const WRITTEN_BYTES: &str = r#"larch_compactor_bytes_total{action="written"}"#;

/// The merges may take an hour, which suffices for 100 GB at 40 MB/s.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const MAX_POLLS: usize = 7200;

const NOTE: &str = "A new process runs its compactor until nothing is left to merge. Throughput is the raw size of the \
    segments that it reads, per second of CPU. VictoriaLogs has merged during the pushes.";

/// Returns the same servers, with each Larch restarted on its merged segments.
pub(super) fn merge_all(
    binaries: &[Binary],
    systems: Vec<System>,
    dataset: &Dataset,
    title: &str,
    progress: &Progress,
    report: &mut Report,
) -> Result<Vec<System>> {
    let mut merged = Vec::new();
    let mut rows = Vec::new();
    for (binary, system) in binaries.iter().zip(systems) {
        if system.target.is_peer {
            merged.push(system);
            continue;
        }
        let step = progress.step(format!("merge the segments of {}", system.name), 1);
        let stored = system.stored_bytes()?;
        let system = system.restart(binary, "1s")?;
        let meter = system.meter()?;
        wait_for_merges(&system, &step)?;
        // The first merge may begin before the meter does.
        let cpu_seconds = cpu_time(system.pid()).as_secs_f64();
        let read = system.metric(READ_BYTES)?;
        let written = system.metric(WRITTEN_BYTES)?;
        let raw_mb = dataset.bytes as f64 / 1e6 * read / stored;
        rows.push(vec![
            cell("server", system.name),
            number_cell("raw MB/s per core", raw_mb / cpu_seconds),
            number_cell("CPU s", cpu_seconds),
            number_cell("peak MiB", meter.peak_mib()),
            number_cell("MiB before", stored / MIB),
            number_cell("MiB read", read / MIB),
            number_cell("MiB written", written / MIB),
            number_cell("MiB after", (stored - read + written) / MIB),
        ]);
        // Further rounds would add their requests to those of the queries.
        merged.push(system.restart(binary, NO_MERGES)?);
    }
    report.add_table(title, NOTE, &rows);
    Ok(merged)
}

/// Waits for a whole round that merges nothing.
fn wait_for_merges(system: &System, step: &Step<'_>) -> Result<()> {
    let mut last_read = 0.0;
    let mut last_busy_round = 0.0;
    for _ in 0..MAX_POLLS {
        sleep(POLL_INTERVAL);
        step.check_signals()?;
        if system.metric("larch_compactor_failures_total")? > 0.0 {
            return Err(format!("the compactor of {} has reported failures", system.name).into());
        }
        let rounds = system.metric(ROUNDS)?;
        let read = system.metric(READ_BYTES)?;
        if read > last_read {
            last_read = read;
            last_busy_round = rounds + 1.0;
        } else if rounds > last_busy_round {
            return Ok(());
        }
    }
    Err(format!("the merges of {} do not end", system.name).into())
}
