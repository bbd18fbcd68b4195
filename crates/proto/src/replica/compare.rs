//! Messages with which an ingester checks that it has kept its writes over a restart.

use std::collections::BTreeMap;
use std::time::Duration;

use larch_types::NodeId;

use crate::check::{list, node_id, required, to_id, to_list, to_nanos};
use crate::{InvalidMessage, Settlement, WalPosition, wire};

/// Positions of the last durable records in the two logs of an ingester. They never decrease while its disk is intact.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogProgress {
    pub main: WalPosition,
    pub backup: WalPosition,
}

#[derive(Debug, Clone, PartialEq)]
pub struct CompareRequest {
    pub node: NodeId,
    /// As the caller has found it on its disk.
    pub progress: LogProgress,
    /// Unsettled attempts that the caller has as their primary, without segments.
    pub attempts: Vec<Settlement>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompareResponse {
    pub node: NodeId,
    /// The node has seen the caller further ahead.
    pub has_lost_writes: bool,
    /// Number of the caller's attempts that it did not name, and that the node has adopted. `None` if it cannot adopt
    /// them now.
    pub adopted: Option<u64>,
}

/// Answers that a backup has given before its comparison with a primary lack the rows that the primary has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Comparison {
    pub backup: NodeId,
    /// Time since the backup has adopted these rows; zero if it has not yet.
    pub age: Duration,
}

impl LogProgress {
    /// The later position of each log.
    #[must_use]
    pub fn furthest(self, other: Self) -> Self {
        Self { main: self.main.max(other.main), backup: self.backup.max(other.backup) }
    }
}

// === conversions ===

impl From<LogProgress> for wire::ingest::LogProgress {
    fn from(progress: LogProgress) -> Self {
        Self { main: progress.main.0, backup: progress.backup.0 }
    }
}

impl TryFrom<wire::ingest::LogProgress> for LogProgress {
    type Error = InvalidMessage;

    fn try_from(progress: wire::ingest::LogProgress) -> Result<Self, InvalidMessage> {
        Ok(Self { main: WalPosition(progress.main), backup: WalPosition(progress.backup) })
    }
}

pub(super) fn to_progress_list(nodes: BTreeMap<NodeId, LogProgress>) -> Vec<wire::ingest::NodeProgress> {
    let mut list = Vec::with_capacity(nodes.len());
    for (node, progress) in nodes {
        list.push(wire::ingest::NodeProgress {
            node_id: to_id(node.as_u128()),
            progress: Some(progress.into()),
        });
    }
    list
}

pub(super) fn progress_by_node(
    list: Vec<wire::ingest::NodeProgress>,
) -> Result<BTreeMap<NodeId, LogProgress>, InvalidMessage> {
    let mut nodes = BTreeMap::new();
    for entry in list {
        nodes.insert(node_id("node_id", &entry.node_id)?, required("progress", entry.progress)?);
    }
    Ok(nodes)
}

impl From<CompareRequest> for wire::ingest::CompareRequest {
    fn from(request: CompareRequest) -> Self {
        Self {
            node_id: to_id(request.node.as_u128()),
            progress: Some(request.progress.into()),
            attempts: to_list(request.attempts),
        }
    }
}

impl TryFrom<wire::ingest::CompareRequest> for CompareRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::CompareRequest) -> Result<Self, InvalidMessage> {
        Ok(Self {
            node: node_id("node_id", &request.node_id)?,
            progress: required("progress", request.progress)?,
            attempts: list("attempts", request.attempts)?,
        })
    }
}

impl From<CompareResponse> for wire::ingest::CompareResponse {
    fn from(CompareResponse { node, has_lost_writes, adopted }: CompareResponse) -> Self {
        Self { node_id: to_id(node.as_u128()), has_lost_writes, adopted }
    }
}

impl TryFrom<wire::ingest::CompareResponse> for CompareResponse {
    type Error = InvalidMessage;

    fn try_from(response: wire::ingest::CompareResponse) -> Result<Self, InvalidMessage> {
        let node = node_id("node_id", &response.node_id)?;
        Ok(Self { node, has_lost_writes: response.has_lost_writes, adopted: response.adopted })
    }
}

impl From<Comparison> for wire::ingest::Comparison {
    fn from(comparison: Comparison) -> Self {
        Self { backup_id: to_id(comparison.backup.as_u128()), age_ns: to_nanos(comparison.age) }
    }
}

impl TryFrom<wire::ingest::Comparison> for Comparison {
    type Error = InvalidMessage;

    fn try_from(comparison: wire::ingest::Comparison) -> Result<Self, InvalidMessage> {
        Ok(Self {
            backup: node_id("backup_id", &comparison.backup_id)?,
            age: Duration::from_nanos(comparison.age_ns),
        })
    }
}
