//! Endpoint for the fields of a selection and their top values.
//!
//! Counts of pieces add up, so a query is split by time and by stream. Values rank by their share of the selected rows, minus
//! their share of the rows of the baseline: a value in 91 % of the rows and in 6 % of the baseline scores 0.85.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use larch_api::{Bounds, Form, JsonBody, ParamError};
use larch_logql::{Expr, StopFlag, parse_log, reads_clock};
use larch_proto::{FieldBatch, FieldSummary, Question, ValueCount};
use larch_routes::explore::{FIELDS, TOP_FIELDS, TOP_VALUES, TopField, TopFields, TopValue};
use larch_types::Timestamp;

use super::execute::{Execution, PieceCounts, QueryResult};
use crate::compute::compute;
use crate::detect::{FieldKind, kind_of};
use crate::error::ReadError;
use crate::observe::{QueryParams, QueryType};
use crate::plan::{build_piece, list_shards};
use crate::run::{PieceResult, Sharing};
use crate::split::split_evenly;
use crate::tenants::TenantSelection;

/// Lower than any difference of shares.
const LAST_SCORE: f64 = -2.0;

struct FieldsRequest {
    query: String,
    bounds: Bounds,
    /// The time range to compare with.
    baseline: Option<Bounds>,
    /// Sorted, without duplicates. Empty means all fields.
    names: Vec<String>,
    /// Maximum number of values of each field.
    limit: u32,
    /// Maximum number of fields.
    field_limit: u32,
}

/// The counts of all pieces of one time range.
#[derive(Default)]
struct MergedFields {
    rows: u64,
    has_more_fields: bool,
    fields: BTreeMap<String, MergedField>,
}

#[derive(Default)]
struct MergedField {
    sources: BTreeSet<String>,
    json_path: Vec<String>,
    rows: u64,
    values: BTreeMap<String, u64>,
    max_error: u64,
}

pub(super) async fn top_values(execution: &mut Execution<'_>) -> Result<JsonBody, ReadError> {
    let params = FieldsRequest::read(&execution.request.form, execution.request.now)?;
    let expr = Expr::Log(parse_log(&params.query)?);
    let logged = QueryParams::new(QueryType::Route(FIELDS.name), &params.query, params.bounds);
    execution.record.params = Some(QueryParams { limit: params.limit, ..logged });
    execution.check_log_query(&expr, &params.query, 0)?;
    let (QueryResult { mut results, statistics, warnings }, of_selection) =
        count_fields(execution, expr, &params).await?;
    execution.record.statistics = statistics;
    let baseline = params.baseline.map(|_| list_batches(results.split_off(of_selection)));
    let rank = move |stop: &StopFlag| rank_fields(list_batches(results), baseline, &params, stop);
    let top = compute(execution.frontend, &execution.request.access.tenants, rank).await?;
    Ok(JsonBody::of_result(&FIELDS, top, |top| &mut top.fields, &execution.shown_statistics(), &warnings))
}

fn list_batches(results: Vec<PieceResult>) -> Vec<FieldBatch> {
    results.into_iter().flat_map(|piece| piece.fields).collect()
}

impl FieldsRequest {
    fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        let bounds = Bounds::read(form, now)?.check()?;
        let names: BTreeSet<&str> = form.all("field").filter(|name| !name.is_empty()).collect();
        if names.len() > TOP_FIELDS.max as usize {
            return Err(ParamError::TooManyNames("field", TOP_FIELDS.max as usize));
        }
        let baseline = match (form.time("baseline_start")?, form.time("baseline_end")?) {
            (None, None) => None,
            (Some(start), Some(end)) if start < end => Some(Bounds { start, end }),
            _ => return Err(ParamError::NamedRange("baseline")),
        };
        Ok(Self {
            query: form.get("query").to_owned(),
            bounds,
            baseline,
            names: names.into_iter().map(str::to_owned).collect(),
            limit: form.count("limit", TOP_VALUES)?,
            field_limit: form.count("field_limit", TOP_FIELDS)?,
        })
    }
}

