//! The processes of the cluster, its rings, and the activity of a tenant.

use http::Method;
use serde::{Deserialize, Serialize};

use crate::content::{CONFLICT, Content, OK_TEXT, REDIRECT};
use crate::parameter::{boolean, text};
use crate::route::{AccessRole, Effect, JsonRoute, Need, PAGE, POST, Route, json_route};

const MONITOR: Route = Route { need: Need::Cluster(AccessRole::Monitor), ..PAGE };
/// A page that says in words why it has no members.
const MEMBERS: Route = Route { replies: &[OK_TEXT, REDIRECT], ..MONITOR };

pub static CLUSTER: JsonRoute<ClusterState> = json_route!(Route {
    name: "cluster",
    description: "Describes all processes. It waits four seconds at most for their answers.",
    path: "/larch/api/v1/cluster",
    ..MONITOR
});

pub static TENANT: JsonRoute<TenantState> = json_route!(Route {
    name: "tenant",
    description: "Shows the current activity of the tenant beside its limits.",
    path: "/larch/api/v1/tenant",
    need: Need::WholeTenant(AccessRole::Read),
    ..PAGE
});

pub static RING: JsonRoute<RingPage> = json_route!(Route {
    name: "ring",
    description: "Lists the ingesters with their tokens and shares. All rings send browsers to the web \
        interface.",
    path: "/ring",
    aliases: &["/pattern/ring"],
    ..MEMBERS
});

pub static DISTRIBUTOR_RING: JsonRoute<RingPage> = json_route!(Route {
    name: "distributor_ring",
    description: "Lists the distributors that share global rate limits.",
    path: "/distributor/ring",
    ..MEMBERS
});

pub static SCHEDULER_RING: JsonRoute<RingPage> = json_route!(Route {
    name: "scheduler_ring",
    description: "Lists the query-frontends.",
    path: "/scheduler/ring",
    ..MEMBERS
});

pub static INDEX_GATEWAY_RING: JsonRoute<RingPage> = json_route!(Route {
    name: "index_gateway_ring",
    description: "Lists the index gateways.",
    path: "/indexgateway/ring",
    ..MEMBERS
});

pub static COMPACTOR_RING: JsonRoute<RingPage> = json_route!(Route {
    name: "compactor_ring",
    description: "Lists the compactors.",
    path: "/compactor/ring",
    ..MEMBERS
});

pub static RULER_RING: JsonRoute<RingPage> = json_route!(Route {
    name: "ruler_ring",
    description: "Lists the rulers.",
    path: "/ruler/ring",
    ..MEMBERS
});

const FORGET: Route = Route {
    methods: POST,
    effect: Effect::Operation,
    parameters: &[
        text("forget", "The id of the member. An unknown one is no error."),
        boolean("accept_loss", "Forgets an ingester even if some rows have no other copy."),
    ],
    body: &[Content::Form],
    status: 302,
    replies: &[REDIRECT, CONFLICT],
    ..PAGE
};

pub static FORGET_INGESTER: Route = Route {
    name: "forget_ingester",
    description: "Declares an ingester lost. As in Loki, success is a redirect to the ring.",
    path: RING.route.path,
    aliases: RING.route.aliases,
    ..FORGET
};

pub static FORGET_MEMBER: Route = Route {
    name: "forget_member",
    description: "Makes gossip forget a member.",
    path: DISTRIBUTOR_RING.route.path,
    aliases: &[
        SCHEDULER_RING.route.path,
        INDEX_GATEWAY_RING.route.path,
        COMPACTOR_RING.route.path,
        RULER_RING.route.path,
    ],
    ..FORGET
};

pub static MEMBERLIST: JsonRoute<RingPage> = json_route!(Route {
    name: "memberlist",
    description: "Lists all members that gossip knows.",
    path: "/memberlist",
    methods: &[Method::GET, Method::POST, Method::PUT, Method::DELETE, Method::PATCH, Method::OPTIONS],
    ..MEMBERS
});

