//! Parameters of a query that all of its reads share.

use std::sync::Arc;
use std::time::Duration;

use larch_logql::QueryBudget;
use larch_proto::{PieceTenant, Selection, Selector};
use larch_rpc::{CallContext, CallError, Ingester, TenantContext};
use larch_types::{StreamShard, TenantId, Timestamp};

use super::budget::Budget;
use super::chunks::Reader;
use super::reads::Read;
use super::statistics::ReadCounters;
use super::tenants::is_visible;
use super::warnings::Warnings;
use crate::deps::Deps;
use crate::ingesters::{Answer, Response};

/// How many reads of a query are opened at the same time. A query may have a thousand tenants.
pub(crate) const OPEN_AT_ONCE: usize = 16;

#[derive(Clone)]
pub(crate) struct QueryContext {
    pub(crate) deps: Arc<Deps>,
    pub(crate) call: CallContext,
    /// If there are several, rows get a label with their tenant.
    pub(crate) tenants: Vec<PieceTenant>,
    pub(crate) shard: Option<StreamShard>,
    /// Memory budget of the query, including rows that are being read.
    pub(crate) memory: Arc<QueryBudget>,
    /// Limit on uncompressed bytes to read; 0 means no limit.
    pub(crate) max_bytes: u64,
    /// Plans may use a view of the catalog up to this age.
    pub(crate) max_view_age: Duration,
    pub(crate) warnings: Warnings,
}

impl QueryContext {
    pub(crate) fn has_several_tenants(&self) -> bool {
        self.tenants.len() > 1
    }

    pub(super) fn tenant_context(&self, tenant: &TenantId) -> TenantContext {
        TenantContext { tenant: tenant.clone(), call: self.call.clone() }
    }

    /// Sends a request to the ingesters that may hold rows of the tenant, and collects their warnings.
    pub(crate) async fn ask_ingesters<R: Clone, T: Response, F>(
        &self,
        tenant: &TenantId,
        request: &R,
        call: impl Fn(Arc<dyn Ingester>, TenantContext, R) -> F,
    ) -> Result<Vec<Answer<T>>, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        if self.deps.config.querier.query_store_only {
            return Ok(Vec::new());
        }
        let context = self.tenant_context(tenant);
        let call = |ingester| call(ingester, context.clone(), request.clone());
        let mut answers = self.deps.ingesters.ask(&context, call).await?;
        for head in answers.iter_mut().filter_map(|answer| answer.answer.head()) {
            self.warnings.add(&head.warnings);
        }
        Ok(answers)
    }

    pub(crate) fn budget(&self) -> Budget {
        Budget::new(&self.memory)
    }

    pub(super) fn reader(
        &self,
        tenant: &TenantId,
        read: &Read,
        counters: &Arc<ReadCounters>,
    ) -> Result<Reader, CallError> {
        let segments = self.deps.segments.clone();
        let counters = Arc::clone(counters);
        Reader::new(segments, tenant.clone(), read, self.deps.cpu(), counters, self.call.deadline)
    }

    /// Builds the selection for one tenant. `None` if the caller may not see any of its streams.
    pub(crate) fn selection(
        &self,
        tenant: &PieceTenant,
        any_of: &[Selector],
        (start, end): (Timestamp, Timestamp),
    ) -> Option<Selection> {
        let any_of = any_of.to_vec();
        let policy = tenant.policy.clone();
        is_visible(tenant).then_some(Selection { any_of, policy, start, end, shard: self.shard })
    }

    pub(crate) fn reads_segments(&self) -> bool {
        !self.deps.config.querier.query_ingester_only
    }
}
