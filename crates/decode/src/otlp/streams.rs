//! Converts OTLP records to streams, as the tenant's `otlp_config` says.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use larch_logql::{normalized_name, service_name};
use larch_types::{Labels, TenantId, Timestamp};

use super::value::text_of;
use super::{Attribute, EntryGroup, GroupedStream, Record, ResourceLogs, Scope, ScopeLogs, Value};
use crate::attributes::{Action, AttributeActions, OtlpActions};
use crate::error::MAX_GENERATED_BYTES;
use crate::pushed::{PushedEntry, PushedLabels, PushedPair, PushedStream, PushedTime};
use crate::service_name::{SERVICE_NAME, log_discovery};
use crate::{Allowance, DecodeError};

/// Settings for the conversion.
#[derive(Debug, Clone, Copy)]
pub struct Mapping<'m> {
    pub actions: &'m OtlpActions,
    /// Labels that can provide `service_name`.
    pub discover: &'m [String],
    /// Timestamp for the first record without one. Further ones follow by a nanosecond each.
    pub now: Timestamp,
    /// The tenant, if the discovery of service names is logged.
    pub watched: Option<&'m TenantId>,
}

/// Creates one stream per set of labels. Resources and records with labels that are not UTF-8 are dropped,
/// and so are streams without records.
pub fn streams_of(
    logs: Vec<ResourceLogs>,
    mapping: Mapping<'_>,
    elements: Allowance<'_>,
) -> Result<Vec<PushedStream>, DecodeError> {
    make(logs, mapping, Bounds { elements, bytes: MAX_GENERATED_BYTES })
}

/// Like [`streams_of`], but the attributes of a resource and a scope take memory only once for each group of rows.
pub fn grouped_streams_of(
    logs: Vec<ResourceLogs>,
    mapping: Mapping<'_>,
    elements: Allowance<'_>,
) -> Result<Vec<GroupedStream>, DecodeError> {
    Ok(build(logs, mapping, Bounds { elements, bytes: MAX_GENERATED_BYTES })?.streams)
}

fn make(
    logs: Vec<ResourceLogs>,
    mapping: Mapping<'_>,
    bounds: Bounds<'_>,
) -> Result<Vec<PushedStream>, DecodeError> {
    let StreamBuilder { streams, bounds, .. } = build(logs, mapping, bounds)?;
    streams.into_iter().map(|stream| stream.ungroup(&bounds.elements)).collect()
}

fn build<'m>(
    logs: Vec<ResourceLogs>,
    mapping: Mapping<'m>,
    bounds: Bounds<'m>,
) -> Result<StreamBuilder<'m>, DecodeError> {
    let Mapping { actions, .. } = mapping;
    let mut builder = StreamBuilder {
        mapping,
        bounds,
        resource: ActionCache::new(&actions.resource),
        scope: ActionCache::new(&actions.scope),
        record: ActionCache::new(&actions.record),
        streams: Vec::new(),
        places: HashMap::new(),
        scope_number: 0,
        last_scopes: Vec::new(),
    };
    if logs.iter().any(|logs| logs.record_count() > 0) {
        for logs in logs {
            builder.take_resource(logs)?;
        }
    }
    Ok(builder)
}

type LabelMap = BTreeMap<String, String>;

struct StreamBuilder<'m> {
    mapping: Mapping<'m>,
    bounds: Bounds<'m>,
    resource: ActionCache<'m>,
    scope: ActionCache<'m>,
    record: ActionCache<'m>,
    streams: Vec<GroupedStream>,
    /// Index of the stream for each set of labels.
    places: HashMap<LabelMap, usize>,
    /// Counts the scopes of all resources, from 1.
    scope_number: usize,
    /// For each stream, the scope of its last group.
    last_scopes: Vec<usize>,
}

/// Limits for generated data. Attributes of a resource are copied to each record, and names of nested
/// attributes repeat their parents' names, so the size of the body is not a limit.
struct Bounds<'h> {
    elements: Allowance<'h>,
    bytes: usize,
}

impl Bounds<'_> {
    fn take_bytes(&mut self, bytes: usize) -> Result<(), DecodeError> {
        self.bytes = self.bytes.checked_sub(bytes).ok_or(DecodeError::TooLong)?;
        self.elements.take_copies(0, bytes)
    }
}

/// State for the records of one resource and scope.
struct Origin {
    labels: LabelMap,
    /// Index of the stream for records without their own labels.
    place: usize,
    /// Indexes of the streams for records with additional labels.
    places: HashMap<LabelMap, usize>,
    metadata: Vec<PushedPair>,
}

