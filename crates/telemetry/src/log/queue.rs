//! Bounded queue of log lines, with a thread that writes them.
//!
//! A write to standard error blocks if its reader stops reading. So a separate thread writes the lines, and
//! no request has to wait. If the queue is full, lines are dropped and counted, and the next line that is
//! written is preceded by a notice with their number.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// About ten thousand average lines. This is more than a burst of errors writes while the reader is busy,
/// and takes little memory.
const MAX_QUEUED_BYTES: usize = 4 * 1024 * 1024;

/// Formats the notice about dropped lines from their number.
pub(crate) type DescribeDropped = Box<dyn Fn(u64) -> String + Send>;

/// Queue of log lines. Clones share it.
#[derive(Clone)]
pub(crate) struct Queue(Arc<SharedBacklog>);

struct SharedBacklog {
    backlog: Mutex<Backlog>,
    filled: Condvar,
    emptied: Condvar,
}

#[derive(Default)]
struct Backlog {
    lines: VecDeque<String>,
    bytes: usize,
    dropped: u64,
    writing: bool,
}

impl Queue {
    /// Starts the writer thread. It runs until the process ends, as the global subscriber cannot be removed.
    pub(crate) fn start(
        out: impl Write + Send + 'static,
        describe_dropped: DescribeDropped,
    ) -> io::Result<Self> {
        let shared = SharedBacklog {
            backlog: Mutex::new(Backlog::default()),
            filled: Condvar::new(),
            emptied: Condvar::new(),
        };
        let queue = Self(Arc::new(shared));
        let writer = queue.clone();
        thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || writer.write_all(out, &describe_dropped))?;
        Ok(queue)
    }

    /// Queues a line without blocking. Returns false if it was dropped.
    pub(crate) fn push(&self, line: String) -> bool {
        let mut backlog = self.0.backlog.lock();
        if backlog.bytes + line.len() > MAX_QUEUED_BYTES {
            backlog.dropped += 1;
            return false;
        }
        backlog.bytes += line.len();
        backlog.lines.push_back(line);
        self.0.filled.notify_one();
        true
    }

    /// Waits until all lines are written, for at most `budget`. Returns false on timeout.
    pub(crate) fn flush(&self, budget: Duration) -> bool {
        let busy = |backlog: &mut Backlog| backlog.writing || !backlog.lines.is_empty();
        !self.0.emptied.wait_while_for(&mut self.0.backlog.lock(), busy, budget).timed_out()
    }

    fn write_all(&self, mut out: impl Write, describe_dropped: &DescribeDropped) {
        loop {
            let (line, dropped) = self.next();
            if dropped > 0 {
                write_line(&mut out, &describe_dropped(dropped));
            }
            write_line(&mut out, &line);
        }
    }

    fn next(&self) -> (String, u64) {
        let mut backlog = self.0.backlog.lock();
        backlog.writing = false;
        loop {
            if let Some(line) = backlog.lines.pop_front() {
                backlog.bytes -= line.len();
                backlog.writing = true;
                return (line, std::mem::take(&mut backlog.dropped));
            }
            self.0.emptied.notify_all();
            self.0.filled.wait(&mut backlog);
        }
    }
}

/// Writes a line. Errors are ignored: there is no other place to report them.
pub(crate) fn write_line(out: &mut impl Write, line: &str) {
    out.write_all(line.as_bytes()).ok();
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    /// Writer that waits for a permit before each write and forwards what is written.
    struct GatedWriter {
        permits: mpsc::Receiver<()>,
        written: mpsc::SyncSender<String>,
    }

    impl Write for GatedWriter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.permits.recv().map_err(io::Error::other)?;
            let text = String::from_utf8_lossy(bytes).into_owned();
            self.written.send(text).map_err(io::Error::other)?;
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_stalled_reader_loses_lines_but_never_blocks() {
        let (permit, permits) = mpsc::sync_channel(64);
        let (written, lines) = mpsc::sync_channel(64);
        let tell = Box::new(|count| format!("dropped {count}\n"));
        let queue = Queue::start(GatedWriter { permits, written }, tell).unwrap();
        assert!(queue.push("first\n".to_owned()));
        permit.send(()).unwrap();
        assert_eq!(lines.recv().unwrap(), "first\n");
        // Without permits, the thread holds one line and the queue four. The others are dropped.
        let big = "x".repeat(MAX_QUEUED_BYTES / 4);
        let kept = (0..10).filter(|_| queue.push(big.clone())).count();
        assert!((4..=5).contains(&kept), "{kept}");
        assert!(!queue.flush(Duration::ZERO));
        (0..64).for_each(|_| permit.send(()).unwrap());
        assert!(queue.flush(Duration::from_secs(60)));
        let read: Vec<String> = lines.try_iter().collect();
        assert_eq!(read.iter().filter(|line| **line == big).count(), kept);
        // The notice follows the drops. There can be two, if the thread took a line between them.
        let told = read.iter().filter_map(|line| line.strip_prefix("dropped "));
        assert_eq!(told.map(|count| count.trim_end().parse::<usize>().unwrap()).sum::<usize>(), 10 - kept);
    }

    #[test]
    fn lines_of_concurrent_threads_stay_whole() {
        let (written, lines) = mpsc::sync_channel(1000);
        let (permit, permits) = mpsc::sync_channel(1000);
        let queue = Queue::start(GatedWriter { permits, written }, Box::new(|_| String::new())).unwrap();
        thread::scope(|scope| {
            for thread in 0..4 {
                let queue = &queue;
                scope.spawn(move || {
                    (0..100).for_each(|index| assert!(queue.push(format!("{thread} {index}\n"))))
                });
            }
        });
        (0..400).for_each(|_| permit.send(()).unwrap());
        assert!(queue.flush(Duration::from_secs(60)));
        let mut next = [0; 4];
        for line in lines.try_iter() {
            let (thread, index) = line.trim_end().split_once(' ').unwrap();
            let thread: usize = thread.parse().unwrap();
            assert_eq!(index.parse(), Ok(next[thread]));
            next[thread] += 1;
        }
        assert_eq!(next, [100; 4]);
    }
}
