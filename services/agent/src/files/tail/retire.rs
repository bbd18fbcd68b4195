//! Closes the files of a tail, and remembers the finished ones.

use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use larch_types::Monotonic;

use super::Tail;
use crate::files::disk::Stat;
use crate::files::saved::SAVED;
use crate::files::survey::Surveys;
use crate::files::tracked::TrackedFile;
use crate::ledger::Mark;

/// How long a rotated file stays open without growing. The newest one may still have writers, such as the old workers of
/// a web server, and only an open file shows their lines after it is compressed and deleted.
const SHORT_LINGER: Duration = Duration::from_secs(10);
const LONG_LINGER: Duration = Duration::from_secs(300);

/// Finished files are remembered while they exist, up to this number. The last few are remembered in any case, because
/// they may return compressed.
const MAX_FINISHED: usize = 1024;
const RECENT_FINISHED: usize = 16;

impl Tail {
    /// Closes the rotated files that are read, idle, and not needed for a replay.
    pub(crate) fn retire(&mut self, now: Monotonic, is_needed: impl Fn(u64) -> bool) {
        let has_successor = self.live().is_some_and(|live| live.size > 0);
        let newest = self.files.iter().rfind(|file| !file.is_live).map(|file| file.state.id);
        for file in self.files.iter_mut().filter(|file| !file.is_live) {
            // Another pattern matches the file under its new name.
            if let Some((path, seen)) = file.claim.as_ref().and_then(|claim| claim.sighting()) {
                self.has_new_place |= file.path() != path;
                file.state.path = path.as_os_str().as_bytes().to_vec();
                file.changed = file.changed.max(seen);
            }
        }
        while let Some(index) = self.files.iter().position(|file| {
            let is_done = !file.is_live && file.content.is_some() && file.unread_bytes() == 0;
            let is_matched = || file.claim.as_ref().is_some_and(|claim| claim.sighting().is_some());
            let is_old = || has_successor && Some(file.state.id) != newest && !is_matched();
            // Nobody writes to a saved rest.
            let is_saved = file.stat.identity == SAVED;
            is_done
                && (is_saved || now.since(file.changed) >= if is_old() { SHORT_LINGER } else { LONG_LINGER })
                && !is_needed(file.state.id)
        }) {
            self.finish(index);
        }
    }

    /// Closes the file at the path until it changes, if all of it is read.
    pub(crate) fn rest(&mut self) {
        for file in self.files.iter_mut().filter(|file| file.is_live && file.unread_bytes() == 0) {
            file.content = None;
        }
    }

    /// Closes and releases all files. The next poll searches them again.
    pub(crate) fn close(&mut self) {
        for file in &mut self.files {
            file.content = None;
            file.claim = None;
            file.stat = Stat::default();
        }
        self.surveys = Surveys::default();
        self.needs_search = true;
    }

    /// Closes the deleted files that only wait for late lines.
    pub(crate) fn release_sent(&mut self, is_needed: impl Fn(u64) -> bool) {
        let is_sent = |file: &TrackedFile| {
            file.stat.is_deleted && file.unread_bytes() == 0 && !is_needed(file.state.id)
        };
        while let Some(index) = self.files.iter().position(is_sent) {
            self.finish(index);
        }
    }

    /// Closes a deleted file, to free its space. One without unread bytes goes first, and otherwise the oldest.
    pub(crate) fn release_pinned(&mut self, reason: &'static str) {
        let deleted = self.files.iter().enumerate().filter(|(_, file)| file.stat.is_deleted);
        if let Some((index, file)) = deleted.min_by_key(|(_, file)| file.unread_bytes() > 0) {
            self.lose(reason, file.unread_bytes());
            self.finish(index);
        }
    }

    pub(super) fn finish(&mut self, index: usize) {
        let file = self.files.remove(index);
        // The next file may get the inode of a deleted one.
        let inode = if file.stat.is_deleted { 0 } else { file.state.mark.inode };
        if file.state.mark.offset > 0 {
            self.remember(Mark { inode, ..file.state.mark });
        } else if file.content.is_some() {
            self.last_empty = Some(file.stat);
        }
        self.has_new_place = true;
    }

    pub(super) fn remember(&mut self, mark: Mark) {
        self.forget(mark);
        self.finished.push(mark);
        self.finished.drain(..self.finished.len().saturating_sub(MAX_FINISHED));
        self.has_new_finished = true;
    }

    pub(super) fn forget(&mut self, mark: Mark) {
        self.finished.retain(|known| *known != mark);
        self.has_new_finished = true;
    }

    pub(super) fn forget_finished(&mut self, exists: impl Fn(&Mark) -> bool) {
        let recent = self.finished.split_off(self.finished.len().saturating_sub(RECENT_FINISHED));
        self.finished.retain(exists);
        self.finished.extend(recent);
    }
}
