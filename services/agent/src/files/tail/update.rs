//! Brings the files of a tail up to date with a search: finds the known ones again, and adds the others.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::ffi::OsStrExt;

use super::doubt::{Rotation, is_too_young};
use super::{Surroundings, Tail, gaps};
use crate::files::candidate::Candidate;
use crate::files::disk::Stat;
use crate::files::format::Format;
use crate::files::mark;
use crate::files::rotation::Search;
use crate::files::saved::SAVED;
use crate::files::tracked::TrackedFile;
use crate::files::view::{Sibling, View};
use crate::ledger::{FileState, Mark};

/// A search takes milliseconds, so even fast rotations rarely disturb it twice.
const SEARCH_ATTEMPTS: usize = 3;

impl Tail {
    /// Opens and claims the known files after a start, but adds no others.
    ///
    /// One of them may have the path of another tail by now, which would take it for a new file.
    pub(crate) fn find_known(&mut self, around: &Surroundings<'_>) -> io::Result<()> {
        let is_missing = self.needs_search && self.files.iter().any(|file| file.content.is_none());
        if is_missing && self.unreadable.is_none() { self.search(around, false) } else { Ok(()) }
    }

    pub(super) fn search(&mut self, around: &Surroundings<'_>, adopts: bool) -> io::Result<()> {
        let matched = self.matched.clone();
        let finished = self.finished.clone();
        let oversized = self.siblings.oversized.clone();
        let matched_names = matched.iter().filter_map(|(path, _)| path.file_name()).collect();
        let owners = self.owners(around.disk);
        for _ in 0..SEARCH_ATTEMPTS {
            if self.surveys.running().is_some() {
                break;
            }
            let real = around.disk.resolve(&self.path).unwrap_or_else(|| self.real.clone());
            let Surroundings { disk, format, claims, .. } = *around;
            let schemes = self.schemes.clone();
            let search = Search {
                disk,
                format,
                claims,
                real: &real,
                schemes: &schemes,
                matched: &matched,
                matched_names: &matched_names,
                finished: &finished,
                oversized: &oversized,
                modified: self.modified,
                seen: self.seen,
                owners: &owners,
            };
            let Some(mut view) = search.view(&mut self.files, &mut self.surveys)? else { continue };
            self.real.clone_from(&real);
            self.relocate(&mut view, &search, around)?;
            self.learn_from_renames(&view);
            // The view lacks the other files of a new scheme.
            if self.schemes != schemes {
                continue;
            }
            if adopts {
                self.adopt(view, &search, around)?;
                self.needs_search = false;
            }
            break;
        }
        Ok(())
    }

    /// Finds the known files again, and drops those that are gone. Stops if it learns a scheme.
    fn relocate(
        &mut self,
        view: &mut View,
        search: &Search<'_>,
        around: &Surroundings<'_>,
    ) -> io::Result<()> {
        let at_path = view.sight.at_path.map(|stat| stat.identity);
        let mut index = 0;
        while let Some(file) = self.files.get_mut(index) {
            if file.content.is_some() && view.shows_truncation(&file.state) {
                file.content = None;
            }
            let state = file.state.clone();
            let has_path = view.has_at_path(&state);
            let mut found = match &file.content {
                Some(_) => view.live.take_if(|live| live.stat.identity == file.stat.identity),
                // If it is still at the path, or was copied, it counts as a new one.
                None if file.state.mark.head.length == 0 => view.take_empty(&file.state, around.claims),
                None => view.take_match(&state).or_else(|| search.find_renumbered(view, &state)),
            };
            let stat = file.content.as_ref().map(|content| content.stat()).transpose()?;
            let is_gone = found.is_none() && stat.is_none();
            // It may have been compressed or copied before it was deleted, and never have had its rotated name.
            let is_deleted = stat.is_some_and(|stat| stat.is_deleted);
            if is_gone || is_deleted {
                let stranger = search.find_stranger(view, &state, file.content.as_mut());
                if stranger.is_some_and(|path| self.learn(path)) {
                    return Ok(());
                }
                if is_gone {
                    self.missing.extend(gaps::of_gone_file(&state, view, search, around.time.nanos()));
                }
            }
            if state.was_live {
                let stays = found.as_ref().is_some_and(|found| Some(found.stat.identity) == at_path);
                self.note_rotation(&state, has_path, stays, view, search);
            }
            let file = &mut self.files[index];
            if let Some(rest) = saved_rest(file, found.as_mut().and_then(Candidate::size)) {
                found = Some(rest);
            }
            let was_live = file.is_live;
            let unread = file.unread_bytes();
            if let Some(candidate) = found {
                attach(file, candidate, around)?;
            } else if let Some(stat) = stat {
                observe_rotated(file, stat, around)?;
            } else {
                file.stat.is_deleted = true;
                self.lose(if has_path && !state.is_deleted { "truncated" } else { "vanished" }, unread);
                self.finish(index);
                continue;
            }
            file.is_live = Some(file.stat.identity) == at_path;
            file.state.was_live = file.is_live;
            if was_live && !file.is_live {
                file.changed = around.now;
            }
            let missing = unread.saturating_sub(file.unread_bytes());
            let is_saved = file.stat.identity == SAVED;
            self.lose(if is_saved { "vanished" } else { "truncated" }, missing);
            index += 1;
        }
        Ok(())
    }

