//! Looks at a path and the rotated files beside it, after the file at the path has changed or the agent has started.
//!
//! Rotations go on meanwhile. So a search opens all files that may matter, and only counts if nothing has moved.
//!
//! Two files may have the same content. So content only locates the copy of a known file, and at most one for each.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

use super::candidate::{Candidate, has_time_of, may_be_copy};
use super::claims::Claims;
use super::content::{Compression, Content};
use super::disk::{Disk, EntryKind, FileIdentity, Stat, is_missing, is_out_of_descriptors};
use super::format::Format;
use super::links::RealPath;
use super::mark;
use super::names::{age_order, is_compressed_name, origins, scheme};
use super::tracked::TrackedFile;
use crate::ledger::{FileState, Mark};

/// A file that is not open.
#[derive(Clone)]
pub(super) struct Sibling {
    pub(super) path: PathBuf,
    pub(super) stat: Stat,
}

/// The files beside the path, and in the directories of rotated files.
#[derive(Default)]
pub(super) struct Listing {
    /// The rotated files, and the places where a closed file may be.
    pub(super) siblings: Vec<Sibling>,
    /// Names such as `web-2`, with their inodes. They only count as rotated once a known file has got such a name.
    pub(super) strangers: Vec<(PathBuf, u64)>,
}

/// The files at one moment.
pub(super) struct View {
    /// The file at the path.
    pub(super) live: Option<Candidate>,
    /// The closed files whose content it had. It may be truncated at any time, so a later comparison could fail.
    in_live: Vec<u64>,
    /// The open files without a name that have a copy among the rotated files.
    copied: Vec<u64>,
    /// Oldest first.
    pub(super) others: Vec<Candidate>,
    /// New rotated files that cannot be opened.
    pub(super) unreadable: Vec<(Sibling, io::Error)>,
    pub(super) listing: Listing,
}

pub(super) struct Search<'a> {
    pub(super) disk: &'a dyn Disk,
    pub(super) format: &'a Format,
    pub(super) claims: &'a Claims,
    pub(super) real: &'a RealPath,
    /// See [`crate::ledger::Place::schemes`].
    pub(super) schemes: &'a [String],
    /// Rotated files that a pattern matches. They are read whatever their age.
    pub(super) matched: &'a [(PathBuf, Stat)],
    /// Their names, without the directory.
    pub(super) matched_names: &'a BTreeSet<&'a OsStr>,
    pub(super) finished: &'a [Mark],
    /// Compressed files that expand too much. They are not opened again until they change.
    pub(super) oversized: &'a BTreeMap<FileIdentity, Stat>,
    /// Older files were rotated before the known ones.
    pub(super) modified: i64,
}

