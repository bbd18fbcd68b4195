//! Compares random histories with a simple model. An ingester with two tenants, a catalog, a planner and a
//! querier run in the simulator, with pushes and retries, seals, flushes, uploads and crashes. The store lags,
//! rejects requests and loses responses; the disk is full, does not sync or accepts no segment files; caches
//! are damaged or lost; clocks step; and views of the catalog are old. Rows expire and are deleted, and
//! in long histories two compactors race and crash.
//!
//! A failure prints its seed, which replays the same history.

#[cfg(debug_assertions)]
mod hidden;
mod keeping;
mod model;
mod querying;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use larch_proto::{
    AccessPolicy, AppendEntry, AppendRequest, AppendStream, CountedLabels, FlushRequest, HistogramRequest,
    Selection,
};
use larch_role::{Host, Service};
use larch_rpc::{CallContext, CallError, Deadline, Ingester, TenantContext};
use larch_runtime::Scope;
use larch_store::NewDelete;
use larch_testkit::sim::{SimDir, Trace, World, run, run_into};
use larch_testkit::soak::{self, Seeds};
use larch_types::{ByteSize, ErrorKind, PushStamp, RequestId, Span, TenantId, Timestamp, TraceContext};
use larch_wal::Dir;

use keeping::{Census, Keeper};
use model::{METRICS, Model, Row};
use querying::{TestReaders, host};

/// Number of steps per history. This is enough to flush, upload and forget rows between crashes.
const STEPS: u64 = 25;

const HOUR: Duration = Duration::from_secs(3600);

pub(crate) const NANOS_PER_DAY: i64 = 86_400_000_000_000;

/// Number of days with rows.
pub(crate) const DAYS: u32 = 3;

