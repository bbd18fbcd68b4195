//! The middleware in front of all routes.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, MatchedPath, Request};
use axum::middleware::Next;
use axum::response::Response;
use http::header::{ACCEPT, CONTENT_TYPE, ORIGIN, RETRY_AFTER, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use larch_api::{Authority, Denial, ORG_ID, SharedAuthority, name_tenant_from_url};
use larch_proto::AccessPolicy;
use larch_routes::operations::{HOME, READY};
use larch_routes::{Effect, Need, Protocol, Route, find};
use larch_runtime::{mark_authenticated, plain};
use larch_telemetry::{Counter, Family};
use larch_types::{ByteSize, ErrorKind, TenantId, TenantSet, quoted};

use crate::audit::{Audit, Call};
use crate::authenticate::Authenticator;
use crate::budget::{Account, Budgets};
use crate::forwarding::{Voucher, take_identity};
use crate::grant::{AccessRole, GrantedTenants, policy_of, tenants_with};
use crate::principal::{CallerIdentity, Principal};

/// Decides about each request while access control is on.
pub(crate) struct Gatekeeper {
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) audit: Arc<Audit>,
    /// The tenant of requests without a header whose caller has all tenants. It has the rows from the time before
    /// access control.
    pub(crate) former_tenant: Option<TenantId>,
    pub(crate) denials: Family<Counter, 1>,
}

/// Extension of a request that a page of another site has sent.
#[derive(Debug, Clone, Copy)]
pub struct ForeignPage;

/// The rights of one caller on one route.
struct CallerAuthority {
    authenticator: Arc<Authenticator>,
    principal: Arc<Principal>,
    need: Need,
    tenants: Vec<TenantId>,
    budget: Option<(Arc<Account>, ByteSize)>,
}

/// The pattern of the request's route, without `server.http_path_prefix`.
pub fn route_of(request: &Request, prefix: &str) -> String {
    let path = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    match path.strip_prefix(prefix) {
        Some("") if !path.is_empty() => "/".to_owned(),
        route => route.unwrap_or(path).to_owned(),
    }
}

/// The middleware while access control is off.
pub(crate) async fn refuse_remote_operations(route: &str, request: Request, next: Next) -> Response {
    let is_operation = find(route, request.method()).is_some_and(|found| found.effect == Effect::Operation);
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>();
    if is_operation && !peer.is_some_and(|peer| peer.0.ip().to_canonical().is_loopback()) {
        let text = "this call changes the process, so it must come from its own machine: connect to 127.0.0.1, set \
                    access.file, or set access.allow_remote_operations\n";
        return plain(StatusCode::FORBIDDEN, text);
    }
    next.run(request).await
}

impl Gatekeeper {
    pub(crate) async fn guard(&self, route: &str, request: Request, next: Next) -> Response {
        let Some(required) = find(route, request.method()) else {
            return plain(StatusCode::FORBIDDEN, "no role grants this route\n");
        };
        if route == READY.path {
            return Box::pin(self.ready(request, next)).await;
        }
        // The home page only sends browsers on to the web interface, which has its own login.
        if required.need == Need::Nothing || (route == HOME.path && wants_page(request.headers())) {
            return next.run(request).await;
        }
        let (mut head, body) = request.into_parts();
        if required.protocol == Protocol::Websocket {
            name_tenant_from_url(&mut head.headers, head.uri.query());
        }
        let authenticator = &self.authenticator;
        let now = authenticator.env.clock.now();
        let forwarded = take_identity(&mut head, &authenticator.file.load().secrets, now);
        let is_forwarded = forwarded.is_some();

        let mut call = Call { route, effect: required.effect, principal: None, tenants: &[] };
        let principal = match self.authenticate(&head, forwarded, required.effect == Effect::Push).await {
            Ok(principal) => Arc::new(principal),
            Err(denial) => return self.deny(&call, &head, &denial),
        };
        call.principal = Some(&principal);
        if let Err(denial) = check_cookie(&principal, &head.method, required.effect) {
            return self.deny(&call, &head, &denial);
        }
        let authority = match self.authorize(&mut head, required, &principal).await {
            Ok(authority) => Arc::new(authority),
            Err(denial) if denial.kind == ErrorKind::TooMany => {
                // Clients must not try again before the daily budget is renewed.
                let seconds = now.day().next().start().since(now).to_std().as_secs() + 1;
                let mut response = self.deny(&call, &head, &denial);
                response.headers_mut().insert(RETRY_AFTER, seconds.into());
                return response;
            }
            Err(denial) => return self.deny(&call, &head, &denial),
        };
        call.tenants = &authority.tenants;
        mark_authenticated(&head.extensions);

        let file = Arc::clone(&authenticator.file);
        head.extensions.insert(Voucher { identity: principal.identity.clone(), file, time: now });
        head.extensions.insert(Arc::clone(&principal));
        head.extensions.insert(Arc::clone(&authority) as SharedAuthority);
        let request = Request::from_parts(head, body);
        // The first process has written the record.
        if is_forwarded { next.run(request).await } else { self.audit.record(&call, request, next).await }
    }

