//! Tells how much of a delete request is done.

use larch_proto::{Partition, SegmentEntry};
use larch_store::{Catalog, CatalogError, DeleteRequest, MAX_VIEW_AGE};
use larch_types::TenantId;

/// Lists the days of a tenant once for all of its requests.
pub(super) struct Progress<'a> {
    catalog: &'a Catalog,
    tenant: &'a TenantId,
    partitions: Option<Vec<Partition>>,
}

impl<'a> Progress<'a> {
    pub(super) const fn new(catalog: &'a Catalog, tenant: &'a TenantId) -> Self {
        Self { catalog, tenant, partitions: None }
    }

    /// Percentage of the segments in the time range that have no matching rows any more, at most 99.
    pub(super) async fn percentage(&mut self, request: &DeleteRequest) -> Result<u64, CatalogError> {
        if self.partitions.is_none() {
            self.partitions = Some(self.catalog.partitions(self.tenant).await?);
        }
        let mut all = 0;
        let mut done = 0;
        for partition in self.partitions.as_deref().unwrap_or_default() {
            if let Partition::Day(day) = partition
                && (day.next().start() <= request.start || day.start() >= request.end)
            {
                continue;
            }
            // A cached view never waits, and there can be a thousand requests.
            tokio::task::consume_budget().await;
            let view = self.catalog.view(self.tenant, *partition, MAX_VIEW_AGE).await?;
            let touches = |entry: &&SegmentEntry| entry.first < request.end && entry.last >= request.start;
            for entry in view.segments().filter(touches) {
                all += 1;
                done += u64::from(entry.deletes_applied.binary_search(&request.id).is_ok());
            }
        }
        Ok((100 * done).checked_div(all).unwrap_or(0).min(99))
    }
}
