//! Compiles the queries of delete requests, once in each process and off the async threads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_logql::{QueryBudget, RowFilter};
use larch_types::{DeleteRequestId, TenantId};
use parking_lot::Mutex;

use super::{DeleteRequest, DeleteState, Deletes};
use crate::filter_threads::{FilterPanic, FilterThreads};

/// Memory of the compiled requests of a tenant, enough for 17,000 with 100 characters each. The API accepts half as much, so
/// only requests from an archive can exceed it.
pub const MAX_FILTER_BYTES: u64 = 64 << 20;

#[derive(Default)]
pub(super) struct Filters {
    known: Arc<Mutex<KnownFilters>>,
    /// Parallel queries wait for one compilation.
    compiling: tokio::sync::Mutex<()>,
}

type KnownFilters = BTreeMap<DeleteRequestId, Arc<RowFilter>>;

impl Deletes {
    /// The threads on which filters must run.
    pub fn threads(&self) -> &FilterThreads {
        &self.0.threads
    }

    /// The requests that are not cancelled, each with its filter. Pass all requests of the tenant, so that the same ones
    /// lack memory in every process.
    pub async fn in_force<'r>(
        &self,
        tenant: &TenantId,
        requests: &'r [DeleteRequest],
    ) -> Result<Vec<(&'r DeleteRequest, Arc<RowFilter>)>, FilterPanic> {
        let in_force: Vec<_> =
            requests.iter().filter(|request| request.state != DeleteState::Cancelled).collect();
        let queries: Vec<_> = in_force.iter().map(|request| (request.id, request.query.as_str())).collect();
        let filters = self.filters(tenant, &queries).await?;
        Ok(in_force.into_iter().zip(filters).collect())
    }

    /// One filter for each id and query. Those that follow after [`MAX_FILTER_BYTES`] have a problem.
    ///
    /// # Cancel safety
    /// A dropped call keeps the filters that it has compiled, for the next one.
    pub async fn filters(
        &self,
        tenant: &TenantId,
        wanted: &[(DeleteRequestId, &str)],
    ) -> Result<Vec<Arc<RowFilter>>, FilterPanic> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let filters = self.0.filters.lock().get_or_create(tenant);
        if let Some(found) = filters.cached(wanted) {
            return Ok(found);
        }
        let _compiling = filters.compiling.lock().await;
        if let Some(found) = filters.cached(wanted) {
            return Ok(found);
        }
        let known = Arc::clone(&filters.known);
        let wanted: Vec<_> = wanted.iter().map(|(id, query)| (*id, (*query).to_owned())).collect();
        let found = self.threads().run(tenant, move |budget| compile(&known, &wanted, budget)).await?;
        let bytes = bytes_of(&filters.known.lock());
        self.0.filters.lock().weigh(tenant, &filters, bytes);
        Ok(found)
    }
}

impl Filters {
    fn cached(&self, wanted: &[(DeleteRequestId, &str)]) -> Option<Vec<Arc<RowFilter>>> {
        let known = self.known.lock();
        let mut room = MAX_FILTER_BYTES;
        let mut found = Vec::with_capacity(wanted.len());
        for (id, _) in wanted {
            let filter = known.get(id).filter(|filter| filter.is_same_with(room))?;
            room -= filter.bytes();
            found.push(Arc::clone(filter));
        }
        Some(found)
    }
}

/// The result is incomplete if the budget is stopped, but then nobody waits for it.
fn compile(
    known: &Mutex<KnownFilters>,
    wanted: &[(DeleteRequestId, String)],
    budget: &QueryBudget,
) -> Vec<Arc<RowFilter>> {
    let mut found = Vec::with_capacity(wanted.len());
    let mut room = MAX_FILTER_BYTES;
    for (id, query) in wanted.iter().take_while(|_| !budget.is_stopped()) {
        let cached = known.lock().get(id).filter(|filter| filter.is_same_with(room)).cloned();
        let filter = cached.unwrap_or_else(|| Arc::new(RowFilter::new(query, room)));
        room -= filter.bytes();
        known.lock().insert(*id, Arc::clone(&filter));
        found.push(filter);
    }
    // Queriers ask only for some requests, and never learn which of the others are cancelled.
    let mut known = known.lock();
    if bytes_of(&known) > MAX_FILTER_BYTES {
        let ids: BTreeSet<DeleteRequestId> = wanted.iter().take(found.len()).map(|(id, _)| *id).collect();
        known.retain(|id, _| ids.contains(id));
    }
    found
}

fn bytes_of(known: &KnownFilters) -> u64 {
    known.values().map(|filter| filter.bytes()).sum()
}
