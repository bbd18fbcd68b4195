//! Follows one path through its rotations.
//!
//! A tail has the file at the path, and the earlier files that are not finished yet. It reads the oldest first.

mod decode;
mod doubt;
mod end;
mod gaps;
mod retire;
mod save;
mod siblings;
mod update;

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use larch_types::{Monotonic, Timestamp};

use self::doubt::Rotation;
pub(crate) use self::doubt::{Admission, may_be_fresh_copy};
pub(crate) use self::save::SavePass;
use self::siblings::Siblings;
use super::candidate::MAX_HEADER_BYTES;
use super::claims::Claims;
use super::disk::{Disk, Stat};
use super::format::Format;
use super::links::RealPath;
use super::survey::Surveys;
use super::tracked::{Outcome, TrackedFile};
use crate::ledger::{Block, FileState, Imports, Mark, Place};

/// A rotated file that has not grown for this long is complete, even without a last newline.
const COMPLETE_AFTER: Duration = Duration::from_secs(5);

pub(crate) struct Surroundings<'a> {
    pub(crate) disk: &'a dyn Disk,
    pub(crate) format: &'a Format,
    pub(crate) claims: &'a Claims,
    pub(crate) now: Monotonic,
    pub(crate) time: Timestamp,
}

/// Bytes that were gone before they were read.
pub(crate) struct Loss {
    pub(crate) reason: &'static str,
    pub(crate) bytes: u64,
}

/// A file that may have had lines that were never read.
pub(crate) struct MissingFile {
    pub(crate) reason: &'static str,
    pub(crate) path: PathBuf,
    /// Names the cure too.
    pub(crate) problem: String,
}

impl MissingFile {
    /// The reason of a file that was read to its end, and had probably got its last line.
    pub(crate) const ENDED: &str = "ended";
}

pub(crate) struct Tail {
    pub(crate) path: PathBuf,
    real: RealPath,
    /// See [`Place::schemes`].
    schemes: Vec<String>,
    /// How the file at the path has changed since new files were last added.
    rotation: Option<Rotation>,
    /// The last file that was closed while it was empty. No mark can remember it.
    last_empty: Option<Stat>,
    siblings: Siblings,
    surveys: Surveys,
    pub(crate) admission: Admission,
    /// The file at the path that was not admitted.
    waiting: Option<Stat>,
    /// Oldest first.
    files: Vec<TrackedFile>,
    finished: Vec<Mark>,
    /// See [`Place::modified`].
    modified: i64,
    /// See [`Place::seen`].
    seen: i64,
    /// See [`Place::owner`].
    owner: u32,
    next_file: u64,
    /// Where the first file starts, from a positions file.
    import: Option<Mark>,
    /// Rotated files that a pattern matches.
    matched: Vec<(PathBuf, Stat)>,
    needs_search: bool,
    /// A compressed file that is incomplete or damaged. It is tried again when it changes.
    unreadable: Option<Stat>,
    /// The owner takes these.
    pub(crate) losses: Vec<Loss>,
    pub(crate) missing: Vec<MissingFile>,
    pub(crate) has_new_place: bool,
    pub(crate) has_new_finished: bool,
}

impl Tail {
    /// Starts with the file at the path, and those rotated from it that are not older than `since`.
    pub(crate) fn new(path: PathBuf, since: Timestamp, now: Monotonic) -> Self {
        let real_path = path.as_os_str().as_bytes().to_vec();
        let place = Place { real_path, modified: since.nanos(), ..Place::default() };
        Self::restore(path, place, Vec::new(), now)
    }

    pub(crate) fn restore(path: PathBuf, place: Place, finished: Vec<Mark>, now: Monotonic) -> Self {
        Self {
            path,
            real: RealPath { path: OsStr::from_bytes(&place.real_path).into(), links: place.links },
            schemes: place.schemes,
            rotation: None,
            last_empty: None,
            siblings: Siblings::new(now),
            surveys: Surveys::default(),
            admission: Admission::Any,
            waiting: None,
            files: place.files.into_iter().map(|state| TrackedFile::closed(state, now)).collect(),
            finished,
            modified: place.modified,
            seen: place.seen,
            owner: place.owner,
            next_file: place.next_file,
            import: None,
            matched: Vec::new(),
            needs_search: true,
            unreadable: None,
            losses: Vec::new(),
            missing: Vec::new(),
            has_new_place: false,
            has_new_finished: false,
        }
    }

