//! The stage `multiline`: a regex finds the first line of each entry.

use larch_config::Problem;
use larch_types::Span;

use super::MAX_HELD;
use crate::entry::Entry;
use crate::keys::Keys;
use crate::pattern::Pattern;
use crate::stage::{Flow, MAX_NUMBERS, Stage, Work};

#[derive(Debug)]
pub(crate) struct Multiline {
    first_line: Pattern,
    max_lines: u32,
    max_wait: Span,
    max_bytes: usize,
}

impl Multiline {
    pub(crate) fn new(keys: &Keys<'_>, max_bytes: usize) -> Result<Self, Problem> {
        keys.allow(&["firstline", "max_lines", "max_wait_time"])?;
        Ok(Self {
            first_line: keys.require("firstline")?.as_pattern()?,
            max_lines: keys.count("max_lines")?.filter(|count| *count > 0).unwrap_or(128),
            max_wait: keys.span("max_wait_time")?.unwrap_or(Span::from_secs(3)),
            max_bytes,
        })
    }
}

impl Stage for Multiline {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let memory = &mut *work.memory;
        let key = entry.labels_id();
        let deadline = entry.now.plus(self.max_wait);
        // A number marks the labels that have had a first line.
        if self.first_line.is_match(&entry.text) {
            memory.remember(key, 1, MAX_NUMBERS);
        } else if let Some(index) = memory.find(key) {
            let held = &mut memory.held[index];
            if held.lines < self.max_lines && held.has_room_for(&entry.text, self.max_bytes) {
                held.append_line(&entry.text);
                held.deadline = deadline;
                return Flow::Held;
            }
        } else if !memory.numbers.contains_key(&key) {
            return Flow::Next;
        }
        memory.release(|held| held.key == key);
        memory.make_room(MAX_HELD);
        memory.hold(key, entry, deadline, 0)
    }
}
