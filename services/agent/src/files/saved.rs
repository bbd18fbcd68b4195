//! Copies of the unsent rest of files, in the state directory. A deleted file ends with the process that has it open.
//!
//! A rest has the head of its file, which identifies it, and then all bytes after a gap. Its name is `TRACK-FILE-GAP`.
//! It is not synced, because it only has to outlive the process. The mark of the file detects what a power cut has left.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use larch_wal::{Dir, DirFile, FileName};
use parking_lot::Mutex;

use super::content::Content;
use super::disk::{FileIdentity, Handle, Stat};
use super::mark::{HEAD_BYTES, TAIL_BYTES};

/// No file on a disk has this identity.
pub(super) const SAVED: FileIdentity = FileIdentity { device: u64::MAX, inode: 0 };

/// Rests leave this much of the disk to the ledger, which is several times its usual size.
const RESERVE_BYTES: u64 = 64 << 20;

const COPY_BYTES: u64 = 64 << 10;

#[derive(Debug, thiserror::Error)]
pub(crate) enum SaveError {
    #[error("the saved files have reached their limit: raise target_config.max_pinned_size")]
    Limit,
    #[error("the disk of the state directory is nearly full: free space there")]
    DiskFull,
    #[error("{0}: check the state directory")]
    Io(#[from] io::Error),
}

/// All rests. One that no file refers to is removed by the next [`Self::sweep`].
pub(crate) struct SavedFiles {
    dir: Arc<dyn Dir>,
    max_bytes: u64,
    rests: Vec<Arc<Rest>>,
}

pub(super) struct Rest {
    track: u64,
    file: u64,
    /// Number of bytes that are left out after the head.
    pub(super) gap: u64,
    /// One from before the start cannot.
    pub(super) can_grow: bool,
    stored: Mutex<Box<dyn DirFile>>,
    bytes: AtomicU64,
}

/// Reads a rest at the offsets of its file.
struct OpenRest {
    rest: Arc<Rest>,
    modified: i64,
}

impl SavedFiles {
    pub(crate) fn open(dir: Arc<dyn Dir>, max_bytes: u64) -> io::Result<Self> {
        let mut rests = Vec::new();
        for name in dir.list()? {
            let numbers: Option<Vec<u64>> = name.as_str().split('-').map(|part| part.parse().ok()).collect();
            let Some(&[track, file, gap]) = numbers.as_deref() else { continue };
            let stored = dir.open(&name)?;
            let bytes = AtomicU64::new(stored.size()?);
            rests.push(Arc::new(Rest {
                track,
                file,
                gap,
                can_grow: false,
                stored: Mutex::new(stored),
                bytes,
            }));
        }
        Ok(Self { dir, max_bytes, rests })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.rests.iter().map(|rest| rest.bytes()).sum()
    }

    pub(crate) fn sweep(&mut self) {
        // The next sweep repeats a failed removal.
        let is_removed = |rest: &Rest| match name_of(rest.track, rest.file, rest.gap)
            .and_then(|name| self.dir.remove(&name))
        {
            Ok(()) => true,
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        self.rests.retain(|rest| Arc::strong_count(rest) > 1 || !is_removed(rest));
    }

    pub(super) fn find(&self, track: u64, file: u64) -> Option<Arc<Rest>> {
        self.rests.iter().find(|rest| rest.track == track && rest.file == file).cloned()
    }

    pub(super) fn check_room(&mut self, bytes: u64) -> Result<(), SaveError> {
        self.sweep();
        if self.bytes().saturating_add(bytes) > self.max_bytes {
            return Err(SaveError::Limit);
        }
        if self.dir.space()?.available < bytes.saturating_add(RESERVE_BYTES) {
            return Err(SaveError::DiskFull);
        }
        Ok(())
    }

    /// Starts an empty rest for the bytes from this offset on.
    pub(super) fn create(&mut self, track: u64, file: u64, offset: u64) -> io::Result<Arc<Rest>> {
        self.sweep();
        let gap = offset.saturating_sub((HEAD_BYTES + TAIL_BYTES) as u64);
        let stored = Mutex::new(self.dir.create(&name_of(track, file, gap)?)?);
        let rest = Arc::new(Rest { track, file, gap, can_grow: true, stored, bytes: AtomicU64::new(0) });
        self.rests.push(Arc::clone(&rest));
        Ok(rest)
    }
}

impl Rest {
    /// The offset in the file up to which it is copied.
    pub(super) fn end(&self) -> u64 {
        let bytes = self.bytes();
        if bytes < HEAD_BYTES as u64 { bytes } else { bytes.saturating_add(self.gap) }
    }

    /// Copies the content up to the offset `end`. After an error, the rest is of no use.
    pub(super) fn extend(&self, content: &mut Content, end: u64) -> io::Result<()> {
        while self.end() < end {
            let offset = self.end();
            let limit =
                (HEAD_BYTES as u64).checked_sub(offset).filter(|left| *left > 0).unwrap_or(COPY_BYTES);
            let bytes = content.bytes_at(offset, limit.min(end - offset) as usize)?;
            if bytes.is_empty() {
                break;
            }
            self.stored.lock().append(&bytes)?;
            self.bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Opens it as a deleted file with this modification time.
    pub(super) fn open(self: &Arc<Self>, modified: i64) -> Content {
        Content::new(Box::new(OpenRest { rest: Arc::clone(self), modified }), None)
    }

    fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }
}

impl Handle for OpenRest {
    fn stat(&self) -> io::Result<Stat> {
        Ok(Stat {
            identity: SAVED,
            size: self.rest.end(),
            modified: self.modified,
            created: 0,
            owner: 0,
            is_deleted: true,
        })
    }

    /// The gap reads like the end of the file.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let stored = self.rest.stored.lock();
        let gap = self.rest.gap;
        if gap == 0 || offset >= gap.saturating_add(HEAD_BYTES as u64) {
            return stored.read_at(offset - gap, buffer);
        }
        let length = buffer.len().min((HEAD_BYTES as u64).saturating_sub(offset) as usize);
        if length == 0 { Ok(0) } else { stored.read_at(offset, &mut buffer[..length]) }
    }
}

fn name_of(track: u64, file: u64, gap: u64) -> io::Result<FileName> {
    format!("{track}-{file}-{gap}").parse().map_err(io::Error::other)
}
