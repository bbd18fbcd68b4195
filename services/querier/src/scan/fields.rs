//! Scans rows and chunks to count their fields.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, FieldCounter, FieldCounts, FieldQuery, LooseRow, ReadFailure};
use larch_logql::EvalError;
use larch_rpc::CallError;
use larch_segment::{Chunk, Decoder};

use super::full::{ChunkSink, OpenScan, ScanReport, open_scan};
use super::ingester_rows::RowSink;
use crate::rows::{Read, to_call_error};
use crate::task::Task;

pub(crate) async fn scan_fields(
    task: &Task,
    query: FieldQuery,
    read: &Read,
) -> Result<(FieldCounts, ScanReport), CallError> {
    let OpenScan { scan, partial, units, mut report } = open_scan(task, Arc::new(query), read).await?;
    let calls = units.into_iter().map(|unit| scan.add_unit(unit));
    let mut running = stream::iter(calls).buffer_unordered(scan.units_at_once());
    while running.try_next().await?.is_some() {}
    let mut counters = scan.finish(&mut report);
    counters.insert(0, partial);
    let counts = task.cpu.run(move |_| FieldCounter::merge(counters)).await?;
    Ok((counts.map_err(|error| to_call_error(&error.into()))?, report))
}

impl RowSink for FieldQuery {
    type Partial = FieldCounter;

    fn add_rows(&self, rows: &[LooseRow<'_>], counter: &mut FieldCounter) -> Result<(), EvalError> {
        self.read_rows(rows, counter)
    }
}

impl ChunkSink for FieldQuery {
    fn new_partial(&self) -> FieldCounter {
        self.new_counter()
    }

    fn add_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        counter: &mut FieldCounter,
    ) -> Result<u64, ReadFailure> {
        self.read_chunk(rows, chunk, decoder, counter)
    }
}
