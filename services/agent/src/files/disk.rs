//! Access to the files that are collected. The simulator has a disk of its own.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{DirEntryExt, FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use larch_types::Timestamp;
use notify::{Config, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher};
use parking_lot::Mutex;
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use tracing::warn;

#[cfg(target_os = "linux")]
use super::deleted_writes::DeletedWrites;
use super::links::{self, RealPath};
use crate::ledger::Link;

/// A bit of a directory's mode.
const STICKY: u32 = 0o1000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileIdentity {
    pub(crate) device: u64,
    pub(crate) inode: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Stat {
    pub(crate) identity: FileIdentity,
    pub(crate) size: u64,
    /// Nanoseconds since 1970.
    pub(crate) modified: i64,
    /// 0 if the file system has no such time.
    pub(crate) created: i64,
    pub(crate) owner: u32,
    /// The file has no name any more.
    pub(crate) is_deleted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DirEntry {
    pub(crate) name: OsString,
    pub(crate) inode: u64,
    pub(crate) kind: EntryKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntryKind {
    File,
    Directory,
    /// A symbolic link, a socket or the like.
    Other,
}

pub(crate) trait Disk: Send + Sync {
    /// Sorted by name.
    fn list(&self, directory: &Path) -> io::Result<Vec<DirEntry>>;

    /// Follows symbolic links. `None` if there is no regular file.
    fn stat(&self, path: &Path) -> io::Result<Option<Stat>>;

    /// Refuses a file that the maker of a link may not read. `earlier` are the links that led to this path.
    fn open(&self, path: &Path, earlier: &[Link]) -> io::Result<Box<dyn Handle>>;

    /// `None` if the path does not exist.
    fn resolve(&self, path: &Path) -> Option<RealPath>;

    /// Replaces the directories in which a new, renamed or removed file wakes the collector.
    fn watch(&self, directories: BTreeSet<PathBuf>);

    /// Whether users may add files to the directory, but not replace those of others, as in `/tmp`.
    fn is_sticky(&self, directory: &Path) -> bool;

    /// The last names of the deleted files that were written to lately, in these directories and those of earlier calls.
    fn deleted_writes(&self, _directories: BTreeSet<&Path>, _time: Timestamp) -> Vec<PathBuf> {
        Vec::new()
    }
}

/// An open file.
pub(crate) trait Handle: Send + Sync {
    fn stat(&self) -> io::Result<Stat>;

    /// Fills the buffer. Returns fewer bytes only at the end of the file.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize>;
}

pub(crate) struct OsDisk {
    /// Each open file holds a clone, so the count of references is their number.
    open_files: Arc<()>,
    max_open_files: usize,
    watcher: Mutex<Option<(RecommendedWatcher, BTreeSet<PathBuf>)>>,
    #[cfg(target_os = "linux")]
    deleted_writes: Mutex<DeletedWrites>,
}

struct OsHandle {
    file: File,
    _counted: Arc<()>,
}

impl Stat {
    /// When the file was created, or else a later time.
    pub(super) fn born(&self) -> i64 {
        if self.created == 0 { self.modified } else { self.created }
    }
}

impl OsDisk {
    /// Calls `changed` for events in watched directories.
    pub(crate) fn new(changed: impl Fn() + Send + 'static) -> Self {
        // An event for each write would cost more than reading the lines. Polls find them.
        let kinds = EventKindMask::CREATE | EventKindMask::REMOVE | EventKindMask::MODIFY_NAME;
        let handler = move |_: notify::Result<notify::Event>| changed();
        let watcher = RecommendedWatcher::new(handler, Config::default().with_event_kinds(kinds));
        let watcher = watcher.inspect_err(|error| {
            warn!(%error, "cannot watch directories, so only polls find new files: raise fs.inotify.max_user_instances");
        });
        let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
        Self {
            open_files: Arc::default(),
            // The ledger and the connections need descriptors too, or no file would ever be finished.
            max_open_files: limit.unwrap_or(usize::MAX) / 4 * 3,
            watcher: Mutex::new(watcher.ok().map(|watcher| (watcher, BTreeSet::new()))),
            #[cfg(target_os = "linux")]
            deleted_writes: Mutex::default(),
        }
    }
}

impl Disk for OsDisk {
    fn list(&self, directory: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in std::fs::read_dir(directory)? {
            let entry = entry?;
            let kind = match entry.file_type() {
                Ok(kind) if kind.is_file() => EntryKind::File,
                Ok(kind) if kind.is_dir() => EntryKind::Directory,
                _ => EntryKind::Other,
            };
            entries.push(DirEntry { name: entry.file_name(), inode: entry.ino(), kind });
        }
        entries.sort();
        Ok(entries)
    }

    fn stat(&self, path: &Path) -> io::Result<Option<Stat>> {
        match std::fs::metadata(path) {
            Ok(metadata) => Ok(metadata.is_file().then(|| stat_of(&metadata))),
            Err(error) if is_missing(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn open(&self, path: &Path, earlier: &[Link]) -> io::Result<Box<dyn Handle>> {
        if Arc::strong_count(&self.open_files) > self.max_open_files {
            return Err(Errno::MFILE.into());
        }
        Ok(Box::new(OsHandle { file: links::open(path, earlier)?, _counted: Arc::clone(&self.open_files) }))
    }

    fn resolve(&self, path: &Path) -> Option<RealPath> {
        links::resolve(path).ok()
    }

    fn watch(&self, directories: BTreeSet<PathBuf>) {
        let mut watching = self.watcher.lock();
        let Some((watcher, watched)) = watching.as_mut() else { return };
        for directory in watched.difference(&directories) {
            // The watch of a removed directory is gone already.
            drop(watcher.unwatch(directory));
        }
        for directory in directories.difference(watched) {
            if let Err(error) = watcher.watch(directory, RecursiveMode::NonRecursive)
                && matches!(error.kind, notify::ErrorKind::MaxFilesWatch)
            {
                warn!(
                    "too many directories to watch, so only polls find new files: raise fs.inotify.max_user_watches"
                );
                *watching = None;
                return;
            }
        }
        *watched = directories;
    }

    fn is_sticky(&self, directory: &Path) -> bool {
        std::fs::metadata(directory).is_ok_and(|metadata| metadata.mode() & STICKY != 0)
    }

    #[cfg(target_os = "linux")]
    fn deleted_writes(&self, directories: BTreeSet<&Path>, time: Timestamp) -> Vec<PathBuf> {
        self.deleted_writes.lock().take(directories, time)
    }
}

impl Handle for OsHandle {
    fn stat(&self) -> io::Result<Stat> {
        Ok(stat_of(&self.file.metadata()?))
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self.file.read_at(&mut buffer[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }
}

pub(super) fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

pub(crate) fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// Whether a user who could not replace a log may have put this file beside it. `owners` are those of the log.
pub(crate) fn is_foreign(disk: &dyn Disk, path: &Path, owner: u32, owners: &[u32]) -> bool {
    !owners.contains(&owner)
        && !links::is_trusted(owner)
        && path.parent().is_some_and(|parent| disk.is_sticky(parent))
}

fn stat_of(metadata: &Metadata) -> Stat {
    let created = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    Stat {
        created: created.map_or(0, |since| since.as_nanos() as i64),
        identity: FileIdentity { device: metadata.dev(), inode: metadata.ino() },
        size: metadata.len(),
        owner: metadata.uid(),
        modified: metadata.mtime().saturating_mul(1_000_000_000).saturating_add(metadata.mtime_nsec()),
        is_deleted: metadata.nlink() == 0,
    }
}
