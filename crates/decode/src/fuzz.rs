//! Fuzz functions for the decoders.

use bytes::Bytes;
use larch_limits::OtlpLimits;
use larch_runtime::BufferPool;
use larch_types::{Labels, Timestamp};

use crate::allowance::Allowance;
use crate::attributes::OtlpActions;
use crate::decompress::{DecompressError, SizeBound, deflate, gzip, lz4, snappy, zstd};
use crate::grpc_frame::read_frame;
use crate::json::{Dialect, read_json};
use crate::labels::parse_labels;
use crate::memory::{HeldMemory, Unmetered};
use crate::otlp::{Mapping, ResourceLogs, read_otlp_json, read_otlp_protobuf, streams_of};
use crate::protobuf::read_protobuf;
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

/// Decompresses bytes with every algorithm.
///
/// # Panics
/// If the output exceeds its limit, which is a bug.
pub fn fuzz_compressed(bytes: &[u8]) {
    const BOUND: SizeBound = SizeBound { max: 1 << 20 };
    let body = Bytes::copy_from_slice(bytes);
    for unpack in [unpack_snappy, gzip, deflate, zstd, lz4] {
        if let Ok(out) = unpack(&body, BOUND, &Unmetered) {
            assert!(out.len() as u64 <= BOUND.max, "{} bytes", out.len());
        }
    }
}

fn unpack_snappy(body: &[u8], bound: SizeBound, held: &dyn HeldMemory) -> Result<Bytes, DecompressError> {
    snappy(body, bound, held, &BufferPool::new(0))
}

/// The conversion must not add records, and its labels must be valid.
fn check_otlp(logs: Vec<ResourceLogs>, body: usize) {
    let records: usize = logs.iter().map(ResourceLogs::record_count).sum();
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
        let PushedLabels::Pairs(pairs) = stream.labels else { panic!("the labels are text") };
        let labels = Labels::from_pairs(pairs.clone());
        assert!(labels.is_ok_and(|labels| parse_labels(labels.canonical().as_bytes()) == Ok(pairs)));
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{mutations, snappy_block};

    #[test]
    fn damaged_bodies() {
        let corpus =
            [snappy_block(b"a line and again a line"), ::zstd::bulk::compress(b"aaaaaaaa", 1).unwrap()];
        mutations(&corpus, fuzz_compressed);
    }
}
