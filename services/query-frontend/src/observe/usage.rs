//! Adds a query to the daily usage of its tenants.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use larch_logql::{Expr, scans};
use larch_proto::{AccessPolicy, PieceTenant};
use larch_role::{Amount, QueryCost, QueryName, UsageItem, UsageMeter, selected_service};
use larch_types::{TenantId, Timestamp};
use parking_lot::Mutex;

/// Shown for a query that names several tenants. The readers of one of them must not see its text.
const SHARED_QUERY: &str = "(queries of several tenants)";

/// The scanned bytes of one query, and those who pay for them.
pub(crate) struct QueryUsage {
    /// The name of the caller's credential.
    key: String,
    names_several_tenants: bool,
    /// Grows as pieces end, so that it is right also if the query fails.
    pub(crate) scanned: Arc<AtomicU64>,
    target: Mutex<Target>,
}

struct Target {
    tenants: Vec<TenantId>,
    /// Empty unless the query names one service.
    service: String,
}

impl QueryUsage {
    pub(crate) fn new(tenants: &[TenantId], key: String) -> Self {
        let target = Mutex::new(Target { tenants: tenants.to_vec(), service: String::new() });
        Self { key, names_several_tenants: tenants.len() > 1, scanned: Arc::default(), target }
    }

    /// Narrows the payers to the tenants and the service that the query selects.
    pub(crate) fn select(&self, selected: &[PieceTenant], expr: &Expr) {
        let is_read = |named: &&PieceTenant| named.policy != AccessPolicy::AnyOf(Vec::new());
        let tenants = selected.iter().filter(is_read).map(|named| named.tenant.clone()).collect();
        let service = selected_service(scans(expr).iter().map(|scan| scan.matchers));
        *self.target.lock() = Target { tenants, service: service.to_owned() };
    }

    /// Pieces do not report their bytes by tenant, so several tenants pay equal shares.
    pub(crate) fn count(&self, meter: &UsageMeter, now: Timestamp, query: &str, duration: Duration) {
        let target = self.target.lock();
        let scanned = self.scanned.load(Ordering::Relaxed);
        let payers = target.tenants.len() as u64;
        let text = if self.names_several_tenants { SHARED_QUERY } else { query };
        for (place, tenant) in (0..).zip(&target.tenants) {
            let bytes = scanned / payers + u64::from(place < scanned % payers);
            let item = UsageItem::Scanned { service: target.service.clone(), key: self.key.clone() };
            meter.add(now, tenant, item, Amount { bytes, count: 1 });
            if bytes > 0 {
                let name = QueryName { text: text.to_owned(), key: self.key.clone() };
                let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
                meter.add_query(now, tenant, name, QueryCost { bytes, runs: 1, millis });
            }
        }
    }
}
