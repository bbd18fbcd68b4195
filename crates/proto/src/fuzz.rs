//! Fuzzing entry point for all messages.

use bytes::Bytes;
use prost::Message;

use crate::{
    AppendRequest, AppendResponse, Assignment, Attempt, CompareRequest, EstimateRequest, FlushRequest,
    HistogramBatch, HistogramRequest, InstantRequest, InstantResponse, LabelsRequest, NodeStatus, Part,
    PlanEstimateRequest, PlanHead, PlanHistogramRequest, PlanLabelsRequest, PlanRequest, PlannedSegment,
    PullRequest, ReadBatch, ReadHead, ReadRequest, ReplicateResponse, ReportPart, SettleRequest,
    StateResponse, SubscribeRequest, TailEvent, TailStart, TextBatch, wire,
};

/// Decodes the message that the first byte selects from the other bytes. Returns whether it is valid.
///
/// # Panics
/// If a valid message changes when it is encoded and decoded again.
pub fn fuzz_messages(bytes: &[u8]) -> bool {
    let Some((choice, message)) = bytes.split_first() else { return false };
    let check = CHECKS[usize::from(*choice) % CHECKS.len()];
    check(Bytes::copy_from_slice(message))
}

/// Do not shift the entries, so that stored fuzz cases keep their meaning.
const CHECKS: [fn(Bytes) -> bool; 28] = [
    check::<wire::ingest::AppendRequest, AppendRequest>,
    check::<wire::ingest::AppendResponse, AppendResponse>,
    check::<wire::ingest::ReadRequest, ReadRequest>,
    check::<wire::ingest::ReadPart, Part<ReadHead, ReadBatch>>,
    check::<wire::ingest::LabelsRequest, LabelsRequest>,
    check::<wire::ingest::LabelsPart, Part<ReadHead, TextBatch>>,
    check::<wire::ingest::HistogramRequest, HistogramRequest>,
    check::<wire::ingest::HistogramPart, Part<ReadHead, HistogramBatch>>,
    check::<wire::ingest::SettleRequest, SettleRequest>,
    check::<wire::ingest::NodeStatus, NodeStatus>,
    check::<wire::ingest::EstimateRequest, EstimateRequest>,
    check::<wire::ingest::FlushRequest, FlushRequest>,
    check::<wire::ingest::StateResponse, StateResponse>,
    check::<wire::ingest::SubscribeRequest, SubscribeRequest>,
    check::<wire::ingest::TailPart, Part<TailStart, TailEvent>>,
    check::<wire::plan::PlanRequest, PlanRequest>,
    check::<wire::plan::PlanPart, Part<PlanHead, PlannedSegment>>,
    check::<wire::plan::LabelsRequest, PlanLabelsRequest>,
    check::<wire::plan::HistogramRequest, PlanHistogramRequest>,
    check::<wire::plan::EstimateRequest, PlanEstimateRequest>,
    check::<wire::query::PullRequest, PullRequest>,
    check::<wire::query::Assignment, Assignment>,
    check::<wire::query::ReportPart, ReportPart>,
    check::<wire::ingest::CompareRequest, CompareRequest>,
    check::<wire::rules::InstantRequest, InstantRequest>,
    check::<wire::rules::InstantResponse, InstantResponse>,
    check::<wire::ingest::Attempt, Attempt>,
    check::<wire::ingest::ReplicateResponse, ReplicateResponse>,
];

/// Messages are compared as bytes, because NaN does not equal itself.
fn check<W, T>(bytes: Bytes) -> bool
where
    W: Message + Default + From<T>,
    T: TryFrom<W>,
{
    let Ok(message) = W::decode(bytes) else { return false };
    let Ok(taken) = T::try_from(message) else { return false };
    let sent = W::from(taken).encode_to_vec();
    let again = W::decode(sent.as_slice()).ok().and_then(|message| T::try_from(message).ok());
    let again = again.map(|taken| W::from(taken).encode_to_vec());
    assert_eq!(again.as_deref(), Some(sent.as_slice()), "message changed in a round trip");
    true
}
