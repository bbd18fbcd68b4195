//! Scans rows and chunks for an SQL statement.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, ColumnSet, LooseRow, PartialTable, ReadFailure, TableQuery};
use larch_logql::EvalError;
use larch_rpc::CallError;
use larch_segment::{Chunk, Decoder, Section};

use super::full::{ChunkSink, FullScanUnit, OpenScan, ScanReport, open_scan};
use super::ingester_rows::RowSink;
use crate::rows::Read;
use crate::task::Task;

pub(crate) async fn scan_table(
    task: &Task,
    query: Arc<TableQuery>,
    read: &Read,
) -> Result<(Vec<PartialTable>, ScanReport), CallError> {
    let OpenScan { scan, partial, mut units, mut report } = open_scan(task, Arc::clone(&query), read).await?;
    // The first units lower the cutoff of a limit, so that later ones need not be fetched.
    let rank = |unit: &FullScanUnit| unit.rows().filter_map(|rows| query.rank(rows)).min();
    units.sort_by_cached_key(rank);
    let calls = units.into_iter().filter_map(|unit| rank(&unit).map(|_| scan.add_unit(unit)));
    let mut running = stream::iter(calls).buffer_unordered(scan.units_at_once());
    while running.try_next().await?.is_some() {}
    let mut partials = scan.finish(&mut report);
    partials.push(partial);
    Ok((partials, report))
}

impl RowSink for TableQuery {
    type Partial = PartialTable;

    fn add_rows(&self, rows: &[LooseRow<'_>], partial: &mut PartialTable) -> Result<(), EvalError> {
        self.read_rows(rows, partial)
    }
}

impl ChunkSink for TableQuery {
    fn new_partial(&self) -> PartialTable {
        self.new_partial()
    }

    fn columns(&self, rows: &ChunkRows) -> ColumnSet {
        self.columns_to_read(rows)
    }

    fn more_columns(
        &self,
        fetched: ColumnSet,
        missing: Section,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Option<ColumnSet> {
        self.more_columns(fetched, missing, chunk, decoder)
    }

    fn add_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        partial: &mut PartialTable,
    ) -> Result<u64, ReadFailure> {
        self.read_chunk(rows, chunk, decoder, partial)
    }
}
