//! Selects tenants for requests that name several.
//!
//! Their rows have the tenant as the label `__tenant_id__`. Matchers on that label select among the tenants
//! of the request. They are evaluated here and removed, because stored streams do not have the label.

use larch_api::ReadAccess;
use larch_logql::{Expr, LabelMatcher, ParseError, SemanticError, check_matcher_regexes, parse, scans};
use larch_proto::{AccessPolicy, PieceTenant};
use larch_types::{Matcher, ORIGINAL_TENANT_LABEL, TENANT_LABEL, TenantId, TenantSet};

use crate::error::ReadError;

/// Tenants that a query selects, and the query without matchers on the tenant.
pub(crate) struct TenantSelection {
    /// Empty if the matchers exclude all tenants of the request.
    pub(crate) tenants: Vec<PieceTenant>,
    pub(crate) expr: Expr,
    pub(crate) query: String,
}

/// Selects the tenants of a query. `text` is the text of `expr`.
pub(crate) fn select_tenants(
    access: &ReadAccess,
    mut expr: Expr,
    text: &str,
) -> Result<TenantSelection, ReadError> {
    // Selectors are compiled here, by ingesters and by planners before a querier checks the whole query.
    check_matcher_regexes(scans(&expr).iter().flat_map(|scan| scan.matchers))?;
    let selectors = match &mut expr {
        Expr::Log(log) => vec![&mut log.matchers],
        Expr::Metric(metric) => metric.selectors_mut(),
    };
    let names_tenant =
        |matcher: &Matcher| matcher.name == TENANT_LABEL || matcher.name == ORIGINAL_TENANT_LABEL;
    let changes = access.tenants.single().is_err()
        && selectors.iter().any(|matchers| matchers.iter().any(names_tenant));
    let tenants = select_tenants_of_selectors(access, selectors)?;
    let query = if changes { expr.to_string() } else { text.to_owned() };
    if changes {
        // The remaining selector may match all streams, which is not allowed.
        parse(&query)?;
    }
    Ok(TenantSelection { tenants, expr, query })
}

/// Selects the tenants of plain selectors. A selector with matchers on the tenant only selects all their
/// streams.
pub(crate) fn select_tenants_of_selectors(
    access: &ReadAccess,
    selectors: Vec<&mut Vec<Matcher>>,
) -> Result<Vec<PieceTenant>, ReadError> {
    let tenants = &access.tenants;
    if tenants.single().is_ok() {
        return Ok(visible(access, tenants.as_slice()));
    }
    let mut chosen: Option<Vec<TenantId>> = None;
    for matchers in selectors {
        let here = choose(tenants, matchers)?;
        if chosen.as_ref().is_some_and(|known| *known != here) {
            return Err(ReadError::TenantsDiffer);
        }
        chosen = Some(here);
    }
    let chosen = chosen.unwrap_or_else(|| tenants.as_slice().to_vec());
    Ok(visible(access, &chosen))
}

/// Returns the tenants that match, and removes the matchers on the tenant. A matcher on
/// `original___tenant_id__` refers to a stored label `__tenant_id__` and is renamed.
fn choose(tenants: &TenantSet, matchers: &mut Vec<Matcher>) -> Result<Vec<TenantId>, ReadError> {
    let mut chosen = tenants.as_slice().to_vec();
    for matcher in matchers.iter().filter(|matcher| matcher.name == TENANT_LABEL) {
        let compiled = LabelMatcher::new(matcher)
            .map_err(|error| ParseError::Semantic(SemanticError::Regex(error.to_string())))?;
        chosen.retain(|tenant| compiled.matches(tenant.as_str().as_bytes()));
    }
    matchers.retain(|matcher| matcher.name != TENANT_LABEL);
    for matcher in matchers.iter_mut().filter(|matcher| matcher.name == ORIGINAL_TENANT_LABEL) {
        matcher.name = TENANT_LABEL.to_owned();
    }
    Ok(chosen)
}

