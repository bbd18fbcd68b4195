//! The steps of one track, from the ledger through the stages to their checkpoint.
//!
//! Rows depend only on the checkpoint and the steps after it. So a replay produces the same rows, which the server merges.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use larch_pipeline::{Line, Pipeline, Row, Runner, Stream};
use larch_types::{Monotonic, Span, Timestamp};
use tracing::warn;

use super::outlet::Outlet;
use super::ties::Ties;
use crate::files::lines;
use crate::ledger::{Block, Checkpoint, Flush, Input, Page, Pairs, Spool, Step, TrackKey};
use crate::send::Receipt;

/// A checkpoint begins when the steps after the last one are this old or this large. A crash repeats about that much.
const CHECKPOINT_AGE: Duration = Duration::from_secs(1);
const CHECKPOINT_BYTES: u64 = 512 << 10;

/// Bounds the steps behind a row that the server does not take.
const MAX_PENDING_STEPS: usize = 10_000;
const MAX_PENDING_BYTES: u64 = 16 << 20;

/// Servers refuse rows that are further in the future, so a clock that was wrong by more must not set the base time.
const MAX_LEAD: Span = Span::from_mins(9);

/// Shows a line and what the stages did to it.
pub(crate) type Inspector = Arc<dyn Fn(&str) + Send + Sync>;

pub(super) struct Flow {
    pub(super) id: u64,
    pub(super) key: TrackKey,
    runner: Runner,
    ties: Ties,
    free_time: i64,
    checkpoint: Checkpoint,
    /// The steps after the checkpoint, and the size of their lines.
    steps: VecDeque<Step>,
    pending_bytes: u64,
    /// Steps before these numbers have passed the stages, and are in the ledger.
    applied: u64,
    recorded: u64,
    /// The next checkpoint, which waits for the rows before it.
    next: Option<(Checkpoint, Receipt)>,
    /// The rows after that: their receipt, the size of their lines, and when the first was read.
    receipt: Receipt,
    open: Option<(u64, Monotonic)>,
    is_in_ledger: bool,
    has_new_checkpoint: bool,
    /// The labels of the last block.
    stream: Option<(Pairs, Arc<Stream>)>,
    inspector: Option<Inspector>,
}

impl Flow {
    /// A page without a checkpoint starts a new flow.
    pub(super) fn restore(page: Page, pipeline: &Arc<Pipeline>, inspector: Option<&Inspector>) -> Self {
        let is_in_ledger = page.checkpoint.is_some();
        let key = page.key.unwrap_or_default();
        let checkpoint = page.checkpoint.unwrap_or_default();
        let mut runner = Runner::restore(pipeline, &checkpoint.stages).unwrap_or_else(|error| {
            warn!(job = key.job, %error, "the lines that the stages held back are lost");
            Runner::new(pipeline)
        });
        if inspector.is_some() {
            runner.start_tracing();
        }
        let mut steps = VecDeque::from(page.steps);
        // Closes the gap that a damaged record leaves.
        steps.iter_mut().zip(checkpoint.next_step..).for_each(|(step, number)| step.number = number);
        Self {
            id: page.id,
            key,
            runner,
            ties: Ties::restore(&checkpoint.ties),
            free_time: checkpoint.free_time,
            pending_bytes: steps.iter().map(Step::bytes).sum(),
            applied: checkpoint.next_step,
            recorded: checkpoint.next_step + steps.len() as u64,
            steps,
            checkpoint,
            next: None,
            receipt: Receipt::default(),
            open: None,
            is_in_ledger,
            has_new_checkpoint: false,
            stream: None,
            inspector: inspector.cloned(),
        }
    }

    /// The offset of the first block of a file that a crash would repeat.
    pub(super) fn first_pending(&self, file: u64) -> Option<u64> {
        self.steps.iter().filter_map(Step::block).find(|block| block.file == file).map(|block| block.offset)
    }

    pub(super) fn pending_bytes(&self) -> u64 {
        self.pending_bytes
    }

    /// The next step from before the start. All of them must be applied before a new one is added.
    pub(super) fn next_to_replay(&self) -> Option<&Step> {
        self.steps.get((self.applied - self.checkpoint.next_step) as usize)
    }

    pub(super) fn holds_lines(&self) -> bool {
        self.runner.held_from().is_some()
    }

    /// Whether all rows are acknowledged.
    pub(super) fn is_settled(&self) -> bool {
        self.steps.is_empty()
    }

    pub(super) fn has_room(&self, outlet: &Outlet) -> bool {
        let earlier = self.next.as_ref().map_or(0, |(_, receipt)| receipt.open_bytes());
        outlet.has_room_for(earlier + self.receipt.open_bytes())
    }

