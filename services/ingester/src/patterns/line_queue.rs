//! Queue of lines before the miners. If it is full, lines are dropped and counted.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use larch_proto::{AppendRequest, AppendResponse};
use larch_types::{TenantId, Timestamp};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::settings::TeeSettings;

/// Memory of all queued lines: some seconds of a busy node.
const MAX_BYTES: usize = 64 << 20;

/// Rough memory of a row besides its line.
const ROW_BYTES: usize = 64;

/// Level of rows without a detected level.
pub(super) const UNKNOWN_LEVEL: &str = "unknown";

/// Labels of the streams that Loki writes about other streams. They are not mined.
const INTERNAL_LABELS: [&str; 2] = ["__aggregated_metric__=", "__pattern__="];

/// The lines of one push.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct PushLines {
    pub(super) levels: Vec<String>,
    pub(super) streams: Vec<StreamLines>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StreamLines {
    /// Canonical label text.
    pub(super) labels: String,
    pub(super) rows: Vec<Row>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) time: Timestamp,
    pub(super) line: Bytes,
    /// Index in [`PushLines::levels`].
    pub(super) level: Option<u32>,
}

#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) offers: Vec<(TenantId, PushLines)>,
    lines: usize,
    bytes: usize,
}

#[derive(Debug)]
pub(super) struct LineQueue {
    batch_lines: usize,
    max_batches: usize,
    batches: Mutex<Batches>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct Batches {
    /// Takes new lines.
    open: Batch,
    /// Batches that are ready to be mined, the oldest first.
    full: VecDeque<Batch>,
    bytes: usize,
}

impl PushLines {
    /// Call it before the request is moved into the log. The lines are shared, not copied.
    pub(crate) fn new(request: &AppendRequest) -> Self {
        let mut streams = Vec::with_capacity(request.streams.len());
        for stream in &request.streams {
            let entries = stream.entries.iter();
            let row = |entry: &larch_proto::AppendEntry| Row {
                time: entry.timestamp,
                line: entry.line.clone(),
                level: entry.level,
            };
            streams.push(StreamLines { labels: stream.labels.clone(), rows: entries.map(row).collect() });
        }
        Self { levels: request.levels.clone(), streams }
    }

    /// Removes refused streams and duplicate rows. If a client repeats a push with additional rows, the duplicates come
    /// first, so the first rows are removed.
    pub(super) fn keep_new(&mut self, response: &AppendResponse) {
        let mut outcomes = response.outcomes.iter();
        for stream in &mut self.streams {
            let accepted = outcomes.next().filter(|outcome| outcome.refusal.is_none());
            let duplicates = accepted.map_or(usize::MAX, |outcome| outcome.duplicate_rows as usize);
            stream.rows.drain(..duplicates.min(stream.rows.len()));
            if INTERNAL_LABELS.iter().any(|name| stream.labels.contains(name)) {
                stream.rows.clear();
            }
        }
        self.streams.retain(|stream| !stream.rows.is_empty());
    }

    pub(super) fn lines(&self) -> usize {
        self.streams.iter().map(|stream| stream.rows.len()).sum()
    }

    /// Frees all memory that `bytes` does not count. Lines arrive as slices of the body of their push, and would keep all
    /// of it, including padding, metadata and refused rows.
    fn shrink(&mut self) {
        let rows = self.streams.iter().flat_map(|stream| &stream.rows);
        let mut lines = BytesMut::with_capacity(rows.map(|row| row.line.len()).sum());
        self.streams.shrink_to_fit();
        for stream in &mut self.streams {
            stream.rows.shrink_to_fit();
            for row in &mut stream.rows {
                lines.extend_from_slice(&row.line);
                row.line = lines.split().freeze();
            }
        }
    }

    fn bytes(&self) -> usize {
        let rows = self.streams.iter().flat_map(|stream| &stream.rows);
        let texts = self.streams.iter().map(|stream| &stream.labels).chain(&self.levels);
        rows.map(|row| ROW_BYTES + row.line.len()).chain(texts.map(String::len)).sum()
    }
}

impl LineQueue {
    pub(super) fn new(tee: &TeeSettings) -> Self {
        Self {
            batch_lines: tee.batch_size as usize,
            max_batches: tee.flush_queue_size as usize,
            batches: Mutex::default(),
            filled: Notify::new(),
        }
    }

    /// Returns `false` if the queue is full.
    pub(super) fn add(&self, tenant: TenantId, mut offer: PushLines) -> bool {
        let (lines, bytes) = (offer.lines(), offer.bytes());
        if !self.has_room(&self.batches.lock(), bytes) {
            return false;
        }
        offer.shrink();
        let mut batches = self.batches.lock();
        // Other pushes may have taken the room during the copy.
        if !self.has_room(&batches, bytes) {
            return false;
        }
        batches.bytes += bytes;
        batches.open.offers.push((tenant, offer));
        batches.open.lines += lines;
        batches.open.bytes += bytes;
        if batches.open.lines >= self.batch_lines {
            batches.close_batch();
            self.filled.notify_one();
        }
        true
    }

