//! The journal of an import: a line that names both servers, and a line of JSON for each slice.
//!
//! ```text
//! larchctl import from Loki at loki:3100 to Larch at larch:3100
//! {"selector":"{app=~\".+\"}","start":1790812800000000000,"upto":1790813000000000000,"lines":3750}
//! {"selector":"{app=~\".+\"}","failed":[1790813000000000000,1790813200000000000]}
//! ```
//!
//! The last checkpoint for a selector and a start counts. A failed slice voids the earlier checkpoints that overlap it,
//! because runs with other ranges have other starts and selectors. Losing checkpoints only repeats work: equal rows merge.

use std::collections::HashMap;
use std::fs::{File, TryLockError};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::plan::are_disjoint;
use crate::failure::Failure;
use crate::times::Range;

/// Larch has all lines of the selector from `start` to `upto`, in nanoseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub(super) selector: String,
    pub(super) start: i64,
    pub(super) upto: i64,
    /// Lines that Loki returned for this time.
    pub(super) lines: u64,
}

/// Larch may lack lines of the selector between these times, in nanoseconds.
#[derive(Serialize, Deserialize)]
struct FailedSlice {
    selector: String,
    failed: [i64; 2],
}

pub(super) struct Journal {
    path: PathBuf,
    /// Locked until the process ends.
    file: File,
    /// The checkpoints of earlier runs, by selector and start.
    earlier: HashMap<(String, i64), Checkpoint>,
}

impl Journal {
    /// Creates the file if it is missing. `route` names the servers and tenants.
    pub(super) fn open(path: &Path, route: &str) -> Result<Self, Failure> {
        let failed = |error| Failure::write(path, error);
        let file = File::options().read(true).append(true).create(true).open(path).map_err(failed)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                Failure::input(path, "another import uses this journal: name another with --journal")
            }
            TryLockError::Error(error) => failed(error),
        })?;
        let mut journal = Self { path: path.to_owned(), file, earlier: HashMap::new() };
        if !journal.load(&format!("larchctl import {route}\n")).map_err(failed)? {
            return Err(Failure::input(
                path,
                format!("this is no journal of the import {route}: name another with --journal"),
            ));
        }
        Ok(journal)
    }

    /// Returns where an earlier run has stopped.
    pub(super) fn take(&mut self, selector: &str, start: i64) -> Option<Checkpoint> {
        self.earlier.remove(&(selector.to_owned(), start))
    }

    /// Returns when the checkpoint is on disk.
    pub(super) fn record(&self, checkpoint: &Checkpoint) -> Result<(), Failure> {
        self.append_json(checkpoint)
    }

    /// Makes later runs read the slice again.
    pub(super) fn record_failure(&self, selector: &str, slice: Range) -> Result<(), Failure> {
        let failed = [slice.start.nanos(), slice.end.nanos()];
        self.append_json(&FailedSlice { selector: selector.to_owned(), failed })
    }

    /// Returns `false` if the file has another header.
    fn load(&mut self, header: &str) -> io::Result<bool> {
        let mut reader = BufReader::new(&self.file);
        let mut line = Vec::new();
        if reader.read_until(b'\n', &mut line)? == 0 {
            return self.append(header).map(|()| true);
        }
        if line != header.as_bytes() {
            return Ok(false);
        }
        while line.ends_with(b"\n") {
            line.clear();
            reader.read_until(b'\n', &mut line)?;
            if let Ok(checkpoint) = serde_json::from_slice::<Checkpoint>(&line) {
                self.earlier.insert((checkpoint.selector.clone(), checkpoint.start), checkpoint);
            } else if let Ok(FailedSlice { selector, failed: [start, end] }) = serde_json::from_slice(&line) {
                self.earlier.retain(|_, done| {
                    done.upto <= start || end <= done.start || are_disjoint(&done.selector, &selector)
                });
            }
        }
        // A crash has torn the last line. It must not swallow the next one.
        if !line.is_empty() {
            self.append("\n")?;
        }
        Ok(true)
    }

    fn append_json(&self, record: &impl Serialize) -> Result<(), Failure> {
        let line = serde_json::to_string(record).map_err(io::Error::from);
        line.and_then(|line| self.append(&(line + "\n"))).map_err(|error| Failure::write(&self.path, error))
    }

    fn append(&self, text: &str) -> io::Result<()> {
        (&self.file).write_all(text.as_bytes())?;
        self.file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checkpoint(upto: i64) -> Checkpoint {
        Checkpoint { selector: "{a=\"b\"}".to_owned(), start: 1, upto, lines: 7 }
    }

    #[test]
    fn the_last_whole_line_counts() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("journal");
        let reopen = |next: i64| {
            let mut journal = Journal::open(&path, "from a to b").unwrap();
            journal.record(&checkpoint(next)).unwrap();
            journal.take("{a=\"b\"}", 1)
        };
        assert_eq!(reopen(9), None);
        assert_eq!(reopen(5), Some(checkpoint(9)));
        assert_eq!(reopen(8), Some(checkpoint(5)));
        let text = std::fs::read(&path).unwrap();
        std::fs::write(&path, &text[..text.len() - 2]).unwrap();
        assert_eq!(reopen(6), Some(checkpoint(5)));
        assert_eq!(reopen(7), Some(checkpoint(6)));
    }

    #[test]
    fn a_journal_serves_one_import() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("journal");
        let refusal = |route| Journal::open(&path, route).err().unwrap().to_string();
        let first = Journal::open(&path, "from a to b").unwrap();
        assert!(refusal("from a to b").contains("another import uses this journal"));
        drop(first);
        assert!(refusal("from a to c").contains("this is no journal of the import from a to c"));
    }
}
