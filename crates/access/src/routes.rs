//! The role that each route needs. A process does not start with a route that is missing here.

use http::Method;

use crate::grant::AccessRole::{self, Admin, Delete, Monitor, Read, Rules, Write};

/// The condition for calling a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    Nothing,
    /// Any valid credential.
    Credential,
    /// The role for each tenant of the request. The handler applies the selectors.
    Tenant(AccessRole),
    /// Like `Tenant`, but without selectors.
    WholeTenant(AccessRole),
    Cluster(AccessRole),
}

/// The effect of a call. It decides how the call is audited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Read,
    Push,
    Change,
    /// A change of the process itself. It is restricted even while access control is off.
    Operation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Requirement {
    pub(crate) need: Need,
    pub(crate) effect: Effect,
}

/// `route` is the pattern under which a handler is registered. `None` if it is unknown.
pub(crate) fn requirement(route: &str, method: &Method) -> Option<Requirement> {
    let reads = method == Method::GET;
    let read_or = |effect| if reads { Effect::Read } else { effect };
    let (need, effect) = match route {
        _ if PUSH_ROUTES.contains(&route) || GRPC_ROUTES.contains(&route) => {
            (Need::Tenant(Write), Effect::Push)
        }
        "/larch/api/v1/import" => (Need::WholeTenant(Write), read_or(Effect::Push)),
        _ if READ_ROUTES.contains(&route) => (Need::Tenant(Read), Effect::Read),
        // Alerts show the results of queries over all streams.
        _ if RULE_ROUTES.contains(&route) => (Need::WholeTenant(Rules), read_or(Effect::Change)),
        "/loki/api/v1/delete" => (Need::WholeTenant(Delete), read_or(Effect::Change)),

        "/ready" | "/login" | "/login/callback" | "/logout" => (Need::Nothing, Effect::Read),
        // The health checks of Seq have no credential, and those of Elasticsearch have that of their shipper.
        "/health" | "/api/events" => (Need::Nothing, Effect::Read),
        _ if ELASTICSEARCH_ROUTES.contains(&route) => (Need::Credential, Effect::Read),
        "/ui" | "/ui/" | "/ui/{name}" => (Need::Nothing, Effect::Read),
        "/larch/api/v1/login" if reads => (Need::Nothing, Effect::Read),
        "/larch/api/v1/login" | "/larch/api/v1/tenants" => (Need::Credential, Effect::Read),
        "/larch/api/v1/tenant" => (Need::WholeTenant(Read), Effect::Read),
        "/larch/api/v1/cluster" => (Need::Cluster(Monitor), Effect::Read),
        // Grafana asks for the version with the credential of its data source.
        "/" | "/larch/api/v1/whoami" | "/loki/api/v1/status/buildinfo" => (Need::Credential, Effect::Read),

        "/metrics" | "/services" | "/memberlist" | "/cluster/usage" | "/compactor/status" => {
            (Need::Cluster(Monitor), Effect::Read)
        }
        // The chart's hook calls this from another pod. It stops nothing and loses no row.
        "/ingester/prepare_shutdown" if method == Method::POST => (Need::Cluster(Admin), Effect::Change),
        _ if STATE_ROUTES.contains(&route) && reads => (Need::Cluster(Monitor), Effect::Read),
        _ if STATE_ROUTES.contains(&route) => (Need::Cluster(Admin), Effect::Operation),
        "/config" | "/cluster/usage/queries" => (Need::Cluster(Admin), Effect::Read),
        "/larch/api/v1/keys" | "/larch/api/v1/keys/{id}" => (Need::Cluster(Admin), read_or(Effect::Change)),
        // As in Loki, GET has an effect too.
        "/flush" | "/flush/all" | "/flush/tenant" | "/ingester/prepare_partition_downscale" => {
            (Need::Cluster(Admin), Effect::Change)
        }
        "/ingester/shutdown" => (Need::Cluster(Admin), Effect::Operation),
        _ => return None,
    };
    Some(Requirement { need, effect })
}

