//! Interprets the headers of a push.

use http::header::{CONTENT_ENCODING, CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, HeaderName};
use larch_api::Denial;
use larch_proto::AccessPolicy;
use larch_telemetry::MAX_LABEL_VALUE_BYTES;

use crate::decode::{Dialect, RecordFormat, RecordOptions};
use crate::error::{MAX_SHARD_BYTES, PushError};
use crate::media_type::media_type;

/// Format of the body and options of the client.
#[derive(Debug, Clone)]
pub(crate) struct Head {
    pub(crate) protocol: Protocol,
    pub(crate) format: BodyFormat,
    pub(crate) compression: Compression,
    /// True if the content type is the default of common HTTP clients.
    pub(crate) has_default_type: bool,
    /// Policy for all streams of the push. It applies only if the tenant has a policy of this name.
    pub(crate) policy: Option<String>,
    /// Backfill shard. Marks all streams as backfill and disables the age limit.
    pub(crate) backfill: Option<String>,
    pub(crate) user_agent: String,
    /// Used by the formats that send single records.
    pub(crate) records: RecordOptions,
}

/// Protocol of a push, for the label `format`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Loki,
    Otlp,
    Seq,
    Elasticsearch,
    Lines,
    /// History from another system. It is stored as it is, and has its own limits.
    Import,
}

impl Protocol {
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Loki => "loki",
            Self::Otlp => "otlp",
            Self::Seq => "seq",
            Self::Elasticsearch => "elasticsearch",
            Self::Lines => "lines",
            Self::Import => "import",
        }
    }
}

/// Endpoint of a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Endpoint {
    Loki(Dialect),
    Otlp,
    OtlpGrpc,
    Records(RecordFormat),
    /// Over gRPC.
    Pusher,
    Import,
}

impl Endpoint {
    pub(crate) fn protocol(self) -> Protocol {
        match self {
            Self::Loki(_) | Self::Pusher => Protocol::Loki,
            Self::Otlp | Self::OtlpGrpc => Protocol::Otlp,
            Self::Records(RecordFormat::SeqEvents | RecordFormat::Clef) => Protocol::Seq,
            Self::Records(RecordFormat::Bulk | RecordFormat::Document) => Protocol::Elasticsearch,
            Self::Records(RecordFormat::Lines | RecordFormat::Json) => Protocol::Lines,
            Self::Import => Protocol::Import,
        }
    }
}

/// Format of the body after removing `Content-Encoding`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyFormat {
    Json(Dialect),
    /// Protobuf in a snappy block.
    Protobuf,
    /// Uncompressed protobuf over gRPC.
    Message,
    OtlpJson,
    OtlpProtobuf,
    /// Protobuf in a gRPC frame. The compression applies within the frame, and only if that says so.
    OtlpFrame,
    Records(RecordFormat),
}

/// Compression in `Content-Encoding`. Snappy is not listed, because protobuf always uses it and JSON never
/// does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Compression {
    None,
    Gzip,
    Deflate,
    Zstd,
    Lz4,
}

/// Default of `curl -d` and many libraries.
const DEFAULT_TYPE: &[u8] = b"application/x-www-form-urlencoded";
const GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const POLICY: HeaderName = HeaderName::from_static("x-loki-ingestion-policy");
const BACKFILL_SHARD: HeaderName = HeaderName::from_static("x-loki-backfill-shard");

impl Head {
    pub(crate) fn read(headers: &HeaderMap, endpoint: Endpoint) -> Result<Self, PushError> {
        // If both headers are invalid, report the encoding, like Loki.
        let (compression, format) = match endpoint {
            Endpoint::Loki(dialect) => (loki_compression(headers)?, loki_format(headers, dialect)?),
            Endpoint::Pusher => (Compression::None, BodyFormat::Message),
            Endpoint::Otlp => (otlp_compression(headers)?, otlp_format(headers)?),
            Endpoint::OtlpGrpc => (grpc_compression(headers)?, BodyFormat::OtlpFrame),
            Endpoint::Records(format) => (record_compression(headers)?, BodyFormat::Records(format)),
            Endpoint::Import => (loki_compression(headers)?, import_format(headers)?),
        };
        Ok(Self {
            protocol: endpoint.protocol(),
            format,
            compression,
            has_default_type: endpoint != Endpoint::Import && bytes(headers, CONTENT_TYPE) == DEFAULT_TYPE,
            policy: text(headers, &POLICY),
            backfill: if endpoint == Endpoint::Import { None } else { backfill(headers)? },
            user_agent: user_agent(headers),
            records: RecordOptions::default(),
        })
    }

