//! Buffers rows of a tail until they are sent.
//!
//! Rows are delayed a little, so that late rows can be sorted in. If the client does not read, further rows
//! are dropped, and the next frame lists them.

use std::collections::{BTreeMap, VecDeque};
use std::mem::size_of;
use std::sync::Arc;
use std::time::Duration;

use larch_api::{DroppedEntry, MAX_TAIL_FRAME_ENTRIES};
use larch_logql::{LabelSet, LogRow};
use larch_types::{Monotonic, Timestamp};

use super::shares::Shares;

/// Live rows that can wait for the client: ten frames.
const MAX_WAITING: usize = 10 * MAX_TAIL_FRAME_ENTRIES;

/// Delayed rows: as many as a fast tail gets in the longest delay.
const MAX_HELD: usize = 20_000;

/// Dropped rows that are listed. Further ones are not reported.
const MAX_DROPPED: usize = 1000;

/// Their labels, which a frame repeats for each of them, get a sixteenth of the memory for rows: up to 1 MB.
const DROPPED_DIVISOR: usize = 16;

/// Bytes of lines in one frame. A frame is in memory twice: here, and as JSON that waits for the client.
const MAX_FRAME_BYTES: usize = 128 << 10;

/// Time of the row, and a number in the order of arrival.
type Place = (Timestamp, u64);

#[derive(Debug)]
pub(super) struct Buffer {
    delay: Duration,
    shares: Shares,
    /// Delayed rows.
    held: BTreeMap<Place, LogRow>,
    /// In the order of arrival. Includes rows that were released early.
    arrivals: VecDeque<(Monotonic, Place)>,
    next: u64,
    /// Released rows. Those of the backlog come first.
    waiting: VecDeque<LogRow>,
    /// How many waiting rows are from the backlog.
    backlog: usize,
    /// Memory of all delayed and waiting rows.
    bytes: usize,
    dropped: Vec<DroppedEntry>,
    /// Memory of their labels.
    dropped_bytes: usize,
}

impl Buffer {
    pub(super) fn new(delay: Duration, shares: Shares) -> Self {
        Self {
            delay,
            shares,
            held: BTreeMap::new(),
            arrivals: VecDeque::new(),
            next: 0,
            waiting: VecDeque::new(),
            backlog: 0,
            bytes: 0,
            dropped: Vec::new(),
            dropped_bytes: 0,
        }
    }

    /// Adds rows from before the tail, newest first. Drops the oldest if there is not enough room.
    pub(super) fn add_backlog(&mut self, newest_first: impl Iterator<Item = LogRow>) {
        for row in newest_first {
            if self.has_room(&row) {
                self.bytes += bytes_of(&row);
                self.waiting.push_front(row);
                self.backlog += 1;
            } else {
                self.drop_row(row.timestamp, row.labels.stream);
            }
        }
    }

    /// Adds a row that arrives now.
    pub(super) fn add(&mut self, row: LogRow, now: Monotonic) {
        if self.arrivals.len() >= MAX_HELD || !self.has_room(&row) {
            self.drop_row(row.timestamp, row.labels.stream);
            return;
        }
        self.bytes += bytes_of(&row);
        let place = (row.timestamp, self.next);
        self.next += 1;
        self.arrivals.push_back((now, place));
        self.held.insert(place, row);
    }

    /// An empty buffer accepts any row, even if many tails share the memory.
    fn has_room(&self, row: &LogRow) -> bool {
        self.bytes == 0 || self.bytes + bytes_of(row) <= self.shares.row_bytes()
    }

    /// Releases rows whose delay is over, and all older rows, which would otherwise be out of order.
    pub(super) fn release(&mut self, now: Monotonic) {
        let mut newest: Option<Place> = None;
        while let Some((arrived, place)) = self.arrivals.front()
            && now.since(*arrived) >= self.delay
        {
            newest = newest.max(Some(*place));
            self.arrivals.pop_front();
        }
        let Some(newest) = newest else { return };
        let later = self.held.split_off(&(newest.0, newest.1 + 1));
        for row in std::mem::replace(&mut self.held, later).into_values() {
            if self.waiting.len() - self.backlog < MAX_WAITING {
                self.waiting.push_back(row);
            } else {
                self.bytes -= bytes_of(&row);
                self.drop_row(row.timestamp, row.labels.stream);
            }
        }
    }

    /// Time until the next row can be released. `None` if no row is delayed.
    pub(super) fn due_in(&self, now: Monotonic) -> Option<Duration> {
        let (arrived, _) = self.arrivals.front()?;
        Some(self.delay.saturating_sub(now.since(*arrived)))
    }

    pub(super) fn drop_row(&mut self, timestamp: Timestamp, labels: Arc<LabelSet>) {
        if self.dropped.len() < MAX_DROPPED && self.dropped_bytes < self.shares.row_bytes() / DROPPED_DIVISOR
        {
            self.dropped_bytes += labels.bytes();
            self.dropped.push(DroppedEntry { timestamp, labels });
        }
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty() || !self.dropped.is_empty()
    }

    /// Returns rows for the next frame, and the rows dropped before them.
    pub(super) fn take_frame(&mut self) -> (Vec<LogRow>, Vec<DroppedEntry>) {
        let mut rows = Vec::new();
        let mut line_bytes = 0;
        while rows.len() < MAX_TAIL_FRAME_ENTRIES
            && line_bytes < MAX_FRAME_BYTES
            && let Some(row) = self.waiting.pop_front()
        {
            line_bytes += row.line.len();
            self.bytes -= bytes_of(&row);
            rows.push(row);
        }
        self.backlog = self.backlog.saturating_sub(rows.len());
        self.dropped_bytes = 0;
        (rows, std::mem::take(&mut self.dropped))
    }
}

