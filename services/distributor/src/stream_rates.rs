//! Measures the rate of each stream and derives its number of write shards.
//!
//! A stream that exceeds the tenant's `desired_rate` is split so that each shard stays below it. The first
//! push of a stream is never split, because its rate is unknown.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use larch_limits::ShardStreamsSettings;
use larch_runtime::Clock;
use larch_telemetry::{Counter, DURATION_BUCKETS, Family, Histogram, Registry, Spec};
use larch_types::{Monotonic, StreamId, TenantId};
use parking_lot::Mutex;

/// Rates of the streams that this distributor receives. Clones share their state.
#[derive(Clone)]
pub(crate) struct StreamRates {
    /// Interval over which rates are measured.
    interval: Duration,
    /// Without tenants, there is nobody to leave room for.
    has_tenants: bool,
    known: Arc<Mutex<TrackedStreams>>,
    clock: Arc<dyn Clock>,
    expired: Counter,
    spread: Counter,
    shards: Histogram,
    rates: Histogram,
    refresh_seconds: Family<Histogram, 2>,
}

#[derive(Debug, Default)]
struct TrackedStreams {
    streams: HashMap<(TenantId, StreamId), StreamActivity>,
    /// Number of streams by tenant.
    counts: HashMap<TenantId, usize>,
    /// Time of the last refresh.
    refreshed_at: Option<Monotonic>,
}

#[derive(Debug, Clone, Copy)]
struct StreamActivity {
    /// Start of the current interval.
    since: Monotonic,
    bytes: u64,
    pushes: u32,
    last: Monotonic,
    /// Bytes and pushes per second; `None` during the first interval.
    rate: Option<Rate>,
    shards: u32,
}

#[derive(Debug, Clone, Copy)]
struct Rate {
    bytes: f64,
    pushes: f64,
}

/// One stream of a push.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PushedPart {
    pub(crate) stream: StreamId,
    pub(crate) bytes: u64,
    pub(crate) rows: usize,
}

/// Weight of the latest interval in the moving average, as in Loki.
const WEIGHT: f64 = 0.4;
const FORGET_AFTER: Duration = Duration::from_mins(10);
/// Maximum number of tracked streams, about 150 bytes each. A tenant gets at most as many as remain free. Others
/// are not split.
const MAX_STREAMS: usize = 500_000;
const REFRESH_EVERY: Duration = Duration::from_mins(1);
/// Maximum number of shards; enough for a ring with hundreds of ingesters.
const MAX_SHARDS: f64 = 1024.0;

impl StreamRates {
    pub(crate) fn new(
        interval: Duration,
        has_tenants: bool,
        clock: Arc<dyn Clock>,
        metrics: &Registry,
    ) -> Self {
        let known = Arc::new(Mutex::new(TrackedStreams::default()));
        show(&known, metrics);
        // Rates are measured locally, so this counter stays 0.
        metrics.counter(FAILURES).with(["ring"]);
        Self {
            interval,
            has_tenants,
            clock,
            shards: metrics.histogram(SHARDS, &SHARD_BUCKETS).with([]),
            rates: metrics.histogram(RATES, &RATE_BUCKETS).with([]),
            refresh_seconds: metrics.histogram(REFRESH_SECONDS, &DURATION_BUCKETS),
            known,
            expired: metrics.counter(EXPIRED).with([]),
            spread: metrics.counter(SPREAD).with([]),
        }
    }

    /// Returns the number of write shards for a stream of a push.
    pub(crate) fn shards(
        &self,
        tenant: &TenantId,
        settings: &ShardStreamsSettings,
        part: PushedPart,
        now: Monotonic,
    ) -> u32 {
        if !settings.enabled {
            return 1;
        }
        let mut known = self.known.lock();
        if known.refreshed_at.is_none_or(|refreshed_at| now.since(refreshed_at) >= REFRESH_EVERY) {
            drop(known);
            self.refresh(now);
            known = self.known.lock();
        }
        let key = (tenant.clone(), part.stream);
        if !known.streams.contains_key(&key) {
            let own = known.counts.get(tenant).copied().unwrap_or(0);
            let reserved = if self.has_tenants { own } else { 0 };
            if known.streams.len() + reserved >= MAX_STREAMS {
                return 1;
            }
            known.counts.insert(tenant.clone(), own + 1);
        }
        let new = StreamActivity { since: now, bytes: 0, pushes: 0, last: now, rate: None, shards: 1 };
        let seen = known.streams.entry(key).or_insert(new);
        let shards = seen.push(part, settings.desired_rate.as_u64(), self.interval, now);
        if shards > 1 {
            self.spread.inc();
        }
        shards
    }

    /// Returns the number of write shards of the stream's last push.
    pub(crate) fn current_shards(&self, tenant: &TenantId, stream: StreamId) -> u32 {
        self.known.lock().streams.get(&(tenant.clone(), stream)).map_or(1, |seen| seen.shards)
    }