    /// For the file that had the path. `has_path` compares its inode, and `stays` its content.
    fn note_rotation(
        &mut self,
        file: &FileState,
        has_path: bool,
        stays: bool,
        view: &View,
        search: &Search<'_>,
    ) {
        let was_empty = file.mark.head.length == 0;
        let is_changed = view.sight.at_path.is_some_and(|stat| stat.modified != file.mark.modified);
        let is_rewritten = if was_empty { is_changed } else { !stays };
        if !has_path && !stays {
            self.rotation = Some(Rotation::Replaced);
        } else if is_rewritten {
            self.rotation = Some(Rotation::Rewritten);
        }
        if was_empty && has_path {
            self.missing.extend(gaps::of_empty_file(file, view, search));
        }
    }

    /// Adds the unknown files.
    fn adopt(&mut self, mut view: View, search: &Search<'_>, around: &Surroundings<'_>) -> io::Result<()> {
        self.adopt_rotated(&mut view, search, around)?;
        self.adopt_live(view.live, around)?;
        self.files.sort_by_key(|file| file.is_live);
        let at_path = view.sight.at_path;
        self.owner = at_path.map_or(self.owner, |stat| stat.owner);
        let siblings = view.listing.siblings;
        self.surveys
            .retain(|stat| at_path == Some(stat) || siblings.iter().any(|sibling| sibling.stat == stat));
        let inodes: BTreeSet<u64> = siblings.iter().map(|sibling| sibling.stat.identity.inode).collect();
        self.forget_finished(|mark| inodes.contains(&mark.inode));
        self.note_siblings(siblings, view.unreadable, around.now);
        // An incomplete archive may belong to this rotation.
        self.rotation.take_if(|_| !self.siblings.is_unsettled());
        Ok(())
    }

