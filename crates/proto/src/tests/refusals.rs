//! Valid messages with a single invalid field.

use bytes::Bytes;
use larch_types::NodeId;

use super::random::Random;
use super::samples;
use crate::{
    AppendRequest, Assignment, Attempt, AttemptId, FlushRequest, HistogramBatch, HistogramRequest,
    InvalidMessage, LabelsRequest, Part, PlanHead, PlannedSegment, PullRequest, ReadHead, ReadRequest,
    ReportPart, RowBatch, SegmentEntry, TextBatch,
};
use crate::{ReadBatch, wire};

/// Invalidates one field of a valid message and compares the error.
#[track_caller]
fn check<W, T>(good: T, spoil: impl FnOnce(&mut W), want: &str)
where
    W: From<T>,
    T: TryFrom<W, Error = InvalidMessage> + Clone,
{
    assert!(T::try_from(W::from(good.clone())).is_ok(), "the original is valid");
    let mut message = W::from(good);
    spoil(&mut message);
    let error = T::try_from(message).err().map(|error| error.to_string());
    assert_eq!(error.as_deref(), Some(format!("invalid message: {want}").as_str()));
}

const MISSING: &str = "missing, or of an unknown kind";

/// Choices for messages in which all lists have items and all options are set.
fn full() -> Random<'static> {
    Random::new(&[3; 4000])
}

#[test]
fn append() {
    let check = |spoil: fn(&mut wire::ingest::AppendRequest), want: &str| {
        check::<_, AppendRequest>(samples::append_request(&mut full()), spoil, want);
    };
    check(|m| m.push_stamp = Bytes::from_static(b"x"), "push_stamp: 1 bytes, expected 16");
    check(|m| m.streams[1].entries[1].level = Some(9), "streams[1].entries[1].level: index 9 in a list of 4");
    check(
        |m| m.streams[0].entries[1].metadata[2].value = Bytes::from_static(b"\xff"),
        "streams[0].entries[1].metadata[2].value: not UTF-8",
    );
}

#[test]
fn read() {
    let check = |spoil: fn(&mut wire::ingest::ReadRequest), want: &str| {
        check::<_, ReadRequest>(samples::read_request(&mut full()), spoil, want);
    };
    let missing = |field: &str| format!("{field}: {MISSING}");
    check(|m| m.selection = None, &missing("selection"));
    check(|m| m.direction = 0, &missing("direction"));
    check(|m| m.direction = 7, &missing("direction"));
    check(|m| m.needles[1].any_of.clear(), "needles[1].any_of: no alternatives");
    check(|m| m.deletes_known[2] = Bytes::new(), "deletes_known[2]: 0 bytes, expected 16");
    let selection = |m: &mut wire::ingest::ReadRequest| m.selection.take().unwrap();
    check(
        |m| m.selection.as_mut().unwrap().any_of[0].matchers[1].op = 0,
        &missing("selection.any_of[0].matchers[1].op"),
    );
    check(
        |m| m.selection.as_mut().unwrap().policy.as_mut().unwrap().any_of[2].matchers[0].name.clear(),
        "selection.policy.any_of[2].matchers[0].name: empty",
    );
    check(
        |m| {
            let selection = m.selection.as_mut().unwrap();
            selection.start_ns = 1;
            selection.end_ns = 0;
        },
        "selection.end_ns: before start_ns",
    );
    for (index, count) in [(0, 0), (0, 3), (4, 4)] {
        let mut message = wire::ingest::ReadRequest::from(samples::read_request(&mut full()));
        let shard = Some(wire::types::StreamShard { index, count });
        message.selection = Some(wire::types::Selection { shard, ..selection(&mut message) });
        let error = ReadRequest::try_from(message).unwrap_err();
        assert_eq!(
            error.to_string(),
            format!("invalid message: selection.shard: invalid shard {index} of {count}")
        );
    }
}

