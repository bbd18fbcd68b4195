//! Notices writes to deleted files, which nobody can open any more. Linux reports them to a watch of the file's last
//! directory, under its last name.
//!
//! The events of all other writes arrive too. They wake nobody, and the kernel bounds their number between two calls.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use larch_types::{Span, Timestamp};
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};

/// Linux queues this many events by default.
const MAX_EVENTS: usize = 16_384;

/// A file that has not changed for this long did not cause an event, even if its server's clock is a little wrong.
const UNCHANGED: Span = Span::from_mins(1);

pub(super) struct DeletedWrites {
    /// `None` if the user has too many of them. The watcher of new files warns of that.
    inotify: Option<OwnedFd>,
    /// By the number of their watch.
    directories: BTreeMap<i32, PathBuf>,
    watched: BTreeSet<PathBuf>,
    /// They wait for one call, because the event of a rename may follow its effect.
    suspects: BTreeSet<PathBuf>,
}

impl Default for DeletedWrites {
    fn default() -> Self {
        Self {
            inotify: inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC).ok(),
            directories: BTreeMap::new(),
            watched: BTreeSet::new(),
            suspects: BTreeSet::new(),
        }
    }
}

impl DeletedWrites {
    /// See [`super::Disk::deleted_writes`].
    pub(super) fn take(&mut self, directories: BTreeSet<&Path>, time: Timestamp) -> Vec<PathBuf> {
        let mut written = self.read_events();
        written.retain(|path| match std::fs::symlink_metadata(path) {
            Ok(metadata) => {
                metadata.is_file() && Timestamp::from_secs(metadata.ctime()) < time.minus(UNCHANGED)
            }
            Err(error) => error.kind() == std::io::ErrorKind::NotFound,
        });
        for directory in directories {
            self.watch(directory);
        }
        std::mem::replace(&mut self.suspects, written).into_iter().collect()
    }

    fn watch(&mut self, directory: &Path) {
        let Some(inotify) = self.inotify.as_ref().filter(|_| !self.watched.contains(directory)) else {
            return;
        };
        let renames = WatchFlags::MOVED_FROM | WatchFlags::MOVED_TO | WatchFlags::MOVE_SELF;
        let kinds = WatchFlags::MODIFY | WatchFlags::DELETE | renames;
        if let Ok(watch) = inotify::add_watch(inotify, directory, kinds) {
            self.directories.insert(watch, directory.to_owned());
            self.watched.insert(directory.to_owned());
        }
    }

    /// Returns the names that were written to, and have not changed their file since.
    fn read_events(&mut self) -> BTreeSet<PathBuf> {
        let mut written = BTreeSet::new();
        let Some(inotify) = &self.inotify else { return written };
        let mut buffer = vec![MaybeUninit::uninit(); 16 << 10];
        let mut reader = inotify::Reader::new(inotify, &mut buffer);
        let mut is_complete = true;
        let mut names = BTreeSet::new();
        for count in 0.. {
            let Ok(event) = reader.next() else { break };
            is_complete &= !event.events().contains(ReadFlags::QUEUE_OVERFLOW);
            if event.events().intersects(ReadFlags::IGNORED | ReadFlags::MOVE_SELF)
                && let Some(directory) = self.directories.remove(&event.wd())
            {
                self.watched.remove(&directory);
                self.suspects.retain(|path| path.parent() != Some(&directory));
                // It fails if the watch is gone already.
                inotify::remove_watch(inotify, event.wd()).unwrap_or_default();
            }
            let name = OsStr::from_bytes(event.file_name().unwrap_or_default().to_bytes());
            if event.events().contains(ReadFlags::MODIFY) {
                names.insert((event.wd(), name.to_owned()));
            } else if let Some(directory) = self.directories.get(&event.wd()) {
                names.remove(&(event.wd(), name.to_owned()));
                self.suspects.remove(&directory.join(name));
            }
            if count > MAX_EVENTS && reader.is_buffer_empty() {
                is_complete = false;
                break;
            }
        }
        // The missing events may be renames.
        if !is_complete {
            self.suspects.clear();
            return written;
        }
        for (watch, name) in names {
            written.extend(self.directories.get(&watch).map(|directory| directory.join(name)));
        }
        written
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn only_a_write_after_the_deletion_counts() {
        let folder = tempfile::tempdir().unwrap();
        let mut writes = DeletedWrites::default();
        let mut take = || {
            let mut once = || writes.take([folder.path()].into(), Timestamp::EPOCH);
            [once(), once()].concat()
        };
        take();
        let rotated = folder.path().join("app.log.1");
        let mut file = std::fs::File::create(folder.path().join("app.log")).unwrap();
        file.write_all(b"a\n").unwrap();
        std::fs::rename(folder.path().join("app.log"), &rotated).unwrap();
        file.write_all(b"b\n").unwrap();
        std::fs::remove_file(&rotated).unwrap();
        assert!(take().is_empty());
        file.write_all(b"c\n").unwrap();
        assert_eq!(take(), [rotated]);
    }

    #[test]
    fn a_write_in_a_renamed_directory_does_not_count() {
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path().join("today");
        std::fs::create_dir(&directory).unwrap();
        let mut writes = DeletedWrites::default();
        let mut take = || writes.take([directory.as_path()].into(), Timestamp::EPOCH);
        take();
        let mut file = std::fs::File::create(directory.join("app.log")).unwrap();
        std::fs::rename(&directory, folder.path().join("yesterday")).unwrap();
        file.write_all(b"a\n").unwrap();
        assert!([take(), take()].concat().is_empty());
    }
}
