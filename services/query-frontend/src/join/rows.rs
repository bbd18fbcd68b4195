//! Merges rows of several stream shards into the order that an unsharded query would return.

use std::cmp::Reverse;

use larch_proto::{Direction, EntryBatch, ResultEntry, ResultStream};
use larch_types::{Labels, StreamOrder};

use crate::error::ReadError;
use crate::run::PieceResult;

/// Merges all rows into the first piece and keeps the first `limit` rows. All pieces must cover the same time
/// range.
///
/// Each shard returns all rows of a stream in order. Rows with equal timestamps are sorted by stream, in both
/// directions.
pub(crate) fn merge_rows(
    results: &mut [PieceResult],
    direction: Direction,
    limit: u32,
    has_several_tenants: bool,
) -> Result<(), ReadError> {
    let mut merged = EntryBatch::default();
    let mut orders: Vec<StreamOrder> = Vec::new();
    for batch in results.iter_mut().flat_map(|piece| std::mem::take(&mut piece.entries)) {
        let EntryBatch { streams, labels, entries, .. } = batch;
        let first_stream = index(merged.streams.len());
        let first_labels = index(merged.labels.len());
        for stream in streams {
            orders.push(order_of(&stream, has_several_tenants)?);
            merged.streams.push(stream);
        }
        merged.labels.extend(labels);
        for entry in entries {
            let stream = entry.stream + first_stream;
            let labels = entry.labels + first_labels;
            merged.entries.push(ResultEntry { stream, labels, ..entry });
        }
    }
    let order = |entry: &ResultEntry| orders.get(entry.stream as usize).copied();
    // The sort is stable, so rows of one stream with equal timestamps keep their order.
    match direction {
        Direction::Forward => merged.entries.sort_by_key(|entry| (entry.timestamp, order(entry))),
        Direction::Backward => merged.entries.sort_by_key(|entry| (Reverse(entry.timestamp), order(entry))),
    }
    merged.entries.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    if let Some(first) = results.first_mut() {
        first.entries = vec![merged];
    }
    Ok(())
}

/// Memory is exhausted long before either reaches 2^32.
fn index(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

fn order_of(stream: &ResultStream, has_several_tenants: bool) -> Result<StreamOrder, ReadError> {
    let malformed = |error: larch_types::InvalidLabels| ReadError::Malformed(error.to_string());
    let stored: Labels = stream.labels.parse().map_err(malformed)?;
    if !has_several_tenants {
        return Ok(StreamOrder::of(&stored));
    }
    Ok(StreamOrder::of(&stored.with_tenant(&stream.tenant).map_err(malformed)?))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use larch_proto::ResultLabels;
    use larch_types::Timestamp;

    use super::*;

    fn shard(stream: &str, rows: &[(i64, &str)]) -> PieceResult {
        let entry = |(second, line): &(i64, &str)| ResultEntry {
            stream: 0,
            labels: 0,
            timestamp: Timestamp::from_secs(*second),
            line: Bytes::copy_from_slice(line.as_bytes()),
        };
        let streams = vec![ResultStream { tenant: "t".parse().unwrap(), labels: stream.to_owned() }];
        let labels = vec![ResultLabels { stream: Vec::new(), metadata: Vec::new(), parsed: Vec::new() }];
        // Each row has its own batch, because indexes refer to the batch.
        let batch = |row| EntryBatch {
            places: Vec::new(),
            streams: streams.clone(),
            labels: labels.clone(),
            entries: vec![entry(row)],
        };
        PieceResult { entries: rows.iter().map(batch).collect(), ..PieceResult::default() }
    }

    fn merged(direction: Direction, limit: u32, has_several_tenants: bool) -> Vec<(String, String)> {
        let rows: &[(i64, &str)] = match direction {
            Direction::Forward => &[(1, "x"), (5, "y"), (5, "z"), (9, "w")],
            Direction::Backward => &[(9, "w"), (5, "z"), (5, "y"), (1, "x")],
        };
        let streams = [r#"{app="a"}"#, r#"{app="b"}"#, r#"{app="c", env="d"}"#];
        let mut shards: Vec<PieceResult> = streams.iter().map(|stream| shard(stream, rows)).collect();
        merge_rows(&mut shards, direction, limit, has_several_tenants).unwrap();
        let [batch] = shards[0].entries.as_slice() else { panic!("one batch") };
        let shown = |entry: &ResultEntry| {
            let line = String::from_utf8(entry.line.to_vec()).unwrap();
            (batch.streams[entry.stream as usize].labels.clone(), line)
        };
        batch.entries.iter().map(shown).collect()
    }

    #[test]
    fn sorts_streams_at_equal_timestamps() {
        for has_several_tenants in [false, true] {
            let order = |text: &&str| {
                let labels: Labels = text.parse().unwrap();
                let tenant = "t".parse().unwrap();
                StreamOrder::of(&if has_several_tenants {
                    labels.with_tenant(&tenant).unwrap()
                } else {
                    labels
                })
            };
            let mut streams = [r#"{app="a"}"#, r#"{app="b"}"#, r#"{app="c", env="d"}"#];
            streams.sort_by_key(order);
            for (direction, times) in [
                (Direction::Forward, [&["x"][..], &["y", "z"], &["w"]]),
                (Direction::Backward, [&["w"][..], &["z", "y"], &["x"]]),
            ] {
                let mut want = Vec::new();
                for lines in times {
                    for stream in streams {
                        want.extend(lines.iter().map(|line| (stream.to_owned(), (*line).to_owned())));
                    }
                }
                assert_eq!(merged(direction, 100, has_several_tenants), want);
                assert_eq!(merged(direction, 5, has_several_tenants), want[..5]);
            }
        }
    }
}
