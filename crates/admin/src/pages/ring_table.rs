//! Formats the members of a ring. The JSON has Loki's fields, and some more.

use larch_routes::cluster::RingMember;
use larch_types::Timestamp;

use crate::ingesters::RingEntry;

pub(super) fn show_member(entry: &RingEntry) -> RingMember {
    RingMember {
        id: entry.node.to_string(),
        state: entry.state.to_owned(),
        address: entry.address.clone(),
        timestamp: whole_seconds(entry.heartbeat).replace('T', " ").replace('Z', " +0000 UTC"),
        registered_timestamp: whole_seconds(entry.started),
        read_only: false,
        read_only_updated_timestamp: String::new(),
        zone: entry.zone.clone(),
        tokens: Some(entry.tokens().to_vec()),
        name: entry.name.clone(),
        role: entry.kind.role().to_owned(),
        version: entry.version.clone(),
        memory_mb: entry.load,
        share: entry.share.as_ref().map(|share| share.share),
    }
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
    use serde_json::json;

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
        let shard = json!(show_member(&entries()[0]));
        assert_eq!(shard["timestamp"], "2026-10-01 00:00:22 +0000 UTC");
        assert_eq!(shard["registered_timestamp"], "1970-01-01T00:00:00Z");
        assert_eq!(shard["tokens"], json!([17, 4_294_967]));
    }
}