    /// Removes inactive streams and exports the rates of the others.
    fn refresh(&self, now: Monotonic) {
        let started = self.clock.monotonic();
        let mut known = self.known.lock();
        known.refreshed_at = Some(now);
        let before = known.streams.len();
        let TrackedStreams { streams, counts, .. } = &mut *known;
        for ((tenant, _), _) in streams.extract_if(|_, seen| now.since(seen.last) >= FORGET_AFTER) {
            counts.entry(tenant).and_modify(|count| *count -= 1);
        }
        counts.retain(|_, count| *count > 0);
        self.expired.add((before - known.streams.len()) as u64);
        let fast = |seen: &StreamActivity| seen.rate.map(|rate| (rate.bytes, seen.shards));
        let rates: Vec<(f64, u32)> = known.streams.values().filter_map(fast).collect();
        // Release the lock before updating metrics.
        drop(known);
        for (bytes, shards) in rates {
            self.rates.observe(bytes);
            self.shards.observe(f64::from(shards));
        }
        let took = self.clock.monotonic().since(started);
        self.refresh_seconds.with(["look over rates", "200"]).observe_duration(took);
    }
}

impl StreamActivity {
    /// Records a push and returns its number of shards: at least one and at most one per row.
    fn push(&mut self, part: PushedPart, desired: u64, interval: Duration, now: Monotonic) -> u32 {
        let passed = now.since(self.since);
        if passed >= interval {
            let seconds = passed.as_secs_f64();
            let last = Rate { bytes: self.bytes as f64 / seconds, pushes: f64::from(self.pushes) / seconds };
            let mix = |last: f64, before: f64| WEIGHT * last + (1.0 - WEIGHT) * before;
            self.rate = Some(match self.rate {
                None => last,
                Some(before) => {
                    Rate { bytes: mix(last.bytes, before.bytes), pushes: mix(last.pushes, before.pushes) }
                }
            });
            self.since = now;
            self.bytes = 0;
            self.pushes = 0;
        }
        self.shards = match self.rate {
            None => 1,
            Some(rate) => {
                let expected = rate.bytes + part.bytes as f64 * rate.pushes.min(1.0);
                let most = (part.rows as f64).clamp(1.0, MAX_SHARDS);
                (expected / desired.max(1) as f64).ceil().clamp(1.0, most) as u32
            }
        };
        self.bytes += part.bytes;
        self.pushes += 1;
        self.last = now;
        self.shards
    }
}

fn show(known: &Arc<Mutex<TrackedStreams>>, metrics: &Registry) {
    type Number = fn(&TrackedStreams) -> f64;
    let numbers: [(Spec<0>, Number); 4] = [
        (STREAMS, |known| known.streams.len() as f64),
        (MOST_SHARDS, |known| {
            f64::from(known.streams.values().map(|seen| seen.shards).max().unwrap_or_default())
        }),
        (FASTEST, |known| {
            let rates = known.streams.values().filter_map(|seen| seen.rate);
            rates.map(|rate| rate.bytes).fold(0.0, f64::max)
        }),
        (FASTEST_SHARD, |known| {
            let of_shard = |seen: &StreamActivity| seen.rate.map(|rate| rate.bytes / f64::from(seen.shards));
            known.streams.values().filter_map(of_shard).fold(0.0, f64::max)
        }),
    ];
    for (spec, number) in numbers {
        let known = Arc::downgrade(known);
        metrics.gauge_fn(spec, move || match known.upgrade() {
            Some(known) => vec![([], number(&known.lock()))],
            None => Vec::new(),
        });
    }
}

const SPREAD: Spec<0> = Spec {
    name: "loki_stream_sharding_count",
    help: "Streams in pushes that were split into write shards.",
    labels: [],
};
const EXPIRED: Spec<0> = Spec {
    name: "loki_rate_store_expired_streams_total",
    help: "Inactive streams whose rate is no longer tracked.",
    labels: [],
};
const STREAMS: Spec<0> =
    Spec { name: "loki_rate_store_streams", help: "Streams with a known rate.", labels: [] };
const MOST_SHARDS: Spec<0> = Spec {
    name: "loki_rate_store_max_stream_shards",
    help: "Maximum number of write shards of a stream.",
    labels: [],
};
const FASTEST: Spec<0> = Spec {
    name: "loki_rate_store_max_stream_rate_bytes",
    help: "Rate of the fastest stream in bytes per second.",
    labels: [],
};
const FASTEST_SHARD: Spec<0> = Spec {
    name: "loki_rate_store_max_unique_stream_rate_bytes",
    help: "Rate of the fastest write shard in bytes per second.",
    labels: [],
};
const SHARDS: Spec<0> = Spec {
    name: "loki_rate_store_stream_shards",
    help: "Number of write shards per stream, recorded once a minute.",
    labels: [],
};
const SHARD_BUCKETS: [f64; 9] = [0.0, 1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0];
const RATES: Spec<0> = Spec {
    name: "loki_rate_store_stream_rate_bytes",
    help: "Rate per stream in bytes per second, recorded once a minute.",
    labels: [],
};
/// Buckets from 20 kB/s to 164 MB/s, doubling.
const RATE_BUCKETS: [f64; 14] = [
    20e3, 40e3, 80e3, 160e3, 320e3, 640e3, 1.28e6, 2.56e6, 5.12e6, 10.24e6, 20.48e6, 40.96e6, 81.92e6,
    163.84e6,
];
const REFRESH_SECONDS: Spec<2> = Spec {
    name: "loki_rate_store_refresh_duration_seconds",
    help: "Duration of updating the rates of all streams.",
    labels: ["operation", "status_code"],
};
const FAILURES: Spec<1> = Spec {
    name: "loki_rate_store_refresh_failures_total",
    help: "Failed rate updates; always 0, because each distributor measures rates itself.",
    labels: ["source"],
};

