//! Encodes pushes, and generates damaged ones.

use prost::Message;

/// `PushRequest` for prost.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct WirePush {
    #[prost(message, repeated, tag = "1")]
    pub(crate) streams: Vec<WireStream>,
    #[prost(string, tag = "2")]
    pub(crate) format: String,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct WireStream {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) labels: Vec<u8>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) entries: Vec<WireEntry>,
    #[prost(uint64, tag = "3")]
    pub(crate) hash: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct WireEntry {
    #[prost(message, optional, tag = "1")]
    pub(crate) timestamp: Option<WireTime>,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) line: Vec<u8>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) metadata: Vec<WirePair>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) parsed: Vec<WirePair>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct WireTime {
    #[prost(int64, tag = "1")]
    pub(crate) seconds: i64,
    #[prost(int32, tag = "2")]
    pub(crate) nanos: i32,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct WirePair {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) name: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) value: Vec<u8>,
}

/// `google.rpc.Status`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct WireStatus {
    #[prost(int32, tag = "1")]
    pub(crate) code: i32,
    #[prost(string, tag = "2")]
    pub(crate) message: String,
}

impl WireTime {
    pub(crate) fn from_nanos(nanos: i64) -> Self {
        Self { seconds: nanos.div_euclid(1_000_000_000), nanos: nanos.rem_euclid(1_000_000_000) as i32 }
    }
}

pub(crate) fn snappy_block(bytes: &[u8]) -> Vec<u8> {
    snap::raw::Encoder::new().compress_vec(bytes).unwrap()
}
