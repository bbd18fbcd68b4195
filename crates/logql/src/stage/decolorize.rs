//! `decolorize`: removes terminal control sequences from the line.

use std::sync::LazyLock;

use larch_template::Regex;
use memchr::{memchr, memmem};

use crate::regex::compile_for_template;
use crate::stage::Row;

/// An introducer followed by a string up to a bell character, or by parameters and a final character.
const SEQUENCE: &str = concat!(
    r"[\x1B\x9B][[\]()#;?]*",
    r"(?:(?:(?:[a-zA-Z\d]*(?:;[a-zA-Z\d]*)*)?\x07)",
    r"|(?:(?:\d{1,4}(?:;\d{0,4})*)?[\dA-PRZcf-ntqry=><~]))"
);

#[expect(clippy::expect_used, reason = "the expression is a constant, and a test compiles it")]
static SEQUENCES: LazyLock<Regex> = LazyLock::new(|| compile_for_template(SEQUENCE).expect("a valid regex"));

#[derive(Debug, Clone, Copy, Default)]
pub struct Decolorize;

impl Decolorize {
    pub fn run(self, row: &mut Row<'_>) {
        if !may_be_colored(row.line()) {
            return;
        }
        row.line.replace(copy_without_sequences);
    }

    /// Appends the line without its sequences to `out`, unless it cannot have any. Returns whether it had one.
    pub fn copy(self, line: &[u8], out: &mut Vec<u8>) -> bool {
        may_be_colored(line) && copy_without_sequences(line, out)
    }
}

fn copy_without_sequences(line: &[u8], out: &mut Vec<u8>) -> bool {
    let mut copied = 0;
    for found in SEQUENCES.matcher.find_iter(line) {
        out.extend_from_slice(&line[copied..found.start]);
        copied = found.end;
    }
    out.extend_from_slice(&line[copied..]);
    copied > 0
}

/// The introducers: escape, and U+009B, which has two bytes.
fn may_be_colored(line: &[u8]) -> bool {
    memchr(0x1b, line).is_some() || memmem::find(line, "\u{9b}".as_bytes()).is_some()
}
