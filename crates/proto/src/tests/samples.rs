//! Random valid messages.

use std::num::{NonZeroU32, NonZeroU64};
use std::time::Duration;

use larch_types::{
    DeleteRequestId, ErrorKind, MatchOp, Matcher, NodeId, PushStamp, SegmentId, Span, StreamShard, TenantId,
    Timestamp, TraceContext,
};
use prost::Message;

use super::random::Random;
use crate::{
    AccessPolicy, AnswerPath, AppendEntry, AppendRequest, AppendResponse, AppendStream, Assignment,
    ChunkBatch, ChunkStream, CountedLabels, Direction, DroppedRow, EmbeddedLocation, EntryBatch, Estimate,
    EstimateRequest, Failure, FlushRequest, HistogramBatch, HistogramCell, HistogramGap, HistogramRequest,
    HistogramSource, LabelNeedle, LabelSummary, LabelsQuery, LabelsRequest, LevelCount, Needle, NeedleGroup,
    Page, PageQuestion, PageRange, Pair, Part, Partition, PatternSeries, Piece, PieceId, PieceTenant,
    PlanEstimateRequest, PlanHead, PlanHistogramRequest, PlanLabelsRequest, PlanRequest, PlanScope,
    PlanTarget, PlannedChunk, PlannedDelete, PlannedSegment, PullRequest, QueryStatistics, Question,
    ReadBatch, ReadHead, ReadRequest, RefusalReason, ReportHead, ReportPart, ResultEntry, ResultLabels,
    ResultPart, ResultStream, ResultSummary, RingDigest, Row, RowBatch, RowPlace, SampleSeries, SegmentEntry,
    Selection, Selector, StateResponse, StreamOutcome, SubscribeRequest, TailEvent, TailStart, Text,
    TextBatch, TieOrder, WalPoint, WalPosition, wire,
};

// === domain types ===

fn node(random: &mut Random<'_>) -> NodeId {
    NodeId::from_u128(random.u128())
}

fn delete_id(random: &mut Random<'_>) -> DeleteRequestId {
    DeleteRequestId::from_u128(random.u128())
}

fn time(random: &mut Random<'_>) -> Timestamp {
    Timestamp::from_nanos(random.i64())
}

/// Two times in ascending order.
fn range(random: &mut Random<'_>) -> (Timestamp, Timestamp) {
    let one = time(random);
    let other = time(random);
    (one.min(other), one.max(other))
}

fn step(random: &mut Random<'_>) -> Span {
    Span::from_nanos(1 + i64::from(random.u32()))
}

fn tenant(random: &mut Random<'_>) -> TenantId {
    random.name().parse().unwrap()
}

fn pair(random: &mut Random<'_>) -> Pair {
    Pair { name: Text::from(random.name()), value: Text::from(random.text()) }
}

fn matcher(random: &mut Random<'_>) -> Matcher {
    let op = [MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex];
    Matcher { name: random.name(), op: op[usize::from(random.below(4))], value: random.text() }
}

fn selector(random: &mut Random<'_>) -> Selector {
    Selector { matchers: random.list(matcher) }
}

fn policy(random: &mut Random<'_>) -> AccessPolicy {
    random.maybe(|random| random.list(selector)).map_or(AccessPolicy::Unrestricted, AccessPolicy::AnyOf)
}

fn shard(random: &mut Random<'_>) -> StreamShard {
    let log2 = random.below(9);
    StreamShard::new(random.u32() % (1 << log2), 1 << log2).unwrap()
}

fn selection(random: &mut Random<'_>) -> Selection {
    let (start, end) = range(random);
    Selection {
        any_of: random.list(selector),
        policy: policy(random),
        start,
        end,
        shard: random.maybe(shard),
    }
}

fn direction(random: &mut Random<'_>) -> Direction {
    if random.flag() { Direction::Forward } else { Direction::Backward }
}

fn needles(random: &mut Random<'_>) -> Vec<NeedleGroup> {
    let needle = |random: &mut Random<'_>| Needle { text: random.bytes(), ignore_case: random.flag() };
    let label = |random: &mut Random<'_>| LabelNeedle {
        name: random.name(),
        value: random.name(),
        may_be_capture: random.flag(),
        may_be_field: random.flag(),
        is_part: random.flag(),
    };
    random.list(|random| match random.flag() {
        true => NeedleGroup::Line(random.list_of_one_or_more(needle)),
        false => NeedleGroup::Labels(random.list_of_one_or_more(label)),
    })
}