    /// Refuses the headers that choose other limits, if the writer has a label policy.
    pub(crate) fn check_grant(&self, granted: &AccessPolicy) -> Result<(), Denial> {
        let name = match (&self.policy, &self.backfill) {
            (Some(_), _) if granted.is_restricted() => "X-Loki-Ingestion-Policy",
            (_, Some(_)) if granted.is_restricted() => "X-Loki-Backfill-Shard",
            _ => return Ok(()),
        };
        Err(Denial::forbidden(format!("the header {name} needs a grant without selectors")))
    }

    /// Whether the response tells which records, or how many, were rejected. One record then never fails the others.
    pub(crate) fn reports_records(&self) -> bool {
        matches!(self.format, BodyFormat::OtlpFrame | BodyFormat::Records(_))
    }

    pub(crate) fn is_import(&self) -> bool {
        self.protocol == Protocol::Import
    }
}

fn bytes(headers: &HeaderMap, name: HeaderName) -> &[u8] {
    headers.get(name).map(|value| value.as_bytes()).unwrap_or_default()
}

fn loki_format(headers: &HeaderMap, dialect: Dialect) -> Result<BodyFormat, PushError> {
    match media_type(bytes(headers, CONTENT_TYPE))?.as_str() {
        "application/json" => Ok(BodyFormat::Json(dialect)),
        _ => Ok(BodyFormat::Protobuf),
    }
}

fn import_format(headers: &HeaderMap) -> Result<BodyFormat, PushError> {
    match loki_format(headers, Dialect::V1)? {
        BodyFormat::Protobuf => Ok(BodyFormat::Protobuf),
        _ => Err(PushError::ImportFormat),
    }
}

fn loki_compression(headers: &HeaderMap) -> Result<Compression, PushError> {
    match bytes(headers, CONTENT_ENCODING) {
        b"" | b"snappy" => Ok(Compression::None),
        b"gzip" => Ok(Compression::Gzip),
        b"deflate" => Ok(Compression::Deflate),
        other => Err(PushError::ContentEncoding(String::from_utf8_lossy(other).into_owned())),
    }
}

pub(crate) fn otlp_format(headers: &HeaderMap) -> Result<BodyFormat, PushError> {
    let content_type = bytes(headers, CONTENT_TYPE);
    match media_type(content_type).as_deref() {
        Ok("application/json") => Ok(BodyFormat::OtlpJson),
        Ok("application/x-protobuf") => Ok(BodyFormat::OtlpProtobuf),
        _ => Err(PushError::OtlpContentType(String::from_utf8_lossy(content_type).into_owned())),
    }
}

fn otlp_compression(headers: &HeaderMap) -> Result<Compression, PushError> {
    match bytes(headers, CONTENT_ENCODING) {
        b"" => Ok(Compression::None),
        b"gzip" => Ok(Compression::Gzip),
        b"zstd" => Ok(Compression::Zstd),
        b"lz4" => Ok(Compression::Lz4),
        other => Err(PushError::OtlpContentEncoding(String::from_utf8_lossy(other).into_owned())),
    }
}

fn grpc_compression(headers: &HeaderMap) -> Result<Compression, PushError> {
    match bytes(headers, GRPC_ENCODING) {
        b"" | b"identity" => Ok(Compression::None),
        b"gzip" => Ok(Compression::Gzip),
        b"deflate" => Ok(Compression::Deflate),
        b"zstd" => Ok(Compression::Zstd),
        other => Err(PushError::GrpcEncoding(String::from_utf8_lossy(other).into_owned())),
    }
}

fn record_compression(headers: &HeaderMap) -> Result<Compression, PushError> {
    match bytes(headers, CONTENT_ENCODING) {
        b"" | b"identity" => Ok(Compression::None),
        b"gzip" => Ok(Compression::Gzip),
        b"deflate" => Ok(Compression::Deflate),
        b"zstd" => Ok(Compression::Zstd),
        other => Err(PushError::ContentEncoding(String::from_utf8_lossy(other).into_owned())),
    }
}

/// Returns the value of a header, or `None` if it is empty.
fn text(headers: &HeaderMap, name: &HeaderName) -> Option<String> {
    let value = String::from_utf8_lossy(headers.get(name)?.as_bytes()).into_owned();
    (!value.is_empty()).then_some(value)
}

/// Metrics and logs show only the beginning.
fn user_agent(headers: &HeaderMap) -> String {
    let agent = bytes(headers, USER_AGENT);
    String::from_utf8_lossy(&agent[..agent.len().min(MAX_LABEL_VALUE_BYTES)]).into_owned()
}

