//! Selects rows for a query: its compiled selectors and needles, the rows that it must not return, and the sources of
//! rows.

pub(crate) mod hidden;
pub(crate) mod source;

use std::ops::Deref;
use std::sync::Arc;

use larch_engine::HiddenRows;
use larch_logql::QueryBudget;
use larch_proto::{NeedleGroup, Selection};
use larch_rpc::CallError;
use larch_store::{CompileError, FilterPanic, FilterThreads, Needles, StreamSelection, is_costly};
use larch_types::{ErrorKind, TenantId};

#[derive(Debug, Clone)]
pub(crate) struct VisibleSelection {
    selection: Arc<StreamSelection>,
    /// Expired and deleted rows.
    pub(crate) hidden: Arc<HiddenRows>,
    threads: FilterThreads,
    tenant: TenantId,
}

impl VisibleSelection {
    pub(crate) async fn compile(
        selection: Selection,
        hidden: HiddenRows,
        threads: &FilterThreads,
        tenant: &TenantId,
    ) -> Result<Self, CallError> {
        let may_be_slow = is_costly(&selection, &[]);
        let compiled = threads.run_if(may_be_slow, tenant, move |_| compile_selection(&selection)).await;
        let selection = Arc::new(compiled.map_err(panicked)??);
        let hidden = Arc::new(hidden);
        Ok(Self { selection, hidden, threads: threads.clone(), tenant: tenant.clone() })
    }

    #[cfg(test)]
    pub(crate) fn new(selection: StreamSelection, hidden: HiddenRows) -> Self {
        use larch_runtime::{Compute, Env};
        let threads = FilterThreads::new(&Env { compute: Compute::InPlace, ..Env::system() });
        Self {
            selection: Arc::new(selection),
            hidden: Arc::new(hidden),
            threads,
            tenant: "t".parse().unwrap(),
        }
    }

    /// Runs work that applies the selection or delete requests. If it may be slow, it runs on another thread, in the
    /// tenant's turn, and dropping the future stops the budget.
    pub(crate) async fn run_if<T: Send + 'static>(
        &self,
        may_be_slow: bool,
        work: impl FnOnce(&Self, &Arc<QueryBudget>) -> Result<T, CallError> + Send + 'static,
    ) -> Result<T, CallError> {
        let this = self.clone();
        self.threads
            .run_if(may_be_slow, &self.tenant, move |budget| work(&this, budget))
            .await
            .map_err(panicked)?
    }
}

impl Deref for VisibleSelection {
    type Target = StreamSelection;

    fn deref(&self) -> &StreamSelection {
        &self.selection
    }
}

fn panicked(error: FilterPanic) -> CallError {
    CallError::new(ErrorKind::Internal, error.to_string())
}

pub(crate) fn compile_selection(selection: &Selection) -> Result<StreamSelection, CallError> {
    StreamSelection::new(selection).map_err(|error| invalid(&error))
}

pub(crate) fn compile_needles(groups: &[NeedleGroup]) -> Result<Needles, CallError> {
    Needles::new(groups).map_err(|error| invalid(&error))
}

fn invalid(error: &CompileError) -> CallError {
    CallError::new(error.kind(), error.to_string())
}
