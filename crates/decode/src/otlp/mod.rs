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

pub use json::read_otlp_json;
pub use protobuf::read_otlp_protobuf;
pub use streams::{Mapping, streams_of};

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
