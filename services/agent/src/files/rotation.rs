//! Looks at a path and the rotated files beside it, after the file at the path has changed or the agent has started.
//!
//! Rotations go on meanwhile. So a search opens all files that may matter, and only counts if nothing has moved.
//!
//! Two files may have the same content. So content only locates the copy of a known file, and at most one for each.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

use super::claims::Claims;
use super::content::{Compression, Content};
use super::disk::{Disk, EntryKind, Identity, Stat, is_missing, is_out_of_descriptors};
use super::format::Format;
use super::mark;
use super::names::{age_order, is_rotation_of};
use super::tracked::TrackedFile;
use crate::ledger::{FileState, Mark};

/// A copy is at most this much older than the last write to its original: the truncation follows at once.
const MAX_COPY_AGE_NANOS: i64 = 60 * NANOS_PER_SECOND;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// An open file that the tail does not know yet.
pub(super) struct Candidate {
    pub(super) path: PathBuf,
    pub(super) content: Content,
    pub(super) stat: Stat,
    pub(super) head: Vec<u8>,
    /// Whether it is a copy of the file at the path, which has not been truncated yet.
    pub(super) is_copy: bool,
    /// The finished file that it is, or whose copy it is. It may have more lines.
    pub(super) known: Option<Mark>,
}

/// The files at one moment.
pub(super) struct View {
    /// The file at the path.
    pub(super) live: Option<Candidate>,
    /// The closed files whose content it had. It may be truncated at any time, so a later comparison could fail.
    in_live: Vec<u64>,
    /// Oldest first.
    pub(super) others: Vec<Candidate>,
    /// Inodes of all files beside it.
    pub(super) inodes: BTreeSet<u64>,
}

pub(super) struct Search<'a> {
    pub(super) disk: &'a dyn Disk,
    pub(super) format: &'a Format,
    pub(super) claims: &'a Claims,
    /// The path without symbolic links.
    pub(super) path: &'a Path,
    /// Rotated files that a pattern matches. They are read whatever their age.
    pub(super) matched: &'a [(PathBuf, Stat)],
    pub(super) finished: &'a [Mark],
    /// Older files were rotated before the known ones.
    pub(super) modified: i64,
}