    /// Starts at the positions of Promtail, also in the rotated files that a pattern matches, unless it has started.
    pub(crate) fn import(&mut self, imports: &Imports) {
        if self.next_file > 0 {
            return;
        }
        let mark_of = |path: &Path| imports.files.get(&*path.to_string_lossy()).copied();
        self.import = mark_of(&self.path);
        for (path, stat) in self.matched.clone() {
            if let Some(mark) = mark_of(&path).filter(|mark| (1..=stat.size).contains(&mark.offset)) {
                self.remember(mark);
            }
        }
    }

    /// The rotated files that a pattern matches, with the offset up to which they are read, and the id of an open one.
    pub(crate) fn matched_offsets(&self) -> impl Iterator<Item = (&Path, u64, Option<u64>)> {
        self.matched.iter().filter_map(|(path, stat)| {
            let open = self.files.iter().map(|file| (&file.state.mark, Some(file.state.id)));
            let mut all = open.chain(self.finished.iter().rev().map(|mark| (mark, None)));
            let (mark, id) = all.find(|(mark, _)| mark.inode == stat.identity.inode)?;
            Some((path.as_path(), mark.offset, id))
        })
    }

    pub(crate) fn place(&self) -> Place {
        Place {
            files: self.files.iter().map(|file| file.state.clone()).collect(),
            real_path: self.real.path.as_os_str().as_bytes().to_vec(),
            links: self.real.links.clone(),
            schemes: self.schemes.clone(),
            modified: self.modified,
            seen: self.seen,
            owner: self.owner,
            next_file: self.next_file,
            ..Place::default()
        }
    }

    pub(crate) fn finished(&self) -> &[Mark] {
        &self.finished
    }

    /// The directory in which rotations happen.
    pub(crate) fn directory(&self) -> Option<&Path> {
        self.real.path.parent()
    }

    /// The file at the path.
    pub(crate) fn live(&self) -> Option<&FileState> {
        self.files.iter().find(|file| file.is_live).map(|file| &file.state)
    }

    /// The owners of its files, and of the one that has the path now.
    pub(crate) fn owners(&self, disk: &dyn Disk) -> Vec<u32> {
        let at_path = disk.stat(&self.path).ok().flatten().map(|stat| stat.owner);
        self.files.iter().map(|file| file.state.owner).chain([self.owner]).chain(at_path).collect()
    }

    pub(crate) fn is_binary(&self) -> bool {
        self.files.iter().any(|file| file.is_live && file.is_binary)
    }

    pub(crate) fn unread_bytes(&self) -> u64 {
        self.files.iter().map(TrackedFile::unread_bytes).sum()
    }

    /// Whether there is nothing to read but unfinished lines.
    pub(crate) fn is_caught_up(&self) -> bool {
        self.files.iter().all(|file| file.unread_bytes() == 0 || file.awaits_newline)
    }

    /// Whether it has no files, and no pattern matches a rotated one.
    pub(crate) fn is_empty(&self) -> bool {
        self.files.is_empty() && self.matched.is_empty()
    }

    /// Whether it has a deleted file open that was written to since this time.
    pub(crate) fn reads_deleted(&self, since: Timestamp) -> bool {
        let mut stats = self.files.iter().filter_map(|file| file.content.as_ref()?.stat().ok());
        stats.any(|stat| stat.is_deleted && stat.modified >= since.nanos())
    }

    /// Disk space that only this tail keeps in use.
    pub(crate) fn pinned_bytes(&self) -> u64 {
        self.files.iter().map(TrackedFile::pinned_bytes).sum()
    }

    pub(crate) fn set_matched(&mut self, matched: Vec<(PathBuf, Stat)>) {
        self.needs_search |= matched != self.matched;
        self.matched = matched;
    }

