//! The parts of a route's declaration.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use http::Method;
use serde::{Deserialize, Serialize};

use crate::content::{Content, Reply};
use crate::parameter::Parameter;

/// One operation of the API. Methods that do different things on one path are different routes.
#[derive(Debug, Clone, Copy)]
pub struct Route {
    /// Unique. It names the operation in the OpenAPI document, and a query in logs and metrics.
    pub name: &'static str,
    pub description: &'static str,
    /// A segment such as `{name}` is a parameter.
    pub path: &'static str,
    /// Other paths with the same behaviour.
    pub aliases: &'static [&'static str],
    /// Clients use the first one. Without any, the handler gets every method, and refuses it.
    pub methods: &'static [Method],
    pub protocol: Protocol,
    pub served: Served,
    pub need: Need,
    pub effect: Effect,
    /// Whether it can scan rows, and so stops at a key's daily budget.
    pub scans: bool,
    pub parameters: &'static [Parameter],
    /// The forms of the request's body.
    pub body: &'static [Content],
    /// The status of a success.
    pub status: u16,
    /// Responses besides the JSON of a [`JsonRoute`] and the errors that all routes have.
    pub replies: &'static [Reply],
    /// The JSON of a [`JsonRoute`].
    #[cfg(test)]
    pub(crate) json: Option<crate::Schema>,
}

/// A route whose success is a `T` in JSON. `success`, `JsonBody` and the client take no other type with it.
pub struct JsonRoute<T> {
    pub route: Route,
    pub(crate) response: PhantomData<fn() -> T>,
}

/// Makes a [`JsonRoute`]. Only tests have `schemars`, so a function could not ask for its trait.
macro_rules! json_route {
    ($route:expr) => {{
        let typed = $crate::JsonRoute { route: $route, response: std::marker::PhantomData };
        #[cfg(test)]
        let typed = $crate::JsonRoute::with_schema(typed);
        typed
    }};
}
pub(crate) use json_route;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Http,
    /// The JSON of the route is that of a frame.
    Websocket,
    Grpc,
}

/// The processes that answer a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Served {
    ByAll,
    /// Other processes forward the request.
    By(Service),
    /// The route is about one process, so a request must not reach another.
    OnlyBy(Service),
}

/// The services that have routes of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Distributor,
    Ingester,
    QueryFrontend,
    Querier,
    Ruler,
    Compactor,
}

/// The condition for calling a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    Nothing,
    /// Any valid credential.
    Credential,
    /// The role for each tenant of the request. The handler applies the selectors.
    Tenant(AccessRole),
    /// Like `Tenant`, but without selectors.
    WholeTenant(AccessRole),
    Cluster(AccessRole),
}

/// The effect of a call, from the least to the most. It decides how the call is audited, and whether it may be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    Read,
    Push,
    Change,
    /// A change of the process itself. It is restricted even while access control is off.
    Operation,
}

/// `monitor` and `admin` cover the whole cluster, and `admin` includes `monitor`. The others are for some tenants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum AccessRole {
    Read,
    Write,
    Rules,
    Delete,
    Monitor,
    Admin,
}

pub(crate) const GET: &[Method] = &[Method::GET];
pub(crate) const POST: &[Method] = &[Method::POST];
pub(crate) const DELETE: &[Method] = &[Method::DELETE];
pub(crate) const GET_OR_POST: &[Method] = &[Method::GET, Method::POST];
pub(crate) const POST_OR_PUT: &[Method] = &[Method::POST, Method::PUT];

/// A page of every process. It needs the highest role, so that a declaration that names none opens nothing.
pub(crate) const PAGE: Route = Route {
    name: "",
    description: "",
    path: "",
    aliases: &[],
    methods: GET,
    protocol: Protocol::Http,
    served: Served::ByAll,
    need: Need::Cluster(AccessRole::Admin),
    effect: Effect::Read,
    scans: false,
    parameters: &[],
    body: &[],
    status: 200,
    replies: &[],
    #[cfg(test)]
    json: None,
};

/// A read of a tenant's rows.
pub(crate) const QUERY: Route = Route {
    methods: GET_OR_POST,
    served: Served::By(Service::QueryFrontend),
    need: Need::Tenant(AccessRole::Read),
    scans: true,
    body: &[Content::Form],
    ..PAGE
};

/// A write of a tenant's rows.
pub(crate) const PUSH: Route = Route {
    methods: POST,
    served: Served::By(Service::Distributor),
    need: Need::Tenant(AccessRole::Write),
    effect: Effect::Push,
    status: 204,
    ..PAGE
};

impl Route {
    /// The path, and then its aliases.
    pub fn paths(&self) -> impl Iterator<Item = &'static str> + use<> {
        std::iter::once(self.path).chain(self.aliases.iter().copied())
    }

    /// Whether a parameter of this name is declared.
    pub fn takes(&self, name: &str) -> bool {
        self.parameters.iter().any(|parameter| parameter.has_name(name))
    }
}

impl<T> Deref for JsonRoute<T> {
    type Target = Route;

    fn deref(&self) -> &Route {
        &self.route
    }
}

#[cfg(test)]
impl<T: schemars::JsonSchema> JsonRoute<T> {
    pub(crate) const fn with_schema(mut self) -> Self {
        self.route.json = Some(crate::Schema { generate: schemars::SchemaGenerator::subschema_for::<T> });
        self
    }
}

impl AccessRole {
    pub const ALL: [Self; 6] =
        [Self::Read, Self::Write, Self::Rules, Self::Delete, Self::Monitor, Self::Admin];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Rules => "rules",
            Self::Delete => "delete",
            Self::Monitor => "monitor",
            Self::Admin => "admin",
        }
    }

    pub const fn is_for_cluster(self) -> bool {
        matches!(self, Self::Monitor | Self::Admin)
    }
}

impl fmt::Display for AccessRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
