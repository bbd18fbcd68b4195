//! The line and the timestamp of an event. Both depend only on the event, so that the server merges repeats.
//!
//! ```text
//! name=web-1 kind=Pod sourcehost=node-1 reason=BackOff type=Warning count=3 msg="Back-off pulling image"
//! ```

use larch_types::{Timestamp, quoted};
use serde_json::{Map, Value};
use xxhash_rust::xxh3::xxh3_64;

use super::event::Event;
use super::settings::LogFormat;

const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The fields have Alloy's names. Empty ones are left out.
pub(super) fn line(event: &Event, format: LogFormat) -> String {
    let object = &event.involved_object;
    let source = event.source.clone().unwrap_or_default();
    let mut fields = Map::new();
    for (name, text) in [
        ("name", &object.name),
        ("kind", &object.kind),
        ("action", &event.action),
        ("objectAPIversion", &object.api_version),
        ("objectRV", &object.resource_version),
        ("reportinginstance", &event.reporting_instance),
        ("reportingcontroller", &event.reporting_component),
        ("sourcecomponent", &source.component),
        ("sourcehost", &source.host),
        ("reason", &event.reason),
        ("type", &event.type_),
    ] {
        if let Some(text) = text.as_deref().filter(|text| !text.is_empty()) {
            fields.insert(name.to_owned(), text.into());
        }
    }
    if let Some(count) = event.series.as_ref().and_then(|series| series.count).or(event.count) {
        fields.insert("count".to_owned(), count.into());
    }
    fields.insert("msg".to_owned(), event.message.as_deref().unwrap_or_default().into());
    match format {
        LogFormat::Json => Value::Object(fields).to_string(),
        LogFormat::Logfmt => {
            Vec::from_iter(fields.iter().map(|(name, value)| format!("{name}={}", logfmt_value(value))))
                .join(" ")
        }
    }
}

/// The time of the last occurrence. Most events have whole seconds, and two can have the same text. So the part below the
/// precision comes from the event's identity.
pub(super) fn timestamp(event: &Event) -> Option<Timestamp> {
    let observed =
        event.series.as_ref().and_then(|series| series.last_observed_time.as_ref()).map(|time| time.0);
    let time = observed
        .or(event.last_timestamp.as_ref().map(|time| time.0))
        .or(event.event_time.as_ref().map(|time| time.0))
        .or(event.metadata.creation_timestamp.as_ref().map(|time| time.0))?;
    let precision = if time.subsec_nanosecond() == 0 { NANOS_PER_SECOND } else { 1000 };
    let offset = identity(event) % precision;
    i64::try_from(time.as_nanosecond() + i128::from(offset)).ok().map(Timestamp::from_nanos)
}

/// Kubernetes ends a name with the nanoseconds of the first occurrence, as in `web-1.18a3f0c2b7d41e59`. These keep the events of
/// one second in order. Other events get a hash of their uid.
fn identity(event: &Event) -> u64 {
    let suffix = event.metadata.name.as_deref().and_then(|name| name.rsplit_once('.'));
    let nanos = suffix.and_then(|(_, digits)| u64::from_str_radix(digits, 16).ok());
    nanos.unwrap_or_else(|| xxh3_64(event.metadata.uid.as_deref().unwrap_or_default().as_bytes()))
}

fn logfmt_value(value: &Value) -> String {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"=\\".contains(&byte);
    match value.as_str() {
        Some(text) if text.bytes().all(is_plain) => text.to_owned(),
        Some(text) => quoted(text),
        None => value.to_string(),
    }
}
