//! Estimates how much data a query would read.

use larch_proto::{Estimate, NeedleGroup};
use larch_rpc::CallError;
use larch_segment::{Columns, Decoder, OrdinalSet};
use larch_store::estimate_rows;

use super::SelectedSource;
use super::visible_rows::VisibleRows;
use crate::selection::VisibleSelection;
use crate::selection::source::Source;

/// Estimates segments by their footers and filters. In other sources, each chunk contributes its bytes in proportion to its
/// matching rows.
pub(super) async fn read(
    sources: Vec<Source>,
    selection: &VisibleSelection,
    needles: &[NeedleGroup],
) -> Result<Estimate, CallError> {
    let mut ids = Vec::new();
    let mut estimate = Estimate::default();
    let mut decoder = Decoder::new();
    let mut visible = VisibleRows::new(selection);
    for source in sources {
        let selected = SelectedSource::new(source, selection).await?;
        if let Some(local) = selected.source.visible_segment(selection) {
            let possible = local.possible_chunks(&selected.streams, selection, needles).await?;
            let found = estimate_rows(local.segment(), &possible.streams, selection.start, selection.end);
            let (streams, mut part) = found.map_err(|error| local.unreadable(error))?;
            possible.limit(local.segment(), &mut part);
            ids.extend(streams);
            estimate.chunks += part.chunks;
            estimate.rows += part.rows;
            estimate.bytes += part.bytes;
            continue;
        }
        let mut with_rows = OrdinalSet::none(selected.streams.count());
        for (number, info) in selected.chunks(selection) {
            let chunk = selected.source.chunk(number, visible.columns(Columns::default())).await?;
            let mut rows = 0;
            for (stream, part) in visible.find(&selected, &chunk, selection, &mut decoder, |_| true).await? {
                with_rows.insert(stream);
                rows += part.len() as u64;
            }
            if rows > 0 {
                estimate.chunks += 1;
                estimate.rows += rows;
                estimate.bytes += share(info.raw_bytes, rows, info.rows as u64);
            }
        }
        for stream in with_rows.iter() {
            ids.push(selected.source.stream_id(stream)?);
        }
    }
    ids.sort_unstable();
    ids.dedup();
    estimate.streams = ids.len() as u64;
    Ok(estimate)
}

fn share(bytes: u64, rows: u64, all_rows: u64) -> u64 {
    (u128::from(bytes) * u128::from(rows) / u128::from(all_rows.max(1))) as u64
}
