//! Assigns the streams of a push to the primaries of their tenant.
//!
//! A fast stream has several write shards, each with its own primary. The time and text of a row determine its shard,
//! so a retried push goes to the same ingesters.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_membership::{ServiceKind, View};
use larch_proto::{AppendEntry, AppendStream};
use larch_ring::Ring;
use larch_types::{NodeId, RingKey, TenantId, WriteShard};
use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Caches the ring until the members change.
#[derive(Debug, Default)]
pub(super) struct RingCache(Mutex<Option<Arc<Ring>>>);

/// A stream, or some of its rows.
#[derive(Debug)]
pub(super) struct Part {
    /// Index of the stream in the push.
    pub(super) place: usize,
    pub(super) stream: AppendStream,
}

/// The streams for one replica set.
#[derive(Debug)]
pub(super) struct Share {
    pub(super) nodes: Vec<NodeId>,
    /// Index in the push of each stream.
    pub(super) places: Vec<usize>,
    pub(super) streams: Vec<AppendStream>,
}

impl RingCache {
    /// The ring of all known ingesters.
    pub(super) fn ring(&self, view: &View) -> Arc<Ring> {
        let nodes = || view.of(ServiceKind::Ingester).map(|member| member.node);
        let mut cached = self.0.lock();
        match &*cached {
            Some(ring) if ring.nodes().iter().copied().eq(nodes()) => Arc::clone(ring),
            _ => {
                let ring = Arc::new(Ring::new(nodes()));
                *cached = Some(Arc::clone(&ring));
                ring
            }
        }
    }
}

/// Divides the parts among replica sets, each of which starts with its primary. There must be at least one set.
pub(super) fn place(tenant: &TenantId, parts: Vec<Part>, ring: &Ring, sets: &[Vec<NodeId>]) -> Vec<Share> {
    let empty = |nodes: &Vec<NodeId>| Share { nodes: nodes.clone(), places: Vec::new(), streams: Vec::new() };
    let mut shares: Vec<Share> = sets.iter().map(empty).collect();
    for Part { place, stream } in parts {
        let mut add = |set: usize, stream| {
            shares[set].places.push(place);
            shares[set].streams.push(stream);
        };
        let set_of = |shard| {
            let mut nodes = ring.walk(RingKey::of(tenant, &stream.labels, shard));
            nodes.find_map(|node| sets.iter().position(|set| set[0] == node)).unwrap_or(0)
        };
        if sets.len() == 1 {
            add(0, stream);
        } else if stream.write_shards <= 1 {
            add(set_of(None), stream);
        } else {
            let set_of_shard: Vec<usize> =
                (0..stream.write_shards).map(|shard| set_of(Some(WriteShard(shard)))).collect();
            spread(stream, &set_of_shard).into_iter().for_each(|(set, part)| add(set, part));
        }
    }
    shares.retain(|share| !share.streams.is_empty());
    shares
}

/// Splits the rows of a stream by the replica set of their write shard.
fn spread(mut stream: AppendStream, set_of_shard: &[usize]) -> BTreeMap<usize, AppendStream> {
    let mut parts = BTreeMap::new();
    for entry in std::mem::take(&mut stream.entries) {
        let set = set_of_shard[shard_of(&entry, set_of_shard.len())];
        let part = parts.entry(set).or_insert_with(|| {
            let write_shards = set_of_shard.iter().filter(|other| **other == set).count() as u32;
            AppendStream { write_shards, ..stream.clone() }
        });
        part.entries.push(entry);
    }
    parts
}

fn shard_of(entry: &AppendEntry, shards: usize) -> usize {
    let hash = xxh3_64_with_seed(&entry.line, entry.timestamp.nanos() as u64);
    (hash % shards as u64) as usize
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use larch_types::Timestamp;

    use super::*;

    fn stream(name: &str, rows: u32, write_shards: u32) -> AppendStream {
        let entry = |index: u32| AppendEntry {
            timestamp: Timestamp::from_nanos(i64::from(index / 2)),
            line: Bytes::from(format!("line {index}")),
            metadata: Vec::new(),
            index,
            level: None,
        };
        AppendStream {
            labels: format!("{{app=\"{name}\"}}"),
            entries: (0..rows).map(entry).collect(),
            policy: String::new(),
            write_shards,
        }
    }

    /// Places a stream on the first nodes of a ring of ten.
    fn shares(stream: AppendStream, primaries: u128) -> Vec<Share> {
        let sets: Vec<_> = (0..primaries).map(|node| vec![NodeId::from_u128(node)]).collect();
        let ring = Ring::new((0..10).map(NodeId::from_u128));
        place(&"t".parse().unwrap(), vec![Part { place: 0, stream }], &ring, &sets)
    }

    #[test]
    fn a_single_primary_gets_all_shards() {
        let shares = shares(stream("a", 9, 5), 1);
        assert_eq!(shares.len(), 1);
        assert_eq!(shares[0].streams, [stream("a", 9, 5)]);
    }

    #[test]
    fn spreads_fast_streams_over_ingesters() {
        let pushed = stream("a", 1000, 16);
        let shares = shares(pushed.clone(), 8);
        assert!(shares.len() > 4, "{}", shares.len());
        let mut copies: BTreeMap<u32, usize> = BTreeMap::new();
        let mut shards = 0;
        for share in &shares {
            for part in &share.streams {
                assert!(part.entries.is_sorted_by_key(|entry| entry.index));
                shards += part.write_shards;
                for entry in &part.entries {
                    assert_eq!(*entry, pushed.entries[entry.index as usize]);
                    *copies.entry(entry.index).or_default() += 1;
                }
            }
        }
        assert_eq!(copies.len(), 1000);
        assert!(copies.values().all(|copies| *copies == 1));
        assert_eq!(shards, 16, "the rates of the parts add up");
    }

    #[test]
    fn repeated_rows_go_to_the_same_ingesters() {
        let where_is = |stream: AppendStream, line: &str| {
            let shares = shares(stream, 8);
            let has = |part: &AppendStream| part.entries.iter().any(|entry| entry.line == *line);
            shares.iter().find(|share| share.streams.iter().any(has)).map(|share| share.nodes[0])
        };
        let first = stream("a", 100, 7);
        let mut again = first.clone();
        again.entries.drain(..30);
        again.entries.reverse();
        for index in 30..100 {
            let line = format!("line {index}");
            assert_eq!(where_is(first.clone(), &line), where_is(again.clone(), &line));
        }
    }
}