/// Also returns how many results belong to the selection. Those of the baseline follow them.
async fn count_fields(
    execution: &Execution<'_>,
    expr: Expr,
    params: &FieldsRequest,
) -> Result<(QueryResult, usize), ReadError> {
    let TenantSelection { tenants, expr, query } = execution.select_tenants(expr, &params.query)?;
    execution.check_enabled()?;
    let question = Question::Fields { query, names: params.names.clone() };
    let template = execution.piece_template(tenants, 0);
    let mut pieces = execution.new_pieces();
    let mut counts = PieceCounts::default();
    let mut of_selection = 0;
    for (bounds, is_selection) in [(Some(params.bounds), true), (params.baseline, false)] {
        let Some(bounds) = bounds else { continue };
        let Some(Bounds { start, end }) = execution.clamp(bounds)? else { continue };
        if template.tenants.is_empty() || start >= end {
            continue;
        }
        let extent = execution.estimate_extent(&template.tenants, &expr, (start, end), true).await?;
        let ranges = split_evenly(
            (start, end),
            extent.piece_length(end.since(start), execution.limits.split_interval),
        );
        let shards = extent.shards(ranges.len());
        execution.check_pieces(&extent, ranges.len(), shards)?;
        for range in &ranges {
            for shard in list_shards(shards) {
                pieces.push(build_piece(&template, question.clone(), *range, shard))?;
            }
        }
        counts.ranges += ranges.len();
        counts.shards += if shards > 1 { ranges.len() * shards as usize } else { 0 };
        if is_selection {
            of_selection = pieces.pieces.len();
        }
    }
    if pieces.pieces.is_empty() {
        return Ok((execution.finish(Vec::new(), counts), 0));
    }
    let cache =
        execution.cache_policy(execution.frontend.caches.results.as_ref(), execution.limits.freshness);
    let sharing = if reads_clock(&expr) { Sharing::Private } else { Sharing::Shared(cache) };
    let results = execution.run_pieces(pieces, sharing).await?;
    Ok((execution.finish(results, counts), of_selection))
}

/// Returns the most common fields first, or with a baseline those with the best value. Stops early if the flag is set.
fn rank_fields(
    selection: Vec<FieldBatch>,
    baseline: Option<Vec<FieldBatch>>,
    request: &FieldsRequest,
    stop: &StopFlag,
) -> TopFields {
    let selection = merge(selection, stop);
    let baseline = baseline.map(|batches| merge(batches, stop));
    let mut ranked = Vec::with_capacity(selection.fields.len());
    for (name, field) in selection.fields.into_iter().take_while(|_| !stop.is_set()) {
        ranked.push(rank_values(name, field, selection.rows, baseline.as_ref(), request.limit as usize));
    }
    // The sorts are stable, so equal fields stay sorted by name.
    ranked.sort_by_key(|(_, field)| Reverse(field.rows));
    if baseline.is_some() {
        ranked.sort_by(|one, other| other.0.total_cmp(&one.0));
    }
    TopFields {
        rows: selection.rows,
        baseline_rows: baseline.as_ref().map(|baseline| baseline.rows),
        is_incomplete: selection.has_more_fields || baseline.is_some_and(|baseline| baseline.has_more_fields),
        fields: ranked.into_iter().take(request.field_limit as usize).map(|(_, field)| field).collect(),
    }
}

fn merge(batches: Vec<FieldBatch>, stop: &StopFlag) -> MergedFields {
    let mut all = MergedFields::default();
    for batch in batches.into_iter().take_while(|_| !stop.is_set()) {
        all.rows = all.rows.saturating_add(batch.rows);
        all.has_more_fields |= batch.has_more_fields;
        for FieldSummary { name, sources, json_path, rows, values, max_error } in batch.fields {
            let field = all.fields.entry(name).or_default();
            field.sources.extend(sources);
            if field.json_path.is_empty() {
                field.json_path = json_path;
            }
            field.rows = field.rows.saturating_add(rows);
            field.max_error = field.max_error.saturating_add(max_error);
            for ValueCount { value, rows } in values {
                let sum = field.values.entry(value).or_default();
                *sum = sum.saturating_add(rows);
            }
        }
    }
    all
}

