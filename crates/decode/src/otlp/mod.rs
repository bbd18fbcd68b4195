//! Decodes OTLP logs (`ExportLogsServiceRequest`) as protobuf or JSON.
//!
//! Both formats produce the same records. The tenant's settings then decide how records become streams.
//! Strings and bytes are slices of the body where possible and can be invalid UTF-8.

mod groups;
mod json;
mod protobuf;
mod streams;
mod value;
#[cfg(test)]
pub(crate) mod wire;

use bytes::Bytes;

use crate::proto_fields::{bytes_field, number_field};

pub use groups::{EntryGroup, GroupedStream};
pub use json::read_otlp_json;
pub use protobuf::read_otlp_protobuf;
pub use streams::{Mapping, grouped_streams_of, streams_of};

/// The reason why a record does not become a row.
pub const INVALID_ATTRIBUTE: &str =
    "an attribute has no letter or digit in its name, or becomes a label and is not UTF-8";

/// Maximum nesting of values. In JSON, each level uses four of serde_json's 128 levels.
const MAX_DEPTH: u32 = 28;

/// Number of elements that a record counts as, by its memory.
const RECORD_ELEMENTS: u32 = 4;

#[derive(Debug, Default, Clone, PartialEq)]
pub struct ResourceLogs {
    pub attributes: Vec<Attribute>,
    pub scopes: Vec<ScopeLogs>,
}

impl ResourceLogs {
    pub fn record_count(&self) -> usize {
        self.scopes.iter().map(|scope| scope.records.len()).sum()
    }

    /// Removes the records with an attribute whose name cannot be normalized. Each would fail the whole push.
    pub fn remove_nameless(&mut self) {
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
pub struct ScopeLogs {
    pub scope: Scope,
    pub records: Vec<Record>,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Scope {
    pub name: Bytes,
    pub version: Bytes,
    pub attributes: Vec<Attribute>,
    pub dropped_attributes: u32,
}

/// A log record. Fields that are 0 or empty are not set.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Record {
    /// Nanoseconds since 1970, like `observed`.
    pub time: u64,
    pub observed: u64,
    pub severity_number: i32,
    pub severity_text: Bytes,
    pub body: Value,
    pub attributes: Vec<Attribute>,
    pub dropped_attributes: u32,
    pub flags: u32,
    pub trace_id: u128,
    pub span_id: u64,
    pub event_name: Bytes,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Attribute {
    pub key: Bytes,
    pub value: Value,
}

/// An `AnyValue`. Its nesting is limited by [`MAX_DEPTH`] or by the JSON decoder.
#[derive(Debug, Default, Clone, PartialEq)]
pub enum Value {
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

/// Encodes an `ExportLogsServiceResponse` that reports rejected records.
pub fn partial_success(rejected: usize, reason: &str) -> Vec<u8> {
    bytes_field(1, &[number_field(1, rejected as u64), bytes_field(2, reason.as_bytes())].concat())
}