fn labels_query(random: &mut Random<'_>) -> LabelsQuery {
    match random.below(3) {
        0 => LabelsQuery::Names,
        1 => LabelsQuery::Values(random.name()),
        _ => LabelsQuery::Series,
    }
}

fn failure(random: &mut Random<'_>) -> Failure {
    let kinds = ErrorKind::table();
    Failure { kind: kinds[usize::from(random.below(kinds.len() as u8))].kind, text: random.text() }
}

pub(super) fn estimate(random: &mut Random<'_>) -> Estimate {
    Estimate { streams: random.u64(), chunks: random.u64(), rows: random.u64(), bytes: random.u64() }
}

fn segment_entry(random: &mut Random<'_>) -> SegmentEntry {
    let (first, last) = range(random);
    let footer_offset = random.u64() >> 2;
    let footer_bytes = random.u32();
    let summary = |random: &mut Random<'_>| {
        let mut values = random.list(Random::text);
        values.sort();
        values.dedup();
        LabelSummary { name: random.name(), values }
    };
    SegmentEntry {
        id: SegmentId::from_u128(random.u128()),
        partition: random.maybe(|random| Partition::Day(time(random).day())).unwrap_or(Partition::Wide),
        first,
        last,
        rows: random.u64(),
        raw_bytes: random.u64(),
        uploader: node(random),
        object_bytes: footer_offset + u64::from(footer_bytes) + u64::from(random.byte()),
        footer_offset,
        footer_bytes,
        embedded: random.maybe(|random| EmbeddedLocation { add_id: random.u128(), offset: random.u64() }),
        label_summaries: random.list(summary),
        format_version: 1 + u16::from(random.below(3)),
        deletes_applied: random.list(delete_id),
    }
}

pub(super) fn text_batch(random: &mut Random<'_>) -> TextBatch {
    TextBatch { texts: random.list(Random::text) }
}

pub(super) fn row_batch(random: &mut Random<'_>) -> RowBatch {
    let streams = random.list_of_one_or_more(Random::text);
    let levels = random.list_of_one_or_more(Random::name);
    let tie = |random: &mut Random<'_>| TieOrder { stamp: PushStamp(random.u128()), index: random.u32() };
    let rows = random.list(|random| Row {
        stream: random.place(&streams),
        timestamp: time(random),
        line: random.bytes(),
        metadata: random.list(pair),
        level: random.maybe(|random| random.place(&levels)),
        tie: random.maybe(tie),
    });
    RowBatch { streams, levels, rows }
}

pub(super) fn histogram_batch(random: &mut Random<'_>) -> HistogramBatch {
    let streams = random.list_of_one_or_more(Random::text);
    let levels = random.list_of_one_or_more(Random::name);
    let sources = random.list_of_one_or_more(|random| HistogramSource {
        uploader: node(random),
        segment: random.maybe(|random| SegmentId::from_u128(random.u128())),
    });
    let cells = random.list(|random| HistogramCell {
        stream: random.place(&streams),
        source: random.place(&sources),
        end: Timestamp::from_secs(60 * i64::from(1 + random.u32() % 10_000_000)),
        first: Timestamp::from_secs(7),
        last: Timestamp::from_secs(60),
        rows: random.u64(),
        bytes: random.u64(),
        digest: random.maybe(Random::u64),
        levels: random.list(|random| LevelCount {
            level: random.maybe(|random| random.place(&levels)),
            rows: random.u64(),
            bytes: random.u64(),
        }),
    });
    let gaps = random.list(|random| HistogramGap {
        stream: random.place(&streams),
        start: Timestamp::from_secs(-60 * i64::from(random.u32() % 10_000_000)),
        end: Timestamp::from_secs(60 * i64::from(1 + random.u32() % 10_000_000)),
        rows: random.u64(),
    });
    HistogramBatch { streams, levels, sources, cells, gaps }
}

