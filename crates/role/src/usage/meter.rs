//! The counts of a process that are not collected yet.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::{Day, MatchOp, Matcher, TenantId, Timestamp};
use parking_lot::Mutex;

use super::day::{Amount, DayUsage, QueryCost, QueryName, UsageItem};

/// Counts usage in memory. It never waits for the store. All clones share the counts.
#[derive(Debug, Clone, Default)]
pub struct UsageMeter {
    days: Arc<Mutex<BTreeMap<Day, DayUsage>>>,
}

impl UsageMeter {
    pub fn add(&self, now: Timestamp, tenant: &TenantId, item: UsageItem, amount: Amount) {
        self.days.lock().entry(now.day()).or_default().add(tenant.as_str(), item, amount);
    }

    /// Offers a query for the list of the costliest. Its bytes must also be added as [`UsageItem::Scanned`].
    pub fn add_query(&self, now: Timestamp, tenant: &TenantId, name: QueryName, cost: QueryCost) {
        self.days.lock().entry(now.day()).or_default().add_query(tenant.as_str(), name, cost);
    }

    /// Removes and returns all counts. It copies nothing, so that pushes do not wait for it.
    pub fn take(&self) -> BTreeMap<Day, DayUsage> {
        std::mem::take(&mut *self.days.lock())
    }
}

/// The service that all selectors of a query name with `=`. Its scans count for that service. Empty if there is none.
pub fn selected_service<'a>(selectors: impl IntoIterator<Item = &'a [Matcher]>) -> &'a str {
    let mut services = selectors.into_iter().map(|matchers| {
        let named = matchers.iter().find(|found| found.name == "service_name" && found.op == MatchOp::Equal);
        named.map_or("", |matcher| matcher.value.as_str())
    });
    let first = services.next().unwrap_or_default();
    if services.all(|service| service == first) { first } else { "" }
}