    async fn authenticate(
        &self,
        head: &Parts,
        forwarded: Option<CallerIdentity>,
        is_push: bool,
    ) -> Result<Principal, Denial> {
        let identity = match forwarded {
            Some(identity) => identity,
            None => self.authenticator.identify(head, self.audit.client_address(head)).await?,
        };
        self.authenticator.load(identity, is_push).await
    }

    /// The reason why a process is not ready names buckets and members, so it needs the role `monitor`.
    async fn ready(&self, request: Request, next: Next) -> Response {
        let (head, body) = request.into_parts();
        let response = next.run(Request::from_parts(head.clone(), body)).await;
        let is_monitor =
            |caller: Principal| caller.grants.iter().any(|grant| grant.has_role(AccessRole::Monitor));
        if response.status().is_success() || self.authenticate(&head, None, false).await.is_ok_and(is_monitor)
        {
            return response;
        }
        plain(response.status(), "not ready; callers with the role monitor get the reason\n")
    }

    /// Checks the roles of the caller, and sets the tenant header if it is missing.
    async fn authorize(
        &self,
        head: &mut Parts,
        route: &Route,
        principal: &Arc<Principal>,
    ) -> Result<CallerAuthority, Denial> {
        let need = route.need;
        if head.extensions.get::<ForeignPage>().is_some() {
            check_public_key(principal)?;
        }
        let mut authority = CallerAuthority {
            authenticator: Arc::clone(&self.authenticator),
            principal: Arc::clone(principal),
            need,
            tenants: Vec::new(),
            budget: None,
        };
        match need {
            Need::Nothing | Need::Credential => {}
            Need::Cluster(role) if principal.grants.iter().any(|grant| grant.has_role(role)) => {}
            Need::Cluster(role) => return Err(Denial::forbidden(format!("this call needs the role {role}"))),
            Need::Tenant(role) | Need::WholeTenant(role) => {
                authority.tenants = self.choose_tenants(head, principal, role)?.as_slice().to_vec();
                for tenant in &authority.tenants {
                    authority.policy(tenant)?;
                }
            }
        }
        if let (CallerIdentity::Key(id), Some(limit)) =
            (principal.identity.holder(), principal.daily_scanned_bytes)
            && route.scans
        {
            authority.budget = Some((self.budgets.account(*id).await, limit));
            authority.charge(0)?;
        }
        Ok(authority)
    }

    fn choose_tenants(
        &self,
        head: &mut Parts,
        principal: &Principal,
        role: AccessRole,
    ) -> Result<TenantSet, Denial> {
        let invalid = |text: &dyn ToString| Denial::new(ErrorKind::Invalid, text.to_string());
        if let Some(header) = head.headers.get(ORG_ID).filter(|header| !header.is_empty()) {
            return String::from_utf8_lossy(header.as_bytes()).parse().map_err(|error| invalid(&error));
        }
        let tenant = self.default_tenant(principal, role)?;
        head.headers.insert(ORG_ID, HeaderValue::from_str(tenant.as_str()).map_err(|error| invalid(&error))?);
        Ok(tenant.clone().into())
    }

