//! Live tails: sends recent rows and then new rows over a websocket.
//!
//! `handler` checks a request and upgrades its connection. `serve` runs one tail. `backlog` reads the recent
//! rows and subscribes to the ingesters where the read ended, and `feed` turns rows into frames.

mod backlog;
mod buffer;
mod feed;
mod handler;
mod seen_rows;
mod serve;
mod session;
mod shares;
mod socket;
mod subscription;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use axum::Router;
use larch_api::Tenancy;
use larch_routes::queries::{LEGACY_TAIL, TAIL};
use larch_runtime::{FairQueue, Handlers, ReadThreads, Scope};
use larch_types::TenantId;
use parking_lot::Mutex;

use self::shares::{Share, Shares};
use crate::deps::Deps;

/// All tails of the process.
pub(crate) struct Tails {
    deps: Arc<Deps>,
    tenancy: Tenancy,
    /// Set when the role starts.
    scope: OnceLock<Scope>,
    open_by_tenant: Mutex<HashMap<TenantId, u32>>,
    shares: Shares,
    /// Permits for reading a backlog.
    backlogs: FairQueue,
    /// Parse queries, and serve tails with long ones.
    parsers: ReadThreads,
    /// Run the stages of queries. A tail that waited for one of these threads would not notice that its client has left.
    evaluators: ReadThreads,
}

/// How many backlogs of a tenant are read at the same time. Each may use as much memory as a query, and they do not wait
/// in the queue of the query-frontend.
const BACKLOGS_PER_TENANT: usize = 4;

/// Seven tenants with slow backlogs still leave one free.
const MAX_BACKLOGS: usize = 32;

/// Counts as open until it is dropped.
struct OpenTail<'a> {
    tails: &'a Tails,
    tenant: TenantId,
    _share: Share,
    _gauge: larch_telemetry::GaugeGuard,
}

impl Tails {
    pub(crate) fn new(deps: Arc<Deps>, tenancy: Tenancy) -> Arc<Self> {
        Arc::new(Self {
            parsers: ReadThreads::new(&deps.env),
            evaluators: ReadThreads::new(&deps.env),
            deps,
            tenancy,
            scope: OnceLock::new(),
            open_by_tenant: Mutex::default(),
            shares: Shares::default(),
            backlogs: FairQueue::new(MAX_BACKLOGS, BACKLOGS_PER_TENANT),
        })
    }

    /// Tails have a scope of their own, because they stop before the role does.
    pub(crate) fn start(&self, scope: &Scope) {
        self.scope.get_or_init(|| scope.child());
    }

    /// Ends all tails. Their clients reconnect.
    pub(crate) fn stop(&self) {
        if let Some(scope) = self.scope.get() {
            scope.cancel();
        }
    }

    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        Handlers::new(Arc::clone(self))
            .add(&TAIL, handler::current)
            .add(&LEGACY_TAIL, handler::legacy)
            .into_router()
    }

    /// Registers a new tail. Returns the error text if there are too many; the text for the tenant's limit is
    /// Loki's.
    fn open(&self, tenant: &TenantId) -> Result<OpenTail<'_>, String> {
        let limit = self.deps.limits.limits(tenant).max_concurrent_tail_requests;
        let mut open = self.open_by_tenant.lock();
        let count = open.get(tenant).copied().unwrap_or(0).saturating_add(1);
        if limit > 0 && count > limit {
            return Err(format!(
                "max concurrent tail requests limit exceeded, count > limit ({count} > {limit})"
            ));
        }
        let share =
            self.shares.enter().ok_or("too many live tails are open in this process, try again later")?;
        open.insert(tenant.clone(), count);
        Ok(OpenTail {
            tails: self,
            tenant: tenant.clone(),
            _share: share,
            _gauge: self.deps.metrics.tails.hold(1),
        })
    }
}

impl Drop for OpenTail<'_> {
    fn drop(&mut self) {
        let mut open = self.tails.open_by_tenant.lock();
        if let Some(count) = open.get_mut(&self.tenant) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.tenant);
            }
        }
    }
}
