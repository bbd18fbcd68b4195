//! Handles queries over several tenants. Their results have the tenant as the label `__tenant_id__`.
//!
//! The frontend resolves matchers of `__tenant_id__` to a list of tenants. Selectors in a piece refer to
//! stored labels: a stored label with that name is `original___tenant_id__` in the result.

use larch_proto::PieceTenant;
use larch_types::{Matcher, ORIGINAL_TENANT_LABEL, TENANT_LABEL};

/// Converts a selector of stored streams to one of streams in the result.
pub(crate) fn rename_tenant_label(matchers: &mut [Matcher]) {
    for matcher in matchers {
        if matcher.name == TENANT_LABEL {
            ORIGINAL_TENANT_LABEL.clone_into(&mut matcher.name);
        }
    }
}

/// Whether the caller may see any stream of the tenant. The frontend adds an invisible tenant if only one is
/// left, so that results still have the tenant label.
pub(crate) fn is_visible(tenant: &PieceTenant) -> bool {
    tenant.policy.selectors().is_none_or(|any_of| !any_of.is_empty())
}