/// Labels of each stream, and the value of `app`.
pub(crate) const STREAMS: [(&str, &str); 3] =
    [(r#"{app="a"}"#, "a"), (r#"{app="b", env="x"}"#, "b"), (r#"{app="b", env="y"}"#, "b")];

const TENANTS: [&str; 2] = ["acme", "o'neill"];

/// Size of a small disk, which fits a few pushes and no segment.
const SMALL_DISK: u64 = 4000;

fn tenant(place: usize) -> TenantId {
    TENANTS[place].parse().expect("a tenant")
}

pub(crate) fn context(tenant: &TenantId) -> TenantContext {
    let call = CallContext {
        request: RequestId::from_random(1),
        trace: TraceContext::new(1, 1, 0).expect("a trace"),
        deadline: Deadline::after(Duration::from_secs(600)),
    };
    TenantContext { tenant: tenant.clone(), call }
}

/// State of a history.
struct Life {
    host: Host,
    service: Service,
    scope: Scope,
}

struct History {
    world: World,
    /// On-disk cache of the readers.
    cache: SimDir,
    readers: TestReaders,
    /// Only in long histories.
    keeper: Option<Keeper>,
    life: Option<Life>,
    /// One model per tenant.
    models: [Model; 2],
    pushes: u128,
    /// Number of failed queries.
    failed_queries: u64,
    queries: u64,
}

impl History {
    async fn begin(world: World, is_long: bool) -> Self {
        let cache = SimDir::new(world.env.random.next_u64());
        let readers = TestReaders::build(&world, &cache).await;
        let keeper = if is_long { Some(Keeper::start(&world).await) } else { None };
        let models = Default::default();
        let mut history = Self {
            world,
            cache,
            readers,
            keeper,
            life: None,
            models,
            pushes: 0,
            failed_queries: 0,
            queries: 0,
        };
        history.start().await;
        history
    }

    async fn start(&mut self) {
        if !self.try_start().await {
            // The ingester cannot start on a full disk.
            self.calm_disk();
            self.world.wal_dir.power_cut();
            assert!(self.try_start().await, "nothing is in the way");
        }
    }

    async fn try_start(&mut self) -> bool {
        // The ingester runs as a separate process and shares no catalog view with the planner.
        let host = Host {
            local: self.readers.host.local.clone(),
            members: self.readers.host.members.clone(),
            transport: Arc::clone(&self.readers.host.transport),
            here: "ingester:1".parse().expect("an address"),
            ..host(&self.world)
        };
        // Rows of this size are sealed by the next query, or after a minute.
        let mut config = larch_ingester::Config::default();
        config.ingester.sealing.min_size = ByteSize::bytes(self.below(40));
        let service = larch_ingester::with_config(config).build(&host).expect("an ingester");
        let scope = Scope::default();
        for module in &service.modules {
            if module.start(&scope).await.is_err() {
                drop(scope.close(Duration::from_secs(1)).await);
                return false;
            }
        }
        self.life = Some(Life { host, service, scope });
        true
    }

    /// Cuts the power at any moment and restarts the ingester.
    async fn crash(&mut self) {
        self.leave().await;
        self.start().await;
    }

    /// Cuts the power for good.
    async fn leave(&mut self) {
        let Some(life) = self.life.take() else { return };
        self.world.wal_dir.power_cut();
        life.host.local.remove(&life.host.here);
        drop(life.scope.close(Duration::from_secs(1)).await);
        drop(life.service);
        for member in self.readers.host.members.view().of(larch_membership::ServiceKind::Ingester) {
            self.readers.host.members.leave(larch_membership::ServiceKind::Ingester, member.node);
        }
    }

    /// Restarts the ingester after some time.
    async fn stay_away(&mut self, time: Duration) {
        self.leave().await;
        self.world.env.sleep(time).await;
        self.start().await;
    }

    /// Restarts all processes. Readers keep their on-disk cache.
    async fn restart(&mut self) {
        self.cache.set_read_only(false);
        if self.below(4) == 0 {
            self.cache.sync().expect("nothing is in the way");
            self.cache.power_cut();
        }
        let readers = TestReaders::build(&self.world, &SimDir::new(1)).await;
        std::mem::replace(&mut self.readers, readers).stop().await;
        let readers = TestReaders::build(&self.world, &self.cache).await;
        std::mem::replace(&mut self.readers, readers).stop().await;
        self.crash().await;
    }

    fn harm_cache(&self) {
        match self.below(4) {
            0 => self.cache.set_capacity(SMALL_DISK),
            1 => self.cache.set_read_only(true),
            2 => {
                self.cache.set_capacity(1 << 30);
                self.cache.set_read_only(false);
            }
            _ => {
                for name in self.cache.list().expect("a list") {
                    self.cache.damage(&name, self.below(4000));
                }
            }
        }
    }

    fn ingester(&self) -> Arc<dyn Ingester> {
        self.readers.host.transport.ingester(&"ingester:1".parse().expect("an address"))
    }

    fn below(&self, bound: u64) -> u64 {
        self.world.env.random.below(bound)
    }

    /// Returns random rows from a small set, so that many are duplicates.
    fn any_rows(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        for _ in 0..=self.below(4) {
            let stream = self.below(STREAMS.len() as u64) as usize;
            let time = self.below(u64::from(DAYS)) as i64 * NANOS_PER_DAY + self.below(3) as i64;
            rows.push((stream, BASE.nanos() + time, format!("line {}", self.below(12))));
        }
        rows
    }

    fn any_tenant(&self) -> usize {
        self.below(TENANTS.len() as u64) as usize
    }

    async fn push(&mut self, of: usize, rows: Vec<Row>) {
        self.pushes += 1;
        let request = request(self.pushes, &rows);
        // Some clients do not wait for the response.
        let patience = if self.below(8) == 0 { Duration::from_micros(10) } else { Duration::from_secs(60) };
        let answer =
            tokio::time::timeout(patience, self.ingester().append(context(&tenant(of)), request)).await;
        match answer {
            Ok(Ok(answer)) if answer.outcomes.iter().all(|outcome| outcome.refusal.is_none()) => {
                self.models[of].acknowledge(rows);
            }
            _ => self.models[of].doubt(rows),
        }
    }

    async fn flush(&self, wait_for_upload: bool) {
        let of = Some(tenant(self.any_tenant())).filter(|_| self.below(4) > 0);
        let request = FlushRequest { tenant: of, any_of: Vec::new(), wait_for_upload };
        let ingester = self.ingester();
        let most = Duration::from_secs(self.below(100));
        // Fails while the store or disk rejects writes.
        drop(tokio::time::timeout(most, ingester.flush(context(&tenant(0)).call, request)).await);
    }

    /// Starts a flush without waiting for it.
    async fn flush_soon(&self) {
        let request = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true };
        let ingester = self.ingester();
        let most = Duration::from_millis(self.below(60));
        drop(tokio::time::timeout(most, ingester.flush(context(&tenant(0)).call, request)).await);
    }

    /// Deletes some lines as the API does. The request is accepted when the ingester knows it, too.
    async fn delete(&mut self) {
        let of = self.any_tenant();
        let text = format!("line {}", self.below(12));
        let id = self.world.env.new_delete_request_id();
        let deletes = &self.readers.host.deletes;
        let start = Timestamp::MIN;
        let end = Timestamp::MAX;
        let query = format!(r#"{{app!=""}} |= "{text}""#);
        let new = NewDelete { query, start, end, created: self.world.env.clock.now() };
        let created = deletes.create(&tenant(of), id, new).await;
        let selection = Selection {
            any_of: Vec::new(),
            policy: AccessPolicy::Unrestricted,
            start: Timestamp::EPOCH,
            end: Timestamp::EPOCH,
            shard: None,
        };
        let request = HistogramRequest {
            selection,
            minutes_per_cell: std::num::NonZeroU32::MIN,
            deletes_known: vec![id],
            labels: CountedLabels::default(),
        };
        let known = self.ingester().histogram(context(&tenant(of)), request).await;
        self.models[of].delete(text, created.is_ok() && known.is_ok());
    }

    fn change_disk(&self) {
        let disk = &self.world.wal_dir;
        match self.below(4) {
            0 => disk.set_capacity(SMALL_DISK),
            1 => disk.fail_syncs(1 + self.below(5) as u32),
            2 => disk.refuse_names(Some(".seg-new")),
            _ => self.calm_disk(),
        }
    }

    fn calm_disk(&self) {
        let disk = &self.world.wal_dir;
        disk.set_capacity(1 << 30);
        disk.fail_syncs(0);
        disk.refuse_names(None);
    }

    fn change_store(&self) {
        let store = &self.world.store;
        let per_mille = |history: &Self| [0, 0, 200, 1000][history.below(4) as usize];
        match self.below(6) {
            0 => store.refuse(per_mille(self)),
            1 => store.lose_answers(per_mille(self)),
            2 => store.delay_puts(per_mille(self), Duration::from_secs(self.below(86_400))),
            3 => store.repeat_puts(per_mille(self), Duration::from_secs(self.below(86_400))),
            // The maximum delay that Larch tolerates.
            4 => store.set_list_lag(Duration::from_secs(self.below(1200))),
            _ => store.tear_lists(1 + self.below(3)),
        }
    }

    fn calm_store(&self) {
        let store = &self.world.store;
        store.refuse(0);
        store.lose_answers(0);
        store.delay_puts(0, Duration::ZERO);
        store.repeat_puts(0, Duration::ZERO);
    }

    async fn query(&mut self, of: usize) -> Result<(), CallError> {
        let begun = self.world.env.clock.now();
        let found = self.readers.rows(&tenant(of)).await;
        self.note_times(of, begun);
        self.judge_rows(of, found)
    }

    async fn count(&mut self, of: usize) -> Result<(), CallError> {
        let metric = METRICS[self.below(METRICS.len() as u64) as usize];
        let begun = self.world.env.clock.now();
        let found = self.readers.samples(&tenant(of), metric).await;
        self.note_times(of, begun);
        let samples = self.succeeded(found)?;
        self.models[of].judge_samples(metric, &samples);
        Ok(())
    }

    /// Queries rows while they are flushed.
    async fn query_during_flush(&mut self) {
        let of = self.any_tenant();
        let asked = tenant(of);
        let begun = self.world.env.clock.now();
        let (found, ()) = futures_util::future::join(self.readers.rows(&asked), self.flush(true)).await;
        self.note_times(of, begun);
        drop(self.judge_rows(of, found));
    }

    /// Tells the model which rows had expired for the last query.
    fn note_times(&mut self, of: usize, begun: Timestamp) {
        let now = self.world.env.clock.now();
        self.models[of].set_times(begun, self.keeper.as_ref().map_or(now, Keeper::true_time).max(now));
    }

    fn judge_rows(&mut self, of: usize, found: Result<Vec<Row>, CallError>) -> Result<(), CallError> {
        let rows = self.succeeded(found)?;
        self.models[of].judge_rows(&rows);
        Ok(())
    }

    /// Queries may fail, but only with server errors.
    fn succeeded<T>(&mut self, found: Result<T, CallError>) -> Result<T, CallError> {
        self.queries += 1;
        found.inspect_err(|error| {
            self.failed_queries += 1;
            let kinds = [ErrorKind::Unavailable, ErrorKind::Timeout, ErrorKind::Internal];
            assert!(kinds.contains(&error.kind()), "{error}");
        })
    }

    /// Steps that only occur in long histories.
    async fn long_step(&mut self) {
        match self.below(8) {
            0..=3 => {
                self.push_large().await;
                self.flush(self.below(2) == 0).await;
            }
            4 => self.stay_away(HOUR * [1, 12, 60, 240][self.below(4) as usize]).await,
            5 => self.fill_catalog().await,
            _ => {
                let off = Span::from_secs([0, 0, -200, 200, 4000, -90_000][self.below(6) as usize]);
                if let Some(keeper) = &mut self.keeper {
                    keeper.set_clock_off(off);
                    keeper.crash(&self.world).await;
                }
            }
        }
    }

    /// Pushes a row that is too large for an embedded segment.
    async fn push_large(&mut self) {
        let line = large_line(self.below(3));
        let rows = self.any_rows().into_iter().take(1).map(|(stream, time, _)| (stream, time, line.clone()));
        let rows = rows.collect();
        self.push(self.any_tenant(), rows).await;
    }

    /// Writes more catalog objects for one day than may stay unfolded.
    async fn fill_catalog(&mut self) {
        self.calm_store();
        self.calm_disk();
        let of = self.any_tenant();
        for number in 0..70 {
            self.push(of, vec![(0, BASE.nanos(), format!("line {number}"))]).await;
            let request =
                FlushRequest { tenant: Some(tenant(of)), any_of: Vec::new(), wait_for_upload: true };
            let ingester = self.ingester();
            let flush = ingester.flush(context(&tenant(of)).call, request);
            drop(tokio::time::timeout(Duration::from_secs(10), flush).await);
        }
        drop(self.query(of).await);
    }

    async fn step(&mut self) {
        if self.keeper.is_some() && self.below(4) == 0 {
            return self.long_step().await;
        }
        match self.below(28) {
            0..=5 => self.push(self.any_tenant(), self.any_rows()).await,
            6 => self.flush(false).await,
            7 | 8 => self.flush(true).await,
            9 | 10 => self.crash().await,
            11 => self.change_store(),
            12 => self.calm_store(),
            13 => self.change_disk(),
            14 => self.calm_disk(),
            15 => self.world.clock.step(Span::from_secs(self.below(172_800) as i64 - 86_400)),
            16 => self.sleep(2400).await,
            17 => self.sleep(300).await,
            18 => self.sleep(5).await,
            19 => self.query_during_flush().await,
            20 if self.below(4) == 0 => self.restart().await,
            20 => self.crash().await,
            21 => self.harm_cache(),
            22 => self.delete().await,
            23 | 24 => drop(self.count(self.any_tenant()).await),
            _ => drop(self.query(self.any_tenant()).await),
        }
    }

    async fn sleep(&self, most_seconds: u64) {
        self.sleep_millis(most_seconds * 1000).await;
    }

    async fn sleep_millis(&self, most: u64) {
        self.world.env.sleep(Duration::from_millis(self.below(most))).await;
    }

    /// After the faults stop, all rows must reach the store in bounded time, and queries must succeed.
    async fn settle(&mut self) {
        self.calm_store();
        self.calm_disk();
        self.world.env.sleep(Duration::from_secs(1)).await;
        self.query_all().await;
        let call = || context(&tenant(0)).call;
        let request = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true };
        self.ingester().flush(call(), request).await.expect("all is uploaded");
        self.query_all().await;
        // The handover of uploaded segments has ended.
        self.world.env.sleep(Duration::from_secs(2400)).await;
        let metrics = &self.life.as_ref().expect("an ingester").host.metrics;
        let metrics = metrics.encode(larch_telemetry::Format::Prometheus);
        for name in ["loki_ingester_flush_queue_length ", "loki_ingester_memory_chunks "] {
            let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.parse::<f64>().ok());
            assert_eq!(value, Some(0.0), "{name}");
        }
        self.query_all().await;
        // Starting new readers is slow, so only some histories do it.
        if self.below(8) > 0 {
            self.crash().await;
            return self.query_all().await;
        }
        self.restart().await;
        self.query_all().await;
        self.query_all().await;
        self.restart().await;
        self.query_all().await;
    }

    /// Days later, the store must contain exactly the live objects.
    async fn sweep_all(&mut self) {
        let Some(keeper) = &mut self.keeper else { return };
        keeper.set_clock_off(Span::ZERO);
        // Segments are merged for the last time when no more rows can arrive, eight days after the last day. Their
        // objects are deleted a day later, and sweeps run every six hours.
        self.stay_away(HOUR * 24 * 2).await;
        self.keeper.iter().for_each(Keeper::stop_rival);
        self.stay_away(HOUR * 24 * 12).await;
        self.query_all().await;
        let mut found = 0;
        for of in 0..TENANTS.len() {
            found += self.readers.rows(&tenant(of)).await.expect("nothing is in the way").len() as u64;
        }
        let Some(keeper) = &self.keeper else { return };
        let census = keeper.count(&TENANTS.map(|id| id.parse().expect("a tenant"))).await;
        assert_eq!(census.orphans, 0, "objects that nobody can ask for stay");
        assert_eq!(census.rows, found, "deleted rows and duplicates are removed");
    }

    async fn query_all(&mut self) {
        for of in 0..TENANTS.len() {
            self.query(of).await.expect("nothing is in the way");
            self.count(of).await.expect("nothing is in the way");
        }
    }
}

