//! Reports on pushed and scanned bytes. Those for operators are outside `/larch/api`, so that a proxy for tenants does not
//! pass them on.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::parameter::{Count, Parameter, count, text};
use crate::route::{AccessRole, JsonRoute, Need, PAGE, Route, json_route};

/// Queries in a report. A day keeps 100 of each tenant.
pub const COSTLIEST: Count = Count { default: 20, min: 1, max: 100 };

const FROM: Parameter = text("from", "The first day, in UTC. The default is the first of the month of `to`.")
    .example("2026-11-01");
const TO: Parameter =
    text("to", "The last day. The default is today. A report has at most 400 days.").example("2026-11-30");
const BY: Parameter = text("by", "The columns of `rows`, with commas: `day`, `tenant`, `service`, `key`, `label`. `label` excludes `service` and `key`.").example("day");
const LIMIT: Parameter = count("limit", COSTLIEST, "The number of queries.");
const ONE_TENANT: Parameter = text("tenant", "Only this tenant.");

const OF_TENANT: Route = Route { need: Need::Tenant(AccessRole::Read), ..PAGE };

pub static USAGE: JsonRoute<UsageReport<UsageSums>> = json_route!(Route {
    name: "usage",
    description: "Sums the bytes that the tenant has pushed and scanned. It refuses grants with selectors.",
    path: "/larch/api/v1/usage",
    parameters: &[FROM, TO, BY],
    ..OF_TENANT
});

pub static USAGE_QUERIES: JsonRoute<UsageReport<CostlyQueries>> = json_route!(Route {
    name: "usage_queries",
    description: "Lists the tenant's costliest queries. It refuses grants with selectors.",
    path: "/larch/api/v1/usage/queries",
    parameters: &[FROM, TO, LIMIT],
    ..OF_TENANT
});

pub static CLUSTER_USAGE: JsonRoute<UsageReport<UsageSums>> = json_route!(Route {
    name: "cluster_usage",
    description: "Sums the bytes of all tenants.",
    path: "/cluster/usage",
    need: Need::Cluster(AccessRole::Monitor),
    parameters: &[FROM, TO, BY, ONE_TENANT],
    ..PAGE
});

pub static CLUSTER_USAGE_QUERIES: JsonRoute<UsageReport<CostlyQueries>> = json_route!(Route {
    name: "cluster_usage_queries",
    description: "Lists the costliest queries of all tenants.",
    path: "/cluster/usage/queries",
    parameters: &[FROM, TO, LIMIT, ONE_TENANT],
    ..PAGE
});

pub(crate) static ROUTES: &[&Route] =
    &[&USAGE.route, &USAGE_QUERIES.route, &CLUSTER_USAGE.route, &CLUSTER_USAGE_QUERIES.route];

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "{T}Report"))]
pub struct UsageReport<T> {
    pub from: String,
    pub to: String,
    #[serde(flatten)]
    pub report: T,
    /// Why counts are missing: an object is damaged, days have expired, or a day had too many tenants.
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct UsageSums {
    pub total: UsageFigures,
    /// Sorted by their columns. Those without usage are left out.
    pub rows: Vec<UsageRow>,
}

/// The chosen columns, and their figures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct UsageRow {
    #[serde(flatten)]
    pub group: UsageGroup,
    #[serde(flatten)]
    pub figures: UsageFigures,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct UsageGroup {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub day: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenant: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct UsageFigures {
    pub pushed_bytes: u64,
    pub pushed_lines: u64,
    pub dropped_bytes: u64,
    pub dropped_lines: u64,
    pub stored_bytes: u64,
    pub stored_lines: u64,
    pub scanned_bytes: u64,
    pub queries: u64,
    /// By reason.
    pub dropped: BTreeMap<String, DroppedUsage>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DroppedUsage {
    pub bytes: u64,
    pub lines: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CostlyQueries {
    pub queries: Vec<CostlyQuery>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CostlyQuery {
    pub tenant: String,
    pub query: String,
    pub key: String,
    pub runs: u64,
    pub scanned_bytes: u64,
    pub seconds: f64,
}
