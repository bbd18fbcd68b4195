//! Messages of a push from a distributor to an ingester.

use bytes::Bytes;
use larch_types::{NodeId, PushStamp, Timestamp};

use crate::check::{id, list, node_id, place_if_set, to_id, to_list};
use crate::{Failure, InvalidMessage, Pair, wire};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendEntry {
    pub timestamp: Timestamp,
    pub line: Bytes,
    /// Structured metadata as pushed, without the detected level.
    pub metadata: Vec<Pair>,
    /// Index within the whole push.
    pub index: u32,
    /// Index into the request's levels.
    pub level: Option<u32>,
}

/// Rows of one stream. They are accepted or refused together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendStream {
    /// Canonical label text. The receiver validates it when it first sees the stream.
    pub labels: String,
    pub entries: Vec<AppendEntry>,
    /// Name of the tenant's policy for the stream. Empty if there is none.
    pub policy: String,
    /// Number of write shards that the stream is spread over. Each may grow as fast as a stream may. 0 means
    /// one.
    pub write_shards: u32,
}

/// Request to store rows. All indexes are validated when it is decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendRequest {
    pub stamp: PushStamp,
    /// Detected levels.
    pub levels: Vec<String>,
    pub streams: Vec<AppendStream>,
    /// The rows are history: they have their own stream limit, and tails do not get them.
    pub is_import: bool,
}

/// Limit that refused a stream, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusalReason {
    /// The tenant has reached its number of streams.
    StreamLimit,
    /// The stream exceeds its ingestion rate.
    StreamRate,
}

/// Result for one stream of a push.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamOutcome {
    /// `None` if the rows were stored.
    pub refusal: Option<Failure>,
    /// Limit that refused the rows, if it was one of those that are counted.
    pub reason: Option<RefusalReason>,
    pub duplicate_rows: u64,
    pub duplicate_bytes: u64,
    pub duplicate_metadata_bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendResponse {
    pub node: NodeId,
    /// One outcome per stream, in the order of the request. The caller must check their number.
    pub outcomes: Vec<StreamOutcome>,
}

// === conversions ===

impl From<AppendRequest> for wire::ingest::AppendRequest {
    fn from(request: AppendRequest) -> Self {
        Self {
            push_stamp: to_id(request.stamp.0),
            levels: request.levels,
            streams: request.streams.into_iter().map(to_stream).collect(),
            is_import: request.is_import,
        }
    }
}

fn to_stream(stream: AppendStream) -> wire::ingest::AppendStream {
    let to_entry = |entry: AppendEntry| wire::ingest::AppendEntry {
        timestamp_ns: entry.timestamp.nanos(),
        line: entry.line,
        metadata: to_list(entry.metadata),
        index: entry.index,
        level: entry.level,
    };
    wire::ingest::AppendStream {
        labels: stream.labels,
        entries: stream.entries.into_iter().map(to_entry).collect(),
        policy: stream.policy,
        write_shards: stream.write_shards,
    }
}

impl TryFrom<wire::ingest::AppendRequest> for AppendRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::ingest::AppendRequest) -> Result<Self, InvalidMessage> {
        let mut checked = Self {
            stamp: PushStamp(id("push_stamp", &request.push_stamp)?),
            levels: request.levels,
            streams: Vec::with_capacity(request.streams.len()),
            is_import: request.is_import,
        };
        for (index, one) in request.streams.into_iter().enumerate() {
            let one = stream(one, checked.levels.len())
                .map_err(|error| error.inside(&format!("streams[{index}]")))?;
            checked.streams.push(one);
        }
        Ok(checked)
    }
}

fn stream(stream: wire::ingest::AppendStream, levels: usize) -> Result<AppendStream, InvalidMessage> {
    let mut entries = Vec::with_capacity(stream.entries.len());
    for (index, one) in stream.entries.into_iter().enumerate() {
        let one = entry(one, levels);
        entries.push(one.map_err(|error| error.inside(&format!("entries[{index}]")))?);
    }
    Ok(AppendStream {
        labels: stream.labels,
        entries,
        policy: stream.policy,
        write_shards: stream.write_shards,
    })
}

fn entry(entry: wire::ingest::AppendEntry, levels: usize) -> Result<AppendEntry, InvalidMessage> {
    Ok(AppendEntry {
        timestamp: Timestamp::from_nanos(entry.timestamp_ns),
        line: entry.line,
        metadata: list("metadata", entry.metadata)?,
        index: entry.index,
        level: place_if_set("level", entry.level, levels)?,
    })
}

impl From<AppendResponse> for wire::ingest::AppendResponse {
    fn from(response: AppendResponse) -> Self {
        let to_outcome = |outcome: StreamOutcome| wire::ingest::StreamOutcome {
            refusal: outcome.refusal.map(Into::into),
            duplicate_rows: outcome.duplicate_rows,
            duplicate_bytes: outcome.duplicate_bytes,
            duplicate_metadata_bytes: outcome.duplicate_metadata_bytes,
            reason: to_reason(outcome.reason).into(),
        };
        Self {
            node_id: to_id(response.node.as_u128()),
            outcomes: response.outcomes.into_iter().map(to_outcome).collect(),
        }
    }
}

impl TryFrom<wire::ingest::AppendResponse> for AppendResponse {
    type Error = InvalidMessage;

    fn try_from(response: wire::ingest::AppendResponse) -> Result<Self, InvalidMessage> {
        let outcome = |outcome: wire::ingest::StreamOutcome| StreamOutcome {
            reason: reason(outcome.reason()),
            refusal: outcome.refusal.map(Into::into),
            duplicate_rows: outcome.duplicate_rows,
            duplicate_bytes: outcome.duplicate_bytes,
            duplicate_metadata_bytes: outcome.duplicate_metadata_bytes,
        };
        Ok(Self {
            node: node_id("node_id", &response.node_id)?,
            outcomes: response.outcomes.into_iter().map(outcome).collect(),
        })
    }
}

fn to_reason(reason: Option<RefusalReason>) -> wire::ingest::RefusalReason {
    match reason {
        None => wire::ingest::RefusalReason::Unspecified,
        Some(RefusalReason::StreamLimit) => wire::ingest::RefusalReason::StreamLimit,
        Some(RefusalReason::StreamRate) => wire::ingest::RefusalReason::StreamRate,
    }
}

/// Unknown reasons become `None`.
fn reason(reason: wire::ingest::RefusalReason) -> Option<RefusalReason> {
    match reason {
        wire::ingest::RefusalReason::Unspecified => None,
        wire::ingest::RefusalReason::StreamLimit => Some(RefusalReason::StreamLimit),
        wire::ingest::RefusalReason::StreamRate => Some(RefusalReason::StreamRate),
    }
}