    /// The tenant of a request that names none.
    pub(crate) fn default_tenant<'a>(
        &'a self,
        principal: &'a Principal,
        role: AccessRole,
    ) -> Result<&'a TenantId, Denial> {
        match (tenants_with(&principal.grants, role), &self.former_tenant) {
            (GrantedTenants::One(tenant), _) | (GrantedTenants::All, Some(tenant)) => Ok(tenant),
            (GrantedTenants::None, _) => Err(Denial::forbidden(format!("this call needs the role {role}"))),
            (GrantedTenants::Several | GrantedTenants::All, _) => Err(Denial::new(
                ErrorKind::Invalid,
                "no org id: the credential has several tenants, so name one in X-Scope-OrgID",
            )),
        }
    }

    fn deny(&self, call: &Call<'_>, head: &Parts, denial: &Denial) -> Response {
        self.denials.with([denial.kind.name()]).inc();
        self.audit.record_denial(call, head, denial);
        if find(call.route, &head.method).is_some_and(|route| route.protocol == Protocol::Grpc) {
            return grpc_refusal(denial);
        }
        if denial.kind == ErrorKind::Unauthenticated
            && let Some(redirect) =
                self.authenticator.login.as_ref().and_then(|login| login.redirect_browser(head))
        {
            return redirect;
        }
        let mut response = refusal(denial);
        // A script shows its own login, so the browser must not ask for a password. Its websockets have only an origin.
        if head.headers.contains_key("x-requested-with") || head.headers.contains_key(ORIGIN) {
            response.headers_mut().remove(WWW_AUTHENTICATE);
        }
        response
    }
}

impl CallerAuthority {
    fn policy_with(&self, principal: &Principal, tenant: &TenantId) -> Result<AccessPolicy, Denial> {
        let role = match self.need {
            Need::Tenant(role) | Need::WholeTenant(role) => role,
            // `/flush/tenant` names a tenant.
            Need::Cluster(AccessRole::Admin) => return Ok(AccessPolicy::Unrestricted),
            Need::Nothing | Need::Credential | Need::Cluster(_) => {
                return Err(Denial::forbidden("this route has no access to tenants"));
            }
        };
        let lacks = |what: &str| {
            Denial::forbidden(format!(
                "this call needs the role {role} for the tenant {}{what}",
                quoted(tenant.as_str())
            ))
        };
        let is_audit = self.authenticator.audit_tenant.as_ref() == Some(tenant);
        match policy_of(&principal.grants, tenant, role, is_audit).ok_or_else(|| lacks(""))? {
            _ if is_audit && role != AccessRole::Read => {
                Err(Denial::forbidden("the tenant of the audit log can only be read"))
            }
            AccessPolicy::AnyOf(_) if self.need == Need::WholeTenant(role) => {
                Err(lacks(", without selectors"))
            }
            policy => Ok(policy),
        }
    }
}

impl Authority for CallerAuthority {
    fn policy(&self, tenant: &TenantId) -> Result<AccessPolicy, Denial> {
        self.policy_with(&self.principal, tenant)
    }

    fn recheck(&self) -> Result<(), Denial> {
        let current = self.authenticator.resolve(self.principal.identity.clone(), false)?;
        if current.hash != self.principal.hash {
            return Err(Denial::unauthenticated("the credential was replaced"));
        }
        for tenant in &self.tenants {
            if self.policy_with(&current, tenant)? != self.policy(tenant)? {
                return Err(Denial::forbidden("the grants of the credential have changed; connect again"));
            }
        }
        Ok(())
    }

    fn charge(&self, bytes: u64) -> Result<(), Denial> {
        self.budget.as_ref().map_or(Ok(()), |(account, limit)| account.charge(bytes, *limit))
    }