impl Search<'_> {
    /// Checks the open files, and opens the others. `None` if files moved meanwhile.
    pub(super) fn view(&self, files: &mut [TrackedFile]) -> io::Result<Option<View>> {
        let mut live = self.open(self.path, self.format.compression)?;
        let fingerprint = live.as_mut().map(Candidate::mark_at_end).transpose()?;
        for file in files.iter_mut() {
            let Some(content) = &mut file.content else { continue };
            let stat = content.stat()?;
            let may_be_replaced = if content.is_compressed() {
                (stat.size, stat.modified) != (file.stat.size, file.stat.modified)
            } else {
                stat.size < file.state.size || !mark::still_matches(&file.state.mark, content)?
            };
            if may_be_replaced {
                file.content = None;
            }
        }
        let listing = self.list(files)?;
        let missing = self.missing_finished(&listing)?;
        let mut others = self.open_others(&listing, files, &missing, live.as_ref())?;
        find_finished(&missing, &mut others);
        let identities = || listing.iter().map(|(_, identity)| *identity);
        let present = identities().chain(live.as_ref().map(|live| live.stat.identity)).collect();
        drop_copies_of_vanished(files, &present, &mut others);
        if let Some(live) = &mut live {
            let is_known = files.is_empty() || files.iter().any(|file| live.has_inode_of(&file.state.mark));
            for other in &mut others {
                other.is_copy = other.is_copy_of(live, is_known);
            }
            let is_free = |mark: &&Mark| others.iter().all(|other| other.known != Some(**mark));
            live.known = missing.iter().rev().filter(is_free).find(|mark| live.continues(mark)).copied();
        }
        let is_in_live = |file: &&TrackedFile| {
            file.content.is_none() && live.as_mut().is_some_and(|live| live.matches(&file.state.mark))
        };
        let in_live = files.iter().filter(is_in_live).map(|file| file.state.id).collect();
        let is_same_file = self.disk.stat(self.path)?.map(|stat| stat.identity)
            == live.as_ref().map(|live| live.stat.identity);
        let is_same_content = match (&mut live, fingerprint) {
            (Some(live), Some(fingerprint)) => mark::still_matches(&fingerprint, &mut live.content)?,
            _ => true,
        };
        let is_stable = is_same_file && is_same_content && self.list(files)? == listing;
        let inodes = listing.into_iter().map(|(_, identity)| identity.inode).collect();
        Ok(is_stable.then_some(View { live, in_live, others, inodes }))
    }

    /// Whether an unknown file must be read. One that only has the inode of a vanished file belongs to somebody else.
    pub(super) fn is_new(&self, candidate: &Candidate) -> bool {
        let is_rotated = candidate.path.file_name().is_some_and(|name| self.is_rotated(name));
        (is_rotated && candidate.stat.modified >= self.modified) || self.is_matched(&candidate.path)
    }

    fn is_rotated(&self, name: &OsStr) -> bool {
        let base = self.path.file_name().unwrap_or_default();
        self.format.compression.is_none() && is_rotation_of(&name.to_string_lossy(), &base.to_string_lossy())
    }

    fn is_matched(&self, path: &Path) -> bool {
        self.matched.iter().any(|(matched, _)| matched.file_name() == path.file_name())
    }

    /// The rotated files, and the places where a closed file may be.
    fn list(&self, files: &[TrackedFile]) -> io::Result<Vec<(PathBuf, Identity)>> {
        let closed = || files.iter().filter(|file| file.content.is_none());
        let mut paths: BTreeSet<PathBuf> = closed().map(|file| file.path().to_owned()).collect();
        paths.extend(self.matched.iter().map(|(path, _)| path.clone()));
        let directory = self.path.parent().unwrap_or(self.path);
        let entries = match self.disk.list(directory) {
            Err(error) if is_missing(&error) || error.kind() == io::ErrorKind::PermissionDenied => Vec::new(),
            entries => entries?,
        };
        for entry in entries.iter().filter(|entry| entry.kind == EntryKind::File) {
            if self.is_rotated(&entry.name) || closed().any(|file| file.state.mark.inode == entry.inode) {
                paths.insert(directory.join(&entry.name));
            }
        }
        paths.remove(self.path);
        let identify = |path: PathBuf| self.disk.stat(&path).ok()?.map(|stat| (path, stat.identity));
        Ok(paths.into_iter().filter_map(identify).collect())
    }

    /// The finished files that have changed or vanished.
    fn missing_finished(&self, listing: &[(PathBuf, Identity)]) -> io::Result<Vec<Mark>> {
        let mut missing = self.finished.to_vec();
        for (path, _) in listing {
            if let Some(stat) = self.disk.stat(path)? {
                missing.retain(|mark| !is_finished_at(mark, path, stat));
            }
        }
        Ok(missing)
    }

    fn open_others(
        &self,
        listing: &[(PathBuf, Identity)],
        files: &[TrackedFile],
        missing: &[Mark],
        live: Option<&Candidate>,
    ) -> io::Result<Vec<Candidate>> {
        let open = files.iter().filter(|file| file.content.is_some());
        let mut seen: BTreeSet<_> =
            open.map(|file| file.stat).chain(live.map(|live| live.stat)).map(|stat| stat.identity).collect();
        let is_listed = |identity| listing.iter().any(|(_, listed)| *listed == identity);
        let is_in_place =
            |identity| is_listed(identity) || live.is_some_and(|live| live.stat.identity == identity);
        let sought = files.iter().filter(|file| file.content.is_none() || !is_in_place(file.stat.identity));
        let sought: Vec<&Mark> = sought.map(|file| &file.state.mark).chain(missing).collect();
        let mut others = Vec::new();
        for (path, _) in listing {
            let Some(stat) = self.disk.stat(path)? else { continue };
            let inode = stat.identity.inode;
            let is_finished = self.finished.iter().any(|mark| is_finished_at(mark, path, stat));
            let is_wanted = stat.modified >= self.modified
                || self.is_matched(path)
                || sought.iter().any(|mark| mark.inode == inode || may_be_copy(mark, stat));
            let is_ours = files.iter().any(|file| file.state.mark.inode == inode);
            let is_gzip = is_gzip(path);
            // While the original exists, its compression may be incomplete.
            let has_original = is_gzip && listing.iter().any(|(other, _)| *other == path.with_extension(""));
            let is_foreign = self.claims.contains(stat.identity) && !is_ours;
            if !is_wanted || is_finished || has_original || is_foreign || !seen.insert(stat.identity) {
                continue;
            }
            match self.open(path, self.format.compression.or(is_gzip.then_some(Compression::Gz))) {
                Ok(candidate) => others.extend(candidate),
                Err(error) if is_out_of_descriptors(&error) => return Err(error),
                // An unreadable or damaged old file must not stop the new one.
                Err(_) => {}
            }
        }
        others.sort_by_cached_key(|other| age_order(&other.path, other.stat.modified));
        Ok(others)
    }

    fn open(&self, path: &Path, compression: Option<Compression>) -> io::Result<Option<Candidate>> {
        if self.disk.stat(path)?.is_none() {
            return Ok(None);
        }
        let mut content = match self.disk.open(path) {
            Err(error) if is_missing(&error) => return Ok(None),
            handle => Content::new(handle?, compression),
        };
        // In this order, the size is never below the length of the head.
        let head = mark::read_head(&mut content)?;
        let stat = content.stat()?;
        Ok(Some(Candidate { path: path.to_owned(), content, stat, head, is_copy: false, known: None }))
    }
}

