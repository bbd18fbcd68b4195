//! Reads the lines of a file.

use std::io::{self, BufRead, Read};

/// Sixteen times the default of `max_line_size`, which leaves room for the escapes of an export.
const MAX_LINE_BYTES: u64 = 4 << 20;

/// Visits each line that is not blank. A line that is too long arrives as `None`.
pub(super) fn read_lines(mut input: impl BufRead, mut visit: impl FnMut(Option<&str>)) -> io::Result<()> {
    let mut line = Vec::new();
    loop {
        line.clear();
        let length = input.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line)?;
        if length == 0 {
            return Ok(());
        }
        if length as u64 == MAX_LINE_BYTES && !line.ends_with(b"\n") {
            input.skip_until(b'\n')?;
            visit(None);
        } else if !line.trim_ascii().is_empty() {
            visit(Some(String::from_utf8_lossy(&line).trim_start_matches('\u{feff}')));
        }
    }
}
