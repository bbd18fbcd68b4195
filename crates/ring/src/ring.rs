//! Hash ring.
//!
//! Each member has 128 tokens on a circle of 2^32 positions. A key belongs to the member with the next token,
//! and its other replicas are the next distinct members on the circle:
//!
//! ```text
//! tokens     100 (a)   250 (b)   300 (b)   700 (c)
//! key 120    owner b, then c, then a
//! key 710    owner a, then b, then c      (wraps around)
//! ```
//!
//! If a member joins or leaves, only the keys next to its own tokens move.

use larch_types::{NodeId, RingKey};

/// Hash ring for a fixed set of members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ring {
    nodes: Vec<NodeId>,
    /// Tokens in ascending order, each with the index of its member in `nodes`.
    tokens: Vec<(u32, u32)>,
}

/// Tokens of a member, and its share of the key space.
#[derive(Debug, Clone, PartialEq)]
pub struct MemberShare {
    pub node: NodeId,
    /// In ascending order.
    pub tokens: Vec<u32>,
    /// Fraction of all keys, from 0 to 1.
    pub share: f64,
}

/// Tokens per member, as in Loki. The shares of members then differ by a few tenths.
const TOKENS: u32 = 128;

impl Ring {
    /// Builds the ring. Tokens derive from node ids, so all processes that see the same members build the
    /// same ring.
    pub fn new(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let nodes: Vec<NodeId> = nodes.into_iter().collect();
        let mut tokens = Vec::with_capacity(nodes.len() * TOKENS as usize);
        for (place, node) in nodes.iter().enumerate() {
            // There are far fewer than 2^32 members.
            tokens.extend((0..TOKENS).map(|number| (token(*node, number), place as u32)));
        }
        tokens.sort_unstable_by_key(|(token, place)| (*token, nodes[*place as usize]));
        Self { nodes, tokens }
    }

    /// The members, in the order of [`Ring::new`].
    pub fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// Share of each member, in the order of [`Ring::new`]. Replicas are not counted.
    pub fn shares(&self) -> Vec<MemberShare> {
        const KEYS: f64 = 4_294_967_296.0;
        let own = |node: &NodeId| MemberShare { node: *node, tokens: Vec::new(), share: 0.0 };
        let mut members: Vec<MemberShare> = self.nodes.iter().map(own).collect();
        let mut before = self.tokens.last().map_or(0, |(token, _)| *token);
        for (token, place) in &self.tokens {
            let member = &mut members[*place as usize];
            member.tokens.push(*token);
            // A token owns the keys since the previous one, around the circle.
            member.share += f64::from(token.wrapping_sub(before)) / KEYS;
            before = *token;
        }
        members
    }

    /// The member of each token, once around the circle from the key on.
    pub fn walk(&self, key: RingKey) -> impl Iterator<Item = NodeId> {
        let first = self.tokens.partition_point(|(token, _)| *token <= key.as_u32());
        self.tokens[first..].iter().chain(&self.tokens[..first]).map(|(_, place)| self.nodes[*place as usize])
    }

    /// Returns the owner of a key and the next distinct members, `count` in all, or fewer if there are not
    /// that many.
    pub fn replicas(&self, key: RingKey, count: usize) -> Vec<NodeId> {
        let count = count.min(self.nodes.len());
        let mut found: Vec<NodeId> = Vec::with_capacity(count);
        for node in self.walk(key) {
            if found.len() == count {
                break;
            }
            if !found.contains(&node) {
                found.push(node);
            }
        }
        found
    }
}

pub(crate) fn token(node: NodeId, number: u32) -> u32 {
    let id = node.as_u128();
    mix((id as u64) ^ (id >> 64) as u64 ^ u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15)) as u32
}

/// The finalizer of splitmix64, in which every input bit affects every output bit.
pub(crate) const fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use larch_types::TenantId;

    use super::*;

    fn nodes(count: u128) -> Vec<NodeId> {
        // Real node ids begin with their creation time and end with random bits.
        (0..count).map(|node| NodeId::from_u128(((7_000 + node) << 80) | (node * 0x5851_f42d_4c95))).collect()
    }

    fn key(number: usize) -> RingKey {
        let tenant: TenantId = "t".parse().unwrap();
        RingKey::of(&tenant, &format!("{{n=\"{number}\"}}"), None)
    }

    #[test]
    fn replicas_are_distinct_and_independent_of_member_order() {
        let all = nodes(5);
        let ring = Ring::new(all.clone());
        let other = Ring::new(all.iter().rev().copied());
        for number in 0..1000 {
            for count in 0..=6 {
                let replicas = ring.replicas(key(number), count);
                assert_eq!(replicas.len(), count.min(5));
                let mut distinct = replicas.clone();
                distinct.sort();
                distinct.dedup();
                assert_eq!(distinct.len(), replicas.len());
                assert_eq!(replicas, other.replicas(key(number), count));
                assert!(ring.replicas(key(number), 6).starts_with(&replicas));
            }
        }
        assert!(Ring::new([]).replicas(key(0), 3).is_empty());
    }

    #[test]
    fn shares_add_up_to_one() {
        assert_eq!(Ring::new([]).shares(), []);
        for count in [1, 2, 7] {
            let ring = Ring::new(nodes(count));
            let owned = ring.shares();
            assert_eq!(owned.len() as u128, count);
            let whole: f64 = owned.iter().map(|member| member.share).sum();
            assert!((whole - 1.0).abs() < 1e-9, "{whole}");
            for member in &owned {
                assert!(member.tokens.is_sorted() && member.tokens.len() == TOKENS as usize);
                let has = |number: &usize| ring.replicas(key(*number), 1)[0] == member.node;
                let part = (0..4000).filter(has).count() as f64 / 4000.0;
                assert!((part - member.share).abs() < 0.05, "{part} {}", member.share);
            }
        }
    }

    #[test]
    fn keys_are_spread_evenly_and_few_move() {
        let before = Ring::new(nodes(9));
        let after = Ring::new(nodes(10));
        let mut owned: HashMap<NodeId, usize> = HashMap::new();
        let mut moved = 0;
        for number in 0..10_000 {
            let owner = after.replicas(key(number), 1)[0];
            *owned.entry(owner).or_default() += 1;
            if before.replicas(key(number), 1)[0] != owner {
                assert_eq!(owner, nodes(10)[9], "only the new member takes keys");
                moved += 1;
            }
        }
        assert_eq!(owned.len(), 10);
        assert!(owned.values().all(|keys| (700..1300).contains(keys)), "{owned:?}");
        assert!((700..1300).contains(&moved), "{moved}");
    }
}
