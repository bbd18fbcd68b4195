//! Finds the entries that follow a cursor, in all files of a journal.
//!
//! The cursor has the last number of each sequence. A time would not do: the clock can step back, and the files of
//! several machines grow independently.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use rustix::io::Errno;

use super::file::{EntryHead, EntryIndex, Fields, HEADER_BYTES, JournalFile, SequenceId};
use crate::sources::lines::{BATCH_BYTES, OVERHEAD_BYTES};

/// systemd's own limit for one reader.
const MAX_FILES: usize = 7168;

/// A power cut damages the last few entries of a file. After this many in a row, its header is probably wrong.
const MAX_DAMAGED_ENTRIES: u64 = 4096;

/// Has the keys of systemd's cursors, so that Promtail's can be read: `s=SEQUENCE;i=NUMBER`, once for each sequence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Cursor {
    numbers: BTreeMap<SequenceId, u64>,
    /// `t` of a cursor of systemd. Other sequences were read up to this time.
    imported_micros: u64,
}

impl Cursor {
    /// Skips invalid parts.
    pub(super) fn parse(text: &str) -> Self {
        let mut cursor = Self::default();
        let mut sequence = None;
        for (key, value) in text.split(';').filter_map(|part| part.split_once('=')) {
            match (key, sequence, u64::from_str_radix(value, 16)) {
                ("s", _, _) => sequence = SequenceId::from_str_radix(value, 16).ok(),
                ("i", Some(sequence), Ok(number)) => _ = cursor.numbers.insert(sequence, number),
                ("t", _, Ok(micros)) => cursor.imported_micros = micros,
                _ => {}
            }
        }
        cursor
    }

    fn is_before(&self, sequence: SequenceId, number: u64, micros: u64) -> bool {
        self.numbers.get(&sequence).map_or(micros > self.imported_micros, |last| number > *last)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (sequence, number) in &self.numbers {
            write!(f, "s={sequence:032x};i={number:x};")?;
        }
        write!(f, "t={:x}", self.imported_micros)
    }
}

#[derive(Debug, Default)]
pub(super) struct Batch {
    /// Microseconds since 1970, and the fields.
    pub(super) entries: Vec<(u64, Fields)>,
    /// Why some or all files cannot be read.
    pub(super) problem: Option<String>,
}

#[derive(Default)]
struct Problems {
    last: Option<String>,
    /// Whether descriptors or memory ran out, so that a readable file may be missing.
    has_shortage: bool,
}

/// Reads the next entries that are not older than `oldest_micros`, and moves the cursor behind them.
pub(super) fn read(folders: &[PathBuf], cursor: &mut Cursor, oldest_micros: u64) -> Batch {
    read_with(|path| File::open(path), folders, cursor, oldest_micros)
}

pub(super) fn read_with(
    open: impl Fn(&Path) -> io::Result<File>,
    folders: &[PathBuf],
    cursor: &mut Cursor,
    oldest_micros: u64,
) -> Batch {
    let mut problems = Problems::default();
    let paths = list(folders, &mut problems);
    let is_unread = |cursor: &Cursor, file: &JournalFile<File>| {
        file.last_micros >= oldest_micros
            && cursor.is_before(file.sequence, file.last_number, file.last_micros)
    };
    // The files of a sequence are opened one after the other while they grow. Only the entries up to a number that
    // was seen beforehand are sure to be there without gaps.
    let mut limits = BTreeMap::new();
    let mut sequences = Vec::new();
    for file in paths.iter().filter_map(|path| read_header(open(path), path, &mut problems)) {
        sequences.push(file.sequence);
        if is_unread(cursor, &file) {
            let limit = limits.entry(file.sequence).or_insert(0);
            *limit = file.last_number.max(*limit);
        }
    }
    let mut readers = Vec::new();
    if !limits.is_empty() {
        let files = paths.iter().filter_map(|path| read_header(open(path), path, &mut problems));
        readers.extend(files.filter(|file| is_unread(cursor, file)).map(FileReader::new));
    }
    // A rotation in between may have hidden a file.
    let is_complete = list(folders, &mut problems) == paths;
    if problems.has_shortage {
        // Entries of the other files would move the cursor past those of the missing one.
        return Batch { entries: Vec::new(), problem: problems.last };
    }
    if !is_complete {
        return Batch::default();
    }
    let mut batch = Batch { entries: Vec::new(), problem: problems.last };
    if batch.problem.is_none() {
        cursor.numbers.retain(|sequence, _| sequences.contains(sequence));
    }
    for reader in &mut readers {
        reader.seek(cursor, oldest_micros);
    }
    let mut bytes = 0;
    while bytes < BATCH_BYTES
        && let Some((reader, head)) = next_entry(&mut readers, &limits)
    {
        let fields = reader.file.fields(head);
        bytes +=
            fields.pairs.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() + OVERHEAD_BYTES;
        batch.entries.push((head.micros, fields));
        let last = cursor.numbers.entry(reader.file.sequence).or_insert(0);
        *last = head.number.max(*last);
        reader.move_to(reader.position + 1);
    }
    batch
}

