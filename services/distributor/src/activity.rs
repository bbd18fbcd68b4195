//! The current rate of each tenant, and the reasons why its lines were refused.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use larch_proto::{OverviewResponse, RefusedLines};
use larch_role::OverviewPart;
use larch_runtime::Env;
use larch_types::{Monotonic, TenantId};
use parking_lot::Mutex;

use crate::failures::shortened;
use crate::metrics::Volume;

/// The reason for a push that was refused before its rows were known.
pub(crate) const INVALID_PUSH: &str = "invalid_push";

/// The time over which rates are averaged. Collectors push every few seconds.
const WINDOW: Duration = Duration::from_mins(1);
/// A push can have a refusal for each row, and formatting all of them would be slow.
const RENEW_TEXT_EVERY: Duration = Duration::from_secs(1);
/// Beyond it, the tenant that has been quiet for longest is forgotten. A tenant takes at most a kilobyte per reason.
const MAX_TENANTS: usize = 10_000;

pub(crate) struct Activity {
    env: Env,
    tenants: Mutex<HashMap<TenantId, TenantActivity>>,
}

struct TenantActivity {
    changed: Monotonic,
    window_start: Monotonic,
    current: Volume,
    /// Accepted in the window before `window_start`.
    previous: Volume,
    /// With the time at which each got its text.
    refusals: BTreeMap<&'static str, (RefusedLines, Monotonic)>,
}

impl Activity {
    pub(crate) fn new(env: Env) -> Self {
        Self { env, tenants: Mutex::default() }
    }

    pub(crate) fn accepted(&self, tenant: &TenantId, volume: Volume) {
        self.change(tenant, |activity, now| {
            activity.advance(now);
            activity.current.add(volume);
        });
    }

    pub(crate) fn refused(
        &self,
        tenant: &TenantId,
        reason: &'static str,
        volume: Volume,
        error: &dyn Display,
    ) {
        self.change(tenant, |activity, now| {
            let new = || (RefusedLines { reason: reason.to_owned(), ..RefusedLines::default() }, now);
            let (refused, renewed) = activity.refusals.entry(reason).or_insert_with(new);
            refused.lines += volume.rows;
            refused.bytes += volume.bytes();
            if refused.last_error.is_empty() || now.since(*renewed) >= RENEW_TEXT_EVERY {
                refused.last_error = shortened(&error.to_string()).to_owned();
                refused.last_time_ns = self.env.clock.now().nanos();
                *renewed = now;
            }
        });
    }

    pub(crate) fn overview(self: Arc<Self>) -> OverviewPart {
        Box::new(move |request, response| {
            let mut tenants = self.tenants.lock();
            if let Some(activity) = request.tenant.as_ref().and_then(|tenant| tenants.get_mut(tenant)) {
                activity.describe(self.env.clock.monotonic(), response);
            }
        })
    }

    fn change(&self, tenant: &TenantId, change: impl FnOnce(&mut TenantActivity, Monotonic)) {
        let mut tenants = self.tenants.lock();
        let now = self.env.clock.monotonic();
        if tenants.len() >= MAX_TENANTS && !tenants.contains_key(tenant) {
            let quietest = tenants.iter().min_by_key(|(_, known)| known.changed).map(|(id, _)| id.clone());
            quietest.and_then(|id| tenants.remove(&id));
        }
        let activity = tenants.entry(tenant.clone()).or_insert_with(|| TenantActivity::new(now));
        activity.changed = now;
        change(activity, now);
    }
}

impl TenantActivity {
    fn new(now: Monotonic) -> Self {
        let (current, previous, refusals) = Default::default();
        Self { changed: now, window_start: now, current, previous, refusals }
    }

    /// Begins a new window if the current one has ended.
    fn advance(&mut self, now: Monotonic) {
        let age = now.since(self.window_start);
        if age >= 2 * WINDOW {
            self.previous = Volume::default();
            self.current = Volume::default();
            self.window_start = now;
        } else if age >= WINDOW {
            self.previous = std::mem::take(&mut self.current);
            self.window_start = self.window_start.plus(WINDOW);
        }
    }

    /// The previous window counts with the share of it that lies in the last minute.
    fn describe(&mut self, now: Monotonic, response: &mut OverviewResponse) {
        self.advance(now);
        let share = 1.0 - now.since(self.window_start).div_duration_f64(WINDOW);
        let rate =
            |current: u64, previous: u64| (current as f64 + previous as f64 * share) / WINDOW.as_secs_f64();
        response.bytes_per_second = rate(self.current.bytes(), self.previous.bytes());
        response.lines_per_second = rate(self.current.rows, self.previous.rows);
        response.refusals = self.refusals.values().map(|(refused, _)| refused.clone()).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_that_of_the_last_minute() {
        let at = |seconds| Monotonic::from_start(Duration::from_secs(seconds));
        let mut activity = TenantActivity::new(at(0));
        for second in 0..180 {
            activity.advance(at(second));
            activity.current.add(Volume { rows: 2, line_bytes: 90, metadata_bytes: 10 });
        }
        for (second, lines) in [(180, 2.0), (210, 1.0), (240, 0.0), (1000, 0.0)] {
            let mut response = OverviewResponse::default();
            activity.describe(at(second), &mut response);
            assert_eq!((response.lines_per_second, response.bytes_per_second), (lines, lines * 50.0));
        }
    }
}
