//! Grants: roles for some tenants, optionally only for some streams.

use larch_logql::{ParseError, check_matcher_regexes, parse_any_selector};
use larch_proto::{AccessPolicy, Selector};
use larch_types::{InvalidTenant, TenantId, quoted};

pub(crate) use larch_routes::AccessRole;
pub(crate) use larch_routes::keys::GrantText;

/// In place of a tenant: all tenants.
const ALL_TENANTS: &str = "*";
/// In place of a tenant: those in the token's tenant claim. No tenant has this name.
const CLAIMED_TENANTS: &str = "$claim";

/// Removing the last selector must not grant all streams by accident.
pub(crate) const EMPTY_SELECTORS: &str = "selectors is empty; add one, or leave it out to grant all streams";

/// Each piece of a query carries all selectors of its caller.
const MAX_SELECTORS: usize = 100;

/// A validated grant.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Grant {
    pub(crate) has_all_tenants: bool,
    has_claimed_tenants: bool,
    pub(crate) tenants: Vec<TenantId>,
    /// Empty for all streams.
    selectors: Vec<Selector>,
    pub(crate) text: GrantText,
}

/// Whether grants may name the tenant claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holder {
    Person,
    Other,
}

/// The reason why the grants of a holder are refused.
#[derive(Debug, thiserror::Error)]
pub enum InvalidGrants {
    #[error("it has no grants")]
    Empty,
    #[error("a grant needs roles: read, write, rules, delete, monitor or admin")]
    NoRoles,
    #[error("the role {role} needs tenants; \"{ALL_TENANTS}\" means all")]
    NoTenants { role: String },
    #[error(
        "the role {role} covers the whole cluster, so tenants and selectors cannot limit it; give it a grant of its \
         own"
    )]
    LimitedClusterRole { role: String },
    #[error("the roles rules and delete cover all streams, so selectors cannot limit them")]
    SelectorsWithoutEffect,
    #[error("only people with a token have a {CLAIMED_TENANTS}")]
    ClaimWithoutToken,
    #[error("tenant {}: {error}", quoted(name))]
    Tenant { name: String, error: InvalidTenant },
    #[error("tenant {} contains a colon", quoted(name))]
    TenantWithColon { name: String },
    #[error("selector {}: {error}", quoted(selector))]
    Selector { selector: String, error: ParseError },
    #[error("selector {}: it has no matcher; leave it out to grant all streams", quoted(selector))]
    NoMatcher { selector: String },
    #[error("it has more than {MAX_SELECTORS} selectors; join some with =~")]
    TooManySelectors,
    #[error("its selectors together: {0}")]
    Regexes(ParseError),
}

/// Validates the grants of one holder.
pub(crate) fn compile_grants(texts: &[GrantText], holder: Holder) -> Result<Vec<Grant>, InvalidGrants> {
    if texts.is_empty() {
        return Err(InvalidGrants::Empty);
    }
    if texts.iter().map(|text| text.selectors.len()).sum::<usize>() > MAX_SELECTORS {
        return Err(InvalidGrants::TooManySelectors);
    }
    let grants = texts.iter().map(|text| Grant::compile(text, holder)).collect::<Result<Vec<_>, _>>()?;
    let selectors = grants.iter().flat_map(|grant| &grant.selectors);
    check_matcher_regexes(selectors.flat_map(|selector| &selector.matchers))
        .map_err(InvalidGrants::Regexes)?;
    Ok(grants)
}

impl Grant {
    fn compile(text: &GrantText, holder: Holder) -> Result<Self, InvalidGrants> {
        check_roles(text)?;
        let mut grant = Self {
            has_all_tenants: false,
            has_claimed_tenants: false,
            tenants: Vec::new(),
            selectors: Vec::new(),
            text: text.clone(),
        };
        for name in &text.tenants {
            match name.as_str() {
                ALL_TENANTS => grant.has_all_tenants = true,
                CLAIMED_TENANTS if holder == Holder::Person => grant.has_claimed_tenants = true,
                CLAIMED_TENANTS => return Err(InvalidGrants::ClaimWithoutToken),
                _ => grant.tenants.push(exact_tenant(name)?),
            }
        }
        for selector in &text.selectors {
            let matchers = parse_any_selector(selector)
                .map_err(|error| InvalidGrants::Selector { selector: selector.clone(), error })?;
            if matchers.is_empty() {
                return Err(InvalidGrants::NoMatcher { selector: selector.clone() });
            }
            grant.selectors.push(Selector { matchers });
        }
        Ok(grant)
    }