/// Start of the simulated clock: 2026-01-01.
pub(crate) const BASE: Timestamp = Timestamp::from_secs(1_767_225_600);

fn request(number: u128, rows: &[Row]) -> AppendRequest {
    let mut streams: Vec<AppendStream> = Vec::new();
    for (index, (stream, time, line)) in rows.iter().enumerate() {
        let labels = STREAMS[*stream].0;
        let place = streams.iter().position(|stream| stream.labels == labels).unwrap_or_else(|| {
            let labels = labels.to_owned();
            streams.push(AppendStream {
                labels,
                entries: Vec::new(),
                policy: String::new(),
                write_shards: 0,
            });
            streams.len() - 1
        });
        streams[place].entries.push(AppendEntry {
            timestamp: Timestamp::from_nanos(*time),
            line: Bytes::copy_from_slice(line.as_bytes()),
            metadata: Vec::new(),
            index: index as u32,
            level: None,
        });
    }
    AppendRequest { stamp: PushStamp(number), levels: Vec::new(), streams, is_import: false }
}

/// Returns one of a few random lines that do not compress, so that it can be pushed again.
fn large_line(number: u64) -> String {
    let random = larch_runtime::Random::from_seed(number);
    let mut line = format!("line {number} ");
    while line.len() < 360_000 {
        let bits = random.next_u64();
        line.extend((0..9).map(|place| char::from(b' ' + ((bits >> (7 * place)) & 63) as u8)));
    }
    line
}

