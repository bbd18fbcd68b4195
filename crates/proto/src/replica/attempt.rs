//! Attempts, and the messages that end them.

use bytes::Bytes;
use larch_types::{NodeId, TenantId};

use super::attempt_set::{AttemptId, AttemptSet};
use crate::check::{list, missing, node_id, node_ids, required, tenant, to_id, to_list, to_node_ids};
use crate::{AppendResponse, InvalidMessage, SegmentEntry, wire};

/// Maximum number of replicas, above any sensible replication factor.
const MAX_REPLICAS: usize = 16;

/// Streams of a push, sent once to one set of replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    pub id: AttemptId,
    pub primary: NodeId,
    pub backups: Vec<NodeId>,
    /// Number of primaries that share the streams of the tenant.
    pub primaries: u32,
    /// The result of [`pack_rows`](crate::pack_rows). Backups never unpack it.
    pub rows: Bytes,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicateResponse {
    /// The response of a backup has no outcomes.
    Stored(AppendResponse),
    /// The attempt is refused, because these replicas are fenced.
    Fenced(Vec<NodeId>),
}

/// Attempts that need no backup any more.
#[derive(Debug, Clone, PartialEq)]
pub struct Settlement {
    pub tenant: TenantId,
    pub attempts: AttemptSet,
    /// The segments that have their rows. Empty if the attempts were never acknowledged.
    pub segments: Vec<SegmentEntry>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct SettleRequest {
    pub settlements: Vec<Settlement>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdoptRequest {
    /// Primaries that do not answer the caller.
    pub missing: Vec<NodeId>,
}

/// Names the node that did the work, because an address can change its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receipt {
    pub node: NodeId,
}

impl Attempt {
    /// The primary, then the backups.
    pub fn replicas(&self) -> impl Iterator<Item = NodeId> {
        std::iter::once(self.primary).chain(self.backups.iter().copied())
    }
}

// === conversions ===

impl From<Attempt> for wire::ingest::Attempt {
    fn from(attempt: Attempt) -> Self {
        let node_ids = attempt.replicas().map(|node| to_id(node.as_u128())).collect();
        let replicas = Some(wire::ingest::ReplicaSet { node_ids });
        let AttemptId { sequence, number } = attempt.id;
        Self { sequence, number, replicas, primaries: attempt.primaries, rows: attempt.rows }
    }
}

impl TryFrom<wire::ingest::Attempt> for Attempt {
    type Error = InvalidMessage;

    fn try_from(attempt: wire::ingest::Attempt) -> Result<Self, InvalidMessage> {
        let ids = attempt.replicas.ok_or_else(|| missing("replicas"))?.node_ids;
        if ids.is_empty() || ids.len() > MAX_REPLICAS {
            let reason = format!("{} nodes, expected 1 to {MAX_REPLICAS}", ids.len());
            return Err(InvalidMessage::new("replicas.node_ids", reason));
        }
        let mut nodes = node_ids("replicas.node_ids", &ids)?;
        let primary = nodes.remove(0);
        let id = AttemptId { sequence: attempt.sequence, number: attempt.number };
        Ok(Self { id, primary, backups: nodes, primaries: attempt.primaries, rows: attempt.rows })
    }
}

impl From<ReplicateResponse> for wire::ingest::ReplicateResponse {
    fn from(response: ReplicateResponse) -> Self {
        match response {
            ReplicateResponse::Stored(response) => {
                Self { response: Some(response.into()), fenced: Vec::new() }
            }
            ReplicateResponse::Fenced(nodes) => Self { response: None, fenced: to_node_ids(&nodes) },
        }
    }
}

impl TryFrom<wire::ingest::ReplicateResponse> for ReplicateResponse {
    type Error = InvalidMessage;

    fn try_from(response: wire::ingest::ReplicateResponse) -> Result<Self, InvalidMessage> {
        if response.fenced.is_empty() {
            return required("response", response.response).map(Self::Stored);
        }
        node_ids("fenced", &response.fenced).map(Self::Fenced)
    }
}

impl From<Settlement> for wire::ingest::Settlement {
    fn from(settlement: Settlement) -> Self {
        let Settlement { tenant, attempts, segments } = settlement;
        Self { tenant: tenant.to_string(), attempts: attempts.into_wire(), segments: to_list(segments) }
    }
}

impl TryFrom<wire::ingest::Settlement> for Settlement {
    type Error = InvalidMessage;

    fn try_from(settlement: wire::ingest::Settlement) -> Result<Self, InvalidMessage> {
        Ok(Self {
            tenant: tenant("tenant", &settlement.tenant)?,
            attempts: AttemptSet::from_wire(&settlement.attempts)?,
            segments: list("segments", settlement.segments)?,
        })
    }
}

impl From<SettleRequest> for wire::ingest::SettleRequest {
    fn from(request: SettleRequest) -> Self {
        Self { settlements: to_list(request.settlements) }
    }
}

impl TryFrom<wire::ingest::SettleRequest> for SettleRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::SettleRequest) -> Result<Self, InvalidMessage> {
        Ok(Self { settlements: list("settlements", request.settlements)? })
    }
}

impl From<AdoptRequest> for wire::ingest::AdoptRequest {
    fn from(request: AdoptRequest) -> Self {
        Self { missing: to_node_ids(&request.missing) }
    }
}

impl TryFrom<wire::ingest::AdoptRequest> for AdoptRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::AdoptRequest) -> Result<Self, InvalidMessage> {
        Ok(Self { missing: node_ids("missing", &request.missing)? })
    }
}

impl From<Receipt> for wire::ingest::Receipt {
    fn from(receipt: Receipt) -> Self {
        Self { node_id: to_id(receipt.node.as_u128()) }
    }
}

impl TryFrom<wire::ingest::Receipt> for Receipt {
    type Error = InvalidMessage;

    fn try_from(receipt: wire::ingest::Receipt) -> Result<Self, InvalidMessage> {
        Ok(Self { node: node_id("node_id", &receipt.node_id)? })
    }
}