    /// Whether a new step may be added.
    pub(super) fn accepts_step(&self, outlet: &Outlet, time: Timestamp) -> bool {
        self.next_to_replay().is_none()
            && self.has_room(outlet)
            && self.steps.len() < MAX_PENDING_STEPS
            && self.pending_bytes < MAX_PENDING_BYTES
            && self.runner.paused_until().is_none_or(|until| until <= self.now(time))
    }

    /// Adds a step and applies it. `text` is the decoded block, if it has one. Returns the number of lines.
    pub(super) fn add(&mut self, input: Input, text: &[u8], time: Timestamp, outlet: &mut Outlet) -> u64 {
        let step = Step { number: self.applied, time: self.now(time).nanos(), input: Some(input) };
        self.pending_bytes += step.bytes();
        self.steps.push_back(step);
        self.apply_next(text, outlet)
    }

    /// Releases the entries that have timed out, or all of them. The source must have nothing more to read.
    pub(super) fn flush(&mut self, is_final: bool, time: Timestamp, outlet: &mut Outlet) {
        let is_late =
            self.runner.deadline().is_some_and(|deadline| deadline <= time || deadline > time.plus(MAX_LEAD));
        if self.next_to_replay().is_none() && (is_late || (is_final && self.holds_lines())) {
            // After the clock has stepped back, the deadline is still in its future.
            let time = self.runner.deadline().filter(|_| is_late).map_or(time, |deadline| deadline.max(time));
            self.add(Input::Flush(Flush { is_final }), &[], time, outlet);
        }
    }

    /// Applies the step of [`Self::next_to_replay`]. Returns the number of lines.
    pub(super) fn apply_next(&mut self, text: &[u8], outlet: &mut Outlet) -> u64 {
        let Some(step) = self.steps.get((self.applied - self.checkpoint.next_step) as usize) else {
            return 0;
        };
        let bytes = step.bytes();
        let now = Timestamp::from_nanos(step.time);
        let ties = &mut self.ties;
        let receipt = &self.receipt;
        let inspector = self.inspector.as_ref();
        let mut shown = Vec::new();
        let mut emit = |row: Row<'_>| {
            let timestamp = match row.has_own_timestamp {
                true => Timestamp::from_nanos(ties.assign(row.timestamp.nanos())),
                false => row.timestamp,
            };
            outlet.add(&row, timestamp, receipt, bytes as usize);
        };
        let mut stages = Stages {
            runner: &mut self.runner,
            emit: &mut emit,
            shown: inspector.map(|_| &mut shown),
            lines: 0,
        };
        let used_nanos = match &step.input {
            Some(Input::Block(block)) => {
                stages.push_block(block, text, stream_of(&mut self.stream, block), now)
            }
            Some(Input::Spool(spool)) => stages.push_spool(spool, step.number, now),
            Some(Input::Flush(flush)) => stages.flush(flush.is_final, now),
            None => 0,
        };
        let lines = stages.lines;
        outlet.end_step();
        if let Some(inspector) = inspector {
            shown.iter().for_each(|text| inspector(text));
        }
        self.free_time = step.time.saturating_add(used_nanos as i64);
        self.applied += 1;
        let (open_bytes, opened) = self.open.unwrap_or((0, outlet.now()));
        self.open = Some((open_bytes + bytes, opened));
        lines
    }

    /// Moves the checkpoint as far as the rows are acknowledged.
    pub(super) fn settle(&mut self, now: Monotonic, is_urgent: bool) {
        loop {
            if let Some((checkpoint, _)) = self.next.take_if(|(_, receipt)| receipt.open_bytes() == 0) {
                let done = self.steps.drain(..(checkpoint.next_step - self.checkpoint.next_step) as usize);
                self.pending_bytes -= done.map(|step| step.bytes()).sum::<u64>();
                self.checkpoint = checkpoint;
                self.has_new_checkpoint = true;
            }
            let is_due = |(bytes, opened): (u64, Monotonic)| {
                bytes >= CHECKPOINT_BYTES || now.since(opened) >= CHECKPOINT_AGE
            };
            if self.next.is_some() || !self.open.is_some_and(|open| is_urgent || is_due(open)) {
                return;
            }
            let stages = self.runner.save();
            let ties = self.ties.save();
            let checkpoint = Checkpoint { next_step: self.applied, stages, ties, free_time: self.free_time };
            self.next = Some((checkpoint, std::mem::take(&mut self.receipt)));
            self.open = None;
        }
    }

    pub(super) fn has_changes(&self) -> bool {
        !self.is_in_ledger || self.has_new_checkpoint || self.recorded < self.applied
    }

    /// The changes since the last call, or the whole state.
    pub(super) fn take_page(&mut self, is_whole: bool) -> Page {
        let is_whole = is_whole || !self.is_in_ledger;
        let steps =
            self.steps.iter().filter(|step| is_whole || step.number >= self.recorded).cloned().collect();
        let checkpoint = (is_whole || self.has_new_checkpoint).then(|| self.checkpoint.clone());
        self.recorded = self.checkpoint.next_step + self.steps.len() as u64;
        self.is_in_ledger = true;
        self.has_new_checkpoint = false;
        Page { id: self.id, key: is_whole.then(|| self.key.clone()), checkpoint, steps, ..Page::default() }
    }

    /// Later than all earlier lines, even if the clock has stepped back.
    fn now(&self, time: Timestamp) -> Timestamp {
        let free = Timestamp::from_nanos(self.free_time);
        if free > time.plus(MAX_LEAD) { time } else { time.max(free) }
    }
}