fn backfill(headers: &HeaderMap) -> Result<Option<String>, PushError> {
    let value = headers.get(&BACKFILL_SHARD).map(|value| value.as_bytes()).unwrap_or_default();
    if value.is_empty() {
        return Ok(None);
    }
    if value.len() > MAX_SHARD_BYTES {
        return Err(PushError::LongShard(value.len()));
    }
    match std::str::from_utf8(value) {
        Ok(shard) => Ok(Some(shard.to_owned())),
        Err(_) => Err(PushError::InvalidShard),
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    const V1: Endpoint = Endpoint::Loki(Dialect::V1);

    fn headers(pairs: &[(&'static str, &[u8])]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.insert(*name, HeaderValue::from_bytes(value).unwrap());
        }
        headers
    }

    #[test]
    fn formats_and_compressions() {
        for (content_type, encoding, format, compression) in [
            ("application/json", "", BodyFormat::Json(Dialect::V1), Compression::None),
            ("Application/JSON; charset=utf-8", "snappy", BodyFormat::Json(Dialect::V1), Compression::None),
            ("application/json", "gzip", BodyFormat::Json(Dialect::V1), Compression::Gzip),
            ("application/x-protobuf", "", BodyFormat::Protobuf, Compression::None),
            ("application/x-protobuf", "snappy", BodyFormat::Protobuf, Compression::None),
            ("text/plain", "deflate", BodyFormat::Protobuf, Compression::Deflate),
        ] {
            let headers = headers(&[
                ("content-type", content_type.as_bytes()),
                ("content-encoding", encoding.as_bytes()),
            ]);
            let head = Head::read(&headers, V1).unwrap();
            assert_eq!((head.format, head.compression), (format, compression), "{content_type} {encoding}");
            assert_eq!(head.protocol, Protocol::Loki);
        }
    }

    #[test]
    fn formats_and_compressions_of_otlp() {
        for (content_type, encoding, format, compression) in [
            ("application/json", "", BodyFormat::OtlpJson, Compression::None),
            ("application/json; charset=utf-8", "gzip", BodyFormat::OtlpJson, Compression::Gzip),
            ("application/x-protobuf", "zstd", BodyFormat::OtlpProtobuf, Compression::Zstd),
            ("application/x-protobuf", "lz4", BodyFormat::OtlpProtobuf, Compression::Lz4),
        ] {
            let headers = headers(&[
                ("content-type", content_type.as_bytes()),
                ("content-encoding", encoding.as_bytes()),
            ]);
            let head = Head::read(&headers, Endpoint::Otlp).unwrap();
            assert_eq!((head.format, head.compression), (format, compression), "{content_type} {encoding}");
            assert_eq!(head.protocol, Protocol::Otlp);
        }
        for (content_type, encoding, text) in [
            ("", "", "content type:  is not supported"),
            ("text/plain", "", "content type: text/plain is not supported"),
            ("application/json;;", "", "content type: application/json;; is not supported"),
            (
                "application/json",
                "snappy",
                "unsupported content encoding snappy: only gzip, lz4 and zstd are supported",
            ),
        ] {
            let headers = headers(&[
                ("content-type", content_type.as_bytes()),
                ("content-encoding", encoding.as_bytes()),
            ]);
            let error = Head::read(&headers, Endpoint::Otlp).unwrap_err();
            assert_eq!((error.to_string().as_str(), error.status().as_u16()), (text, 400));
        }
    }

    #[test]
    fn reports_the_encoding_first() {
        let headers = headers(&[("content-type", b"a/b; c"), ("content-encoding", b"br")]);
        for (endpoint, text) in [
            (V1, "Content-Encoding \"br\" not supported"),
            (Endpoint::Otlp, "unsupported content encoding br: only gzip, lz4 and zstd are supported"),
        ] {
            assert_eq!(Head::read(&headers, endpoint).unwrap_err().to_string(), text);
        }
    }

    #[test]
    fn refusals() {
        let long = [b'x'; 129];
        for (name, value, text) in [
            ("content-type", &b""[..], "mime: no media type"),
            ("content-type", b"a/b; c", "mime: invalid media parameter"),
            ("content-encoding", b"br", "Content-Encoding \"br\" not supported"),
            (
                "x-loki-backfill-shard",
                &long[..],
                "invalid X-Loki-Backfill-Shard header: value length 129 exceeds limit of 128",
            ),
            (
                "x-loki-backfill-shard",
                b"\xff",
                "invalid X-Loki-Backfill-Shard header: value is not a valid label value",
            ),
        ] {
            let mut headers = headers(&[("content-type", b"application/json")]);
            headers.insert(name, HeaderValue::from_bytes(value).unwrap());
            let error = Head::read(&headers, V1).unwrap_err();
            assert_eq!((error.to_string().as_str(), error.status().as_u16()), (text, 400));
        }
    }
}