/// Whether a route that needs the role `read` can scan rows, and so stops at a daily budget.
pub(crate) fn scans(route: &str) -> bool {
    !matches!(
        route,
        "/loki/api/v1/format_query"
            | "/loki/api/v1/drilldown-limits"
            | "/config/tenant/v1/limits"
            | "/larch/api/v1/usage"
            | "/larch/api/v1/usage/queries"
    )
}

const PUSH_ROUTES: &[&str] = &[
    "/loki/api/v1/push",
    "/api/prom/push",
    "/otlp/v1/logs",
    "/larch/api/v1/lines",
    "/api/events/raw",
    "/ingest/clef",
    "/elasticsearch/_bulk",
    "/elasticsearch/{index}/_bulk",
    "/elasticsearch/{index}/{type}",
    "/elasticsearch/{index}/{type}/{id}",
];

/// Their answers are constant, whatever the method.
const ELASTICSEARCH_ROUTES: &[&str] = &[
    "/elasticsearch",
    "/elasticsearch/",
    "/elasticsearch/_cat/health",
    "/elasticsearch/_cluster/health",
    "/elasticsearch/_component_template/{name}",
    "/elasticsearch/_data_stream/{name}",
    "/elasticsearch/_index_template/{name}",
    "/elasticsearch/_license",
    "/elasticsearch/_refresh",
    "/elasticsearch/_template/{name}",
    "/elasticsearch/_xpack",
    "/elasticsearch/{index}",
    "/elasticsearch/{index}/_refresh",
];

/// The gRPC methods for clients. All of them push.
pub(crate) const GRPC_ROUTES: [&str; 2] =
    ["/logproto.Pusher/Push", "/opentelemetry.proto.collector.logs.v1.LogsService/Export"];

const READ_ROUTES: [&str; 29] = [
    "/loki/api/v1/query_range",
    "/loki/api/v1/query",
    "/loki/api/v1/labels",
    "/loki/api/v1/label",
    "/loki/api/v1/label/{name}/values",
    "/loki/api/v1/series",
    "/loki/api/v1/index/stats",
    "/loki/api/v1/index/volume",
    "/loki/api/v1/index/volume_range",
    "/loki/api/v1/index/shards",
    "/loki/api/v1/patterns",
    "/loki/api/v1/detected_labels",
    "/loki/api/v1/detected_fields",
    "/loki/api/v1/detected_field/{name}/values",
    "/loki/api/v1/format_query",
    "/loki/api/v1/drilldown-limits",
    "/loki/api/v1/tail",
    "/larch/api/v1/fields",
    "/larch/api/v1/rows",
    "/larch/api/v1/context",
    "/larch/api/v1/sql",
    "/larch/api/v1/usage",
    "/larch/api/v1/usage/queries",
    "/api/prom/query",
    "/api/prom/label",
    "/api/prom/label/{name}/values",
    "/api/prom/series",
    "/api/prom/tail",
    "/config/tenant/v1/limits",
];

const RULE_ROUTES: [&str; 8] = [
    "/loki/api/v1/rules",
    "/loki/api/v1/rules/{namespace}",
    "/loki/api/v1/rules/{namespace}/{group}",
    "/api/prom/rules",
    "/api/prom/rules/{namespace}",
    "/api/prom/rules/{namespace}/{group}",
    "/prometheus/api/v1/rules",
    "/prometheus/api/v1/alerts",
];

/// GET shows a state of the process or the cluster, and other methods change it.
const STATE_ROUTES: &[&str] = &[
    "/log_level",
    "/ingester/prepare_shutdown",
    "/ring",
    "/distributor/ring",
    "/pattern/ring",
    "/scheduler/ring",
    "/indexgateway/ring",
    "/compactor/ring",
    "/ruler/ring",
];
