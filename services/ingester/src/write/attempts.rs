//! Pushes that arrive as attempts: from a distributor of a cluster, or from the node's own backup log.

use std::sync::Arc;
use std::time::Duration;

use larch_proto::{AppendRequest, Attempt, unpack_rows};
use larch_rpc::CallError;
use larch_types::{ErrorKind, TenantId};
use tokio::sync::oneshot;

use super::{Writer, backpressure, check_rows, refused, shutting_down};
use crate::record::PushOrigin;
use crate::shared::log::PendingPush;

/// Larger attempts are unpacked on another thread, because they take more than a millisecond.
const SMALL_BYTES: usize = 128 << 10;

/// An adoption waits up to ten seconds for flushes to free memory.
const MEMORY_CHECKS: u32 = 100;
const MEMORY_CHECK_EVERY: Duration = Duration::from_millis(100);

impl Writer {
    pub(crate) async fn unpack(&self, attempt: &Attempt) -> Result<AppendRequest, CallError> {
        if attempt.rows.len() <= SMALL_BYTES {
            return Ok(unpack_rows(&attempt.rows)?);
        }
        let rows = attempt.rows.clone();
        Ok(self.shared.env.compute(move || unpack_rows(&rows)).await.map_err(|_| shutting_down())??)
    }

    /// Makes the rows of another primary the node's own. They may be acknowledged, so neither
    /// the tenant's limits nor a shutdown refuse them.
    pub(crate) async fn adopt(&self, tenant: &TenantId, attempt: Attempt) -> Result<(), CallError> {
        let shared = &self.shared;
        let guard = shared.log.count_push();
        let tenant = shared.tenants.find_or_create(tenant);
        backpressure::check_flushes(&tenant)?;
        self.wait_for_memory().await?;
        let request = self.unpack(&attempt).await?;
        match check_rows(&tenant, &request) {
            // The primary has refused these rows too.
            Err(error) if matches!(error.kind(), ErrorKind::Invalid | ErrorKind::TooLarge) => return Ok(()),
            checked => checked?,
        }
        let rows = request.streams.iter().map(|stream| stream.entries.len() as u64).sum();
        let origin = PushOrigin::Adopted(Attempt { backups: Vec::new(), ..attempt });
        let (answer, answered) = oneshot::channel();
        let push = PendingPush { tenant, request: Arc::new(request), origin, answer, _guard: guard };
        shared.log.submit_push(push).map_err(|(error, _)| refused(&error))?;
        answered.await.map_err(|_| shutting_down())??;
        self.metrics.adopted_rows.add(rows);
        Ok(())
    }

    async fn wait_for_memory(&self) -> Result<(), CallError> {
        let capacity = &self.shared.capacity;
        for _ in 0..MEMORY_CHECKS {
            if capacity.check_memory(0).is_ok() {
                break;
            }
            self.shared.env.sleep(MEMORY_CHECK_EVERY).await;
        }
        capacity.check_memory(0)
    }
}
