//! Rate limits for tenants.

use std::collections::HashMap;
use std::fmt;
use std::time::Duration;

use larch_limits::{LimitsSettings, RateStrategy, TokenBucket};
use larch_membership::{Members, ServiceKind};
use larch_types::{Monotonic, TenantId};
use parking_lot::Mutex;

use crate::import::ImportRefusal;
use crate::oversize::{self, Oversize};

/// One token bucket per tenant, and one per policy with its own rate.
#[derive(Debug)]
pub(crate) struct RateLimiter {
    /// The known members. Distributors share a global rate.
    members: Members,
    buckets: Mutex<HashMap<BucketKey, Bucket>>,
    import_buckets: Mutex<HashMap<BucketKey, Bucket>>,
}

type BucketKey = (TenantId, Option<Box<str>>);

#[derive(Debug)]
struct Bucket {
    rate: f64,
    burst: u64,
    tokens: TokenBucket,
}

/// Bytes that a push takes from one bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Demand {
    /// Policy with its own rate.
    pub(crate) policy: Option<Box<str>>,
    pub(crate) lines: u64,
    pub(crate) bytes: u64,
    /// Whether a full bucket admits more than its burst.
    pub(crate) may_overdraw: bool,
}

/// The push exceeds a rate limit.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) struct RateExceeded {
    tenant: TenantId,
    /// Exceeded limits; never empty.
    exceeded: Vec<(Demand, u64)>,
    /// Time until the push fits, or `None` if it never will.
    pub(crate) wait: Option<Duration>,
    /// Whether only a smaller push can pass. A rate of 0 refuses pushes of any size.
    is_above_burst: bool,
}

/// Maximum number of buckets. Beyond it, full buckets are removed, because a new bucket is full anyway.
const MAX_BUCKETS: usize = 100_000;

const BYTES_PER_MB: f64 = 1_048_576.0;

impl RateLimiter {
    pub(crate) fn new(members: Members) -> Self {
        Self { members, buckets: Mutex::default(), import_buckets: Mutex::default() }
    }

    /// Returns the number of distributors, at least one.
    fn distributors(&self) -> usize {
        self.members.view().alive(ServiceKind::Distributor).count().max(1)
    }

    /// Checks that no demand would overdraw its bucket too far.
    pub(crate) fn check_size(&self, limits: &LimitsSettings, demands: &[Demand]) -> Result<(), Oversize> {
        for demand in demands {
            let (rate, burst) = self.rate_of(limits, demand.policy.as_deref());
            oversize::check_push(demand.bytes, rate, burst)?;
        }
        Ok(())
    }

    /// Takes all demands from their buckets, or none of them.
    pub(crate) fn admit(
        &self,
        now: Monotonic,
        tenant: &TenantId,
        limits: &LimitsSettings,
        demands: &[Demand],
    ) -> Result<(), RateExceeded> {
        let mut buckets = self.buckets.lock();
        let mut exceeded = Vec::new();
        let mut longest = Some(Duration::ZERO);
        let mut is_above_burst = false;
        for demand in demands {
            let (rate, burst) = self.rate_of(limits, demand.policy.as_deref());
            let bucket = bucket(&mut buckets, (tenant.clone(), demand.policy.clone()), rate, burst, now);
            let due = if demand.may_overdraw && rate > 0.0 { demand.bytes.min(burst) } else { demand.bytes };
            if bucket.tokens.allow(now, due) {
                bucket.tokens.overdraw(demand.bytes - due);
            } else {
                let wait = bucket.tokens.wait(now, due);
                longest = longest.zip(wait).map(|(one, other)| one.max(other));
                is_above_burst |= burst > 0 && demand.bytes > burst;
                exceeded.push((demand.clone(), rate as u64));
            }
        }
        if exceeded.is_empty() {
            return Ok(());
        }
        for demand in demands {
            let key = (tenant.clone(), demand.policy.clone());
            let granted = !exceeded.iter().any(|(refused, _)| refused == demand);
            if let Some(bucket) = buckets.get_mut(&key).filter(|_| granted) {
                bucket.tokens.give_back(now, demand.bytes);
            }
        }
        Err(RateExceeded { tenant: tenant.clone(), exceeded, wait: longest, is_above_burst })
    }

    /// Takes the bytes of an import from a bucket that live pushes do not use. Its burst is at least one second.
    pub(crate) fn admit_import(
        &self,
        now: Monotonic,
        tenant: &TenantId,
        limits: &LimitsSettings,
        bytes: u64,
    ) -> Result<(), ImportRefusal> {
        let rate = limits.import_rate_mb * BYTES_PER_MB * self.share(limits);
        let burst = (limits.import_rate_mb.max(limits.ingestion_burst_size_mb) * BYTES_PER_MB) as u64;
        let mut buckets = self.import_buckets.lock();
        let tokens = &mut bucket(&mut buckets, (tenant.clone(), None), rate, burst, now).tokens;
        if tokens.allow(now, bytes) {
            return Ok(());
        }
        Err(match tokens.wait(now, bytes) {
            Some(wait) => ImportRefusal::Rate { tenant: tenant.clone(), rate: rate as u64, wait },
            None => ImportRefusal::Burst { bytes, burst },
        })
    }

