//! Decodes Seq's two formats. Each event becomes one flat JSON object, so that `| json` finds all of its fields.
//!
//! ```text
//! {"@t":"2026-03-04T05:06:07Z","@mt":"Order {id} paid","id":7}
//! {"level":"Information","message":"Order 7 paid","message_template":"Order {id} paid","id":7}
//! ```

use std::fmt;

use bytes::Bytes;
use larch_decode::Key;
use larch_ingest_rules::IngestRules;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::collector::{Collector, Row};
use super::lines::{filled_lines, is_indented_object};
use super::object::{JsonMember, ObjectSeed, find, read_object, unquoted};
use super::template::render;
use crate::decode::DecodeError;

const LEVEL: &str = "level";
const MESSAGE: &str = "message";
const TEMPLATE: &str = "message_template";
/// These two are not stored.
const TIME: &str = "@t";
const RENDERINGS: &str = "@r";

/// Seq's level for events without one.
const DEFAULT_LEVEL: &str = "\"Information\"";

/// The standard fields: their names in CLEF, in the format `Events`, and in the line.
const STANDARD: [(&str, &str, &str); 14] = [
    ("@t", "Timestamp", TIME),
    ("@l", "Level", LEVEL),
    ("@m", "Message", MESSAGE),
    ("@mt", "MessageTemplate", TEMPLATE),
    ("@r", "Renderings", RENDERINGS),
    ("@x", "Exception", "exception"),
    ("@i", "EventType", "event_id"),
    ("@tr", "TraceId", "trace_id"),
    ("@sp", "SpanId", "span_id"),
    ("@ps", "ParentId", "parent_span_id"),
    ("@st", "Start", "span_start"),
    ("@sk", "SpanKind", "span_kind"),
    ("@ra", "Resource", "resource"),
    ("@sc", "Scope", "scope"),
];

/// The parts of the current event. All events share the memory.
#[derive(Default)]
struct Event<'t> {
    /// The top level of the object.
    members: Vec<JsonMember<'t>>,
    properties: Vec<JsonMember<'t>>,
    /// Standard fields with their names in the line, each at most once.
    standard: Vec<JsonMember<'t>>,
    line: String,
}

pub(super) fn read_clef(text: &str, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
    let mut event = Event::default();
    let whole = text.trim_ascii();
    if is_indented_object(whole) {
        return event.add_clef(whole, collector);
    }
    filled_lines(text).try_for_each(|line| event.add_clef(line, collector))
}

pub(super) fn read_events(text: &str, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
    let allowance = collector.allowance;
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let mut refusal = None;
    let read = deserializer.deserialize_map(Batch(EventList { collector, refusal: &mut refusal }));
    match (read.and_then(|has_events| deserializer.end().map(|()| has_events)), refusal) {
        (_, Some(refusal)) => Err(refusal),
        (Ok(true), None) => Ok(()),
        // These errors would quote the body.
        (Err(error), None) if !error.is_data() && text.contains("\"Events\"") => {
            Err(allowance.explain(&error))
        }
        _ => Err(DecodeError::invalid("expected {\"Events\":[…]}; for CLEF, add ?clef to the URL")),
    }
}

impl<'t> Event<'t> {
    fn add_clef(&mut self, text: &'t str, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
        if let Err(reason) = read_object(text, &mut self.members) {
            return collector.refuse(text.len(), &reason);
        }
        self.properties.clear();
        self.sort_members(|name| {
            let candidates = if name.starts_with('@') { &STANDARD[..] } else { &[] };
            candidates.iter().find(|names| names.0 == name).map(|names| names.2)
        });
        for property in self.properties.iter_mut().filter(|property| property.name.starts_with("@@")) {
            property.name = &property.name[1..];
        }
        self.add(collector)
    }

    /// Moves each member to the standard fields or to the properties.
    fn sort_members(&mut self, standard_name: impl Fn(&str) -> Option<&'static str>) {
        self.standard.clear();
        for member in &self.members {
            match standard_name(member.name) {
                Some(_) if member.value == "null" => {}
                Some(name) if self.standard.iter().all(|known| known.name != name) => {
                    self.standard.push(JsonMember { name, value: member.value });
                }
                _ => self.properties.push(*member),
            }
        }
    }

