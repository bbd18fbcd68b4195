//! Shuffle shards: the ingesters of one tenant.
//!
//! Each tenant sorts the ingesters in an order of its own in which zones alternate. The first ones are its primaries,
//! and the ring divides its streams among them. The backups of a primary are the next ingesters of other zones:
//!
//! ```text
//! order          a2  c1  b1  a1  b2
//! two primaries  a2 with backups c1 and b1, c1 with backups b1 and a1
//! ```
//!
//! All streams of a primary have the same backups, so a push needs one message per primary.

use std::collections::BTreeMap;

use larch_types::{NodeId, RingKey, TenantId};

use crate::ring::token;
use crate::roster::Zone;

/// An ingester that can take rows.
#[derive(Debug, Clone, Copy)]
pub struct Candidate<'a> {
    pub node: NodeId,
    /// Empty if zones are not used.
    pub zone: &'a str,
}

/// Returns the replica sets of a tenant's primaries, each with the primary first. There are at most `size` sets, each
/// of at most `replication_factor` nodes in different zones.
pub fn shuffle_shard(
    tenant: &TenantId,
    candidates: &[Candidate<'_>],
    size: usize,
    replication_factor: usize,
) -> Vec<Vec<NodeId>> {
    let order = shuffle(tenant, candidates);
    let mut sets = Vec::new();
    for first in 0..size.min(order.len()) {
        let mut nodes = Vec::new();
        let mut zones = Vec::new();
        for candidate in order[first..].iter().chain(&order[..first]) {
            let zone = Zone::of(candidate.node, candidate.zone);
            if nodes.len() < replication_factor && !zones.contains(&zone) {
                nodes.push(candidate.node);
                zones.push(zone);
            }
        }
        sets.push(nodes);
    }
    sets
}

fn shuffle<'a>(tenant: &TenantId, candidates: &[Candidate<'a>]) -> Vec<Candidate<'a>> {
    let seed = RingKey::of(tenant, "", None).as_u32();
    let mut shuffled = candidates.to_vec();
    shuffled.sort_by_cached_key(|candidate| (token(candidate.node, seed), candidate.node));
    let mut counts: BTreeMap<Zone<'_>, usize> = BTreeMap::new();
    let mut ranked = Vec::with_capacity(shuffled.len());
    for candidate in shuffled {
        let rank = counts.entry(Zone::of(candidate.node, candidate.zone)).or_default();
        *rank += 1;
        ranked.push((*rank, candidate));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, candidate)| candidate).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn shard(tenant: u32, zones: &[&str], size: usize) -> Vec<Vec<usize>> {
        let candidate = |(number, zone)| Candidate { node: NodeId::from_u128(number), zone };
        let candidates: Vec<_> = (0..).zip(zones.iter().copied()).map(candidate).collect();
        let sets = shuffle_shard(&format!("t{tenant}").parse().unwrap(), &candidates, size, 3);
        sets.iter().map(|set| set.iter().map(|node| node.as_u128() as usize).collect()).collect()
    }

    #[test]
    fn replicas_are_in_different_zones() {
        for (zones, copies) in [(&["a", "a", "b", "b", "c"][..], 3), (&["a", "a", "b"], 2)] {
            for set in (0..50).flat_map(|tenant| shard(tenant, zones, 9)) {
                let distinct: BTreeSet<&str> = set.iter().map(|node| zones[*node]).collect();
                assert_eq!((set.len(), distinct.len()), (copies, copies));
            }
        }
    }

    #[test]
    fn tenants_spread_evenly_and_keep_their_primaries() {
        let mut tenants = [0; 10];
        for tenant in 0..2000 {
            let small = shard(tenant, &[""; 10], 1);
            tenants[small[0][0]] += 1;
            assert_eq!(shard(tenant, &[""; 10], 4)[0], small[0], "when the shard grows");
            let later = shard(tenant, &[""; 11], 1)[0][0];
            assert!(later == small[0][0] || later == 10, "when the cluster grows");
        }
        assert!(tenants.iter().all(|count| (150..250).contains(count)), "{tenants:?}");
    }
}
