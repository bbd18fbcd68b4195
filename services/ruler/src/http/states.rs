//! Rules and alerts with their states, in the form of Prometheus' API. Grafana shows them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::response::Response;
use futures_util::future::{join_all, try_join_all};
use http::StatusCode;
use http::request::Parts;
use larch_api::{Authority, Form, TenantAccess};
use larch_membership::ServiceKind;
use larch_rpc::CallError;
use larch_rules::{ActiveAlert, AlertState, RuleKind, RuleProgram};
use larch_types::{Labels, Span, TenantId, Timestamp};
use serde_json::{Map, Value, json};

use super::answers::{Refusal, status, success, turn};
use crate::group::{RuleStatus, RunningGroup};
use crate::ruler::Ruler;

/// Other rulers answer from memory.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A client that stores a group waits for the announcement.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Only groups with source tenants have this key, which Mimir has too.
const SOURCE_TENANTS: &str = "sourceTenants";

const NEVER: &str = "0001-01-01T00:00:00Z";

pub(super) async fn rules(
    State(ruler): State<Arc<Ruler>>,
    RawQuery(query): RawQuery,
    head: Parts,
) -> Result<Response, Refusal> {
    let access = access(&ruler, &head)?;
    let invalid = |text: String| Refusal::Json { status: StatusCode::BAD_REQUEST, kind: "bad_data", text };
    let form =
        Form::parse(b"", query.as_deref().unwrap_or_default()).map_err(|error| invalid(error.to_string()))?;
    let kind = match form.get("type") {
        "" => None,
        "alert" => Some("alerting"),
        "record" => Some("recording"),
        other => return Err(invalid(format!("not supported value {other:?}"))),
    };
    let [files, groups, names] = ["file", "rule_group", "rule_name"].map(|name| wanted(&form, name));
    let is_wanted = |list: &BTreeSet<String>, value: &Value| {
        list.is_empty() || value.as_str().is_some_and(|value| list.contains(value))
    };
    listed(&ruler, &access, "groups", move |mut found| {
        found.retain(|group| is_wanted(&files, &group["file"]) && is_wanted(&groups, &group["name"]));
        for group in &mut found {
            if let Some(rules) = group["rules"].as_array_mut() {
                rules.retain(|rule| {
                    is_wanted(&names, &rule["name"])
                        && kind.is_none_or(|kind| rule["type"].as_str() == Some(kind))
                });
            }
        }
        if kind.is_some() || !names.is_empty() {
            found.retain(|group| group["rules"].as_array().is_some_and(|rules| !rules.is_empty()));
        }
        found
    })
    .await
}

pub(super) async fn alerts(State(ruler): State<Arc<Ruler>>, head: Parts) -> Result<Response, Refusal> {
    let access = access(&ruler, &head)?;
    listed(&ruler, &access, "alerts", |groups| {
        let mut alerts = Vec::new();
        for mut group in groups {
            for rule in group["rules"].as_array_mut().into_iter().flatten() {
                if let Some(of_rule) = rule.get_mut("alerts").and_then(Value::as_array_mut) {
                    alerts.append(of_rule);
                }
            }
        }
        alerts
    })
    .await
}

/// Values of a repeatable parameter. Some clients append brackets to its name.
fn wanted(form: &Form, name: &str) -> BTreeSet<String> {
    let with_brackets = format!("{name}[]");
    form.all(name).chain(form.all(&with_brackets)).map(str::to_owned).collect()
}

fn access(ruler: &Ruler, head: &Parts) -> Result<TenantAccess, Refusal> {
    ruler.tenancy.whole_tenant(&head.headers, &head.extensions).map_err(|error| match status(&error) {
        StatusCode::UNAUTHORIZED => Refusal::Text(StatusCode::UNAUTHORIZED, error.to_string()),
        status => Refusal::Json { status, kind: "bad_data", text: error.to_string() },
    })
}

/// Answers with what `select` makes of the groups of all rulers, which are sorted by file and name. Fails if a ruler does
/// not answer, because its alerts would look resolved.
async fn listed(
    ruler: &Ruler,
    TenantAccess { tenant, authority, .. }: &TenantAccess,
    key: &'static str,
    select: impl FnOnce(Vec<Value>) -> Vec<Value> + Send + 'static,
) -> Result<Response, Refusal> {
    let _turn = turn(&ruler.requests.listings, tenant).await?;
    let own = ruler.groups_of(tenant);
    let mut groups = Vec::new();
    // Without sharding, every ruler evaluates all groups.
    if ruler.settings.enable_sharding {
        let view = ruler.services.members.view();
        let others = view.alive(ServiceKind::Ruler).filter(|member| member.node != ruler.node);
        let calls = others.map(|member| ruler.ask_for_groups(&member.address, tenant, TIMEOUT));
        let answers = try_join_all(calls).await;
        let failed = |error: CallError| Refusal::Json {
            status: StatusCode::INTERNAL_SERVER_ERROR,
            kind: "server_error",
            text: format!("a ruler does not answer: {error}"),
        };
        groups.extend(answers.map_err(failed)?.into_iter().flatten());
    }
    let memory = ruler.requests.memory.of(tenant);
    let authority = Arc::clone(authority);
    let answer = ruler.requests.workers.run(tenant, move |_| {
        groups.extend(shown_groups(&own));
        groups.retain(|group| may_see(&*authority, group));
        let name = |group: &Value, key: &str| group[key].as_str().unwrap_or_default().to_owned();
        groups.sort_by_cached_key(|group| (name(group, "file"), name(group, "name")));
        success(key, select(groups), memory)
    });
    answer.await?
}

