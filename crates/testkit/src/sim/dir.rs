//! Simulated directory that loses unsynced data in a power cut.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use larch_runtime::Random;
use larch_wal::{Dir, DirFile, DirLock, FileName, LockError, Space};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::fuse::Fuse;

/// In-memory directory with configurable faults. Clones share it.
#[derive(Debug, Clone)]
pub struct SimDir {
    disk: Arc<Disk>,
    fuse: Fuse,
    changes: Arc<Notify>,
}

#[derive(Debug)]
struct Disk {
    random: Random,
    state: Mutex<FileSystem>,
}

#[derive(Debug)]
struct FileSystem {
    /// Files as the running program sees them.
    names: BTreeMap<FileName, usize>,
    /// Files that exist after a power cut.
    durable_names: BTreeMap<FileName, usize>,
    files: Vec<Content>,
    /// Size of all files that have a name.
    used: u64,
    capacity: u64,
    read_only: bool,
    failing_syncs: u32,
    /// Files with this suffix cannot be created.
    refused_names: Option<String>,
    /// Files with this suffix cannot be removed.
    kept_names: Option<String>,
    locked: bool,
    /// Incremented by each power cut. Files opened before are unusable.
    epoch: u64,
    /// Incremented whenever [`SimDir::synced`] may change.
    version: u64,
}

#[derive(Debug, Default)]
struct Content {
    bytes: Vec<u8>,
    synced: usize,
    /// Earlier content of an overwritten file, which a power failure can restore.
    earlier: Option<Vec<u8>>,
    /// A sync has failed, and the kernel has dropped the dirty pages.
    forgotten: bool,
}

/// Larger than anything that tests write.
const DEFAULT_CAPACITY: u64 = 1 << 30;

impl SimDir {
    pub fn new(seed: u64) -> Self {
        let state = FileSystem {
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            files: Vec::new(),
            used: 0,
            capacity: DEFAULT_CAPACITY,
            read_only: false,
            failing_syncs: 0,
            refused_names: None,
            kept_names: None,
            locked: false,
            epoch: 0,
            version: 0,
        };
        let disk = Arc::new(Disk { random: Random::from_seed(seed), state: Mutex::new(state) });
        Self { disk, fuse: Fuse::default(), changes: Arc::default() }
    }

    /// Counts all calls on the [`Fuse`]. They fail once it has blown.
    #[must_use]
    pub(super) fn with_fuse(self, fuse: &Fuse) -> Self {
        Self { fuse: fuse.clone(), ..self }
    }

    /// Notifies `changes` whenever [`SimDir::version`] grows.
    #[must_use]
    pub fn watched_by(self, changes: &Arc<Notify>) -> Self {
        Self { changes: Arc::clone(changes), ..self }
    }

    /// Number of syncs, removals and power cuts so far.
    pub fn version(&self) -> u64 {
        self.disk.state.lock().version
    }

    /// A copy with only the files and bytes that are certain to survive a power cut.
    #[must_use]
    pub fn synced(&self) -> Self {
        let state = self.disk.state.lock();
        let copy = Self::new(0);
        for (name, file) in state.durable_names.iter().filter(|(name, _)| state.names.contains_key(*name)) {
            let Content { bytes, synced, .. } = &state.files[*file];
            copy.overwrite(name, &bytes[..bytes.len().min(*synced)]).expect("an empty disk has room");
        }
        copy
    }

    /// A copy of all files as they are now, like the snapshot of a volume.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        let state = self.disk.state.lock();
        let copy = Self::new(self.disk.random.next_u64());
        for (name, file) in &state.names {
            let mut new = copy.create(name).expect("names are unique");
            new.append(&state.files[*file].bytes).and_then(|()| new.sync()).expect("an empty disk has room");
        }
        copy.sync().expect("a new disk has no faults");
        copy
    }

    fn note_change(&self, state: &mut FileSystem) {
        state.version += 1;
        self.changes.notify_one();
    }

    /// Locks the state for a call that changes something.
    fn change(&self) -> io::Result<MutexGuard<'_, FileSystem>> {
        self.fuse.call().map_err(io::Error::other)?;
        Ok(self.disk.state.lock())
    }

    /// Simulates a power cut. Unsynced names are lost. Unsynced data is lost, kept, or cut at a random byte.
    /// Open files become unusable, and the lock is released.
    pub fn power_cut(&self) {
        let mut state = self.disk.state.lock();
        state.epoch += 1;
        self.note_change(&mut state);
        state.locked = false;
        state.names = state.durable_names.clone();
        for file in &mut state.files {
            let unsynced = if file.earlier.is_some() { 0 } else { file.bytes.len() - file.synced };
            let kept = self.disk.random.below(unsynced as u64 + 1);
            let lost = unsynced - usize::try_from(kept).unwrap_or(0);
            file.bytes.truncate(file.bytes.len() - lost);
            if let Some(earlier) = file.earlier.take()
                && self.disk.random.below(2) == 0
            {
                file.bytes = earlier;
            }
            file.synced = file.bytes.len();
            file.forgotten = false;
        }
        state.used = state.names.values().map(|file| state.size_of(*file)).sum();
    }

    /// Sets the size of the disk in bytes.
    pub fn set_capacity(&self, bytes: u64) {
        self.disk.state.lock().capacity = bytes;
    }

    pub fn set_read_only(&self, read_only: bool) {
        self.disk.state.lock().read_only = read_only;
    }

    /// Makes the next `count` syncs of files or of the directory fail. As on a real disk, unsynced data of
    /// such a file may be lost even if a later sync succeeds.
    pub fn fail_syncs(&self, count: u32) {
        self.disk.state.lock().failing_syncs = count;
    }

    /// Deletes all files, like `rm -r` while processes have them open.
    pub fn delete_all(&self) {
        let mut state = self.disk.state.lock();
        state.names.clear();
        state.durable_names.clear();
        state.used = 0;
    }

    /// Inverts one byte of a file.
    pub fn damage(&self, name: &FileName, offset: u64) {
        let mut state = self.disk.state.lock();
        let Some(file) = state.names.get(name).copied() else { return };
        let byte = usize::try_from(offset).ok().and_then(|offset| state.files[file].bytes.get_mut(offset));
        if let Some(byte) = byte {
            *byte = !*byte;
        }
    }

    /// Prevents the creation of files with this suffix. `None` allows all.
    pub fn refuse_names(&self, end: Option<&str>) {
        self.disk.state.lock().refused_names = end.map(ToOwned::to_owned);
    }

    /// Prevents the removal of files with this suffix. `None` allows all.
    pub fn keep_names(&self, end: Option<&str>) {
        self.disk.state.lock().kept_names = end.map(ToOwned::to_owned);
    }
}