/// Memory of a row, without the labels that it shares with its stream.
fn bytes_of(row: &LogRow) -> usize {
    size_of::<LogRow>() + row.line.len() + row.labels.metadata.bytes() + row.labels.parsed.bytes()
}

#[cfg(test)]
mod tests {
    use larch_logql::EntryLabels;

    use super::*;

    #[test]
    fn dropped_rows_with_large_labels_are_few() {
        let mut buffer = Buffer::new(Duration::ZERO, Shares::default());
        let labels = Arc::new(LabelSet::from_pairs([("a", "x".repeat(1 << 15).as_str())]));
        for _ in 0..2 {
            (0..MAX_DROPPED).for_each(|_| buffer.drop_row(Timestamp::EPOCH, Arc::clone(&labels)));
            assert_eq!(buffer.take_frame().1.len(), 32);
        }
    }

    fn at(second: u64) -> Monotonic {
        Monotonic::from_start(Duration::from_secs(second))
    }

    fn row(second: i64, line: &str) -> LogRow {
        LogRow {
            timestamp: Timestamp::from_secs(second),
            line: line.as_bytes().into(),
            labels: EntryLabels::default(),
        }
    }

    fn lines(buffer: &mut Buffer) -> Vec<String> {
        let (rows, _) = buffer.take_frame();
        rows.iter().map(|row| String::from_utf8_lossy(&row.line).into_owned()).collect()
    }

    #[test]
    fn late_rows_sort_in() {
        let mut buffer = Buffer::new(Duration::from_secs(3), Shares::default());
        buffer.add(row(20, "b"), at(0));
        buffer.add(row(10, "a"), at(2));
        buffer.add(row(30, "c"), at(2));
        assert_eq!(buffer.due_in(at(2)), Some(Duration::from_secs(1)));
        buffer.release(at(2));
        assert!(!buffer.has_waiting());
        buffer.release(at(3));
        assert_eq!(lines(&mut buffer), ["a", "b"], "the one that is late is not shown behind");
        buffer.release(at(5));
        assert_eq!(lines(&mut buffer), ["c"]);
        assert_eq!(buffer.due_in(at(5)), None);
    }

    #[test]
    fn without_delay_rows_go_on_in_the_order_of_time() {
        let mut buffer = Buffer::new(Duration::ZERO, Shares::default());
        for (second, line) in [(2, "b"), (1, "a"), (2, "c")] {
            buffer.add(row(second, line), at(0));
        }
        assert_eq!(buffer.due_in(at(0)), Some(Duration::ZERO));
        buffer.release(at(0));
        assert_eq!(lines(&mut buffer), ["a", "b", "c"]);
    }

    #[test]
    fn what_waits_is_bounded_and_the_rest_is_named() {
        let mut buffer = Buffer::new(Duration::ZERO, Shares::default());
        for second in 0..5000 {
            buffer.add(row(second, "x"), at(0));
            buffer.release(at(0));
        }
        let (rows, dropped) = buffer.take_frame();
        assert_eq!((rows.len(), rows[99].timestamp), (100, Timestamp::from_secs(99)));
        assert_eq!((dropped.len(), dropped[0].timestamp), (1000, Timestamp::from_secs(1000)));
        let mut frames = 1;
        while buffer.has_waiting() {
            let (_, dropped) = buffer.take_frame();
            assert!(dropped.is_empty(), "each is named once");
            frames += 1;
        }
        assert_eq!((frames, buffer.bytes), (10, 0));
        buffer.add(row(1, &"x".repeat(buffer.shares.row_bytes())), at(0));
        buffer.add(row(2, "y"), at(0));
        buffer.release(at(0));
        let (rows, dropped) = buffer.take_frame();
        assert_eq!((rows.len(), dropped.len(), buffer.bytes), (1, 1, 0));
    }
    #[test]
    fn rows_from_before_come_first_and_are_bounded_too() {
        let mut buffer = Buffer::new(Duration::ZERO, Shares::default());
        let long = "x".repeat(buffer.shares.row_bytes() / 10);
        buffer.add_backlog((0..12).rev().map(|second| row(second, &long)));
        buffer.add(row(20, "live"), at(0));
        buffer.release(at(0));
        let mut times = Vec::new();
        let mut frames = 0;
        let mut named = 0;
        while buffer.has_waiting() {
            let (rows, dropped) = buffer.take_frame();
            assert!(rows.iter().map(|row| row.line.len()).sum::<usize>() < MAX_FRAME_BYTES + long.len());
            times.extend(rows.iter().map(|row| row.timestamp.nanos() / 1_000_000_000));
            frames += 1;
            named += dropped.len();
        }
        assert_eq!(times, [3, 4, 5, 6, 7, 8, 9, 10, 11, 20], "the oldest are dropped");
        assert_eq!((frames, named, buffer.bytes, buffer.backlog), (10, 3, 0, 0));
    }

    #[test]
    fn many_backlog_rows_do_not_crowd_out_live_ones() {
        let mut buffer = Buffer::new(Duration::ZERO, Shares::default());
        buffer.add_backlog((0..5000).rev().map(|second| row(second, "x")));
        buffer.add(row(6000, "live"), at(0));
        buffer.release(at(0));
        let mut rows = 0;
        let mut dropped = 0;
        while buffer.has_waiting() {
            let frame = buffer.take_frame();
            rows += frame.0.len();
            dropped += frame.1.len();
        }
        assert_eq!((rows, dropped), (5001, 0));
    }
}
