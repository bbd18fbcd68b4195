//! Finds the labels and fields that Grafana's Logs Drilldown app offers as filters.

mod kinds;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};

use larch_api::byte_text;
use larch_logql::stage::{Category, Hints, Json, Logfmt, LogfmtFlags, Row, json_fields};
use larch_logql::{BudgetError, QueryBudget, StopFlag};
use larch_proto::{EntryBatch, Pair, ResultLabels};
use larch_routes::explore::{DetectedField, DetectedLabel};
use larch_types::{Labels, TENANT_LABEL, Timestamp};

pub(crate) use kinds::{FieldKind, kind_of};
use kinds::{is_number, is_uuid, parse_bytes};

/// Labels that are always returned, because people filter by them most.
const ALWAYS_SHOWN: [&str; 4] = ["cluster", "namespace", "instance", "pod"];
/// Labels that describe parse errors, not fields of the row.
const ERROR_LABELS: [&str; 3] = ["__error__", "__error_details__", "__preserve_error__"];
/// Suffix of a parsed field whose name is also a stream label.
const EXTRACTED: &str = "_extracted";
/// Memory of a field, a text or a part of a path, without its bytes.
const ENTRY_BYTES: usize = 128;
/// Memory of a hash in a set.
const HASH_BYTES: usize = 16;

/// Counts the values of each label, fewest first. Omits labels whose values are only numbers or UUIDs,
/// because nobody filters by them.
pub(crate) fn detect_labels(streams: &[Labels], has_tenant_label: bool) -> Vec<DetectedLabel> {
    let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for label in streams.iter().flatten() {
        values.entry(&label.name).or_default().insert(&label.value);
    }
    if has_tenant_label {
        values.remove(TENANT_LABEL);
    }
    let mut detected = Vec::new();
    for (label, values) in values {
        if ALWAYS_SHOWN.contains(&label) || is_useful_filter(&values) {
            detected.push(DetectedLabel { label: label.to_owned(), cardinality: values.len() as u64 });
        }
    }
    // The sort is stable, so labels with equal counts stay sorted by name.
    detected.sort_by_key(|label| label.cardinality);
    detected
}

fn is_useful_filter(values: &BTreeSet<&str>) -> bool {
    let are_flags = values.len() <= 2 && values.iter().all(|value| matches!(*value, "0" | "1"));
    are_flags || !values.iter().all(|value| is_number(value) || is_uuid(value))
}

/// Collects the fields of rows.
pub(crate) struct FieldDetector {
    query: FieldQuery,
    fields: BTreeMap<String, FieldStatistics>,
    /// Values of the requested field.
    texts: BTreeSet<String>,
    /// Memory that the current row has added.
    added_bytes: usize,
    hasher: RandomState,
    json: Json,
    logfmt: Logfmt,
}

/// The information to collect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FieldQuery {
    /// All fields, up to this number.
    Fields(u32),
    /// The values of the field with this name.
    Values(String),
}

struct FieldStatistics {
    /// Type of the last value.
    kind: FieldKind,
    /// Hashes of the values, because only their number is returned.
    values: HashSet<u64>,
    parsers: Vec<&'static str>,
    json_path: Vec<String>,
}

impl FieldDetector {
    pub(crate) fn new(query: FieldQuery) -> Self {
        Self {
            query,
            fields: BTreeMap::new(),
            texts: BTreeSet::new(),
            added_bytes: 0,
            hasher: RandomState::new(),
            json: Json::new(Hints::all()),
            logfmt: Logfmt::new(LogfmtFlags::default(), Hints::all()),
        }
    }

    /// Adds the fields of all rows. Stops early if the flag is set.
    pub(crate) fn add(
        &mut self,
        batch: &EntryBatch,
        memory: &QueryBudget,
        stop: &StopFlag,
    ) -> Result<(), BudgetError> {
        let streams: Vec<Labels> = batch.labels.iter().map(|labels| stream_of(&labels.stream)).collect();
        let mut row = Row::new(Timestamp::EPOCH);
        for entry in &batch.entries {
            if stop.is_set() {
                return Ok(());
            }
            let place = usize::try_from(entry.labels).unwrap_or(usize::MAX);
            let (Some(labels), Some(stream)) = (batch.labels.get(place), streams.get(place)) else {
                continue;
            };
            self.add_row(labels, stream, &entry.line, &mut row);
            memory.take(std::mem::take(&mut self.added_bytes) as u64)?;
        }
        Ok(())
    }