impl Search<'_> {
    /// Checks the open files, and opens the others. `None` if files moved meanwhile.
    pub(super) fn view(&self, files: &mut [TrackedFile]) -> io::Result<Option<View>> {
        let mut live = self.open(&self.real.path, false)?;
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
        let missing = listing.lacks(self.finished);
        let mut unreadable = Vec::new();
        let mut others =
            self.open_others(&listing.siblings, files, &missing, live.as_ref(), &mut unreadable)?;
        find_finished(&missing, &mut others);
        let identities = listing.siblings.iter().map(|sibling| sibling.stat.identity);
        let present = identities.chain(live.as_ref().map(|live| live.stat.identity)).collect();
        let copied = drop_copies_of_vanished(files, &present, &mut others);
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
        let is_same_file = self.disk.stat(&self.real.path)?.map(|stat| stat.identity)
            == live.as_ref().map(|live| live.stat.identity);
        let is_same_content = match (&mut live, fingerprint) {
            (Some(live), Some(fingerprint)) => mark::still_matches(&fingerprint, &mut live.content)?,
            _ => true,
        };
        if let Some(live) = &mut live {
            live.content.rest();
        }
        let is_stable = is_same_file && is_same_content && self.list(files)?.has_names_of(&listing);
        Ok(is_stable.then_some(View { live, in_live, copied, others, unreadable, listing }))
    }

    /// Whether an unknown file must be read. One that only has the inode of a vanished file belongs to somebody else.
    pub(super) fn is_new(&self, path: &Path, stat: Stat) -> bool {
        (stat.modified >= self.modified && self.is_rotated(path) == Some(true)) || self.is_matched(path)
    }

    /// The stranger that has the content of a file that is gone. `open` is that content, if the file is only deleted.
    pub(super) fn find_stranger<'v>(
        &self,
        view: &'v View,
        file: &FileState,
        mut open: Option<&mut Content>,
    ) -> Option<&'v Path> {
        let mark = &file.mark;
        // Every file begins with an empty one.
        if mark.head.length == 0 || view.copied.contains(&file.id) {
            return None;
        }
        let is_truncated = view.live.as_ref().is_some_and(|live| live.has_inode_of(mark));
        for (path, _) in &view.listing.strangers {
            let Ok(Some(stat)) = self.disk.stat(path) else { continue };
            if self.claims.contains(stat.identity) || !may_be_copy(mark, stat) {
                continue;
            }
            let Ok(Some(mut stranger)) = self.open(path, is_compressed_name(path)) else { continue };
            if stranger.proves_rotation(file, is_truncated)
                && open.as_mut().is_none_or(|content| stranger.repeats(content))
            {
                return Some(path);
            }
        }
        None
    }

    /// `None` if the name has nothing to do with the path, and false for a stranger.
    fn is_rotated(&self, path: &Path) -> Option<bool> {
        let base =
            self.real.path.file_name().filter(|_| self.format.compression.is_none())?.to_string_lossy();
        let stem = base.rsplit_once('.').map_or(&*base, |(stem, _)| stem);
        let name = Some(path.file_name()?.to_string_lossy()).filter(|name| name.starts_with(stem))?;
        let origin = origins(&name).into_iter().find(|origin| origin.name == base)?;
        Some(origin.is_certain || self.schemes.contains(&scheme(path)))
    }

    fn is_matched(&self, path: &Path) -> bool {
        path.file_name().is_some_and(|name| self.matched_names.contains(name))
    }

    fn list(&self, files: &[TrackedFile]) -> io::Result<Listing> {
        let closed = || files.iter().filter(|file| file.content.is_none());
        let mut paths: BTreeSet<PathBuf> = closed().map(|file| file.path().to_owned()).collect();
        paths.extend(self.matched.iter().map(|(path, _)| path.clone()));
        let inodes: BTreeSet<u64> = closed().map(|file| file.state.mark.inode).collect();
        let own = self.real.path.parent().unwrap_or(&self.real.path);
        let mut directories = self.format.rotated_directories_of(own);
        directories.push(own.to_owned());
        let mut listing = Listing::default();
        for directory in directories {
            let entries = match self.disk.list(&directory) {
                Err(error) if is_missing(&error) || error.kind() == io::ErrorKind::PermissionDenied => {
                    continue;
                }
                entries => entries?,
            };
            for entry in entries.iter().filter(|entry| entry.kind == EntryKind::File) {
                let is_rotated = self.is_rotated(Path::new(&entry.name));
                if is_rotated == Some(false) {
                    listing.strangers.push((directory.join(&entry.name), entry.inode));
                }
                if is_rotated == Some(true) || inodes.contains(&entry.inode) {
                    paths.insert(directory.join(&entry.name));
                }
            }
        }
        paths.remove(&self.real.path);
        let identify = |path: PathBuf| self.disk.stat(&path).ok()?.map(|stat| Sibling { path, stat });
        listing.siblings.extend(paths.into_iter().filter_map(identify));
        Ok(listing)
    }

    fn open_others(
        &self,
        siblings: &[Sibling],
        files: &[TrackedFile],
        missing: &[Mark],
        live: Option<&Candidate>,
        unreadable: &mut Vec<(Sibling, io::Error)>,
    ) -> io::Result<Vec<Candidate>> {
        let open = files.iter().filter(|file| file.content.is_some());
        let mut seen: BTreeSet<_> =
            open.map(|file| file.stat).chain(live.map(|live| live.stat)).map(|stat| stat.identity).collect();
        let listed: BTreeSet<FileIdentity> = siblings.iter().map(|sibling| sibling.stat.identity).collect();
        let paths: BTreeSet<&OsStr> = siblings.iter().map(|sibling| sibling.path.as_os_str()).collect();
        let inodes: BTreeSet<u64> = files.iter().map(|file| file.state.mark.inode).collect();
        let finished: BTreeSet<u64> = self.finished.iter().map(|mark| mark.inode).collect();
        let is_in_place =
            |identity| listed.contains(&identity) || live.is_some_and(|live| live.stat.identity == identity);
        let sought = files.iter().filter(|file| file.content.is_none() || !is_in_place(file.stat.identity));
        let sought: Vec<&Mark> = sought.map(|file| &file.state.mark).chain(missing).collect();
        let mut others = Vec::new();
        for sibling in siblings {
            if self.oversized.get(&sibling.stat.identity) == Some(&sibling.stat) {
                continue;
            }
            let path = &sibling.path;
            let stat = sibling.stat;
            let inode = stat.identity.inode;
            let is_finished =
                finished.contains(&inode) && self.finished.iter().any(|mark| is_finished_at(mark, sibling));
            let is_wanted = stat.modified >= self.modified
                || self.is_matched(path)
                || sought.iter().any(|mark| mark.inode == inode || may_be_copy(mark, stat));
            let is_ours = inodes.contains(&inode);
            let is_compressed = is_compressed_name(path);
            // While the original exists, its compression may be incomplete.
            let has_original = is_compressed && paths.contains(path.with_extension("").as_os_str());
            let is_foreign = self.claims.contains(stat.identity) && !is_ours;
            if !is_wanted || is_finished || has_original || is_foreign || !seen.insert(stat.identity) {
                continue;
            }
            match self.open(path, is_compressed) {
                Ok(candidate) => others.extend(candidate),
                Err(error) if is_out_of_descriptors(&error) => return Err(error),
                // An unreadable or damaged old file must not stop the new one.
                Err(error) if stat.size > 0 && self.is_new(path, stat) => {
                    unreadable.push((sibling.clone(), error))
                }
                Err(_) => {}
            }
        }
        others.sort_by_cached_key(|other| age_order(&other.path, other.stat.modified));
        Ok(others)
    }

    fn open(&self, path: &Path, is_compressed: bool) -> io::Result<Option<Candidate>> {
        if self.disk.stat(path)?.is_none() {
            return Ok(None);
        }
        let handle = match self.disk.open(path, &self.real.links) {
            Err(error) if is_missing(&error) => return Ok(None),
            handle => handle?,
        };
        let compression = match self.format.compression {
            None if is_compressed => Some(Compression::detect(&*handle)?),
            configured => configured,
        };
        Candidate::new(path, Content::new(handle, compression)).map(Some)
    }
}

