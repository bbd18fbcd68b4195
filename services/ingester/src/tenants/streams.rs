//! Active streams of a tenant: their number and their rate limits.

use std::collections::HashMap;
use std::time::Duration;

use larch_limits::{LimitsSettings, StreamRate, TokenBucket};
use larch_types::{Monotonic, StreamId};
use parking_lot::Mutex;

/// How long a stream stays active after its last push. It is the same in Loki.
const ACTIVE_FOR: Duration = Duration::from_mins(30);

/// How often a tenant at its limit is searched for idle streams. A push may have a hundred thousand streams too many,
/// and a search for each of them would be quadratic.
const SEARCH_EVERY: Duration = Duration::from_secs(1);

/// Label text that each allowed stream adds to the limit of its group. Real streams have a tenth of it, but the limits
/// on labels allow 45 KB.
const LABEL_BYTES_PER_STREAM: u64 = 4 << 10;

/// A group with a low limit on streams may still have some with very long labels.
const MIN_LABEL_BYTES: u64 = 16 << 20;

#[derive(Debug, Default)]
pub(crate) struct Streams(Mutex<StreamTable>);

#[derive(Debug, Default)]
struct StreamTable {
    streams: HashMap<StreamId, ActiveStream>,
    /// By [`StreamLimits::group`].
    counts: HashMap<Box<str>, GroupCounts>,
    label_bytes: u64,
    created: u64,
    removed: u64,
    /// When idle streams were searched last.
    searched: Option<Monotonic>,
    /// The smallest recent number of primaries, and when a push had it last.
    primaries: Option<(u32, Monotonic)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct GroupCounts {
    streams: usize,
    label_bytes: u64,
}

#[derive(Debug)]
struct ActiveStream {
    last_push: Monotonic,
    group: Box<str>,
    label_bytes: u32,
    /// Limits line bytes per second.
    bucket: TokenBucket,
}

/// The rows of one stream in a push.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StreamPush {
    pub(crate) id: StreamId,
    pub(crate) label_bytes: usize,
    /// Number of shards that the distributor spreads the stream over. The rate limit applies to each shard.
    pub(crate) shards: u32,
    /// Bytes of the lines.
    pub(crate) bytes: u64,
}

/// Limits on the streams of a tenant on this node.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct StreamLimits<'l> {
    /// The streams are counted together with others of the same group. A policy with its own limit on streams is a group
    /// of its own; all others are in the group "".
    pub(crate) group: &'l str,
    /// Active streams of the group; 0 means no limit.
    pub(crate) max_streams: usize,
    /// Bytes a second; 0 means no limit.
    pub(crate) rate: u64,
    pub(crate) burst: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StreamRefusal {
    StreamLimit,
    LabelBytes {
        limit: u64,
    },
    RateLimit,
    /// The rate limit never allows this many bytes at once.
    AboveBurst,
}

/// Numbers for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct StreamCounts {
    pub(crate) active: usize,
    pub(crate) label_bytes: u64,
    /// Since the start of the process, as is `removed`.
    pub(crate) created: u64,
    pub(crate) removed: u64,
}

impl<'l> StreamLimits<'l> {
    /// A policy's own limits take the place of the tenant's where they are set.
    ///
    /// The node gets its share of the global limit as if streams were spread evenly: with a limit of 100 and 3
    /// primaries it is 34.
    pub(crate) fn new(limits: &LimitsSettings, policy: &'l str, primaries: u32) -> StreamLimits<'l> {
        let own = limits.policy_override_limits.get(policy);
        let own_count =
            own.is_some_and(|own| own.max_streams_per_user > 0 || own.max_global_streams_per_user > 0);
        let (local, global) = match own {
            Some(own) if own_count => (own.max_streams_per_user, own.max_global_streams_per_user),
            _ => (limits.max_streams_per_user, limits.max_global_streams_per_user),
        };
        let local = local as usize;
        let global = global as usize;
        let share = global.div_ceil(primaries.max(1) as usize);
        let max_streams = match (local, share) {
            (0, share) => share,
            (local, 0) => local,
            (local, share) => local.min(share),
        };
        let StreamRate { rate, burst } = limits.stream_rate(policy);
        StreamLimits { group: if own_count { policy } else { "" }, max_streams, rate, burst }
    }

    /// An import sends days of a stream in seconds, so only the distributor limits its rate.
    pub(crate) fn of_import(limits: &LimitsSettings) -> StreamLimits<'l> {
        StreamLimits { group: "", max_streams: limits.import_max_streams as usize, rate: 0, burst: 0 }
    }
}