    fn has_room(&self, batches: &Batches, bytes: usize) -> bool {
        batches.bytes + bytes <= MAX_BYTES && batches.full.len() < self.max_batches
    }

    /// Makes the open batch ready.
    pub(super) fn flush(&self) {
        let mut batches = self.batches.lock();
        if !batches.open.offers.is_empty() {
            batches.close_batch();
            self.filled.notify_one();
        }
    }

    /// # Cancel safety
    /// A batch is taken only when this returns.
    pub(super) async fn next(&self) -> Batch {
        loop {
            if let Some(batch) = self.take() {
                return batch;
            }
            self.filled.notified().await;
        }
    }

    pub(super) fn take(&self) -> Option<Batch> {
        let mut batches = self.batches.lock();
        let batch = batches.full.pop_front()?;
        batches.bytes -= batch.bytes;
        if !batches.full.is_empty() {
            // Two batches may have sent only one notification, so each miner wakes the next.
            self.filled.notify_one();
        }
        Some(batch)
    }
}

impl Batches {
    fn close_batch(&mut self) {
        let batch = std::mem::take(&mut self.open);
        self.full.push_back(batch);
    }
}

#[cfg(test)]
mod tests {
    use larch_proto::{Failure, StreamOutcome};
    use larch_types::{ErrorKind, NodeId};

    use super::*;
    use crate::testing::push;

    fn tee(batch_size: u32, flush_queue_size: u32) -> TeeSettings {
        TeeSettings { batch_size, flush_queue_size, ..TeeSettings::default() }
    }

    fn tenant() -> TenantId {
        "acme".parse().unwrap()
    }

    fn lines(offer: &PushLines) -> Vec<String> {
        let rows = offer.streams.iter().flat_map(|stream| &stream.rows);
        rows.map(|row| String::from_utf8_lossy(&row.line).into_owned()).collect()
    }

    #[test]
    fn only_new_lines_are_mined() {
        let request = push(
            1,
            &[
                ("{a=\"1\"}", 1, "again"),
                ("{a=\"1\"}", 2, "new"),
                ("{a=\"2\"}", 3, "refused"),
                ("{a=\"3\"}", 4, "kept"),
                ("{__pattern__=\"x\", a=\"3\"}", 4, "internal"),
            ],
        );
        let failure = Failure { kind: ErrorKind::TooMany, text: "no".to_owned() };
        let outcomes = vec![
            StreamOutcome { duplicate_rows: 1, ..StreamOutcome::default() },
            StreamOutcome { refusal: Some(failure), ..StreamOutcome::default() },
            StreamOutcome::default(),
            StreamOutcome::default(),
        ];
        let response = AppendResponse { node: NodeId::from_u128(1), outcomes };
        let mut offer = PushLines::new(&request);
        offer.keep_new(&response);
        assert_eq!(lines(&offer), ["new", "kept"]);
    }

    #[test]
    fn batches_are_closed_by_lines_or_by_time() {
        let queue = LineQueue::new(&tee(2, 10));
        let offer = || PushLines::new(&push(1, &[("{a=\"1\"}", 1, "x y")]));
        assert!(queue.add(tenant(), offer()));
        assert!(queue.take().is_none());
        assert!(queue.add(tenant(), offer()));
        assert_eq!(queue.take().unwrap().offers.len(), 2);
        queue.flush();
        assert!(queue.take().is_none(), "an empty batch is not mined");
        assert!(queue.add(tenant(), offer()));
        queue.flush();
        assert_eq!(queue.take().unwrap().offers.len(), 1);
        assert_eq!(queue.batches.lock().bytes, 0);
    }

    #[test]
    fn queued_lines_do_not_keep_the_body_of_their_push() {
        let queue = LineQueue::new(&tee(1, 2));
        let body = Bytes::from(b"x y, and padding".to_vec());
        let mut offer = PushLines::new(&push(1, &[("{a=\"1\"}", 1, "")]));
        offer.streams[0].rows[0].line = body.slice(..3);
        assert!(queue.add(tenant(), offer));
        assert!(body.is_unique());
        assert_eq!(lines(&queue.take().unwrap().offers[0].1), ["x y"]);
    }

    #[test]
    fn the_queue_has_a_limit() {
        let queue = LineQueue::new(&tee(1, 2));
        let offer = || PushLines::new(&push(1, &[("{a=\"1\"}", 1, "x y")]));
        assert!(queue.add(tenant(), offer()) && queue.add(tenant(), offer()));
        assert!(!queue.add(tenant(), offer()));
        assert!(queue.take().is_some());
        let long = "x".repeat(MAX_BYTES - 1000);
        assert!(queue.add(tenant(), PushLines::new(&push(1, &[("{a=\"1\"}", 1, &long)]))));
        assert!(queue.take().is_some());
        assert!(!queue.add(tenant(), PushLines::new(&push(1, &[("{a=\"1\"}", 1, &long)]))));
    }
}