pub(crate) static ROUTES: &[&Route] = &[
    &CLUSTER.route,
    &TENANT.route,
    &RING.route,
    &DISTRIBUTOR_RING.route,
    &SCHEDULER_RING.route,
    &INDEX_GATEWAY_RING.route,
    &COMPACTOR_RING.route,
    &RULER_RING.route,
    &FORGET_INGESTER,
    &FORGET_MEMBER,
    &MEMBERLIST.route,
];

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ClusterState {
    /// RFC 3339, like all times here.
    pub now: String,
    pub clustered: bool,
    pub replication_factor: u64,
    /// The reasons why no ingester may be stopped.
    pub stop_blockers: Vec<String>,
    pub members: Vec<ProcessState>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ProcessState {
    pub name: String,
    pub address: String,
    pub zone: String,
    pub version: String,
    pub started: Option<String>,
    pub memory_mb: Option<u64>,
    pub roles: Vec<&'static str>,
    pub state: &'static str,
    /// Why it did not answer.
    pub error: Option<String>,
    /// Of an ingester.
    pub ring: Option<RingShare>,
    /// Of an ingester.
    pub uploads: Option<UploadState>,
    /// Of a compactor.
    pub merges: Option<MergeState>,
    pub stop: StopAdvice,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RingShare {
    pub id: String,
    /// Its part of the streams, from 0 to 1.
    pub share: f64,
}

/// Segment files that wait for their upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct UploadState {
    pub waiting: u64,
    pub waiting_bytes: u64,
    pub oldest_seconds: u64,
    pub failing: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MergeState {
    pub running: u64,
    pub waiting_tenants: u64,
    pub last_round: Option<FinishedRound>,
    /// The last 20.
    pub failures: Vec<FailedMerge>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FinishedRound {
    pub started: String,
    pub finished: String,
    pub tenants: u64,
    pub failures: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FailedMerge {
    pub time: String,
    pub place: String,
    pub error: String,
}

/// Whether the process may be stopped now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct StopAdvice {
    pub allowed: bool,
    pub reason: String,
}

/// A limit of null means none. Limits are shown regardless of `tenant_limits_allow_publish`.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TenantState {
    pub tenant: String,
    pub ingestion: TenantIngestion,
    pub streams: TenantStreams,
    pub rule_groups: TenantRuleGroups,
    pub retention: TenantRetention,
    /// The latest comes first.
    pub refusals: Vec<TenantRefusal>,
    /// Processes that did not answer, so that the numbers are too low.
    pub warnings: Vec<String>,
}

/// In the last minute, without imports.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TenantIngestion {
    pub bytes_per_second: f64,
    pub lines_per_second: f64,
    pub limit_bytes_per_second: f64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TenantStreams {
    pub active: u64,
    pub limit: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TenantRuleGroups {
    pub count: usize,
    pub limit: Option<u64>,
    /// Whether rulers write the history of alerts.
    pub alert_history: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TenantRetention {
    pub seconds: Option<u64>,
    /// The number of rules that give streams their own period.
    pub stream_rules: usize,
}

/// Counted since each distributor started. An unreadable push is one line with the reason `invalid_push`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TenantRefusal {
    pub reason: String,
    pub lines: u64,
    pub bytes: u64,
    pub last_time: String,
    pub last_error: String,
}

/// It has Loki's members, and some more.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RingPage {
    /// Only for ingesters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replication_factor: Option<u64>,
    /// The reasons why no zone may be stopped. Only for the ingesters of a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_blockers: Option<Vec<String>>,
    #[serde(rename = "shards")]
    pub members: Vec<RingMember>,
    pub now: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RingMember {
    pub id: String,
    pub state: String,
    pub address: String,
    /// The last heartbeat, as Go formats a time.
    pub timestamp: String,
    pub registered_timestamp: String,
    pub read_only: bool,
    pub read_only_updated_timestamp: String,
    pub zone: String,
    // Loki sends null unless it is asked for them.
    #[cfg_attr(test, schemars(with = "Vec<u32>"))]
    pub tokens: Option<Vec<u32>>,
    pub name: String,
    pub role: String,
    pub version: String,
    pub memory_mb: Option<u64>,
    /// An ingester's part of the streams, from 0 to 1.
    pub share: Option<f64>,
}
