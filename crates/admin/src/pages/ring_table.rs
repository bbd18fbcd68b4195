//! Formats the members of a ring. The JSON has Loki's fields, and some more.

use larch_types::Timestamp;
use serde_json::{Value, json};

use crate::ingesters::RingEntry;

/// Adds the members to `page`, which is an object or null.
pub(super) fn to_json(entries: &[RingEntry], mut page: Value, now: Timestamp) -> Value {
    let show = |entry: &RingEntry| {
        json!({
            "id": entry.node.to_string(),
            "state": entry.state,
            "address": entry.address,
            // As Go formats a time.
            "timestamp": whole_seconds(entry.heartbeat).replace('T', " ").replace('Z', " +0000 UTC"),
            "registered_timestamp": whole_seconds(entry.started),
            "read_only": false,
            "read_only_updated_timestamp": "",
            "zone": entry.zone,
            "tokens": entry.tokens(),
            "name": entry.name,
            "role": entry.kind.role(),
            "version": entry.version,
            "memory_mb": entry.load,
            "share": entry.share.as_ref().map(|share| share.share),
        })
    };
    page["shards"] = entries.iter().map(show).collect();
    page["now"] = now.to_string().into();
    page
}

fn whole_seconds(time: Option<Timestamp>) -> String {
    time.map(|time| Timestamp::from_secs(time.nanos().div_euclid(1_000_000_000)).to_string())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use larch_membership::ServiceKind;
    use larch_ring::MemberShare;
    use larch_types::NodeId;

    use super::*;

    fn entries() -> [RingEntry; 1] {
        let node = NodeId::from_u128(1);
        [RingEntry {
            heartbeat: Some(Timestamp::from_nanos(1_790_812_822_494_853_000)),
            started: Some(Timestamp::EPOCH),
            share: Some(MemberShare { node, tokens: vec![17, 4_294_967], share: 1.0 / 3.0 }),
            ..RingEntry::missing(ServiceKind::Ingester, node)
        }]
    }

    #[test]
    fn formats_json_as_loki_does() {
        let shard = &to_json(&entries(), Value::Null, Timestamp::EPOCH)["shards"][0];
        assert_eq!(shard["timestamp"], "2026-10-01 00:00:22 +0000 UTC");
        assert_eq!(shard["registered_timestamp"], "1970-01-01T00:00:00Z");
        assert_eq!(shard["tokens"], json!([17, 4_294_967]));
    }
}
