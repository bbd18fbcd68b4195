//! The tools that summarise lines: `services`, `fields`, `count` and `patterns`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use http::StatusCode;
use larch_client::{Client, ClientError, LabelSet, Point, Query, QueryResult, VolumeQuery};
use larch_logql::LogExpr;
use larch_routes::answer::Answer;
use larch_routes::explore::{FIELDS, TopField, TopFields};
use larch_types::{ByteSize, Span, Timestamp};
use serde_json::{Value, json};

use super::answer::{
    LINE_BYTES, Listing, MAX_ENTRIES, ToolError, VALUE_BYTES, cut, cut_labels, describe_range, short_time,
};
use super::arguments::{Arguments, invalid, widen};
use super::budget::Backend;
use crate::rows::lacks_endpoint;
use crate::syntax::{counting_query, selector_of};
use crate::times::{Range, format_utc};

/// Twice the labels of a Kubernetes cluster.
const MAX_LABEL_NAMES: usize = 60;

/// Values of each field in a list of all fields, and of a field that the agent names.
const FEW_VALUES: u64 = 3;
const MANY_VALUES: u64 = 25;

/// A week in hours fits.
const MAX_STEPS: i64 = 200;

const NANOSECOND: Span = Span::from_nanos(1);

pub(super) async fn services(backend: &Backend, arguments: &Arguments) -> Result<Listing, ToolError> {
    let label = arguments.label("label")?.unwrap_or_else(|| "service_name".to_owned());
    let client = &backend.client;
    let range = arguments.range()?;
    let names = client.labels(&range.parameters()).await?.decode()?.items;
    let mut values = client.label_values(&label, &range.parameters()).await?.decode()?.items;
    let sizes = read_sizes(client, &label, range).await?;
    values.sort_by_cached_key(|value| (Reverse(sizes.get(value).copied()), value.clone()));

    let title = format!("The label {label} has {} values {}.", values.len(), describe_range(range));
    let names = Vec::from_iter(names.iter().take(MAX_LABEL_NAMES).map(|name| cut(name, VALUE_BYTES)));
    let mut entries = Vec::from_iter((!names.is_empty()).then(|| json!({"label_names": names})));
    for value in &values {
        let mut entry = json!({"value": cut(value, LINE_BYTES)});
        if let Some(bytes) = sizes.get(value) {
            entry["size"] = ByteSize::bytes(*bytes).to_iec().into();
        }
        entries.push(entry);
    }
    Ok(Listing::new(title, entries, Vec::new()))
}

pub(super) async fn fields(backend: &Backend, arguments: &Arguments) -> Result<Listing, ToolError> {
    let query = arguments.query()?;
    let range = arguments.range()?;
    let names = arguments.labels("names")?;
    let bytes = backend.measure(&query, range).await?;
    let reason = if backend.allows(bytes) {
        let limit = if names.is_empty() { FEW_VALUES } else { MANY_VALUES }.to_string();
        let text = query.to_string();
        let mut parameters = vec![("query", Some(text.as_str())), ("limit", Some(limit.as_str()))];
        parameters.extend(names.iter().map(|name| ("field", Some(name.as_str()))));
        match backend
            .client
            .get(&FIELDS, &range.parameters(), &parameters)
            .await
            .and_then(|json| json.decode())
        {
            Err(error) if lacks_endpoint(&error) => {
                "This server does not count values: use `count` with `by`."
            }
            response => return Ok(list_fields(response?, range)),
        }
    } else if query.pipeline.is_empty() {
        "Counting values would scan too much: shorten the time range, or add labels to the selector."
    } else {
        return Err(backend.refuse(bytes, range));
    };
    let mut entries = Vec::new();
    for field in backend.client.detected_fields(&query.to_string(), &range.parameters()).await? {
        if names.is_empty() || names.contains(&field.name) {
            let sources = field.parsers.unwrap_or_else(|| vec!["metadata".to_owned()]);
            let mut entry = describe_field(&field.name, &field.kind, &sources);
            entry["distinct"] = field.cardinality.into();
            entries.push(entry);
        }
    }
    let title = format!("Fields of a sample of the newest lines {}. {reason}", describe_range(range));
    Ok(Listing::new(title, entries, Vec::new()))
}

pub(super) async fn count(backend: &Backend, arguments: &Arguments) -> Result<Listing, ToolError> {
    let query = arguments.query()?;
    let by = arguments.labels("by")?;
    let step = arguments.duration("step")?;
    let mut range = arguments.range()?;
    if let Some(step) = step {
        if step.nanos() % Span::from_secs(1).nanos() != 0 || range.length().nanos() / step.nanos() > MAX_STEPS
        {
            let cure = format!("pass whole seconds, and at most {MAX_STEPS} steps for the time range");
            return Err(invalid("step", &cure));
        }
        // Servers evaluate at multiples of the step.
        range = widen(range, step);
    }
    let text = counting_query(&query, &by, step.unwrap_or(range.length()));
    let bytes = backend.measure(&query, range).await?;
    if !backend.allows(bytes) && !counts_without_lines(&backend.client, &query, &text, range).await? {
        return Err(backend.refuse(bytes, range));
    }
    let request = Query { step: step.map(Span::to_prometheus), ..Query::new(text) };
    let response = if let Some(step) = step {
        let points = Range { start: range.start.plus(step), ..range };
        backend.client.query_range(&request, &points.parameters()).await?.decode()?
    } else {
        // A window excludes its start and includes its end, unlike a range.
        backend
            .client
            .query_instant(&request, Some(&format_utc(range.end.minus(NANOSECOND))))
            .await?
            .decode()?
    };
    let mut points = flatten(response.result);
    points.sort_by_cached_key(|(labels, point)| (time_of(point), Reverse(number_of(point)), labels.clone()));
    let total: u64 = points.iter().map(|(_, point)| number_of(point)).sum();
    let mut title = format!("{total} lines {}.", describe_range(range));
    if let Some(step) = step {
        let step = step.to_prometheus();
        title.push_str(&format!(
            " Each entry counts the {step} up to and including `until`. Zeros are left out."
        ));
    }
    let entries = points.iter().map(|(labels, point)| {
        let mut entry = if step.is_some() { json!({"until": short_time(time_of(point))}) } else { json!({}) };
        if !by.is_empty() {
            entry["group"] = cut_labels(labels).into();
        }
        entry["lines"] = number_of(point).into();
        entry
    });
    Ok(Listing::new(title, entries.collect(), response.warnings))
}

