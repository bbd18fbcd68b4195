//! The tenants of a request, and the streams that its caller may use.

use std::collections::BTreeMap;
use std::sync::Arc;

use http::{Extensions, HeaderMap, HeaderName, HeaderValue};
use larch_proto::AccessPolicy;
use larch_types::{ErrorKind, InvalidTenant, TenantId, TenantSet};

use crate::authority::{Denial, OpenAuthority, SharedAuthority};
use crate::policy::{HeaderPolicies, hide_internal_streams, text_bytes};
use crate::request::Form;

/// The header with the tenant. Reads may name several: `X-Scope-OrgID: a|b`.
pub const ORG_ID: HeaderName = HeaderName::from_static("x-scope-orgid");

/// How a process learns the tenant of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tenancy {
    /// The header of a request names its tenant.
    Header,
    /// All requests belong to one tenant. The header is ignored.
    Single(TenantId),
    /// Access control is on. Its layer has set the header, and has added the caller's authority to the request.
    Granted,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no_auth_tenant: {0}")]
pub struct InvalidTenancy(#[source] InvalidTenant);

/// Reasons why a request has no valid tenant, or may not use it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TenantError {
    #[error("{0}")]
    Invalid(#[from] InvalidTenant),
    #[error("{0}")]
    Denied(#[from] Denial),
}

impl TenantError {
    /// 401 for a missing tenant, 400 for an invalid one.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(InvalidTenant::Missing) => ErrorKind::Unauthenticated,
            Self::Invalid(_) => ErrorKind::Invalid,
            Self::Denied(denial) => denial.kind,
        }
    }
}

/// One tenant, and the streams of it that the caller may use. The handler must apply the policy.
#[derive(Clone)]
pub struct TenantAccess {
    pub tenant: TenantId,
    pub policy: AccessPolicy,
    pub authority: SharedAuthority,
}

/// The tenants of a read, each with the streams that the caller may see.
pub struct ReadAccess {
    pub tenants: TenantSet,
    pub authority: SharedAuthority,
    policies: BTreeMap<TenantId, AccessPolicy>,
}

/// Each piece of a query carries the selectors of all its tenants. A read may name 1,000 tenants.
const MAX_SELECTORS_OF_READ: usize = 2_000;

impl ReadAccess {
    /// For reads of other members of the cluster.
    pub fn unrestricted(tenants: TenantSet) -> Self {
        let policies = tenants.as_slice().iter().map(|tenant| (tenant.clone(), AccessPolicy::Unrestricted));
        Self { policies: policies.collect(), tenants, authority: Arc::new(OpenAuthority) }
    }

    /// Allows nothing for a tenant that the request does not name.
    pub fn policy(&self, tenant: &TenantId) -> AccessPolicy {
        self.policies.get(tenant).cloned().unwrap_or(AccessPolicy::AnyOf(Vec::new()))
    }

    /// Whether any of the tenants may have hidden streams.
    pub fn is_restricted(&self) -> bool {
        self.policies.values().any(AccessPolicy::is_restricted)
    }

    /// Length of the names and values in all policies.
    pub fn policy_bytes(&self) -> usize {
        self.policies.values().filter_map(AccessPolicy::selectors).map(text_bytes).sum()
    }
}

impl Tenancy {
    /// Takes the settings `auth_enabled` and `no_auth_tenant`.
    pub fn new(auth_enabled: bool, no_auth_tenant: &str) -> Result<Self, InvalidTenancy> {
        if auth_enabled {
            return Ok(Self::Header);
        }
        no_auth_tenant.parse().map(Self::Single).map_err(InvalidTenancy)
    }