    /// Returns the fraction of a tenant's rate that this distributor allows.
    fn share(&self, limits: &LimitsSettings) -> f64 {
        match limits.ingestion_rate_strategy {
            RateStrategy::Global => 1.0 / self.distributors() as f64,
            RateStrategy::Local => 1.0,
        }
    }

    /// Returns the rate and burst of a bucket. The burst is not shared among distributors, because each must
    /// accept the largest push.
    fn rate_of(&self, limits: &LimitsSettings, policy: Option<&str>) -> (f64, u64) {
        let share = self.share(limits);
        let own = policy.and_then(|policy| limits.policy_override_limits.get(policy));
        let or = |own: Option<f64>, tenants: f64| own.filter(|own| *own > 0.0).unwrap_or(tenants);
        let rate = or(own.map(|own| own.ingestion_rate_mb), limits.ingestion_rate_mb);
        let burst = or(own.map(|own| own.ingestion_burst_size_mb), limits.ingestion_burst_size_mb);
        if rate > 0.0 { (rate * BYTES_PER_MB * share, (burst * BYTES_PER_MB) as u64) } else { (0.0, 0) }
    }
}

/// Returns the bucket, updated to the current limits.
fn bucket(
    buckets: &mut HashMap<BucketKey, Bucket>,
    key: BucketKey,
    rate: f64,
    burst: u64,
    now: Monotonic,
) -> &mut Bucket {
    if buckets.len() >= MAX_BUCKETS && !buckets.contains_key(&key) {
        make_room(buckets, now);
    }
    let new = || Bucket { rate, burst, tokens: TokenBucket::new(rate, burst, now) };
    let bucket = buckets.entry(key).or_insert_with(new);
    if (bucket.rate, bucket.burst) != (rate, burst) {
        bucket.tokens.set(now, rate, burst);
        bucket.rate = rate;
        bucket.burst = burst;
    }
    bucket
}

/// Removes full buckets. If none are full, removes all of them.
fn make_room(buckets: &mut HashMap<BucketKey, Bucket>, now: Monotonic) {
    buckets.retain(|_, bucket| {
        let burst = bucket.burst;
        bucket.tokens.wait(now, burst).is_none_or(|wait| !wait.is_zero())
    });
    if buckets.len() >= MAX_BUCKETS {
        buckets.clear();
    }
}

impl fmt::Display for RateExceeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenant = &self.tenant;
        // The agent looks for these words, because the same push would fail for ever.
        let end =
            if self.is_above_burst { "; this is above the burst size, so send less at once" } else { "" };
        if let [(demand, rate)] = self.exceeded.as_slice() {
            write!(f, "ingestion rate limit exceeded for user {tenant}")?;
            if let Some(policy) = &demand.policy {
                write!(f, ", policy {policy}")?;
            }
            let Demand { lines, bytes, .. } = demand;
            return write!(
                f,
                " (limit: {rate} bytes/sec) while attempting to ingest '{lines}' lines totaling '{bytes}' \
                 bytes, reduce log volume or contact your Loki administrator to see if the limit can be \
                 increased{end}"
            );
        }
        write!(f, "ingestion rate limit exceeded for user {tenant} across multiple buckets: ")?;
        for (index, (Demand { policy, lines, bytes, .. }, rate)) in self.exceeded.iter().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            let of =
                policy.as_deref().map_or_else(|| "no policy".to_owned(), |name| format!("policy {name}"));
            write!(f, "{comma}{of} (limit: {rate} bytes/sec, '{lines}' lines totaling '{bytes}' bytes)")?;
        }
        write!(
            f,
            "; reduce log volume or contact your Loki administrator to see if the limits can be increased{end}"
        )
    }
}

#[cfg(test)]
mod tests {
    use larch_limits::PolicyLimits;
    use larch_types::NodeId;

    use super::*;

    fn at(millis: u64) -> Monotonic {
        Monotonic::from_start(Duration::from_millis(millis))
    }

    fn demand(policy: Option<&str>, bytes: u64) -> Demand {
        Demand { policy: policy.map(Into::into), lines: 2, bytes, may_overdraw: false }
    }

    const MB: u64 = 1 << 20;

    /// Creates the limiter of one of several distributors.
    fn limiter(distributors: u128) -> RateLimiter {
        let members = Members::default();
        for number in 0..distributors {
            let node = NodeId::from_u128(number);
            let address = format!("d{number}:1").parse().unwrap();
            members.join(ServiceKind::Distributor, node, address);
        }
        RateLimiter::new(members)
    }

