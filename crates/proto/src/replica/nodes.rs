//! Rosters in calls, in the node registry and on the disk of an ingester.

use std::collections::BTreeMap;

use bytes::Bytes;
use larch_ring::{NodeInfo, Roster, RosterState};
use larch_types::{NodeId, TenantId, Timestamp};
use prost::Message;
use xxhash_rust::xxh3::xxh3_64;

use super::compare::{LogProgress, progress_by_node, to_progress_list};
use crate::check::{
    list, missing, node_id, node_ids, optional, required, tenant, to_id, to_list, to_node_ids,
};
use crate::{InvalidMessage, SegmentEntry, wire};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    pub node: NodeId,
    /// As it is on the node's disk.
    pub roster: Roster,
    /// Members that the node has not reached for `ingester.takeover_after`.
    pub unreachable: Vec<NodeId>,
    pub takes_pushes: bool,
    /// Its uploads fail, so its settlements are late.
    pub has_failed_uploads: bool,
    pub progress: LogProgress,
    /// Members with which the node has compared its logs since it started. Only these may remember its progress.
    pub compared: Vec<NodeId>,
}

/// Content of an object in the node registry.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeReport {
    pub roster: Roster,
    /// Recent uploads, which views of the catalog may not show yet.
    pub uploads: BTreeMap<TenantId, Vec<SegmentEntry>>,
    /// Only in a report of progress.
    pub progress: Option<LogProgress>,
}

/// The state of an ingester as a member of its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberFile {
    pub node: NodeId,
    /// Includes the node itself.
    pub roster: Roster,
    /// Ids of the logs that the node has written.
    pub logs: Vec<NodeId>,
    /// Whether enough others know the node, so that it may take rows.
    pub is_admitted: bool,
    /// Set while a process runs that does not sync every write: the boot id of its machine.
    pub unsynced_boot: Option<String>,
    /// The highest progress that the node has seen of each other member.
    pub seen: BTreeMap<NodeId, LogProgress>,
    /// Members that the node has to compare its logs with, each with its own progress at the first start since it last did.
    pub to_compare: BTreeMap<NodeId, LogProgress>,
    /// Time of a clean stop that the object store may know of and that is not revoked yet.
    pub stopped_at: Option<Timestamp>,
}

impl NodeReport {
    pub fn add_uploads(&mut self, tenant: &TenantId, segments: impl IntoIterator<Item = SegmentEntry>) {
        let known = self.uploads.entry(tenant.clone()).or_default();
        known.extend(segments);
        known.sort_by_key(|segment| segment.id);
        known.dedup_by_key(|segment| segment.id);
    }

