//! Saves the unsent rest of the files of a tail, so that a restart finds it even if they are deleted.

use super::Tail;
use crate::files::saved::{SaveError, SavedFiles};
use crate::files::tracked::TrackedFile;

/// One pass over all tails.
pub(crate) struct SavePass<'a> {
    pub(crate) saved: &'a mut SavedFiles,
    /// Bytes that it may still copy.
    pub(crate) budget: u64,
    /// Whether files that still exist are saved too, if their rest fits into the budget.
    pub(crate) takes_all: bool,
}

impl Tail {
    /// Takes the rests from before the start.
    pub(crate) fn find_saved(&mut self, track: u64, saved: &SavedFiles) {
        for file in &mut self.files {
            file.rest = saved.find(track, file.state.id);
            let end = file.rest.as_ref().map_or(0, |rest| rest.end());
            // The ledger has the size at the last poll.
            file.state.size = file.state.size.max(end);
        }
    }

    /// `first_pending` gives the offset of a file's first block that a crash would repeat. Returns one error per file.
    pub(crate) fn save(
        &mut self,
        track: u64,
        first_pending: impl Fn(u64) -> Option<u64>,
        pass: &mut SavePass<'_>,
    ) -> Vec<SaveError> {
        let mut errors = Vec::new();
        // Nothing could tie a rest to a file that was empty at the last poll.
        for file in self.files.iter_mut().filter(|file| !file.is_binary && file.state.mark.head.length > 0) {
            let unsent = first_pending(file.state.id).unwrap_or(file.state.mark.offset);
            file.rest.take_if(|rest| unsent >= rest.end());
            if let Err(error) = save_file(file, track, unsent, pass)
                && !std::mem::replace(&mut file.has_failed_save, true)
            {
                errors.push(error);
            }
        }
        errors
    }
}

fn save_file(
    file: &mut TrackedFile,
    track: u64,
    unsent: u64,
    pass: &mut SavePass<'_>,
) -> Result<(), SaveError> {
    let may_have_rest = unsent < file.state.size || pass.takes_all;
    let Some(content) = file.content.as_mut().filter(|_| may_have_rest && pass.budget > 0) else {
        return Ok(());
    };
    let stat = content.stat()?;
    if !stat.is_deleted && !pass.takes_all {
        return Ok(());
    }
    let size = content.size(stat)?;
    if file.rest.as_ref().map_or(unsent, |rest| rest.end()) >= size {
        return Ok(());
    }
    let growing = file.rest.clone().filter(|rest| rest.can_grow);
    let start = growing.as_ref().map_or(unsent, |rest| rest.end());
    let bytes = (size - start.min(size)).min(pass.budget);
    if !stat.is_deleted && start + bytes < size {
        return Ok(());
    }
    pass.saved.check_room(bytes)?;
    pass.budget -= bytes;
    file.rest = None;
    let rest = match growing {
        Some(rest) => rest,
        None => pass.saved.create(track, file.state.id, unsent)?,
    };
    let copied = rest.extend(content, start + bytes);
    content.rest();
    copied?;
    file.rest = Some(rest);
    Ok(())
}