impl StreamBuilder<'_> {
    fn take_resource(&mut self, logs: ResourceLogs) -> Result<(), DecodeError> {
        let mut labels = Vec::new();
        let mut metadata = Vec::new();
        for attribute in logs.attributes {
            self.resource.sort(attribute, &mut self.bounds, &mut labels, &mut metadata)?;
        }
        let Some(mut labels) = label_map(labels) else { return Ok(()) };
        labels.retain(|_, value| !value.is_empty());
        if let Some(service) = self.service(&labels) {
            labels.insert(SERVICE_NAME.to_owned(), service);
        }
        let place = self.place(&labels)?;
        let mut origin = Origin { labels, place, places: HashMap::new(), metadata };
        for ScopeLogs { scope, records } in logs.scopes {
            self.scope_number += 1;
            let of_scope = self.scope_metadata(scope)?;
            for record in records {
                self.take_record(record, &mut origin, &of_scope)?;
            }
        }
        Ok(())
    }

    fn service(&self, labels: &LabelMap) -> Option<String> {
        // This cannot fail: names are unique and not empty.
        let labels = Labels::from_pairs(labels.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let labels = labels.ok()?;
        let Mapping { discover, watched, .. } = self.mapping;
        let service = service_name(&labels, discover)?;
        if let Some(tenant) = watched {
            log_discovery(tenant, &labels, discover, service);
        }
        Some(service.to_owned())
    }

    fn place(&mut self, labels: &LabelMap) -> Result<usize, DecodeError> {
        if let Some(place) = self.places.get(labels) {
            return Ok(*place);
        }
        self.bounds.elements.take_one()?;
        self.bounds.take_bytes(labels.iter().map(|(name, value)| name.len() + value.len()).sum())?;
        let place = self.streams.len();
        let pairs = labels.iter().map(|(name, value)| (name.clone(), value.clone())).collect();
        self.streams.push(GroupedStream { labels: PushedLabels::Pairs(pairs), groups: Vec::new() });
        self.last_scopes.push(0);
        self.places.insert(labels.clone(), place);
        Ok(place)
    }

    fn scope_metadata(&mut self, scope: Scope) -> Result<Vec<PushedPair>, DecodeError> {
        let mut labels = Vec::new();
        let mut metadata = Vec::new();
        for attribute in scope.attributes {
            self.scope.sort(attribute, &mut self.bounds, &mut labels, &mut metadata)?;
        }
        // Scope attributes never become labels.
        metadata.append(&mut labels);
        add_text(&mut metadata, "scope_name", scope.name);
        add_text(&mut metadata, "scope_version", scope.version);
        add_number(&mut metadata, "scope_dropped_attributes_count", scope.dropped_attributes.into());
        Ok(metadata)
    }

    fn take_record(
        &mut self,
        mut record: Record,
        origin: &mut Origin,
        of_scope: &[PushedPair],
    ) -> Result<(), DecodeError> {
        let mut labels = Vec::new();
        let mut metadata = Vec::new();
        for attribute in std::mem::take(&mut record.attributes) {
            self.record.sort(attribute, &mut self.bounds, &mut labels, &mut metadata)?;
        }
        if self.mapping.actions.severity_text_as_label && !record.severity_text.is_empty() {
            let name = Bytes::from_static(SEVERITY_TEXT.as_bytes());
            labels.push(PushedPair { name, value: record.severity_text.clone() });
        }
        let Some(place) = self.place_of_record(labels, origin)? else { return Ok(()) };
        let time = time_of(&record, &mut self.mapping.now);
        let line = text_of(std::mem::take(&mut record.body));
        add_fields(&mut metadata, record);
        // This cannot overflow, because decoders count elements in 32 bits.
        self.bounds.elements.take(1 + metadata.len() as u32)?;
        let entry = PushedEntry { time, line, metadata, record: 0 };
        let groups = &mut self.streams[place].groups;
        match groups.last_mut() {
            Some(group) if self.last_scopes[place] == self.scope_number => group.entries.push(entry),
            _ => {
                self.bounds.elements.take_copies(origin.metadata.len() + of_scope.len(), 0)?;
                let shared_metadata = [&origin.metadata[..], of_scope].concat();
                groups.push(EntryGroup { shared_metadata, entries: vec![entry] });
                self.last_scopes[place] = self.scope_number;
            }
        }
        Ok(())
    }

    /// Returns `None` if the labels are not UTF-8.
    fn place_of_record(
        &mut self,
        labels: Vec<PushedPair>,
        origin: &mut Origin,
    ) -> Result<Option<usize>, DecodeError> {
        if labels.is_empty() {
            return Ok(Some(origin.place));
        }
        let Some(own) = label_map(labels) else { return Ok(None) };
        if let Some(place) = origin.places.get(&own) {
            return Ok(Some(*place));
        }
        let mut all = origin.labels.clone();
        all.extend(own.iter().map(|(name, value)| (name.clone(), value.clone())));
        // An empty value removes a label of the resource.
        all.retain(|_, value| !value.is_empty());
        self.bounds.take_bytes(all.iter().map(|(name, value)| name.len() + value.len()).sum())?;
        let place = self.place(&all)?;
        origin.places.insert(own, place);
        Ok(Some(place))
    }
}

