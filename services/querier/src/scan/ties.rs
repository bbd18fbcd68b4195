//! Compares the times of overlapping sources, so that only true ties need their lines.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, ColumnSet, Overlaps, TieFinder};
use larch_rpc::CallError;

use crate::rows::{ChunkPlace, Reader};
use crate::task::Task;

/// Units that are fetched at the same time. The times of a unit take some 200 kB.
const UNITS_AHEAD: usize = 16;

/// The contested chunks of one unit.
pub(super) struct ContestedUnit {
    pub(super) reader: Arc<Reader>,
    pub(super) chunks: Vec<(Arc<ChunkPlace>, ChunkRows)>,
}

/// `loose` has the contested rows of ingesters.
pub(super) async fn narrow(
    task: &Task,
    units: Vec<ContestedUnit>,
    loose: TieFinder,
    overlaps: Overlaps,
) -> Result<Overlaps, CallError> {
    let calls: Vec<_> = units.into_iter().map(|unit| read_times(task, unit)).collect();
    let mut finders: Vec<TieFinder> = stream::iter(calls).buffer_unordered(UNITS_AHEAD).try_collect().await?;
    finders.push(loose);
    task.cpu.run(move |_| TieFinder::narrow(finders, &overlaps)).await
}

async fn read_times(task: &Task, unit: ContestedUnit) -> Result<TieFinder, CallError> {
    let ContestedUnit { reader, chunks } = unit;
    let mut finder = TieFinder::new(&task.context.memory);
    let Some((first, _)) = chunks.first() else { return Ok(finder) };
    let times = ColumnSet { times: true, ..ColumnSet::default() };
    let wanted = chunks.iter().map(|(place, _)| times.pages(&place.directory)).collect();
    let pages = reader.fetch(&first.entry, wanted).await?;
    let step = move |_: &_| {
        for ((place, rows), pages) in chunks.into_iter().zip(pages) {
            finder.add_chunk(&rows, &place.directory.chunk(pages)).map_err(|failure| (place, failure))?;
        }
        Ok(finder)
    };
    match task.cpu.run(step).await? {
        Ok(finder) => Ok(finder),
        Err((place, failure)) => Err(reader.report(&place, failure).await),
    }
}