/// Runs a history and returns the number of queries and of failed ones.
async fn history(world: World, is_long: bool) -> (u64, u64) {
    let mut history = History::begin(world, is_long).await;
    for _ in 0..STEPS {
        history.step().await;
    }
    history.settle().await;
    history.sweep_all().await;
    (history.queries, history.failed_queries)
}

#[test]
fn every_answer_equals_the_model() {
    check_all(soak::seeds(10, 10_000), false);
}

/// A long history takes as much time as seven others.
#[test]
fn what_is_swept_and_folded_is_missed_by_nobody() {
    check_all(soak::seeds(1, 200), true);
}

#[expect(clippy::print_stdout, reason = "a replay prints its events")]
fn check_all(seeds: Seeds, is_long: bool) {
    if let Some(seed) = soak::replayed_seed() {
        let trace = Trace::default();
        let replay = || run_into(&trace, seed, |world| history(world, is_long));
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(replay));
        for line in trace.lines() {
            println!("{line}");
        }
        assert!(outcome.is_ok(), "the history of seed {seed} fails");
        return;
    }
    let queries = AtomicU64::new(0);
    let failed = AtomicU64::new(0);
    seeds.check_in_parallel(|seed| {
        let (asked, refused) = run(seed, |world| history(world, is_long)).0;
        queries.fetch_add(asked, Ordering::Relaxed);
        failed.fetch_add(refused, Ordering::Relaxed);
    });
    let queries = queries.into_inner();
    let failed = failed.into_inner();
    assert!(
        failed * 2 < queries,
        "{failed} of {queries} queries failed: the faults leave nothing to compare"
    );
}

