//! The rights of a request's caller, as handlers see them.

use std::sync::Arc;

use larch_proto::AccessPolicy;
use larch_types::{ErrorKind, TenantId, quoted};

/// The rights of one caller on one route. The access layer adds it to the extensions of a request as a
/// [`SharedAuthority`].
pub trait Authority: Send + Sync {
    /// The streams of a tenant that the caller may use with the role of this route.
    fn policy(&self, tenant: &TenantId) -> Result<AccessPolicy, Denial>;

    /// Fails once the credential has expired or is revoked, or its grants have changed. Requests without an end of
    /// their own call this every few seconds. It does not block.
    fn recheck(&self) -> Result<(), Denial>;

    /// Counts scanned bytes. Fails once the daily budget is used up.
    fn charge(&self, bytes: u64) -> Result<(), Denial>;

    /// The name of the caller's credential in reports of usage. It is empty while access control is off.
    fn credential_name(&self) -> String {
        String::new()
    }

    /// Fails unless the caller may use all streams of the tenant.
    fn require_whole(&self, tenant: &TenantId) -> Result<(), Denial> {
        if self.policy(tenant)?.is_restricted() {
            let tenant = quoted(tenant.as_str());
            return Err(Denial::forbidden(format!(
                "this call needs a grant for the tenant {tenant} without selectors"
            )));
        }
        Ok(())
    }
}

pub type SharedAuthority = Arc<dyn Authority>;

/// The authority of every caller while access control is off.
pub struct OpenAuthority;

impl Authority for OpenAuthority {
    fn policy(&self, _: &TenantId) -> Result<AccessPolicy, Denial> {
        Ok(AccessPolicy::Unrestricted)
    }

    fn recheck(&self) -> Result<(), Denial> {
        Ok(())
    }

    fn charge(&self, _: u64) -> Result<(), Denial> {
        Ok(())
    }
}

/// The reason why a caller is refused. The text says what is missing, never what exists.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Denial {
    pub kind: ErrorKind,
    pub text: String,
}

impl Denial {
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }

    /// 401. Collectors drop their batch after it, so never use it for an outage.
    pub fn unauthenticated(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unauthenticated, text)
    }

    pub fn forbidden(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Forbidden, text)
    }

    pub fn unavailable(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unavailable, text)
    }
}