impl Listing {
    /// The finished files that are not here in their last state.
    fn lacks(&self, finished: &[Mark]) -> Vec<Mark> {
        let mut by_inode: BTreeMap<u64, Vec<&Sibling>> = BTreeMap::new();
        for sibling in &self.siblings {
            by_inode.entry(sibling.stat.identity.inode).or_default().push(sibling);
        }
        let is_unchanged = |mark: &Mark| {
            by_inode.get(&mark.inode).into_iter().flatten().any(|sibling| is_finished_at(mark, sibling))
        };
        finished.iter().filter(|mark| !is_unchanged(mark)).copied().collect()
    }

    fn has_names_of(&self, other: &Self) -> bool {
        let is_same = |(a, b): (&Sibling, &Sibling)| a.path == b.path && a.stat.identity == b.stat.identity;
        self.strangers == other.strangers
            && self.siblings.len() == other.siblings.len()
            && self.siblings.iter().zip(&other.siblings).all(is_same)
    }
}

impl View {
    /// Whether the file at the path is this one, whatever its content.
    pub(super) fn has_at_path(&self, file: &FileState) -> bool {
        let is_itself = |live: &Candidate| {
            live.has_inode_of(&file.mark) && (file.created == 0 || live.has_birth_of(file))
        };
        self.live.as_ref().is_some_and(is_itself)
    }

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

    /// Takes a rotated file that was empty when it was closed. It has no content that could identify a copy.
    pub(super) fn take_empty(&mut self, file: &FileState, claims: &Claims) -> Option<Candidate> {
        let is_itself = |other: &Candidate| {
            other.has_birth_of(file)
                && (file.created != 0 || other.stat.size == 0)
                && !claims.contains(other.stat.identity)
        };
        let index = self.others.iter().position(is_itself)?;
        Some(self.others.remove(index))
    }

    /// Takes the file that has the content of a closed one: that file itself, or else its copy.
    pub(super) fn take_match(&mut self, file: &FileState) -> Option<Candidate> {
        let mark = &file.mark;
        let is_in_live = self.in_live.contains(&file.id);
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

/// An open file that has lost its name is read to its end, so its compressed copy must not be. Returns the
/// ids of the files that have one.
fn drop_copies_of_vanished(
    files: &mut [TrackedFile],
    present: &BTreeSet<FileIdentity>,
    others: &mut Vec<Candidate>,
) -> Vec<u64> {
    let mut copied = Vec::new();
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
            copied.push(file.state.id);
        }
    }
    copied
}

fn is_finished_at(mark: &Mark, Sibling { path, stat }: &Sibling) -> bool {
    (mark.inode, mark.modified) == (stat.identity.inode, stat.modified)
        && (mark.offset == stat.size || is_compressed_name(path))
}