/// Two runs with the same seed must behave identically.
#[test]
fn a_history_is_replayed_by_its_seed() {
    for seed in soak::seeds(1, 20) {
        let again = || run(seed, |world| history(world, seed % 5 == 1));
        let first = again();
        let second = again();
        assert_eq!(first.0, second.0, "seed {seed}");
        let first = first.1.lines();
        let second = second.1.lines();
        for (before, after) in first.iter().zip(&second) {
            assert_eq!(before, after, "seed {seed}");
        }
        assert!(first.len() > 50 && first.len() == second.len(), "seed {seed}: {} lines", first.len());
    }
}

/// After a hundred crashes during flushes and uploads, each row must be stored once, and all leftovers must
/// be swept.
async fn crashes(world: World) {
    let mut history = History::begin(world, true).await;
    let mut rows = 0;
    for round in 0..100_u64 {
        if round % 10 == 0 {
            for of in 0..TENANTS.len() {
                let noise = if round % 20 == 0 { large_line(round) } else { String::new() };
                history.push(of, vec![(0, BASE.nanos() + round as i64, format!("{round} {noise}"))]).await;
                rows += 1;
            }
        }
        history.flush_soon().await;
        history.sleep_millis(80).await;
        history.crash().await;
    }
    history.settle().await;
    let tenants = TENANTS.map(|id| id.parse().expect("a tenant"));
    let count = async |history: &History| match &history.keeper {
        Some(keeper) => keeper.count(&tenants).await,
        None => Census::default(),
    };
    let census = count(&history).await;
    // A flush writes rows of one tenant and day.
    assert!(census.rows == rows && census.segments as u64 <= rows, "{census:?}, and {rows} rows were pushed");
    history.sweep_all().await;
    let Census { rows, orphans, .. } = count(&history).await;
    assert_eq!((rows, orphans), (census.rows, 0));
}