fn counted_labels(random: &mut Random<'_>) -> CountedLabels {
    if random.flag() {
        CountedLabels::All
    } else {
        CountedLabels::Only(random.list(Random::name).into_iter().collect())
    }
}

pub(super) fn part<H, B>(
    random: &mut Random<'_>,
    head: impl FnOnce(&mut Random<'_>) -> H,
    body: impl FnOnce(&mut Random<'_>) -> B,
) -> Part<H, B> {
    if random.flag() { Part::Head(head(random)) } else { Part::Body(body(random)) }
}

// === ingest ===

pub(super) fn append_request(random: &mut Random<'_>) -> AppendRequest {
    let levels = random.list_of_one_or_more(Random::name);
    let entry = |random: &mut Random<'_>| AppendEntry {
        timestamp: time(random),
        line: random.bytes(),
        metadata: random.list(pair),
        index: random.u32(),
        level: random.maybe(|random| random.place(&levels)),
    };
    let streams = random.list_of_one_or_more(|random| AppendStream {
        labels: random.text(),
        entries: random.list_of_one_or_more(entry),
        policy: random.text(),
        write_shards: random.u32(),
    });
    AppendRequest { stamp: PushStamp(random.u128()), levels, streams, is_import: random.flag() }
}

pub(super) fn append_response(random: &mut Random<'_>) -> AppendResponse {
    let outcome = |random: &mut Random<'_>| StreamOutcome {
        refusal: random.maybe(failure),
        duplicate_rows: random.u64(),
        duplicate_bytes: random.u64(),
        duplicate_metadata_bytes: random.u64(),
        reason: random.maybe(|random| {
            if random.flag() { RefusalReason::StreamLimit } else { RefusalReason::StreamRate }
        }),
    };
    AppendResponse { node: node(random), outcomes: random.list(outcome) }
}

pub(super) fn read_request(random: &mut Random<'_>) -> ReadRequest {
    ReadRequest {
        selection: selection(random),
        needles: needles(random),
        direction: direction(random),
        limit: random.u64(),
        deletes_known: random.list(delete_id),
        max_chunk_bytes: random.u64(),
    }
}

pub(super) fn read_batch(random: &mut Random<'_>) -> ReadBatch {
    let Some(plan) = random.maybe(planned_segment) else { return ReadBatch::Rows(row_batch(random)) };
    let pages = plan.pages().map(|_| random.bytes()).collect();
    ReadBatch::Chunks(Box::new(ChunkBatch { plan, pages }))
}

pub(super) fn read_head(random: &mut Random<'_>) -> ReadHead {
    ReadHead {
        comparisons: random.list(|random| crate::Comparison {
            backup: node(random),
            age: std::time::Duration::from_nanos(random.u64()),
        }),
        node: node(random),
        ring_digest: RingDigest(random.u64()),
        wal_position: WalPosition(random.u64()),
        handed_over: random.list(segment_entry),
        deletes_applied: random.list(delete_id),
        warnings: random.list(Random::text),
    }
}

pub(super) fn labels_request(random: &mut Random<'_>) -> LabelsRequest {
    LabelsRequest { selection: selection(random), query: labels_query(random) }
}

pub(super) fn histogram_request(random: &mut Random<'_>) -> HistogramRequest {
    HistogramRequest {
        selection: selection(random),
        minutes_per_cell: NonZeroU32::MIN.saturating_add(random.u32()),
        deletes_known: random.list(delete_id),
        labels: counted_labels(random),
    }
}

pub(super) fn estimate_request(random: &mut Random<'_>) -> EstimateRequest {
    EstimateRequest { selection: selection(random), needles: needles(random) }
}

pub(super) fn flush_request(random: &mut Random<'_>) -> FlushRequest {
    let tenant = random.maybe(tenant);
    let any_of = if tenant.is_some() { random.list(selector) } else { Vec::new() };
    FlushRequest { tenant, any_of, wait_for_upload: random.flag() }
}

pub(super) fn state_response(random: &mut Random<'_>) -> StateResponse {
    StateResponse { node: node(random), disk_age: random.maybe(|random| Duration::from_nanos(random.u64())) }
}

// === tail ===

