//! Joins pieces to lines, and skips those that an earlier response has delivered.
//!
//! The API can only start at a second, and podman's times have whole seconds. So the cursor has, for each stream,
//! the time of the last stored piece and the number of pieces with that time.

use std::fmt;

use larch_types::Timestamp;

use super::pieces::{LinePiece, STDERR, STDOUT, Splitter};
use crate::sources::lines::{MAX_LINE_BYTES, to_line, without_newline};

/// A piece of one stream: the `count`th with this time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    nanos: i64,
    count: u64,
}

/// Written as `SECONDS NANOS/COUNT NANOS/COUNT`. Promtail's cursor has only the seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cursor {
    /// The next request starts at this second.
    pub(super) since: i64,
    stored: [Mark; 2],
}

impl Cursor {
    /// Invalid parts mean the start.
    pub(super) fn parse(text: &str) -> Self {
        let mut parts = text.split(' ');
        let since = parts.next().and_then(|seconds| seconds.parse().ok()).unwrap_or(0);
        let mut mark = || {
            let (nanos, count) = parts.next()?.split_once('/')?;
            Some(Mark { nanos: nanos.parse().ok()?, count: count.parse().ok()? })
        };
        Self { since, stored: [mark().unwrap_or_default(), mark().unwrap_or_default()] }
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [out, err] = self.stored;
        write!(f, "{} {}/{} {}/{}", self.since, out.nanos, out.count, err.nanos, err.count)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) stream: usize,
    /// Of its first piece. `None` if that had no valid time.
    pub(super) time: Option<Timestamp>,
    pub(super) text: String,
    pub(super) is_cut: bool,
}

#[derive(Default)]
struct Progress {
    seen: Mark,
    /// The last piece of the last whole line.
    done: Mark,
    /// Once set, nothing is skipped any more, even if the clock steps back.
    has_caught_up: bool,
    /// The time and text of a line without an end.
    open: Option<(Option<Timestamp>, Vec<u8>)>,
}

/// The state of one response.
pub(super) struct Assembler {
    since: i64,
    streams: [Progress; 2],
}

impl Assembler {
    pub(super) fn new(cursor: Cursor) -> Self {
        Self {
            since: cursor.since,
            streams: cursor.stored.map(|done| Progress { done, ..Progress::default() }),
        }
    }

    pub(super) fn push(&mut self, piece: LinePiece) -> Option<Line> {
        let own = &mut self.streams[piece.stream];
        let nanos = piece.time.map_or(own.seen.nanos, Timestamp::nanos);
        own.seen = Mark { nanos, count: if nanos == own.seen.nanos { own.seen.count + 1 } else { 1 } };
        let is_stored = !own.has_caught_up && own.seen <= own.done;
        own.has_caught_up |= own.seen >= own.done;
        if is_stored {
            return None;
        }
        match &mut own.open {
            Some((_, text)) if text.len() > MAX_LINE_BYTES + 1 => {}
            Some((_, text)) => text.extend_from_slice(&piece.text),
            None => own.open = Some((piece.time, piece.text)),
        }
        if piece.ends_line { self.end_line(piece.stream) } else { None }
    }

    /// Returns the lines without an end, after the container has stopped.
    pub(super) fn finish(&mut self) -> Vec<Line> {
        [STDOUT, STDERR].into_iter().filter_map(|stream| self.end_line(stream)).collect()
    }

    /// The place behind the returned lines.
    pub(super) fn cursor(&self) -> Cursor {
        let stored = [self.streams[STDOUT].done, self.streams[STDERR].done];
        let open = self.streams.iter().filter_map(|stream| stream.open.as_ref()?.0);
        // Not the stored marks: a new response may not have reached an unfinished line that lies before them.
        let reached = self.streams[STDOUT].seen.nanos.max(self.streams[STDERR].seen.nanos);
        let nanos = open.map(Timestamp::nanos).fold(reached, i64::min);
        // One second earlier, because the daemon can write the pieces of the two streams slightly out of order.
        let since = if nanos > 0 { nanos / 1_000_000_000 - 1 } else { self.since };
        Cursor { since, stored }
    }

    fn end_line(&mut self, stream: usize) -> Option<Line> {
        let own = &mut self.streams[stream];
        let (time, text) = own.open.take()?;
        own.done = own.seen;
        let text = without_newline(&text);
        Some(Line { stream, time, text: to_line(text), is_cut: text.len() > MAX_LINE_BYTES })
    }
}

/// Reads arbitrary bytes as the logs of a container, with and without a terminal.
pub fn fuzz_docker_logs(data: &[u8]) {
    for has_terminal in [false, true] {
        let mut splitter = Splitter::new(has_terminal);
        let mut pieces = Vec::new();
        drop(data.chunks(50).try_for_each(|chunk| splitter.push(chunk, &mut pieces)));
        let mut assembler = Assembler::new(Cursor::default());
        for piece in pieces.into_iter().chain(splitter.finish()) {
            drop(assembler.push(piece));
        }
        assert_eq!(Cursor::parse(&assembler.cursor().to_string()), assembler.cursor());
    }
}