    fn adopt_rotated(
        &mut self,
        view: &mut View,
        search: &Search<'_>,
        around: &Surroundings<'_>,
    ) -> io::Result<()> {
        // A path that had no file may have had several before this one.
        let has_new_file = view.live.as_ref().is_some_and(|live| live.stat.modified > self.modified);
        let rotation = self.rotation.or(has_new_file.then_some(Rotation::Rewritten));
        if let Some(newest) = view.others.iter().rposition(|other| other.is_copy && other.known.is_none()) {
            view.others.remove(newest);
        }
        for mut other in std::mem::take(&mut view.others) {
            let has_appeared = search.is_new(&other.path, other.stat);
            let is_new =
                has_appeared && (!other.is_doubtful || self.explains(&other, rotation, view.sight.at_path));
            if !is_new && other.known.is_none() {
                // A file that a pattern matches is read as a log of its own.
                let is_matched = search.matched.iter().any(|(path, _)| *path == other.path);
                let is_left_out = has_appeared && other.stat.size > 0 && !is_matched;
                if is_left_out && is_too_young(&other, rotation, view.sight.at_path) {
                    self.missing.push(gaps::of_young_file(other));
                }
                continue;
            }
            let size = match other.content.size(other.stat) {
                Ok(size) => size,
                Err(error) => {
                    if error.kind() == io::ErrorKind::FileTooLarge {
                        self.siblings.oversized.insert(other.stat.identity, other.stat);
                    }
                    view.unreadable
                        .extend(is_new.then_some((Sibling { path: other.path, stat: other.stat }, error)));
                    continue;
                }
            };
            // A compressed file keeps the time of its last line, which may be older than the file at the path.
            let is_successor = !other.is_copy && (is_new || other.content.is_compressed());
            let known = other.known;
            match known {
                Some(known) if other.is_finished() => {
                    let mark = other.mark_at(size)?;
                    self.forget(known);
                    self.remember(mark);
                }
                Some(known) if other.has_inode_of(&known) || is_successor => {
                    self.add(other, known.offset, around)?;
                    self.forget(known);
                }
                None if size > 0 && is_new => self.add(other, 0, around)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn adopt_live(&mut self, live: Option<Candidate>, around: &Surroundings<'_>) -> io::Result<()> {
        let mut live = live.filter(|live| !around.claims.contains(live.stat.identity));
        self.waiting = live.take_if(|live| !self.admission.allows(live.stat.identity)).map(|live| live.stat);
        if let Some(mut live) = live {
            let inode = live.stat.identity.inode;
            let returned = live.known;
            let (offset, lines) = match self.import.take().filter(|import| import.inode == inode) {
                Some(import) => imported_start(&import, &mut live, around.format)?,
                None => (returned.map_or(0, |known| known.offset), 0),
            };
            self.add(live, offset, around)?;
            if let Some(known) = returned {
                self.forget(known);
            }
            if let Some(live) = self.files.last_mut() {
                live.is_live = true;
                live.state.was_live = true;
                live.state.lines = lines;
            }
        }
        Ok(())
    }

    fn add(&mut self, mut candidate: Candidate, offset: u64, around: &Surroundings<'_>) -> io::Result<()> {
        let state =
            FileState { id: self.next_file, mark: candidate.mark_at(offset)?, ..FileState::default() };
        let mut file = TrackedFile::closed(state, around.now);
        attach(&mut file, candidate, around)?;
        self.next_file += 1;
        self.files.push(file);
        Ok(())
    }
}

/// The saved rest of a closed file, unless a file of this size has been found that is as long.
fn saved_rest(file: &TrackedFile, found: Option<u64>) -> Option<Candidate> {
    let rest = file.rest.as_ref().filter(|rest| file.content.is_none() && found < Some(rest.end()))?;
    let mut candidate = Candidate::new(file.path(), rest.open(file.state.mark.modified)).ok()?;
    candidate.matches(&file.state.mark).then_some(candidate)
}

/// Continues a file in the candidate, which has its content or the start of it.
fn attach(file: &mut TrackedFile, mut candidate: Candidate, around: &Surroundings<'_>) -> io::Result<()> {
    let size = candidate.content.size(candidate.stat)?;
    let offset = file.state.mark.offset;
    let identity = candidate.stat.identity;
    if size < offset {
        file.state.mark = candidate.mark_at(size)?;
    }
    mark::set_head(&mut file.state.mark, &candidate.head);
    file.state.mark.inode = identity.inode;
    file.state.mark.modified = candidate.stat.modified;
    file.state.is_deleted = candidate.stat.is_deleted;
    file.state.owner = candidate.stat.owner;
    file.state.created = candidate.stat.created;
    // The first bytes of an empty file may have arrived after its head was read.
    file.state.size = if candidate.head.is_empty() { 0 } else { size };
    file.state.path = candidate.path.as_os_str().as_bytes().to_vec();
    file.is_binary = around.format.is_binary(&candidate.head);
    if file.claim.is_none() || file.stat.identity != identity {
        file.claim = Some(around.claims.claim(identity));
    }
    if file.stat != candidate.stat {
        file.changed = around.now;
        file.awaits_newline = false;
    }
    file.stat =
        Stat { size: if candidate.head.is_empty() { 0 } else { candidate.stat.size }, ..candidate.stat };
    candidate.content.rest();
    file.content = Some(candidate.content);
    Ok(())
}

/// Updates an open file that does not have the path. Nothing truncates it there, so its head is safe to take.
fn observe_rotated(file: &mut TrackedFile, stat: Stat, around: &Surroundings<'_>) -> io::Result<()> {
    let was_empty = file.state.mark.head.length == 0;
    if let Some(content) = file.content.as_mut().filter(|_| was_empty) {
        let head = mark::read_head(content)?;
        file.set_head(&head, around.format);
    }
    // A poll takes the state of an empty file, but not its size.
    if stat != file.stat || was_empty {
        file.observe(stat, around.format, around.now)?;
    }
    Ok(())
}

/// The offset and the number of lines at a position of Promtail, or the start if it does not fit the file.
fn imported_start(import: &Mark, file: &mut Candidate, format: &Format) -> io::Result<(u64, u64)> {
    if !file.content.is_compressed() {
        let length = import.offset.min(2);
        let before = file.content.bytes_at(import.offset - length, length as usize)?;
        let is_line_start = format.whole_lines(&before) as u64 == length;
        return Ok((if is_line_start && file.matches(import) { import.offset } else { 0 }, 0));
    }
    // The mark has the compressed bytes, so only the time tells whether this is still that file.
    if import.modified != file.stat.modified {
        return Ok((0, 0));
    }
    let mut offset = 0;
    let mut lines = 0;
    while lines < import.offset {
        let bytes = file.content.bytes_at(offset, format.max_line_bytes)?;
        let ends: Vec<usize> =
            memchr::memchr_iter(b'\n', &bytes).take((import.offset - lines) as usize).collect();
        lines += ends.len() as u64;
        offset += ends.last().map_or(bytes.len(), |end| end + 1) as u64;
        if bytes.is_empty() {
            break;
        }
    }
    Ok((offset, lines))
}
