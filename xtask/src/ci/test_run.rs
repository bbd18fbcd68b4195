//! Runs all tests and adds up the results of the test suites, which cargo prints one by one.

use std::io::{self, BufRead, BufReader, PipeReader, Write};
use std::path::Path;

use super::{EVERYTHING, StepReport, clippy};
use crate::failure::Failure;
use crate::repository::cargo;

pub(super) fn run(root: &Path) -> Result<StepReport, Failure> {
    run_and_count(root, || {})
}

pub(super) fn run_beside_lints(root: &Path) -> Result<StepReport, Failure> {
    run_and_count(root, || clippy::start_in_background(root))
}

fn run_and_count(root: &Path, on_running: impl FnOnce()) -> Result<StepReport, Failure> {
    let name = format!("cargo test {}", EVERYTHING.join(" "));
    println!("{name}");
    let failed = |e| Failure::because(format!("run `{name}`"), e);
    let (reader, writer) = io::pipe().map_err(failed)?;
    // A single pipe keeps the names of test suites (stderr) before their results (stdout).
    let mut command = cargo(root);
    command.args(["test", "--no-fail-fast"]).args(EVERYTHING);
    command.stdout(writer.try_clone().map_err(failed)?).stderr(writer);
    let mut child = command.spawn().map_err(failed)?;
    // The command holds the write ends of the pipe. Without this, the reader would never see the end.
    drop(command);
    let counted = pass_through(reader, on_running).map_err(failed);
    let status = child.wait().map_err(failed)?;
    let counts = counted?;
    if !status.success() {
        return Err(Failure::new(format!("`{name}` failed: {status}; so far {}", counts.text())));
    }
    if counts.passed == 0 {
        return Err(Failure::new(format!("`{name}` ran no test")));
    }
    let mut skipped = Vec::new();
    if counts.ignored > 0 {
        skipped.push(format!("{} ignored tests", counts.ignored));
    }
    Ok(StepReport { note: Some(counts.text()), skipped })
}

/// Calls `on_running` at the first test suite, when Cargo has built all of them and released its lock.
fn pass_through(reader: PipeReader, on_running: impl FnOnce()) -> io::Result<Counts> {
    let mut on_running = Some(on_running);
    let mut counts = Counts::default();
    let mut reader = BufReader::new(reader);
    let mut out = io::stdout();
    let mut line = Vec::new();
    while reader.read_until(b'\n', &mut line)? > 0 {
        if let Some(on_running) = on_running.take_if(|_| line.starts_with(b"running ")) {
            on_running();
        }
        counts.add(&String::from_utf8_lossy(&line));
        out.write_all(&line)?;
        line.clear();
    }
    out.flush()?;
    Ok(counts)
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Counts {
    suites: u64,
    passed: u64,
    failed: u64,
    ignored: u64,
}

impl Counts {
    /// `test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.01s`
    fn add(&mut self, line: &str) {
        let Some((_, numbers)) = line.strip_prefix("test result: ").and_then(|rest| rest.split_once(". "))
        else {
            return;
        };
        self.suites += 1;
        for part in numbers.split(';') {
            match part.trim().split_once(' ') {
                Some((number, "passed")) => self.passed += number.parse().unwrap_or(0),
                Some((number, "failed")) => self.failed += number.parse().unwrap_or(0),
                Some((number, "ignored")) => self.ignored += number.parse().unwrap_or(0),
                _ => {}
            }
        }
    }

    fn text(&self) -> String {
        let Self { suites, passed, failed, ignored } = self;
        format!("{passed} passed, {failed} failed, {ignored} ignored in {suites} suites")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adds_up_all_suites() {
        let output = "\
running 2 tests
test a ... ok
test test result: ok. 9 passed ... ok
test result: ok. 2 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.01s
note: test result: ok. 9 passed;
test result: FAILED. 10 passed; 1 failed; 3 ignored; 0 measured; 7 filtered out; finished in 1.00s
";
        let mut counts = Counts::default();
        for line in output.lines() {
            counts.add(line);
        }
        assert_eq!(counts, Counts { suites: 2, passed: 12, failed: 1, ignored: 3 });
    }
}