    /// Notices new bytes and rotations. Returns whether anything has changed.
    pub(crate) fn poll(&mut self, around: &Surroundings<'_>) -> io::Result<bool> {
        // The path comes first: all that a writer left in the old file before it wrote to the new one is then visible.
        let at_path = around.disk.stat(&self.path);
        let mut has_changed = false;
        for file in self.files.iter_mut().filter(|file| !file.is_live || at_path.is_err()) {
            let Some(stat) = file.content.as_ref().map(|content| content.stat()).transpose()? else {
                continue;
            };
            if stat != file.stat {
                has_changed = true;
                self.needs_search |=
                    !file.observe(stat, around.format, around.now)? || file.state.mark.head.length == 0;
            }
        }
        let at_path = at_path?;
        let is_ours =
            self.files.iter().any(|file| Some(file.stat.identity) == at_path.map(|stat| stat.identity));
        match (self.files.iter_mut().find(|file| file.is_live), at_path) {
            (Some(live), Some(stat)) if live.stat == stat => {}
            (Some(live), Some(stat))
                if live.stat.identity == stat.identity && live.state.mark.head.length > 0 =>
            {
                has_changed = true;
                // Only the rotated files tell whether it was truncated, and got the same bytes again.
                let may_repeat = live.stat.size <= MAX_HEADER_BYTES || live.stat.size == stat.size;
                self.needs_search |= may_repeat
                    || around.format.compression.is_some()
                    || !live.observe(stat, around.format, around.now)?;
            }
            (None, None) => {}
            (None, Some(stat)) if !is_ours => {
                let is_waiting = self.waiting == Some(stat) && !self.admission.allows(stat.identity);
                self.needs_search |=
                    !around.claims.sight(stat.identity, &self.path, around.now) && !is_waiting;
            }
            _ => self.needs_search = true,
        }
        self.check_siblings(around);
        if self.needs_search && !at_path.is_some_and(|stat| self.must_wait_for(stat, around)) {
            self.unreadable = None;
            self.search(around, true).inspect_err(|error| {
                let is_damaged = error.raw_os_error().is_none() && around.format.compression.is_some();
                self.unreadable = at_path.filter(|_| is_damaged);
            })?;
            has_changed = true;
        }
        let modified = self.files.iter().map(|file| file.state.mark.modified).max();
        if !self.needs_search {
            self.seen = around.time.nanos();
        }
        // An incomplete archive must still count as new when it is complete.
        if !self.needs_search && !self.siblings.is_unsettled() {
            self.modified = self.modified.max(modified.unwrap_or(i64::MIN).min(around.time.nanos()));
        }
        self.has_new_place |= has_changed;
        Ok(has_changed)
    }

    /// Whether the last poll has left something open.
    pub(crate) fn needs_search(&self) -> bool {
        self.needs_search
    }

    /// Reads the next block of the oldest file that has one. With `ends_lines`, no line waits for its end.
    pub(crate) fn read_next(
        &mut self,
        around: &Surroundings<'_>,
        ends_lines: bool,
        buffer: &mut Vec<u8>,
        consume: impl FnOnce(Block, &[u8], bool),
    ) -> io::Result<bool> {
        for file in &mut self.files {
            if file.content.is_none() && file.unread_bytes() > 0 {
                self.needs_search = true;
                return Ok(false);
            }
            let is_complete = ends_lines
                || around.format.compression.is_some()
                || (!file.is_live && around.now.since(file.changed) >= COMPLETE_AFTER);
            match file.read_next(around.format, is_complete, buffer)? {
                Outcome::Nothing => {}
                Outcome::Replaced => {
                    file.content = None;
                    self.needs_search = true;
                    return Ok(false);
                }
                Outcome::Block(block, bytes) => {
                    let is_cut = file.state.is_inside_line && !block.starts_inside_line;
                    consume(block, bytes, is_cut);
                    self.has_new_place = true;
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The bytes of a block in the ledger, as far as they still exist. `None` if a search must find them first.
    pub(crate) fn read_again<'a>(
        &mut self,
        around: &Surroundings<'_>,
        block: &Block,
        buffer: &'a mut Vec<u8>,
    ) -> io::Result<Option<&'a [u8]>> {
        let bytes = match self.files.iter_mut().find(|file| file.state.id == block.file) {
            Some(file) => file.read_again(block, around.format, buffer)?,
            None => Some(&[][..]),
        };
        match bytes {
            Some(bytes) => self.lose("vanished", block.length - bytes.len() as u64),
            None => self.needs_search = true,
        }
        Ok(bytes)
    }

    fn must_wait_for(&self, stat: Stat, around: &Surroundings<'_>) -> bool {
        let age = around.time.since(Timestamp::from_nanos(stat.modified));
        let is_young = !age.is_negative() && age.to_std() < around.format.initial_delay;
        self.unreadable == Some(stat) || (around.format.compression.is_some() && is_young)
    }

    fn lose(&mut self, reason: &'static str, bytes: u64) {
        if bytes > 0 {
            self.losses.push(Loss { reason, bytes });
        }
    }
}
