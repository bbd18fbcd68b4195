//! The write path: checks a push, logs it, applies it to memory and answers.
//!
//! ```text
//! append() ── limits ──▶ log (synced in batches) ──▶ apply_committed() ── answer ──▶ append()
//! ```

mod apply;
mod attempts;
mod backpressure;
mod limits;
mod metrics;
mod refusal;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use larch_proto::{AppendRequest, AppendResponse, AppendStream, Attempt, pack_rows};
use larch_role::TenantLimits;
use larch_rpc::CallError;
use larch_types::{ErrorKind, TenantId};
use larch_wal::AppendError;
use tokio::sync::oneshot;

use crate::record::PushOrigin;
use crate::shared::Shared;
use crate::shared::log::{PendingPush, Waiter};
use crate::tenants::{Tenant, for_each_part};

pub(crate) use apply::apply_committed;
pub(crate) use metrics::WriteMetrics;

/// Rough memory of a row besides its bytes: its columns and its entry in the table of row identities.
const ROW_BYTES: usize = 100;

pub(crate) struct Writer {
    shared: Arc<Shared>,
    limits: TenantLimits,
    /// How many refused rows an error text names; 0 names all.
    max_named_rows: u32,
    metrics: WriteMetrics,
    /// Set when the ingester shuts down.
    is_stopped: AtomicBool,
}

impl Writer {
    pub(crate) fn new(
        shared: Arc<Shared>,
        limits: TenantLimits,
        max_named_rows: u32,
        metrics: WriteMetrics,
    ) -> Self {
        Self { shared, limits, max_named_rows, metrics, is_stopped: AtomicBool::new(false) }
    }

    /// Refuses all further pushes. Returns `false` if it did already.
    pub(crate) fn stop(&self) -> bool {
        !self.is_stopped.swap(true, Ordering::SeqCst)
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::SeqCst)
    }

    /// Takes one push. The answer has an outcome for each stream, in the order of the request.
    ///
    /// # Cancel safety
    /// A caller that goes away only loses the answer. A push that is in the log is applied.
    pub(crate) async fn append(
        &self,
        tenant: &TenantId,
        request: AppendRequest,
        mut attempt: Option<Attempt>,
    ) -> Result<AppendResponse, CallError> {
        let Shared { env, node, tenants, log, capacity, .. } = &*self.shared;
        let guard = log.count_push();
        if self.is_stopped() {
            return Err(shutting_down());
        }
        let needed = request.streams.iter().map(memory_bytes).sum();
        capacity.check_memory(needed)?;
        capacity.check_disk()?;
        let tenant = tenants.find_or_create(tenant);
        capacity.check_share(&tenant, needed)?;
        backpressure::check_flushes(&tenant)?;
        if request.is_import {
            backpressure::check_import(capacity, &tenant)?;
        }
        backpressure::wait_for_flushes(env, &tenant).await;
        check_rows(&tenant, &request)?;
        let primaries = attempt.as_ref().map_or(1, |attempt| attempt.primaries);
        let (request, mut outcomes) = limits::apply(self, &tenant, request, primaries);
        if request.streams.is_empty() {
            return Ok(AppendResponse { node: node.id(), outcomes });
        }
        if let Some(attempt) = attempt.as_mut().filter(|_| request.streams.len() < outcomes.len()) {
            // The log must not have the refused streams.
            attempt.rows = pack_rows(&request)
                .map_err(|error| CallError::new(ErrorKind::TooLarge, error.to_string()))?;
        }
        let origin = attempt.map_or(PushOrigin::Local, PushOrigin::Primary);
        let (answer, answered) = oneshot::channel();
        let push = PendingPush { tenant, request: Arc::new(request), origin, answer, _guard: guard };
        if let Err((error, waiter)) = log.submit_push(push) {
            if let Waiter::Push(push) = waiter {
                limits::refund(self, &push);
            }
            capacity.signal_shortage();
            return Err(refused(&error));
        }
        let applied = answered.await.map_err(|_| shutting_down())??;
        let mut duplicates = applied.duplicates.into_iter();
        for outcome in outcomes.iter_mut().filter(|outcome| outcome.refusal.is_none()) {
            if let Some(duplicates) = duplicates.next() {
                outcome.duplicate_rows = duplicates.rows;
                outcome.duplicate_bytes = duplicates.bytes;
                outcome.duplicate_metadata_bytes = duplicates.metadata_bytes;
            }
        }
        Ok(AppendResponse { node: node.id(), outcomes })
    }
}

/// Refuses a push with rows that could not be applied, before it is logged.
fn check_rows(tenant: &Tenant, request: &AppendRequest) -> Result<(), CallError> {
    let mut room = tenant.rows.room();
    for stream in &request.streams {
        let mut refusal = None;
        let parsed = for_each_part(request, stream, |part| {
            if refusal.is_none() {
                refusal = tenant.rows.check(part, &mut room).err();
            }
        });
        parsed.map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
        if let Some(error) = refusal {
            return Err(CallError::new(error.kind(), error.to_string()));
        }
    }
    Ok(())
}

fn memory_bytes(stream: &AppendStream) -> usize {
    let mut bytes = stream.labels.len();
    for entry in &stream.entries {
        bytes += entry.line.len() + ROW_BYTES;
        for pair in &entry.metadata {
            bytes += pair.name.as_bytes().len() + pair.value.as_bytes().len();
        }
    }
    bytes
}

fn refused(error: &AppendError) -> CallError {
    CallError::new(error.kind(), error.to_string())
}

fn shutting_down() -> CallError {
    CallError::new(ErrorKind::Unavailable, "Ingester is shutting down")
}