pub(super) fn subscribe_request(random: &mut Random<'_>) -> SubscribeRequest {
    let from = |random: &mut Random<'_>| WalPoint {
        node: node(random),
        position: WalPosition(random.u64()),
        process_start: random.maybe(time),
    };
    SubscribeRequest {
        selection: selection(random),
        needles: needles(random),
        from: random.maybe(from),
        missed_for: random.maybe(|random| std::time::Duration::from_nanos(random.u64())),
    }
}

pub(super) fn tail_start(random: &mut Random<'_>) -> TailStart {
    TailStart { node: node(random), position: WalPosition(random.u64()), process_start: time(random) }
}

pub(super) fn tail_event(random: &mut Random<'_>) -> TailEvent {
    let position = WalPosition(random.u64());
    if random.flag() {
        return TailEvent::Rows { batch: row_batch(random), position };
    }
    let example = |random: &mut Random<'_>| DroppedRow { labels: random.text(), timestamp: time(random) };
    TailEvent::Dropped { rows: random.u64(), examples: random.list(example), position }
}

// === plan ===

fn plan_scope(random: &mut Random<'_>) -> PlanScope {
    PlanScope {
        selection: selection(random),
        announced: random.list(segment_entry),
        max_view_age: Duration::from_nanos(random.u64()),
        deletes_known: random.list(delete_id),
    }
}

pub(super) fn plan_request(random: &mut Random<'_>) -> PlanRequest {
    let of = match random.u32() % 3 {
        0 => PlanTarget::AllRows,
        1 => PlanTarget::FirstRows {
            direction: direction(random),
            limit: NonZeroU64::MIN.saturating_add(random.u64()),
        },
        _ => PlanTarget::Segments,
    };
    PlanRequest {
        scope: plan_scope(random),
        needles: needles(random),
        of,
        labels: CountedLabels::Only(random.list(Random::text).into_iter().collect()),
    }
}

pub(super) fn plan_labels_request(random: &mut Random<'_>) -> PlanLabelsRequest {
    PlanLabelsRequest { scope: plan_scope(random), query: labels_query(random) }
}

pub(super) fn plan_histogram_request(random: &mut Random<'_>) -> PlanHistogramRequest {
    let minutes_per_cell = NonZeroU32::MIN.saturating_add(random.u32());
    PlanHistogramRequest { scope: plan_scope(random), minutes_per_cell, labels: counted_labels(random) }
}

pub(super) fn plan_estimate_request(random: &mut Random<'_>) -> PlanEstimateRequest {
    PlanEstimateRequest { scope: plan_scope(random), needles: needles(random) }
}

pub(super) fn plan_head(random: &mut Random<'_>) -> PlanHead {
    let delete = |random: &mut Random<'_>| {
        let (start, end) = range(random);
        PlannedDelete { id: delete_id(random), query: random.text(), start, end }
    };
    PlanHead {
        view_age: Duration::from_nanos(random.u64()),
        deletes: random.list(delete),
        segments_in_range: random.u64(),
        chunks_in_range: random.u64(),
        chunks_of_segments: random.u64(),
        chunks_in_time: random.u64(),
        warnings: random.list(Random::text),
    }
}

pub(super) fn planned_segment(random: &mut Random<'_>) -> PlannedSegment {
    let entry = segment_entry(random);
    let streams =
        random.list_of_one_or_more(|random| format!("{{app={}}}", larch_types::quoted(&random.text())));
    let chunks = random.list(|random| {
        let (first, last) = range(random);
        let rows = 1 + random.u32() / 2;
        PlannedChunk {
            number: random.u32(),
            rows,
            first,
            last,
            directory: random.bytes(),
            streams: random.list(|random| {
                let first_row = random.u32() % rows;
                ChunkStream {
                    line_bytes: Some(300),
                    id: larch_types::StreamId::from_u128(random.u32().into()),
                    stream: random.place(&streams),
                    first_row,
                    rows: rows - first_row,
                    first: last,
                    last,
                }
            }),
            pages: random.list(|random| PageRange {
                column: random.u32(),
                offset: entry.footer_offset,
                bytes: entry.footer_bytes,
            }),
        }
    });
    PlannedSegment { entry, streams, chunks }
}

// === query ===