    #[test]
    fn allows_a_burst_and_then_limits_the_rate() {
        let limiter = limiter(1);
        let limits = LimitsSettings::default();
        let tenant: TenantId = "acme".parse().unwrap();
        let admit = |millis, bytes| limiter.admit(at(millis), &tenant, &limits, &[demand(None, bytes)]);
        assert_eq!(admit(0, 6 * MB), Ok(()));
        assert_eq!(
            admit(0, 10).unwrap_err().to_string(),
            "ingestion rate limit exceeded for user acme (limit: 4194304 bytes/sec) while attempting to \
             ingest '2' lines totaling '10' bytes, reduce log volume or contact your Loki administrator \
             to see if the limit can be increased"
        );
        assert_eq!(admit(0, MB).unwrap_err().wait, Some(Duration::from_millis(250)));
        assert_eq!(admit(0, 7 * MB).unwrap_err().wait, None);
        assert_eq!(admit(1000, 4 * MB), Ok(()));
        assert!(admit(1000, 1).is_err());
        let text = admit(60_000, 6 * MB + 1).unwrap_err().to_string();
        assert!(text.ends_with("; this is above the burst size, so send less at once"), "{text}");
        let other: TenantId = "other".parse().unwrap();
        assert_eq!(limiter.admit(at(0), &other, &limits, &[demand(None, MB)]), Ok(()));
    }

    #[test]
    fn an_overdraft_needs_a_full_bucket_and_is_paid_back() {
        let limiter = limiter(1);
        let tenant: TenantId = "t".parse().unwrap();
        let admit = |millis, bytes| {
            let demand = Demand { may_overdraw: true, ..demand(None, bytes) };
            limiter
                .admit(at(millis), &tenant, &LimitsSettings::default(), &[demand])
                .map_err(|error| error.wait)
        };
        assert_eq!(admit(0, 14 * MB), Ok(()));
        assert_eq!(admit(0, 4 * MB), Err(Some(Duration::from_secs(3))));
        assert_eq!(admit(3000, 14 * MB), Err(Some(Duration::from_millis(500))));
        assert_eq!(admit(3500, 14 * MB), Ok(()));
    }

    #[test]
    fn a_global_rate_is_shared_and_a_local_one_is_not() {
        for (strategy, shown) in [(RateStrategy::Global, "1048576"), (RateStrategy::Local, "4194304")] {
            let limits = LimitsSettings { ingestion_rate_strategy: strategy, ..LimitsSettings::default() };
            let tenant: TenantId = "t".parse().unwrap();
            let error = limiter(4).admit(at(0), &tenant, &limits, &[demand(None, 7 * MB)]);
            let text = error.unwrap_err().to_string();
            assert!(text.contains(&format!("(limit: {shown} bytes/sec)")), "{text}");
        }
    }

    #[test]
    fn a_zero_rate_rejects_everything() {
        let limits = LimitsSettings { ingestion_rate_mb: 0.0, ..LimitsSettings::default() };
        let tenant: TenantId = "t".parse().unwrap();
        let error = limiter(1).admit(at(0), &tenant, &limits, &[demand(None, 1)]).unwrap_err();
        assert!(!error.to_string().contains("burst"), "the agent would drop its lines: {error}");
    }

    #[test]
    fn takes_from_all_buckets_or_none() {
        let own = PolicyLimits { ingestion_rate_mb: 1.0, ..PolicyLimits::default() };
        let limits = LimitsSettings {
            policy_override_limits: [("p".to_owned(), own)].into(),
            ..LimitsSettings::default()
        };
        let limiter = limiter(1);
        let tenant: TenantId = "t".parse().unwrap();
        let admit = |demands: &[Demand]| limiter.admit(at(0), &tenant, &limits, demands);
        assert_eq!(admit(&[demand(Some("p"), 6 * MB)]), Ok(()));
        let text = admit(&[demand(None, 5 * MB), demand(Some("p"), MB)]).unwrap_err().to_string();
        let start = "ingestion rate limit exceeded for user t, policy p (limit: 1048576 bytes/sec) while";
        assert!(text.starts_with(start), "{text}");
        assert_eq!(admit(&[demand(None, 6 * MB)]), Ok(()), "given back");
        assert_eq!(
            admit(&[demand(None, 5 * MB), demand(Some("p"), MB)]).unwrap_err().to_string(),
            "ingestion rate limit exceeded for user t across multiple buckets: no policy (limit: 4194304 \
             bytes/sec, '2' lines totaling '5242880' bytes), policy p (limit: 1048576 bytes/sec, '2' lines \
             totaling '1048576' bytes); reduce log volume or contact your Loki administrator to see if the \
             limits can be increased"
        );
    }

    #[test]
    fn applies_changed_limits_immediately() {
        let limiter = limiter(1);
        let tenant: TenantId = "t".parse().unwrap();
        let admit = |millis, burst, bytes| {
            let limits = LimitsSettings { ingestion_burst_size_mb: burst, ..LimitsSettings::default() };
            limiter.admit(at(millis), &tenant, &limits, &[demand(None, bytes)])
        };
        assert!(admit(0, 1.0, 2 * MB).is_err());
        assert!(admit(0, 8.0, 2 * MB).is_err(), "a larger bucket is not fuller");
        assert_eq!(admit(2000, 8.0, 8 * MB), Ok(()));
    }
}