/// Returns the tenants of a piece. Queriers add the tenant label only if a piece names several tenants. If
/// just one of several is selected, this adds another one without any visible rows.
fn visible(access: &ReadAccess, chosen: &[TenantId]) -> Vec<PieceTenant> {
    let mut tenants: Vec<PieceTenant> = chosen
        .iter()
        .map(|tenant| PieceTenant { tenant: tenant.clone(), policy: access.policy(tenant) })
        .collect();
    if let [alone] = chosen
        && let Some(other) = access.tenants.as_slice().iter().find(|tenant| *tenant != alone)
    {
        tenants.push(PieceTenant { tenant: other.clone(), policy: AccessPolicy::AnyOf(Vec::new()) });
    }
    tenants
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the tenants, with a star if their rows are hidden, and the query; or the error.
    fn selected(header: &str, query: &str) -> Result<(String, String), String> {
        let access = ReadAccess::unrestricted(header.parse().unwrap());
        let selected =
            select_tenants(&access, parse(query).unwrap(), query).map_err(|error| error.to_string())?;
        let names: Vec<String> = selected
            .tenants
            .iter()
            .map(|tenant| {
                format!("{}{}", tenant.tenant, if tenant.policy.is_restricted() { "*" } else { "" })
            })
            .collect();
        Ok((names.join(" "), selected.query))
    }

    #[track_caller]
    fn check(header: &str, query: &str, tenants: &str, stored: &str) {
        assert_eq!(selected(header, query), Ok((tenants.to_owned(), stored.to_owned())), "{header} {query}");
    }

    #[test]
    fn tenant_matchers_select_tenants() {
        check("a|b|c", r#"{x="1"}"#, "a b c", r#"{x="1"}"#);
        check("a|b|c", r#"{x="1",   y="2"}"#, "a b c", r#"{x="1",   y="2"}"#);
        check("a|b|c", r#"{x="1", __tenant_id__!="b"}"#, "a c", r#"{x="1"}"#);
        check("a|b|c", r#"{x="1", __tenant_id__=~"a|z"}"#, "a b*", r#"{x="1"}"#);
        check("a|b|c", r#"{x="1", __tenant_id__=~".", __tenant_id__="c"}"#, "c a*", r#"{x="1"}"#);
        check("a|b", r#"{x="1", __tenant_id__="z"}"#, "", r#"{x="1"}"#);
        check("a|b", r#"{original___tenant_id__="s"}"#, "a b", r#"{__tenant_id__="s"}"#);
        check("a", r#"{__tenant_id__="s"}"#, "a", r#"{__tenant_id__="s"}"#);
        check("a|b", "vector(1)", "a b", "vector(1)");
    }

    #[test]
    fn rejects_parts_with_different_tenants() {
        let leg = |tenant: &str| format!(r#"rate({{x="1", __tenant_id__="{tenant}"}}[1m])"#);
        let same = format!("{} / {}", leg("a"), leg("a"));
        check("a|b", &same, "a b*", r#"(rate({x="1"}[1m]) / rate({x="1"}[1m]))"#);
        let differ = format!("{} / {}", leg("a"), leg("b"));
        assert_eq!(
            selected("a|b", &differ).unwrap_err(),
            "the parts of a query cannot select different tenants"
        );
    }

    #[test]
    fn rejects_selectors_with_only_tenant_matchers() {
        let error = selected("a|b", r#"{__tenant_id__="a"}"#).unwrap_err();
        assert!(error.starts_with("parse error : queries require at least one regexp"), "{error}");
        let mut alone = larch_logql::parse_selector(r#"{__tenant_id__="a"}"#).unwrap();
        let access = ReadAccess::unrestricted("a|b".parse().unwrap());
        let tenants = select_tenants_of_selectors(&access, vec![&mut alone]).unwrap();
        assert_eq!((tenants.len(), alone.len()), (2, 0));
        assert!(!tenants[0].policy.is_restricted() && tenants[1].policy.is_restricted());
    }
}
