//! Decodes pushes in protobuf, after decompression:
//!
//! ```text
//! PushRequest    1 streams: repeated Stream
//! Stream         1 labels: string   2 entries: repeated Entry
//! Entry          1 timestamp: Timestamp   2 line: string   3 structuredMetadata: repeated Pair
//! Timestamp      1 seconds: int64   2 nanos: int32
//! Pair           1 name: string   2 value: string
//! ```
//!
//! Other fields are skipped. Lines, labels and metadata are slices of the body and can be invalid
//! UTF-8, because clients send whatever they read from files. If a field is repeated, the last value
//! wins; repeated timestamps are merged.

use bytes::Bytes;

use super::message::Message;
use super::{Allowance, DecodeError};
use crate::pushed::{PushedEntry, PushedLabels, PushedPair, PushedStream, PushedTime};

/// A row reserves memory for at most this many pairs. Rows of OpenTelemetry have 10 to 30.
const MAX_RESERVED_PAIRS: usize = 32;

/// Decodes a `PushRequest`.
pub fn read_protobuf(body: &Bytes, allowance: &Allowance<'_>) -> Result<Vec<PushedStream>, DecodeError> {
    let mut streams = Vec::new();
    let mut message = Message::new(body);
    while let Some((field, wire)) = message.key()? {
        if field == 1 {
            allowance.take_one()?;
            streams.push(read_stream(message.nested(wire)?, allowance)?);
        } else {
            message.skip(wire)?;
        }
    }
    Ok(streams)
}

fn read_stream(mut message: Message<'_>, allowance: &Allowance<'_>) -> Result<PushedStream, DecodeError> {
    let mut stream = PushedStream { labels: PushedLabels::Text(Bytes::new()), entries: Vec::new() };
    while let Some((field, wire)) = message.key()? {
        match field {
            1 => stream.labels = PushedLabels::Text(message.bytes(wire)?),
            2 => {
                allowance.take_one()?;
                // Rows of a stream mostly have the same metadata names.
                let pairs = stream.entries.last().map_or(0, |entry| entry.metadata.len());
                stream.entries.push(read_entry(message.nested(wire)?, pairs, allowance)?);
            }
            _ => message.skip(wire)?,
        }
    }
    Ok(stream)
}

fn read_entry(
    mut message: Message<'_>,
    expected_pairs: usize,
    allowance: &Allowance<'_>,
) -> Result<PushedEntry, DecodeError> {
    let mut time = None;
    let mut line = Bytes::new();
    let mut metadata = Vec::with_capacity(expected_pairs.min(MAX_RESERVED_PAIRS));
    while let Some((field, wire)) = message.key()? {
        match field {
            1 => time = Some(read_time(message.nested(wire)?, time.unwrap_or_default())?),
            2 => line = message.bytes(wire)?,
            3 => {
                allowance.take_one()?;
                metadata.push(read_pair(message.nested(wire)?)?);
            }
            _ => message.skip(wire)?,
        }
    }
    let time = match time {
        None => PushedTime::MISSING,
        Some((seconds, nanos)) => {
            PushedTime::new(seconds, nanos).map_err(|error| DecodeError::invalid(error.to_string()))?
        }
    };
    Ok(PushedEntry { time, line, metadata, record: 0 })
}

fn read_time(
    mut message: Message<'_>,
    (mut seconds, mut nanos): (i64, i32),
) -> Result<(i64, i32), DecodeError> {
    while let Some((field, wire)) = message.key()? {
        match field {
            1 => seconds = message.number(wire)? as i64,
            // Protobuf truncates 32-bit numbers to their lower half.
            2 => nanos = message.number(wire)? as i32,
            _ => message.skip(wire)?,
        }
    }
    Ok((seconds, nanos))
}

fn read_pair(mut message: Message<'_>) -> Result<PushedPair, DecodeError> {
    let mut pair = PushedPair { name: Bytes::new(), value: Bytes::new() };
    while let Some((field, wire)) = message.key()? {
        match field {
            1 => pair.name = message.bytes(wire)?,
            2 => pair.value = message.bytes(wire)?,
            _ => message.skip(wire)?,
        }
    }
    Ok(pair)
}

#[cfg(test)]
mod tests;
