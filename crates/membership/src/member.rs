//! Services of the cluster and the processes that run them.

use std::sync::Arc;

use larch_types::{Address, Monotonic, NodeId, Timestamp};

/// Kind of service that a member offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ServiceKind {
    /// Stores recent rows and answers queries about them.
    Ingester,
    /// Query frontend: answers queries and hands out parts of them to queriers.
    WorkQueue,
    /// Index gateway: finds the chunks of stored segments that a query needs.
    Planner,
    /// Accepts pushes. Distributors share the ingestion rate limit of each tenant.
    Distributor,
    /// Runs parts of queries.
    Querier,
    Compactor,
    Ruler,
}

impl ServiceKind {
    pub const ALL: [Self; 7] = [
        Self::Ingester,
        Self::WorkQueue,
        Self::Planner,
        Self::Distributor,
        Self::Querier,
        Self::Compactor,
        Self::Ruler,
    ];

    /// Name of the role that runs this service, as in `-target`.
    pub const fn role(self) -> &'static str {
        match self {
            Self::Ingester => "ingester",
            Self::WorkQueue => "query-frontend",
            Self::Planner => "index-gateway",
            Self::Distributor => "distributor",
            Self::Querier => "querier",
            Self::Compactor => "compactor",
            Self::Ruler => "ruler",
        }
    }
}

/// Which requests a service takes right now, as gossip tells. The state goes back and forth, and ends with the process.
///
/// It says nothing about whether an ingester holds rows. The roster tells that, in `larch_ring::RosterState`.
///
/// The order is that of preference, if two processes claim the same node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberState {
    /// Accepts all requests.
    Active,
    /// Its disk hangs, so it takes no new rows.
    Stalled,
    /// Finishes its work and takes no new one.
    Leaving,
    /// Starts. It answers reads, but takes no new rows yet.
    Joining,
    /// Has not been heard of for the heartbeat timeout.
    Unhealthy,
}

impl MemberState {
    const ALL: [Self; 5] = [Self::Active, Self::Stalled, Self::Leaving, Self::Joining, Self::Unhealthy];

    /// Name on the ring pages, as in Loki.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Active => "ACTIVE",
            Self::Stalled => "STALLED",
            Self::Leaving => "LEAVING",
            Self::Joining => "JOINING",
            Self::Unhealthy => "UNHEALTHY",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.name() == name)
    }
}

/// Properties of a process that do not change while it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProcessInfo {
    /// Name for people, usually the host name.
    pub name: String,
    /// Where other processes reach its HTTP port. `None` if it runs alone.
    pub http: Option<Address>,
    pub zone: String,
    /// Version of Larch.
    pub version: String,
    pub started: Timestamp,
    /// Location of its object store, such as `s3://minio:9000/logs`. Empty if it is in memory.
    pub store: String,
}

/// The latest sign of life of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Heartbeat {
    pub at: Monotonic,
    /// The load of the process: its memory in MB.
    pub load: u64,
}

/// A service within a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub kind: ServiceKind,
    pub node: NodeId,
    /// Where other processes reach its gRPC port.
    pub address: Address,
    pub state: MemberState,
    pub process: Arc<ProcessInfo>,
}