pub(super) fn pull_request(random: &mut Random<'_>) -> PullRequest {
    PullRequest { worker: node(random), concurrency: random.u32().max(1) }
}

fn row_place(random: &mut Random<'_>) -> RowPlace {
    RowPlace::from_bytes(&std::array::from_fn(|_| random.byte()))
}

fn question(random: &mut Random<'_>) -> Question {
    let any_of = random.list(selector);
    match random.below(9) {
        0 => Question::Logs {
            query: random.text(),
            direction: direction(random),
            limit: random.u64(),
            interval: random.maybe(step).unwrap_or_default(),
        },
        1 => {
            let (start, end) = range(random);
            Question::Metric { query: random.text(), start, end, step: step(random) }
        }
        2 => Question::Labels { query: labels_query(random), any_of },
        3 => Question::Volume {
            any_of,
            target_labels: random.list(Random::name),
            by_label_names: random.flag(),
            step: random.maybe(step).unwrap_or_default(),
        },
        4 => Question::Stats { any_of },
        5 => Question::Estimate { any_of, needles: needles(random) },
        6 => Question::Fields { query: random.text(), names: random.list(Random::name) },
        7 => Question::Page(PageQuestion {
            query: random.text(),
            direction: direction(random),
            limit: random.u64(),
            page: Page { cursor: random.maybe(row_place), is_one_stream: random.flag() },
        }),
        _ => Question::Patterns { any_of, step: step(random) },
    }
}

pub(super) fn assignment(random: &mut Random<'_>) -> Assignment {
    let id = PieceId(random.u64());
    if random.below(4) == 3 {
        return Assignment::Cancel(id);
    }
    let (start, end) = range(random);
    let piece_tenant =
        |random: &mut Random<'_>| PieceTenant { tenant: tenant(random), policy: policy(random) };
    Assignment::Piece(Box::new(Piece {
        id,
        tenants: random.list_of_one_or_more(piece_tenant),
        question: question(random),
        start,
        end,
        shard: random.maybe(shard),
        time_left: Duration::from_nanos(random.u64()),
        request: random.name().parse().unwrap(),
        trace: TraceContext::new(random.u128() | 1, random.u64() | 1, random.byte()).unwrap(),
        max_bytes: random.u64(),
        max_series: random.u64(),
        query_tags: random.text(),
        no_cache: random.flag(),
        is_cacheable: random.flag(),
        cached_key: random.maybe(Random::u128),
    }))
}

fn entry_batch(random: &mut Random<'_>) -> EntryBatch {
    let streams =
        random.list_of_one_or_more(|random| ResultStream { tenant: tenant(random), labels: random.text() });
    let labels = random.list_of_one_or_more(|random| ResultLabels {
        stream: random.list(pair),
        metadata: random.list(pair),
        parsed: random.list(pair),
    });
    let entries = random.list(|random| ResultEntry {
        stream: random.place(&streams),
        labels: random.place(&labels),
        timestamp: time(random),
        line: random.bytes(),
    });
    let places = random.maybe(|random| entries.iter().map(|_| row_place(random)).collect());
    EntryBatch { streams, labels, entries, places: places.unwrap_or_default() }
}

fn sample_series(random: &mut Random<'_>) -> SampleSeries {
    let mut steps = random.list(Random::u32);
    steps.sort_unstable();
    steps.dedup();
    let values = steps.iter().map(|_| random.i64() as f64 / 8.0).collect();
    let exact = random.flag();
    let remainders = steps.iter().filter(|_| !exact).map(|_| random.i64() as f64 / 1e20).collect();
    SampleSeries { labels: random.list(pair), steps, values, remainders }
}

fn statistics(random: &mut Random<'_>) -> QueryStatistics {
    QueryStatistics {
        rows: random.u64(),
        page_bytes: random.u64(),
        wait_ns: random.u64(),
        ..Default::default()
    }
}

fn field_summary(random: &mut Random<'_>) -> crate::FieldSummary {
    crate::FieldSummary {
        name: random.name(),
        sources: random.list(Random::name),
        json_path: random.list(Random::text),
        rows: random.u64(),
        values: random.list(|random| crate::ValueCount { value: random.text(), rows: random.u64() }),
        max_error: random.u64(),
    }
}

