//! Answers log queries.

use std::collections::HashMap;

use bytes::Bytes;
use larch_engine::{LogQuery, StreamLabels};
use larch_logql::{Direction as Order, EntryLabels, LogParams, LogRow, Origin, parse_log};
use larch_proto::{AnswerPath, Direction, EntryBatch, ResultEntry, ResultLabels, ResultPart, ResultStream};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span, StreamId};

use super::output::{Output, PART_BYTES, PART_ITEMS, to_pairs};
use super::{Execution, invalid_stage, statistics, unused_needles};
use crate::rows::{log_read, rename_tenant_label};
use crate::scan::{KnownStreams, scan_logs};
use crate::task::Task;

/// `interval` is the minimum time between two rows. Zero returns all rows.
pub(super) async fn answer(
    task: &Task,
    query: &str,
    direction: Direction,
    limit: u64,
    interval: Span,
    output: &Output,
) -> Result<Execution, CallError> {
    let mut log = parse_log(query).map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
    // With an interval, any number of rows may be skipped, so the read has no limit.
    let read = log_read(&log, task.range, direction, if interval.is_zero() { limit } else { 0 });
    if task.context.has_several_tenants() {
        rename_tenant_label(&mut log.matchers);
    }
    let params = LogParams {
        start: task.range.0,
        end: task.range.1,
        direction: if direction == Direction::Forward { Order::Forward } else { Order::Backward },
        limit: usize::try_from(limit).unwrap_or(usize::MAX),
        interval,
        now: task.now,
    };
    let limits = task.limits;
    let reasons = unused_needles::explain([log.pipeline.as_slice()]);
    // Compiling regexes may take half a second.
    let built = task.cpu.run(move |_| LogQuery::new(&log, params, &limits)).await?;
    let engine = match built {
        Ok(engine) => engine.within(&task.context.memory),
        Err(error) => {
            let statistics = invalid_stage::answer(task, &[read], &error).await?;
            return Ok(Execution::new(AnswerPath::Rows, statistics).with_reason("columns", error));
        }
    };
    let mut scan = scan_logs(task, engine, &read).await?;
    let rows = std::mem::take(&mut scan.rows);
    send(rows, &scan.streams, output).await?;
    Ok(Execution { path: AnswerPath::Columns, statistics: statistics::of_log_scan(&scan), reasons })
}

async fn send(rows: Vec<(Origin, LogRow)>, streams: &KnownStreams, output: &Output) -> Result<(), CallError> {
    let mut part = PartialBatch::default();
    for (origin, row) in rows {
        if part.batch.entries.len() == PART_ITEMS || part.bytes >= PART_BYTES {
            output.send(ResultPart::Entries(std::mem::take(&mut part).batch)).await?;
        }
        part.add(origin.stream, row, streams)?;
    }
    if !part.batch.entries.is_empty() {
        output.send(ResultPart::Entries(part.batch)).await?;
    }
    Ok(())
}

/// A batch that is being filled. Entries refer to streams and labels by number.
#[derive(Default)]
struct PartialBatch {
    batch: EntryBatch,
    bytes: usize,
    streams: HashMap<StreamId, u32>,
    labels: HashMap<EntryLabels, u32>,
}

impl PartialBatch {
    fn add(&mut self, origin: StreamId, row: LogRow, streams: &KnownStreams) -> Result<(), CallError> {
        let stream_place = match self.streams.get(&origin) {
            Some(place) => *place,
            None => self.add_stream(origin, streams)?,
        };
        let labels = match self.labels.get(&row.labels) {
            Some(place) => *place,
            None => self.add_labels(row.labels),
        };
        self.bytes += row.line.len();
        let line = Bytes::from(row.line.into_vec());
        self.batch.entries.push(ResultEntry { stream: stream_place, labels, timestamp: row.timestamp, line });
        Ok(())
    }

    fn add_stream(&mut self, id: StreamId, streams: &KnownStreams) -> Result<u32, CallError> {
        let stream = streams
            .table
            .find(id)
            .ok_or_else(|| CallError::new(ErrorKind::Internal, "entry of an unknown stream"))?;
        let StreamLabels { tenant, text, .. } = &*stream.stored;
        self.bytes += text.len();
        // A batch has at most as many streams as entries.
        let place = self.batch.streams.len() as u32;
        self.batch.streams.push(ResultStream { tenant: tenant.clone(), labels: text.to_owned() });
        self.streams.insert(id, place);
        Ok(place)
    }

    fn add_labels(&mut self, labels: EntryLabels) -> u32 {
        let place = self.batch.labels.len() as u32;
        let result = ResultLabels {
            stream: to_pairs(&labels.stream),
            metadata: to_pairs(&labels.metadata),
            parsed: to_pairs(&labels.parsed),
        };
        for pair in result.stream.iter().chain(&result.metadata).chain(&result.parsed) {
            self.bytes += pair.name.as_bytes().len() + pair.value.as_bytes().len();
        }
        self.batch.labels.push(result);
        self.labels.insert(labels, place);
        place
    }
}