    fn credential_name(&self) -> String {
        let Principal { identity, name, .. } = &*self.principal;
        match identity.holder() {
            CallerIdentity::User(name) => format!("user:{name}"),
            CallerIdentity::Certificate(name) => format!("certificate:{name}"),
            // Several keys or people can have one name.
            _ => format!("{name} ({})", identity.id()),
        }
    }
}

/// The same test as that of the home page, which shows its text to all other clients.
fn wants_page(headers: &HeaderMap) -> bool {
    let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    accept.contains("text/html") && !accept.contains("application/json")
}

/// Without TLS, a link or an image on another site can send the cookie with a `GET` that names no site. Other methods have
/// an `Origin`.
fn check_cookie(principal: &Principal, method: &Method, effect: Effect) -> Result<(), Denial> {
    if principal.identity.login().is_some() && method.is_safe() && effect != Effect::Read {
        return Err(Denial::forbidden("this call has an effect, so a browser must send it with POST"));
    }
    Ok(())
}

/// Every visitor can read the key of a page. A key that can do more than write must fail before it is published.
fn check_public_key(principal: &Principal) -> Result<(), Denial> {
    let mut roles = principal.grants.iter().flat_map(|grant| &grant.text.roles);
    match roles.find(|role| **role != AccessRole::Write) {
        Some(role) if matches!(principal.identity, CallerIdentity::Key(_)) => {
            Err(Denial::forbidden(format!(
                "the key of a page is public, and this one has the role {role}: revoke it, and use one with only write"
            )))
        }
        _ => Ok(()),
    }
}

pub(crate) fn refusal(denial: &Denial) -> Response {
    let status = StatusCode::from_u16(denial.kind.http()).unwrap_or(StatusCode::FORBIDDEN);
    let mut response = plain(status, format!("{denial}\n"));
    if status == StatusCode::UNAUTHORIZED {
        // A browser then asks for a password, which can be a key.
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Larch\""));
    }
    response
}

fn grpc_refusal(denial: &Denial) -> Response {
    let mut response = Response::new(Body::empty());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    headers.insert("grpc-status", HeaderValue::from(denial.kind.grpc()));
    let text = denial.text.replace(|c: char| c == '%' || !(' '..='~').contains(&c), "?");
    if let Ok(text) = HeaderValue::try_from(text) {
        headers.insert("grpc-message", text);
    }
    response
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::middleware::from_fn;
    use tower::ServiceExt;

    use super::*;

    async fn status(method: &str, route: &'static str, peer: &str) -> u16 {
        let guard =
            from_fn(move |request: Request, next: Next| refuse_remote_operations(route, request, next));
        let router = Router::new().fallback(async || "done").layer(guard);
        let request = Request::builder().method(method).header("x-forwarded-for", "127.0.0.1");
        let request = request.extension(ConnectInfo(peer.parse::<SocketAddr>().unwrap()));
        router.oneshot(request.body(Body::empty()).unwrap()).await.unwrap().status().as_u16()
    }

    #[tokio::test]
    async fn without_access_only_local_callers_change_the_process() {
        for (method, route) in [
            ("GET", "/ingester/shutdown"),
            ("DELETE", "/ingester/prepare_shutdown"),
            ("POST", "/ring"),
            ("POST", "/compactor/ring"),
            ("POST", "/log_level"),
        ] {
            assert_eq!(status(method, route, "10.0.0.1:1").await, 403, "{route}");
            for local in ["127.0.0.1:1", "[::1]:1", "[::ffff:127.0.0.1]:1"] {
                assert_eq!(status(method, route, local).await, 200, "{route}");
            }
        }
        for route in ["/ring", "/log_level", "/flush", "/loki/api/v1/labels"] {
            assert_eq!(status("GET", route, "10.0.0.1:1").await, 200, "{route}");
        }
        assert_eq!(status("POST", "/ingester/prepare_shutdown", "10.0.0.1:1").await, 200, "the chart's hook");
    }
}
