//! Limits a tenant to some of the workers, so that its queries cannot crash all of them.

use larch_types::{NodeId, StreamId};

/// Number of workers that an owner may use.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Share {
    /// Maximum number; zero disables this limit.
    pub(crate) max_workers: u32,
    /// Maximum fraction of all workers; zero disables this limit.
    pub(crate) max_fraction: f64,
}

impl Share {
    pub(super) fn is_unlimited(self) -> bool {
        self.max_workers == 0 && (self.max_fraction <= 0.0 || self.max_fraction >= 1.0)
    }

    /// Applies both limits, but always returns at least one worker.
    fn count(self, workers: usize) -> usize {
        let mut number = workers;
        if self.max_fraction > 0.0 {
            number = number.min((workers as f64 * self.max_fraction).ceil() as usize);
        }
        if self.max_workers > 0 {
            number = number.min(usize::try_from(self.max_workers).unwrap_or(usize::MAX));
        }
        number.max(1)
    }

    /// Returns true if the owner may use the worker. Each owner ranks the workers differently (rendezvous
    /// hashing), so a worker that joins or leaves changes at most one worker of an owner.
    pub(super) fn includes(self, owner: &str, node: NodeId, workers: &[NodeId]) -> bool {
        if self.is_unlimited() {
            return true;
        }
        let own = rank(owner, node);
        let before = workers.iter().filter(|other| rank(owner, **other) < own).count();
        before < self.count(workers.len())
    }
}

fn rank(owner: &str, node: NodeId) -> u128 {
    StreamId::of_canonical(&format!("{node} {owner}")).as_u128()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(count: u128) -> Vec<NodeId> {
        (1..=count).map(NodeId::from_u128).collect()
    }

    fn of(share: Share, owner: &str, workers: &[NodeId]) -> Vec<NodeId> {
        workers.iter().copied().filter(|node| share.includes(owner, *node, workers)).collect()
    }

    #[test]
    fn limits_the_number_of_workers() {
        for (most, part, workers, number) in [
            (0, 0.0, 7, 7),
            (0, 1.0, 7, 7),
            (3, 0.0, 7, 3),
            (9, 0.0, 7, 7),
            (0, 0.5, 7, 4),
            (2, 0.5, 7, 2),
            (6, 0.5, 7, 4),
            (0, 0.01, 7, 1),
        ] {
            let workers = nodes(workers);
            assert_eq!(
                of(Share { max_workers: most, max_fraction: part }, "a", &workers).len(),
                number,
                "{most} {part}"
            );
        }
    }

    #[test]
    fn a_new_worker_changes_few_shares() {
        let few = nodes(20);
        let more = nodes(21);
        let share = Share { max_workers: 5, max_fraction: 0.0 };
        let mut chosen = std::collections::BTreeSet::new();
        for owner in ["a", "b", "c", "d", "e", "f", "g", "h"] {
            let before = of(share, owner, &few);
            let after = of(share, owner, &more);
            assert!(before.iter().filter(|node| !after.contains(node)).count() <= 1, "{owner}");
            chosen.insert(before);
        }
        assert!(chosen.len() > 4, "{chosen:?}");
    }
}
