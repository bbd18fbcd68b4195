//! Makes the rows of both servers comparable.

use std::borrow::Cow;
use std::sync::Arc;

use larch_client::{LabelSet, Row};
use larch_logql::{normalized_name, readable_value};
use larch_types::Labels;
use xxhash_rust::xxh3::xxh3_128;

/// Labels that Loki adds to spread its load. With them, a line that was sent to both servers would appear twice.
pub(super) const SHARD_LABELS: [&str; 4] =
    ["__stream_shard__", "__time_shard__", "__backfill__", "__backfill_shard__"];

/// Labels of the streams that Loki writes about other streams.
pub(super) const INTERNAL_LABELS: [&str; 2] = ["__aggregated_metric__", "__pattern__"];

/// Each server derives the level by its own settings. The second name appears if the stream has a label with the first.
const LEVELS: [&str; 2] = ["detected_level", "detected_level_extracted"];

pub(super) struct HashedRow {
    /// Equal for rows that Larch stores as one.
    pub(super) hash: u128,
    pub(super) row: Row,
    /// Set if ingest rules change the row.
    pub(super) stored: Option<Row>,
}

impl HashedRow {
    pub(super) fn as_stored(&self) -> &Row {
        self.stored.as_ref().unwrap_or(&self.row)
    }
}

/// Removes internal streams and shard labels, and gives metadata the form in which Larch stores it.
pub(super) fn hash_rows(rows: Vec<Row>) -> Vec<HashedRow> {
    let mut hashed = Vec::with_capacity(rows.len());
    for mut row in rows {
        if INTERNAL_LABELS.iter().any(|name| row.labels.contains_key(*name)) {
            continue;
        }
        if SHARD_LABELS.iter().any(|name| row.labels.contains_key(*name)) {
            Arc::make_mut(&mut row.labels).retain(|name, _| !SHARD_LABELS.contains(&name.as_str()));
        }
        normalize(&mut row.metadata);
        hashed.push(HashedRow { hash: hash_row(&row), row, stored: None });
    }
    hashed
}

pub(super) fn hash_row(row: &Row) -> u128 {
    let mut bytes = row.timestamp.nanos().to_le_bytes().to_vec();
    put_pairs(&mut bytes, &row.labels, &[]);
    put_pairs(&mut bytes, &row.metadata, &LEVELS);
    bytes.extend(row.line.as_bytes());
    xxh3_128(&bytes)
}

/// `None` if Larch would refuse them.
pub(super) fn labels_of(row: &Row) -> Option<Labels> {
    Labels::from_pairs(row.labels.iter().map(|(name, value)| (name.as_str(), value.as_str()))).ok()
}

/// A name without a normal form stays, so that Larch's refusal names it.
fn normalize(metadata: &mut LabelSet) {
    let normal = |(name, value): (String, String)| {
        let name = if let Ok(Cow::Owned(normal)) = normalized_name(&name) { normal } else { name };
        let value =
            if let Cow::Owned(readable) = readable_value(value.as_bytes()) { readable } else { value };
        (name, value)
    };
    *metadata = std::mem::take(metadata).into_iter().map(normal).collect();
}

/// The separators cannot occur in UTF-8. Larch stores no empty values.
fn put_pairs(bytes: &mut Vec<u8>, pairs: &LabelSet, skipped: &[&str]) {
    for (name, value) in pairs {
        if !value.is_empty() && !skipped.contains(&name.as_str()) {
            for text in [name, value] {
                bytes.extend(text.as_bytes());
                bytes.push(0xfe);
            }
        }
    }
    bytes.push(0xff);
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn hash(labels: Value, time: &str, line: &str, metadata: Value) -> Option<u128> {
        let streams = json!([{"stream": labels, "values": [[time, line, {"structuredMetadata": metadata}]]}]);
        hash_rows(Row::from_streams(&streams).unwrap()).first().map(|row| row.hash)
    }

    #[test]
    fn only_the_content_of_a_row_counts() {
        let plain = hash(json!({"a": "1"}), "1", "x", json!({"b": "2"}));
        for name in SHARD_LABELS {
            let metadata = json!({"b": "2", "c": "", "detected_level": "info"});
            assert_eq!(hash(json!({"a": "1", name: "7"}), "1", "x", metadata), plain);
        }
        for other in [
            hash(json!({"a": "2"}), "1", "x", json!({"b": "2"})),
            hash(json!({"a": "1"}), "2", "x", json!({"b": "2"})),
            hash(json!({"a": "1"}), "1", "y", json!({"b": "2"})),
            hash(json!({"a": "1"}), "1", "x", json!({"b": "3"})),
            hash(json!({"a": "1", "b": "2"}), "1", "x", json!({})),
        ] {
            assert!(other.is_some() && other != plain);
        }
        assert_eq!(hash(json!({"a": "1", "__pattern__": "a"}), "1", "x", json!({})), None);
    }

    #[test]
    fn metadata_counts_as_larch_stores_it() {
        for (sent, stored) in
            [(json!({"b": "x\u{fffd}y"}), json!({"b": "x y"})), (json!({"b.c": "1"}), json!({"b_c": "1"}))]
        {
            assert_eq!(hash(json!({"a": "1"}), "1", "x", sent), hash(json!({"a": "1"}), "1", "x", stored));
        }
    }
}