    /// Adds structured metadata, fields parsed by the query, and fields in the line.
    fn add_row<'r>(&mut self, labels: &ResultLabels, stream: &'r Labels, line: &'r [u8], row: &mut Row<'r>) {
        for Pair { name, value } in &labels.metadata {
            self.add_value(name.as_str(), value.as_str(), None);
        }
        row.load(stream, Timestamp::EPOCH, line);
        self.json.run(row);
        let mut parser = "json";
        if row.labels().error().is_some() {
            row.load(stream, Timestamp::EPOCH, line);
            self.logfmt.run(row);
            parser = "logfmt";
        }
        let mut found: BTreeMap<&str, Cow<'_, str>> = BTreeMap::new();
        for label in row.labels().sorted().iter().filter(|label| label.category == Category::Parsed) {
            found.insert(label.name, String::from_utf8_lossy(label.value));
        }
        let parser = (!found.is_empty()).then_some(parser);
        for Pair { name, value } in &labels.parsed {
            found.entry(name.as_str()).or_insert_with(|| Cow::Borrowed(value.as_str()));
        }
        let mut lacks_path = false;
        for (name, value) in &found {
            self.add_value(name, value, parser);
            let known = self.fields.get(*name);
            lacks_path |= parser == Some("json") && known.is_some_and(|field| field.json_path.is_empty());
        }
        if lacks_path {
            self.add_paths(line);
        }
    }

    fn add_value(&mut self, name: &str, value: &str, parser: Option<&'static str>) {
        if ERROR_LABELS.contains(&name) {
            return;
        }
        match &self.query {
            FieldQuery::Fields(max)
                if !self.fields.contains_key(name) && self.fields.len() >= *max as usize =>
            {
                return;
            }
            FieldQuery::Fields(_) => {}
            FieldQuery::Values(of) => {
                if name == of && !self.texts.contains(value) {
                    self.added_bytes += ENTRY_BYTES + value.len();
                    self.texts.insert(value.to_owned());
                }
                return;
            }
        }
        if !self.fields.contains_key(name) {
            self.added_bytes += ENTRY_BYTES + name.len();
        }
        let field = self.fields.entry(name.to_owned()).or_insert_with(|| FieldStatistics {
            kind: FieldKind::Text,
            values: HashSet::new(),
            parsers: Vec::new(),
            json_path: Vec::new(),
        });
        field.kind = kind_of(value);
        if field.values.insert(self.hasher.hash_one(value)) {
            self.added_bytes += HASH_BYTES;
        }
        if let Some(parser) = parser.filter(|parser| !field.parsers.contains(parser)) {
            field.parsers.push(parser);
        }
    }

    /// Records the JSON path of each field in the line.
    fn add_paths(&mut self, line: &[u8]) {
        for (name, path) in json_fields(line) {
            for name in [format!("{name}{EXTRACTED}"), name] {
                let field = self.fields.get_mut(&name);
                if let Some(field) =
                    field.filter(|field| field.json_path.is_empty() && !field.parsers.is_empty())
                {
                    self.added_bytes += path.iter().map(|part| ENTRY_BYTES + part.len()).sum::<usize>();
                    field.json_path.clone_from(&path);
                }
            }
        }
    }

    /// Returns the fields, sorted by name.
    pub(crate) fn into_fields(self) -> Vec<DetectedField> {
        let mut fields = Vec::with_capacity(self.fields.len());
        for (label, found) in self.fields {
            let FieldStatistics { kind, values, parsers, json_path } = found;
            fields.push(DetectedField {
                name: label,
                kind: kind.name().to_owned(),
                cardinality: values.len() as u64,
                parsers: (!parsers.is_empty()).then(|| parsers.into_iter().map(str::to_owned).collect()),
                json_path,
            });
        }
        fields
    }

    /// Returns the values of the requested field, sorted. Sizes are formatted so that a LogQL filter can use
    /// them.
    pub(crate) fn into_values(self) -> Vec<String> {
        let shown = |value: String| match parse_bytes(&value).filter(|_| kind_of(&value) == FieldKind::Bytes)
        {
            Some(bytes) => byte_text(bytes),
            None => value,
        };
        let values: BTreeSet<String> = self.texts.into_iter().map(shown).collect();
        values.into_iter().collect()
    }
}

/// Converts labels from a querier. Duplicate names cannot occur; they would give no labels.
fn stream_of(pairs: &[Pair]) -> Labels {
    Labels::from_pairs(pairs.iter().map(|pair| (pair.name.as_str(), pair.value.as_str()))).unwrap_or_default()
}

#[cfg(test)]
mod tests;