/// Of the first entries of all sequences, returns the oldest.
fn next_entry<'a>(
    readers: &'a mut [FileReader],
    limits: &BTreeMap<SequenceId, u64>,
) -> Option<(&'a mut FileReader, EntryHead)> {
    let mut firsts: BTreeMap<SequenceId, (&mut FileReader, EntryHead)> = BTreeMap::new();
    for reader in readers {
        let (sequence, Some(head)) = (reader.file.sequence, reader.head) else { continue };
        let is_first = firsts.get(&sequence).is_none_or(|(_, first)| head.number < first.number);
        if is_first && limits.get(&sequence).is_some_and(|limit| head.number <= *limit) {
            firsts.insert(sequence, (reader, head));
        }
    }
    firsts.into_values().min_by_key(|(_, head)| head.micros)
}

struct FileReader {
    file: JournalFile<File>,
    index: EntryIndex,
    position: u64,
    /// The entry at `position`, or `None` at the end.
    head: Option<EntryHead>,
}

impl FileReader {
    fn new(file: JournalFile<File>) -> Self {
        Self { index: file.index(), file, position: 0, head: None }
    }

    /// Within a file, both numbers and times grow: journald starts a new one when the clock steps back.
    fn seek(&mut self, cursor: &Cursor, oldest_micros: u64) {
        let mut low = 0;
        let mut high = self.file.entries;
        let sequence = self.file.sequence;
        while low < high {
            let middle = low + (high - low) / 2;
            self.move_to(middle);
            match self.head {
                Some(head)
                    if head.micros < oldest_micros
                        || !cursor.is_before(sequence, head.number, head.micros) =>
                {
                    low = self.position + 1;
                }
                _ => high = middle,
            }
        }
        self.move_to(low);
    }

    /// Goes to the first entry from `position` on that is not damaged.
    fn move_to(&mut self, position: u64) {
        self.head = None;
        for position in position..self.file.entries.min(position.saturating_add(MAX_DAMAGED_ENTRIES)) {
            if let Ok(head) = self.file.head(&self.index, position)
                && head.number <= self.file.last_number
            {
                self.position = position;
                self.head = Some(head);
                return;
            }
        }
    }
}

fn read_header(file: io::Result<File>, path: &Path, problems: &mut Problems) -> Option<JournalFile<File>> {
    let opened = file.and_then(|file| match file.metadata()?.len() {
        // journald is creating it.
        length if length < HEADER_BYTES as u64 => Ok(None),
        _ => JournalFile::open(file).map(Some),
    });
    opened.inspect_err(|error| problems.add(path, error)).ok().flatten()
}

/// Lists the journal files in the folders and one level below, where each machine has its own. Names that end with
/// `~` belong to files that were open during a crash.
fn list(folders: &[PathBuf], problems: &mut Problems) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut pending: Vec<(PathBuf, bool)> = folders.iter().map(|folder| (folder.clone(), true)).collect();
    while let Some((folder, is_top)) = pending.pop() {
        let entries = match std::fs::read_dir(&folder) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => {
                problems.add(&folder, &error);
                continue;
            }
        };
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.extension().is_some_and(|extension| extension == "journal" || extension == "journal~") {
                files.push(path);
            } else if is_top && path.is_dir() {
                pending.push((path, false));
            }
        }
    }
    files.sort();
    if files.len() > MAX_FILES {
        files.truncate(MAX_FILES);
        problems.last =
            Some(format!("the journal has more than {MAX_FILES} files: run journalctl --vacuum-files"));
    }
    if files.is_empty() && problems.last.is_none() {
        problems.last =
            Some(format!("no journal files in {folders:?}: set journal.path, or mount the folder"));
    }
    files
}

impl Problems {
    fn add(&mut self, path: &Path, error: &io::Error) {
        let cure = match Errno::from_io_error(error) {
            Some(Errno::ACCESS | Errno::PERM) => "add the agent's user to the group systemd-journal",
            Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM) => {
                self.has_shortage = true;
                "raise the agent's limit of open files or memory"
            }
            _ => "check it with journalctl --verify",
        };
        self.last = Some(format!("cannot read {}: {error}: {cure}", path.display()));
    }
}