/// For duplicate names, the last value wins. Returns `None` if a value is not UTF-8; names are ASCII.
fn label_map(labels: Vec<PushedPair>) -> Option<LabelMap> {
    let mut map = LabelMap::new();
    for PushedPair { name, value } in labels {
        map.insert(String::from_utf8(name.into()).ok()?, String::from_utf8(value.into()).ok()?);
    }
    Some(map)
}

fn time_of(record: &Record, now: &mut Timestamp) -> PushedTime {
    match (record.time, record.observed) {
        (0, 0) => std::mem::replace(now, Timestamp::from_nanos(now.nanos().saturating_add(1))).into(),
        (0, observed) => PushedTime::from_unsigned_nanos(observed),
        (time, _) => PushedTime::from_unsigned_nanos(time),
    }
}

const SEVERITY_TEXT: &str = "severity_text";
const EVENT_NAME: &str = "event_name";

/// Adds the fields of a record other than its attributes.
fn add_fields(metadata: &mut Vec<PushedPair>, record: Record) {
    if record.time != 0 {
        add_number(metadata, "observed_timestamp", record.observed);
    }
    if record.severity_number != 0 {
        add(metadata, "severity_number", record.severity_number.to_string());
    }
    add_text(metadata, SEVERITY_TEXT, record.severity_text);
    add_number(metadata, "dropped_attributes_count", record.dropped_attributes.into());
    add_number(metadata, "flags", record.flags.into());
    if record.trace_id != 0 {
        add(metadata, "trace_id", format!("{:032x}", record.trace_id));
    }
    if record.span_id != 0 {
        add(metadata, "span_id", format!("{:016x}", record.span_id));
    }
    if !record.event_name.is_empty() {
        metadata.retain(|pair| pair.name != EVENT_NAME);
        add_text(metadata, EVENT_NAME, record.event_name);
    }
}

fn add(metadata: &mut Vec<PushedPair>, name: &'static str, value: impl Into<Bytes>) {
    metadata.push(PushedPair { name: Bytes::from_static(name.as_bytes()), value: value.into() });
}

/// Adds a text that is not empty.
fn add_text(metadata: &mut Vec<PushedPair>, name: &'static str, value: Bytes) {
    if !value.is_empty() {
        add(metadata, name, value);
    }
}

/// Adds a number that is not 0.
fn add_number(metadata: &mut Vec<PushedPair>, name: &'static str, number: u64) {
    if number != 0 {
        add(metadata, name, number.to_string());
    }
}

/// Caches the actions for attributes, because records usually have the same ones.
struct ActionCache<'m> {
    actions: &'m AttributeActions,
    /// Action and normalized name by key. Dropped attributes have no name.
    known: HashMap<Bytes, (Action, Bytes)>,
}

impl<'m> ActionCache<'m> {
    fn new(actions: &'m AttributeActions) -> Self {
        Self { actions, known: HashMap::new() }
    }

    /// Adds an attribute and its nested values to labels or metadata.
    fn sort(
        &mut self,
        attribute: Attribute,
        bounds: &mut Bounds<'_>,
        labels: &mut Vec<PushedPair>,
        metadata: &mut Vec<PushedPair>,
    ) -> Result<(), DecodeError> {
        let Attribute { key, value } = attribute;
        let (action, name) = match self.known.get(&key) {
            Some(known) => known.clone(),
            None => {
                let action = self.actions.action(&key);
                let name = if action == Action::Drop { Bytes::new() } else { normal(key.clone())? };
                self.known.insert(key, (action, name.clone()));
                (action, name)
            }
        };
        match action {
            Action::Label => flatten(name, value, bounds, labels),
            Action::Metadata => flatten(name, value, bounds, metadata),
            Action::Drop => Ok(()),
        }
    }
}

/// Flattens maps to one pair per value. Decoders limit the nesting.
fn flatten(
    name: Bytes,
    value: Value,
    bounds: &mut Bounds<'_>,
    out: &mut Vec<PushedPair>,
) -> Result<(), DecodeError> {
    let Value::Map(pairs) = value else {
        out.push(PushedPair { name, value: text_of(value) });
        return Ok(());
    };
    for Attribute { key, value } in pairs {
        let nested = [&name[..], b"_", &key[..]].concat();
        bounds.take_bytes(nested.len())?;
        flatten(normal(nested.into())?, value, bounds, out)?;
    }
    Ok(())
}

/// Replaces characters that are not allowed in names, including invalid UTF-8.
fn normal(name: Bytes) -> Result<Bytes, DecodeError> {
    let text = String::from_utf8_lossy(&name);
    let normal = normalized_name(&text);
    match normal.map_err(|error| DecodeError::invalid(format!("symbolizer lookup: {error}")))? {
        // The name is already valid and therefore ASCII.
        Cow::Borrowed(_) => Ok(name),
        Cow::Owned(normal) => Ok(normal.into()),
    }
}

#[cfg(test)]
mod tests;