    /// For reads that may name several tenants. `X-Prom-Label-Policy` narrows the grants.
    pub fn read_access(
        &self,
        headers: &HeaderMap,
        extensions: &Extensions,
    ) -> Result<ReadAccess, TenantError> {
        let authority = self.authority(extensions)?;
        let tenants = self.tenants(headers)?;
        let single = if let Self::Single(tenant) = self { Some(tenant) } else { None };
        let mut requested = HeaderPolicies::read(headers, single)?;
        requested.check_tenants(tenants.as_slice())?;
        let mut policies = BTreeMap::new();
        let mut selectors = 0;
        for tenant in tenants.as_slice() {
            // Hiding comes first, so that the header cannot name a stream that the grant does not name.
            let policy = requested.narrow(tenant, hide_internal_streams(authority.policy(tenant)?))?;
            selectors += policy.selectors().map_or(0, <[_]>::len);
            if selectors > MAX_SELECTORS_OF_READ {
                let text = format!(
                    "the label policies of these tenants have more than {MAX_SELECTORS_OF_READ} selectors; name \
                     fewer tenants"
                );
                return Err(Denial::new(ErrorKind::Invalid, text).into());
            }
            policies.insert(tenant.clone(), policy);
        }
        Ok(ReadAccess { tenants, authority, policies })
    }

    /// Like [`Self::read_access`], for reads of one tenant.
    pub fn single_read_access(
        &self,
        headers: &HeaderMap,
        extensions: &Extensions,
    ) -> Result<TenantAccess, TenantError> {
        let access = self.read_access(headers, extensions)?;
        let tenant = access.tenants.single()?.clone();
        Ok(TenantAccess { policy: access.policy(&tenant), tenant, authority: access.authority })
    }

    /// For pushes. Only the grants count.
    pub fn write_access(
        &self,
        headers: &HeaderMap,
        extensions: &Extensions,
    ) -> Result<TenantAccess, TenantError> {
        let authority = self.authority(extensions)?;
        let tenant = self.tenants(headers)?.single()?.clone();
        Ok(TenantAccess { policy: hide_internal_streams(authority.policy(&tenant)?), tenant, authority })
    }

    /// For handlers that cannot apply a policy. Refuses callers whose grants have selectors.
    pub fn whole_tenant(
        &self,
        headers: &HeaderMap,
        extensions: &Extensions,
    ) -> Result<TenantAccess, TenantError> {
        let authority = self.authority(extensions)?;
        let tenant = self.tenants(headers)?.single()?.clone();
        authority.require_whole(&tenant)?;
        Ok(TenantAccess { tenant, policy: AccessPolicy::Unrestricted, authority })
    }

    /// For calls of other members of the cluster, which have no grants.
    pub fn member_access(&self, named: TenantId) -> TenantAccess {
        let tenant = if let Self::Single(tenant) = self { tenant.clone() } else { named };
        TenantAccess { tenant, policy: AccessPolicy::Unrestricted, authority: Arc::new(OpenAuthority) }
    }

    fn authority(&self, extensions: &Extensions) -> Result<SharedAuthority, Denial> {
        match (extensions.get::<SharedAuthority>(), self) {
            (Some(authority), _) => Ok(Arc::clone(authority)),
            (None, Self::Header | Self::Single(_)) => Ok(Arc::new(OpenAuthority)),
            (None, Self::Granted) => Err(Denial::forbidden("the request has not passed access control")),
        }
    }

    fn tenants(&self, headers: &HeaderMap) -> Result<TenantSet, InvalidTenant> {
        match self {
            Self::Single(tenant) => Ok(tenant.clone().into()),
            Self::Header | Self::Granted => {
                let header = headers.get(ORG_ID).map(|value| String::from_utf8_lossy(value.as_bytes()));
                header.as_deref().unwrap_or_default().parse()
            }
        }
    }
}

/// Sets a missing tenant header from the parameter `tenant`. Tails need this: browsers cannot give a websocket headers.
pub fn name_tenant_from_url(headers: &mut HeaderMap, query: Option<&str>) {
    if headers.get(ORG_ID).is_some_and(|header| !header.is_empty()) {
        return;
    }
    // The handler reports a malformed URL.
    let Ok(form) = Form::parse(&[], query.unwrap_or_default()) else { return };
    // A name that no header can hold must stay invalid instead of becoming a missing one.
    if let Ok(tenant) = HeaderValue::try_from(form.get("tenant").replace(char::is_control, "?")) {
        headers.insert(ORG_ID, tenant);
    }
}

#[cfg(test)]
mod tests;
