//! Reads and changes rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{FromRequest, Path, RawQuery, Request, State};
use axum::response::Response;
use bytes::Bytes;
use http::StatusCode;
use http::request::Parts;
use larch_api::{Authority, Form, TenantAccess};
use larch_logql::Memory;
use larch_routes::rules::{DELETE_GROUP, DELETE_NAMESPACE, SET_GROUP};
use larch_rules::{
    GroupProgram, Rule, RuleBudget, RuleGroup, RuleNamespaces, read_group, write_group, write_namespaces,
};
use larch_types::TenantId;
use tracing::info;

use super::answers::{MAX_WAIT, Refusal, accepted, access, check_source_grants, turn, yaml};
use super::statements::check_statements;
use super::states::announce;
use crate::ruler::Ruler;
use crate::store::{MAX_GROUP_BYTES, StoredGroup};

type Answer = Result<Response, Refusal>;

/// The YAML scanner keeps all tokens of a list or mapping in brackets until its end, with up to 500 bytes for each of
/// these characters. A group of 1,000 rules has about 60,000. Stored groups have no brackets around their rules.
const PUNCTUATION: &[u8] = b",:[]{}?&*!#\"'";
const MAX_PUNCTUATION: usize = 400_000;

/// A valid group, as it is stored.
struct CheckedGroup {
    group: Arc<RuleGroup>,
    text: String,
}

pub(super) async fn list(State(ruler): State<Arc<Ruler>>, RawQuery(query): RawQuery, head: Parts) -> Answer {
    listed(&ruler, &access(&ruler, &head)?, None, query).await
}

pub(super) async fn list_namespace(
    State(ruler): State<Arc<Ruler>>,
    Path(namespace): Path<String>,
    RawQuery(query): RawQuery,
    head: Parts,
) -> Answer {
    let access = access(&ruler, &head)?;
    check_name("namespace", &namespace)?;
    listed(&ruler, &access, Some(namespace), query).await
}

pub(super) async fn show_group(
    State(ruler): State<Arc<Ruler>>,
    Path((namespace, group)): Path<(String, String)>,
    head: Parts,
) -> Answer {
    let TenantAccess { tenant, authority, .. } = access(&ruler, &head)?;
    check_names(&namespace, &group)?;
    let requests = &ruler.requests;
    let _turn = turn(&requests.listings, &tenant).await?;
    let group =
        ruler.rules.objects("GetRuleGroup")?.read(&tenant, &namespace, &group, &requests.workers).await?;
    let group = group.ok_or_else(|| Refusal::not_found("group does not exist"))?;
    check_source_grants(&*authority, &group)?;
    yaml(requests.workers.run(&tenant, move |_| write_group(&group)).await?, requests.memory.of(&tenant))
}

pub(super) async fn set_group(
    State(ruler): State<Arc<Ruler>>,
    Path(namespace): Path<String>,
    head: Parts,
    request: Request,
) -> Answer {
    let TenantAccess { tenant, authority, .. } = access(&ruler, &head)?;
    check_name("namespace", &namespace)?;
    // Before the body is read, so that waiting requests take no memory.
    let turn = turn(&ruler.requests.changes, &tenant).await?;
    let late = |_| Refusal::Text(StatusCode::REQUEST_TIMEOUT, "the group was sent too slowly".to_owned());
    let body = tokio::time::timeout(MAX_WAIT, Bytes::from_request(request, &())).await.map_err(late)?;
    let body = body.map_err(|error| Refusal::Text(error.status(), error.body_text()))?;
    let inner = Arc::clone(&ruler);
    let inner_tenant = tenant.clone();
    let checked = ruler.requests.workers.run(&tenant, move |is_stopped| {
        let mut budget = RuleBudget::new(inner.requests.memory.of(&inner_tenant), is_stopped);
        checked(&inner, &inner_tenant, &*authority, &body, &mut budget)
    });
    let CheckedGroup { group, text } = checked.await??;
    let objects = ruler.rules.objects("SetRuleGroup")?;
    check_statements(&ruler, &tenant, &group).await?;
    let stored = objects.list(&tenant).await?;
    check_totals(&ruler, &tenant, &stored, (&namespace, &group.name), &text)?;
    objects.set(&tenant, &namespace, &group.name, text).await?;
    drop(turn);
    info!(tenant = tenant.as_str(), namespace, group = group.name, "stored a rule group");
    announce(&ruler, &tenant).await;
    Ok(accepted(&SET_GROUP))
}