pub(super) fn report_part(random: &mut Random<'_>) -> ReportPart {
    let series = |random: &mut Random<'_>| {
        let mut counts = random.list(|random| (time(random), random.u64()));
        counts.sort_unstable();
        counts.dedup_by_key(|(start, _)| *start);
        PatternSeries { text: random.text(), level: random.text(), counts }
    };
    let result = match random.below(9) {
        0 => return ReportPart::Head(ReportHead { piece: PieceId(random.u64()), worker: node(random) }),
        1 => return ReportPart::Failed(failure(random)),
        2 => ResultPart::Entries(entry_batch(random)),
        3 => ResultPart::Samples(random.list(sample_series)),
        4 => ResultPart::Texts(text_batch(random)),
        5 => ResultPart::Stats(estimate(random)),
        6 => ResultPart::Patterns(random.list(series)),
        7 => ResultPart::Fields(crate::FieldBatch {
            rows: random.u64(),
            fields: random.list(field_summary),
            has_more_fields: random.flag(),
        }),
        _ => ResultPart::Done(Box::new(ResultSummary {
            statistics: statistics(random),
            cache_key: random.maybe(Random::u128),
            warnings: random.list(Random::text),
            unchanged: random.flag(),
            path: [AnswerPath::Unknown, AnswerPath::Cached, AnswerPath::Histograms, AnswerPath::Index]
                [random.below(4) as usize],
            reasons: random.list(Random::text),
        })),
    };
    ReportPart::Result(result)
}

// === corpus ===

/// Several samples of each message in [`crate::fuzz_messages`], with the byte that selects it in front.
pub(super) fn corpus() -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for seed in 1..6_u8 {
        // Bytes of all sizes and both parities, so that some seed makes each choice.
        let entropy: Vec<u8> = (0..1500_u32).map(|place| (place * u32::from(seed) % 251) as u8).collect();
        let random = &mut Random::new(&entropy);
        let mut add = |choice: u8, message: Vec<u8>| {
            let mut case = vec![choice];
            case.extend_from_slice(&message);
            all.push(case);
        };
        add(0, wire::ingest::AppendRequest::from(append_request(random)).encode_to_vec());
        add(1, wire::ingest::AppendResponse::from(append_response(random)).encode_to_vec());
        add(2, wire::ingest::ReadRequest::from(read_request(random)).encode_to_vec());
        add(3, wire::ingest::ReadPart::from(part(random, read_head, read_batch)).encode_to_vec());
        add(4, wire::ingest::LabelsRequest::from(labels_request(random)).encode_to_vec());
        add(5, wire::ingest::LabelsPart::from(part(random, read_head, text_batch)).encode_to_vec());
        add(6, wire::ingest::HistogramRequest::from(histogram_request(random)).encode_to_vec());
        add(7, wire::ingest::HistogramPart::from(part(random, read_head, histogram_batch)).encode_to_vec());
        add(10, wire::ingest::EstimateRequest::from(estimate_request(random)).encode_to_vec());
        add(11, wire::ingest::FlushRequest::from(flush_request(random)).encode_to_vec());
        add(12, wire::ingest::StateResponse::from(state_response(random)).encode_to_vec());
        add(13, wire::ingest::SubscribeRequest::from(subscribe_request(random)).encode_to_vec());
        add(14, wire::ingest::TailPart::from(part(random, tail_start, tail_event)).encode_to_vec());
        add(15, wire::plan::PlanRequest::from(plan_request(random)).encode_to_vec());
        add(16, wire::plan::PlanPart::from(part(random, plan_head, planned_segment)).encode_to_vec());
        add(17, wire::plan::LabelsRequest::from(plan_labels_request(random)).encode_to_vec());
        add(18, wire::plan::HistogramRequest::from(plan_histogram_request(random)).encode_to_vec());
        add(19, wire::plan::EstimateRequest::from(plan_estimate_request(random)).encode_to_vec());
        add(20, wire::query::PullRequest::from(pull_request(random)).encode_to_vec());
        add(21, wire::query::Assignment::from(assignment(random)).encode_to_vec());
        add(22, wire::query::ReportPart::from(report_part(random)).encode_to_vec());
    }
    all
}
