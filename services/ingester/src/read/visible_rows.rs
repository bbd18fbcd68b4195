//! Finds the rows of a query in chunks: those in the time range that have neither expired nor been deleted.

use std::ops::Range;
use std::sync::Arc;

use larch_engine::{ReadFailure, RowHider};
use larch_rpc::CallError;
use larch_segment::{Chunk, Columns, Decoder, StreamRun};
use larch_types::{ErrorKind, Span, Timestamp};

use super::SelectedSource;
use crate::selection::VisibleSelection;
use crate::selection::source::Source;

/// The number of a stream, and adjacent rows of it in a chunk. It is never empty.
pub(super) type Part = (u32, Range<usize>);

pub(super) struct VisibleRows {
    /// Whether no row in the time range can be hidden, which is the usual case.
    is_all: bool,
    /// Created on first use.
    hider: Option<RowHider>,
    needs_all_columns: bool,
}

impl VisibleRows {
    pub(super) fn new(selection: &VisibleSelection) -> Self {
        let first = selection.start;
        let last = selection.end.minus(Span::from_nanos(1));
        let hidden = &selection.hidden;
        Self {
            is_all: !hidden.touches(first, last),
            hider: None,
            needs_all_columns: hidden.may_be_deleted(first, last),
        }
    }

    /// Whether all rows in the time range are visible.
    pub(super) const fn is_all(&self) -> bool {
        self.is_all
    }

    /// The columns that [`VisibleRows::find`] needs, besides those of the caller.
    pub(super) const fn columns(&self, columns: Columns) -> Columns {
        if self.needs_all_columns { Columns::ALL } else { columns }
    }

    /// The visible rows of the selected streams for which `is_wanted` holds, in the order of the chunk.
    pub(super) async fn find(
        &mut self,
        selected: &SelectedSource,
        chunk: &Arc<Chunk>,
        selection: &VisibleSelection,
        decoder: &mut Decoder,
        is_wanted: impl Fn(u32) -> bool,
    ) -> Result<Vec<Part>, CallError> {
        let source = &selected.source;
        let info = chunk.info();
        let unreadable = |error| source.unreadable(&error);
        let is_whole = selection.has_time(info.first_time) && selection.has_time(info.last_time);
        let mut parts = Vec::new();
        for run in chunk.streams(decoder).map_err(unreadable)? {
            if selected.has(run.stream) && is_wanted(run.stream) {
                let rows = match is_whole {
                    true => run.range(),
                    false => rows_in_range(*run, chunk.times().map_err(unreadable)?, selection),
                };
                parts.extend((!rows.is_empty()).then_some((run.stream, rows)));
            }
        }
        if self.is_all || parts.is_empty() || !selection.hidden.touches(info.first_time, info.last_time) {
            return Ok(parts);
        }
        let hider = self.hider.take().unwrap_or_else(|| RowHider::new(Arc::clone(&selection.hidden)));
        let source = source.clone();
        let chunk = Arc::clone(chunk);
        let hidden = selection.run_if(true, move |_, budget| {
            let mut hider = hider.within(budget);
            remove_hidden(&mut hider, &source, &chunk, parts).map(|visible| (hider, visible))
        });
        let (hider, visible) = hidden.await?;
        self.hider = Some(hider);
        Ok(visible)
    }
}

fn remove_hidden(
    hider: &mut RowHider,
    source: &Source,
    chunk: &Chunk,
    parts: Vec<Part>,
) -> Result<Vec<Part>, CallError> {
    let mut decoder = Decoder::new();
    let mut visible = Vec::new();
    for (stream, rows) in parts {
        let rules = hider.stream(source.stream_id(stream)?, || source.labels(stream))?;
        let done =
            hider.visible(&rules, chunk, rows, &[], &mut decoder, &mut |rows| visible.push((stream, rows)));
        done.map_err(|failure| match failure {
            ReadFailure::Chunk(error) => source.unreadable(&error),
            ReadFailure::Query(error) => CallError::new(error.kind(), error.to_string()),
            ReadFailure::Plan => CallError::new(ErrorKind::Internal, failure.to_string()),
        })?;
    }
    Ok(visible)
}

/// The part of a stream's run that is in the time range. Rows of a run are sorted by time.
fn rows_in_range(run: StreamRun, times: &[i64], selection: &VisibleSelection) -> Range<usize> {
    let range = run.range();
    let times = &times[range.clone()];
    let first = times.partition_point(|time| Timestamp::from_nanos(*time) < selection.start);
    let end = times.partition_point(|time| Timestamp::from_nanos(*time) < selection.end);
    range.start + first..range.start + end
}
