//! Fuzz functions for all push parsers.

use bytes::Bytes;
use larch_limits::OtlpLimits;
use larch_runtime::BufferPool;
use larch_telemetry::Registry;
use larch_types::{Labels, Timestamp};
use serde::de::IgnoredAny;

use crate::attributes::OtlpActions;
use crate::decode::{
    Allowance, Decoded, Dialect, LabelField, Mapping, RecordContext, RecordFormat, RecordOptions,
    ResourceLogs, read_frame, read_json, read_otlp_json, read_otlp_protobuf, read_protobuf, read_records,
    streams_of,
};
use crate::decompress::{DecompressError, SizeBound, deflate, gzip, lz4, snappy, zstd};
use crate::inflight::{HeldBytes, Inflight};
use crate::labels::StreamLabels;
use crate::media_type::media_type;
use crate::pushed::{PushedLabels, PushedStream};

/// Allows more elements than fuzz inputs contain.
fn allowance() -> Allowance<'static> {
    Allowance::of(1 << 20)
}

/// Decodes bytes as an uncompressed protobuf push.
///
/// # Panics
/// If the result contains more data than the input, which is a bug.
pub fn fuzz_protobuf(bytes: &[u8]) {
    let body = Bytes::copy_from_slice(bytes);
    if let Ok(streams) = read_protobuf(&body, &allowance()) {
        check_size(&streams, bytes.len());
    }
}

/// Decodes bytes as a push in both JSON formats.
///
/// # Panics
/// If the result contains more data than the input, which is a bug.
pub fn fuzz_json(bytes: &[u8]) {
    let body = Bytes::copy_from_slice(bytes);
    for dialect in [Dialect::V1, Dialect::Legacy] {
        if let Ok(streams) = read_json(&body, dialect, &allowance()) {
            check_size(&streams, bytes.len());
        }
    }
}

/// Decodes bytes as OTLP logs in protobuf.
///
/// # Panics
/// If the result contains more data than the input, which is a bug.
pub fn fuzz_otlp_protobuf(bytes: &[u8]) {
    if let Ok(logs) = read_otlp_protobuf(&Bytes::copy_from_slice(bytes), &allowance()) {
        check_otlp(logs, bytes.len());
    }
}

/// Decodes bytes as OTLP logs in JSON.
///
/// # Panics
/// If the result contains more data than the input, which is a bug.
pub fn fuzz_otlp_json(bytes: &[u8]) {
    if let Ok(logs) = read_otlp_json(&Bytes::copy_from_slice(bytes), &allowance()) {
        check_otlp(logs, bytes.len());
    }
}

/// Decodes bytes as the body of a gRPC call with OTLP logs.
///
/// # Panics
/// If the result contains more data than the input, which is a bug.
pub fn fuzz_otlp_grpc(bytes: &[u8]) {
    if let Ok((message, _)) = read_frame(&Bytes::copy_from_slice(bytes)) {
        fuzz_otlp_protobuf(&message);
    }
}

/// Decodes bytes as events of Seq in both formats.
///
/// # Panics
/// If a line is no valid JSON, which is a bug.
pub fn fuzz_seq(bytes: &[u8]) {
    for format in [RecordFormat::SeqEvents, RecordFormat::Clef] {
        let streams = check_records(bytes, format, "").into_iter().flat_map(|decoded| decoded.streams);
        for entry in streams.flat_map(|stream| stream.entries) {
            assert!(serde_json::from_slice::<IgnoredAny>(&entry.line).is_ok(), "{:?}", entry.line);
        }
    }
}

/// Decodes bytes as a bulk request and as a document of Elasticsearch.
///
/// # Panics
/// If an action has no result or several, which is a bug.
pub fn fuzz_bulk(bytes: &[u8]) {
    check_records(bytes, RecordFormat::Document, "");
    if let Some(Decoded { streams, invalid, actions }) = check_records(bytes, RecordFormat::Bulk, "message") {
        assert_eq!(
            actions.len(),
            invalid.len() + streams.iter().map(|stream| stream.entries.len()).sum::<usize>()
        );
    }
}

/// Decodes bytes as lines of text or JSON.
///
/// # Panics
/// If a line is rejected, which is a bug.
pub fn fuzz_plain_lines(bytes: &[u8]) {
    for (format, message_field) in [(RecordFormat::Lines, ""), (RecordFormat::Json, "message")] {
        assert!(check_records(bytes, format, message_field).is_none_or(|decoded| decoded.invalid.is_empty()));
    }
}