    fn take_standard(&mut self, name: &str) -> Option<&'t str> {
        let place = self.standard.iter().position(|member| member.name == name)?;
        Some(self.standard.remove(place).value)
    }

    fn size(&self) -> usize {
        self.standard
            .iter()
            .chain(&self.properties)
            .map(|member| member.name.len() + member.value.len())
            .sum()
    }

    fn add(&mut self, collector: &mut Collector<'_>) -> Result<(), DecodeError> {
        let size = self.size();
        let Some(time) = self.take_standard(TIME).and_then(|value| collector.times.read(value)) else {
            return collector
                .refuse(size, &"it needs a time such as 2026-03-04T05:06:07Z, in @t or Timestamp");
        };
        collector.allowance.take_copies(0, size)?;
        self.write_line(size, collector.context.rules);
        collector.allowance.take_copies(0, self.line.len().saturating_sub(size))?;
        let line = Bytes::copy_from_slice(self.line.as_bytes());
        self.standard.append(&mut self.properties);
        collector.add(Row { time: Some(time), line, metadata: Vec::new() }, &self.standard, "")
    }

    fn write_line(&mut self, size: usize, rules: Option<&IngestRules>) {
        let renderings = self.take_standard(RENDERINGS);
        if find(&self.standard, LEVEL).or_else(|| find(&self.properties, LEVEL)).is_none() {
            self.standard.push(JsonMember { name: LEVEL, value: DEFAULT_LEVEL });
        }
        let Self { standard, properties, line, .. } = self;
        line.clear();
        line.push('{');
        // Level and message come first, for readers and for the detection of levels.
        if let Some(level) = find(standard, LEVEL) {
            line.extend(["\"level\":", level, ","]);
        }
        let template = find(standard, TEMPLATE).and_then(unquoted);
        let mut is_template_stored = true;
        match (find(standard, MESSAGE), template) {
            (Some(message), _) => line.extend(["\"message\":", message, ","]),
            (None, Some(template)) => {
                line.push_str("\"message\":\"");
                let start = line.len();
                render(template, properties, renderings, size, rules, line);
                is_template_stored = line[start..] != *template;
                line.push_str("\",");
            }
            (None, None) => {}
        }
        for JsonMember { name, value } in standard.iter() {
            if ![LEVEL, MESSAGE].contains(name) && (*name != TEMPLATE || is_template_stored) {
                line.push('"');
                push_member(name, value, line);
            }
        }
        for JsonMember { name, value } in properties.iter() {
            // A property yields its name to a standard field: `level` becomes `_level`, and that becomes `__level`.
            let bare = name.trim_start_matches('_');
            let is_taken =
                standard.iter().any(|known| known.name == bare) || (bare == MESSAGE && template.is_some());
            line.push('"');
            if is_taken {
                line.push('_');
            }
            push_member(name, value, line);
        }
        line.pop();
        line.push('}');
    }
}

/// Appends a member behind its opening quote.
fn push_member(name: &str, value: &str, line: &mut String) {
    line.push_str(name);
    line.push_str("\":");
    line.push_str(value);
    line.push(',');
}

/// The object around the events. Returns whether it has them.
struct Batch<'s, 'c>(EventList<'s, 'c>);

impl<'t> Visitor<'t> for Batch<'_, '_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'t>>(mut self, mut map: A) -> Result<bool, A::Error> {
        let mut has_events = false;
        while let Some(key) = map.next_key_seed(Key::in_any_case(&["Events"]))? {
            has_events |= key.is_some();
            match key {
                Some(_) => map.next_value_seed(&mut self.0)?,
                None => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(has_events)
    }
}

/// The array of events, which is read in one pass.
struct EventList<'s, 'c> {
    collector: &'s mut Collector<'c>,
    /// The limit that stopped the decoder. JSON errors only carry text.
    refusal: &'s mut Option<DecodeError>,
}

impl<'t> DeserializeSeed<'t> for &mut EventList<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'t>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'t> Visitor<'t> for &mut EventList<'_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'t>>(self, mut list: A) -> Result<(), A::Error> {
        let mut event = Event::default();
        loop {
            event.members.clear();
            event.properties.clear();
            let nested = Some(("Properties", &mut event.properties));
            let Some(shape) = list.next_element_seed(ObjectSeed { members: &mut event.members, nested })?
            else {
                return Ok(());
            };
            event.sort_members(|name| STANDARD.iter().find(|names| names.1 == name).map(|names| names.2));
            let added = match shape {
                Ok(()) => event.add(self.collector),
                Err(reason) => self.collector.refuse(event.size(), &reason),
            };
            if let Err(refusal) = added {
                return Err(A::Error::custom(self.refusal.insert(refusal)));
            }
        }
    }
}
