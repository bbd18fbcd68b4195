//! Estimates how much data a query would read.

use std::ops::Range;

use larch_proto::Estimate;
use larch_rpc::CallError;
use larch_segment::{Columns, Decoder, OrdinalSet};
use larch_store::estimate_rows;

use super::SelectedSource;
use super::visible_rows::VisibleRows;
use crate::selection::VisibleSelection;
use crate::source::Source;

/// Estimates segments by their footers. In other sources, each chunk contributes its bytes in proportion to its
/// matching rows.
pub(super) async fn read(sources: Vec<Source>, selection: &VisibleSelection) -> Result<Estimate, CallError> {
    let mut ids = Vec::new();
    let mut estimate = Estimate::default();
    let (mut decoder, mut visible) = (Decoder::new(), VisibleRows::new(selection));
    for source in sources {
        let selected = SelectedSource::new(source, selection)?;
        if let Some(local) = selected.source.visible_segment(selection) {
            let found = estimate_rows(local.segment(), &selected.streams, selection.start, selection.end);
            let (streams, part) = found.map_err(|error| local.unreadable(error))?;
            ids.extend(streams);
            estimate.chunks += part.chunks;
            estimate.rows += part.rows;
            estimate.bytes += part.bytes;
            continue;
        }
        let unreadable = |error| selected.source.unreadable(&error);
        let mut with_rows = OrdinalSet::none(selected.streams.count());
        for (number, info) in selected.chunks(selection) {
            let chunk = selected.source.chunk(number, visible.columns(Columns::default())).await?;
            let is_whole = selection.has_time(info.first_time) && selection.has_time(info.last_time);
            let mut rows = 0;
            for run in chunk.streams(&mut decoder).map_err(unreadable)? {
                if !selected.has(run.stream) {
                    continue;
                }
                let mut in_range = 0;
                if is_whole && visible.is_all() {
                    in_range = run.range().len();
                } else {
                    let found = |rows: Range<usize>| in_range += rows.len();
                    visible.find(&selected.source, &chunk, *run, selection, &mut decoder, found)?;
                }
                if in_range > 0 {
                    with_rows.insert(run.stream);
                    rows += in_range as u64;
                }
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