#[cfg(test)]
mod tests {
    use larch_runtime::Env;
    use larch_types::ByteSize;

    use super::*;

    fn at(millis: u64) -> Monotonic {
        Monotonic::from_start(Duration::from_millis(millis))
    }

    fn clock() -> Arc<dyn Clock> {
        Env::system().clock
    }

    fn settings(desired: u64) -> ShardStreamsSettings {
        ShardStreamsSettings { desired_rate: ByteSize::bytes(desired), ..ShardStreamsSettings::default() }
    }

    /// Checks pushes of one stream, given as (milliseconds, bytes, rows, shards).
    #[track_caller]
    fn check(settings: &ShardStreamsSettings, pushes: &[(u64, u64, usize, u32)]) {
        let rates = StreamRates::new(Duration::from_secs(1), true, clock(), &Registry::default());
        let tenant: TenantId = "t".parse().unwrap();
        for (millis, bytes, rows, want) in pushes {
            let part = PushedPart { stream: StreamId::from_u128(1), bytes: *bytes, rows: *rows };
            assert_eq!(rates.shards(&tenant, settings, part, at(*millis)), *want, "at {millis} ms");
        }
    }

    #[test]
    fn fast_streams_are_spread() {
        check(
            &settings(100),
            &[
                // The rate is unknown during the first second.
                (0, 1000, 50, 1),
                (500, 1000, 50, 1),
                // 2000 bytes per second, plus another push of 1000.
                (1000, 1000, 50, 30),
                (1000, 1000, 5, 5),
                (1000, 0, 0, 1),
            ],
        );
        // Slow streams are not split, even if a single push is large.
        check(&settings(100), &[(0, 90, 9, 1), (100_000, 90, 9, 1), (200_000, 90, 9, 1)]);
        // Rates decay over time.
        check(&settings(100), &[(0, 1000, 50, 1), (1000, 0, 50, 10), (2000, 0, 50, 6), (3000, 0, 50, 4)]);
        let off = ShardStreamsSettings { enabled: false, ..settings(1) };
        check(&off, &[(0, 1000, 50, 1), (1000, 1000, 50, 1)]);
    }

    #[test]
    fn tracks_and_forgets_streams() {
        let metrics = Registry::default();
        let rates = StreamRates::new(Duration::from_secs(1), true, clock(), &metrics);
        let one: TenantId = "t".parse().unwrap();
        let other: TenantId = "u".parse().unwrap();
        let part = |stream| PushedPart { stream: StreamId::from_u128(stream), bytes: 1000, rows: 99 };
        let settings = settings(100);
        let shards = |tenant, millis, stream| rates.shards(tenant, &settings, part(stream), at(millis));
        assert_eq!(shards(&one, 0, 1), 1);
        assert_eq!(shards(&one, 0, 1), 1);
        assert_eq!(shards(&one, 1000, 1), 30);
        assert_eq!(shards(&one, 1000, 2), 1);
        assert_eq!(shards(&other, 1000, 1), 1);
        let text = || metrics.encode(larch_telemetry::Format::Prometheus);
        assert!(text().contains("loki_rate_store_streams 3"));
        assert!(text().contains("loki_rate_store_max_stream_shards 30"));
        assert!(text().contains("loki_rate_store_max_stream_rate_bytes 2000"));
        assert!(text().contains("loki_rate_store_max_unique_stream_rate_bytes 66.66"), "{}", text());
        assert_eq!(shards(&one, 61_000, 2), 1);
        assert!(text().contains("loki_rate_store_stream_rate_bytes_sum 2000"), "of the one that has a rate");
        assert!(text().contains("loki_rate_store_stream_shards_sum 30"));
        assert_eq!(shards(&one, 661_000, 3), 1);
        assert!(text().contains("loki_rate_store_expired_streams_total 3"));
        assert!(text().contains("loki_stream_sharding_count 1"));
    }

    #[test]
    fn a_tenant_leaves_room_for_the_streams_of_others() {
        let rates = StreamRates::new(Duration::from_secs(1), true, clock(), &Registry::default());
        let hostile = "t".parse().unwrap();
        let other = "u".parse().unwrap();
        let settings = settings(100);
        let part = |id: usize| PushedPart { stream: StreamId::from_u128(id as u128), bytes: 1000, rows: 5 };
        for id in 0..MAX_STREAMS {
            rates.shards(&hostile, &settings, part(id), at(0));
        }
        rates.shards(&other, &settings, part(0), at(0));
        assert_eq!(rates.shards(&other, &settings, part(0), at(1000)), 5);
    }
}