impl Streams {
    /// Returns the number of primaries that share the tenant's limit. It rises late, because streams that have moved to
    /// a new primary stay active here for a while.
    pub(crate) fn count_primaries(&self, of_push: u32, now: Monotonic) -> u32 {
        let mut table = self.0.lock();
        match table.primaries {
            Some((count, at)) if count < of_push && now.since(at) < ACTIVE_FOR => count,
            _ => table.primaries.insert((of_push, now)).0,
        }
    }

    /// Checks the limits and takes the bytes of the push from the rate limit.
    pub(crate) fn admit(
        &self,
        push: StreamPush,
        limits: StreamLimits<'_>,
        now: Monotonic,
    ) -> Result<(), StreamRefusal> {
        let mut table = self.0.lock();
        if table.check_room(limits).is_err() && !table.streams.contains_key(&push.id) {
            if table.searched.is_none_or(|searched| now.since(searched) >= SEARCH_EVERY) {
                table.forget_idle(now);
            }
            table.check_room(limits)?;
        }
        let shards = push.shards.max(1);
        let rate = limits.rate as f64 * f64::from(shards);
        let burst = limits.burst.saturating_mul(u64::from(shards));
        let new = || TokenBucket::new(rate, burst, now);
        let stream = table.find_or_create(push.id, push.label_bytes, limits.group, now, new);
        stream.last_push = now;
        stream.bucket.set(now, rate, burst);
        let is_free = limits.rate == 0;
        if is_free || stream.bucket.allow(now, push.bytes) {
            return Ok(());
        }
        Err(if burst > 0 && push.bytes > burst {
            StreamRefusal::AboveBurst
        } else {
            StreamRefusal::RateLimit
        })
    }

    /// Gives the bytes of a push back to the rate limit. For pushes that were refused after [`Streams::admit`].
    pub(crate) fn refund(&self, id: StreamId, bytes: u64, now: Monotonic) {
        if let Some(stream) = self.0.lock().streams.get_mut(&id) {
            stream.bucket.give_back(now, bytes);
        }
    }

    pub(crate) fn is_active(&self, id: StreamId) -> bool {
        self.0.lock().streams.contains_key(&id)
    }

    /// Counts a stream whose rows were replayed from the log.
    pub(crate) fn restore(&self, id: StreamId, label_bytes: usize, limits: StreamLimits<'_>, now: Monotonic) {
        let bucket = || TokenBucket::new(limits.rate as f64, limits.burst, now);
        self.0.lock().find_or_create(id, label_bytes, limits.group, now, bucket);
    }

    pub(crate) fn forget_idle(&self, now: Monotonic) {
        self.0.lock().forget_idle(now);
    }

    pub(crate) fn counts(&self) -> StreamCounts {
        let table = self.0.lock();
        let StreamTable { streams, label_bytes, created, removed, .. } = &*table;
        StreamCounts {
            active: streams.len(),
            label_bytes: *label_bytes,
            created: *created,
            removed: *removed,
        }
    }
}

impl StreamTable {
    /// Checks whether the group may get another stream.
    fn check_room(&self, limits: StreamLimits<'_>) -> Result<(), StreamRefusal> {
        if limits.max_streams == 0 {
            return Ok(());
        }
        let counted = self.counts.get(limits.group).copied().unwrap_or_default();
        if counted.streams >= limits.max_streams {
            return Err(StreamRefusal::StreamLimit);
        }
        let limit = (limits.max_streams as u64 * LABEL_BYTES_PER_STREAM).max(MIN_LABEL_BYTES);
        if counted.label_bytes >= limit {
            return Err(StreamRefusal::LabelBytes { limit });
        }
        Ok(())
    }

    fn find_or_create(
        &mut self,
        id: StreamId,
        label_bytes: usize,
        group: &str,
        now: Monotonic,
        bucket: impl FnOnce() -> TokenBucket,
    ) -> &mut ActiveStream {
        let Self { streams, counts, label_bytes: all_bytes, created, .. } = self;
        let stream = streams.entry(id).or_insert_with(|| {
            *created += 1;
            *all_bytes += label_bytes as u64;
            // Label text is far below 2^32 bytes.
            let label_bytes = label_bytes as u32;
            join_group(counts, group, label_bytes);
            ActiveStream { last_push: now, group: group.into(), label_bytes, bucket: bucket() }
        });
        if *stream.group != *group {
            // The tenant's limits have changed.
            leave_group(counts, &stream.group, stream.label_bytes);
            join_group(counts, group, stream.label_bytes);
            stream.group = group.into();
        }
        stream
    }

