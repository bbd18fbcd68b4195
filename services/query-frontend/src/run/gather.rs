//! Collects the parts of one piece's result within a memory limit.

use std::mem::size_of;
use std::time::Duration;

use larch_logql::QueryBudget;
use larch_proto::sql::TableBatch;
use larch_proto::{
    EntryBatch, Estimate, FieldBatch, FieldSummary, Pair, PatternSeries, ResultEntry, ResultPart,
    ResultSummary, SampleSeries,
};
use larch_rpc::Deadline;
use larch_types::Monotonic;
use tokio::time::{Instant, timeout_at};

use crate::error::ReadError;
use crate::queue::{Event, Ticket};

/// Time after the deadline in which a querier can still report what it has waited for.
pub(super) const REPORT_GRACE: Duration = Duration::from_millis(500);

/// A shorter wait in the queue is not the reason for a timeout.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// Complete result of one piece.
#[derive(Debug, Clone, Default)]
pub(crate) struct PieceResult {
    pub(crate) entries: Vec<EntryBatch>,
    pub(crate) samples: Vec<SampleSeries>,
    pub(crate) fields: Vec<FieldBatch>,
    pub(crate) tables: Vec<TableBatch>,
    pub(crate) texts: Vec<String>,
    pub(crate) stats: Estimate,
    pub(crate) patterns: Vec<PatternSeries>,
    pub(crate) summary: ResultSummary,
    /// Time in the queue.
    pub(crate) queued: Duration,
    /// When a querier got the piece. Rows that were acknowledged later may be missing.
    pub(crate) started: Option<Monotonic>,
    /// Approximate size in memory.
    pub(crate) bytes: u64,
    /// True if the cache was checked, whether it had the result or not.
    pub(crate) was_looked_up: bool,
    pub(crate) is_from_cache: bool,
}

/// Reason for an incomplete result.
#[derive(Debug)]
pub(super) enum PieceFailure {
    /// The worker disconnected.
    Lost,
    Failed(ReadError),
}

/// Memory of an incomplete result. Dropping it releases the memory.
struct MemoryReservation<'m> {
    memory: &'m QueryBudget,
    bytes: u64,
}

impl Drop for MemoryReservation<'_> {
    fn drop(&mut self) {
        self.memory.give_back(self.bytes);
    }
}

pub(super) async fn gather(
    mut ticket: Ticket,
    memory: &QueryBudget,
    deadline: Deadline,
) -> Result<PieceResult, PieceFailure> {
    let mut result = PieceResult::default();
    let mut reserved = MemoryReservation { memory, bytes: 0 };
    let mut since = Instant::now();
    let last = Instant::now() + deadline.time_left() + REPORT_GRACE;
    loop {
        let part = match timeout_at(last, ticket.next()).await.ok().flatten() {
            None if deadline.has_passed() => {
                let waited = since.elapsed();
                return Err(PieceFailure::Failed(explain_timeout(&ticket, result.started.is_some(), waited)));
            }
            None => return Err(PieceFailure::Lost),
            Some(Event::Started { at, waited }) => {
                since = Instant::now();
                result.started = Some(at);
                result.queued = waited;
                continue;
            }
            Some(Event::Failed(error)) => return Err(PieceFailure::Failed(error.into())),
            Some(Event::Part(part)) => part,
        };
        let bytes = estimate_bytes(&part);
        memory.take(bytes).map_err(|error| PieceFailure::Failed(error.into()))?;
        reserved.bytes += bytes;
        if result.add(part) {
            result.bytes = reserved.bytes;
            // Complete results stay counted until the client has read the response.
            reserved.bytes = 0;
            return Ok(result);
        }
    }
}

fn explain_timeout(ticket: &Ticket, is_started: bool, waited: Duration) -> ReadError {
    if waited < LONG_WAIT {
        return ReadError::TimedOut;
    }
    let party = match ticket.workers() {
        _ if is_started => "for a querier that does not answer".to_owned(),
        0 => "in the queue: no querier is connected".to_owned(),
        workers => format!("in the queue: the queriers are busy ({workers} connected)"),
    };
    ReadError::Waited(format!("waited {}s {party}", waited.as_secs()))
}

impl PieceResult {
    /// Adds a part and returns true if it was the last one.
    fn add(&mut self, part: ResultPart) -> bool {
        match part {
            ResultPart::Entries(batch) => self.entries.push(batch),
            ResultPart::Samples(series) => self.samples.extend(series),
            ResultPart::Fields(batch) => self.fields.push(batch),
            ResultPart::Table(batch) => self.tables.push(batch),
            ResultPart::Texts(batch) => self.texts.extend(batch.texts),
            ResultPart::Patterns(patterns) => self.patterns.extend(patterns),
            ResultPart::Stats(stats) => add_estimate(&mut self.stats, &stats),
            ResultPart::Done(done) => {
                self.summary = *done;
                return true;
            }
        }
        false
    }
}

/// Sums estimates. Streams that are in both count twice.
pub(crate) fn add_estimate(total: &mut Estimate, part: &Estimate) {
    total.streams = total.streams.saturating_add(part.streams);
    total.chunks = total.chunks.saturating_add(part.chunks);
    total.rows = total.rows.saturating_add(part.rows);
    total.bytes = total.bytes.saturating_add(part.bytes);
}

/// Estimates the memory of a part.
fn estimate_bytes(part: &ResultPart) -> u64 {
    let bytes = match part {
        ResultPart::Entries(batch) => {
            let lines: usize = batch.entries.iter().map(|entry| entry.line.len()).sum();
            let labels =
                batch.labels.iter().flat_map(|l| l.stream.iter().chain(&l.metadata).chain(&l.parsed));
            let streams: usize = batch.streams.iter().map(|stream| stream.labels.len()).sum();
            lines
                + batch.entries.len() * size_of::<ResultEntry>()
                + labels.map(pair_bytes).sum::<usize>()
                + streams
                + size_of_val(batch.places.as_slice())
        }
        ResultPart::Samples(series) => series.iter().map(series_bytes).sum(),
        ResultPart::Fields(batch) => batch.fields.iter().map(field_bytes).sum(),
        ResultPart::Table(batch) => batch.bytes(),
        ResultPart::Texts(batch) => batch.texts.iter().map(|text| text.len() + size_of::<String>()).sum(),
        ResultPart::Patterns(patterns) => patterns.iter().map(pattern_bytes).sum(),
        ResultPart::Stats(_) | ResultPart::Done(_) => 0,
    };
    bytes as u64
}

/// Counts each entry twice, because merging moves it into a tree.
fn field_bytes(field: &FieldSummary) -> usize {
    2 * (size_of::<FieldSummary>() + size_of_val(field.values.as_slice())) + field.text_bytes()
}

fn pair_bytes(pair: &Pair) -> usize {
    size_of::<Pair>() + pair.name.as_bytes().len() + pair.value.as_bytes().len()
}

fn series_bytes(series: &SampleSeries) -> usize {
    let points = series.steps.len() * (size_of::<u32>() + 2 * size_of::<f64>());
    size_of::<SampleSeries>() + points + series.labels.iter().map(pair_bytes).sum::<usize>()
}

fn pattern_bytes(pattern: &PatternSeries) -> usize {
    size_of::<PatternSeries>() + pattern.text.len() + pattern.level.len() + 16 * pattern.counts.len()
}