impl View {
    /// Whether the file at the path only looks like the known one: it was truncated, and got the same bytes again.
    ///
    /// The evidence is a new rotated file that has these bytes, and is not a copy of what the path has now.
    pub(super) fn shows_truncation(&mut self, file: &FileState) -> bool {
        let mark = &file.mark;
        let Some(live) = self.live.as_ref().filter(|live| live.has_inode_of(mark)) else { return false };
        let is_rewritten =
            |other: &Candidate| live.stat.size == file.size && other.stat.modified <= live.stat.modified;
        let is_evidence =
            |other: &mut Candidate| (!other.is_copy || is_rewritten(other)) && other.is_later_form(mark);
        mark.head.length > 0 && live.stat.modified != mark.modified && self.others.iter_mut().any(is_evidence)
    }

    /// Takes the file that has the content of a closed one: that file itself, or else its copy.
    pub(super) fn take_match(&mut self, file: &FileState) -> Option<Candidate> {
        let (mark, is_in_live) = (&file.mark, self.in_live.contains(&file.id));
        if is_in_live
            && self.live.as_ref().is_some_and(|live| live.has_inode_of(mark))
            && !self.shows_truncation(file)
        {
            return self.live.take();
        }
        let is_itself = |other: &mut Candidate| other.has_inode_of(mark) && other.matches(mark);
        let unchanged =
            self.others.iter_mut().position(|other| other.stat.modified == mark.modified && is_itself(other));
        let itself = self.others.iter_mut().position(is_itself);
        // After a compression, a later file may have the inode. So the oldest one wins.
        let later_form = |other: &mut Candidate| {
            (itself.is_none() || other.content.is_compressed()) && other.is_later_form(mark)
        };
        let oldest = || self.others.iter_mut().position(later_form).into_iter().chain(itself).min();
        if let Some(index) = unchanged.or_else(oldest) {
            return Some(self.others.remove(index));
        }
        let is_unknown = |other: &mut Candidate| may_be_copy(mark, other.stat) && !other.is_finished();
        let whole = self.others.iter_mut().position(|other| other.matches(mark) && is_unknown(other));
        let index = whole.or_else(|| {
            self.others.iter_mut().position(|other| other.is_short_copy(mark) && is_unknown(other))
        });
        match index {
            Some(index) => Some(self.others.remove(index)),
            // A volume that was moved has new inodes.
            None => self.live.take_if(|_| is_in_live && mark.offset > 0),
        }
    }
}

impl Candidate {
    /// `None` if it is compressed and incomplete.
    pub(super) fn size(&mut self) -> Option<u64> {
        self.content.size(self.stat).ok()
    }

    pub(super) fn matches(&mut self, mark: &Mark) -> bool {
        mark::matches(mark, &self.head, &mut self.content).unwrap_or(false) && self.size().is_some()
    }

    /// Whether all of its lines were read in a finished file.
    pub(super) fn is_finished(&mut self) -> bool {
        self.known.is_some_and(|known| self.size().is_some_and(|size| size <= known.offset))
    }

    pub(super) fn has_inode_of(&self, mark: &Mark) -> bool {
        self.stat.identity.inode == mark.inode
    }

    /// Whether it is the marked file itself. One that was written since then and is no longer only reuses the inode.
    fn continues(&mut self, mark: &Mark) -> bool {
        self.has_inode_of(mark)
            && self.matches(mark)
            && (self.stat.modified == mark.modified || self.size() > Some(mark.offset))
    }

