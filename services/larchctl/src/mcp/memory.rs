//! Remembers values under short ids. A model copies `k3f-12` more reliably than a long token, and cannot alter what it means.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::Mutex;

use crate::process::now;

/// Forgets the oldest values when they exceed its size.
pub(super) struct Memory<T> {
    /// Differs between processes, so that an id from before a restart finds nothing.
    prefix: String,
    max_bytes: usize,
    slots: Mutex<Slots<T>>,
}

struct Slots<T> {
    /// Values with their sizes, the oldest first.
    values: VecDeque<(Arc<T>, usize)>,
    first_number: usize,
    bytes: usize,
}

impl<T> Memory<T> {
    pub(super) fn new(letter: char, max_bytes: usize) -> Self {
        let slots = Mutex::new(Slots { values: VecDeque::new(), first_number: 1, bytes: 0 });
        Self { prefix: format!("{letter}{:05x}-", now().millis() & 0xfffff), max_bytes, slots }
    }

    /// Returns the id of the value.
    pub(super) async fn insert(&self, value: T, bytes: usize) -> String {
        let mut slots = self.slots.lock().await;
        while slots.bytes + bytes > self.max_bytes
            && let Some((_, freed)) = slots.values.pop_front()
        {
            slots.bytes -= freed;
            slots.first_number += 1;
        }
        let number = slots.first_number + slots.values.len();
        slots.values.push_back((Arc::new(value), bytes));
        slots.bytes += bytes;
        format!("{}{number}", self.prefix)
    }

    pub(super) async fn get(&self, id: &str) -> Option<Arc<T>> {
        let number: usize = id.strip_prefix(&self.prefix)?.parse().ok()?;
        let slots = self.slots.lock().await;
        slots.values.get(number.checked_sub(slots.first_number)?).map(|(value, _)| Arc::clone(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn forgets_the_oldest_values_and_never_reuses_an_id() {
        let memory = Memory::new('a', 25);
        let mut ids = Vec::new();
        let mut found = Vec::new();
        for value in 0..4 {
            ids.push(memory.insert(value, 10).await);
        }
        for id in &ids {
            found.push(memory.get(id).await.map(|value| *value));
        }
        assert_eq!(found, [None, None, Some(2), Some(3)]);
        assert_eq!(memory.get(&ids[3].replacen('a', "b", 1)).await, None);
    }
}
