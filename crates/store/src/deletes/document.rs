//! The JSON documents of delete requests, as described in `docs/formats/deletes.md`.

use larch_types::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Queries have at most 128 KiB, and everything else is short.
pub(super) const MAX_BYTES: u64 = 1 << 20;

const VERSION: u32 = 1;

/// A delete request as it is created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewDelete {
    pub query: String,
    /// Inclusive.
    #[serde(rename = "start_ns", with = "nanos")]
    pub start: Timestamp,
    /// Exclusive.
    #[serde(rename = "end_ns", with = "nanos")]
    pub end: Timestamp,
    #[serde(rename = "created_ns", with = "nanos")]
    pub created: Timestamp,
}

/// The effect of one rewrite.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedRows {
    pub rows: u64,
    /// Keys of the replaced objects. They exist for another day.
    pub replaced: Vec<String>,
    #[serde(rename = "time_ns", with = "nanos")]
    pub time: Timestamp,
}

/// Proof that a request was carried out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteReport {
    pub segments_rewritten: u64,
    pub rows_removed: u64,
    #[serde(rename = "finished_ns", with = "nanos")]
    pub finished: Timestamp,
    /// Checksum of the request and all rewrites, in hexadecimal digits.
    pub checksum: String,
}

/// Tells other processes about a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LogEntry {
    pub(super) id: String,
    #[serde(rename = "cancelled")]
    pub(super) is_cancelled: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Mark {
    #[serde(rename = "time_ns", with = "nanos")]
    time: Timestamp,
}

impl Mark {
    pub(super) const fn at(time: Timestamp) -> Self {
        Self { time }
    }
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    #[serde(flatten)]
    document: T,
}

/// The reason why readers cannot use a document of a delete request.
#[derive(Debug, thiserror::Error)]
pub enum InvalidDeleteDocument {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(
        "it has version {0}, but this program reads only version {VERSION}: use the build of Larch that wrote it"
    )]
    Version(u32),
    #[error(transparent)]
    Query(#[from] larch_logql::ParseError),
}

pub(super) fn encode(document: &impl Serialize) -> Result<Vec<u8>, String> {
    serde_json::to_vec(&Versioned { version: VERSION, document }).map_err(|error| error.to_string())
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, InvalidDeleteDocument> {
    check_version(bytes)?;
    let Versioned { document, .. } = serde_json::from_slice(bytes)?;
    Ok(document)
}

/// Fails only for a document of another version, whatever its other fields are.
pub(super) fn check_version(bytes: &[u8]) -> Result<(), InvalidDeleteDocument> {
    #[derive(Deserialize)]
    struct Head {
        version: u32,
    }
    match serde_json::from_slice(bytes) {
        Ok(Head { version }) if version != VERSION => Err(InvalidDeleteDocument::Version(version)),
        Ok(_) | Err(_) => Ok(()),
    }
}

mod nanos {
    use super::*;

    pub(super) fn serialize<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_i64(time.nanos())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Timestamp, D::Error> {
        i64::deserialize(deserializer).map(Timestamp::from_nanos)
    }
}
