//! Requests to an ingester that do not belong to a tenant.

use std::time::Duration;

use larch_types::{NodeId, TenantId};

use crate::check::{list, node_id, tenant, to_id, to_list, to_nanos};
use crate::{InvalidMessage, Selector, wire};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlushRequest {
    /// Tenant to flush. `None` flushes all tenants.
    pub tenant: Option<TenantId>,
    /// Selects streams of that tenant. Empty selects all of them.
    pub any_of: Vec<Selector>,
    /// Whether to respond only after the segments were announced in the catalog.
    pub wait_for_upload: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateRequest;

/// The age of the data on an ingester's disks. A delete request is processed only when no disk can have its rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateResponse {
    pub node: NodeId,
    /// The disks of the node have no rows or labels that it received longer ago than this. `None` if it does not know yet.
    pub disk_age: Option<Duration>,
}

// === conversions ===

impl From<FlushRequest> for wire::ingest::FlushRequest {
    fn from(request: FlushRequest) -> Self {
        Self {
            tenant: request.tenant.map(|tenant| tenant.as_str().to_owned()).unwrap_or_default(),
            any_of: to_list(request.any_of),
            wait_for_upload: request.wait_for_upload,
        }
    }
}

impl TryFrom<wire::ingest::FlushRequest> for FlushRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::FlushRequest) -> Result<Self, InvalidMessage> {
        let tenant = match request.tenant.as_str() {
            "" if !request.any_of.is_empty() => {
                return Err(InvalidMessage::new("tenant", "missing, but streams are selected"));
            }
            "" => None,
            text => Some(tenant("tenant", text)?),
        };
        let any_of = list("any_of", request.any_of)?;
        Ok(Self { tenant, any_of, wait_for_upload: request.wait_for_upload })
    }
}

impl From<StateRequest> for wire::ingest::StateRequest {
    fn from(_: StateRequest) -> Self {
        Self {}
    }
}

impl From<wire::ingest::StateRequest> for StateRequest {
    fn from(_: wire::ingest::StateRequest) -> Self {
        Self
    }
}

impl From<StateResponse> for wire::ingest::StateResponse {
    fn from(state: StateResponse) -> Self {
        Self { node_id: to_id(state.node.as_u128()), disk_age_ns: state.disk_age.map(to_nanos) }
    }
}

impl TryFrom<wire::ingest::StateResponse> for StateResponse {
    type Error = InvalidMessage;

    fn try_from(state: wire::ingest::StateResponse) -> Result<Self, InvalidMessage> {
        let disk_age = state.disk_age_ns.map(Duration::from_nanos);
        Ok(Self { node: node_id("node_id", &state.node_id)?, disk_age })
    }
}