/// Alerts show results of a group's source tenants, so the caller needs all streams of these.
fn may_see(authority: &dyn Authority, group: &Value) -> bool {
    let mut sources = group[SOURCE_TENANTS].as_array().into_iter().flatten();
    sources.all(|name| {
        let source = name.as_str().and_then(|name| name.parse::<TenantId>().ok());
        source.is_some_and(|source| authority.require_whole(&source).is_ok())
    })
}

/// Makes all rulers load the rules of a tenant: one that has none of its groups does so when it is asked for them. The
/// others poll the tenant anyway, and an unreachable one finds it with its next scan.
pub(super) async fn announce(ruler: &Ruler, tenant: &TenantId) {
    ruler.touch(tenant);
    if ruler.settings.enable_sharding {
        let view = ruler.services.members.view();
        let others = view.alive(ServiceKind::Ruler).filter(|member| member.node != ruler.node);
        join_all(others.map(|member| ruler.fetch_groups(&member.address, tenant, ANNOUNCE_TIMEOUT))).await;
    }
}

pub(crate) fn shown_groups(groups: &[Arc<RunningGroup>]) -> Vec<Value> {
    groups.iter().map(|group| shown_group(group)).collect()
}

fn shown_group(group: &RunningGroup) -> Value {
    let status = group.status.lock().clone();
    let rules: Vec<Value> = group
        .program
        .rules
        .iter()
        .zip(&status.rules)
        .map(|(rule, status)| shown_rule(rule, status))
        .collect();
    let mut shown = json!({
        "name": group.id.name,
        "file": group.id.namespace,
        "rules": rules,
        "interval": seconds(group.schedule.interval()),
        "limit": group.group().limit,
        "lastEvaluation": time(status.evaluated_at),
        "evaluationTime": status.took.as_secs_f64(),
    });
    let sources = &group.group().source_tenants;
    if !sources.is_empty() {
        shown[SOURCE_TENANTS] = sources.iter().map(TenantId::as_str).collect();
    }
    shown
}

fn shown_rule(rule: &RuleProgram, status: &RuleStatus) -> Value {
    let query = rule.metric.as_ref().map_or_else(|| rule.query.clone(), ToString::to_string);
    let mut shown = Map::new();
    if let RuleKind::Alerting(timing) = rule.kind {
        let active = status.alerts.iter().filter(|(_, alert)| alert.state != AlertState::Inactive);
        let alerts: Vec<Value> = active.map(|(labels, alert)| shown_alert(labels, alert)).collect();
        shown.insert("state".to_owned(), status.alerts.state().to_string().into());
        shown.insert("name".to_owned(), rule.name.as_str().into());
        shown.insert("query".to_owned(), query.into());
        shown.insert("duration".to_owned(), seconds(timing.hold));
        shown.insert("keepFiringFor".to_owned(), seconds(timing.keep_firing_for));
        shown.insert("labels".to_owned(), json!(rule.labels));
        shown.insert("annotations".to_owned(), json!(rule.annotations));
        shown.insert("alerts".to_owned(), alerts.into());
    } else {
        shown.insert("name".to_owned(), rule.name.as_str().into());
        shown.insert("query".to_owned(), query.into());
        if !rule.labels.is_empty() {
            shown.insert("labels".to_owned(), json!(rule.labels));
        }
    }
    if rule.is_sql {
        shown.insert("language".to_owned(), "sql".into());
    }
    let kind = if rule.kind == RuleKind::Recording { "recording" } else { "alerting" };
    shown.insert("health".to_owned(), status.health.name().into());
    shown.insert("lastError".to_owned(), status.last_error.as_str().into());
    shown.insert("type".to_owned(), kind.into());
    shown.insert("lastEvaluation".to_owned(), time(status.evaluated_at).into());
    shown.insert("evaluationTime".to_owned(), status.took.as_secs_f64().into());
    shown.into()
}

fn shown_alert(labels: &Labels, alert: &ActiveAlert) -> Value {
    let labels: Map<String, Value> =
        labels.iter().map(|label| (label.name.to_string(), (*label.value).into())).collect();
    json!({
        "labels": labels,
        "annotations": alert.annotations,
        "state": alert.state.to_string(),
        "activeAt": alert.active_at.to_string(),
        "value": exponent_text(alert.value),
    })
}

/// Whole seconds without a fraction, as Go writes them.
fn seconds(span: Span) -> Value {
    if span.nanos() % 1_000_000_000 == 0 {
        return (span.nanos() / 1_000_000_000).into();
    }
    span.as_secs_f64().into()
}

fn time(time: Option<Timestamp>) -> String {
    time.map_or_else(|| NEVER.to_owned(), |time| time.to_string())
}

/// A number like Go's `%e` with as many digits as needed: `1.5e+01`.
fn exponent_text(value: f64) -> String {
    if value.is_nan() {
        return "NaN".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let text = format!("{value:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(("+", exponent), |exponent| ("-", exponent));
    format!("{digits}e{sign}{exponent:0>2}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_an_exponent() {
        for (value, want) in [
            (15.0, "1.5e+01"),
            (0.0, "0e+00"),
            (-0.001, "-1e-03"),
            (1e300, "1e+300"),
            (f64::INFINITY, "+Inf"),
        ] {
            assert_eq!(exponent_text(value), want);
        }
    }
}
