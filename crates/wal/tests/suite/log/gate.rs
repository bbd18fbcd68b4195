//! A real directory whose syncs can be blocked.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use larch_wal::{Dir, DirFile, DirLock, FileName, LockError, OsDir, Space};
use parking_lot::{Condvar, Mutex};

/// Fails a test that would hang.
const DEADLINE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub(crate) struct GatedDir(Arc<Gate>);

#[derive(Debug)]
struct Gate {
    dir: OsDir,
    barrier: Mutex<Barrier>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Barrier {
    closed: bool,
    held: bool,
}

impl GatedDir {
    pub(crate) fn new(dir: OsDir) -> Self {
        Self(Arc::new(Gate { dir, barrier: Mutex::default(), changed: Condvar::new() }))
    }

    /// Blocks syncs until the guard is dropped. A guard, because a runtime waits for blocking calls even if the test
    /// fails.
    pub(crate) fn close(&self) -> GateGuard {
        self.0.barrier.lock().closed = true;
        GateGuard(self.clone())
    }

    pub(crate) fn wait_for_a_sync(&self) {
        let mut barrier = self.0.barrier.lock();
        let late = self.0.changed.wait_while_for(&mut barrier, |barrier| !barrier.held, DEADLINE);
        assert!(!late.timed_out(), "nothing is synced");
    }

    fn pass(&self) {
        let mut barrier = self.0.barrier.lock();
        barrier.held = barrier.closed;
        self.0.changed.notify_all();
        self.0.changed.wait_while(&mut barrier, |barrier| barrier.closed);
    }

    fn open(&self) {
        *self.0.barrier.lock() = Barrier::default();
        self.0.changed.notify_all();
    }

    fn gated(&self, file: Box<dyn DirFile>) -> Box<dyn DirFile> {
        Box::new(GatedFile { file, gate: self.clone() })
    }
}

pub(crate) struct GateGuard(GatedDir);

impl Drop for GateGuard {
    fn drop(&mut self) {
        self.0.open();
    }
}

impl Dir for GatedDir {
    fn blocks(&self) -> bool {
        true
    }

    fn lock(&self) -> Result<Box<dyn DirLock>, LockError> {
        self.0.dir.lock()
    }

    fn list(&self) -> io::Result<Vec<FileName>> {
        self.0.dir.list()
    }

    fn create(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        Ok(self.gated(self.0.dir.create(name)?))
    }

    fn open(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        Ok(self.gated(self.0.dir.open(name)?))
    }

    fn overwrite(&self, name: &FileName, bytes: &[u8]) -> io::Result<()> {
        self.0.dir.overwrite(name, bytes)
    }

    fn rename(&self, from: &FileName, to: &FileName) -> io::Result<()> {
        self.0.dir.rename(from, to)
    }

    fn remove(&self, name: &FileName) -> io::Result<()> {
        self.0.dir.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.dir.sync()
    }

    fn space(&self) -> io::Result<Space> {
        self.0.dir.space()
    }
}

#[derive(Debug)]
struct GatedFile {
    file: Box<dyn DirFile>,
    gate: GatedDir,
}

impl DirFile for GatedFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.append(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.gate.pass();
        self.file.sync()
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read_at(offset, buffer)
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn is_in_place(&self) -> io::Result<bool> {
        self.file.is_in_place()
    }
}
