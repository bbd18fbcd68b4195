//! The interface between a runner and its stages.

use std::collections::BTreeMap;
use std::fmt::Debug;

use larch_types::Timestamp;

use crate::entry::{Entry, StreamCache};
use crate::fields::Fields;

/// The default of Promtail's `max_distinct_labels`.
pub(crate) const MAX_NUMBERS: usize = 10_000;

/// A stage is shared by all sources of a job. Everything that it remembers is in [`Work::memory`].
pub(crate) trait Stage: Debug + Send + Sync {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flow {
    Next,
    /// Skips this many of the following stages.
    Skip(usize),
    Dropped,
    /// The stage has copied the entry, and releases it later.
    Held,
}

pub(crate) struct Work<'a> {
    pub(crate) memory: &'a mut Memory,
    pub(crate) scratch: &'a mut Scratch,
}

/// The state of one stage for one source. All stages share this form, so that one codec saves them.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// Oldest first.
    pub(crate) held: Vec<Held>,
    /// A number for each set of labels, such as its last timestamp.
    pub(crate) numbers: BTreeMap<u128, i64>,
    /// Entries that go to the next stage before the current entry. Empty between calls of a runner.
    pub(crate) released: Vec<Entry>,
}

/// An entry that later lines may continue.
#[derive(Debug)]
pub(crate) struct Held {
    /// Only lines with this key continue it.
    pub(crate) key: u128,
    pub(crate) entry: Entry,
    pub(crate) lines: u32,
    /// `Timestamp::MAX` if it never times out.
    pub(crate) deadline: Timestamp,
    /// Each stage defines its meaning.
    pub(crate) state: u8,
}

/// Buffers and caches of a runner. They have no effect on its rows.
#[derive(Debug, Default)]
pub(crate) struct Scratch {
    pub(crate) text: Vec<u8>,
    pub(crate) fields: Fields,
    pub(crate) streams: StreamCache,
    pub(crate) paused_until: Option<Timestamp>,
}

impl Memory {
    pub(crate) fn is_empty(&self) -> bool {
        self.held.is_empty() && self.numbers.is_empty()
    }

    pub(crate) fn find(&self, key: u128) -> Option<usize> {
        self.held.iter().position(|held| held.key == key)
    }

    pub(crate) fn hold(&mut self, key: u128, entry: &Entry, deadline: Timestamp, state: u8) -> Flow {
        self.held.push(Held { key, entry: entry.clone(), lines: 1, deadline, state });
        Flow::Held
    }

    pub(crate) fn release(&mut self, is_due: impl Fn(&Held) -> bool) {
        self.released.extend(self.held.extract_if(.., |held| is_due(held)).map(|held| held.entry));
    }

    /// Releases all entries if there are `max` of them, so that many sets of labels cannot fill the memory.
    pub(crate) fn make_room(&mut self, max: usize) {
        if self.held.len() >= max {
            self.release(|_| true);
        }
    }

    /// Forgets all other numbers if there are `max` of them.
    pub(crate) fn remember(&mut self, key: u128, number: i64, max: usize) {
        if self.numbers.insert(key, number).is_none() && self.numbers.len() > max {
            self.numbers = BTreeMap::from([(key, number)]);
        }
    }
}

impl Held {
    pub(crate) fn has_room_for(&self, text: &[u8], max_bytes: usize) -> bool {
        self.entry.text.len() + 1 + text.len() <= max_bytes
    }

    pub(crate) fn append_line(&mut self, text: &[u8]) {
        self.entry.text.push(b'\n');
        self.entry.text.extend_from_slice(text);
        self.lines = self.lines.saturating_add(1);
    }
}
