//! The APIs of tenants, by the role that serves them.
//!
//! Operational paths such as `/flush`, `/ring` and `/log_level` are not listed: they are about one process, and a
//! request for one must not reach another.

use larch_membership::ServiceKind;

/// Paths that one role serves.
pub(crate) struct RoleRoutes {
    pub(crate) service: ServiceKind,
    pub(crate) paths: &'static [&'static str],
    /// Whether requests only read, so that they can be sent again after a failure.
    pub(crate) only_reads: bool,
}

/// The only gRPC method that is forwarded. Both ports serve it.
pub const OTLP_GRPC: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

pub(crate) const ROUTES: [RoleRoutes; 5] = [
    RoleRoutes {
        service: ServiceKind::Distributor,
        paths: &[
            "/loki/api/v1/push",
            "/api/prom/push",
            "/otlp/v1/logs",
            OTLP_GRPC,
            "/larch/api/v1/import",
            "/larch/api/v1/lines",
            "/api/events/raw",
            "/ingest/clef",
            "/elasticsearch/_bulk",
            "/elasticsearch/{index}/_bulk",
            "/elasticsearch/{index}/{type}",
            "/elasticsearch/{index}/{type}/{id}",
        ],
        only_reads: false,
    },
    RoleRoutes {
        service: ServiceKind::WorkQueue,
        paths: &[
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
            "/larch/api/v1/fields",
            "/larch/api/v1/rows",
            "/larch/api/v1/context",
            "/larch/api/v1/sql",
            "/api/prom/query",
            "/api/prom/label",
            "/api/prom/label/{name}/values",
            "/api/prom/series",
        ],
        only_reads: true,
    },
    // Queriers serve tails themselves, so a query-frontend forwards them too.
    RoleRoutes {
        service: ServiceKind::Querier,
        paths: &["/loki/api/v1/tail", "/api/prom/tail"],
        only_reads: true,
    },
    RoleRoutes {
        service: ServiceKind::Ruler,
        paths: &[
            "/loki/api/v1/rules",
            "/loki/api/v1/rules/{namespace}",
            "/loki/api/v1/rules/{namespace}/{group}",
            "/api/prom/rules",
            "/api/prom/rules/{namespace}",
            "/api/prom/rules/{namespace}/{group}",
            "/prometheus/api/v1/rules",
            "/prometheus/api/v1/alerts",
        ],
        only_reads: false,
    },
    RoleRoutes { service: ServiceKind::Compactor, paths: &["/loki/api/v1/delete"], only_reads: false },
];
