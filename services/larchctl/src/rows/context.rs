//! Reads the lines around a row.

use std::collections::BTreeSet;

use larch_client::{Client, Direction, LabelSet, Row, RowContext};
use larch_logql::LogExpr;
use larch_types::Span;

use super::slices::only_stream;
use super::{Selection, Slices};
use crate::failure::Failure;
use crate::syntax::{format_labels, selector_of};
use crate::times::Range;

/// How far from the row its neighbours may be, as on the server.
const WINDOW: Span = Span::from_days(1);

/// The neighbours of a row that `query` has returned, in its stream and without the query's stages.
///
/// The row itself is `None` if it is deleted, or if a server without a cursor has several rows that it could be.
pub(crate) async fn read_context(
    client: &Client,
    query: &LogExpr,
    row: &Row,
    before: usize,
    after: usize,
) -> Result<RowContext, Failure> {
    if let Some(cursor) = &row.cursor {
        return Ok(client.context(&selector_of(query), cursor, before as u64, after as u64).await?);
    }
    let range = Range { start: row.timestamp.minus(WINDOW), end: row.timestamp.plus(WINDOW) };
    let streams = client.series(&format_labels(&row.labels), &range.parameters()).await?.decode()?.items;
    let names: BTreeSet<&String> = streams.iter().chain([&*row.labels]).flat_map(LabelSet::keys).collect();
    let query = only_stream(&LogExpr { matchers: Vec::new(), pipeline: Vec::new() }, &row.labels, &names);
    let read = async |range, direction, wanted| {
        let mut slices = Slices::new(client, Selection { query: query.clone(), range, direction });
        let mut rows = Vec::new();
        while rows.len() < wanted && !slices.is_finished() {
            rows.extend(slices.next(wanted).await?);
        }
        Ok::<_, Failure>(rows)
    };
    let tied = Range { start: row.timestamp, end: row.timestamp.plus(Span::from_nanos(1)) };
    let mut earlier = read(tied, Direction::Forward, usize::MAX).await?;
    let place = find(&earlier, row);
    let mut later = earlier.split_off(place.unwrap_or(0));
    let row = place.map(|_| later.remove(0));
    earlier.reverse();
    earlier.extend(
        read(Range { end: tied.start, ..range }, Direction::Backward, before.saturating_sub(earlier.len()))
            .await?,
    );
    later.extend(
        read(Range { start: tied.end, ..range }, Direction::Forward, after.saturating_sub(later.len()))
            .await?,
    );
    earlier.truncate(before);
    earlier.reverse();
    later.truncate(after);
    Ok(RowContext { before: earlier, row, after: later, warnings: Vec::new() })
}

/// The place of a row among the stored rows of its stream and time. Stages may have changed its line and metadata.
fn find(tied: &[Row], row: &Row) -> Option<usize> {
    let same_row = tied.iter().position(|other| other.line == row.line && other.metadata == row.metadata);
    let same_line = || tied.iter().position(|other| other.line == row.line);
    same_row.or_else(same_line).or((tied.len() == 1).then_some(0))
}
