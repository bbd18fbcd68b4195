//! The work folder of an export. A checkpoint names only bytes that are on disk, and later ones are cut off.

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use larch_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::failure::Failure;
use crate::times::Range;

const CHECKPOINT: &str = "checkpoint.json";
const JOINED: &str = "joined";

#[derive(Serialize, Deserialize)]
pub(super) struct Checkpoint {
    /// The query, the server and the tenant.
    pub(super) source: String,
    pub(super) parts: Vec<Part>,
    /// So many parts are in the joined file.
    joined: usize,
    pub(super) warnings: BTreeSet<String>,
}

/// Times are in nanoseconds.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Part {
    start: i64,
    end: i64,
    /// The time and the place of the last row in its file. For Parquet, the end of the last slice.
    pub(super) reached: i64,
    pub(super) position: Option<String>,
    pub(super) rows: u64,
    pub(super) bytes: u64,
    pub(super) is_read: bool,
}

/// `FILE.unfinished`, locked against other exports.
pub(super) struct WorkFolder {
    path: PathBuf,
    locked: File,
}

impl Checkpoint {
    pub(super) fn new(source: String, borders: &[Timestamp]) -> Self {
        let part =
            |pair: &[Timestamp]| Part { start: pair[0].nanos(), end: pair[1].nanos(), ..Part::default() };
        Self { source, parts: borders.windows(2).map(part).collect(), joined: 0, warnings: BTreeSet::new() }
    }

    pub(super) fn range(&self) -> Range {
        let [first, last] =
            [self.parts.first(), self.parts.last()].map(|part| part.cloned().unwrap_or_default().range());
        Range { start: first.start, end: last.end }
    }

    pub(super) fn rows(&self) -> u64 {
        self.parts.iter().map(|part| part.rows).sum()
    }

    pub(super) fn bytes(&self) -> u64 {
        self.parts.iter().map(|part| part.bytes).sum()
    }
}

impl Part {
    pub(super) fn range(&self) -> Range {
        Range { start: Timestamp::from_nanos(self.start), end: Timestamp::from_nanos(self.end) }
    }

    /// How much of its time is read, from 0 to 1.
    pub(super) fn share(&self) -> f64 {
        if self.is_read {
            1.0
        } else {
            (self.reached - self.start).max(0) as f64 / (self.end - self.start) as f64
        }
    }
}

impl WorkFolder {
    pub(super) fn lock(file: &Path) -> Result<Self, Failure> {
        let path = file.with_added_extension("unfinished");
        let created = fs::create_dir(&path).or_else(|error| if path.is_dir() { Ok(()) } else { Err(error) });
        let locked = created.and_then(|()| File::open(&path)).map_err(|error| Failure::write(file, error))?;
        match locked.try_lock() {
            Ok(()) => Ok(Self { path, locked }),
            Err(TryLockError::WouldBlock) => Err(Failure::input(file, "another export is writing this file")),
            Err(TryLockError::Error(error)) => Err(Failure::write(&path, error)),
        }
    }

    /// `None` if no export has begun, or it has no line yet.
    pub(super) fn load(&self) -> Result<Option<Checkpoint>, Failure> {
        let path = self.path.join(CHECKPOINT);
        let text = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| Failure::input(&path, error))?,
        };
        let checkpoint: Checkpoint = serde_json::from_slice(&text).map_err(|error| damaged(&path, error))?;
        Ok((checkpoint.rows() > 0).then_some(checkpoint))
    }

    pub(super) fn save(&self, checkpoint: &Checkpoint) -> Result<(), Failure> {
        let path = self.path.join(CHECKPOINT);
        let new = self.path.join("checkpoint.new");
        let write = || {
            let mut file = File::create(&new)?;
            file.write_all(&serde_json::to_vec(checkpoint)?)?;
            file.sync_data()?;
            fs::rename(&new, &path)?;
            self.locked.sync_all()
        };
        write().map_err(|error| Failure::write(&path, error))
    }

    pub(super) fn part_path(&self, index: usize) -> PathBuf {
        self.path.join(format!("part-{index}"))
    }

    /// The folder for Parquet files.
    pub(super) fn files_path(&self) -> PathBuf {
        self.path.join("files")
    }

    /// Removes the Parquet files of an export that is not continued.
    pub(super) fn reset_files(&self) -> Result<(), Failure> {
        let path = self.files_path();
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { Ok(()) };
        removed.and_then(|()| fs::create_dir(&path)).map_err(|error| Failure::write(&path, error))
    }

    /// Joins the parts into the file, and removes the folder. Each part is deleted at once, so that little extra space is needed.
    /// `empty` is the content of a file without lines.
    pub(super) fn join(&self, checkpoint: &mut Checkpoint, empty: &[u8], file: &Path) -> Result<(), Failure> {
        let path = self.path.join(JOINED);
        let failed = |error| Failure::write(file, error);
        // Otherwise an earlier run was interrupted after it had moved the file.
        if checkpoint.joined < checkpoint.parts.len() || path.is_file() || !file.is_file() {
            let mut joined =
                open_at(&path, checkpoint.parts.iter().take(checkpoint.joined).map(|part| part.bytes).sum())?;
            while let Some(bytes) = checkpoint.parts.get(checkpoint.joined).map(|part| part.bytes) {
                let part = self.part_path(checkpoint.joined);
                checkpoint.joined += 1;
                if bytes > 0 {
                    let mut source = open_at(&part, bytes)?;
                    source
                        .rewind()
                        .and_then(|()| io::copy(&mut source.take(bytes), &mut joined))
                        .map_err(failed)?;
                    joined.sync_data().map_err(failed)?;
                    self.save(checkpoint)?;
                    fs::remove_file(&part).map_err(failed)?;
                }
            }
            if checkpoint.rows() == 0 {
                joined.write_all(empty).map_err(failed)?;
            }
            self.save(checkpoint)?;
            fs::rename(&path, file).map_err(failed)?;
        }
        self.remove()
    }

    pub(super) fn remove(&self) -> Result<(), Failure> {
        fs::remove_dir_all(&self.path).map_err(|error| Failure::write(&self.path, error))
    }
}

/// Opens a file to append to its first `bytes`.
pub(super) fn open_at(path: &Path, bytes: u64) -> Result<File, Failure> {
    let failed = |error| Failure::write(path, error);
    let mut file =
        File::options().read(true).write(true).create(true).truncate(false).open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.len() < bytes {
        return Err(damaged(path, "the file has lost bytes"));
    }
    file.set_len(bytes).and_then(|()| file.seek(SeekFrom::End(0))).map_err(failed)?;
    Ok(file)
}

pub(super) fn damaged(path: &Path, problem: impl std::fmt::Display) -> Failure {
    Failure::Command(format!("{}: {problem}; remove its folder to start the export again", path.display()))
}