impl FileSystem {
    fn writable(&self) -> io::Result<()> {
        if self.read_only { Err(io::ErrorKind::ReadOnlyFilesystem.into()) } else { Ok(()) }
    }

    fn syncable(&mut self) -> io::Result<()> {
        self.writable()?;
        if self.failing_syncs > 0 {
            self.failing_syncs -= 1;
            return Err(io::Error::other("simulated: sync failed"));
        }
        Ok(())
    }

    fn size_of(&self, file: usize) -> u64 {
        self.files[file].bytes.len() as u64
    }
}

impl Dir for SimDir {
    fn blocks(&self) -> bool {
        false
    }

    fn lock(&self) -> Result<Box<dyn DirLock>, LockError> {
        let mut state = self.change()?;
        state.writable()?;
        if state.locked {
            return Err(LockError::Held { holder: "another simulated process".to_owned() });
        }
        state.locked = true;
        Ok(Box::new(SimLock { dir: self.clone(), epoch: state.epoch }))
    }

    fn list(&self) -> io::Result<Vec<FileName>> {
        Ok(self.disk.state.lock().names.keys().cloned().collect())
    }

    fn create(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        let mut state = self.change()?;
        state.writable()?;
        if state.names.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        if state.refused_names.as_ref().is_some_and(|end| name.as_str().ends_with(end.as_str())) {
            return Err(io::Error::other("simulated: file cannot be created"));
        }
        let file = state.files.len();
        state.files.push(Content::default());
        state.names.insert(name.clone(), file);
        Ok(Box::new(SimFile { dir: self.clone(), file, epoch: state.epoch }))
    }

    fn open(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        let state = self.disk.state.lock();
        let file = *state.names.get(name).ok_or(io::ErrorKind::NotFound)?;
        Ok(Box::new(SimFile { dir: self.clone(), file, epoch: state.epoch }))
    }

    /// Does not count on the fuse, because nothing depends on its success.
    fn overwrite(&self, name: &FileName, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.disk.state.lock();
        state.writable()?;
        let file = match state.names.get(name) {
            Some(file) => *file,
            None => {
                let file = state.files.len();
                state.files.push(Content::default());
                state.names.insert(name.clone(), file);
                file
            }
        };
        let more = (bytes.len() as u64).saturating_sub(state.size_of(file));
        if state.used + more > state.capacity {
            return Err(io::ErrorKind::StorageFull.into());
        }
        state.used += more;
        let before = std::mem::replace(&mut state.files[file].bytes, bytes.to_vec());
        if !before.is_empty() {
            state.files[file].earlier = Some(before);
        }
        Ok(())
    }

    fn rename(&self, from: &FileName, to: &FileName) -> io::Result<()> {
        let mut state = self.change()?;
        state.writable()?;
        let file = state.names.remove(from).ok_or(io::ErrorKind::NotFound)?;
        if let Some(replaced) = state.names.insert(to.clone(), file) {
            state.used -= state.size_of(replaced);
        }
        Ok(())
    }

    fn remove(&self, name: &FileName) -> io::Result<()> {
        let mut state = self.change()?;
        state.writable()?;
        if state.kept_names.as_ref().is_some_and(|end| name.as_str().ends_with(end.as_str())) {
            return Err(io::Error::other("simulated: file cannot be removed"));
        }
        let file = state.names.remove(name).ok_or(io::ErrorKind::NotFound)?;
        state.used -= state.size_of(file);
        self.note_change(&mut state);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.change()?;
        state.syncable()?;
        state.durable_names = state.names.clone();
        self.note_change(&mut state);
        Ok(())
    }

