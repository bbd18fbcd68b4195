//! Requests with every field set, and their contexts.

use std::num::NonZeroU32;
use std::time::Duration;

use bytes::Bytes;
use larch_proto::{
    AccessPolicy, AppendEntry, AppendRequest, AppendStream, Direction, EmbeddedLocation, EstimateRequest,
    FlushRequest, HistogramRequest, LabelSummary, LabelsQuery, LabelsRequest, Needle, NeedleGroup, Pair,
    Partition, PlanScope, ReadRequest, SegmentEntry, Selection, Selector, SubscribeRequest, TextBatch,
    WalPoint, WalPosition,
};
use larch_rpc::{CallContext, Deadline, TenantContext};
use larch_types::{
    DeleteRequestId, MatchOp, Matcher, NodeId, PushStamp, SegmentId, StreamShard, Timestamp, TraceContext,
};

/// Deadline for tests that do not test deadlines: long enough for any machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

pub(crate) fn call(wait: Duration) -> CallContext {
    CallContext {
        request: "request-7/x".parse().unwrap(),
        trace: TraceContext::new(0xabc, 0xdef, 1).unwrap(),
        deadline: Deadline::after(wait),
    }
}

pub(crate) fn tenant(wait: Duration) -> TenantContext {
    TenantContext { tenant: "team_a!".parse().unwrap(), call: call(wait) }
}

fn selector(op: MatchOp) -> Selector {
    Selector { matchers: vec![Matcher { name: "app".into(), op, value: "a\"ü\n.*".into() }] }
}

fn selection() -> Selection {
    Selection {
        any_of: vec![selector(MatchOp::Equal), selector(MatchOp::NotRegex)],
        policy: AccessPolicy::AnyOf(vec![selector(MatchOp::Regex)]),
        start: Timestamp::from_nanos(-1),
        end: Timestamp::MAX,
        shard: StreamShard::new(3, 8),
    }
}

fn needles() -> Vec<NeedleGroup> {
    let needle = Needle { text: Bytes::from_static(b"\xff\0needle"), ignore_case: true };
    vec![NeedleGroup::Line(vec![needle])]
}

fn delete() -> DeleteRequestId {
    DeleteRequestId::from_u128(u128::MAX)
}

pub(crate) fn segment_entry() -> SegmentEntry {
    SegmentEntry {
        id: SegmentId::from_u128(1 << 100),
        partition: Partition::Day(Timestamp::from_nanos(-1).day()),
        first: Timestamp::MIN,
        last: Timestamp::from_nanos(-1),
        rows: 1,
        raw_bytes: 2,
        uploader: NodeId::from_u128(3),
        object_bytes: 1 << 40,
        footer_offset: 5,
        footer_bytes: 6,
        embedded: Some(EmbeddedLocation { add_id: 7, offset: 8 }),
        label_summaries: vec![LabelSummary { name: "app".into(), values: vec![String::new(), "a".into()] }],
        deletes_applied: vec![delete()],
        format_version: 2,
    }
}

pub(crate) fn append(line: Bytes) -> AppendRequest {
    let metadata = vec![Pair { name: "trace".into(), value: "ü".into() }];
    let entry =
        AppendEntry { timestamp: Timestamp::from_nanos(42), line, metadata, index: 4, level: Some(0) };
    AppendRequest {
        stamp: PushStamp(u128::MAX / 3),
        levels: vec!["info".into()],
        streams: vec![AppendStream {
            labels: r#"{app="a"}"#.into(),
            entries: vec![entry],
            policy: "p".into(),
            write_shards: 3,
        }],
        is_import: true,
    }
}

pub(crate) fn read() -> ReadRequest {
    ReadRequest {
        selection: selection(),
        needles: needles(),
        direction: Direction::Backward,
        limit: u64::MAX,
        deletes_known: vec![delete()],
        max_chunk_bytes: 0,
    }
}

pub(crate) fn labels() -> LabelsRequest {
    LabelsRequest { selection: selection(), query: LabelsQuery::Values("app".into()) }
}

pub(crate) fn histogram() -> HistogramRequest {
    HistogramRequest {
        selection: selection(),
        minutes_per_cell: NonZeroU32::MAX,
        deletes_known: vec![delete()],
        labels: larch_proto::CountedLabels::Only(["app".to_owned()].into()),
    }
}

pub(crate) fn estimate() -> EstimateRequest {
    EstimateRequest { selection: selection(), needles: needles() }
}

pub(crate) fn flush() -> FlushRequest {
    FlushRequest {
        tenant: Some("b".parse().unwrap()),
        any_of: vec![selector(MatchOp::NotEqual)],
        wait_for_upload: true,
    }
}

pub(crate) fn plan_scope() -> PlanScope {
    PlanScope {
        selection: selection(),
        announced: vec![segment_entry()],
        max_view_age: Duration::from_secs(300),
        deletes_known: vec![delete()],
    }
}

pub(crate) fn plan() -> larch_proto::PlanRequest {
    larch_proto::PlanRequest {
        scope: plan_scope(),
        needles: needles(),
        of: larch_proto::PlanTarget::AllRows,
        labels: larch_proto::CountedLabels::All,
    }
}

pub(crate) fn subscribe() -> SubscribeRequest {
    let from = WalPoint {
        node: NodeId::from_u128(9),
        position: WalPosition(u64::MAX),
        process_start: Some(Timestamp::MAX),
    };
    SubscribeRequest { selection: selection(), needles: needles(), from: Some(from), missed_for: None }
}

pub(crate) fn texts(text: &str) -> TextBatch {
    TextBatch { texts: vec![text.to_owned()] }
}
