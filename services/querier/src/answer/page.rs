//! Answers pages of log queries.
//!
//! The first copy of a row decides its place, and copies are in any source. So a row can be compared with the cursor only
//! when all rows of its time are read. A scan returns all rows of each of its times. If too few of them are beyond the
//! cursor, the next scan begins after its last time.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use larch_logql::{LogEvaluation, OrderedRow, parse_log};
use larch_proto::{
    AnswerPath, Direction, EntryBatch, Page, PageQuestion, QueryStatistics, ResultPart, RowPlace, StreamPlace,
};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span, StreamId, StreamOrder};

use super::entries::PartialBatch;
use super::logs::compile;
use super::output::Output;
use super::{Execution, statistics, unused_needles};
use crate::rows::{log_read, refuse_bytes, to_call_error};
use crate::scan::{LogScan, scan_logs};
use crate::task::Task;

/// The first scan reads this share of a page more, so that a few rows with the cursor's time cost no second scan.
const SPARE_SHARE: u64 = 16;
/// Each further scan has four times as many spare rows, up to about a page of the default size.
const MAX_SPARE_ROWS: u64 = 4096;

pub(super) async fn answer(
    task: &Task,
    question: &PageQuestion,
    output: &Output,
) -> Result<Execution, CallError> {
    let PageQuestion { direction, limit: mut missing, page, .. } = *question;
    let log =
        parse_log(&question.query).map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
    let (mut start, mut end) = page.narrow(task.range, direction);
    let mut spare = if page.cursor.is_some() { 1 + missing / SPARE_SHARE } else { 0 };
    let mut batches = Vec::new();
    let mut cost = QueryStatistics::default();
    while missing > 0 && start < end {
        refuse_bytes(cost.line_bytes + cost.metadata_bytes, task.context.max_bytes)?;
        let limit = missing.saturating_add(spare);
        let read = log_read(&log, (start, end), direction, limit);
        let engine = compile(task, log.clone(), &read, limit, Span::ZERO).await?;
        let engine = engine.map_err(|error| to_call_error(&error))?.with_all_stamps();
        let scan = scan_logs(task, engine, &read, LogEvaluation::finish_with_ties).await?;
        cost = cost.plus(&statistics::of_log_scan(&scan));
        let is_cut = scan.rows.len() as u64 >= limit;
        match (scan.rows.last().filter(|_| is_cut), direction) {
            (None, _) => start = end,
            (Some(last), Direction::Forward) => start = last.order.timestamp.plus(Span::from_nanos(1)),
            (Some(last), Direction::Backward) => end = last.order.timestamp,
        }
        let selected = task.cpu.run(move |_| select(scan, page, direction, missing)).await??;
        missing -= selected.iter().map(|batch| batch.entries.len() as u64).sum::<u64>();
        batches.extend(selected);
        spare = (4 * spare).min(MAX_SPARE_ROWS);
    }
    for batch in batches {
        output.send(ResultPart::Entries(batch)).await?;
    }
    let reasons = unused_needles::explain([log.pipeline.as_slice()]);
    Ok(Execution { path: AnswerPath::Columns, statistics: cost, reasons })
}

/// Returns the first `limit` rows of the scan that belong to the page.
fn select(
    scan: LogScan<OrderedRow>,
    page: Page,
    direction: Direction,
    limit: u64,
) -> Result<Vec<EntryBatch>, CallError> {
    let mut streams: HashMap<StreamId, StreamPlace> = HashMap::new();
    let mut rows = Vec::with_capacity(scan.rows.len());
    for OrderedRow { origin, order, row } in scan.rows {
        let stream = match streams.entry(origin.stream) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(new) => {
                let stream = scan.streams.get(origin.stream)?;
                let stored = StreamId::of_canonical(&stream.stored.text);
                *new.insert(StreamPlace::new(StreamOrder::of(stream.labels()), stored))
            }
        };
        let place = RowPlace::new(stream, order, origin.identity.upper_half());
        if page.contains(&place, direction) {
            rows.push((place, origin.stream, row));
        }
    }
    rows.sort_unstable_by(|left, right| left.0.compare(&right.0, direction));
    rows.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    let mut batches = Vec::new();
    let mut part = PartialBatch::default();
    for (place, stream, row) in rows {
        if part.is_full() {
            batches.push(std::mem::take(&mut part).batch);
        }
        part.add(stream, row, &scan.streams)?;
        part.batch.places.push(place);
    }
    batches.extend((!part.batch.entries.is_empty()).then_some(part.batch));
    Ok(batches)
}
