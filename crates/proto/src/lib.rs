//! Messages between Larch's processes.
//!
//! `wire` has the types compiled from `proto/`, and the other modules the validated structs that services
//! use. Converting a received message either succeeds or returns an [`InvalidMessage`] that names the field.
//! Lines and metadata are never copied.
//!
//! This crate contains no transport and no behaviour. `larch-rpc` sends the messages.
//!
//! A message survives the network, and an invalid one names its field:
//!
//! ```
//! use larch_proto::{PullRequest, wire};
//! use larch_types::NodeId;
//! use prost::Message;
//!
//! let request = PullRequest { worker: NodeId::from_u128(7), concurrency: 4 };
//! let bytes = wire::query::PullRequest::from(request).encode_to_vec();
//!
//! let mut received = wire::query::PullRequest::decode(&bytes[..])?;
//! assert_eq!(PullRequest::try_from(received.clone())?, request);
//!
//! received.concurrency = 0;
//! let error = PullRequest::try_from(received).unwrap_err();
//! assert_eq!(error.to_string(), "invalid message: concurrency: must not be 0");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod append;
mod append_encoder;
mod check;
mod failure;
mod foreign;
mod fuzz;
mod histogram;
mod labels;
mod matching;
mod node;
mod numbers;
mod overview;
mod page;
mod part;
mod piece;
mod plan;
mod read;
mod replica;
mod result;
mod rows;
mod rules;
mod segments;
pub mod sql;
mod statistics;
mod tail;
mod text;
pub mod wire;

#[cfg(test)]
mod tests;

pub use append::{AppendEntry, AppendRequest, AppendResponse, AppendStream, RefusalReason, StreamOutcome};
pub use check::InvalidMessage;
pub use failure::Failure;
pub use foreign::{RemoteSample, decode_remote_write, encode_loki_push, encode_remote_write};
pub use fuzz::fuzz_messages;
pub use histogram::{
    CountedLabels, HistogramBatch, HistogramCell, HistogramGap, HistogramSource, LevelCount,
};
pub use labels::LabelsQuery;
pub use larch_types::Direction;
pub use matching::{AccessPolicy, LabelNeedle, Needle, NeedleGroup, Selection, Selector};
pub use node::{FlushRequest, StateRequest, StateResponse};
pub use numbers::{PieceId, RingDigest, WalPosition};
pub use overview::OverviewRequest;
pub use page::{Page, PageQuestion, RowPlace, StreamPlace};
pub use part::Part;
pub use piece::{Assignment, Piece, PieceTenant, PullRequest, Question};
pub use plan::{
    ChunkStream, PageRange, PlanEstimateRequest, PlanHead, PlanHistogramRequest, PlanLabelsRequest,
    PlanRequest, PlanScope, PlanTarget, PlannedChunk, PlannedSegment,
};
pub use read::{
    ChunkBatch, EstimateRequest, HistogramRequest, LabelsRequest, ReadBatch, ReadHead, ReadRequest,
};
pub use replica::{
    AdoptRequest, Attempt, AttemptId, AttemptSet, CompareRequest, CompareResponse, Comparison, LogProgress,
    MemberFile, NodeReport, NodeStatus, Receipt, ReplicateResponse, SettleRequest, Settlement, pack_rows,
    unpack_rows,
};
pub use result::*;
pub use rows::{Pair, Row, RowBatch, TieOrder};
pub use rules::{InstantRequest, InstantResponse, InstantSample};
pub use segments::{EmbeddedLocation, LabelSummary, Partition, PlannedDelete, SegmentEntry};
pub use tail::{DroppedRow, SubscribeRequest, TailEvent, TailStart, WalPoint};
pub use text::Text;

// These have nothing to validate, so the generated types are used directly.
pub use wire::ingest::FlushResponse;
pub use wire::overview::{MergeFailure, MergeRound, Merges, OverviewResponse, RefusedLines, Uploads};
pub use wire::query::QueryStatistics;
pub use wire::rules::{GroupsResponse, PushRequest, SqlResponse};
pub use wire::types::{Estimate, TextBatch};