#[test]
fn other_requests() {
    check::<wire::ingest::LabelsRequest, LabelsRequest>(
        samples::labels_request(&mut full()),
        |m| m.query.as_mut().unwrap().question = 9,
        &format!("query.question: {MISSING}"),
    );
    check::<wire::ingest::LabelsRequest, LabelsRequest>(
        samples::labels_request(&mut full()),
        |m| *m.query.as_mut().unwrap() = wire::types::LabelsQuery { question: 2, name: String::new() },
        "query.name: empty",
    );
    check::<wire::ingest::HistogramRequest, HistogramRequest>(
        samples::histogram_request(&mut full()),
        |m| m.minutes_per_cell = 0,
        "minutes_per_cell: must not be 0",
    );
    check::<wire::ingest::FlushRequest, FlushRequest>(
        samples::flush_request(&mut full()),
        |m| m.tenant.clear(),
        "tenant: missing, but streams are selected",
    );
    check::<wire::ingest::FlushRequest, FlushRequest>(
        samples::flush_request(&mut full()),
        |m| m.tenant = "..".into(),
        "tenant: invalid tenant: tenant ID is '.' or '..'",
    );
    check::<wire::query::PullRequest, PullRequest>(
        samples::pull_request(&mut full()),
        |m| m.concurrency = 0,
        "concurrency: must not be 0",
    );
}

#[test]
fn parts() {
    let none = wire::ingest::ReadPart { part: None };
    let error = Part::<ReadHead, ReadBatch>::try_from(none).unwrap_err();
    assert_eq!(error.to_string(), format!("invalid message: part: {MISSING}"));
    let none = wire::plan::LabelsPart { part: None };
    assert!(Part::<PlanHead, TextBatch>::try_from(none).is_err());
    check::<wire::types::RowBatch, RowBatch>(
        samples::row_batch(&mut full()),
        |m| m.rows[2].stream = 4,
        "rows[2].stream: index 4 in a list of 4",
    );
    check::<wire::types::RowBatch, RowBatch>(
        samples::row_batch(&mut full()),
        |m| m.rows[0].tie.as_mut().unwrap().push_stamp.clear(),
        "rows[0].tie.push_stamp: 0 bytes, expected 16",
    );
    check::<wire::types::HistogramBatch, HistogramBatch>(
        samples::histogram_batch(&mut full()),
        |m| m.cells[1].end_ns = 1,
        "cells[1].end_ns: not a whole minute",
    );
    check::<wire::types::HistogramBatch, HistogramBatch>(
        samples::histogram_batch(&mut full()),
        |m| m.cells[1].levels[0].level = Some(4),
        "cells[1].levels[0].level: index 4 in a list of 4",
    );
    check::<wire::types::HistogramBatch, HistogramBatch>(
        samples::histogram_batch(&mut full()),
        |m| m.cells[1].last_ns = m.cells[1].first_ns - 1,
        "cells[1].last_ns: not between first_ns and end_ns",
    );
    check::<wire::types::HistogramBatch, HistogramBatch>(
        samples::histogram_batch(&mut full()),
        |m| m.gaps[2].start_ns = m.gaps[2].end_ns,
        "gaps[2].end_ns: not behind start_ns",
    );
}

#[test]
fn segments() {
    let check_entry = |spoil: fn(&mut wire::types::SegmentEntry), want: &str| {
        let entry = samples::planned_segment(&mut full()).entry;
        check::<_, SegmentEntry>(entry, spoil, want);
    };
    check_entry(|m| m.id.clear(), "id: 0 bytes, expected 16");
    check_entry(
        |m| {
            m.first_ns = 1;
            m.last_ns = 0;
        },
        "last_ns: before first_ns",
    );
    check_entry(|m| m.footer_offset = u64::MAX, "footer_offset: footer exceeds the segment");
    check_entry(|m| m.partition = None, &format!("partition: {MISSING}"));
    check_entry(
        |m| m.partition.as_mut().unwrap().kind = Some(wire::types::partition::Kind::Wide(false)),
        &format!("partition.kind: {MISSING}"),
    );
    check_entry(
        |m| m.label_summaries[1].values = vec!["b".into(), "a".into()],
        "label_summaries[1].values: not sorted",
    );
    let check = |spoil: fn(&mut wire::plan::PlannedSegment), want: &str| {
        check::<_, PlannedSegment>(samples::planned_segment(&mut full()), spoil, want);
    };
    check(|m| m.chunks[1].streams[0].stream = 4, "chunks[1].streams[0]: index 4 in a list of 4");
    check(|m| m.chunks[1].streams[2].rows = u32::MAX, "chunks[1].streams[2]: rows exceed the chunk");
    check(|m| m.chunks[0].pages[1].offset = u64::MAX, "chunks[0].pages[1]: page exceeds the segment");
}