pub(super) async fn patterns(backend: &Backend, arguments: &Arguments) -> Result<Listing, ToolError> {
    let query = arguments.query()?;
    let range = arguments.range()?;
    if !query.pipeline.is_empty() {
        return Err(invalid("query", "patterns take only a selector, so remove all after its `}`"));
    }
    let bytes = backend.measure(&query, range).await?;
    if !backend.allows(bytes) {
        return Err(backend.refuse(bytes, range));
    }
    let patterns = match backend.client.patterns(&query.to_string(), &range.parameters()).await {
        Err(ClientError::Status { status: StatusCode::NOT_FOUND, .. }) => {
            return Err(ToolError::Refused(
                "This server mines no patterns. Use `fields` or `search`.".to_owned(),
            ));
        }
        patterns => patterns?,
    };
    let entries = patterns.iter().map(|pattern| {
        let text = cut(&pattern.text, 2 * LINE_BYTES);
        let level = cut(&pattern.level, VALUE_BYTES);
        json!({"lines": pattern.rows(), "level": level, "pattern": text})
    });
    let title = format!("Patterns {}, the most frequent first. Rare lines have none.", describe_range(range));
    Ok(Listing::new(title, entries.collect(), Vec::new()))
}

/// Bytes by the value of a label. Empty if the server has turned volumes off, or finds the values too many.
async fn read_sizes(
    client: &Client,
    label: &str,
    range: Range,
) -> Result<BTreeMap<String, u64>, ClientError> {
    let selector = format!("{{{label}=~\".+\"}}");
    let query = VolumeQuery { selector, limit: Some(MAX_ENTRIES as u64), ..VolumeQuery::default() };
    let result = match client.volume(&query, &range.parameters()).await {
        Err(ClientError::Status { status, .. }) if status.is_client_error() => return Ok(BTreeMap::new()),
        response => response?.decode()?.result,
    };
    let size = |(mut labels, point): (LabelSet, Point)| Some((labels.remove(label)?, number_of(&point)));
    Ok(flatten(result).into_iter().filter_map(size).collect())
}

fn list_fields(Answer { data, warnings, .. }: Answer<TopFields>, range: Range) -> Listing {
    let mut title = format!(
        "Fields of {} lines {}. `top` has the most frequent values with their numbers of lines.",
        data.rows,
        describe_range(range)
    );
    if data.is_incomplete {
        title.push_str(" The lines have too many fields to count all: pass `names`.");
    }
    let describe = |field: &TopField| {
        let mut entry = describe_field(&field.name, &field.kind, &field.sources);
        entry["lines"] = field.rows.into();
        entry["distinct"] = field.cardinality.map_or(json!("many"), Value::from);
        let values = field.values.iter().take(MANY_VALUES as usize);
        entry["top"] = values.map(|top| json!([cut(&top.value, VALUE_BYTES), top.rows])).collect();
        if field.max_error > 0 {
            entry["top_may_lack_lines"] = field.max_error.into();
        }
        entry
    };
    Listing::new(title, data.fields.iter().map(describe).collect(), warnings)
}

fn describe_field(name: &str, kind: &str, sources: &[String]) -> Value {
    let [name, kind, source] = [name, kind, &sources.join(", ")].map(|text| cut(text, VALUE_BYTES));
    json!({"name": name, "type": kind, "source": source})
}

/// Larch counts by labels, metadata and levels without scanning lines. Loki does not.
async fn counts_without_lines(
    client: &Client,
    query: &LogExpr,
    text: &str,
    range: Range,
) -> Result<bool, ClientError> {
    if !larch_logql::parse_metric(text).is_ok_and(|metric| larch_logql::countable(&metric).is_some()) {
        return Ok(false);
    }
    let selector = selector_of(query);
    let instant = Range { start: range.end.minus(NANOSECOND), ..range };
    match client
        .get(&FIELDS, &instant.parameters(), &[("query", Some(&selector))])
        .await
        .and_then(|json| json.decode())
    {
        Err(error) if lacks_endpoint(&error) => Ok(false),
        response => response.map(|_| true),
    }
}

fn flatten(result: QueryResult) -> Vec<(LabelSet, Point)> {
    let mut points = Vec::new();
    match result {
        QueryResult::Vector(samples) => points.extend(samples.into_iter().map(|one| (one.labels, one.point))),
        QueryResult::Matrix(all) => {
            for series in all {
                points.extend(series.points.into_iter().map(|point| (series.labels.clone(), point)));
            }
        }
        QueryResult::Streams(_) | QueryResult::Scalar(_) => {}
    }
    points
}

fn number_of(point: &Point) -> u64 {
    point.value.parse::<f64>().map_or(0, |number| number as u64)
}

fn time_of(point: &Point) -> Timestamp {
    Timestamp::from_secs(point.seconds as i64)
}
