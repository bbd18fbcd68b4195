//! The HTTP API with which callers learn about themselves: who they are, their tenants, and how to log in and out.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Router};
use http::{Extensions, HeaderMap, StatusCode};
use larch_api::{ORG_ID, Tenancy};
use larch_role::Host;
use larch_routes::keys::{Caller, ReadableTenants, TENANTS, WHOAMI};
use larch_routes::login::{LOG_IN, LOG_OUT, LOGIN_METHODS, LoginMethods};
use larch_runtime::{Handlers, plain, success};
use larch_types::{ByteSize, TenantId, TenantSet};

use crate::api::ACCESS_IS_OFF;
use crate::grant::{AccessRole, GrantText, GrantedTenants, tenants_with};
use crate::guard::{Gatekeeper, refusal};
use crate::login::Logout;
use crate::principal::{CallerIdentity, Principal};
use crate::tenant_list::{SharedListing, TenantList, find_tenants};

pub(crate) struct CallerApi {
    host: Host,
    /// `None` while access control is off. Requests then have no principal.
    keeper: Option<Arc<Gatekeeper>>,
    listing: SharedListing,
}

type Api = State<Arc<CallerApi>>;
type Holder = Option<Extension<Arc<Principal>>>;

impl CallerApi {
    pub(crate) fn new(host: Host, keeper: Option<Arc<Gatekeeper>>) -> Self {
        Self { host, keeper, listing: SharedListing::default() }
    }

    pub(crate) fn routes(self) -> Router {
        Handlers::new(Arc::new(self))
            .add(&WHOAMI, whoami)
            .add(&TENANTS, tenants)
            .add(&LOGIN_METHODS, login_methods)
            .add(&LOG_IN, log_in)
            .add(&LOG_OUT, log_out)
            .into_router()
    }

    async fn all_tenants(&self) -> TenantList {
        self.listing.get(find_tenants(&self.host)).await
    }
}

async fn whoami(State(api): Api, caller: Holder, headers: HeaderMap) -> Response {
    match (&api.keeper, caller) {
        (Some(keeper), Some(caller)) => success(&WHOAMI, &describe(keeper, &caller).await),
        _ => success(&WHOAMI, &describe_anonymous(&api.host.tenancy, &headers)),
    }
}

async fn describe(keeper: &Gatekeeper, caller: &Principal) -> Caller {
    let mut answer = Caller {
        access_control: true,
        multi_tenant: true,
        default_tenant: keeper.default_tenant(caller, AccessRole::Read).ok().map(TenantId::to_string),
        name: caller.name.clone(),
        credential: caller.identity.kind().to_owned(),
        id: caller.identity.id(),
        expires: caller.expires.map(|time| time.to_string()),
        can_log_out: caller.identity.login().is_some(),
        grants: caller.grants.iter().map(|grant| grant.text.clone()).collect(),
        daily_scanned_bytes: caller.daily_scanned_bytes.map(ByteSize::as_u64),
        ..Caller::default()
    };
    match caller.identity.holder() {
        // Scanned bytes depend on hidden streams.
        CallerIdentity::Key(id)
            if caller.daily_scanned_bytes.is_some()
                && answer.grants.iter().all(|grant| grant.selectors.is_empty()) =>
        {
            answer.scanned_bytes_today = Some(keeper.budgets.account(*id).await.scanned());
        }
        CallerIdentity::Person(person) => answer.groups = Some(person.groups.clone()),
        _ => {}
    }
    answer
}

fn describe_anonymous(tenancy: &Tenancy, headers: &HeaderMap) -> Caller {
    // A proxy may set the header for its clients.
    let named = tenancy.single_read_access(headers, &Extensions::new()).ok();
    let grant =
        GrantText { tenants: vec!["*".to_owned()], roles: AccessRole::ALL.into(), selectors: Vec::new() };
    Caller {
        multi_tenant: *tenancy == Tenancy::Header,
        default_tenant: named.map(|access| access.tenant.to_string()),
        name: "anonymous".to_owned(),
        credential: "none".to_owned(),
        grants: vec![grant],
        ..Caller::default()
    }
}

async fn tenants(State(api): Api, caller: Holder, headers: HeaderMap) -> Response {
    let is_named = headers.get(ORG_ID).is_some_and(|header| !header.is_empty());
    let list = match (&api.keeper, caller, &api.host.tenancy) {
        (Some(keeper), Some(caller), _) => readable_tenants(&api, keeper, &caller).await,
        // A proxy that sets the header keeps its client from all other tenants.
        (None, _, Tenancy::Header) if is_named => named_tenants(&headers),
        (None, _, Tenancy::Header) => api.all_tenants().await,
        (_, _, Tenancy::Single(tenant)) => {
            TenantList { tenants: [tenant.clone()].into(), ..TenantList::default() }
        }
        _ => TenantList::default(),
    };
    let tenants = list.tenants.iter().map(TenantId::to_string).collect();
    success(&TENANTS, &ReadableTenants { tenants, any: list.is_open, warnings: list.warnings })
}

fn named_tenants(headers: &HeaderMap) -> TenantList {
    let named = headers.get(ORG_ID).and_then(|header| header.to_str().ok()?.parse::<TenantSet>().ok());
    let tenants = named.iter().flat_map(TenantSet::as_slice).cloned().collect();
    TenantList { tenants, ..TenantList::default() }
}

async fn readable_tenants(api: &CallerApi, keeper: &Gatekeeper, caller: &Principal) -> TenantList {
    let grants = || caller.grants.iter().filter(|grant| grant.has_role(AccessRole::Read));
    // Otherwise, the name of a tenant would reveal that it has hidden streams.
    let sees_all = grants().any(|grant| grant.has_all_tenants && grant.text.selectors.is_empty());
    let mut list = if sees_all { api.all_tenants().await } else { TenantList::default() };
    list.is_open = tenants_with(&caller.grants, AccessRole::Read) == GrantedTenants::All;
    // A grant for all tenants does not cover that of the audit log.
    list.tenants.retain(|tenant| keeper.authenticator.audit_tenant.as_ref() != Some(tenant));
    list.tenants.extend(grants().flat_map(|grant| grant.tenants.iter().cloned()));
    list.tenants.extend(keeper.default_tenant(caller, AccessRole::Read).ok().cloned());
    list
}

async fn login_methods(State(api): Api) -> Response {
    let mut methods = Vec::new();
    if let Some(keeper) = &api.keeper {
        methods.push("key");
        methods.extend((!keeper.authenticator.file.load().users.is_empty()).then_some("password"));
        methods.extend(keeper.authenticator.login.is_some().then_some("oidc"));
    }
    success(&LOGIN_METHODS, &LoginMethods { methods })
}

async fn log_in(State(api): Api, caller: Holder, headers: HeaderMap) -> Response {
    let (Some(keeper), Some(caller)) = (&api.keeper, caller) else {
        return plain(StatusCode::NOT_FOUND, ACCESS_IS_OFF);
    };
    keeper.authenticator.key_logins.log_in(&caller, &headers).unwrap_or_else(|denial| refusal(&denial))
}

async fn log_out(State(api): Api, headers: HeaderMap) -> Response {
    let Some(keeper) = &api.keeper else { return plain(StatusCode::NOT_FOUND, ACCESS_IS_OFF) };
    let authenticator = &keeper.authenticator;
    let logout = Logout {
        env: &authenticator.env,
        stored: &authenticator.stored,
        key_logins: &authenticator.key_logins,
        provider_login: authenticator.login.as_deref(),
    };
    logout.run(authenticator.read_cookie(&headers), &headers).await
}