#[test]
fn pieces() {
    let piece = |seed: &[u8]| {
        let mut random = Random::new(seed);
        match samples::assignment(&mut random) {
            Assignment::Piece(piece) => *piece,
            Assignment::Cancel(_) => panic!("the seed must yield a piece"),
        }
    };
    let check = |spoil: fn(&mut wire::query::Piece), want: &str| {
        check::<_, crate::Piece>(piece(&[1; 500]), spoil, want);
    };
    check(|m| m.tenants.clear(), &format!("tenants: {MISSING}"));
    check(|m| m.tenants[1].tenant = "a:b".into(), "tenants[1].tenant: invalid tenant: remark after the id");
    check(|m| m.question = None, &format!("question: {MISSING}"));
    check(|m| m.request_id = "a b".into(), "request_id: not a request id: 1 to 128 visible ASCII characters");
    check(|m| m.traceparent.clear(), "traceparent: not a W3C traceparent");
    check(
        |m| {
            let question = wire::query::MetricQuestion { start_ns: 1, end_ns: 2, ..Default::default() };
            m.question = Some(wire::query::piece::Question::Metric(question));
        },
        "metric.step_ns: must not be 0 for more than one instant",
    );
}

#[test]
fn attempts() {
    let check = |spoil: fn(&mut Vec<Bytes>), want: &str| {
        let attempt = Attempt {
            id: AttemptId { sequence: 1, number: 2 },
            primary: NodeId::from_u128(3),
            backups: vec![NodeId::from_u128(4), NodeId::from_u128(5)],
            primaries: 1,
            rows: Bytes::new(),
        };
        let spoil = |m: &mut wire::ingest::Attempt| spoil(&mut m.replicas.as_mut().unwrap().node_ids);
        check(attempt, spoil, want);
    };
    check(Vec::clear, "replicas.node_ids: 0 nodes, expected 1 to 16");
    check(|ids| *ids = vec![ids[0].clone(); 17], "replicas.node_ids: 17 nodes, expected 1 to 16");
    check(|ids| ids[2] = Bytes::new(), "replicas.node_ids[2]: 0 bytes, expected 16");
}

#[test]
fn results() {
    let series = |steps: Vec<u32>, values: Vec<f64>, remainders: Vec<f64>| {
        let series = wire::query::SampleSeries { labels: Vec::new(), steps, values, remainders };
        let batch = wire::query::SampleBatch { series: vec![series] };
        let part = wire::query::ReportPart { part: Some(wire::query::report_part::Part::Samples(batch)) };
        ReportPart::try_from(part).map_err(|error| error.to_string())
    };
    assert!(series(vec![1, 2], vec![0.5, 0.5], vec![]).is_ok());
    for (bad, field) in [
        (series(vec![2, 2], vec![0.5, 0.5], vec![]), "steps: not ascending"),
        (series(vec![1], vec![], vec![]), "values: must have one number for each step"),
        (
            series(vec![1], vec![0.5], vec![0.0; 2]),
            "remainders: must be empty or have one number for each step",
        ),
    ] {
        assert_eq!(bad, Err(format!("invalid message: samples.series[0].{field}")));
    }
}
