//! Recent rows of one tenant in memory. Rows can be read while others are written, and [`Arena::freeze`]
//! takes them out without stopping writers: later pushes go to a new generation.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::{Day, StreamId, Timestamp};
use parking_lot::Mutex;

use crate::batch::Batch;
use crate::memory::budget::{ArenaBudget, ArenaLimits, ArenaUsage, PushError};
use crate::memory::generation::Generation;
use crate::memory::push::{ApplyOutcome, PushPart};
use crate::memory::snapshot::Snapshot;
use crate::memory::sorted_chunk::chunk_of;
use crate::row::{Row, RowIdentity, check_labels};
use crate::streams::SharedStreams;

/// Rows of one tenant that are not flushed yet. All methods take `&self`, so writers and readers share it.
pub struct Arena {
    limits: ArenaLimits,
    generation: Mutex<Generation>,
}

impl Arena {
    pub fn new(limits: ArenaLimits) -> Self {
        Self { limits, generation: Mutex::default() }
    }

    /// Space that is left until the next freeze. Rows that are being logged are not counted until they are
    /// applied, so the caller must limit how much is logged at once.
    pub fn budget(&self) -> ArenaBudget {
        self.generation.lock().budget(self.limits)
    }

    /// Checks that the part fits into a segment, and reserves its size in `budget`. Call this before the part
    /// is logged, since logged rows must be applied.
    pub fn admit(&self, part: &PushPart<'_>, budget: &mut ArenaBudget) -> Result<(), PushError> {
        part.check()?;
        let is_new = !self.has_stream(part.id);
        budget.reserve(part, is_new)
    }

    /// Whether the stream has rows in this generation.
    pub fn has_stream(&self, stream: StreamId) -> bool {
        let streams = Arc::clone(&self.generation.lock().streams);
        streams.read().find(stream).is_some()
    }

    /// Adds the rows of a part. This never fails, because the rows are already in the log: duplicates and
    /// rows that exceed the limits of the format are skipped and counted.
    pub fn apply(&self, part: &PushPart<'_>) -> ApplyOutcome {
        if check_labels(part.labels).is_err() {
            return ApplyOutcome { unfit: part.rows.len(), ..ApplyOutcome::default() };
        }
        let identity_of =
            |row: &Row<'_>| RowIdentity::of(part.id, row.timestamp, row.line, row.metadata.iter().copied());
        let identities: Vec<RowIdentity> = part.rows.iter().map(identity_of).collect();
        self.generation.lock().apply(part, &identities)
    }

    /// Consistent view of all current rows.
    pub fn snapshot(&self) -> Snapshot {
        self.generation.lock().snapshot()
    }

    pub fn usage(&self) -> ArenaUsage {
        self.generation.lock().usage()
    }

    /// Takes all rows out for flushing. Returns `None` if there are none; the streams then stay, too.
    pub fn freeze(&self) -> Option<FrozenArena> {
        let generation = {
            let mut current = self.generation.lock();
            if current.rows() == 0 {
                return None;
            }
            std::mem::take(&mut *current)
        };
        let usage = generation.usage();
        let streams = Arc::clone(&generation.streams);

        Some(FrozenArena { streams, batches: generation.into_batches(), usage })
    }
}

/// Rows that were taken out of an arena. They can still be read, and are written to segments.
pub struct FrozenArena {
    pub(super) streams: Arc<SharedStreams>,
    pub(super) batches: Vec<Arc<Batch>>,
    usage: ArenaUsage,
}

impl FrozenArena {
    pub const fn usage(&self) -> &ArenaUsage {
        &self.usage
    }

    pub fn snapshot(&self) -> Snapshot {
        let chunks = self.batches.iter().map(|batch| Arc::new(chunk_of(batch))).collect();
        Snapshot::new(Arc::clone(&self.streams), chunks)
    }

    /// Number of rows per day.
    pub(super) fn days(&self) -> BTreeMap<Day, usize> {
        let mut days = BTreeMap::new();
        for batch in &self.batches {
            let day = |nanos: &i64| Timestamp::from_nanos(*nanos).day();
            for times in batch.times().chunk_by(|one, next| day(one) == day(next)) {
                *days.entry(day(&times[0])).or_insert(0) += times.len();
            }
        }
        days
    }
}

#[cfg(test)]
mod tests;