    fn forget_idle(&mut self, now: Monotonic) {
        let Self { streams, counts, label_bytes, removed, .. } = self;
        streams.retain(|_, stream| {
            let active = now.since(stream.last_push) < ACTIVE_FOR;
            if !active {
                *removed += 1;
                *label_bytes -= u64::from(stream.label_bytes);
                leave_group(counts, &stream.group, stream.label_bytes);
            }
            active
        });
        self.searched = Some(now);
    }
}

fn join_group(counts: &mut HashMap<Box<str>, GroupCounts>, group: &str, label_bytes: u32) {
    let counted = counts.entry(group.into()).or_default();
    counted.streams += 1;
    counted.label_bytes += u64::from(label_bytes);
}

fn leave_group(counts: &mut HashMap<Box<str>, GroupCounts>, group: &str, label_bytes: u32) {
    if let Some(counted) = counts.get_mut(group) {
        counted.streams -= 1;
        counted.label_bytes -= u64::from(label_bytes);
        if counted.streams == 0 {
            counts.remove(group);
        }
    }
}

#[cfg(test)]
mod tests {
    use larch_limits::PolicyLimits;
    use larch_types::ByteSize;

    use super::*;

    const LIMITS: StreamLimits<'static> = StreamLimits { group: "", max_streams: 2, rate: 10, burst: 100 };

    fn at(seconds: u64) -> Monotonic {
        Monotonic::from_start(Duration::from_secs(seconds))
    }

    fn push(number: u128, bytes: u64) -> StreamPush {
        StreamPush { id: StreamId::from_u128(number), label_bytes: 10, shards: 0, bytes }
    }

    #[test]
    fn streams_are_counted_while_they_are_active() {
        let streams = Streams::default();
        assert_eq!(streams.admit(push(1, 1), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(2, 1), LIMITS, at(1000)), Ok(()));
        assert_eq!(streams.admit(push(3, 1), LIMITS, at(1000)), Err(StreamRefusal::StreamLimit));
        assert_eq!(streams.admit(push(1, 1), LIMITS, at(1001)), Ok(()), "an active stream may grow");
        assert_eq!(streams.admit(push(3, 1), LIMITS, at(2800)), Ok(()), "the second is idle by now");
        assert_eq!(streams.counts().active, 2);
        let unlimited = StreamLimits { max_streams: 0, ..LIMITS };
        assert_eq!(streams.admit(push(4, 1), unlimited, at(2800)), Ok(()));
        assert_eq!(
            streams.counts(),
            StreamCounts { active: 3, label_bytes: 30, created: 4, removed: 1 },
            "idle streams are removed and counted"
        );
    }

    #[test]
    fn a_tenant_at_its_limit_is_searched_once_a_second() {
        let at = |millis| Monotonic::from_start(Duration::from_millis(millis));
        let streams = Streams::default();
        assert_eq!(streams.admit(push(1, 1), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(2, 1), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(3, 1), LIMITS, at(1_799_500)), Err(StreamRefusal::StreamLimit));
        assert_eq!(streams.admit(push(3, 1), LIMITS, at(1_800_499)), Err(StreamRefusal::StreamLimit));
        assert_eq!(streams.admit(push(3, 1), LIMITS, at(1_800_500)), Ok(()));
        assert_eq!(streams.counts().active, 1);
    }

    #[test]
    fn the_labels_of_active_streams_have_a_limit() {
        let streams = Streams::default();
        let limits = StreamLimits { max_streams: 100, ..LIMITS };
        let large = |number| StreamPush { label_bytes: 8 << 20, ..push(number, 1) };
        assert_eq!(streams.admit(large(1), limits, at(0)), Ok(()));
        assert_eq!(streams.admit(large(2), limits, at(0)), Ok(()));
        let refusal = StreamRefusal::LabelBytes { limit: MIN_LABEL_BYTES };
        assert_eq!(streams.admit(large(3), limits, at(0)), Err(refusal));
        assert_eq!(streams.admit(large(1), limits, at(1000)), Ok(()), "an active stream may grow");
        assert_eq!(streams.admit(large(4), StreamLimits { group: "gold", ..limits }, at(1000)), Ok(()));
        assert_eq!(streams.admit(large(3), limits, at(1800)), Ok(()), "the second is idle by now");
        assert_eq!(streams.admit(large(5), StreamLimits { max_streams: 5000, ..limits }, at(1800)), Ok(()));
    }

    #[test]
    fn each_stream_has_its_own_rate() {
        let streams = Streams::default();
        assert_eq!(streams.admit(push(1, 100), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(1, 1), LIMITS, at(0)), Err(StreamRefusal::RateLimit));
        assert_eq!(streams.admit(push(2, 100), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(1, 20), LIMITS, at(2)), Ok(()));
        assert_eq!(streams.admit(push(2, 101), LIMITS, at(100)), Err(StreamRefusal::AboveBurst));
        let unlimited = StreamLimits { rate: 0, ..LIMITS };
        assert_eq!(streams.admit(push(2, 101), unlimited, at(100)), Ok(()));
    }