pub(super) async fn delete_group(
    State(ruler): State<Arc<Ruler>>,
    Path((namespace, group)): Path<(String, String)>,
    head: Parts,
) -> Answer {
    let tenant = access(&ruler, &head)?.tenant;
    check_names(&namespace, &group)?;
    if !ruler.rules.objects("DeleteRuleGroup")?.delete(&tenant, &namespace, &group).await? {
        return Err(Refusal::not_found("group does not exist"));
    }
    info!(tenant = tenant.as_str(), namespace, group, "deleted a rule group");
    ruler.touch(&tenant);
    Ok(accepted(&DELETE_GROUP))
}

pub(super) async fn delete_namespace(
    State(ruler): State<Arc<Ruler>>,
    Path(namespace): Path<String>,
    head: Parts,
) -> Answer {
    let tenant = access(&ruler, &head)?.tenant;
    check_name("namespace", &namespace)?;
    let objects = ruler.rules.objects("DeleteRuleGroup")?;
    let mut groups = objects.list(&tenant).await?;
    groups.retain(|group| group.namespace == namespace);
    if groups.is_empty() {
        return Err(Refusal::not_found("group namespace does not exist"));
    }
    for group in groups {
        objects.delete(&tenant, &namespace, &group.name).await?;
    }
    info!(tenant = tenant.as_str(), namespace, "deleted a rule namespace");
    ruler.touch(&tenant);
    Ok(accepted(&DELETE_NAMESPACE))
}

async fn listed(
    ruler: &Ruler,
    TenantAccess { tenant, authority, .. }: &TenantAccess,
    namespace: Option<String>,
    query: Option<String>,
) -> Answer {
    let requests = &ruler.requests;
    let _turn = turn(&requests.listings, tenant).await?;
    let mut namespaces = ruler.load_rules(tenant, &requests.workers).await?;
    namespaces.retain(|name, _| namespace.as_ref().is_none_or(|wanted| name == wanted));
    for groups in namespaces.values_mut() {
        groups.retain(|group| check_source_grants(&**authority, group).is_ok());
    }
    let memory = requests.memory.of(tenant);
    requests.workers.run(tenant, move |_| shown(namespaces, query.as_deref(), memory)).await?
}

fn shown(mut namespaces: RuleNamespaces, query: Option<&str>, memory: Memory) -> Answer {
    let form =
        Form::parse(b"", query.unwrap_or_default()).map_err(|error| Refusal::invalid(error.to_string()))?;
    let wanted: BTreeSet<(&str, &str)> =
        form.get("labels").split(',').filter_map(|pair| pair.split_once(':')).collect();
    let has_labels = |rule: &Rule| {
        wanted.iter().all(|(name, value)| rule.labels.get(*name).is_some_and(|label| label == value))
    };
    if !wanted.is_empty() {
        for groups in namespaces.values_mut() {
            groups.retain(|group| group.rules.iter().any(has_labels));
        }
    }
    namespaces.retain(|_, groups| !groups.is_empty());
    if namespaces.is_empty() {
        return Err(Refusal::not_found("no rule groups found"));
    }
    yaml(write_namespaces(&namespaces), memory)
}

fn check_names(namespace: &str, group: &str) -> Result<(), Refusal> {
    check_name("namespace", namespace)?;
    check_name("groupname", group)
}

/// Names become object keys in encoded form, so these names would do no harm. Clients expect Loki's answer.
fn check_name(kind: &str, name: &str) -> Result<(), Refusal> {
    if name.split(['/', '\\']).any(|part| part == "..") {
        let text = format!("invalid {kind}: path traversal not allowed");
        return Err(Refusal::Json { status: StatusCode::INTERNAL_SERVER_ERROR, kind: "server_error", text });
    }
    Ok(())
}

