//! Selects the streams of a query, without those whose rows have all expired.

use std::ops::Deref;
use std::sync::Arc;

use larch_limits::Retention;
use larch_logql::QueryBudget;
use larch_proto::{SegmentEntry, Selection};
use larch_rpc::CallError;
use larch_segment::{Corrupt, Index, OrdinalSet, Segment};
use larch_store::{FilterThreads, StreamSelection, is_costly};
use larch_types::{TenantId, Timestamp};

use crate::failure::{corrupt, panicked};

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct VisibleSelection {
    selection: Arc<StreamSelection>,
    expiry: Option<Arc<Expiry>>,
    threads: FilterThreads,
    tenant: TenantId,
}

/// The retention of the tenant, for time ranges that it affects.
#[derive(Debug)]
struct Expiry {
    retention: Retention,
    now: Timestamp,
}

impl VisibleSelection {
    /// Excludes expired rows as far as the catalog and footers can identify them. The querier removes the others.
    pub(crate) async fn compile(
        selection: Selection,
        retention: Option<Retention>,
        now: Timestamp,
        threads: &FilterThreads,
        tenant: &TenantId,
    ) -> Result<Self, CallError> {
        let may_be_slow = is_costly(&selection, &[]);
        let compiled = threads.run_if(may_be_slow, tenant, move |_| StreamSelection::new(&selection)).await;
        let mut selection =
            compiled.map_err(panicked)?.map_err(|error| CallError::new(error.kind(), error.to_string()))?;
        let start = selection.start;
        let retention = retention
            .filter(|retention| retention.shortest().is_some_and(|shortest| start < now.minus(shortest)));
        if let Some(longest) = retention.as_ref().and_then(Retention::longest) {
            selection.start = start.max(now.minus(longest));
        }
        let expiry = retention.map(|retention| Arc::new(Expiry { retention, now }));
        Ok(Self { selection: Arc::new(selection), expiry, threads: threads.clone(), tenant: tenant.clone() })
    }

    /// Runs work that applies the selection or delete requests. If it may be slow, it runs on another thread, in the
    /// tenant's turn, and dropping the future stops the budget.
    pub(crate) async fn run_if<T: Send + 'static>(
        &self,
        may_be_slow: bool,
        work: impl FnOnce(&Self, &Arc<QueryBudget>) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let this = self.clone();
        self.threads
            .run_if(may_be_slow, &self.tenant, move |budget| work(&this, budget))
            .await
            .map_err(panicked)
    }

    /// Whether some of the selected rows may have expired.
    pub(crate) fn may_have_expired(&self) -> bool {
        self.expiry.is_some()
    }

    /// The selected streams of a segment.
    pub(crate) async fn streams(
        &self,
        entry: &SegmentEntry,
        segment: &Arc<Segment>,
    ) -> Result<OrdinalSet, CallError> {
        let reads_labels = self.expiry.as_ref().is_some_and(|expiry| !expiry.retention.is_uniform());
        let segment = Arc::clone(segment);
        let found = self.run_if(self.is_costly() || reads_labels, move |this, budget| {
            this.select(segment.index(), budget)
        });
        found.await?.map_err(|error| corrupt(&self.tenant, entry, error))
    }

    fn select(&self, index: &Index, budget: &QueryBudget) -> Result<OrdinalSet, Corrupt> {
        let mut selected = self.selection.streams(index, budget)?;
        if let Some(Expiry { retention, now }) = self.expiry.as_deref()
            && !retention.is_uniform()
        {
            for stream in selected.iter().collect::<Vec<u32>>() {
                let expiry = retention.expiry(&index.labels(stream)?, *now);
                if expiry.is_some_and(|expiry| expiry >= self.selection.end) {
                    selected.remove(stream);
                }
            }
        }
        Ok(selected)
    }
}

impl Deref for VisibleSelection {
    type Target = StreamSelection;

    fn deref(&self) -> &StreamSelection {
        &self.selection
    }
}
