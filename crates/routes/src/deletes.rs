//! Requests to delete lines. Parameters come only from the URL.

use serde::{Deserialize, Serialize};

use crate::content::{NO_CONTENT, NOT_FOUND};
use crate::parameter::{LOG_QUERY, choice, text};
use crate::route::{
    AccessRole, DELETE, Effect, JsonRoute, Need, PAGE, POST_OR_PUT, Route, Served, Service, json_route,
};
use crate::scalars::Seconds;

/// Without `compactor.retention_enabled`, the routes are not found.
const READ: Route = Route {
    served: Served::By(Service::Compactor),
    need: Need::WholeTenant(AccessRole::Delete),
    replies: &[NOT_FOUND],
    ..PAGE
};
const CHANGE: Route =
    Route { effect: Effect::Change, status: 204, replies: &[NO_CONTENT, NOT_FOUND], ..READ };

pub static LIST_DELETES: JsonRoute<Vec<ListedDelete>> = json_route!(Route {
    name: "list_deletes",
    description: "Lists the requests that are not cancelled, oldest first.",
    path: "/loki/api/v1/delete",
    parameters: &[
        text("start", "With `end`: only requests that touch this time range."),
        text("end", "The end of that range.")
    ],
    ..READ
});

pub static CREATE_DELETE: Route = Route {
    name: "create_delete",
    description: "Stores a request. It returns the id in `X-Delete-Request-ID` when no query returns the \
        lines any more.",
    path: LIST_DELETES.route.path,
    methods: POST_OR_PUT,
    parameters: &[
        LOG_QUERY,
        text("start", "The time of the oldest line, in RFC 3339 or seconds.")
            .required()
            .example("2026-01-01T00:00:00Z"),
        text("end", "The time of the newest line. The default is now.").example("2026-01-02T00:00:00Z"),
        text("max_interval", "It is only checked, because Larch does not split requests.").example("1h"),
    ],
    ..CHANGE
};

pub static CANCEL_DELETE: Route = Route {
    name: "cancel_delete",
    description: "Cancels a request.",
    path: LIST_DELETES.route.path,
    methods: DELETE,
    parameters: &[
        text("request_id", "The id of the request.").required(),
        choice(
            "force",
            &["true", "processed"],
            "Also cancels a request that has begun, or one that is processed.",
        ),
    ],
    ..CHANGE
};

pub(crate) static ROUTES: &[&Route] = &[&LIST_DELETES.route, &CREATE_DELETE, &CANCEL_DELETE];

/// Times are since 1970.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListedDelete {
    #[serde(rename = "request_id")]
    pub id: String,
    pub start_time: Seconds,
    /// Included in the range.
    pub end_time: Seconds,
    pub query: String,
    /// `received`, `40% Complete` or `processed`.
    pub status: String,
    pub created_at: Seconds,
    /// Start and end without rounding, in RFC 3339. Loki lacks this and the following members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exact_range: Option<[String; 2]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<DeleteProof>,
    /// Why the request cannot be applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// The result of a processed request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DeleteProof {
    pub segments_rewritten: u64,
    pub rows_removed: u64,
    pub finished_ns: i64,
    /// Of the request and all rewrites, in hexadecimal digits.
    pub checksum: String,
}
