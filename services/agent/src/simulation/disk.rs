//! A file system in memory. As on Linux, an open file outlives its name, and a new file gets the lowest free inode.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use larch_runtime::Clock;
use larch_types::Timestamp;
use parking_lot::Mutex;
use rustix::io::Errno;

use crate::collect::Control;
use crate::files::{DirEntry, Disk, EntryKind, FileIdentity, Handle, RealPath, Stat};
use crate::ledger::Link;

pub(super) struct SimDisk {
    clock: Arc<dyn Clock>,
    pub(super) state: Mutex<FileSystem>,
    pub(super) interruption: Interruption,
    pub(super) reads: Reads,
    /// The last names of the deleted files that were written to.
    pub(super) deleted_writes: Arc<Mutex<Vec<PathBuf>>>,
}

/// Work of another process, and the number of the agent's calls after which it happens.
#[derive(Clone, Default)]
pub(super) struct Interruption(Arc<Mutex<Option<(usize, Work)>>>);

type Work = Box<dyn FnOnce() + Send>;

/// The inode and the offset of each read.
pub(super) type Reads = Arc<Mutex<Vec<(u64, u64)>>>;

struct OpenFile(Arc<File>, Interruption, Reads);

#[derive(Default)]
pub(super) struct FileSystem {
    names: BTreeMap<PathBuf, Arc<File>>,
    inodes: Vec<Weak<File>>,
    /// Gets the events. Without it they are lost.
    pub(super) watcher: Option<Arc<Control>>,
    /// Opening these paths fails with this error.
    pub(super) errors: BTreeMap<PathBuf, Errno>,
}

/// The second part is the name that it had when it was deleted.
#[derive(Default)]
pub(super) struct File(Mutex<(Stat, Vec<u8>)>, Mutex<Option<PathBuf>>);

impl Interruption {
    pub(super) fn set(&self, calls: usize, work: impl FnOnce() + Send + 'static) {
        *self.0.lock() = Some((calls, Box::new(work)));
    }

    fn count_call(&self) {
        let mut waiting = self.0.lock();
        match waiting.take() {
            Some((0, work)) => work(),
            other => *waiting = other.map(|(calls, work)| (calls - 1, work)),
        }
    }
}

impl SimDisk {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            state: Mutex::default(),
            interruption: Interruption::default(),
            reads: Reads::default(),
            deleted_writes: Arc::default(),
        }
    }

    /// Creates the file if it is missing.
    pub(super) fn append(&self, path: &str, bytes: impl AsRef<[u8]>) {
        self.change(path, |content| content.extend(bytes.as_ref()));
    }

    pub(super) fn truncate(&self, path: &str) {
        self.change(path, Vec::clear);
    }

    pub(super) fn content(&self, path: &str) -> Vec<u8> {
        self.state.lock().names[Path::new(path)].0.lock().1.clone()
    }

    pub(super) fn gzipped(&self, path: &str) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(&self.content(path)).unwrap();
        encoder.finish().unwrap()
    }

    /// Does nothing if the file is missing.
    pub(super) fn rename(&self, from: &str, to: &str) {
        let Some(file) = self.state.lock().names.remove(Path::new(from)) else { return };
        self.remove(to);
        self.state.lock().names.insert(to.into(), file);
    }

    pub(super) fn remove(&self, path: &str) {
        let mut state = self.state.lock();
        if let Some(file) = state.names.remove(Path::new(path)) {
            file.0.lock().0.is_deleted = true;
            *file.1.lock() = Some(path.into());
        }
        state.watcher.iter().for_each(|watcher| watcher.notify_event());
    }

    /// Renames `app.log.1` to `app.log.2` and so on, as logrotate does.
    fn shift(&self, path: &str) {
        for number in (1..120).rev() {
            self.rename(&format!("{path}.{number}"), &format!("{path}.{}", number + 1));
        }
    }

    pub(super) fn rotate(&self, path: &str) {
        self.shift(path);
        self.rename(path, &format!("{path}.1"));
        self.append(path, "");
    }

    pub(super) fn copy(&self, path: &str) {
        self.shift(path);
        self.append(&format!("{path}.1"), self.content(path));
    }

    pub(super) fn compress(&self, path: &str) {
        self.append(&format!("{path}.gz"), self.gzipped(path));
        self.remove(path);
    }

    /// Replaces a file with `to`, in the format of this program. As in logrotate, it keeps its time.
    pub(super) fn compress_with(&self, program: &str, path: &str, to: &str) {
        let plain = self.content(path);
        let bytes = match program {
            "bzip2" => {
                let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
                encoder.write_all(&plain).unwrap();
                encoder.finish().unwrap()
            }
            "xz" => {
                let options = lzma_rust2::XzOptions::with_preset(0);
                let mut encoder = lzma_rust2::XzWriter::new(Vec::new(), options).unwrap();
                encoder.write_all(&plain).unwrap();
                encoder.finish().unwrap()
            }
            "lz4" => {
                let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
                encoder.write_all(&plain).unwrap();
                encoder.finish().unwrap()
            }
            "zstd" => zstd::encode_all(&plain[..], 1).unwrap(),
            _ => self.gzipped(path),
        };
        self.append(to, bytes);
        let modified = self.state.lock().names[Path::new(path)].0.lock().0.modified;
        self.state.lock().names[Path::new(to)].0.lock().0.modified = modified;
        self.remove(path);
    }

    /// Returns a function that appends to the file, even after it has lost its name.
    pub(super) fn writer(&self, path: &str) -> impl Fn(&str) + use<> {
        let file = Arc::clone(&self.state.lock().names[Path::new(path)]);
        let clock = Arc::clone(&self.clock);
        let deleted_writes = Arc::clone(&self.deleted_writes);
        move |text| {
            deleted_writes.lock().extend(file.1.lock().clone());
            let (stat, content) = &mut *file.0.lock();
            content.extend(text.as_bytes());
            stat.size = content.len() as u64;
            stat.modified = clock.now().nanos();
        }
    }

    /// Size of the deleted files that are open.
    pub(super) fn pinned_bytes(&self) -> u64 {
        let stats: Vec<Stat> =
            self.state.lock().inodes.iter().filter_map(|file| Some(file.upgrade()?.0.lock().0)).collect();
        stats.iter().filter(|stat| stat.is_deleted).map(|stat| stat.size).sum()
    }

    fn change(&self, path: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state.lock();
        if !state.names.contains_key(Path::new(path)) {
            let file = Arc::new(File::default());
            let index =
                state.inodes.iter().position(|file| file.strong_count() == 0).unwrap_or(state.inodes.len());
            let count = state.inodes.len().max(index + 1);
            state.inodes.resize(count, Weak::new());
            state.inodes[index] = Arc::downgrade(&file);
            file.0.lock().0.identity = FileIdentity { device: 1, inode: index as u64 + 1 };
            file.0.lock().0.created = self.clock.now().nanos();
            state.names.insert(path.into(), file);
            state.watcher.iter().for_each(|watcher| watcher.notify_event());
        }
        let (stat, content) = &mut *state.names[Path::new(path)].0.lock();
        change(content);
        stat.size = content.len() as u64;
        stat.modified = self.clock.now().nanos();
    }
}

