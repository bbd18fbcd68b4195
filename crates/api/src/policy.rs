//! Label policies: the header that narrows them, and the streams and limits that they hide.

use std::collections::BTreeMap;
use std::fmt;

use http::{HeaderMap, HeaderName};
use larch_logql::{check_matcher_regexes, parse_any_selector};
use larch_proto::{AccessPolicy, Selector};
use larch_types::{ErrorKind, MatchOp, Matcher, TenantId, quoted};
use serde_json::{Map, Value};

use crate::authority::Denial;
use crate::request::decode_escapes;

/// `X-Prom-Label-Policy: shop:%7Benv%3D%22dev%22%7D`. Several values, or values with commas between them, are alternatives.
const LABEL_POLICY: HeaderName = HeaderName::from_static("x-prom-label-policy");

/// The header is parsed on an async thread.
const MAX_HEADER_BYTES: usize = 8 << 10;

/// Narrowing combines each selector of a grant with each of the header. These limit the result: the first for one tenant,
/// the second for all tenants of a request.
const MAX_NARROWED_SELECTORS: usize = 256;
const MAX_NARROWED_BYTES: usize = 32 << 10;

/// The label and its value of the streams in which rulers record the changes of alerts.
pub const ALERT_HISTORY: (&str, &str) = ("service_name", "alert-history");

/// Labels of the streams that Loki writes about other streams.
pub const INTERNAL_LABELS: [&str; 2] = ["__aggregated_metric__", "__pattern__"];

/// Limits with a list or a block as their value that contain only names. Clients read them to find services and levels.
const LIMITS_WITH_NAMES: [&str; 3] = ["discover_service_name", "log_level_fields", "otlp_config"];

/// The selectors in the header of a request, by tenant.
pub(crate) struct HeaderPolicies {
    by_tenant: BTreeMap<TenantId, Vec<Selector>>,
    bytes_left: usize,
}

impl HeaderPolicies {
    /// If a process has a `single` tenant, all selectors apply to it. Otherwise a proxy that uses another name for the
    /// tenant would restrict nothing.
    pub(crate) fn read(headers: &HeaderMap, single: Option<&TenantId>) -> Result<Self, Denial> {
        let values = headers.get_all(LABEL_POLICY);
        if values.iter().map(|value| value.len() + 1).sum::<usize>() > MAX_HEADER_BYTES {
            return Err(invalid(format_args!("it is longer than {MAX_HEADER_BYTES} bytes")));
        }
        let mut by_tenant: BTreeMap<TenantId, Vec<Selector>> = BTreeMap::new();
        for value in values {
            for entry in value.to_str().map_err(|_| invalid("it is not ASCII"))?.split(',') {
                let (tenant, selector) = parse_entry(entry.trim())?;
                by_tenant.entry(single.cloned().unwrap_or(tenant)).or_default().push(hide_unnamed(selector));
            }
        }
        Ok(Self { by_tenant, bytes_left: MAX_NARROWED_BYTES })
    }

    /// A header for other tenants would restrict nothing, although its sender relies on it.
    pub(crate) fn check_tenants(&self, tenants: &[TenantId]) -> Result<(), Denial> {
        if self.by_tenant.is_empty() || tenants.iter().any(|tenant| self.by_tenant.contains_key(tenant)) {
            return Ok(());
        }
        Err(invalid("it names no tenant of the request"))
    }

