//! Tests of the planner with an in-memory catalog.

mod counts;
mod day_index;

use std::num::NonZeroU64;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt;
use larch_limits::{LimitsSettings, StreamRetention};
use larch_proto::{
    AccessPolicy, CountedLabels, Direction, LabelSummary, LabelsQuery, Needle, NeedleGroup, Partition,
    PlanEstimateRequest, PlanLabelsRequest, PlanRequest, PlanScope, PlanTarget, PlannedSegment, SegmentEntry,
    Selection, Selector,
};
use larch_role::TenantLimits;
use larch_rpc::{CallContext, CallError, Deadline, Planner, TenantContext};
use larch_runtime::Env;
use larch_segment::{Columns, Effort, Provenance, Row, Segment, SegmentBuilder};
use larch_store::{
    Backing, Catalog, ChunkStoreSettings, Deletes, FactKind, FactName, Folder, Input, Key, NewDelete,
    NewSegment, Segments, Store, StoreOptions,
};
use larch_telemetry::Registry;
use larch_types::{
    DeleteRequestId, ErrorKind, FactId, Monotonic, NodeId, RequestId, SegmentId, Span, StreamShard, TenantId,
    Timestamp, TraceContext,
};

use crate::metrics::Metrics;
use crate::planner::GatewayPlanner;

const DAY: i64 = 86_400;

struct Fixture {
    store: Store,
    catalog: Catalog,
    planner: GatewayPlanner,
}

/// Labels, second and line.
type Line<'a> = (&'a str, i64, &'a str);

/// Without retention.
fn limits() -> TenantLimits {
    TenantLimits::new(Default::default(), Default::default())
}

fn tenant() -> TenantId {
    "t".parse().unwrap()
}

fn day(number: i64) -> Partition {
    Partition::Day(Timestamp::from_secs(number * DAY).day())
}