    /// The grant with the tenants of a token in place of `$claim`. A claim of `*` is only the tenant of this name.
    pub(crate) fn with_claim(&self, claimed: &[TenantId]) -> Self {
        let mut grant = self.clone();
        if std::mem::take(&mut grant.has_claimed_tenants) {
            grant.tenants.extend_from_slice(claimed);
            grant.text.tenants.retain(|name| name != CLAIMED_TENANTS);
            grant.text.tenants.extend(claimed.iter().map(ToString::to_string));
        }
        grant
    }

    pub(crate) fn has_role(&self, role: AccessRole) -> bool {
        let roles = &self.text.roles;
        roles.contains(&role) || (role == AccessRole::Monitor && roles.contains(&AccessRole::Admin))
    }
}

fn check_roles(text: &GrantText) -> Result<(), InvalidGrants> {
    if text.roles.is_empty() {
        return Err(InvalidGrants::NoRoles);
    }
    let can_select = text.roles.iter().any(|role| !matches!(role, AccessRole::Rules | AccessRole::Delete));
    if !can_select && !text.selectors.is_empty() {
        return Err(InvalidGrants::SelectorsWithoutEffect);
    }
    let is_limited = text.tenants.iter().any(|name| name != ALL_TENANTS) || !text.selectors.is_empty();
    for role in &text.roles {
        if role.is_for_cluster() && is_limited {
            return Err(InvalidGrants::LimitedClusterRole { role: role.to_string() });
        }
        if !role.is_for_cluster() && text.tenants.is_empty() {
            return Err(InvalidGrants::NoTenants { role: role.to_string() });
        }
    }
    Ok(())
}

/// Parses a tenant without the remark that a header may have: `shop:admin` must not become `shop`.
pub(crate) fn exact_tenant(name: &str) -> Result<TenantId, InvalidGrants> {
    match name.parse::<TenantId>() {
        Ok(tenant) if tenant.as_str() == name => Ok(tenant),
        Ok(_) => Err(InvalidGrants::TenantWithColon { name: name.to_owned() }),
        Err(error) => Err(InvalidGrants::Tenant { name: name.to_owned(), error }),
    }
}

/// The streams that grants allow for a tenant and a role. `None` if no grant applies.
///
/// With `must_be_named`, grants for all tenants do not count.
pub(crate) fn policy_of(
    grants: &[Grant],
    tenant: &TenantId,
    role: AccessRole,
    must_be_named: bool,
) -> Option<AccessPolicy> {
    let mut any_of = Vec::new();
    for grant in grants {
        let covers = grant.tenants.contains(tenant) || (grant.has_all_tenants && !must_be_named);
        if !covers || !grant.has_role(role) {
            continue;
        }
        if grant.selectors.is_empty() {
            return Some(AccessPolicy::Unrestricted);
        }
        any_of.extend_from_slice(&grant.selectors);
    }
    (!any_of.is_empty()).then_some(AccessPolicy::AnyOf(any_of))
}

/// The tenants for which grants have a role.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GrantedTenants<'a> {
    None,
    One(&'a TenantId),
    Several,
    All,
}

