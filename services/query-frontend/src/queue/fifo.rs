//! Decides which piece is next: first in, first out for each owner, and round robin among owners.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Position at which a piece enters its owner's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QueuePosition {
    /// Behind all others.
    Back,
    /// Before all others, for a piece that has already waited.
    Front,
}

/// Queued pieces by owner. Owners without pieces have no entry.
#[derive(Debug, Default)]
pub(super) struct Fifo {
    /// All owners with pieces, in the order in which they are served.
    turns: VecDeque<Arc<str>>,
    lines: BTreeMap<Arc<str>, VecDeque<u64>>,
}

impl Fifo {
    pub(super) fn push(&mut self, owner: &Arc<str>, id: u64, position: QueuePosition) {
        let line = self.lines.entry(Arc::clone(owner)).or_insert_with(|| {
            self.turns.push_back(Arc::clone(owner));
            VecDeque::new()
        });
        match position {
            QueuePosition::Back => line.push_back(id),
            QueuePosition::Front => line.push_front(id),
        }
    }

    /// Removes the next piece whose owner is allowed. The order of the other owners does not change.
    pub(super) fn pop(&mut self, is_allowed: impl Fn(&Arc<str>) -> bool) -> Option<u64> {
        let place = self.turns.iter().position(is_allowed)?;
        let owner = self.turns.remove(place)?;
        let line = self.lines.get_mut(&owner)?;
        let id = line.pop_front();
        if line.is_empty() {
            self.lines.remove(&owner);
        } else {
            self.turns.push_back(owner);
        }
        id
    }

    /// Removes a piece from any position.
    pub(super) fn remove(&mut self, owner: &Arc<str>, id: u64) {
        let Some(line) = self.lines.get_mut(owner) else { return };
        line.retain(|known| *known != id);
        if line.is_empty() {
            self.lines.remove(owner);
            self.turns.retain(|known| known != owner);
        }
    }

    pub(super) fn len(&self, owner: &str) -> usize {
        self.lines.get(owner).map_or(0, VecDeque::len)
    }

    /// Returns the number of pieces by owner.
    pub(super) fn lengths(&self) -> impl Iterator<Item = (&Arc<str>, usize)> {
        self.lines.iter().map(|(owner, line)| (owner, line.len()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn owners_take_turns() {
        let mut fifo = Fifo::default();
        let a: Arc<str> = "a".into();
        let b: Arc<str> = "b".into();
        let c: Arc<str> = "c".into();
        for id in [1, 2, 3] {
            fifo.push(&a, id, QueuePosition::Back);
        }
        fifo.push(&b, 10, QueuePosition::Back);
        assert_eq!(fifo.pop(|_| true), Some(1));
        fifo.push(&c, 20, QueuePosition::Back);
        fifo.push(&b, 9, QueuePosition::Front);
        assert_eq!((fifo.len("a"), fifo.len("b"), fifo.len("none")), (2, 2, 0));
        let rest: Vec<u64> = std::iter::from_fn(|| fifo.pop(|_| true)).collect();
        assert_eq!(rest, [9, 2, 20, 10, 3]);
        assert_eq!(fifo.lengths().count(), 0);
    }

    #[test]
    fn skips_owners_that_are_not_allowed() {
        let mut fifo = Fifo::default();
        let a: Arc<str> = "a".into();
        let b: Arc<str> = "b".into();
        fifo.push(&a, 1, QueuePosition::Back);
        fifo.push(&a, 2, QueuePosition::Back);
        fifo.push(&b, 3, QueuePosition::Back);
        assert_eq!(fifo.pop(|owner| *owner != a), Some(3));
        assert_eq!(fifo.pop(|owner| *owner != a), None);
        assert_eq!((fifo.pop(|_| true), fifo.pop(|_| true), fifo.pop(|_| true)), (Some(1), Some(2), None));
    }

    #[test]
    fn removed_pieces_are_not_served() {
        let mut fifo = Fifo::default();
        let a: Arc<str> = "a".into();
        let b: Arc<str> = "b".into();
        fifo.push(&a, 1, QueuePosition::Back);
        fifo.push(&b, 2, QueuePosition::Back);
        fifo.push(&b, 3, QueuePosition::Back);
        fifo.remove(&a, 1);
        fifo.remove(&b, 2);
        fifo.remove(&b, 7);
        assert_eq!(fifo.pop(|_| true), Some(3));
        assert_eq!(fifo.pop(|_| true), None);
    }

    proptest! {
        /// No owner is served twice while another one with queued pieces is not served.
        #[test]
        fn serves_owners_in_turn(arrivals in prop::collection::vec(0_u8..5, 1..60)) {
            let mut fifo = Fifo::default();
            for (id, owner) in arrivals.iter().enumerate() {
                fifo.push(&Arc::from(owner.to_string().as_str()), id as u64, QueuePosition::Back);
            }
            let mut served: Vec<u8> = Vec::new();
            while let Some(id) = fifo.pop(|_| true) {
                served.push(arrivals[id as usize]);
            }
            prop_assert_eq!(served.len(), arrivals.len());
            for (at, owner) in served.iter().enumerate() {
                let Some(next) = served[at + 1..].iter().position(|other| other == owner) else { continue };
                let between = &served[at + 1..at + 1 + next];
                for other in served[at + 1 + next..].iter().filter(|other| *other != owner) {
                    prop_assert!(between.contains(other), "{} passed over {}", owner, other);
                }
            }
        }
    }
}
