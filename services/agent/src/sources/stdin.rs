//! Reads lines from the standard input, and ends the process after the last one.

use std::io::{self, BufRead, Read};

use larch_pipeline::Stream;
use tokio::runtime::Handle;

use super::lines::{MAX_LINE_BYTES, errors, report, to_line, without_newline};
use super::queue::queue;
use crate::intake::{Entry, Job, LabelMap, TargetKind};

/// Without `labels`, the lines get `job` and `hostname`.
pub(super) fn start(mut labels: LabelMap, job: &Job) -> Result<(), String> {
    if labels.is_empty() {
        labels.insert("job".to_owned(), job.name.to_string());
        labels.insert("hostname".to_owned(), job.hostname.to_string());
    }
    let labels = job.relabel(labels).ok_or("relabel_configs drop the standard input: remove that rule")?;
    let target = job.target(TargetKind::Stdin, "stdin");
    target.update(|state| state.labels = labels.clone());
    report(&target, None);
    let (queue, drain) = queue();
    let stream = Stream::new(labels);
    let runtime = Handle::current();
    let cut_lines = errors(job, "stdin", "line_too_long");
    let scope = job.scope.clone();
    let read = move || {
        let outcome = read_lines(io::stdin().lock(), |line, is_cut| {
            cut_lines.add(is_cut.into());
            let entry = Entry {
                stream: stream.clone(),
                timestamp: None,
                line,
                metadata: Vec::new(),
                shared_metadata: None,
            };
            runtime.block_on(queue.send(entry)).is_ok()
        });
        if let Err(error) = outcome {
            scope.fail("stdin", format!("cannot read the standard input: {error}"));
        }
    };
    // A read cannot be cancelled. On a thread of the runtime, it would keep the process from ending.
    let thread = std::thread::Builder::new().name("stdin".to_owned()).spawn(read);
    thread.map_err(|error| format!("cannot start a thread for the standard input: {error}"))?;
    let scope = job.scope.clone();
    let feed = job.feed("stdin");
    job.scope.spawn("stdin", async move {
        let _target = target;
        if scope.until_cancelled(drain.store_in(&feed)).await == Some(Ok(())) && feed.forget().await.is_ok() {
            scope.ask_for_end();
        }
    });
    Ok(())
}

/// Calls `each` with every line and whether it was cut, until it returns false.
fn read_lines(mut input: impl BufRead, mut each: impl FnMut(String, bool) -> bool) -> io::Result<()> {
    let mut line = Vec::new();
    loop {
        line.clear();
        let limit = MAX_LINE_BYTES + "\r\n".len();
        if input.by_ref().take(limit as u64).read_until(b'\n', &mut line)? == 0 {
            return Ok(());
        }
        if line.len() == limit && !line.ends_with(b"\n") {
            input.skip_until(b'\n')?;
        }
        let text = without_newline(&line);
        if !each(to_line(text), text.len() > MAX_LINE_BYTES) {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_cut_and_the_last_needs_no_newline() {
        let full = "f".repeat(MAX_LINE_BYTES);
        let long = "l".repeat(3 * MAX_LINE_BYTES);
        let input = format!("one\r\n\n{full}\r\n{long}\nlast");
        let mut lines = Vec::new();
        read_lines(input.as_bytes(), |line, is_cut| {
            lines.push((line.len(), is_cut));
            true
        })
        .unwrap();
        assert_eq!(
            lines,
            [(3, false), (0, false), (MAX_LINE_BYTES, false), (MAX_LINE_BYTES, true), (4, false)]
        );
    }
}
