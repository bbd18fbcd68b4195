//! Remembers the last adds of this process, so that the next one can name them (see `named_adds`).

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::Partition;
use larch_types::{FactId, TenantId};

/// Maximum number of adds that the next one names. Only parallel uploads produce more than one.
pub(super) const MAX_EARLIER: usize = 64;

/// Maximum number of partitions and adds to remember: today and `wide` of some ten thousand tenants, and the uploads of
/// an hour.
const MAX_REMEMBERED: usize = 100_000;

/// The last adds of this process.
#[derive(Default)]
pub(super) struct LastAdds {
    /// Adds that no other add names yet.
    unnamed: BTreeMap<(TenantId, Partition), BTreeSet<FactId>>,
    /// The adds that each add names. Another try must write the same bytes, because readers may already know the
    /// offsets of the embedded segments.
    named_by: BTreeMap<FactId, Vec<FactId>>,
}

impl LastAdds {
    /// The adds that a new add must name.
    pub(super) fn earlier(&mut self, tenant: &TenantId, partition: Partition, add: FactId) -> Vec<FactId> {
        if let Some(earlier) = self.named_by.get(&add) {
            return earlier.clone();
        }
        let unnamed = self.unnamed.get(&(tenant.clone(), partition));
        let earlier: Vec<FactId> = unnamed.map(|ids| ids.iter().copied().collect()).unwrap_or_default();
        if self.named_by.len() >= MAX_REMEMBERED {
            self.named_by.pop_first();
        }
        self.named_by.insert(add, earlier.clone());
        earlier
    }

    /// Replaces the named adds by the new one.
    pub(super) fn replace(
        &mut self,
        tenant: &TenantId,
        partition: Partition,
        earlier: &[FactId],
        new: FactId,
    ) {
        // Forgetting adds can hide a loss, but never reports a false one.
        if self.unnamed.len() >= MAX_REMEMBERED {
            self.unnamed.clear();
        }
        let unnamed = self.unnamed.entry((tenant.clone(), partition)).or_default();
        unnamed.retain(|id| !earlier.contains(id));
        unnamed.insert(new);
        if unnamed.len() > MAX_EARLIER {
            unnamed.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_add_is_named_by_the_next_one() {
        let tenant = "t".parse().unwrap();
        let partition = Partition::Wide;
        let id = |number| FactId::from_u128(number);
        let mut adds = LastAdds::default();
        assert_eq!(adds.earlier(&tenant, partition, id(1)), []);
        adds.replace(&tenant, partition, &[], id(1));
        // Two adds that were written in parallel.
        adds.replace(&tenant, partition, &[id(1)], id(2));
        adds.replace(&tenant, partition, &[id(1)], id(3));
        assert_eq!(adds.earlier(&tenant, partition, id(4)), [id(2), id(3)]);
        assert_eq!(adds.earlier(&tenant, partition, id(1)), [], "another try says the same");
        adds.replace(&tenant, partition, &[id(2), id(3)], id(4));
        assert_eq!(adds.earlier(&tenant, partition, id(5)), [id(4)]);
        for number in 5..200 {
            adds.replace(&tenant, partition, &[], id(number));
        }
        assert_eq!(adds.earlier(&tenant, partition, id(200)).len(), MAX_EARLIER);
    }
}
