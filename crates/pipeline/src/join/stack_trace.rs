//! Joins stack traces of Java, Python, Go and Node.js without configuration.
//!
//! Only a line that may start a trace is held. Some lines, such as blank ones, belong to a trace only if it goes on after
//! them. They are held as entries of their own until the next line decides:
//!
//! ```text
//! ERROR request failed           held
//!                                perhaps
//! java.io.IOException: closed    perhaps
//!     at shop.Cart.save(…)       joins all four
//! INFO next request              releases the entry
//! ```

use std::sync::LazyLock;

use larch_types::Span;
use regex::bytes::Regex;

use super::MAX_HELD;
use crate::entry::Entry;
use crate::stage::{Flow, Memory, Stage, Work};

/// A program writes a trace at once. Together with a batch, the wait stays below two seconds.
const MAX_WAIT: Span = Span::from_millis(500);

/// Undecided lines in a row. Messages of exceptions rarely have more.
const MAX_UNDECIDED: usize = 8;

/// The kind of the last line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LineKind {
    /// A log line about an error.
    Message,
    /// The name of an exception in Java or Node.js.
    Exception,
    Frames,
    /// The properties of an error that Node.js prints in braces.
    Properties,
    /// `/app/index.js:3`, which Node.js follows with the source line and a caret.
    Location,
    SourceLine,
    Python,
    PythonException,
    /// The sentence between two chained tracebacks.
    PythonCause,
    Go,
}

/// In the order of their saved numbers.
const KINDS: [LineKind; 10] = [
    LineKind::Message,
    LineKind::Exception,
    LineKind::Frames,
    LineKind::Properties,
    LineKind::Location,
    LineKind::SourceLine,
    LineKind::Python,
    LineKind::PythonException,
    LineKind::PythonCause,
    LineKind::Go,
];

enum Continuation {
    Continues(LineKind),
    Undecided(LineKind),
    Ends,
}

struct Shapes {
    alarm: Regex,
    exception: Regex,
    frame: Regex,
    location: Regex,
    python_exception: Regex,
    go_start: Regex,
    go_line: Regex,
    go_call: Regex,
}

#[expect(clippy::expect_used, reason = "the expressions are constants, and tests run them")]
static SHAPES: LazyLock<Shapes> = LazyLock::new(|| {
    let regex = |text: &str| Regex::new(&format!("(?-u){text}")).expect("a valid regex");
    Shapes {
        alarm: regex("ERROR|Error|error|Exception|Throwable|FATAL|SEVERE|CRITICAL|WARN|Traceback|panic"),
        exception: regex(r"^(Uncaught )?([\w$]+\.)*[\w$]*(Exception|Error|Throwable)( \[\w+\])?(:|$)"),
        frame: regex(r"^(\s+at \S|\s+\.\.\. \d+ |\s*(Caused by|Suppressed): )"),
        location: regex(r"^(/|file://|node:)\S+:\d+$"),
        python_exception: regex(r"^[A-Za-z_][\w.]*(: |:?$)"),
        go_start: regex(r"^(panic: |fatal error: )|http: panic serving "),
        go_line: regex(
            r"^(\t|goroutine \d+ .*\]:$|\[signal |created by |runtime stack:$|exit status \d+$|\.\.\.)",
        ),
        go_call: regex(r"^\S+\(.*\)$"),
    }
});

#[derive(Debug)]
pub(crate) struct StackTraces {
    max_bytes: usize,
}

impl StackTraces {
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self { max_bytes }
    }

    /// Appends the undecided lines and this one to the trace. Returns false if it would be too long.
    fn append(&self, memory: &mut Memory, first: usize, entry: &Entry, kind: LineKind) -> bool {
        let key = memory.held[first].key;
        let bytes: usize =
            memory.held.iter().filter(|held| held.key == key).map(|held| held.entry.text.len() + 1).sum();
        if bytes + entry.text.len() > self.max_bytes {
            return false;
        }
        let undecided: Vec<_> = memory.held.extract_if(first + 1.., |held| held.key == key).collect();
        let trace = &mut memory.held[first];
        for held in undecided {
            trace.append_line(&held.entry.text);
        }
        trace.append_line(&entry.text);
        trace.state = kind as u8;
        trace.deadline = entry.now.plus(MAX_WAIT);
        true
    }
}