    fn space(&self) -> io::Result<Space> {
        let state = self.disk.state.lock();
        Ok(Space { total: state.capacity, available: state.capacity.saturating_sub(state.used) })
    }
}

#[derive(Debug)]
struct SimLock {
    dir: SimDir,
    epoch: u64,
}

impl DirLock for SimLock {}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut state = self.dir.disk.state.lock();
        // After a power cut, another process may hold the lock.
        if state.epoch == self.epoch {
            state.locked = false;
        }
    }
}

#[derive(Debug)]
struct SimFile {
    dir: SimDir,
    file: usize,
    epoch: u64,
}

impl SimFile {
    /// Locks the state for a call that changes something.
    fn changed(&self) -> io::Result<MutexGuard<'_, FileSystem>> {
        self.dir.fuse.call().map_err(io::Error::other)?;
        self.alive()
    }

    fn alive(&self) -> io::Result<MutexGuard<'_, FileSystem>> {
        let state = self.dir.disk.state.lock();
        if state.epoch == self.epoch { Ok(state) } else { Err(io::Error::other("simulated: power was cut")) }
    }
}

impl DirFile for SimFile {
    /// On a full disk, the part that fits is written before the call fails.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.changed()?;
        state.writable()?;
        let room = usize::try_from(state.capacity.saturating_sub(state.used)).unwrap_or(usize::MAX);
        let written = &bytes[..bytes.len().min(room)];
        state.files[self.file].bytes.extend_from_slice(written);
        state.used += written.len() as u64;
        if written.len() < bytes.len() { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut state = self.changed()?;
        self.dir.note_change(&mut state);
        let syncable = state.syncable();
        let file = &mut state.files[self.file];
        match syncable {
            Ok(()) if file.forgotten => {}
            Ok(()) => file.synced = file.bytes.len(),
            Err(_) => file.forgotten = true,
        }
        syncable
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let state = self.alive()?;
        let bytes = &state.files[self.file].bytes;
        let start = usize::try_from(offset).unwrap_or(usize::MAX).min(bytes.len());
        let read = buffer.len().min(bytes.len() - start);
        buffer[..read].copy_from_slice(&bytes[start..start + read]);
        Ok(read)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.alive()?.files[self.file].bytes.len() as u64)
    }

    fn is_in_place(&self) -> io::Result<bool> {
        Ok(self.alive()?.names.values().any(|file| *file == self.file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> FileName {
        text.parse().unwrap()
    }

    #[test]
    fn power_cuts_keep_synced_data_and_tear_the_rest() {
        let mut tails = std::collections::BTreeSet::new();
        for seed in 0..64 {
            let dir = SimDir::new(seed);
            let mut file = dir.create(&name("log")).unwrap();
            file.append(b"safe").unwrap();
            file.sync().unwrap();
            dir.sync().unwrap();
            file.append(b"lost").unwrap();
            dir.create(&name("unnamed")).unwrap().sync().unwrap();
            dir.power_cut();
            assert_eq!(dir.list().unwrap(), [name("log")], "unsynced names are lost");
            assert!(file.append(b"x").is_err(), "open files are unusable");
            let length = dir.open(&name("log")).unwrap().size().unwrap();
            assert!((4..=8).contains(&length));
            tails.insert(length);
        }
        assert_eq!(tails.len(), 5, "every torn length occurs");
    }

    #[test]
    fn power_cuts_undo_unsynced_removals_and_renames() {
        let dir = SimDir::new(1);
        dir.create(&name("a")).unwrap();
        dir.sync().unwrap();
        dir.rename(&name("a"), &name("b")).unwrap();
        dir.power_cut();
        assert_eq!(dir.list().unwrap(), [name("a")]);
        dir.remove(&name("a")).unwrap();
        dir.power_cut();
        assert_eq!(dir.list().unwrap(), [name("a")]);
    }

    #[test]
    fn data_can_be_lost_after_a_failed_sync() {
        let lost = (0..64).any(|seed| {
            let dir = SimDir::new(seed);
            let mut file = dir.create(&name("a")).unwrap();
            dir.sync().unwrap();
            file.append(b"hello").unwrap();
            dir.fail_syncs(1);
            assert!(file.sync().is_err());
            file.sync().unwrap();
            dir.power_cut();
            dir.open(&name("a")).unwrap().size().unwrap() < 5
        });
        assert!(lost);
    }

    #[test]
    fn full_and_read_only_disks_refuse_writes() {
        let dir = SimDir::new(1);
        let mut file = dir.create(&name("a")).unwrap();
        dir.set_capacity(3);
        assert_eq!(file.append(b"hello").unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(file.size().unwrap(), 3, "the part that fits is written");
        dir.fail_syncs(1);
        assert!(file.sync().is_err());
        file.sync().unwrap();
        dir.set_read_only(true);
        assert_eq!(dir.sync().unwrap_err().kind(), io::ErrorKind::ReadOnlyFilesystem);
        assert!(dir.create(&name("b")).is_err());
    }
}