pub(crate) fn tenants_with(grants: &[Grant], role: AccessRole) -> GrantedTenants<'_> {
    let mut found = GrantedTenants::None;
    for grant in grants.iter().filter(|grant| grant.has_role(role)) {
        if grant.has_all_tenants {
            return GrantedTenants::All;
        }
        for tenant in &grant.tenants {
            found = match found {
                GrantedTenants::None => GrantedTenants::One(tenant),
                GrantedTenants::One(first) if first == tenant => found,
                _ => GrantedTenants::Several,
            };
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compile(json: &str, holder: Holder) -> Result<Vec<Grant>, InvalidGrants> {
        compile_grants(&serde_json::from_str::<Vec<GrantText>>(json).unwrap(), holder)
    }

    /// `None` for no access, 0 for all streams, and otherwise the number of selectors.
    fn selectors(grants: &[Grant], tenant: &str, role: AccessRole) -> Option<usize> {
        policy_of(grants, &tenant.parse().unwrap(), role, false).map(|policy| match policy {
            AccessPolicy::Unrestricted => 0,
            AccessPolicy::AnyOf(selectors) => selectors.len(),
        })
    }

    #[test]
    fn selectors_combine_for_each_tenant_and_role() {
        let json = r#"[
            {"tenants": ["*"], "roles": ["read"], "selectors": ["{env=\"dev\"}"]},
            {"tenants": ["a"], "roles": ["read"], "selectors": ["{env!=\"prod\"}"]},
            {"tenants": ["a"], "roles": ["write"]},
            {"tenants": ["b"], "roles": ["read"]}]"#;
        let grants = compile(json, Holder::Other).unwrap();
        assert_eq!(selectors(&grants, "a", AccessRole::Read), Some(2));
        assert_eq!(selectors(&grants, "a", AccessRole::Write), Some(0));
        assert_eq!(selectors(&grants, "b", AccessRole::Read), Some(0));
        assert_eq!(selectors(&grants, "b", AccessRole::Write), None);
        assert_eq!(selectors(&grants, "c", AccessRole::Read), Some(1), "a grant for all keeps its selectors");
        assert_eq!(policy_of(&grants, &"c".parse().unwrap(), AccessRole::Read, true), None);

        assert_eq!(tenants_with(&grants, AccessRole::Read), GrantedTenants::All);
        assert_eq!(tenants_with(&grants[1..], AccessRole::Read), GrantedTenants::Several);
        assert_eq!(tenants_with(&grants, AccessRole::Write), GrantedTenants::One(&"a".parse().unwrap()));
        assert_eq!(tenants_with(&grants, AccessRole::Rules), GrantedTenants::None);
    }

    #[test]
    fn a_claim_cannot_name_all_tenants() {
        let grants = compile(r#"[{"tenants": ["$claim"], "roles": ["read"]}]"#, Holder::Person).unwrap();
        let grants = [grants[0].with_claim(&["*".parse().unwrap(), "a".parse().unwrap()])];
        assert_eq!(selectors(&grants, "a", AccessRole::Read), Some(0));
        assert_eq!(selectors(&grants, "b", AccessRole::Read), None);
    }

    #[test]
    fn misleading_grants_are_refused() {
        for (json, reason) in [
            ("[]", "no grants"),
            (r#"[{"tenants": ["a"]}]"#, "needs roles"),
            (r#"[{"roles": ["read"]}]"#, "needs tenants"),
            (r#"[{"tenants": ["a"], "roles": ["admin"]}]"#, "whole cluster"),
            (r#"[{"roles": ["monitor"], "selectors": ["{a=\"b\"}"]}]"#, "whole cluster"),
            (r#"[{"tenants": ["a:b"], "roles": ["read"]}]"#, "colon"),
            (r#"[{"tenants": ["a|b"], "roles": ["read"]}]"#, "unsupported character"),
            (r#"[{"tenants": [".."], "roles": ["read"]}]"#, "'..'"),
            (r#"[{"tenants": ["$claim"], "roles": ["read"]}]"#, "only people"),
            (r#"[{"tenants": ["a"], "roles": ["read"], "selectors": ["{}"]}]"#, "no matcher"),
            (r#"[{"tenants": ["a"], "roles": ["read"], "selectors": ["{a=\"b\"} |= `c`"]}]"#, "selector"),
        ] {
            let error = compile(json, Holder::Other).unwrap_err().to_string();
            assert!(error.contains(reason), "{json}: {error}");
        }
    }
}
