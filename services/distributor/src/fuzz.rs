//! Fuzz functions for the parsers that only the distributor has.

use bytes::Bytes;
use larch_types::{Labels, Timestamp};
use serde::de::IgnoredAny;

use crate::decode::{
    Allowance, Decoded, LabelField, RecordContext, RecordFormat, RecordOptions, read_records,
};
use crate::labels::StreamLabels;
use crate::media_type::media_type;
use crate::pushed::PushedLabels;

/// Allows more elements than fuzz inputs contain.
fn allowance() -> Allowance<'static> {
    Allowance::of(1 << 20)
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
    use crate::tests::mutations;

    #[test]
    fn damaged_heads() {
        let heads = ["application/json; charset=utf-8", "a/b; c=\"d\\\"e\"; f=g", "text"];
        mutations(&heads.map(|head| head.as_bytes().to_vec()), fuzz_media_type);
    }
}
