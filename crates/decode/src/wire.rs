//! Builds pushes for tests, with prost and the types of the OpenTelemetry project.

use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value as WireValue;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{
    LogRecord, ResourceLogs as WireResourceLogs, ScopeLogs as WireScopeLogs,
};
use opentelemetry_proto::tonic::resource::v1::Resource;
use prost::Message;

/// `PushRequest` for prost.
#[derive(Clone, PartialEq, Message)]
pub struct WirePush {
    #[prost(message, repeated, tag = "1")]
    pub streams: Vec<WireStream>,
    #[prost(string, tag = "2")]
    pub format: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct WireStream {
    #[prost(bytes = "vec", tag = "1")]
    pub labels: Vec<u8>,
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<WireEntry>,
    #[prost(uint64, tag = "3")]
    pub hash: u64,
}

#[derive(Clone, PartialEq, Message)]
pub struct WireEntry {
    #[prost(message, optional, tag = "1")]
    pub timestamp: Option<WireTime>,
    #[prost(bytes = "vec", tag = "2")]
    pub line: Vec<u8>,
    #[prost(message, repeated, tag = "3")]
    pub metadata: Vec<WirePair>,
    #[prost(message, repeated, tag = "4")]
    pub parsed: Vec<WirePair>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct WireTime {
    #[prost(int64, tag = "1")]
    pub seconds: i64,
    #[prost(int32, tag = "2")]
    pub nanos: i32,
}

#[derive(Clone, PartialEq, Message)]
pub struct WirePair {
    #[prost(bytes = "vec", tag = "1")]
    pub name: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

impl WireTime {
    pub fn from_nanos(nanos: i64) -> Self {
        Self { seconds: nanos.div_euclid(1_000_000_000), nanos: nanos.rem_euclid(1_000_000_000) as i32 }
    }
}

pub fn text(text: &str) -> AnyValue {
    AnyValue { value: Some(WireValue::StringValue(text.to_owned())) }
}

pub fn pair(key: &str, value: AnyValue) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Some(value), ..KeyValue::default() }
}

/// Builds a request with one resource and one scope.
pub fn request_of(
    resource: Vec<KeyValue>,
    scope: InstrumentationScope,
    log_records: Vec<LogRecord>,
) -> ExportLogsServiceRequest {
    let scope = WireScopeLogs { scope: Some(scope), log_records, ..WireScopeLogs::default() };
    let resource = Resource { attributes: resource, ..Resource::default() };
    let logs =
        WireResourceLogs { resource: Some(resource), scope_logs: vec![scope], ..WireResourceLogs::default() };
    ExportLogsServiceRequest { resource_logs: vec![logs] }
}
