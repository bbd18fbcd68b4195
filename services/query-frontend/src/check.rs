//! Checks a query against the tenant's limits before anything is read.

use std::collections::{BTreeMap, BTreeSet};

use larch_api::{Bounds, INTERNAL_LABELS, QueryTags};
use larch_limits::{BlockedQuery, QueryKind};
use larch_logql::{Expr, Flavor, Regex, Scan, Stage, reach, scans};
use larch_types::{Matcher, Span, Timestamp};

use crate::limits::{LimitError, ReadLimits};
use crate::observe::{QueryType, fnv1};

/// Returns the type of a query for limits, metrics and logs.
pub(crate) fn query_type_of(expr: &Expr) -> QueryType {
    match expr {
        Expr::Metric(_) => QueryType::Metric,
        Expr::Log(log) => {
            let filters = |stage: &Stage| matches!(stage, Stage::LineFilter(_) | Stage::LabelFilter(_));
            if log.pipeline.iter().any(filters) { QueryType::Filter } else { QueryType::Limited }
        }
    }
}

/// Checks the limits on the text of a query, in the same order as Loki.
pub(crate) fn check_query(
    expr: &Expr,
    text: &str,
    limits: &ReadLimits,
    tags: &QueryTags,
) -> Result<(), LimitError> {
    if limits.parallelism == 0 {
        return Err(LimitError::Disabled);
    }
    let reads = scans(expr);
    for scan in &reads {
        check_labels(scan, limits)?;
        check_internal(scan.matchers, tags)?;
    }
    let count: usize = reads.iter().map(|scan| scan.matchers.len()).max().unwrap_or_default();
    if limits.matchers > 0 && count > usize::try_from(limits.matchers).unwrap_or(usize::MAX) {
        return Err(LimitError::Matchers { requested: count, limit: limits.matchers });
    }
    if let Expr::Metric(metric) = expr
        && let Some(reach) = reach(metric)
        && limits.range > Span::ZERO
        && reach.longest_range > limits.range
    {
        return Err(LimitError::Range { requested: reach.longest_range, limit: limits.range });
    }
    if is_blocked(text, query_type_of(expr), limits, tags) {
        return Err(LimitError::Blocked);
    }
    Ok(())
}

/// Checks an SQL statement before it is planned. Its scans are checked like queries.
pub(crate) fn check_statement(text: &str, limits: &ReadLimits, tags: &QueryTags) -> Result<(), LimitError> {
    if limits.parallelism == 0 {
        return Err(LimitError::Disabled);
    }
    if is_blocked(text, QueryType::Sql, limits, tags) { Err(LimitError::Blocked) } else { Ok(()) }
}

fn check_labels(scan: &Scan<'_>, limits: &ReadLimits) -> Result<(), LimitError> {
    let mut present = Vec::new();
    let mut known = BTreeSet::new();
    for matcher in scan.matchers {
        if known.insert(&matcher.name) {
            present.push(matcher.name.clone());
        }
    }
    let mut missing = limits.required_labels.clone();
    missing.retain(|label| !present.contains(label));
    if !missing.is_empty() {
        return Err(LimitError::RequiredLabels { missing, present });
    }
    let required = limits.minimum_labels;
    if present.len() < usize::try_from(required).unwrap_or(usize::MAX) {
        return Err(LimitError::FewLabels { present, required });
    }
    Ok(())
}

/// Only Grafana's Logs Drilldown app may query the streams that Loki writes about other streams.
pub(crate) fn check_internal(matchers: &[Matcher], tags: &QueryTags) -> Result<(), LimitError> {
    let names_internal = matchers.iter().any(|matcher| INTERNAL_LABELS.contains(&matcher.name.as_str()));
    if names_internal && !tags.is_drilldown() { Err(LimitError::InternalStreams) } else { Ok(()) }
}

/// Returns true if a rule blocks the query. Only the first rule that matches the text counts, even if it
/// applies to other query types or tags.
fn is_blocked(text: &str, query_type: QueryType, limits: &ReadLimits, tags: &QueryTags) -> bool {
    let tags: BTreeMap<String, &str> = tags.pairs().collect();
    for limits in &limits.tenant_limits {
        let Some(rule) = limits.blocked_queries.iter().find(|rule| matches_text(rule, text)) else {
            continue;
        };
        let is_of_type =
            rule.types.is_empty() || rule.types.iter().any(|rule_type| is_type(*rule_type, query_type));
        let has_tags = rule.query_tags.iter().all(|(key, value)| {
            tags.get(&key.to_ascii_lowercase()).is_some_and(|found| found.eq_ignore_ascii_case(value))
        });
        if is_of_type && has_tags {
            return true;
        }
    }
    false
}

fn is_type(rule: QueryKind, query_type: QueryType) -> bool {
    matches!(
        (rule, query_type),
        (QueryKind::Metric, QueryType::Metric)
            | (QueryKind::Filter, QueryType::Filter)
            | (QueryKind::Limited, QueryType::Limited)
            // A statement can do what each kind of query does.
            | (_, QueryType::Sql)
    )
}

fn matches_text(rule: &BlockedQuery, text: &str) -> bool {
    if rule.hash != 0 {
        return rule.hash == fnv1(text.as_bytes());
    }
    if rule.pattern.is_empty() || rule.pattern.trim() == text.trim() {
        return true;
    }
    // Like in Loki, a regex that does not compile blocks nothing.
    let regex = || Regex::new(&rule.pattern, Flavor::Search).ok();
    rule.regex && regex().is_some_and(|regex| regex.is_match(text.as_bytes()))
}

/// Returns the part of the range within the lookback limit, or `None` if the whole range is too old.
pub(crate) fn within_lookback(bounds: Bounds, now: Timestamp, lookback: Span) -> Option<Bounds> {
    if lookback.is_zero() {
        return Some(bounds);
    }
    let oldest = now.minus(lookback);
    (bounds.end >= oldest).then(|| Bounds { start: bounds.start.max(oldest), ..bounds })
}

pub(crate) fn check_length(bounds: Bounds, limit: Span) -> Result<(), LimitError> {
    let requested = bounds.length();
    if limit > Span::ZERO && requested > limit {
        Err(LimitError::Length { requested, limit })
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests;