fn build(id: u128, partition: Partition, lines: &[Line<'_>]) -> (Bytes, SegmentEntry) {
    let mut builder = SegmentBuilder::new();
    for (labels, second, line) in lines {
        let stream = builder.stream(&labels.parse().unwrap()).unwrap();
        let timestamp = Timestamp::from_secs(*second);
        builder
            .push(stream, &Row { timestamp, line: line.as_bytes(), metadata: &[], level: None }, None)
            .unwrap();
    }
    let id = SegmentId::from_u128(id);
    let uploader = NodeId::from_u128(1);
    let provenance = Provenance::fresh(id, uploader);
    let bytes: Bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes.into();
    let segment = Segment::open(&bytes, bytes.len() as u64).unwrap();
    let totals = segment.totals();
    let entry = SegmentEntry {
        id,
        partition,
        first: totals.first_time,
        last: totals.last_time,
        rows: totals.rows,
        raw_bytes: totals.raw_bytes,
        uploader,
        object_bytes: bytes.len() as u64,
        // Only the trailer, so that reading the tail takes a second request.
        footer_offset: bytes.len() as u64 - 40,
        footer_bytes: 40,
        embedded: None,
        label_summaries: Vec::new(),
        deletes_applied: Vec::new(),
        format_version: 2,
    };
    (bytes, entry)
}

fn in_an_hour(env: &Env) -> Monotonic {
    let since = env.clock.monotonic().since(Monotonic::from_start(Duration::ZERO));
    Monotonic::from_start(since + Duration::from_secs(3600))
}

impl Fixture {
    fn new() -> Self {
        Self::with(limits())
    }

    fn with(limits: TenantLimits) -> Self {
        let env = Env::system();
        let registry = Registry::default();
        let store = Store::new(Backing::memory(), StoreOptions::default(), env.clone(), &registry);
        let catalog = Catalog::new(store.clone(), env.clone(), &registry);
        let segments = Segments::new(catalog.clone(), &ChunkStoreSettings::default(), &registry);
        let deletes = Deletes::new(store.clone(), env.clone());
        let planner = GatewayPlanner::new(env, segments, limits, deletes, Metrics::new(&registry));
        Self { store, catalog, planner }
    }

    async fn put(&self, id: u128, partition: Partition, lines: &[Line<'_>]) -> SegmentEntry {
        let (bytes, entry) = build(id, partition, lines);
        self.store.put(&Key::segment(&tenant(), partition, entry.id), bytes).await.unwrap();
        entry
    }

    async fn add(&self, entry: SegmentEntry, embedded_bytes: Option<Bytes>) -> SegmentEntry {
        let name = self.catalog.new_fact_id();
        let last = in_an_hour(&Env::system());
        let new = vec![NewSegment { entry: entry.clone(), embedded_bytes }];
        let added = self.catalog.add(&tenant(), entry.partition, name, new, last).await.unwrap();
        added.into_iter().next().unwrap()
    }

    async fn plan_of(
        &self,
        scope: PlanScope,
        needles: &[&str],
        of: PlanTarget,
    ) -> Result<(u64, u64, Vec<PlannedSegment>), CallError> {
        let group = |text: &&str| {
            NeedleGroup::Line(vec![Needle {
                text: Bytes::copy_from_slice(text.as_bytes()),
                ignore_case: false,
            }])
        };
        let request = PlanRequest {
            scope,
            needles: needles.iter().map(group).collect(),
            of,
            labels: CountedLabels::All,
        };
        let answer = self.planner.plan(context(), request).await?;
        let head = answer.head;
        assert!(head.view_age <= Duration::from_secs(300) && head.deletes.is_empty());
        Ok((head.segments_in_range, head.chunks_in_range, answer.body.try_collect().await?))
    }

    /// The ids of the planned segments.
    async fn ids(&self, scope: PlanScope) -> Vec<u128> {
        let plan = self.plan_of(scope, &[], PlanTarget::AllRows).await.unwrap().2;
        plan.iter().map(|segment| segment.entry.id.as_u128()).collect()
    }

    async fn labels(&self, scope: PlanScope, query: LabelsQuery) -> Vec<String> {
        let answer = self.planner.labels(context(), PlanLabelsRequest { scope, query }).await.unwrap();
        let parts: Vec<_> = answer.body.try_collect().await.unwrap();
        parts.into_iter().flat_map(|part| part.texts).collect()
    }
}

fn context() -> TenantContext {
    let call = CallContext {
        request: RequestId::from_random(1),
        trace: TraceContext::new(1, 1, 0).unwrap(),
        deadline: Deadline::after(Duration::from_secs(60)),
    };
    TenantContext { tenant: tenant(), call }
}

fn scope(selector: &str, start: i64, end: i64) -> PlanScope {
    let matchers = larch_logql::parse_any_selector(selector).unwrap();
    let selection = Selection {
        any_of: vec![Selector { matchers }],
        policy: AccessPolicy::Unrestricted,
        start: Timestamp::from_secs(start),
        end: Timestamp::from_secs(end),
        shard: None,
    };
    let max_view_age = Duration::from_secs(300);
    PlanScope { selection, announced: Vec::new(), max_view_age, deletes_known: Vec::new() }
}

#[tokio::test]
async fn days_and_wide() {
    let fixture = Fixture::new();
    for number in 0..40 {
        let line: &[Line<'_>] = &[(r#"{app="a"}"#, number * DAY + 10, "line")];
        let entry = fixture.put(number as u128 + 1, day(number), line).await;
        fixture.add(entry, None).await;
    }
    let lines: &[Line<'_>] = &[(r#"{app="a"}"#, 5, "old"), (r#"{app="a"}"#, 30 * DAY, "new")];
    let entry = fixture.put(100, Partition::Wide, lines).await;
    fixture.add(entry, None).await;
    let any = r#"{app="a"}"#;
    assert_eq!(fixture.ids(scope(any, 10, DAY + 10)).await, [1, 100]);
    assert_eq!(fixture.ids(scope(any, 10, DAY + 11)).await, [1, 2, 100]);
    assert_eq!(fixture.ids(scope(any, 38 * DAY, 39 * DAY)).await, [39]);
    // Long ranges list the existing partitions.
    let all: Vec<u128> = (1..=40).chain([100]).collect();
    assert_eq!(fixture.ids(scope(any, -1_000_000_000, 1_000_000_000)).await, all);
    assert_eq!(fixture.ids(scope(any, 100, 100)).await, [0; 0]);
}

#[tokio::test]
async fn removed_and_announced_segments() {
    let fixture = Fixture::new();
    let line: &[Line<'_>] = &[(r#"{app="a"}"#, 10, "line")];
    let one = fixture.put(1, day(0), line).await;
    let other = fixture.put(2, day(0), line).await;
    let fresh = fixture.put(3, day(0), line).await;
    fixture.add(one.clone(), None).await;
    fixture.add(other.clone(), None).await;
    let any = || scope(r#"{app="a"}"#, 0, 100);
    assert_eq!(fixture.ids(any()).await, [1, 2]);
    let inputs = vec![Input { id: one.id, embedded_in: None }, Input { id: other.id, embedded_in: None }];
    let merged = fixture.put(4, day(0), line).await;
    let name = fixture.catalog.new_fact_id();
    let last = in_an_hour(&Env::system());
    fixture.catalog.swap(&tenant(), day(0), name, vec![merged], inputs, last).await.unwrap();
    assert_eq!(fixture.ids(any()).await, [4]);
    // An ingester still announces a merged segment, and one that is not in the catalog yet.
    let announced = vec![one, fresh];
    assert_eq!(fixture.ids(PlanScope { announced: announced.clone(), ..any() }).await, [3, 4]);
    let late = PlanScope { announced, ..scope(r#"{app="a"}"#, 50, 100) };
    assert_eq!(fixture.ids(late).await, [0; 0]);
}

#[tokio::test]
async fn selects_by_stream_needle_and_shard() {
    let fixture = Fixture::new();
    let mut lines: Vec<(String, i64, String)> = Vec::new();
    for number in 0..40_i64 {
        lines.push((
            format!(r#"{{app="{}", pod="{number}"}}"#, number % 2),
            number,
            format!("request id{number:08}"),
        ));
    }
    let lines: Vec<Line<'_>> =
        lines.iter().map(|(labels, second, line)| (labels.as_str(), *second, line.as_str())).collect();
    // Embedded in its catalog object.
    let (bytes, mut entry) = build(1, day(0), &lines);
    let values = vec!["0".to_owned(), "1".to_owned()];
    entry.label_summaries = vec![LabelSummary { name: "app".to_owned(), values }];
    let entry = fixture.add(entry, Some(bytes)).await;
    assert!(entry.embedded.is_some());
    let (segments, chunks, plan) =
        fixture.plan_of(scope(r#"{app="0"}"#, 10, 20), &[], PlanTarget::AllRows).await.unwrap();
    assert_eq!((segments, chunks, plan.len()), (1, 1, 1));
    let rows: u32 = plan[0].chunks[0].streams.iter().map(|stream| stream.rows).sum();
    assert_eq!((plan[0].streams.len(), rows), (5, 5));
    assert_eq!(plan[0].chunks[0].first, Timestamp::from_secs(10));
    assert_eq!(plan[0].chunks[0].last, Timestamp::from_secs(18));
    // Ruled out by the catalog alone.
    assert_eq!(
        fixture.plan_of(scope(r#"{app="2"}"#, 0, 100), &[], PlanTarget::AllRows).await.unwrap(),
        (0, 0, Vec::new())
    );
    for (needle, planned) in [("id00000007", 1), ("id00000077", 0), ("quest id", 1), (" absent ", 0)] {
        let (_, chunks, plan) =
            fixture.plan_of(scope(r#"{app=~".+"}"#, 0, 100), &[needle], PlanTarget::AllRows).await.unwrap();
        assert_eq!((chunks, plan.len()), (1, planned), "{needle}");
    }
    let mut found = 0;
    for index in 0..4 {
        let mut part = scope(r#"{app=~".+"}"#, 0, 100);
        part.selection.shard = StreamShard::new(index, 4);
        found += fixture.labels(part, LabelsQuery::Series).await.len();
    }
    assert_eq!(found, 40);
    let estimate = PlanEstimateRequest { scope: scope(r#"{app=~".+"}"#, 0, 100), needles: Vec::new() };
    let estimate = fixture.planner.estimate(context(), estimate).await.unwrap();
    assert_eq!((estimate.streams, estimate.chunks, estimate.rows), (40, 1, 40));
}

/// Segments that cannot contain the first rows are not read. In this test they do not even exist.
#[tokio::test]
async fn first_rows_read_only_matching_segments() {
    let fixture = Fixture::new();
    for number in 0..20_i64 {
        let mut lines: Vec<(String, i64)> = Vec::new();
        for stream in 0..50 {
            let labels = format!(r#"{{app="a", pod="{stream}"}}"#);
            lines.push((labels.clone(), number * 100 + stream));
            lines.push((labels, number * 100 + stream + 30));
        }
        let lines: Vec<Line<'_>> =
            lines.iter().map(|(labels, second)| (labels.as_str(), *second, "line")).collect();
        let id = number as u128 + 1;
        let is_there = (8..12).contains(&number);
        let entry = match is_there {
            true => fixture.put(id, day(0), &lines).await,
            false => build(id, day(0), &lines).1,
        };
        fixture.add(entry, None).await;
    }
    let first =
        |direction, limit| PlanTarget::FirstRows { direction, limit: NonZeroU64::new(limit).unwrap() };
    for (start, end, of, ids, streams) in [
        // Its newest row is at 1179, and three rows of as many streams are at 1177 or later.
        (0, 1200, first(Direction::Backward, 3), &[12_u128][..], 3),
        (0, 1200, first(Direction::Backward, 30), &[12], 30),
        // Two streams end in the range. Thirty others may have rows between their first and last one.
        (0, 1150, first(Direction::Backward, 3), &[12], 32),
        (800, 2000, first(Direction::Forward, 3), &[9], 3),
        (800, 2000, first(Direction::Forward, 100), &[9], 50),
        // More rows than one segment has.
        (800, 1200, first(Direction::Forward, 101), &[9, 10, 11, 12], 200),
        (800, 1200, PlanTarget::AllRows, &[9, 10, 11, 12], 200),
        (0, 2000, PlanTarget::Segments, &(1..=20).collect::<Vec<u128>>()[..], 0),
    ] {
        let (segments, _, plan) = fixture.plan_of(scope(r#"{app="a"}"#, start, end), &[], of).await.unwrap();
        let found: Vec<u128> = plan.iter().map(|segment| segment.entry.id.as_u128()).collect();
        let planned: usize = plan.iter().map(|segment| segment.streams.len()).sum();
        assert_eq!((found.as_slice(), planned), (ids, streams), "{start} {end} {of:?}");
        assert!(segments >= ids.len() as u64);
    }
    // With a needle, every segment must be checked.
    let missing =
        fixture.plan_of(scope(r#"{app="a"}"#, 0, 1200), &["li"], first(Direction::Backward, 3)).await;
    assert_eq!(missing.unwrap_err().kind(), ErrorKind::NotFound);
}

/// A stream without a row in the range is not listed, even if it has rows before and after it.
#[tokio::test]
async fn labels_respect_the_time_range() {
    let fixture = Fixture::new();
    let lines: &[Line<'_>] = &[
        (r#"{app="a", env="x"}"#, 10, "line"),
        (r#"{app="a", env="x"}"#, 30, "line"),
        (r#"{app="b"}"#, 10, "line"),
        (r#"{app="b"}"#, 20, "line"),
        (r#"{app="b"}"#, 30, "line"),
    ];
    let entry = fixture.put(1, day(0), lines).await;
    fixture.add(entry, None).await;
    for (start, end, names, apps) in [
        (0, 100, &["app", "env"][..], &["a", "b"][..]),
        (15, 25, &["app"], &["b"]),
        (15, 20, &[], &[]),
        (30, 31, &["app", "env"], &["a", "b"]),
        (31, 40, &[], &[]),
    ] {
        let any = || scope(r#"{app=~".+"}"#, start, end);
        assert_eq!(fixture.labels(any(), LabelsQuery::Names).await, names, "{start} {end}");
        assert_eq!(fixture.labels(any(), LabelsQuery::Values("app".into())).await, apps, "{start} {end}");
    }
}

#[tokio::test]
async fn missing_and_corrupt_objects_fail_the_plan() {
    let fixture = Fixture::new();
    let line: &[Line<'_>] = &[(r#"{app="a"}"#, 10, "line")];
    let (bytes, entry) = build(1, day(0), line);
    let key = Key::segment(&tenant(), day(0), entry.id);
    fixture.add(entry, None).await;
    let any = || scope(r#"{app="a"}"#, 0, 100);
    assert_eq!(
        fixture.plan_of(any(), &[], PlanTarget::AllRows).await.unwrap_err().kind(),
        ErrorKind::NotFound
    );
    for at in [bytes.len() - 1, bytes.len() - 60] {
        let mut wrong = bytes.to_vec();
        wrong[at] ^= 1;
        fixture.store.put(&key, wrong.into()).await.unwrap();
        let error = fixture.plan_of(any(), &[], PlanTarget::AllRows).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        assert!(error.text().contains(".seg"), "{error}");
    }
    fixture.store.put(&key, build(2, day(0), line).0).await.unwrap();
    assert_eq!(
        fixture.plan_of(any(), &[], PlanTarget::AllRows).await.unwrap_err().kind(),
        ErrorKind::Corrupt
    );
    // Failures are not cached.
    fixture.store.put(&key, bytes).await.unwrap();
    assert_eq!(fixture.ids(any()).await, [1]);
}

#[tokio::test]
async fn a_deleted_object_of_the_catalog_is_a_warning() {
    let fixture = Fixture::new();
    for id in 1..=3 {
        let entry = fixture.put(id, day(0), &[(r#"{app="a"}"#, 1, "line")]).await;
        let new = vec![NewSegment { entry, embedded_bytes: None }];
        let last = in_an_hour(&Env::system());
        fixture.catalog.add(&tenant(), day(0), FactId::from_u128(id), new, last).await.unwrap();
    }
    let deleted = FactName { kind: FactKind::Add, id: FactId::from_u128(2) };
    fixture.store.delete(&Key::fact(&tenant(), day(0), deleted)).await.unwrap();
    // A process that has not read it before.
    let catalog = Catalog::new(fixture.store.clone(), Env::system(), &Registry::default());
    let segments = Segments::new(catalog, &ChunkStoreSettings::default(), &Registry::default());
    let deletes = Deletes::new(fixture.store.clone(), Env::system());
    let metrics = Metrics::new(&Registry::default());
    let planner = GatewayPlanner::new(Env::system(), segments, limits(), deletes, metrics);
    let request = PlanRequest {
        scope: scope(r#"{app="a"}"#, 0, 100),
        needles: Vec::new(),
        of: PlanTarget::AllRows,
        labels: CountedLabels::All,
    };
    let head = planner.plan(context(), request).await.unwrap().head;
    assert_eq!(head.segments_in_range, 2);
    let want = "rows of 19700101 may be missing: catalog objects were deleted from object storage (1)";
    assert_eq!(head.warnings, [want]);
}

/// A plan that reads more than 64 catalog objects triggers a snapshot.
#[tokio::test]
async fn long_catalogs_get_a_snapshot() {
    let fixture = Fixture::new();
    for number in 0..70 {
        let line: &[Line<'_>] = &[(r#"{app="a"}"#, 10, "line")];
        let (bytes, entry) = build(number + 1, day(0), line);
        fixture.add(entry, Some(bytes)).await;
    }
    let any = || scope(r#"{app="a"}"#, 0, 100);
    let facts = Folder::facts(&tenant(), day(0));
    {
        let mut folding = std::pin::pin!(fixture.planner.write_snapshots());
        assert!(futures_util::poll!(&mut folding).is_pending());
        assert_eq!(fixture.ids(any()).await.len(), 70);
        // The snapshot is written while other tasks run.
        for _ in 0..1000 {
            assert!(futures_util::poll!(&mut folding).is_pending());
            if fixture.store.list(&facts, None, 1000).await.unwrap().objects.len() == 71 {
                break;
            }
        }
    }
    let view = fixture.catalog.view(&tenant(), day(0), Duration::ZERO).await.unwrap();
    assert_eq!((view.unfolded, view.segments().len()), (1, 70));
}

#[tokio::test]
async fn expired_rows_are_not_planned() {
    let now = Env::system().clock.now().nanos() / 1_000_000_000;
    let hours = |hours: i64| now - 3600 * hours;
    let lines: Vec<Line<'_>> = vec![
        (r#"{app="a"}"#, hours(30), "old"),
        (r#"{app="a"}"#, hours(3), "new"),
        (r#"{app="b"}"#, hours(3), "short"),
    ];
    let short =
        StreamRetention { selector: r#"{app="b"}"#.to_owned(), priority: 1, period: Span::from_hours(2) };
    let limits = LimitsSettings {
        retention_period: Span::from_hours(24),
        retention_stream: vec![short],
        ..LimitsSettings::default()
    };
    for is_enabled in [false, true] {
        let limits = TenantLimits::new(limits.clone(), Default::default()).with_retention(is_enabled);
        let fixture = Fixture::with(limits);
        let mut entries = Vec::new();
        for (id, line) in lines.iter().enumerate() {
            let partition = Partition::Day(Timestamp::from_secs(line.1).day());
            entries.push(fixture.put(id as u128 + 1, partition, std::slice::from_ref(line)).await);
        }
        let of = |start, end| PlanScope { announced: entries.clone(), ..scope(r#"{app=~".+"}"#, start, end) };
        let all = fixture.plan_of(of(hours(40), now), &[], PlanTarget::AllRows).await.unwrap();
        let mut ids: Vec<u128> = all.2.iter().map(|segment| segment.entry.id.as_u128()).collect();
        ids.sort_unstable();
        // The range of `b` is not completely expired, so the querier removes its rows.
        assert_eq!(ids, if is_enabled { vec![2, 3] } else { vec![1, 2, 3] });
        let before = fixture.plan_of(of(hours(4), hours(2)), &[], PlanTarget::AllRows).await.unwrap();
        assert_eq!(before.2.len(), if is_enabled { 1 } else { 2 });
    }
}

#[tokio::test]
async fn deletes_are_named_while_segments_have_their_rows() {
    let limits = limits().with_retention(true);
    let fixture = Fixture::with(limits);
    let lines: &[Line<'_>] = &[(r#"{app="a"}"#, 5, "x"), (r#"{app="b"}"#, 7, "x")];
    let entry = fixture.put(1, day(0), lines).await;
    let id = DeleteRequestId::from_u128(9);
    let deletes = Deletes::new(fixture.store.clone(), Env::system());
    let heads = async |selector: &str, entry: &SegmentEntry, known: Vec<DeleteRequestId>| {
        let announced = vec![entry.clone()];
        let scope = PlanScope { announced, deletes_known: known, ..scope(selector, 0, 50) };
        let of = PlanTarget::AllRows;
        let plan = fixture
            .planner
            .plan(context(), PlanRequest { scope, needles: Vec::new(), of, labels: CountedLabels::All })
            .await;
        plan.map(|plan| plan.head.deletes.len()).map_err(|error| error.kind())
    };
    assert_eq!(heads(r#"{app="a"}"#, &entry, Vec::new()).await, Ok(0));
    assert_eq!(
        heads(r#"{app="a"}"#, &entry, vec![id]).await,
        Err(ErrorKind::Unavailable),
        "it does not exist"
    );
    let start = Timestamp::EPOCH;
    let end = Timestamp::from_secs(10);
    let new = NewDelete { query: r#"{app="a"} |= "x""#.to_owned(), start, end, created: end };
    deletes.create(&tenant(), id, new).await.unwrap();
    // Another process created it, so this one has to load it.
    assert_eq!(heads(r#"{app="a"}"#, &entry, vec![id]).await, Ok(1));
    assert_eq!(heads(r#"{app=~".+"}"#, &entry, Vec::new()).await, Ok(1));
    assert_eq!(heads(r#"{app="b"}"#, &entry, Vec::new()).await, Ok(0), "other streams");
    let rewritten = SegmentEntry { deletes_applied: vec![id], ..entry };
    assert_eq!(heads(r#"{app="a"}"#, &rewritten, Vec::new()).await, Ok(0), "its rows are removed");
}

#[tokio::test]
async fn streams_without_a_visible_row_have_no_labels() {
    let now = Env::system().clock.now().nanos() / 1_000_000_000;
    let ago = |minutes: i64| now - 60 * minutes;
    let short = StreamRetention {
        selector: r#"{app=~"old.*"}"#.to_owned(),
        priority: 1,
        period: Span::from_hours(2),
    };
    let limits = LimitsSettings { retention_stream: vec![short], ..LimitsSettings::default() };
    let fixture = Fixture::with(TenantLimits::new(limits, Default::default()).with_retention(true));
    let lines: &[Line<'_>] = &[
        (r#"{app="all"}"#, ago(30), "x"),
        (r#"{app="later"}"#, ago(30), "x"),
        (r#"{app="later"}"#, ago(5), "y"),
        (r#"{app="old"}"#, ago(180), "y"),
        (r#"{app="old-and-new"}"#, ago(180), "y"),
        (r#"{app="old-and-new"}"#, ago(30), "y"),
        (r#"{app="some"}"#, ago(31), "x"),
        (r#"{app="some"}"#, ago(30), "y"),
        (r#"{app="some"}"#, ago(29), "x"),
        (r#"{app="whole"}"#, ago(30), "y"),
    ];
    let entry = fixture.put(1, Partition::Wide, lines).await;
    let deletes = Deletes::new(fixture.store.clone(), Env::system());
    for (id, query) in [(1, r#"{app=~".+"} |= "x""#), (2, r#"{app="whole"}"#)] {
        let start = Timestamp::from_secs(ago(60));
        let end = Timestamp::from_secs(now);
        let new = NewDelete { query: query.to_owned(), start, end, created: end };
        deletes.create(&tenant(), DeleteRequestId::from_u128(id), new).await.unwrap();
    }
    for (end, want) in [(now, &["later", "old-and-new", "some"][..]), (ago(10), &["old-and-new", "some"])] {
        let scope = PlanScope { announced: vec![entry.clone()], ..scope(r#"{app=~".+"}"#, ago(240), end) };
        let request = larch_proto::PlanLabelsRequest {
            scope,
            query: larch_proto::LabelsQuery::Values("app".to_owned()),
        };
        let mut body = fixture.planner.labels(context(), request).await.unwrap().body;
        assert_eq!(futures_util::StreamExt::next(&mut body).await.unwrap().unwrap().texts, want);
    }
}

/// The page with the lines is damaged, so every read of it fails.
#[tokio::test]
async fn labels_read_lines_only_if_a_delete_request_may_match_them() {
    for (needle, is_read) in [("id00000077", false), ("id00000007", true)] {
        let fixture = Fixture::with(limits().with_retention(true));
        let (bytes, entry) = build(1, day(0), &[(r#"{app="a"}"#, 5, "request id00000007")]);
        let segment = Segment::open(&bytes, bytes.len() as u64).unwrap();
        let mut bytes = bytes.to_vec();
        let times = segment.pages(0, Columns::default());
        for page in segment.pages(0, Columns::ALL) {
            bytes[page.range.start as usize] ^= u8::from(times.iter().all(|time| time.range != page.range));
        }
        let key = Key::segment(&tenant(), day(0), entry.id);
        fixture.store.put(&key, bytes.into()).await.unwrap();
        fixture.add(entry, None).await;
        let start = Timestamp::EPOCH;
        let end = Timestamp::from_secs(10);
        let new = NewDelete { query: format!(r#"{{app=~".+"}} |= "{needle}""#), start, end, created: end };
        let deletes = Deletes::new(fixture.store.clone(), Env::system());
        deletes.create(&tenant(), DeleteRequestId::from_u128(1), new).await.unwrap();
        let scope = scope(r#"{app="a"}"#, 0, 100);
        if is_read {
            let request = PlanLabelsRequest { scope, query: LabelsQuery::Names };
            let error = fixture.planner.labels(context(), request).await.err().unwrap();
            assert!(error.text().ends_with(&format!("run `larchctl repair {key}`")), "{error}");
        } else {
            assert_eq!(fixture.labels(scope, LabelsQuery::Names).await, ["app"]);
        }
    }
}