impl Stage for StackTraces {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let memory = &mut *work.memory;
        let deadline = entry.now.plus(MAX_WAIT);
        let mut next = None;
        if !memory.held.is_empty()
            && let key = entry.labels_id()
            && let Some(first) = memory.find(key)
        {
            let lines = memory.held.iter().filter(|held| held.key == key);
            let (count, last) = lines.fold((0, 0), |(count, _), held| (count + 1, held.state));
            match KINDS.get(usize::from(last)).map_or(Continuation::Ends, |kind| judge(*kind, &entry.text)) {
                Continuation::Continues(kind) if self.append(memory, first, entry, kind) => {
                    return Flow::Held;
                }
                Continuation::Continues(kind) => next = Some(kind),
                Continuation::Undecided(kind) if count <= MAX_UNDECIDED => {
                    // They time out together, so that they stay in order.
                    for held in memory.held.iter_mut().filter(|held| held.key == key) {
                        held.deadline = deadline;
                    }
                    return memory.hold(key, entry, deadline, kind as u8);
                }
                Continuation::Undecided(_) | Continuation::Ends => {}
            }
            memory.release(|held| held.key == key);
        }
        let Some(kind) = next.or_else(|| start(&entry.text)) else { return Flow::Next };
        memory.make_room(MAX_HELD);
        memory.hold(entry.labels_id(), entry, deadline, kind as u8)
    }
}

/// `None` if the line cannot start a trace.
fn start(line: &[u8]) -> Option<LineKind> {
    match line.first()? {
        // JSON has its trace in a member.
        b'{' => None,
        b' ' | b'\t' if SHAPES.frame.is_match(line) => Some(LineKind::Frames),
        b'/' | b'f' | b'n' if SHAPES.location.is_match(line) => Some(LineKind::Location),
        _ if line.starts_with(b"goroutine ") && SHAPES.go_line.is_match(line) => Some(LineKind::Go),
        _ if !SHAPES.alarm.is_match(line) => None,
        _ if is_traceback(line) => Some(LineKind::Python),
        _ if SHAPES.go_start.is_match(line) => Some(LineKind::Go),
        _ if SHAPES.exception.is_match(line) => Some(LineKind::Exception),
        _ => Some(LineKind::Message),
    }
}

fn judge(kind: LineKind, line: &[u8]) -> Continuation {
    use Continuation::{Continues, Undecided};
    let is_indented = matches!(line.first(), Some(b' ' | b'\t'));
    match kind {
        _ if line.trim_ascii().is_empty() => Undecided(kind),
        LineKind::Message | LineKind::Exception | LineKind::Frames if SHAPES.frame.is_match(line) => {
            Continues(if line.ends_with(b" {") { LineKind::Properties } else { LineKind::Frames })
        }
        LineKind::Message | LineKind::PythonCause if line.starts_with(b"Traceback") && is_traceback(line) => {
            Continues(LineKind::Python)
        }
        LineKind::Message if SHAPES.exception.is_match(line) => Undecided(LineKind::Exception),
        LineKind::Frames if line.starts_with(b"Node.js v") => Continues(LineKind::Frames),
        LineKind::Exception | LineKind::Frames if is_indented => Undecided(kind),
        LineKind::Properties if is_indented => Continues(LineKind::Properties),
        LineKind::Properties if line == b"}" => Continues(LineKind::Frames),
        LineKind::Location => Undecided(LineKind::SourceLine),
        LineKind::SourceLine if line.trim_ascii().iter().all(|byte| *byte == b'^') => {
            Continues(LineKind::Message)
        }
        LineKind::Python if is_indented => Continues(LineKind::Python),
        LineKind::Python if SHAPES.python_exception.is_match(line) => Continues(LineKind::PythonException),
        LineKind::PythonException if is_python_cause(line) => Continues(LineKind::PythonCause),
        LineKind::Go if SHAPES.go_line.is_match(line) => Continues(LineKind::Go),
        LineKind::Go if SHAPES.go_call.is_match(line) => Undecided(LineKind::Go),
        _ => Continuation::Ends,
    }
}

fn is_traceback(line: &[u8]) -> bool {
    line.ends_with(b"Traceback (most recent call last):")
}

fn is_python_cause(line: &[u8]) -> bool {
    line.starts_with(b"During handling of the above exception")
        || line.starts_with(b"The above exception was")
}