/// The stages during one step. Each method returns the nanoseconds that its lines have used.
struct Stages<'a> {
    runner: &'a mut Runner,
    emit: &'a mut dyn FnMut(Row<'_>),
    /// The explanations of a dry run.
    shown: Option<&'a mut Vec<String>>,
    lines: u64,
}

impl Stages<'_> {
    fn push_block(&mut self, block: &Block, text: &[u8], stream: &Arc<Stream>, now: Timestamp) -> usize {
        for (offset, line) in lines(text).filter(|(offset, _)| *offset > 0 || !block.starts_inside_line) {
            self.push(Line {
                stream,
                text: line,
                timestamp: now.plus(Span::from_nanos(offset as i64)),
                has_own_timestamp: false,
                metadata: &[],
                position: (block.file << 40).wrapping_add(block.offset + offset as u64),
                now,
            });
        }
        text.len().max(block.length as usize)
    }

    fn push_spool(&mut self, spool: &Spool, number: u64, now: Timestamp) -> usize {
        let streams: Vec<_> = spool.streams.iter().map(|labels| Stream::new(labels.to_labels())).collect();
        for (index, line) in spool.lines.iter().enumerate() {
            let Some(stream) = streams.get(line.stream as usize) else { continue };
            let shared = line.shared_metadata.and_then(|index| spool.shared_metadata.get(index as usize));
            let pairs = line.metadata.iter().chain(shared.into_iter().flat_map(Pairs::iter));
            let metadata: Vec<_> = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
            self.push(Line {
                stream,
                text: line.text.as_bytes(),
                timestamp: line
                    .timestamp
                    .map_or(now.plus(Span::from_nanos(index as i64)), Timestamp::from_nanos),
                has_own_timestamp: line.timestamp.is_some() && !spool.may_repeat,
                metadata: &metadata,
                position: (number << 24).wrapping_add(index as u64),
                now,
            });
        }
        spool.lines.len()
    }

    fn flush(&mut self, is_final: bool, now: Timestamp) -> usize {
        self.run(None, |runner, emit| if is_final { runner.finish(emit) } else { runner.expire(now, emit) });
        0
    }

    fn push(&mut self, line: Line<'_>) {
        self.lines += 1;
        self.run(Some(line.text), |runner, emit| runner.push(line, emit));
    }

    fn run(&mut self, input: Option<&[u8]>, work: impl FnOnce(&mut Runner, &mut dyn FnMut(Row<'_>))) {
        let Some(shown) = &mut self.shown else { return work(self.runner, self.emit) };
        let mut rows = String::new();
        work(self.runner, &mut |row| {
            rows += &describe(&row);
            (self.emit)(row);
        });
        let input = input.map(|text| format!("in   {}\n", String::from_utf8_lossy(text))).unwrap_or_default();
        let trace: String =
            self.runner.take_trace().iter().map(|change| format!("     {change}\n")).collect();
        shown.push(format!("{input}{trace}{rows}"));
    }
}

fn describe(row: &Row<'_>) -> String {
    let time = jiff::Timestamp::from_nanosecond(row.timestamp.nanos().into()).unwrap_or_default();
    let mut text = format!("out  {time} {}", row.stream.text());
    for (name, value) in row.metadata {
        text += &format!(" {name}={value:?}");
    }
    if let Some(tenant) = row.stream.tenant() {
        text += &format!(" for the tenant {tenant}");
    }
    format!("{text}\n     {}\n", String::from_utf8_lossy(row.text).replace('\n', "\n     "))
}

fn stream_of<'a>(last: &'a mut Option<(Pairs, Arc<Stream>)>, block: &Block) -> &'a Arc<Stream> {
    last.take_if(|(labels, _)| *labels != block.labels);
    &last.get_or_insert_with(|| (block.labels.clone(), Stream::new(block.labels.to_labels()))).1
}