    /// The streams that both the grant and the header allow.
    pub(crate) fn narrow(
        &mut self,
        tenant: &TenantId,
        granted: AccessPolicy,
    ) -> Result<AccessPolicy, Denial> {
        let Some(requested) = self.by_tenant.remove(tenant) else { return Ok(granted) };
        let all_streams = [Selector::default()];
        let granted = granted.selectors().unwrap_or(&all_streams);
        let bytes = text_bytes(granted) * requested.len() + text_bytes(&requested) * granted.len();
        if granted.len() * requested.len() > MAX_NARROWED_SELECTORS || bytes > self.bytes_left {
            return Err(invalid(format_args!(
                "combined with the grants, it has more than {MAX_NARROWED_SELECTORS} selectors or \
                 {MAX_NARROWED_BYTES} bytes"
            )));
        }
        self.bytes_left -= bytes;
        let mut any_of = Vec::new();
        for first in granted {
            for second in &requested {
                // Those of the grant come first, so that the caller's regexes see only granted streams.
                let mut matchers = first.matchers.clone();
                matchers.extend(second.matchers.iter().filter(|one| !first.matchers.contains(one)).cloned());
                any_of.push(Selector { matchers });
            }
        }
        check_matcher_regexes(any_of.iter().flat_map(|selector| &selector.matchers)).map_err(invalid)?;
        Ok(AccessPolicy::AnyOf(any_of))
    }
}

fn parse_entry(entry: &str) -> Result<(TenantId, Selector), Denial> {
    let Some((tenant, encoded)) = entry.split_once(':') else {
        return Err(invalid(format_args!("{} is not <tenant>:<URL-encoded selector>", quoted(entry))));
    };
    let tenant: TenantId = tenant.parse().map_err(invalid)?;
    // A plus is no space here, because regexes have it.
    let text = decode_escapes(encoded.replace('+', "%2B").as_bytes()).map_err(invalid)?;
    let matchers = parse_any_selector(&text).map_err(invalid)?;
    if matchers.is_empty() {
        return Err(invalid("a selector has no matcher"));
    }
    Ok((tenant, Selector { matchers }))
}

fn invalid(reason: impl fmt::Display) -> Denial {
    Denial::new(ErrorKind::Invalid, format!("invalid X-Prom-Label-Policy header: {reason}"))
}

/// Length of all names and values.
pub(crate) fn text_bytes(selectors: &[Selector]) -> usize {
    let matchers = selectors.iter().flat_map(|selector| &selector.matchers);
    matchers.map(|matcher| matcher.name.len() + matcher.value.len()).sum()
}

/// Excludes the streams that describe other streams, except from selectors that name them. The history of an alert on
/// `{env="prod"}` has that label in its lines, so it would match `{env!="prod"}`.
pub(crate) fn hide_internal_streams(policy: AccessPolicy) -> AccessPolicy {
    match policy {
        AccessPolicy::Unrestricted => policy,
        AccessPolicy::AnyOf(selectors) => {
            AccessPolicy::AnyOf(selectors.into_iter().map(hide_unnamed).collect())
        }
    }
}

/// Makes a selector exclude the history of alerts, unless it names it: `service_name="alert-history"`, or the same in a list.
pub fn hide_alert_history(matchers: &mut Vec<Matcher>) {
    let (label, history) = ALERT_HISTORY;
    let decides_history = |matcher: &Matcher| match matcher.op {
        MatchOp::Equal => true,
        // Grafana puts a list into parentheses.
        MatchOp::Regex => matcher.value.split(['|', '(', ':', ')']).any(|value| value == history),
        MatchOp::NotEqual | MatchOp::NotRegex => false,
    };
    if !matchers.iter().any(|matcher| matcher.name == label && decides_history(matcher)) {
        matchers.push(Matcher { name: label.to_owned(), op: MatchOp::NotEqual, value: history.to_owned() });
    }
}

fn hide_unnamed(Selector { mut matchers }: Selector) -> Selector {
    hide_alert_history(&mut matchers);
    for label in INTERNAL_LABELS {
        let names = |matcher: &Matcher| {
            matcher.name == label && matches!(matcher.op, MatchOp::Equal | MatchOp::Regex)
        };
        if !matchers.iter().any(names) {
            matchers.push(Matcher { name: label.to_owned(), op: MatchOp::Equal, value: String::new() });
        }
    }
    Selector { matchers }
}

/// Removes the limits that can contain selectors, queries or label values, if the caller is restricted.
pub fn hide_limits(limits: &mut Map<String, Value>, policy: &AccessPolicy) {
    if policy.is_restricted() {
        limits.retain(|name, value| {
            !(value.is_array() || value.is_object()) || LIMITS_WITH_NAMES.contains(&name.as_str())
        });
    }
}