/// Each record must have one result, valid labels and a bounded size.
fn check_records(bytes: &[u8], format: RecordFormat, message_field: &str) -> Option<Decoded> {
    let options = RecordOptions {
        label_fields: ["service.name", "index=level"].into_iter().flat_map(LabelField::parse).collect(),
        time_fields: vec!["@timestamp".to_owned(), "time".to_owned()],
        message_field: message_field.to_owned(),
        index: "logs".to_owned(),
        ..RecordOptions::default()
    };
    let context =
        RecordContext { options: &options, now: Timestamp::from_secs(1), allows_metadata: true, rules: None };
    let decoded = read_records(&Bytes::copy_from_slice(bytes), format, context, &allowance()).ok()?;
    let mut records: Vec<u32> = decoded.invalid.iter().filter_map(|invalid| invalid.record).collect();
    for stream in &decoded.streams {
        let labels = StreamLabels::new(stream.labels.clone(), &[], None, None);
        assert!(labels.is_ok_and(|labels| labels.duplicate.is_none()));
        records.extend(stream.entries.iter().map(|entry| entry.record));
        assert!(stream.entries.iter().all(|entry| entry.line.len() <= 4096 + 20 * bytes.len()));
    }
    records.sort_unstable();
    assert!(records.iter().zip(0..).all(|(record, place)| *record == place), "{records:?}");
    Some(decoded)
}

/// The conversion must not add records, and its labels must be valid.
fn check_otlp(logs: Vec<ResourceLogs>, body: usize) {
    let records: usize = logs.iter().flat_map(|logs| &logs.scopes).map(|scope| scope.records.len()).sum();
    assert!(records <= body, "{records} records of {body} bytes");
    let limits = OtlpLimits { severity_text_as_label: true, ..OtlpLimits::default() };
    let actions = OtlpActions::new(&limits, &["service.name".to_owned()]);
    let mapping = Mapping {
        actions: &actions,
        discover: &["service_name".to_owned()],
        now: Timestamp::MIN,
        watched: None,
    };
    let Ok(streams) = streams_of(logs, mapping, allowance()) else { return };
    let mut entries = 0;
    for stream in streams {
        entries += stream.entries.len();
        let labels = StreamLabels::new(stream.labels, &[], None, None);
        assert!(labels.is_ok_and(|labels| labels.duplicate.is_none()));
    }
    assert!(entries <= records, "{entries} rows of {records} records");
}

/// Every element takes at least one byte in every format.
fn check_size(streams: &[PushedStream], body: usize) {
    let mut size = streams.len();
    for stream in streams {
        size += match &stream.labels {
            PushedLabels::Text(text) => text.len(),
            PushedLabels::Pairs(pairs) => pairs.iter().map(|(name, value)| name.len() + value.len()).sum(),
        };
        for entry in &stream.entries {
            size += 1 + entry.line.len() + entry.metadata.len();
        }
    }
    assert!(size <= body, "{size} of {body} bytes");
}

/// Decompresses bytes with every algorithm.
///
/// # Panics
/// If the output exceeds its limit, which is a bug.
pub fn fuzz_compressed(bytes: &[u8]) {
    const BOUND: SizeBound = SizeBound { max: 1 << 20 };
    let body = Bytes::copy_from_slice(bytes);
    let inflight = Inflight::new(0, 0, &Registry::default());
    let Ok(held) = inflight.hold() else { return };
    for unpack in [unpack_snappy, gzip, deflate, zstd, lz4] {
        if let Ok(out) = unpack(&body, BOUND, &held) {
            assert!(out.len() as u64 <= BOUND.max, "{} bytes", out.len());
        }
    }
}

fn unpack_snappy(body: &[u8], bound: SizeBound, held: &HeldBytes) -> Result<Bytes, DecompressError> {
    snappy(body, bound, held, &BufferPool::new(0))
}

/// Parses bytes as a `Content-Type` header.
pub fn fuzz_media_type(bytes: &[u8]) {
    if let Ok(found) = media_type(bytes) {
        assert!(!found.is_empty() && found.is_ascii());
    }
}

/// Parses bytes as the labels of a stream.
///
/// # Panics
/// If valid labels cannot be parsed again from their text, which is a bug.
pub fn fuzz_labels(bytes: &[u8]) {
    let pushed = PushedLabels::Text(Bytes::copy_from_slice(bytes));
    if let Ok(labels) = StreamLabels::new(pushed, &["app".to_owned()], None, None)
        && labels.duplicate.is_none()
    {
        assert_eq!(labels.text.parse::<Labels>().as_ref(), Ok(&labels.labels));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{mutations, snappy_block};

    #[test]
    fn damaged_bodies_and_heads() {
        let corpus =
            [snappy_block(b"a line and again a line"), ::zstd::bulk::compress(b"aaaaaaaa", 1).unwrap()];
        mutations(&corpus, fuzz_compressed);
        let heads = ["application/json; charset=utf-8", "a/b; c=\"d\\\"e\"; f=g", "text"];
        mutations(&heads.map(|head| head.as_bytes().to_vec()), fuzz_media_type);
    }
}
