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

use super::candidate::{Candidate, MAX_HEADER_BYTES, Sight, has_time_of, may_be_copy};
use super::claims::Claims;
use super::content::{Compression, Content};
use super::disk::{Disk, EntryKind, FileIdentity, Stat, is_foreign, is_missing, is_out_of_descriptors};
use super::format::Format;
use super::links::RealPath;
use super::mark;
use super::names::{age_order, is_compressed_name, origins, scheme};
use super::survey::Surveys;
use super::tracked::TrackedFile;
use super::view::{Listing, Sibling, View};
use crate::ledger::{FileState, Mark};

const FOREIGN: &str = "it belongs to another user than the log, and any user may add files to its directory";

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
    /// See [`crate::ledger::Place::seen`].
    pub(super) seen: i64,
    /// The owners of the log's own files.
    pub(super) owners: &'a [u32],
}

impl Search<'_> {
    /// Checks the open files, and opens the others. `None` if files moved meanwhile, or must be surveyed first.
    pub(super) fn view(&self, files: &mut [TrackedFile], surveys: &mut Surveys) -> io::Result<Option<View>> {
        let mut live = self.open(&self.real.path, false)?;
        let all: Vec<Mark> =
            files.iter().map(|file| file.state.mark).chain(self.finished.iter().copied()).collect();
        if live.as_mut().is_some_and(|live| !surveys.apply(live, &all, false)) {
            return Ok(None);
        }
        let fingerprint = live.as_mut().map(Candidate::mark_at_end).transpose()?;
        close_replaced(files)?;
        let listing = self.list(files)?;
        let missing = listing.lacks(self.finished);
        let mut unreadable = Vec::new();
        let mut others =
            self.open_others(&listing.siblings, files, &missing, live.as_ref(), &mut unreadable)?;
        // The offset of an open file moves on, and a survey would never catch up.
        let closed = files.iter().filter(|file| file.content.is_none()).map(|file| file.state.mark);
        let marks: Vec<Mark> = closed.chain(missing.iter().copied()).collect();
        let mut is_surveyed = true;
        for other in &mut others {
            is_surveyed &= surveys.apply(other, &marks, true);
        }
        if !is_surveyed {
            return Ok(None);
        }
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
        let sight = Sight { seen: self.seen, at_path: live.as_ref().map(|live| live.stat) };
        Ok(is_stable.then_some(View { live, in_live, copied, others, unreadable, listing, sight }))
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
        for (path, _) in &view.listing.strangers {
            let Ok(Some(stat)) = self.disk.stat(path) else { continue };
            if self.claims.contains(stat.identity) || !may_be_copy(mark, stat) {
                continue;
            }
            let Ok(Some(mut stranger)) = self.open(path, is_compressed_name(path)) else { continue };
            if stranger.proves_rotation(file, view.sight)
                && open.as_mut().is_none_or(|content| stranger.repeats(content))
            {
                return Some(path);
            }
        }
        None
    }

    /// The archive of a path such as `app.1.log`, which is numbered itself and may have become `app.2.log.gz`.
    pub(super) fn find_renumbered(&self, view: &View, file: &FileState) -> Option<Candidate> {
        let own = scheme(&self.real.path);
        let directory = self.real.path.parent().filter(|_| own.contains('#') && file.mark.head.length > 0)?;
        for entry in self.disk.list(directory).ok()? {
            let path = directory.join(entry.name);
            if !is_compressed_name(&path)
                || scheme(&path) != own
                || view.others.iter().any(|other| other.path == path)
            {
                continue;
            }
            let Ok(Some(mut archive)) = self.open(&path, true) else { continue };
            // A neighbour may begin with all bytes of a small file.
            if may_be_copy(&file.mark, archive.stat)
                && archive.matches(&file.mark)
                && (file.mark.offset > MAX_HEADER_BYTES || archive.size() == Some(file.size))
            {
                return Some(archive);
            }
        }
        None
    }

    /// `None` if the name has nothing to do with the path, and false for a stranger.
    fn is_rotated(&self, path: &Path) -> Option<bool> {
        Some(self.is_certain(path)? || self.schemes.contains(&scheme(path)))
    }

    /// `None` if the name has nothing to do with the path, and false if a log of its own may have it.
    fn is_certain(&self, path: &Path) -> Option<bool> {
        let base =
            self.real.path.file_name().filter(|_| self.format.compression.is_none())?.to_string_lossy();
        let stem = base.rsplit_once('.').map_or(&*base, |(stem, _)| stem);
        let name = Some(path.file_name()?.to_string_lossy()).filter(|name| name.starts_with(stem))?;
        let origin = origins(&name).into_iter().find(|origin| origin.name == base)?;
        Some(origin.is_certain)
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
            let is_taken = self.claims.contains(stat.identity) && !is_ours;
            if !is_wanted || is_finished || has_original || is_taken || !seen.insert(stat.identity) {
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
        if path != self.real.path && is_foreign(self.disk, path, handle.stat()?.owner, self.owners) {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, FOREIGN));
        }
        let compression = match self.format.compression {
            None if is_compressed => Some(Compression::detect(&*handle)?),
            configured => configured,
        };
        let candidate = Candidate::new(path, Content::new(handle, compression))?;
        Ok(Some(Candidate { is_doubtful: self.is_certain(path) == Some(false), ..candidate }))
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

/// Closes the files that no longer have their marked content.
fn close_replaced(files: &mut [TrackedFile]) -> io::Result<()> {
    for file in files {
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
    Ok(())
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
