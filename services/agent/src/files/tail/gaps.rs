//! Decides whether a known file that is no longer open may have had lines that were never read.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use super::MissingFile;
use crate::files::candidate::Candidate;
use crate::files::rotation::{Search, View};
use crate::ledger::FileState;

const NO_COPY: &str = "neither it nor a copy is found: keep more rotated files, and if they go elsewhere, name that in rotated_directories";
const UNKNOWN_NAME: &str = "it was empty, so nothing shows whether the new files with numbered names beside it are its \
                            copies: if so, let the pattern match them, and decompress them";
const EXPIRED: &str =
    "it was empty, so nothing shows whether the oldest rotated file is its copy: keep more rotated files";
const CLOSED: &str = "it was deleted, and a writer may still have it open: use delaycompress in logrotate";

/// For a file whose content is found nowhere.
pub(super) fn of_gone_file(
    file: &FileState,
    reason: &'static str,
    view: &View,
    search: &Search<'_>,
) -> Option<MissingFile> {
    if file.is_deleted || search.format.compression.is_some() {
        return None;
    }
    let problem = if file.mark.head.length > 0 { NO_COPY } else { problem_of_empty(file, view, search)? };
    Some(missing(file, reason, problem))
}

/// For a file that has been closed. A deleted one cannot be opened again, and no copy gets its later lines.
pub(super) fn of_closed_file(file: &FileState, search: &Search<'_>) -> Option<MissingFile> {
    (file.is_deleted && search.format.compression.is_none())
        .then(|| missing(file, MissingFile::DELETED, CLOSED))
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
        let born = if stat.created == 0 { stat.modified } else { stat.created };
        if born > since && stat.size > 0 && !search.claims.contains(stat.identity) {
            return true;
        }
    }
    false
}

fn missing(file: &FileState, reason: &'static str, problem: &str) -> MissingFile {
    MissingFile { reason, path: OsStr::from_bytes(&file.path).into(), problem: problem.to_owned() }
}
