//! Encodes a borrowed [`AppendRequest`] to the same bytes as its generated message.
//!
//! The generated message must own its fields. Cloning a request for it takes an allocation for each row with
//! metadata, and four atomic operations for each line, name and value. That costs more than the encoding.

use prost::length_delimiter_len;

use crate::{AppendEntry, AppendRequest, AppendStream, Pair};

/// Wire types of protobuf.
const VARINT: u8 = 0;
const FIXED64: u8 = 1;
const LENGTH_DELIMITED: u8 = 2;

/// Size of a push stamp.
const ID_BYTES: usize = size_of::<u128>();

impl AppendRequest {
    /// Number of bytes that [`Self::encode`] appends.
    pub fn encoded_len(&self) -> usize {
        let levels: usize = self.levels.iter().map(|level| field_len(level.len())).sum();
        let streams: usize = self.streams.iter().map(|stream| field_len(stream_len(stream))).sum();
        let import = if self.is_import { number_len(1) } else { 0 };
        field_len(ID_BYTES) + levels + streams + import
    }

    /// Appends the request as a `wire::ingest::AppendRequest`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let Self { stamp, levels, streams, is_import } = self;
        put_bytes(out, 1, &stamp.0.to_be_bytes());
        for level in levels {
            put_head(out, 3, level.len());
            out.extend_from_slice(level.as_bytes());
        }
        for stream in streams {
            put_head(out, 4, stream_len(stream));
            put_stream(out, stream);
        }
        if *is_import {
            put_number(out, 5, 1);
        }
    }
}

fn stream_len(stream: &AppendStream) -> usize {
    let entries: usize = stream.entries.iter().map(|entry| field_len(entry_len(entry))).sum();
    let shards = if stream.write_shards == 0 { 0 } else { number_len(stream.write_shards) };
    bytes_len(stream.labels.as_bytes()) + entries + bytes_len(stream.policy.as_bytes()) + shards
}

fn put_stream(out: &mut Vec<u8>, stream: &AppendStream) {
    let AppendStream { labels, entries, policy, write_shards } = stream;
    put_bytes(out, 1, labels.as_bytes());
    for entry in entries {
        put_head(out, 4, entry_len(entry));
        put_entry(out, entry);
    }
    put_bytes(out, 5, policy.as_bytes());
    if *write_shards != 0 {
        put_number(out, 6, *write_shards);
    }
}

fn entry_len(entry: &AppendEntry) -> usize {
    let timestamp = if entry.timestamp.nanos() == 0 { 0 } else { 1 + size_of::<i64>() };
    let metadata: usize = entry.metadata.iter().map(|pair| field_len(pair_len(pair))).sum();
    let index = if entry.index == 0 { 0 } else { number_len(entry.index) };
    timestamp + bytes_len(&entry.line) + metadata + index + entry.level.map_or(0, number_len)
}

fn put_entry(out: &mut Vec<u8>, entry: &AppendEntry) {
    let AppendEntry { timestamp, line, metadata, index, level } = entry;
    if timestamp.nanos() != 0 {
        put_key(out, 1, FIXED64);
        out.extend_from_slice(&timestamp.nanos().to_le_bytes());
    }
    put_bytes(out, 2, line);
    for pair in metadata {
        put_head(out, 3, pair_len(pair));
        put_bytes(out, 1, pair.name.as_str().as_bytes());
        put_bytes(out, 2, pair.value.as_str().as_bytes());
    }
    if *index != 0 {
        put_number(out, 4, *index);
    }
    if let Some(level) = level {
        put_number(out, 5, *level);
    }
}

fn pair_len(pair: &Pair) -> usize {
    bytes_len(pair.name.as_str().as_bytes()) + bytes_len(pair.value.as_str().as_bytes())
}

fn bytes_len(bytes: &[u8]) -> usize {
    if bytes.is_empty() { 0 } else { field_len(bytes.len()) }
}

/// Appends a field, unless it is empty.
#[inline]
fn put_bytes(out: &mut Vec<u8>, field: u8, bytes: &[u8]) {
    if !bytes.is_empty() {
        put_head(out, field, bytes.len());
        out.extend_from_slice(bytes);
    }
}

/// Size of a field with its key and its length.
fn field_len(length: usize) -> usize {
    if length < 0x80 { 2 + length } else { 1 + length_delimiter_len(length) + length }
}

/// Appends the key and the length of a field.
#[inline]
fn put_head(out: &mut Vec<u8>, field: u8, length: usize) {
    put_key(out, field, LENGTH_DELIMITED);
    put_varint(out, length as u64);
}

fn number_len(number: u32) -> usize {
    1 + length_delimiter_len(number as usize)
}

fn put_number(out: &mut Vec<u8>, field: u8, number: u32) {
    put_key(out, field, VARINT);
    put_varint(out, u64::from(number));
}

/// All field numbers are below 16, so a key is one byte.
fn put_key(out: &mut Vec<u8>, field: u8, wire: u8) {
    out.push((field << 3) | wire);
}

fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[cfg(test)]
mod tests {
    use larch_types::{PushStamp, Timestamp};
    use proptest::collection::vec;
    use proptest::prelude::*;
    use prost::Message;

    use super::*;
    use crate::wire;

    /// Empty texts, and lengths around the steps of a varint.
    fn text() -> impl Strategy<Value = String> {
        prop::sample::select(vec![0_usize, 0, 1, 5, 125, 127, 128, 16_384])
            .prop_map(|length| "x".repeat(length))
    }

    fn number() -> impl Strategy<Value = u32> {
        prop::sample::select(vec![0, 1, 127, 128, 16_384, u32::MAX])
    }

    fn entry() -> impl Strategy<Value = AppendEntry> {
        let nanos = prop::sample::select(vec![0, 1, -1, i64::MAX]);
        let pair = (text(), text()).prop_map(|(name, value)| Pair { name: name.into(), value: value.into() });
        (nanos, text(), vec(pair, 0..3), number(), prop::option::of(number())).prop_map(
            |(nanos, line, metadata, index, level)| AppendEntry {
                timestamp: Timestamp::from_nanos(nanos),
                line: line.into(),
                metadata,
                index,
                level,
            },
        )
    }

    fn stream() -> impl Strategy<Value = AppendStream> {
        (text(), vec(entry(), 0..3), text(), number()).prop_map(|(labels, entries, policy, write_shards)| {
            AppendStream { labels, entries, policy, write_shards }
        })
    }

    proptest! {
        #[test]
        fn bytes_equal_those_of_the_generated_message(
            stamp in any::<u128>(),
            levels in vec(text(), 0..3),
            streams in vec(stream(), 0..3),
            is_import in any::<bool>(),
        ) {
            let request = AppendRequest { stamp: PushStamp(stamp), levels, streams, is_import };
            let mut bytes = Vec::new();
            request.encode(&mut bytes);
            prop_assert_eq!(request.encoded_len(), bytes.len());
            prop_assert_eq!(bytes, wire::ingest::AppendRequest::from(request).encode_to_vec());
        }
    }
}
