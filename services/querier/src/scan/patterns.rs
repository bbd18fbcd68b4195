//! Scans rows and chunks for a pattern query.
//!
//! The patterns of very diverse lines depend on the order of their rows. So the results of chunks are merged in the order of
//! the plan, and chunks that may have copies of rows are read one after the other.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, LooseRow, PatternCounts, PatternQuery, ReadFailure};
use larch_logql::EvalError;
use larch_proto::CountedLabels;
use larch_rpc::CallError;
use larch_segment::{Chunk, Decoder};

use super::full::{ChunkSink, FullScanUnit, OpenScan, ScanReport, open_scan};
use super::ingester_rows::RowSink;
use crate::rows::{Read, to_call_error};
use crate::task::Task;

pub(crate) async fn scan_patterns(
    task: &Task,
    query: PatternQuery,
    read: Read,
) -> Result<(PatternCounts, ScanReport), CallError> {
    // Patterns are added up over all streams.
    let read = Read { labels: Arc::new(CountedLabels::Only(BTreeSet::new())), ..read };
    let OpenScan { scan, partial: mut counts, units, mut report } =
        open_scan(task, Arc::new(query), &read).await?;
    let (with_copies, others): (Vec<FullScanUnit>, Vec<FullScanUnit>) =
        units.into_iter().partition(FullScanUnit::is_contested);
    for (units, at_once) in [(with_copies, 1), (others, scan.units_at_once())] {
        let calls = units.into_iter().map(|unit| scan.read_unit(unit));
        let mut running = stream::iter(calls).buffered(at_once);
        while let Some(more) = running.try_next().await? {
            let merging = task.cpu.run(move |_| counts.merge(more).map(|()| counts));
            counts = merging.await?.map_err(|error| to_call_error(&error))?;
        }
    }
    scan.finish(&mut report);
    Ok((counts, report))
}

impl RowSink for PatternQuery {
    type Partial = PatternCounts;

    fn add_rows(&self, rows: &[LooseRow<'_>], counts: &mut PatternCounts) -> Result<(), EvalError> {
        self.read_rows(rows, counts)
    }
}

impl ChunkSink for PatternQuery {
    fn new_partial(&self) -> PatternCounts {
        self.new_counts()
    }

    fn add_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        counts: &mut PatternCounts,
    ) -> Result<u64, ReadFailure> {
        self.read_chunk(rows, chunk, decoder, counts)
    }
}
