//! [`Dir`] on a local disk.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use crate::dir::{Dir, DirFile, DirLock, FileName, LockError, Space};

/// The process that uses the directory holds an exclusive `flock` on this file. Its text names the process, for people.
const LOCK_FILE: &str = "lock";

/// A directory on a local disk.
#[derive(Debug)]
pub struct OsDir {
    path: PathBuf,
}

impl OsDir {
    /// Creates the directory and its parents durably if they do not exist.
    pub fn open(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        create_durably(&path)?;
        Ok(Self { path })
    }

    fn at(&self, name: &FileName) -> PathBuf {
        self.path.join(name.as_str())
    }
}

/// A new directory is durable after a sync of its parent.
fn create_durably(path: &Path) -> io::Result<()> {
    match std::fs::create_dir(path) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let parent = path.parent().filter(|parent| *parent != path).ok_or(error)?;
            create_durably(parent)?;
            std::fs::create_dir(path)?;
        }
        Err(error) => return Err(error),
    }
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => File::open(parent)?.sync_all(),
        _ => File::open(".")?.sync_all(),
    }
}

impl Dir for OsDir {
    fn blocks(&self) -> bool {
        true
    }

    fn lock(&self) -> Result<Box<dyn DirLock>, LockError> {
        let path = self.path.join(LOCK_FILE);
        // Not truncated: another process may hold the lock, and the text names it.
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(Errno::WOULDBLOCK) => return Err(LockError::Held { holder: holder(&file) }),
            Err(error) => return Err(LockError::Io(error.into())),
        }
        // The lock also works on a full disk, where the text cannot be written.
        drop(write_holder(&file));
        Ok(Box::new(OsLock { _file: file }))
    }

    fn list(&self) -> io::Result<Vec<FileName>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.path)? {
            let entry = entry?;
            if !entry.file_type()?.is_file() {
                continue;
            }
            if let Some(name) = entry.file_name().to_str().and_then(|name| name.parse().ok()) {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn create(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        let path = self.at(name);
        let create = || OpenOptions::new().read(true).append(true).create_new(true).open(&path);
        let file = match create() {
            // Somebody deleted the directory. Without it, rows in memory could not be written to segment files.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                create_durably(&self.path)?;
                create()?
            }
            created => created?,
        };
        Ok(Box::new(OsFile { file, path }))
    }

    fn open(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        let path = self.at(name);
        Ok(Box::new(OsFile { file: File::open(&path)?, path }))
    }

    fn overwrite(&self, name: &FileName, bytes: &[u8]) -> io::Result<()> {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(self.at(name))?;
        file.write_all_at(bytes, 0)
    }

    fn rename(&self, from: &FileName, to: &FileName) -> io::Result<()> {
        std::fs::rename(self.at(from), self.at(to))
    }

    fn remove(&self, name: &FileName) -> io::Result<()> {
        std::fs::remove_file(self.at(name))
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }

    fn space(&self) -> io::Result<Space> {
        let stat = rustix::fs::statvfs(&self.path)?;
        // Blocks that are reserved for root count neither as used nor as available, as in the output of `df`.
        let used = stat.f_blocks.saturating_sub(stat.f_bfree);
        let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
        Ok(Space { total: bytes(used + stat.f_bavail), available: bytes(stat.f_bavail) })
    }

    fn path_of(&self, name: &FileName) -> Option<PathBuf> {
        Some(self.at(name))
    }
}

/// The system releases the lock when the process ends, also after a crash.
#[derive(Debug)]
struct OsLock {
    _file: File,
}

impl DirLock for OsLock {}

fn write_holder(file: &File) -> io::Result<()> {
    file.set_len(0)?;
    file.write_all_at(format!("process {}\n", std::process::id()).as_bytes(), 0)
}

/// The process id may be of another container.
fn holder(file: &File) -> String {
    // More than `write_holder` writes.
    let mut text = [0; 64];
    let read = file.read_at(&mut text, 0).unwrap_or(0);
    match std::str::from_utf8(&text[..read]).map(str::trim) {
        Ok(text) if text.starts_with("process ") => format!("another process (its lock file says {text:?})"),
        _ => "another process".to_owned(),
    }
}

#[derive(Debug)]
struct OsFile {
    file: File,
    /// The path that it was opened under.
    path: PathBuf,
}

impl DirFile for OsFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        // `fdatasync` includes the length, but not the times.
        self.file.sync_data()
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut done = 0;
        while done < buffer.len() {
            match self.file.read_at(&mut buffer[done..], offset + done as u64) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn is_in_place(&self) -> io::Result<bool> {
        let open = self.file.metadata()?;
        match std::fs::metadata(&self.path) {
            Ok(named) => Ok((named.dev(), named.ino()) == (open.dev(), open.ino())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }
}
