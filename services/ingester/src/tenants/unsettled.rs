//! Follows attempts through flush and upload, so that their backups can be told when the rows are safe.

use std::collections::{BTreeMap, VecDeque};

use larch_proto::{Attempt, AttemptSet, SegmentEntry};
use larch_types::{NodeId, SegmentId};

/// The attempts of one tenant. Its methods mirror the steps of the rows and run under the same lock.
#[derive(Default)]
pub(super) struct UnsettledAttempts {
    in_arena: AttemptsByBackup,
    /// One for each batch of frozen rows, the oldest first.
    frozen: VecDeque<AttemptsByBackup>,
    flushed: Vec<FlushedAttempts>,
    /// Attempts in the log that an earlier process has flushed. They are never settled, but the node does not lack them.
    flushed_earlier: AttemptsByBackup,
}

type AttemptsByBackup = BTreeMap<NodeId, AttemptSet>;

/// The attempts of one flush.
pub(crate) struct FlushedAttempts {
    pub(crate) by_backup: AttemptsByBackup,
    /// Its uploaded segments.
    pub(crate) segments: Vec<SegmentEntry>,
    /// Its other files.
    waiting: Vec<SegmentId>,
}

impl UnsettledAttempts {
    pub(super) fn apply(&mut self, attempt: &Attempt) {
        insert(&mut self.in_arena, attempt);
    }

    pub(super) fn note_flushed_earlier(&mut self, attempt: &Attempt) {
        insert(&mut self.flushed_earlier, attempt);
    }

    pub(super) fn freeze(&mut self) {
        self.frozen.push_back(std::mem::take(&mut self.in_arena));
    }

    pub(super) fn finish_flush(&mut self, files: Vec<SegmentId>) {
        if let Some(by_backup) = self.frozen.pop_front().filter(|attempts| !attempts.is_empty()) {
            self.flushed.push(FlushedAttempts { by_backup, segments: Vec::new(), waiting: files });
        }
    }

    /// The attempts of which this backup may keep copies.
    pub(super) fn of_backup(&self, backup: NodeId) -> Vec<AttemptSet> {
        let flushed = self.flushed.iter().map(|flush| &flush.by_backup);
        let all = [&self.in_arena, &self.flushed_earlier].into_iter().chain(&self.frozen).chain(flushed);
        all.filter_map(|by_backup| by_backup.get(&backup).cloned()).collect()
    }

    /// Returns the attempts of the flush if this was its last file.
    pub(super) fn hand_over(&mut self, file: SegmentId, segment: &SegmentEntry) -> Option<FlushedAttempts> {
        let index = self.flushed.iter().position(|flush| flush.waiting.contains(&file))?;
        let flush = &mut self.flushed[index];
        flush.waiting.retain(|waiting| *waiting != file);
        flush.segments.push(segment.clone());
        flush.waiting.is_empty().then(|| self.flushed.remove(index))
    }
}

fn insert(attempts: &mut AttemptsByBackup, attempt: &Attempt) {
    for backup in &attempt.backups {
        attempts.entry(*backup).or_default().insert(attempt.id);
    }
}
