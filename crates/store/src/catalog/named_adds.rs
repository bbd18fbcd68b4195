//! Detects deleted adds.
//!
//! Facts are independent, so a deleted one would hide its segments without a trace. Therefore each add names the
//! previous adds of its process that no other add names yet:
//!
//! ```text
//! add-A   names nothing
//! add-B   names A           deleted
//! add-C   names B           B is missing, so rows may be missing
//! ```
//!
//! The last add of a process is not named by any other.

use std::collections::BTreeSet;

use larch_types::{FactId, SegmentId};

use super::fact::{Fact, FactBody};
use super::sets::CatalogSets;
use crate::key::FactKind;

/// A folded add is deleted at least seven days after its snapshot was written. Two days are subtracted for clock
/// differences.
const FOLDED_MILLIS: u64 = 5 * 86_400_000;

/// The adds of a partition, according to its facts.
#[derive(Debug, Default)]
pub(crate) struct NamedAdds {
    /// Named by other adds.
    named: BTreeSet<FactId>,
    /// Listed as deleted by a snapshot.
    missing: BTreeSet<FactId>,
    /// Read, or folded by a snapshot.
    found: BTreeSet<FactId>,
    newest_snapshot: Option<FactId>,
}

impl NamedAdds {
    pub(crate) fn apply(&mut self, fact: &Fact) {
        match &fact.body {
            FactBody::Add { earlier, .. } => {
                self.found.insert(fact.id);
                self.named.extend(earlier);
            }
            FactBody::Swap { .. } => {}
            FactBody::Snap { folds, missing, .. } => {
                self.found.extend(folds.iter().filter(|name| name.kind == FactKind::Add).map(|name| name.id));
                self.missing.extend(missing);
                self.newest_snapshot = self.newest_snapshot.max(Some(fact.id));
            }
        }
    }

    /// Adds that should exist but were not found. `sets` must contain the same facts.
    pub(crate) fn unfound(&self, sets: &CatalogSets) -> BTreeSet<FactId> {
        let named = self.named.difference(&self.found).filter(|id| !self.is_folded(**id));
        let mut unfound: BTreeSet<FactId> =
            named.chain(self.missing.difference(&self.found)).copied().collect();
        remove_superfluous(&mut unfound, sets);
        unfound
    }

    /// Adds that are no longer listed although nothing in Larch deletes them.
    pub(super) fn vanished(&self, unlisted: BTreeSet<FactId>, sets: &CatalogSets) -> BTreeSet<FactId> {
        let mut vanished = unlisted;
        vanished.retain(|id| !self.is_folded(*id));
        remove_embedding_adds(&mut vanished, sets);
        vanished
    }

    /// Whether the add may have been folded by a snapshot that no longer exists.
    fn is_folded(&self, id: FactId) -> bool {
        self.newest_snapshot.is_some_and(|newest| unix_millis(newest) >= unix_millis(id) + FOLDED_MILLIS)
    }

    pub(super) fn held_bytes(&self) -> usize {
        (self.named.len() + self.missing.len() + self.found.len()) * (size_of::<FactId>() + 16)
    }
}

/// An ingester gives an add the id of its segment. If that segment is live or removed, another fact contains it.
fn remove_superfluous(adds: &mut BTreeSet<FactId>, sets: &CatalogSets) {
    adds.retain(|id| {
        let segment = SegmentId::from_u128(id.as_u128());
        sets.live_entry(segment).is_none() && !sets.is_removed(segment)
    });
    remove_embedding_adds(adds, sets);
}

/// An add with embedded segments is deleted after these are removed.
fn remove_embedding_adds(adds: &mut BTreeSet<FactId>, sets: &CatalogSets) {
    if adds.is_empty() {
        return;
    }
    for removal in sets.removals().values() {
        for add in removal.inputs.iter().filter_map(|input| input.embedded_in) {
            adds.remove(&add);
        }
    }
}

/// The first 48 bits of a ULID.
const fn unix_millis(id: FactId) -> u64 {
    (id.as_u128() >> 80) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::Input;
    use crate::catalog::testing::{entry, fact};
    use crate::key::FactName;

    const DAY: u64 = 86_400_000;

    fn id(day: u64, number: u128) -> FactId {
        FactId::new(day * DAY, number)
    }

    fn add(own: FactId, earlier: &[FactId]) -> Fact {
        let entries = vec![entry(own.as_u128(), 0)];
        Fact { id: own, ..fact(0, FactBody::Add { entries, earlier: earlier.to_vec() }) }
    }

    fn snapshot(own: FactId, folds: &[FactId], missing: &[FactId]) -> Fact {
        let folds = folds.iter().map(|id| FactName { kind: FactKind::Add, id: *id }).collect();
        let missing = missing.iter().copied().collect();
        Fact { id: own, ..fact(0, FactBody::Snap { sets: CatalogSets::default(), folds, missing }) }
    }

    fn unfound(facts: &[Fact]) -> Vec<FactId> {
        let mut adds = NamedAdds::default();
        let mut sets = CatalogSets::default();
        for fact in facts {
            adds.apply(fact);
            sets.apply(fact);
        }
        adds.unfound(&sets).into_iter().collect()
    }

    #[test]
    fn a_deleted_add_is_missing() {
        let [a, b, c] = [1, 2, 3].map(|number| id(100, number));
        let chain = [add(a, &[]), add(b, &[a]), add(c, &[b])];
        assert_eq!(unfound(&chain), []);
        assert_eq!(unfound(&[chain[2].clone(), chain[0].clone()]), [b]);
        assert_eq!(unfound(&chain[1..]), [a]);
        assert_eq!(unfound(&chain[..2]), [], "no fact names the last one");
    }

    #[test]
    fn an_add_that_had_to_go_is_not_missing() {
        let [a, b] = [1, 2].map(|number| id(100, number));
        let input = Input { id: SegmentId::from_u128(7), embedded_in: Some(a) };
        let swap = fact(9, FactBody::Swap { outputs: Vec::new(), inputs: vec![input] });
        assert_eq!(unfound(&[add(b, &[a]), swap]), [], "what it embedded is removed");
        assert_eq!(unfound(&[add(b, &[a]), snapshot(id(100, 5), &[a], &[])]), [], "it is folded");
        assert_eq!(unfound(&[add(b, &[a]), snapshot(id(104, 5), &[], &[])]), [a]);
        assert_eq!(unfound(&[add(b, &[a]), snapshot(id(105, 5), &[], &[])]), [], "it was folded long ago");
        assert_eq!(unfound(&[snapshot(id(200, 5), &[], &[a])]), [a], "a snapshot remembers");
        let again = FactBody::Add { entries: vec![entry(a.as_u128(), 0)], earlier: Vec::new() };
        assert_eq!(unfound(&[add(b, &[a]), fact(77, again)]), [], "its segment was announced again");
    }
}
