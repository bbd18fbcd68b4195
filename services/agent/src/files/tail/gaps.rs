//! Decides whether a known file may have had lines that were never read.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use super::MissingFile;
use crate::files::candidate::Candidate;
use crate::files::names::is_compressed_name;
use crate::files::rotation::Search;
use crate::files::view::View;
use crate::ledger::FileState;

const NO_COPY: &str = "neither it nor a copy is found: keep more rotated files, and if they go elsewhere, name that in rotated_directories";
const UNKNOWN_NAME: &str = "it was empty, so nothing shows whether the new files with numbered names beside it are its \
                            copies: if so, let the pattern match them, and decompress them";
const EXPIRED: &str =
    "it was empty, so nothing shows whether the oldest rotated file is its copy: keep more rotated files";
const EMPTIED: &str =
    "it was changed but is still empty, so it was touched, or got lines and was truncated without a copy";
const TOO_YOUNG: &str = "it has the name of a rotated file but is younger than the log, so it is not read: if it is a \
                         copy, rotate without renamecopy, or let the pattern match it";
const ENDED: &str =
    "it was deleted while it was not open; all of its known lines are read, and it had probably ended";

/// For a file whose content is found nowhere. `time` is the present.
pub(super) fn of_gone_file(
    file: &FileState,
    view: &View,
    search: &Search<'_>,
    time: i64,
) -> Option<MissingFile> {
    let is_read = file.mark.offset >= file.size;
    let is_sent_archive = is_read && is_compressed_name(path_of(file));
    if file.is_deleted || is_sent_archive || search.format.compression.is_some() {
        return None;
    }
    let problem = if file.mark.head.length > 0 { NO_COPY } else { problem_of_empty(file, view, search)? };
    // A deleted log that was quiet for longer than it was out of sight is the usual end of a pod.
    let quiet = search.seen.saturating_sub(file.mark.modified);
    let has_ended =
        !file.was_live || (view.sight.at_path.is_none() && quiet > time.saturating_sub(search.seen));
    if problem == NO_COPY && is_read && has_ended {
        return Some(missing(file, MissingFile::ENDED, ENDED));
    }
    Some(missing(file, if view.has_at_path(file) { "truncated" } else { "vanished" }, problem))
}

/// For an unknown file with a doubtful name that was created after the log.
pub(super) fn of_young_file(file: Candidate) -> MissingFile {
    MissingFile { reason: "unclear", path: file.path, problem: TOO_YOUNG.to_owned() }
}

/// For an empty file that still has the path.
pub(super) fn of_empty_file(file: &FileState, view: &View, search: &Search<'_>) -> Option<MissingFile> {
    let stat = view.sight.at_path.filter(|stat| stat.size == 0 && stat.modified != file.mark.modified)?;
    let has_copy = view.listing.siblings.iter().any(|sibling| sibling.stat.modified > file.mark.modified)
        || view.others.iter().any(|other| search.is_new(&other.path, other.stat));
    // A write changes the time before the size.
    let is_unchanged = search.disk.stat(&search.real.path).is_ok_and(|now| now == Some(stat));
    (!has_copy && is_unchanged && search.format.compression.is_none())
        .then(|| missing(file, "emptied", EMPTIED))
}

/// An empty file is read anew, at the path or as one of the new rotated files, but no content identifies it there.
fn problem_of_empty(file: &FileState, view: &View, search: &Search<'_>) -> Option<&'static str> {
    let modified = file.mark.modified;
    let is_at_path = view.has_at_path(file);
    if is_at_path && view.live.as_ref().is_some_and(|live| live.stat.modified == modified) {
        return None;
    }
    let successors: Vec<&Candidate> =
        view.others.iter().filter(|other| search.is_new(&other.path, other.stat)).collect();
    if successors.is_empty() && has_new_stranger(modified, view, search) {
        return Some(UNKNOWN_NAME);
    }
    if successors.is_empty() {
        return (!is_at_path).then_some(NO_COPY);
    }
    // Without a birth time, a search does not recognise the renamed file once it has lines.
    if file.created == 0 && successors.iter().any(|other| other.has_inode_of(&file.mark)) {
        return None;
    }
    if !is_at_path && successors.iter().all(|other| !other.content.is_compressed()) {
        return Some(NO_COPY);
    }
    // The oldest files expire first.
    let has_older = view.listing.siblings.iter().any(|sibling| sibling.stat.modified <= modified);
    (!has_older).then_some(EXPIRED)
}

/// Whether a file with a doubtful name has appeared since then.
fn has_new_stranger(since: i64, view: &View, search: &Search<'_>) -> bool {
    for (path, _) in &view.listing.strangers {
        let Ok(Some(stat)) = search.disk.stat(path) else { continue };
        if stat.born() > since && stat.size > 0 && !search.claims.contains(stat.identity) {
            return true;
        }
    }
    false
}

fn missing(file: &FileState, reason: &'static str, problem: &str) -> MissingFile {
    MissingFile { reason, path: path_of(file).to_owned(), problem: problem.to_owned() }
}

fn path_of(file: &FileState) -> &Path {
    Path::new(OsStr::from_bytes(&file.path))
}