    pub fn encode(self) -> Bytes {
        let mut uploads = Vec::new();
        for (tenant, segments) in self.uploads.into_iter().filter(|(_, segments)| !segments.is_empty()) {
            uploads.push(wire::ingest::TenantSegments {
                tenant: tenant.to_string(),
                segments: to_list(segments),
            });
        }
        with_checksum(&wire::ingest::NodeReport {
            roster: Some(self.roster.into()),
            uploads,
            progress: self.progress.map(Into::into),
        })
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidMessage> {
        let message: wire::ingest::NodeReport = verify(bytes)?;
        let mut report = Self {
            roster: required("roster", message.roster)?,
            uploads: BTreeMap::new(),
            progress: optional("progress", message.progress)?,
        };
        for uploads in message.uploads {
            report.add_uploads(&tenant("tenant", &uploads.tenant)?, list("segments", uploads.segments)?);
        }
        Ok(report)
    }
}

impl MemberFile {
    pub fn encode(self) -> Bytes {
        with_checksum(&wire::ingest::MemberFile {
            node_id: to_id(self.node.as_u128()),
            roster: Some(self.roster.into()),
            log_ids: to_node_ids(&self.logs),
            is_admitted: self.is_admitted,
            unsynced_boot: self.unsynced_boot,
            seen: to_progress_list(self.seen),
            to_compare: to_progress_list(self.to_compare),
            stopped_at: self.stopped_at.map(Timestamp::nanos),
        })
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidMessage> {
        let file: wire::ingest::MemberFile = verify(bytes)?;
        Ok(Self {
            node: node_id("node_id", &file.node_id)?,
            roster: required("roster", file.roster)?,
            logs: node_ids("log_ids", &file.log_ids)?,
            is_admitted: file.is_admitted,
            unsynced_boot: file.unsynced_boot,
            seen: progress_by_node(file.seen)?,
            to_compare: progress_by_node(file.to_compare)?,
            stopped_at: file.stopped_at.map(Timestamp::from_nanos),
        })
    }
}

/// Stored messages end with their xxh3-64, little-endian.
fn with_checksum(message: &impl Message) -> Bytes {
    let mut bytes = message.encode_to_vec();
    bytes.extend(xxh3_64(&bytes).to_le_bytes());
    bytes.into()
}

fn verify<W: Message + Default>(bytes: &[u8]) -> Result<W, InvalidMessage> {
    match bytes.split_last_chunk() {
        Some((message, checksum)) if xxh3_64(message) == u64::from_le_bytes(*checksum) => {
            W::decode(message).map_err(|error| InvalidMessage::new("content", error.to_string()))
        }
        _ => Err(InvalidMessage::new("checksum", "does not match")),
    }
}

// === conversions ===

impl From<Roster> for wire::ingest::Roster {
    fn from(roster: Roster) -> Self {
        use wire::ingest::RosterState as Wire;
        let mut nodes = Vec::new();
        for (node, entry) in roster.entries() {
            let state = match entry.state {
                RosterState::Introduced => Wire::Introduced,
                RosterState::Registered => Wire::Registered,
                RosterState::Fenced => Wire::Fenced,
                RosterState::Removed => Wire::Removed,
                RosterState::Purged => Wire::Purged,
            };
            let NodeInfo { name, zone, replication_factor } = entry.info.clone();
            let node_id = to_id(node.as_u128());
            let state = state.into();
            nodes.push(wire::ingest::RosterEntry { node_id, state, name, zone, replication_factor });
        }
        Self { nodes }
    }
}

impl TryFrom<wire::ingest::Roster> for Roster {
    type Error = InvalidMessage;

    fn try_from(message: wire::ingest::Roster) -> Result<Self, InvalidMessage> {
        use wire::ingest::RosterState as Wire;
        let mut roster = Self::default();
        for entry in message.nodes {
            let state = match entry.state() {
                Wire::Introduced => RosterState::Introduced,
                Wire::Registered => RosterState::Registered,
                Wire::Fenced => RosterState::Fenced,
                Wire::Removed => RosterState::Removed,
                Wire::Purged => RosterState::Purged,
                Wire::Unspecified => return Err(missing("state")),
            };
            let info =
                NodeInfo { name: entry.name, zone: entry.zone, replication_factor: entry.replication_factor };
            roster.add(node_id("node_id", &entry.node_id)?, state, &info);
        }
        Ok(roster)
    }
}

impl From<NodeStatus> for wire::ingest::NodeStatus {
    fn from(status: NodeStatus) -> Self {
        Self {
            node_id: to_id(status.node.as_u128()),
            roster: Some(status.roster.into()),
            unreachable: to_node_ids(&status.unreachable),
            progress: Some(status.progress.into()),
            compared: to_node_ids(&status.compared),
            takes_pushes: status.takes_pushes,
            has_failed_uploads: status.has_failed_uploads,
        }
    }
}

impl TryFrom<wire::ingest::NodeStatus> for NodeStatus {
    type Error = InvalidMessage;

    fn try_from(status: wire::ingest::NodeStatus) -> Result<Self, InvalidMessage> {
        Ok(Self {
            node: node_id("node_id", &status.node_id)?,
            roster: required("roster", status.roster)?,
            unreachable: node_ids("unreachable", &status.unreachable)?,
            progress: required("progress", status.progress)?,
            compared: node_ids("compared", &status.compared)?,
            takes_pushes: status.takes_pushes,
            has_failed_uploads: status.has_failed_uploads,
        })
    }
}
