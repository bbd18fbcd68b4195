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
use larch_routes::rules::{
    ALERTS, AlertList, GroupList, PrometheusAnswer, RULE_STATES, ShownAlert, ShownGroup, ShownRule,
    ShownState,
};
use larch_routes::{JsonRoute, Seconds};
use larch_rpc::CallError;
use larch_rules::{ActiveAlert, AlertState, RuleKind, RuleProgram};
use larch_types::{Labels, Span, TenantId, Timestamp};
use serde::Serialize;

use super::answers::{Refusal, listing, status, turn};
use crate::group::{RuleStatus, RunningGroup};
use crate::ruler::Ruler;

/// Other rulers answer from memory.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A client that stores a group waits for the announcement.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(1);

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
    let is_wanted = |list: &BTreeSet<String>, value: &str| list.is_empty() || list.contains(value);
    listed(&ruler, &access, &RULE_STATES, move |mut found| {
        found.retain(|group| is_wanted(&files, &group.file) && is_wanted(&groups, &group.name));
        for group in &mut found {
            group
                .rules
                .retain(|rule| is_wanted(&names, &rule.name) && kind.is_none_or(|kind| rule.kind == kind));
        }
        if kind.is_some() || !names.is_empty() {
            found.retain(|group| !group.rules.is_empty());
        }
        GroupList { groups: found }
    })
    .await
}

pub(super) async fn alerts(State(ruler): State<Arc<Ruler>>, head: Parts) -> Result<Response, Refusal> {
    let access = access(&ruler, &head)?;
    listed(&ruler, &access, &ALERTS, |groups| {
        let rules = groups.into_iter().flat_map(|group| group.rules);
        AlertList { alerts: rules.filter_map(|rule| rule.alerts).flatten().collect() }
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
async fn listed<T: Serialize + 'static>(
    ruler: &Ruler,
    TenantAccess { tenant, authority, .. }: &TenantAccess,
    route: &'static JsonRoute<PrometheusAnswer<T>>,
    select: impl FnOnce(Vec<ShownGroup>) -> T + Send + 'static,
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
        groups.sort_by(|one, other| (&one.file, &one.name).cmp(&(&other.file, &other.name)));
        listing(route, select(groups), memory)
    });
    answer.await?
}

/// Alerts show results of a group's source tenants, so the caller needs all streams of these.
fn may_see(authority: &dyn Authority, group: &ShownGroup) -> bool {
    group.source_tenants.iter().all(|name| {
        let source = name.parse::<TenantId>().ok();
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

pub(crate) fn shown_groups(groups: &[Arc<RunningGroup>]) -> Vec<ShownGroup> {
    groups.iter().map(|group| shown_group(group)).collect()
}

fn shown_group(group: &RunningGroup) -> ShownGroup {
    let status = group.status.lock().clone();
    let rules = group.program.rules.iter().zip(&status.rules);
    ShownGroup {
        name: group.id.name.clone(),
        file: group.id.namespace.clone(),
        rules: rules.map(|(rule, status)| shown_rule(rule, status)).collect(),
        interval: seconds(group.schedule.interval()),
        limit: group.group().limit,
        last_evaluation: time(status.evaluated_at),
        evaluation_time: status.took.as_secs_f64(),
        source_tenants: group.group().source_tenants.iter().map(ToString::to_string).collect(),
    }
}

fn shown_rule(rule: &RuleProgram, status: &RuleStatus) -> ShownRule {
    let recording = ShownRule {
        state: None,
        name: rule.name.clone(),
        query: rule.metric.as_ref().map_or_else(|| rule.query.clone(), ToString::to_string),
        duration: None,
        keep_firing_for: None,
        labels: (!rule.labels.is_empty()).then(|| rule.labels.clone()),
        annotations: None,
        alerts: None,
        language: rule.is_sql.then(|| "sql".to_owned()),
        health: status.health.name().to_owned(),
        last_error: status.last_error.clone(),
        kind: "recording".to_owned(),
        last_evaluation: time(status.evaluated_at),
        evaluation_time: status.took.as_secs_f64(),
    };
    let RuleKind::Alerting(timing) = rule.kind else { return recording };
    let active = status.alerts.iter().filter(|(_, alert)| alert.state != AlertState::Inactive);
    ShownRule {
        state: Some(shown_state(status.alerts.state())),
        duration: Some(seconds(timing.hold)),
        keep_firing_for: Some(seconds(timing.keep_firing_for)),
        labels: Some(rule.labels.clone()),
        annotations: Some(rule.annotations.clone()),
        alerts: Some(active.map(|(labels, alert)| shown_alert(labels, alert)).collect()),
        kind: "alerting".to_owned(),
        ..recording
    }
}

fn shown_alert(labels: &Labels, alert: &ActiveAlert) -> ShownAlert {
    ShownAlert {
        labels: labels.iter().map(|label| (label.name.to_string(), label.value.to_string())).collect(),
        annotations: alert.annotations.clone(),
        state: shown_state(alert.state),
        active_at: alert.active_at.to_string(),
        value: exponent_text(alert.value),
    }
}

fn shown_state(state: AlertState) -> ShownState {
    match state {
        AlertState::Inactive => ShownState::Inactive,
        AlertState::Pending => ShownState::Pending,
        AlertState::Firing => ShownState::Firing,
    }
}

fn seconds(span: Span) -> Seconds {
    Seconds(span.as_secs_f64())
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