/// Rules may read other tenants' logs only if the configuration allows it.
fn check_sources(ruler: &Ruler, tenant: &TenantId, group: &RuleGroup) -> Result<(), Refusal> {
    match ruler.forbidden_source(tenant, group) {
        None => Ok(()),
        Some(source) => Err(Refusal::invalid(format!(
            "group '{}' may not read the logs of tenant '{source}'; see ruler.source_tenants in the configuration",
            group.name
        ))),
    }
}

fn checked(
    ruler: &Ruler,
    tenant: &TenantId,
    authority: &dyn Authority,
    body: &[u8],
    budget: &mut RuleBudget<'_>,
) -> Result<CheckedGroup, Refusal> {
    if body.iter().filter(|byte| PUNCTUATION.contains(byte)).count() > MAX_PUNCTUATION {
        return Err(Refusal::invalid(format!(
            "the group has more than {MAX_PUNCTUATION} punctuation marks; split it"
        )));
    }
    let group = read_group(&String::from_utf8_lossy(body))
        .map_err(|error| Refusal::invalid(format!("unable to decoded rule group: {error}")))?;
    check_name("groupname", &group.name)?;
    check_size(group.text_bytes())?;
    check_limits(ruler, tenant, &group)?;
    let program =
        GroupProgram::new(Arc::new(group), budget).map_err(|error| Refusal::invalid(error.to_string()))?;
    if let Some(error) = program.log_query_error() {
        return Err(Refusal::invalid(error));
    }
    check_source_grants(authority, &program.group)?;
    check_sources(ruler, tenant, &program.group)?;
    let text = write_group(&program.group);
    check_size(text.len())?;
    Ok(CheckedGroup { group: program.group, text })
}

fn check_size(bytes: usize) -> Result<(), Refusal> {
    if bytes as u64 > MAX_GROUP_BYTES {
        return Err(Refusal::invalid(format!(
            "the group is larger than {} MB; split it",
            MAX_GROUP_BYTES >> 20
        )));
    }
    Ok(())
}

fn check_limits(ruler: &Ruler, tenant: &TenantId, group: &RuleGroup) -> Result<(), Refusal> {
    let limit = ruler.limits.limits(tenant).ruler_max_rules_per_rule_group as usize;
    let actual = group.rules.len();
    if limit > 0 && actual > limit {
        return Err(Refusal::invalid(format!(
            "per-user rules per rule group limit (limit: {limit} actual: {actual}) exceeded"
        )));
    }
    let limit = ruler.settings.min_evaluation_interval;
    let actual = group.interval;
    if !actual.is_zero() && actual < limit {
        return Err(Refusal::invalid(format!(
            "the interval of {actual} is shorter than the limit of {limit} (ruler.min_evaluation_interval)"
        )));
    }
    Ok(())
}

/// Checks the limits for all groups of a tenant. A tenant above them may still make its groups smaller.
fn check_totals(
    ruler: &Ruler,
    tenant: &TenantId,
    stored: &[StoredGroup],
    (namespace, name): (&str, &str),
    text: &str,
) -> Result<(), Refusal> {
    let replaced = stored.iter().find(|known| known.namespace == namespace && known.name == name);
    let limit = ruler.limits.limits(tenant).ruler_max_rule_groups_per_tenant as usize;
    let actual = stored.len() + 1;
    if limit > 0 && actual > limit && replaced.is_none() {
        return Err(Refusal::invalid(format!(
            "per-user rule groups limit (limit: {limit} actual: {actual}) exceeded"
        )));
    }
    let growth = (text.len() as u64).saturating_sub(replaced.map_or(0, |known| known.info.size));
    let limit = ruler.settings.max_rules_size_per_tenant.as_u64();
    let actual = stored.iter().map(|known| known.info.size).sum::<u64>() + growth;
    if actual > limit && growth > 0 {
        return Err(Refusal::invalid(format!(
            "all rule groups would have {actual} bytes, and the limit is {limit} (ruler.max_rules_size_per_tenant)"
        )));
    }
    Ok(())
}
