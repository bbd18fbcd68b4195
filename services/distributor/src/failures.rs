//! Logs rejected pushes. The rate is limited per tenant, because clients can cause any number of them.

use std::collections::HashMap;

use larch_limits::TokenBucket;
use larch_telemetry::{Counter, Family, Registry, Spec};
use larch_types::{Monotonic, TenantId};
use parking_lot::Mutex;
use tracing::warn;

use crate::settings::WriteFailureSettings;

pub(crate) struct FailureLog {
    /// Bytes per second and tenant.
    rate: u64,
    insight: bool,
    buckets: Mutex<HashMap<TenantId, TokenBucket>>,
    logged: Family<Counter, 1>,
    discarded: Family<Counter, 1>,
}

/// Maximum number of tenants with a rate limit. Beyond it, all limits are reset.
const MAX_TENANTS: usize = 10_000;
/// Size limit for a log line, because a message can list thousands of rows.
const MAX_LINE_BYTES: usize = 1024;

const LOGGED: Spec<1> = Spec {
    name: "loki_write_failures_logged_total",
    help: "Rejected pushes that were logged.",
    labels: ["org_id"],
};
const DISCARDED: Spec<1> = Spec {
    name: "loki_write_failures_discarded_total",
    help: "Rejected pushes that were not logged because of the rate limit.",
    labels: ["org_id"],
};

/// The part of an error message that is logged.
pub(crate) fn shortened(error: &str) -> &str {
    &error[..error.floor_char_boundary(MAX_LINE_BYTES)]
}

impl FailureLog {
    pub(crate) fn new(settings: &WriteFailureSettings, metrics: &Registry) -> Self {
        Self {
            rate: settings.rate.as_u64(),
            insight: settings.add_insights_label,
            buckets: Mutex::default(),
            logged: metrics.counter(LOGGED),
            discarded: metrics.counter(DISCARDED),
        }
    }

    /// Logs why a push or a part of it was rejected, unless the tenant exceeds its rate.
    pub(crate) fn note(&self, now: Monotonic, tenant: &TenantId, error: &str) {
        let error = shortened(error);
        if !self.admit(now, tenant, error.len() as u64) {
            self.discarded.with([tenant.as_str()]).inc();
            return;
        }
        self.logged.with([tenant.as_str()]).inc();
        if self.insight {
            warn!(%tenant, error, insight = true, "write operation failed");
        } else {
            warn!(%tenant, error, "write operation failed");
        }
    }

    fn admit(&self, now: Monotonic, tenant: &TenantId, bytes: u64) -> bool {
        if self.rate == 0 {
            return false;
        }
        // The burst must allow the longest line.
        let burst = self.rate.max(MAX_LINE_BYTES as u64);
        let mut buckets = self.buckets.lock();
        if buckets.len() >= MAX_TENANTS && !buckets.contains_key(tenant) {
            buckets.clear();
        }
        let new = || TokenBucket::new(self.rate as f64, burst, now);
        buckets.entry(tenant.clone()).or_insert_with(new).allow(now, bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use larch_types::ByteSize;

    use super::*;

    #[test]
    fn limits_log_lines_per_tenant() {
        let at = |seconds| Monotonic::from_start(Duration::from_secs(seconds));
        let metrics = Registry::default();
        let log = FailureLog::new(&WriteFailureSettings::default(), &metrics);
        let one: TenantId = "t".parse().unwrap();
        let other: TenantId = "u".parse().unwrap();
        let long = "ä".repeat(600);
        for (seconds, tenant, text) in
            [(0, &one, long.as_str()), (0, &one, "short"), (0, &other, "short"), (1, &one, "short")]
        {
            log.note(at(seconds), tenant, text);
        }
        let counts = |family: &Family<Counter, 1>| ["t", "u"].map(|tenant| family.with([tenant]).get());
        assert_eq!((counts(&log.logged), counts(&log.discarded)), ([2, 1], [1, 0]));
        let settings = WriteFailureSettings { rate: ByteSize::bytes(0), ..WriteFailureSettings::default() };
        let silent = FailureLog::new(&settings, &metrics);
        silent.note(at(9), &one, "x");
        assert_eq!(counts(&silent.discarded), [2, 0]);
    }
}
