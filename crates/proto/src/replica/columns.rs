//! Compresses the rows of a push once for all of its replicas.
//!
//! ```text
//! zstd( length | times, lengths, levels and metadata as columns | line line line … )
//! ```

use std::cell::RefCell;
use std::io;

use bytes::Bytes;
use larch_types::Timestamp;
use prost::Message;
use zstd::bulk::{Compressor, Decompressor};

use crate::check::{list, place_if_set, required, to_list};
use crate::{AppendEntry, AppendRequest, AppendStream, InvalidMessage, wire};

/// The fastest regular level of zstd. Copies live only until the next flush.
const LEVEL: i32 = 1;

/// Limit after decompression. A push of this size would fill four segments.
const MAX_BYTES: usize = 256 << 20;

thread_local! {
    // A new context takes longer than the compression of a small push.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::default();
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

/// Fails only if the push is too large.
pub fn pack_rows(request: &AppendRequest) -> io::Result<Bytes> {
    let columns = to_columns(request);
    let entries = || request.streams.iter().flat_map(|stream| &stream.entries);
    let mut plain = columns.encode_length_delimited_to_vec();
    let line_bytes: usize = entries().map(|entry| entry.line.len()).sum();
    if plain.len() + line_bytes > MAX_BYTES {
        return Err(io::Error::other(format!("the rows for one ingester exceed {MAX_BYTES} bytes")));
    }
    plain.reserve_exact(line_bytes);
    for entry in entries() {
        plain.extend_from_slice(&entry.line);
    }
    let mut packed = COMPRESSOR.with_borrow_mut(|compressor| {
        compressor.set_compression_level(LEVEL)?;
        compressor.compress(&plain)
    })?;
    packed.shrink_to_fit();
    Ok(packed.into())
}

fn to_columns(request: &AppendRequest) -> wire::ingest::RowColumns {
    let mut columns = wire::ingest::RowColumns::default();
    let mut streams = Vec::with_capacity(request.streams.len());
    let mut time = 0;
    let mut index = 0;
    // Numbers that do not fit 32 bits exceed `MAX_BYTES`.
    for stream in &request.streams {
        streams.push(AppendStream {
            labels: stream.labels.clone(),
            policy: stream.policy.clone(),
            entries: Vec::new(),
            write_shards: stream.write_shards,
        });
        columns.rows.push(stream.entries.len() as u32);
        for entry in &stream.entries {
            columns.time_steps.push(entry.timestamp.nanos().wrapping_sub(time));
            columns.index_steps.push(entry.index.wrapping_sub(index));
            time = entry.timestamp.nanos();
            index = entry.index;
            columns.levels.push(entry.level.map_or(0, |level| level + 1));
            columns.line_bytes.push(entry.line.len() as u32);
            columns.pairs.push(entry.metadata.len() as u32);
            columns.metadata.append(&mut to_list(entry.metadata.clone()));
        }
    }
    columns.request = Some(AppendRequest { levels: request.levels.clone(), streams, ..*request }.into());
    columns
}

/// The lines of the result share one buffer.
pub fn unpack_rows(packed: &[u8]) -> Result<AppendRequest, InvalidMessage> {
    let mut lines = decompress(packed)?;
    let columns = wire::ingest::RowColumns::decode_length_delimited(&mut lines).map_err(invalid)?;
    let mut request: AppendRequest = required("request", columns.request)?;
    let sum = |column: &[u32]| column.iter().map(|number| *number as usize).fold(0, usize::saturating_add);
    let rows = columns.time_steps.len();
    let per_row = [&columns.index_steps, &columns.levels, &columns.line_bytes, &columns.pairs];
    if per_row.iter().any(|column| column.len() != rows)
        || columns.rows.len() != request.streams.len()
        || sum(&columns.rows) != rows
        || sum(&columns.line_bytes) != lines.len()
        || sum(&columns.pairs) != columns.metadata.len()
    {
        return Err(invalid("the lengths of the columns do not match"));
    }
    let mut metadata = list("metadata", columns.metadata)?.into_iter();
    let mut row = 0;
    let mut time = 0_i64;
    let mut index = 0_u32;
    for (stream, count) in request.streams.iter_mut().zip(columns.rows) {
        stream.entries = Vec::with_capacity(count as usize);
        for _ in 0..count {
            time = time.wrapping_add(columns.time_steps[row]);
            index = index.wrapping_add(columns.index_steps[row]);
            stream.entries.push(AppendEntry {
                timestamp: Timestamp::from_nanos(time),
                line: lines.split_to(columns.line_bytes[row] as usize),
                metadata: metadata.by_ref().take(columns.pairs[row] as usize).collect(),
                index,
                level: place_if_set("levels", columns.levels[row].checked_sub(1), request.levels.len())?,
            });
            row += 1;
        }
    }
    Ok(request)
}

fn decompress(packed: &[u8]) -> Result<Bytes, InvalidMessage> {
    let size = zstd::zstd_safe::get_frame_content_size(packed).ok().flatten();
    let size =
        size.filter(|size| *size <= MAX_BYTES as u64).ok_or_else(|| invalid("unknown or excessive size"))?;
    let plain = DECOMPRESSOR.with_borrow_mut(|decompressor| decompressor.decompress(packed, size as usize));
    plain.map(Bytes::from).map_err(invalid)
}

fn invalid(reason: impl ToString) -> InvalidMessage {
    InvalidMessage::new("rows", reason.to_string())
}

#[cfg(test)]
mod tests {
    use larch_types::PushStamp;

    use super::*;
    use crate::Pair;

    fn request() -> AppendRequest {
        let entry = |index: u32| AppendEntry {
            timestamp: [Timestamp::MAX, Timestamp::MIN, Timestamp::EPOCH][index as usize % 3],
            line: "x".repeat(index as usize).into(),
            metadata: vec![Pair { name: "n".into(), value: index.to_string().into() }; index as usize % 3],
            index,
            level: (index > 1).then_some(0),
        };
        let stream = |indexes: &[u32]| AppendStream {
            labels: format!("{{rows=\"{}\"}}", indexes.len()),
            entries: indexes.iter().copied().map(entry).collect(),
            policy: "audit".to_owned(),
            write_shards: 2,
        };
        AppendRequest {
            stamp: PushStamp(7),
            levels: vec!["info".to_owned()],
            streams: vec![stream(&[3, 4, 8]), stream(&[]), stream(&[0, 1])],
            is_import: true,
        }
    }

    #[test]
    fn round_trip() {
        assert_eq!(unpack_rows(&pack_rows(&request()).unwrap()), Ok(request()));
    }

    #[test]
    fn damage_causes_no_panic() {
        let plain = decompress(&pack_rows(&request()).unwrap()).unwrap();
        let unpack = |plain: &[u8]| unpack_rows(&zstd::bulk::compress(plain, LEVEL).unwrap());
        for place in 0..plain.len() {
            assert!(unpack(&plain[..place]).is_err());
            for bit in 0..8 {
                let mut damaged = plain.to_vec();
                damaged[place] ^= 1 << bit;
                drop(unpack(&damaged));
            }
        }
    }
}