    #[test]
    fn refunded_bytes_may_be_used_again() {
        let streams = Streams::default();
        let id = StreamId::from_u128(1);
        streams.refund(id, 100, at(0));
        assert_eq!(streams.admit(push(1, 100), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(1, 60), LIMITS, at(0)), Err(StreamRefusal::RateLimit));
        streams.refund(id, 60, at(0));
        assert_eq!(streams.admit(push(1, 60), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(1, 1), LIMITS, at(0)), Err(StreamRefusal::RateLimit));
    }

    #[test]
    fn the_rate_limit_applies_to_each_shard() {
        let streams = Streams::default();
        let sharded = |shards, bytes| StreamPush { shards, ..push(1, bytes) };
        assert_eq!(streams.admit(sharded(3, 300), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(sharded(3, 31), LIMITS, at(1)), Err(StreamRefusal::RateLimit));
        assert_eq!(streams.admit(sharded(3, 30), LIMITS, at(1)), Ok(()));
        assert_eq!(
            streams.admit(sharded(1, 11), LIMITS, at(2)),
            Ok(()),
            "the bucket was filled while the stream had shards"
        );
        assert_eq!(streams.counts().active, 1, "shards are not streams");
    }

    #[test]
    fn a_policy_may_have_its_own_limit_on_streams() {
        let streams = Streams::default();
        let gold = StreamLimits { group: "gold", max_streams: 1, ..LIMITS };
        assert_eq!(streams.admit(push(1, 1), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(2, 1), gold, at(0)), Ok(()));
        assert_eq!(streams.admit(push(3, 1), gold, at(0)), Err(StreamRefusal::StreamLimit));
        assert_eq!(streams.admit(push(3, 1), LIMITS, at(0)), Ok(()));
        assert_eq!(streams.admit(push(4, 1), LIMITS, at(0)), Err(StreamRefusal::StreamLimit));
        // The policy lost its own limit.
        assert_eq!(streams.admit(push(2, 1), LIMITS, at(1)), Ok(()));
        assert_eq!(streams.admit(push(4, 1), gold, at(1)), Ok(()));
        streams.forget_idle(at(5000));
        assert_eq!(streams.admit(push(5, 1), gold, at(5000)), Ok(()));
        assert_eq!(streams.counts().active, 1);
    }

    #[test]
    fn a_node_has_its_share_of_the_global_limit() {
        let mut limits = LimitsSettings { max_streams_per_user: 0, ..LimitsSettings::default() };
        limits.max_global_streams_per_user = 100;
        let max_streams =
            |limits: &LimitsSettings, primaries| StreamLimits::new(limits, "", primaries).max_streams;
        assert_eq!(max_streams(&limits, 1), 100);
        assert_eq!(max_streams(&limits, 3), 34);
        limits.max_streams_per_user = 30;
        assert_eq!(max_streams(&limits, 3), 30);
        limits.max_global_streams_per_user = 0;
        assert_eq!(max_streams(&limits, 3), 30);
    }

    #[test]
    fn the_share_shrinks_only_after_moved_streams_are_idle() {
        let streams = Streams::default();
        for (minute, of_push, want) in [(0, 1, 1), (29, 3, 1), (30, 3, 3), (31, 2, 2)] {
            assert_eq!(
                streams.count_primaries(of_push, Monotonic::from_start(Duration::from_mins(minute))),
                want
            );
        }
    }

    #[test]
    fn a_policy_overrides_only_the_limits_that_it_sets() {
        let own = |rate: u64, streams: u32| PolicyLimits {
            per_stream_rate_limit: ByteSize::bytes(rate),
            max_global_streams_per_user: streams,
            ..PolicyLimits::default()
        };
        let limits = LimitsSettings {
            policy_override_limits: [("fast".to_owned(), own(7, 0)), ("wide".to_owned(), own(0, 9))].into(),
            ..LimitsSettings::default()
        };
        let of = |policy| StreamLimits::new(&limits, policy, 1);
        let tenants = of("");
        assert_eq!((tenants.group, tenants.max_streams, tenants.rate), ("", 5000, 3 << 20));
        assert_eq!(of("unknown"), tenants);
        assert_eq!(of("fast"), StreamLimits { rate: 7, ..tenants });
        assert_eq!(of("wide"), StreamLimits { group: "wide", max_streams: 9, ..tenants });
    }
}