#[test]
fn a_hundred_crashes_in_a_row_store_each_row_once() {
    for seed in soak::seeds(1, 20) {
        run(seed, crashes);
    }
}

/// Cuts the power after `calls` calls of a flush and its upload, and then queries. Returns whether the upload had ended.
async fn crash_during_upload(world: World, calls: u64, counts_first: bool) -> bool {
    let mut history = History::begin(world, false).await;
    let ingester = history.ingester();
    let fuse = history.world.fuse.clone();
    let rows: Vec<Row> =
        (0..2).map(|day| (0, BASE.nanos() + day * NANOS_PER_DAY, format!("line {day}"))).collect();
    ingester.append(context(&tenant(0)), request(1, &rows)).await.expect("nothing is in the way");
    history.models[0].acknowledge(rows);
    fuse.blow_after(calls);
    let request = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true };
    let upload = ingester.flush(context(&tenant(0)).call, request);
    drop(futures_util::future::select(upload, Box::pin(fuse.blown())).await);
    let has_ended = fuse.calls() <= calls;
    history.leave().await;
    fuse.reset();
    history.start().await;
    // Only the first query comes before the new ingester has finished the upload.
    if counts_first {
        history.count(0).await.expect("nothing is in the way");
    }
    history.query_all().await;
    history.sleep(10).await;
    history.query_all().await;
    has_ended
}

/// After a crash between an upload and its record in the log, the ingester and the store both have the rows. Queries must
/// return and count them once.
#[test]
fn a_crash_at_any_step_of_an_upload_duplicates_nothing_in_queries() {
    for counts_first in [false, true] {
        let last =
            (0..1000).find(|&calls| run(calls, |world| crash_during_upload(world, calls, counts_first)).0);
        assert!(last.is_some_and(|calls| calls > 10), "the upload takes {last:?} calls");
    }
}
