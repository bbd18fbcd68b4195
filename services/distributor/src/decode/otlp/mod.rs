//! Decodes OTLP logs (`ExportLogsServiceRequest`) as protobuf or JSON.
//!
//! Both formats produce the same records. The tenant's settings then decide how records become streams.
//! Strings and bytes are slices of the body where possible and can be invalid UTF-8.

mod json;
mod protobuf;
mod streams;
mod value;
#[cfg(test)]
pub(crate) mod wire;

use bytes::Bytes;

pub(crate) use json::read_otlp_json;
pub(crate) use protobuf::read_otlp_protobuf;
pub(crate) use streams::{Mapping, streams_of};

/// Maximum nesting of values. In JSON, each level uses four of serde_json's 128 levels.
const MAX_DEPTH: u32 = 28;

/// Number of elements that a record counts as, by its memory.
const RECORD_ELEMENTS: u32 = 4;

#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct ResourceLogs {
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) scopes: Vec<ScopeLogs>,
}

impl ResourceLogs {
    /// Removes the records with an attribute whose name cannot be normalized. Each would fail the whole push.
    pub(crate) fn remove_nameless(&mut self) {
        let have_names = |attributes: &[Attribute]| {
            attributes.iter().all(|attribute| attribute.key.iter().any(u8::is_ascii_alphanumeric))
        };
        if !have_names(&self.attributes) {
            *self = Self::default();
        }
        self.scopes.retain(|logs| have_names(&logs.scope.attributes));
        for logs in &mut self.scopes {
            logs.records.retain(|record| have_names(&record.attributes));
        }
    }
}

#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct ScopeLogs {
    pub(crate) scope: Scope,
    pub(crate) records: Vec<Record>,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct Scope {
    pub(crate) name: Bytes,
    pub(crate) version: Bytes,
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) dropped_attributes: u32,
}

/// A log record. Fields that are 0 or empty are not set.
#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct Record {
    /// Nanoseconds since 1970, like `observed`.
    pub(crate) time: u64,
    pub(crate) observed: u64,
    pub(crate) severity_number: i32,
    pub(crate) severity_text: Bytes,
    pub(crate) body: Value,
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) dropped_attributes: u32,
    pub(crate) flags: u32,
    pub(crate) trace_id: u128,
    pub(crate) span_id: u64,
    pub(crate) event_name: Bytes,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct Attribute {
    pub(crate) key: Bytes,
    pub(crate) value: Value,
}

/// An `AnyValue`. Its nesting is limited by [`MAX_DEPTH`] or by the JSON decoder.
#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) enum Value {
    #[default]
    Empty,
    Text(Bytes),
    Bool(bool),
    Int(i64),
    Double(f64),
    Bytes(Bytes),
    List(Vec<Value>),
    Map(Vec<Attribute>),
}
