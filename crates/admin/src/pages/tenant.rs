//! `/larch/api/v1/tenant`: the current activity of a tenant in the whole cluster, beside its limits.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use http::{Extensions, HeaderMap, StatusCode};
use larch_limits::{LimitsSettings, RateStrategy};
use larch_membership::ServiceKind;
use larch_proto::{OverviewRequest, OverviewResponse, RefusedLines};
use larch_role::{Host, MemberOverview};
use larch_routes::cluster::{
    TENANT, TenantIngestion, TenantRefusal, TenantRetention, TenantRuleGroups, TenantState, TenantStreams,
};
use larch_runtime::{Handlers, plain, success};
use larch_types::{TenantId, Timestamp};
use tracing::Span;

const ASKED: [ServiceKind; 3] = [ServiceKind::Distributor, ServiceKind::Ingester, ServiceKind::Ruler];

const BYTES_PER_MB: f64 = 1_048_576.0;

pub fn tenant_page(host: &Host) -> Router {
    Handlers::new(Arc::new(host.clone())).add(&TENANT, show).into_router()
}

async fn show(State(host): State<Arc<Host>>, headers: HeaderMap, extensions: Extensions) -> Response {
    match host.tenancy.single_read_access(&headers, &extensions) {
        // The numbers include hidden streams, and the texts of refusals name them.
        Ok(access) if access.policy.is_restricted() => plain(
            StatusCode::FORBIDDEN,
            "this page covers all streams, so it needs a grant without selectors\n",
        ),
        Ok(access) => {
            Span::current().record("tenant", access.tenant.as_str());
            success(&TENANT, &describe(&host, &access.tenant).await)
        }
        Err(error) => {
            let status = StatusCode::from_u16(error.kind().http()).unwrap_or(StatusCode::BAD_REQUEST);
            plain(status, format!("{error}\n"))
        }
    }
}

async fn describe(host: &Host, tenant: &TenantId) -> TenantState {
    let request = OverviewRequest { tenant: Some(tenant.clone()), lists_tenants: false };
    let overviews = host.overviews(&ASKED, &request).await;
    let answers: Vec<&OverviewResponse> = overviews.iter().flat_map(|overview| &overview.answer).collect();
    let groups: BTreeSet<&u64> = answers.iter().flat_map(|answer| &answer.rule_groups).collect();
    let limits = host.limits.limits(tenant);
    let view = host.members.view();
    let count = |kind| view.alive(kind).count().max(1) as u64;
    let expires = host.limits.is_retention_enabled();
    let retention =
        Some(limits.retention_period.to_std().as_secs()).filter(|seconds| expires && *seconds > 0);
    TenantState {
        tenant: tenant.to_string(),
        ingestion: TenantIngestion {
            bytes_per_second: answers.iter().map(|answer| answer.bytes_per_second).fold(0.0, |a, b| a + b),
            lines_per_second: answers.iter().map(|answer| answer.lines_per_second).fold(0.0, |a, b| a + b),
            limit_bytes_per_second: rate_limit(&limits, count(ServiceKind::Distributor)),
        },
        streams: TenantStreams {
            active: answers.iter().map(|answer| answer.active_streams).fold(0, u64::saturating_add),
            limit: stream_limit(&limits, count(ServiceKind::Ingester)),
        },
        rule_groups: TenantRuleGroups {
            count: groups.len(),
            limit: Some(u64::from(limits.ruler_max_rule_groups_per_tenant)).filter(|limit| *limit > 0),
            alert_history: answers.iter().any(|answer| answer.writes_alert_history),
        },
        retention: TenantRetention {
            seconds: retention,
            stream_rules: if expires { limits.retention_stream.len() } else { 0 },
        },
        refusals: Vec::from_iter(merge_refusals(&answers).iter().map(show_refusal)),
        warnings: Vec::from_iter(overviews.iter().filter_map(MemberOverview::warning)),
    }
}

fn rate_limit(limits: &LimitsSettings, distributors: u64) -> f64 {
    let rate = limits.ingestion_rate_mb.max(0.0) * BYTES_PER_MB;
    match limits.ingestion_rate_strategy {
        RateStrategy::Global => rate,
        RateStrategy::Local => rate * distributors as f64,
    }
}

/// The lower one of the global limit and the sum of the local ones. `None` if neither is set.
fn stream_limit(limits: &LimitsSettings, ingesters: u64) -> Option<u64> {
    let both =
        [u64::from(limits.max_global_streams_per_user), u64::from(limits.max_streams_per_user) * ingesters];
    both.into_iter().filter(|limit| *limit > 0).min()
}

/// Sums the refusals of all distributors by reason. The latest comes first.
fn merge_refusals(answers: &[&OverviewResponse]) -> Vec<RefusedLines> {
    let mut all: Vec<&RefusedLines> = answers.iter().flat_map(|answer| &answer.refusals).collect();
    all.sort_by_key(|refused| Reverse(refused.last_time_ns));
    let mut merged: Vec<RefusedLines> = Vec::new();
    for refused in all {
        match merged.iter_mut().find(|sum| sum.reason == refused.reason) {
            None => merged.push(refused.clone()),
            Some(sum) => {
                sum.lines = sum.lines.saturating_add(refused.lines);
                sum.bytes = sum.bytes.saturating_add(refused.bytes);
            }
        }
    }
    merged
}

fn show_refusal(refused: &RefusedLines) -> TenantRefusal {
    TenantRefusal {
        reason: refused.reason.clone(),
        lines: refused.lines,
        bytes: refused.bytes,
        last_time: Timestamp::from_nanos(refused.last_time_ns).to_string(),
        last_error: refused.last_error.clone(),
    }
}
