//! Refreshes the catalog views that plans use, in the background and long before they are too old.
//!
//! Plans therefore seldom wait for a listing, and they go on for minutes while the store does not answer.

use std::time::Duration;

use larch_store::{Catalog, REFRESH_VIEW_AFTER};
use tracing::debug;

use crate::partition_queue::PartitionQueue;

/// About as many listings as one task finishes in [`REFRESH_VIEW_AFTER`].
pub(crate) const MAX_WAITING: usize = 512;
/// A dead connection must not keep the partition locked after the store is back.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Refreshes one view at a time, until it is dropped.
pub(crate) async fn run(queue: &PartitionQueue, catalog: &Catalog) {
    loop {
        let Some((tenant, partition)) = queue.pop() else {
            queue.pushed().await;
            continue;
        };
        match tokio::time::timeout(TIMEOUT, catalog.view(&tenant, partition, REFRESH_VIEW_AFTER)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => debug!(%tenant, %partition, %error, "failed to refresh a catalog view"),
            Err(_) => debug!(%tenant, %partition, "the refresh of a catalog view timed out"),
        }
    }
}