    /// Whether the marked file may have become this one.
    fn is_later_form(&mut self, mark: &Mark) -> bool {
        (self.stat.modified >= mark.modified || has_time_of(mark, self.stat))
            && self.matches(mark)
            && !self.is_finished()
    }

    /// `is_known` is false if the file at the path has replaced the known ones, which a copy never does.
    fn is_copy_of(&mut self, live: &mut Self, is_known: bool) -> bool {
        self.repeats(&mut live.content)
            && if self.size() == live.size() { self.stat.modified >= live.stat.modified } else { is_known }
    }

    pub(super) fn mark_at(&mut self, offset: u64) -> io::Result<Mark> {
        mark::mark_at(&mut self.content, self.stat, &self.head, offset)
    }

    fn mark_at_end(&mut self) -> io::Result<Mark> {
        let size = self.content.size(self.stat)?;
        self.mark_at(size)
    }

    /// Whether it is a copy that lacks marked bytes, because they were written between the copy and the truncation.
    fn is_short_copy(&mut self, mark: &Mark) -> bool {
        let is_start = mark::starts_with(&self.head, mark.head)
            || (self.head.len() < mark.head.length as usize
                && mark::starts_with(&self.head, mark.first_line));
        is_start && self.size().is_some_and(|size| size < mark.offset.max(mark.head.length.into()))
    }

    /// Whether the original begins with the content of this file.
    fn repeats(&mut self, original: &mut Content) -> bool {
        mark::read_head(original).is_ok_and(|head| head.starts_with(&self.head))
            && self.mark_at_end().and_then(|end| mark::still_matches(&end, original)).unwrap_or(false)
    }
}

/// Finds each finished file again, as itself or as one copy. The surest evidence comes first.
fn find_finished(missing: &[Mark], others: &mut [Candidate]) {
    let mut assign = |mark: &Mark, test: &dyn Fn(&mut Candidate) -> bool| {
        let index = others.iter_mut().position(|other| other.known.is_none() && test(other));
        index.inspect(|index| others[*index].known = Some(*mark)).is_some()
    };
    let mut left: Vec<(usize, &Mark)> = missing.iter().enumerate().collect();
    left.sort_by_key(|(_, mark)| Reverse(mark.offset));
    left.retain(|(_, mark)| !assign(mark, &|other| has_time_of(mark, other.stat) && other.matches(mark)));
    left.retain(|(_, mark)| !assign(mark, &|other| other.continues(mark)));
    for (index, mark) in left {
        // Of several files with one content, the earlier ones have rather expired than changed their time.
        let content = |mark: &Mark| (mark.head, mark.offset, mark.tail_hash);
        if missing[index + 1..].iter().all(|later| content(later) != content(mark)) {
            assign(mark, &|other| other.stat.modified >= mark.modified && other.matches(mark));
        }
    }
}

/// An open file that has lost its name is read to its end, so its compressed copy must not be.
fn drop_copies_of_vanished(
    files: &mut [TrackedFile],
    present: &BTreeSet<Identity>,
    others: &mut Vec<Candidate>,
) {
    for file in files.iter_mut().filter(|file| !present.contains(&file.stat.identity)) {
        let Some(content) = &mut file.content else { continue };
        let is_copy = |other: &mut Candidate| {
            !other.head.is_empty()
                && may_be_copy(&file.state.mark, other.stat)
                && !other.is_finished()
                && other.repeats(content)
        };
        if let Some(index) = others.iter_mut().position(is_copy) {
            others.remove(index);
        }
    }
}

fn is_finished_at(mark: &Mark, path: &Path, stat: Stat) -> bool {
    (mark.inode, mark.modified) == (stat.identity.inode, stat.modified)
        && (mark.offset == stat.size || is_gzip(path))
}

fn is_gzip(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "gz")
}

/// Most programs give a compressed file the time of its original, and some only its whole seconds.
fn has_time_of(mark: &Mark, stat: Stat) -> bool {
    [mark.modified, mark.modified - mark.modified % NANOS_PER_SECOND].contains(&stat.modified)
}

fn may_be_copy(mark: &Mark, stat: Stat) -> bool {
    stat.modified >= mark.modified.saturating_sub(MAX_COPY_AGE_NANOS)
}
