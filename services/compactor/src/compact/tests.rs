//! Random histories of uploads, merges, retention and failures, compared with a set of rows.

mod damage;
mod day_index;
mod deletion;
mod fairness;
mod parallel;
mod planning;
mod retention;
mod sharing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_limits::{LimitsSettings, StreamRetention};
use larch_membership::ServiceKind;
use larch_proto::{Partition, SegmentEntry};
use larch_runtime::{Job, Next};
use larch_segment::{Columns, Decoder, Effort, Provenance, Row, Segment, SegmentBuilder, SegmentWriter};
use larch_store::{
    Backing, Deletes, FactBody, Key, NewSegment, SegmentPlace, Segments, StoreOptions, entry_of,
    list_partition, list_tenant,
};
use larch_telemetry::{Format, Registry};
use larch_testkit::sim::{World, run};
use larch_testkit::soak;
use larch_types::{ByteSize, Monotonic, Span, TenantId, Timestamp};

use super::*;
use crate::metrics::SweepMetrics;
use crate::sweep::{SweepContext, SweepJob};

const HOUR: Duration = Duration::from_secs(3600);

/// Rows with the second label are kept for two days, others for ten.
const STREAMS: [(&str, i64); 2] = [(r#"{app="a"}"#, 10), (r#"{app="b"}"#, 2)];

/// Stream, time and line.
type TestRow = (usize, i64, String);

struct Compactor {
    registry: Registry,
    context: CompactContext,
    sweep: SweepContext,
    compact: CompactJob,
    sweeper: SweepJob,
}

/// Streams alternate between the two of [`STREAMS`].
fn labels(stream: usize) -> String {
    STREAMS[stream % 2].0.replace('}', &format!(r#", pod="{stream}"}}"#))
}

/// Decodes all pages of a segment.
fn decode(bytes: &Bytes) -> Vec<TestRow> {
    let mut rows = Vec::new();
    let mut decoder = Decoder::new();
    let segment = Segment::open(bytes, bytes.len() as u64).unwrap();
    for number in 0..segment.totals().chunks {
        let chunk = segment.chunk_of(bytes, number, Columns::ALL).unwrap();
        for run in chunk.streams(&mut decoder).unwrap() {
            let stream = segment.index().labels(run.stream).unwrap().get("pod").unwrap().parse().unwrap();
            for row in run.range() {
                let line = String::from_utf8(chunk.lines(&mut decoder).unwrap().get(row).to_vec()).unwrap();
                rows.push((stream, chunk.times().unwrap()[row], line));
            }
        }
    }
    rows
}

/// Pretends that a segment has this many bytes, in lines of a usual length.
fn with_raw_bytes(entry: SegmentEntry, raw_bytes: u64) -> SegmentEntry {
    SegmentEntry { raw_bytes, rows: raw_bytes.div_ceil(256), ..entry }
}

fn tenant() -> TenantId {
    "t".parse().unwrap()
}

fn compactor(world: &World, keeps_all: bool, members: &Members) -> Compactor {
    let env = world.another_machine().0;
    let registry = Registry::default();
    let backing = Backing::other(Arc::new(world.store.clone()));
    let store = Store::new(backing, StoreOptions::default(), env.clone(), &registry);
    let catalog = Catalog::new(store.clone(), env.clone(), &registry);
    let short =
        StreamRetention { selector: STREAMS[1].0.to_owned(), priority: 1, period: Span::from_days(2) };
    let limits = LimitsSettings {
        retention_period: Span::from_days(10),
        retention_stream: vec![short],
        ..LimitsSettings::default()
    };
    let context = CompactContext {
        segments: Segments::new(catalog.clone(), &Default::default(), &registry),
        deletes: Deletes::new(store.clone(), env.clone()),
        cancel_period: Span::ZERO,
        limits: TenantLimits::new(limits, Default::default()).with_retention(!keeps_all),
        max_stored_bytes: ByteSize::default(),
        parallelism: 4,
        memory: MergeMemory::new(ByteSize::gib(1)),
        large_tenant: LARGE_TENANT,
        members: members.clone(),
        transport: Arc::new(larch_rpc::LocalTransport::new()),
        has_cluster: true,
        node: env.new_node_id(),
        metrics: CompactMetrics::new(&registry),
        status: Status::default(),
        lane: Lane::Main,
        slow_tenants: SlowTenants::default(),
        env: env.clone(),
        store: store.clone(),
        catalog: catalog.clone(),
    };
    let sweep = SweepContext { store, catalog, parallel: 4 };
    let sweeper = SweepJob::new(sweep.clone(), env, SweepMetrics::new(&registry));
    Compactor { compact: CompactJob::new(context.clone()), context, sweep, sweeper, registry }
}

impl Compactor {
    /// Runs a whole round.
    async fn compact(&mut self) {
        while self.compact.run_once(self.context.env.clock.now()).await == Next::Again {}
    }

    async fn sweep(&mut self) {
        while self.sweeper.run_once(self.context.env.clock.now()).await == Next::Again {}
    }

    /// Uploads rows of one day as an ingester does.
    async fn announce(&self, rows: &[TestRow]) -> Result<(), CompactError> {
        self.announce_for(&tenant(), rows).await
    }

    async fn announce_for(&self, tenant: &TenantId, rows: &[TestRow]) -> Result<(), CompactError> {
        let (entry, bytes) = self.build(rows);
        self.upload(tenant, entry, bytes).await
    }

    /// Announces segments of one row, which count as large in the catalog.
    async fn announce_large(&self, tenant: &TenantId, days_ago: i64, segments: i64, raw_bytes: ByteSize) {
        let day = self.context.env.clock.now().minus(Span::from_days(days_ago)).day();
        for number in 0..segments {
            let (entry, bytes) = self.build(&[(0, day.start().nanos() + number, "line".to_owned())]);
            self.upload(tenant, with_raw_bytes(entry, raw_bytes.as_u64()), bytes).await.unwrap();
        }
    }

    fn build(&self, rows: &[TestRow]) -> (SegmentEntry, Bytes) {
        let mut builder = SegmentBuilder::new();
        for (stream, time, line) in rows {
            let stream = builder.stream(&labels(*stream).parse().unwrap()).unwrap();
            let timestamp = Timestamp::from_nanos(*time);
            let row = Row { timestamp, line: line.as_bytes(), metadata: &[], level: None };
            builder.push(stream, &row, None).unwrap();
        }
        let env = &self.context.env;
        let id = env.new_segment_id();
        let uploader = env.new_node_id();
        let writer = SegmentWriter::new(Provenance::fresh(id, uploader), Effort::Fresh);
        let bytes: Bytes = builder.write(writer).unwrap().bytes.into();
        let segment = Segment::open(&bytes, bytes.len() as u64).unwrap();
        let entry = entry_of(&segment, bytes.len() as u64).unwrap();
        (entry, bytes)
    }

    async fn upload(&self, tenant: &TenantId, entry: SegmentEntry, bytes: Bytes) -> Result<(), CompactError> {
        let env = &self.context.env;
        let catalog = &self.context.catalog;
        let id = entry.id;
        let partition = entry.partition;
        let last = self.in_an_hour();
        // Half of the segments are embedded in the catalog.
        let embedded_bytes = if env.random.below(2) == 0 {
            self.context.store.put(&Key::segment(tenant, partition, id), bytes).await?;
            None
        } else {
            Some(bytes)
        };
        let new = vec![NewSegment { entry, embedded_bytes }];
        catalog.add(tenant, partition, catalog.new_fact_id(), new, last).await?;
        Ok(())
    }

    fn in_an_hour(&self) -> Monotonic {
        self.context.env.clock.monotonic().plus(HOUR)
    }

    async fn live_segments(&self, tenant: &TenantId) -> usize {
        let mut segments = 0;
        for partition in self.context.catalog.partitions(tenant).await.unwrap() {
            let view = self.context.catalog.view(tenant, partition, Duration::ZERO).await.unwrap();
            segments += view.segments().len();
        }
        segments
    }

    /// All stored rows, each with the number of its copies.
    async fn stored(&self) -> Result<BTreeMap<TestRow, u32>, CompactError> {
        let mut rows = BTreeMap::new();
        for partition in self.context.catalog.partitions(&tenant()).await? {
            let view = self.context.catalog.view(&tenant(), partition, Duration::ZERO).await?;
            for entry in view.segments() {
                for row in self.read(entry).await? {
                    *rows.entry(row).or_default() += 1;
                }
            }
        }
        Ok(rows)
    }

    async fn read(&self, entry: &SegmentEntry) -> Result<Vec<TestRow>, CompactError> {
        let place = SegmentPlace::of(&tenant(), entry);
        let read = self.context.catalog.get_ranges(&place, std::slice::from_ref(&(0..place.bytes))).await?;
        Ok(decode(&read[0]))
    }

    /// The rows of all objects, also of those that the catalog does not name.
    async fn rows_in_any_object(&self) -> BTreeSet<TestRow> {
        let CompactContext { store, catalog, .. } = &self.context;
        let mut rows = BTreeSet::new();
        for (partition, found) in list_tenant(store, &tenant()).await.unwrap().partitions {
            for (id, info) in found.segments {
                rows.extend(decode(
                    &store.get(&Key::segment(&tenant(), partition, id), info.size).await.unwrap(),
                ));
            }
            for name in found.facts.into_keys() {
                let fact = catalog.fact(&tenant(), partition, name).await.unwrap().unwrap();
                let FactBody::Add { entries, .. } = fact.body else { continue };
                for entry in entries.iter().filter(|entry| entry.embedded.is_some()) {
                    rows.extend(self.read(entry).await.unwrap());
                }
            }
        }
        rows
    }

    fn metric(&self, name: &str) -> u64 {
        let text = self.registry.encode(Format::Prometheus);
        let line = text.lines().find(|line| line.starts_with(name)).unwrap();
        line.rsplit(' ').next().unwrap().parse().unwrap()
    }
}

struct History {
    world: World,
    compactors: [Compactor; 2],
    keeps_all: bool,
    /// Listings may miss new objects. Ingesters name these to queriers, which this test does not have.
    is_list_late: bool,
    /// Rows whose upload succeeded, and rows whose upload may have succeeded.
    sure: BTreeSet<TestRow>,
    maybe: BTreeSet<TestRow>,
}

impl History {
    fn below(&self, bound: u64) -> u64 {
        self.world.env.random.below(bound)
    }

    async fn upload(&mut self) {
        let now = self.world.env.clock.now();
        let day = now.minus(Span::from_hours(self.below(3) as i64 * 24)).day().start();
        let rows: Vec<TestRow> = (0..=self.below(5))
            .map(|_| {
                let time = day.nanos() + self.below(86_400) as i64 * 1_000_000_000;
                (self.below(2) as usize, time, format!("line {}", self.below(9)))
            })
            .collect();
        match self.compactors[0].announce(&rows).await {
            Ok(()) => self.sure.extend(rows),
            Err(_) => self.maybe.extend(rows),
        }
    }

    fn change_store(&mut self) {
        let store = &self.world.store;
        let often = [0, 100, 500][self.below(3) as usize];
        match self.below(5) {
            0 => store.refuse(often),
            1 => store.lose_answers(often),
            2 => store.delay_puts(often, Duration::from_secs(self.below(7200))),
            3 => store.repeat_puts(often, Duration::from_secs(self.below(7200))),
            _ => {
                store.set_list_lag(Duration::from_secs(self.below(1200)));
                self.is_list_late = true;
            }
        }
    }

    fn calm_store(&mut self) {
        self.is_list_late = false;
        let store = &self.world.store;
        store.refuse(0);
        store.lose_answers(0);
        store.delay_puts(0, Duration::ZERO);
        store.repeat_puts(0, Duration::ZERO);
        store.set_list_lag(Duration::ZERO);
    }

    async fn step(&mut self) {
        match self.below(12) {
            0..=4 => self.upload().await,
            5 => self.compactors[self.world.env.random.below(2) as usize].compact().await,
            6 => {
                // Both merge the same segments.
                let [one, other] = &mut self.compactors;
                futures_util::future::join(one.compact(), other.compact()).await;
            }
            7 => {
                // The process dies in the middle of a round.
                let lifetime = Duration::from_millis(self.below(300));
                let dying = &mut self.compactors[1];
                drop(tokio::time::timeout(lifetime, dying.compact()).await);
                dying.compact = CompactJob::new(dying.context.clone());
            }
            8 => self.change_store(),
            9 => self.calm_store(),
            10 => self.compactors[0].sweep().await,
            _ => self.world.env.sleep(Duration::from_secs(self.below(36 * 3600))).await,
        }
        if !self.is_list_late
            && let Ok(rows) = self.compactors[0].stored().await
        {
            self.judge(&rows);
        }
    }

    /// Whether a row may be missing, because it has expired.
    fn is_due(&self, (stream, time, _): &TestRow) -> bool {
        let age = self.world.env.clock.now().since(Timestamp::from_nanos(*time));
        !self.keeps_all && age > Span::from_days(STREAMS[*stream].1)
    }

    fn judge(&self, stored: &BTreeMap<TestRow, u32>) {
        for row in &self.sure {
            assert!(stored.contains_key(row) || self.is_due(row), "lost: {row:?}");
        }
        for row in stored.keys() {
            assert!(self.sure.contains(row) || self.maybe.contains(row), "made up: {row:?}");
        }
    }
}

async fn history(world: World, keeps_all: bool) {
    // The clock of the simulation starts on the first day of a year.
    let members = Members::default();
    let compactors = [compactor(&world, keeps_all, &members), compactor(&world, keeps_all, &members)];
    let (sure, maybe) = Default::default();
    let mut history = History { world, compactors, keeps_all, is_list_late: false, sure, maybe };
    for _ in 0..40 {
        history.step().await;
    }
    history.calm_store();
    // Delayed requests arrive, all days end, and all inputs may be deleted.
    for _ in 0..12 {
        history.world.env.sleep(36 * HOUR).await;
        history.compactors[0].compact().await;
        history.compactors[1].compact().await;
        history.compactors[1].sweep().await;
    }
    let stored = history.compactors[0].stored().await.unwrap();
    history.judge(&stored);
    for (row, copies) in &stored {
        assert_eq!(*copies, 1, "{row:?} is stored several times");
        // Streams with the same period are removed when the last row of the day has expired.
        let last_due = Timestamp::from_nanos(row.1).plus(Span::from_days(STREAMS[row.0].1 + 3));
        assert!(keeps_all || last_due > history.world.env.clock.now(), "{row:?} should be removed");
    }
    let sweep = &history.compactors[1].sweep;
    for partition in sweep.catalog.partitions(&tenant()).await.unwrap() {
        let found = list_partition(&sweep.store, &tenant(), partition).await.unwrap();
        let view = sweep.catalog.view(&tenant(), partition, Duration::ZERO).await.unwrap();
        let live: BTreeSet<_> = view.segments().map(|entry| entry.id).collect();
        let orphans: Vec<_> = found.segments.keys().filter(|id| !live.contains(id)).collect();
        assert!(orphans.is_empty(), "{partition}: {orphans:?}");
        assert!(live.len() <= 1, "{partition}: {} segments", live.len());
    }
}

#[test]
fn no_row_is_lost_or_doubled() {
    for seed in soak::seeds(10, 600) {
        run(seed, |world| history(world, seed % 2 == 0));
    }
}

/// A tenant belongs to one compactor, and another one takes over.
#[test]
fn tenants_are_divided() {
    run(1, async |world: World| {
        let members = Members::default();
        let all = [compactor(&world, true, &members), compactor(&world, true, &members)];
        for one in &all {
            let here = "compactor:1".parse().unwrap();
            members.join(ServiceKind::Compactor, one.context.node, here);
        }
        let tenants: Vec<TenantId> = (0..100).map(|id| format!("t{id}").parse().unwrap()).collect();
        let owned = |of: usize| tenants.iter().filter(|tenant| all[of].context.owns(tenant)).count();
        assert_eq!(owned(0) + owned(1), 100);
        assert!(owned(0) > 10 && owned(1) > 10);
        members.leave(ServiceKind::Compactor, all[0].context.node);
        assert_eq!(owned(1), 100);
    });
}

/// Merges happen only when they are worthwhile.
#[test]
fn a_day_is_merged_in_steps() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        let day = world.env.clock.now().day();
        let segments = async |one: &Compactor| {
            let view =
                one.context.catalog.view(&tenant(), Partition::Day(day), Duration::ZERO).await.unwrap();
            view.segments().len()
        };
        let row = |number: i64| (0, day.start().nanos() + number, format!("line {number}"));
        for number in 0..9 {
            one.announce(&[row(number)]).await.unwrap();
        }
        one.compact().await;
        assert_eq!(segments(&one).await, 9, "the day is open and has few segments");
        one.announce(&[row(9)]).await.unwrap();
        one.compact().await;
        assert_eq!(segments(&one).await, 1);
        one.announce(&[row(10)]).await.unwrap();
        one.compact().await;
        assert_eq!(segments(&one).await, 2);
        world.env.sleep(28 * HOUR).await;
        one.compact().await;
        assert_eq!(segments(&one).await, 1, "the day has ended");
        one.announce(&[row(11)]).await.unwrap();
        one.compact().await;
        assert_eq!(segments(&one).await, 2, "a late row is not worth a merge");
        world.env.sleep(9 * 24 * HOUR).await;
        one.compact().await;
        assert_eq!(segments(&one).await, 1, "no more rows can come");
        assert_eq!(one.stored().await.unwrap().len(), 12);
    });
}

/// Today's rows stay, however small the limit is.
#[test]
fn the_oldest_days_make_room() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        let today = world.env.clock.now().day().start().nanos();
        let row = |days: i64| (0, today - days * 86_400_000_000_000, format!("{days} days old"));
        for days in 0..5 {
            one.announce(&[row(days)]).await.unwrap();
        }
        one.compact().await;
        assert_eq!(one.stored().await.unwrap().len(), 5);
        let mut bytes = 0;
        for partition in one.context.catalog.partitions(&tenant()).await.unwrap() {
            let view = one.context.catalog.view(&tenant(), partition, Duration::ZERO).await.unwrap();
            bytes += view.segments().map(|entry| entry.object_bytes).sum::<u64>();
        }
        for (limit, left) in [(bytes, 5), (bytes - 1, 4), (bytes / 2, 2), (1, 1)] {
            let context = CompactContext { max_stored_bytes: ByteSize::bytes(limit), ..one.context.clone() };
            one.compact = CompactJob::new(context);
            one.compact().await;
            let rows: Vec<i64> = one.stored().await.unwrap().into_keys().map(|row| row.1).collect();
            let newest: Vec<i64> = (0..left).rev().map(|days| row(days).1).collect();
            assert_eq!(rows, newest, "limit {limit} of {bytes}");
        }
    });
}

/// A backlog is merged level by level, and its tenant does not keep the round from ending.
#[test]
fn a_backlog_takes_several_rounds_and_two_rewrites() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        // Each step is one merge.
        one.compact = CompactJob::new(CompactContext { parallelism: 1, ..one.context.clone() });
        let old = world.env.clock.now().minus(Span::from_days(10));
        for number in 0..200 {
            one.announce(&[(0, old.nanos() + number, "line".to_owned())]).await.unwrap();
        }
        one.compact().await;
        assert_eq!(one.metric(r#"larch_compactor_rows_total{result="written"}"#), 2 * 200);

        for number in 0..2 * (i64::from(super::tenant::MAX_CHANGES_PER_ROUND) + 1) {
            let time = old.minus(Span::from_days(1 + number / 2)).nanos() + number;
            one.announce(&[(0, time, "line".to_owned())]).await.unwrap();
        }
        // Two rounds visit all days, and a third one returns to the day that used up the share of the first.
        one.compact().await;
        assert_eq!(one.metric("loki_boltdb_shipper_compact_tables_operation_total"), 1 + 3);
    });
}
