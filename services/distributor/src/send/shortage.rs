//! Explains a push that finds too few ingesters. The text starts as in Loki:
//!
//! ```text
//! at least 2 live replicas required across different availability zones, could only find 1 (zone c) - unhealthy
//! instances: larch-1 (zone a, 10.0.0.1:9095): connection refused; larch-2 (zone b, 10.0.0.2:9095): deadline exceeded
//! ```

use std::collections::{BTreeMap, BTreeSet};

use larch_membership::ServiceKind;
use larch_ring::quorum;
use larch_role::Host;
use larch_rpc::CallError;
use larch_types::{ErrorKind, NodeId};

/// The ingesters that have failed during one push.
pub(super) type Failures = BTreeMap<NodeId, CallError>;

pub(super) fn explain(host: &Host, failures: &Failures) -> CallError {
    let settings = &host.settings;
    let mut zones = BTreeSet::new();
    let mut without_zone = 0;
    let mut unhealthy = Vec::new();
    for member in host.members.view().of(ServiceKind::Ingester) {
        let name = &member.process.name;
        let address = &member.address;
        match (failures.get(&member.node), settings.zone_of(&member.process)) {
            (Some(error), "") => unhealthy.push(format!("{name} ({address}): {error}")),
            (Some(error), zone) => unhealthy.push(format!("{name} (zone {zone}, {address}): {error}")),
            (None, "") => without_zone += 1,
            (None, zone) => drop(zones.insert(format!("zone {zone}"))),
        }
    }
    let needed = quorum(settings.common.replication_factor);
    let found = zones.len() + without_zone;
    let mut text = format!("at least {needed} live replicas required");
    if settings.common.ring.zone_awareness_enabled {
        text.push_str(" across different availability zones");
    }
    if found >= needed {
        text.push_str(", but too many ingesters have failed or are too slow");
    } else if zones.is_empty() {
        text.push_str(&format!(", could only find {found}"));
    } else {
        text.push_str(&format!(", could only find {found} ({})", Vec::from_iter(zones).join(", ")));
    }
    if !unhealthy.is_empty() {
        text.push_str(&format!(" - unhealthy instances: {}", unhealthy.join("; ")));
    }
    // Gossip does not list ingesters that have stopped in order.
    if settings.has_cluster() {
        text.push_str("; larchctl ring status lists all ingesters");
    }
    CallError::new(ErrorKind::Unavailable, text)
}
