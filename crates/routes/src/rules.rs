//! Alerting and recording rules: in Loki's form under two prefixes, and their states in Prometheus' form.

use serde::{Deserialize, Serialize};

use crate::content::{ANY_ERROR, NOT_FOUND, OBJECT, Reply, YAML, json_of, reply};
use crate::parameter::{Parameter, choice, segment, text};
use crate::route::{
    AccessRole, DELETE, Effect, JsonRoute, Need, PAGE, POST, Route, Served, Service, json_route,
};
use crate::scalars::{LabelSet, Seconds};

const NAMESPACE: Parameter = segment("namespace", "The name of a namespace.").example("shop");
const GROUP: Parameter = segment("group", "The name of a group.");
const LABELS: Parameter =
    text("labels", "Selects groups by the labels of their rules, with commas.").example("team:shop");
const REFUSED: Reply = reply(ANY_ERROR, json_of!(PrometheusAnswer<()>));

/// Alerts show the results of queries over all streams. Without `ruler.enable_api`, the routes are not found.
const READ: Route = Route {
    served: Served::By(Service::Ruler),
    need: Need::WholeTenant(AccessRole::Rules),
    replies: &[reply(200, YAML), NOT_FOUND, REFUSED],
    ..PAGE
};
const CHANGE: Route = Route { effect: Effect::Change, status: 202, replies: &[NOT_FOUND, REFUSED], ..READ };

pub static LIST_RULES: Route = Route {
    name: "list_rules",
    description: "Returns all rule groups by namespace, or 404 if there are none.",
    path: "/loki/api/v1/rules",
    aliases: &["/api/prom/rules"],
    parameters: &[LABELS],
    ..READ
};

pub static LIST_NAMESPACE: Route = Route {
    name: "list_namespace",
    description: "Returns the groups of a namespace.",
    path: "/loki/api/v1/rules/{namespace}",
    aliases: &["/api/prom/rules/{namespace}"],
    parameters: &[NAMESPACE, LABELS],
    ..READ
};

pub static SET_GROUP: JsonRoute<PrometheusAnswer<()>> = json_route!(Route {
    name: "set_group",
    description: "Creates or replaces a group of rules.",
    path: LIST_NAMESPACE.path,
    aliases: LIST_NAMESPACE.aliases,
    methods: POST,
    parameters: &[NAMESPACE],
    body: &[YAML, OBJECT],
    ..CHANGE
});

pub static DELETE_NAMESPACE: JsonRoute<PrometheusAnswer<()>> = json_route!(Route {
    name: "delete_namespace",
    description: "Deletes all groups of a namespace.",
    path: LIST_NAMESPACE.path,
    aliases: LIST_NAMESPACE.aliases,
    methods: DELETE,
    parameters: &[NAMESPACE],
    ..CHANGE
});

pub static SHOW_GROUP: Route = Route {
    name: "show_group",
    description: "Returns a group.",
    path: "/loki/api/v1/rules/{namespace}/{group}",
    aliases: &["/api/prom/rules/{namespace}/{group}"],
    parameters: &[NAMESPACE, GROUP],
    ..READ
};

pub static DELETE_GROUP: JsonRoute<PrometheusAnswer<()>> = json_route!(Route {
    name: "delete_group",
    description: "Deletes a group.",
    path: SHOW_GROUP.path,
    aliases: SHOW_GROUP.aliases,
    methods: DELETE,
    parameters: &[NAMESPACE, GROUP],
    ..CHANGE
});

pub static RULE_STATES: JsonRoute<PrometheusAnswer<GroupList>> = json_route!(Route {
    name: "rule_states",
    description: "Lists rules with their states. The names of repeatable parameters may end in `[]`.",
    path: "/prometheus/api/v1/rules",
    parameters: &[
        choice("type", &["alert", "record"], "Only rules of this kind."),
        text("file", "Only this namespace. `file[]` is the same.").repeatable(),
        text("rule_group", "Only groups of this name. `rule_group[]` is the same.").repeatable(),
        text("rule_name", "Only rules of this name. `rule_name[]` is the same.").repeatable()
    ],
    replies: &[NOT_FOUND, REFUSED],
    ..READ
});

pub static ALERTS: JsonRoute<PrometheusAnswer<AlertList>> = json_route!(Route {
    name: "alerts",
    description: "Lists pending and firing alerts.",
    path: "/prometheus/api/v1/alerts",
    replies: &[NOT_FOUND, REFUSED],
    ..READ
});

pub(crate) static ROUTES: &[&Route] = &[
    &LIST_RULES,
    &LIST_NAMESPACE,
    &SET_GROUP.route,
    &DELETE_NAMESPACE.route,
    &SHOW_GROUP,
    &DELETE_GROUP.route,
    &RULE_STATES.route,
    &ALERTS.route,
];

/// The envelope of Prometheus' API.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(inline))]
#[serde(rename_all = "camelCase")]
pub struct PrometheusAnswer<T> {
    /// `success` or `error`.
    pub status: &'static str,
    pub data: T,
    pub error_type: &'static str,
    pub error: String,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct GroupList {
    pub groups: Vec<ShownGroup>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AlertList {
    pub alerts: Vec<ShownAlert>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShownGroup {
    pub name: String,
    /// The namespace.
    pub file: String,
    pub rules: Vec<ShownRule>,
    pub interval: Seconds,
    pub limit: u64,
    /// RFC 3339.
    pub last_evaluation: String,
    /// In seconds.
    pub evaluation_time: f64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub source_tenants: Vec<String>,
}

/// Recording rules have no state, durations, annotations and alerts.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShownRule {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<ShownState>,
    pub name: String,
    pub query: String,
    /// The rule's `for`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration: Option<Seconds>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_firing_for: Option<Seconds>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub labels: Option<LabelSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub annotations: Option<LabelSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alerts: Option<Vec<ShownAlert>>,
    /// `sql`, or missing for LogQL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub language: Option<String>,
    /// `ok`, `err`, or `unknown` before the first evaluation.
    pub health: String,
    pub last_error: String,
    /// `alerting` or `recording`.
    #[serde(rename = "type")]
    pub kind: String,
    /// RFC 3339.
    pub last_evaluation: String,
    /// In seconds.
    pub evaluation_time: f64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShownAlert {
    pub labels: LabelSet,
    pub annotations: LabelSet,
    pub state: ShownState,
    /// RFC 3339.
    pub active_at: String,
    /// Such as `1.5e+01`.
    pub value: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ShownState {
    Inactive,
    Pending,
    Firing,
}

impl<T> PrometheusAnswer<T> {
    pub fn success(data: T) -> Self {
        Self { status: "success", data, error_type: "", error: String::new() }
    }
}
