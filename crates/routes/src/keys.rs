//! Keys, and the caller's own grants and tenants.

use larch_types::ByteSize;
use serde::{Deserialize, Deserializer, Serialize};

use crate::content::{CONFLICT, NO_CONTENT, NOT_FOUND, json_of};
use crate::parameter::segment;
use crate::route::{AccessRole, DELETE, Effect, JsonRoute, Need, PAGE, POST, Route, json_route};

pub static LIST_KEYS: JsonRoute<KeyList> = json_route!(Route {
    name: "list_keys",
    description: "Lists all keys, also revoked and expired ones. The routes of keys return 404 without \
        access control.",
    path: "/larch/api/v1/keys",
    replies: &[NOT_FOUND],
    ..PAGE
});

pub static CREATE_KEY: JsonRoute<IssuedKey> = json_route!(Route {
    name: "create_key",
    description: "Creates a key, and shows it this once.",
    path: LIST_KEYS.route.path,
    methods: POST,
    effect: Effect::Change,
    body: &[json_of!(NewKey)],
    status: 201,
    replies: &[NOT_FOUND],
    ..PAGE
});

pub static REVOKE_KEY: Route = Route {
    name: "revoke_key",
    description: "Revokes a key. Those in the access file get 409.",
    path: "/larch/api/v1/keys/{id}",
    methods: DELETE,
    effect: Effect::Change,
    parameters: &[segment("id", "The id of the key.").example("3f9c0a5d71e24b68")],
    status: 204,
    replies: &[NO_CONTENT, NOT_FOUND, CONFLICT],
    ..PAGE
};

pub static WHOAMI: JsonRoute<Caller> = json_route!(Route {
    name: "whoami",
    description: "Describes the caller. Without access control, it is `anonymous` and has all roles.",
    path: "/larch/api/v1/whoami",
    need: Need::Credential,
    ..PAGE
});

pub static TENANTS: JsonRoute<ReadableTenants> = json_route!(Route {
    name: "tenants",
    description: "Lists the tenants that the caller may read.",
    path: "/larch/api/v1/tenants",
    need: Need::Credential,
    ..PAGE
});

pub(crate) static ROUTES: &[&Route] =
    &[&LIST_KEYS.route, &CREATE_KEY.route, &REVOKE_KEY, &WHOAMI.route, &TENANTS.route];

// The access file and stored keys have this form too.
/// Roles for some tenants.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "Grant"))]
#[serde(default, deny_unknown_fields)]
pub struct GrantText {
    /// `*` means all. The roles `monitor` and `admin` need none.
    pub tenants: Vec<String>,
    pub roles: Vec<AccessRole>,
    /// A stream must match one of them. Empty for all streams.
    pub selectors: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct NewKey {
    pub name: String,
    pub grants: Vec<NewGrant>,
    /// RFC 3339.
    pub expires: Option<String>,
    /// A size such as `100GB`.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub daily_scanned_bytes: Option<ByteSize>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct NewGrant {
    pub tenants: Vec<String>,
    pub roles: Vec<AccessRole>,
    /// Leave it out to grant all streams. An empty list is refused, so that this does not happen by accident.
    #[serde(deserialize_with = "refuse_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Vec<String>"))]
    pub selectors: Option<Vec<String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct KeyList {
    pub keys: Vec<ListedKey>,
}

/// Times are in RFC 3339.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListedKey {
    pub id: String,
    pub name: String,
    /// `file` or `store`.
    pub source: String,
    pub grants: Vec<GrantText>,
    pub creator: Option<String>,
    pub created: Option<String>,
    pub expires: Option<String>,
    pub daily_scanned_bytes: Option<u64>,
    pub revoked: bool,
}

// It has no `Debug`, which would print the key.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct IssuedKey {
    #[serde(flatten)]
    pub listed: ListedKey,
    /// The secret.
    pub key: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Caller {
    pub access_control: bool,
    pub multi_tenant: bool,
    /// The tenant of a read that names none.
    pub default_tenant: Option<String>,
    pub name: String,
    /// The kind of the credential, such as `key`.
    pub credential: String,
    pub id: String,
    /// RFC 3339.
    pub expires: Option<String>,
    pub can_log_out: bool,
    pub grants: Vec<GrantText>,
    pub daily_scanned_bytes: Option<u64>,
    /// Only for keys with a daily budget and without selectors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scanned_bytes_today: Option<u64>,
    /// Only for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ReadableTenants {
    pub tenants: Vec<String>,
    /// Whether the caller may name others too.
    pub any: bool,
    /// The sources that did not answer within three seconds.
    pub warnings: Vec<String>,
}

impl From<GrantText> for NewGrant {
    fn from(GrantText { tenants, roles, selectors }: GrantText) -> Self {
        Self { tenants, roles, selectors: (!selectors.is_empty()).then_some(selectors) }
    }
}

fn refuse_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<String>>, D::Error> {
    Vec::deserialize(deserializer).map(Some)
}
