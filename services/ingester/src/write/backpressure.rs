//! Slows down the pushes of a tenant while its flushes cannot keep up.
//!
//! Without it, the rows of a fast tenant pile up during a flush, and the next flush takes even longer. The wait grows
//! with the rows that have arrived since the flush began, so pushes slow down and never stop for a whole flush.

use std::time::Duration;

use futures_util::future::{Either, select};
use larch_rpc::CallError;
use larch_runtime::Env;
use larch_types::ErrorKind;

use crate::shared::capacity::Capacity;
use crate::tenants::Tenant;
use crate::tenants::rows::{FLUSH_BYTES, RowStats};

/// The client should get its answer within a second. The memory limit of the node bounds what piles up nevertheless.
const LONGEST_WAIT: Duration = Duration::from_millis(500);

/// Pushes wait from the first size on, and wait longest from the second size on.
const FREE_BYTES: usize = FLUSH_BYTES / 16;
const MAX_BYTES: usize = FLUSH_BYTES + FREE_BYTES;

/// Refuses pushes of a tenant whose flushes fail, because its rows would fill the memory of all tenants.
pub(super) fn check_flushes(tenant: &Tenant) -> Result<(), CallError> {
    if !tenant.flushes.is_blocked() {
        return Ok(());
    }
    let text =
        "the tenant's rows cannot be written to segment files; pushes are refused until a flush succeeds";
    Err(CallError::new(ErrorKind::TooMany, text))
}

/// Refuses imports as soon as flushes are behind, which leaves the remaining memory and disk to live pushes.
pub(super) fn check_import(capacity: &Capacity, tenant: &Tenant) -> Result<(), CallError> {
    let is_short = capacity.excess_memory() > 0 || capacity.is_short_of_disk();
    if !is_short && wait_after(&tenant.rows.stats()).is_zero() {
        return Ok(());
    }
    capacity.signal_shortage();
    let text = "the ingester keeps its remaining memory and disk for live pushes: import again when some rows are flushed";
    Err(CallError::new(ErrorKind::TooMany, text))
}

/// # Cancel safety
/// It only waits.
pub(super) async fn wait_for_flushes(env: &Env, tenant: &Tenant) {
    let wait = wait_after(&tenant.rows.stats());
    if wait.is_zero() {
        return;
    }
    let mut deadline = std::pin::pin!(env.sleep(wait));
    loop {
        let flushed = tenant.flushes.done.notified();
        let mut flushed = std::pin::pin!(flushed);
        // Registers before the check below, so that no flush that ends after it is missed.
        flushed.as_mut().enable();
        if wait_after(&tenant.rows.stats()).is_zero() {
            return;
        }
        if let Either::Right(_) = select(flushed, &mut deadline).await {
            return;
        }
    }
}

/// How long a push waits.
fn wait_after(stats: &RowStats) -> Duration {
    if stats.frozen == 0 {
        return Duration::ZERO;
    }
    let above = stats.bytes_toward_flush().saturating_sub(FREE_BYTES).min(MAX_BYTES - FREE_BYTES);
    LONGEST_WAIT.mul_f64(above as f64 / (MAX_BYTES - FREE_BYTES) as f64)
}

#[cfg(test)]
mod tests {
    use larch_proto::WalPosition;
    use larch_testkit::sim::run;
    use larch_types::{Monotonic, TenantId};

    use super::*;
    use crate::tenants::feed::FeedCount;
    use crate::testing::push;

    /// A tenant with one flush on its way and rows for another.
    fn slow_tenant() -> Tenant {
        let tenant = Tenant::new("t".parse::<TenantId>().unwrap(), FeedCount::default());
        // A megabyte together with its metadata.
        let line = "x".repeat((1 << 20) - 8);
        let wait = || wait_after(&tenant.rows.stats());
        for number in 0..117 {
            let request = push(number as u128, &[("{app=\"a\"}", number, line.as_str())]);
            tenant
                .apply(
                    &request,
                    &crate::record::PushOrigin::Local,
                    WalPosition(number as u64 + 1),
                    Monotonic::from_start(Duration::ZERO),
                )
                .unwrap();
            match number {
                64 => {
                    assert!(wait().is_zero(), "no flush is running");
                    tenant.rows.freeze();
                }
                67 => assert!(wait().is_zero(), "a few rows may arrive freely"),
                91 => assert_eq!(wait(), LONGEST_WAIT / 2),
                _ => {}
            }
        }
        assert_eq!(wait(), LONGEST_WAIT);
        tenant
    }

    #[test]
    fn pushes_wait_for_a_flush_up_to_a_limit() {
        run(1, |world| async move {
            let tenant = slow_tenant();
            let now = || world.env.clock.monotonic();
            let start = now();
            wait_for_flushes(&world.env, &tenant).await;
            assert_eq!(now().since(start), LONGEST_WAIT);

            let start = now();
            let finish = async {
                world.env.sleep(Duration::from_millis(100)).await;
                tenant.rows.finish_flush(Vec::new(), Some(WalPosition(99)));
                tenant.flushes.done.notify_waiters();
            };
            futures_util::future::join(wait_for_flushes(&world.env, &tenant), finish).await;
            assert_eq!(now().since(start), Duration::from_millis(100));
            wait_for_flushes(&world.env, &tenant).await;
            assert_eq!(now().since(start), Duration::from_millis(100), "no push waits after the flush");
        });
    }
}