/// Returns the score of the field, and the field with its best values. The selection has `all_rows`.
fn rank_values(
    name: String,
    field: MergedField,
    all_rows: u64,
    baseline: Option<&MergedFields>,
    limit: usize,
) -> (f64, TopField) {
    let MergedField { sources, json_path, rows, values, max_error } = field;
    let absent = MergedField::default();
    let before = baseline.map(|baseline| baseline.fields.get(&name).unwrap_or(&absent));
    let kind = common_kind(&values).name().to_owned();
    let distinct = values.len() as u64;
    let share = |rows: u64, all: u64| rows as f64 / all.max(1) as f64;
    let mut ranked = Vec::with_capacity(values.len());
    for (value, rows) in values {
        let baseline_rows = before.map(|before| before.values.get(&value).copied().unwrap_or(0));
        // Errors must not make a value look new.
        let at_most = baseline_rows.unwrap_or(0).saturating_add(before.map_or(0, |before| before.max_error));
        let score = share(rows, all_rows) - share(at_most, baseline.map_or(0, |baseline| baseline.rows));
        ranked.push((score, TopValue { value, rows, baseline_rows }));
    }
    ranked.sort_by(|one, other| other.0.total_cmp(&one.0));
    // In a small selection, each id has a large share, but explains nothing.
    let is_nearly_unique = distinct > rows / 2;
    let score = ranked.first().filter(|_| !is_nearly_unique).map_or(LAST_SCORE, |(score, _)| *score);
    let field = TopField {
        name,
        kind,
        sources: sources.into_iter().collect(),
        json_path,
        rows,
        baseline_rows: before.map(|before| before.rows),
        cardinality: (max_error == 0).then_some(distinct),
        max_error,
        baseline_max_error: before.map(|before| before.max_error),
        values: ranked.into_iter().take(limit).map(|(_, value)| value).collect(),
    };
    (score, field)
}

/// The type that all values have.
fn common_kind(values: &BTreeMap<String, u64>) -> FieldKind {
    let mut common = None;
    for kind in values.keys().map(|value| kind_of(value)) {
        common = Some(match (common.unwrap_or(kind), kind) {
            (FieldKind::Integer, FieldKind::Number) | (FieldKind::Number, FieldKind::Integer) => {
                FieldKind::Number
            }
            (known, _) if known == kind && kind != FieldKind::Text => kind,
            _ => return FieldKind::Text,
        });
    }
    common.unwrap_or(FieldKind::Text)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Name, maximum error, and values with their rows.
    type Counts<'a> = (&'a str, u64, &'a [(&'a str, u64)]);

    fn batch(rows: u64, fields: &[Counts<'_>]) -> FieldBatch {
        let summary = |(name, max_error, values): &Counts<'_>| FieldSummary {
            name: (*name).to_owned(),
            rows: values.iter().map(|(_, rows)| rows).sum(),
            values: values
                .iter()
                .map(|(value, rows)| ValueCount { value: (*value).to_owned(), rows: *rows })
                .collect(),
            max_error: *max_error,
            ..FieldSummary::default()
        };
        FieldBatch { rows, has_more_fields: false, fields: fields.iter().map(summary).collect() }
    }

    #[track_caller]
    fn check(parameters: &str, baseline: Option<FieldBatch>, want: &[&str]) {
        let selection = vec![
            batch(
                6,
                &[("took", 0, &[("1", 4)]), ("version", 0, &[("a", 4), ("b", 2)]), ("id", 0, &[("x", 1)])],
            ),
            batch(4, &[("took", 1, &[("1.5", 3)]), ("version", 0, &[("a", 2), ("b", 2)])]),
        ];
        let request = FieldsRequest::read(&Form::parse(b"", parameters).unwrap(), Timestamp::EPOCH).unwrap();
        let top = rank_fields(selection, baseline.map(|batch| vec![batch]), &request, &StopFlag::default());
        let show = |field: &TopField| {
            let values: Vec<String> =
                field.values.iter().map(|one| format!("{}={}", one.value, one.rows)).collect();
            format!("{} {} {:?} {}", field.name, field.kind, field.cardinality, values.join(","))
        };
        assert_eq!(top.fields.iter().map(show).collect::<Vec<_>>(), want);
    }

    #[test]
    fn merges_pieces() {
        check(
            "",
            None,
            &["version string Some(2) a=6,b=4", "took float None 1=4,1.5=3", "id string Some(1) x=1"],
        );
        check("limit=1&field_limit=1", None, &["version string Some(2) a=6"]);
    }

    #[test]
    fn compares_with_the_baseline() {
        let baseline =
            |max_error| batch(100, &[("version", max_error, &[("a", 60)]), ("took", 0, &[("1", 70)])]);
        let version = "version string Some(2) b=4";
        let took = "took float None 1.5=3";
        check("limit=1", Some(baseline(0)), &[version, took, "id string Some(1) x=1"]);
        check("limit=1", Some(baseline(40)), &[took, version, "id string Some(1) x=1"]);
    }
}