impl Disk for SimDisk {
    fn list(&self, directory: &Path) -> io::Result<Vec<DirEntry>> {
        self.interruption.count_call();
        let mut entries = BTreeSet::new();
        for (path, file) in &self.state.lock().names {
            let Ok(below) = path.strip_prefix(directory) else { continue };
            let Some(name) = below.iter().next() else { continue };
            let (kind, inode) = match below.iter().count() {
                1 => (EntryKind::File, file.0.lock().0.identity.inode),
                _ => (EntryKind::Directory, 0),
            };
            entries.insert(DirEntry { name: name.to_owned(), inode, kind });
        }
        Ok(entries.into_iter().collect())
    }

    fn stat(&self, path: &Path) -> io::Result<Option<Stat>> {
        self.interruption.count_call();
        Ok(self.state.lock().names.get(path).map(|file| file.0.lock().0))
    }

    fn open(&self, path: &Path, _earlier: &[Link]) -> io::Result<Box<dyn Handle>> {
        self.interruption.count_call();
        let state = self.state.lock();
        if let Some(error) = state.errors.get(path) {
            return Err((*error).into());
        }
        let file = state.names.get(path).ok_or(io::ErrorKind::NotFound)?;
        Ok(Box::new(OpenFile(Arc::clone(file), self.interruption.clone(), Arc::clone(&self.reads))))
    }

    fn resolve(&self, path: &Path) -> Option<RealPath> {
        self.state
            .lock()
            .names
            .contains_key(path)
            .then(|| RealPath { path: path.to_owned(), links: Vec::new() })
    }

    fn watch(&self, _directories: BTreeSet<PathBuf>) {}

    fn is_sticky(&self, _directory: &Path) -> bool {
        false
    }

    fn deleted_writes(&self, _directories: BTreeSet<&Path>, _time: Timestamp) -> Vec<PathBuf> {
        std::mem::take(&mut self.deleted_writes.lock())
    }
}

impl Handle for OpenFile {
    fn stat(&self) -> io::Result<Stat> {
        self.1.count_call();
        Ok(self.0.0.lock().0)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.1.count_call();
        let file = self.0.0.lock();
        self.2.lock().push((file.0.identity.inode, offset));
        io::Read::read(&mut file.1.get(offset as usize..).unwrap_or_default(), buffer)
    }
}
