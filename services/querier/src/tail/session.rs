//! Parameters of one live tail, and the limits that it must meet.

use std::sync::Arc;
use std::time::Duration;

use larch_api::{Denial, SharedAuthority, TailRequest, TailShape};
use larch_proto::AccessPolicy;
use larch_rpc::{CallContext, CallError, Deadline};
use larch_types::{ErrorKind, RequestId, TenantId, Timestamp, TraceContext};

use super::Tails;

/// How often a tail checks that its credential is still valid.
const RECHECK_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Session {
    pub(super) tails: Arc<Tails>,
    pub(super) tenant: TenantId,
    pub(super) policy: AccessPolicy,
    pub(super) authority: SharedAuthority,
    pub(super) request: TailRequest,
    pub(super) shape: TailShape,
    pub(super) id: RequestId,
    /// Span of the HTTP request.
    pub(super) span: tracing::Span,
}

impl Session {
    /// Checks the tenant's limits. Returns the start of the backlog, or Loki's error text.
    pub(super) fn check_limits(&self) -> Result<Timestamp, String> {
        let limits = self.tails.deps.limits.limits(&self.tenant);
        let limit = self.request.limit;
        let max = limits.max_entries_limit_per_query;
        if max > 0 && limit > max {
            return Err(format!(
                "max entries limit per query exceeded, limit > max_entries_limit_per_query ({limit} > {max})"
            ));
        }
        let now = self.tails.deps.env.clock.now();
        let mut start = self.request.start;
        if limits.max_query_lookback > larch_types::Span::ZERO {
            start = start.max(now.minus(limits.max_query_lookback));
        }
        let length = now.since(start);
        let max = limits.max_query_length;
        if max > larch_types::Span::ZERO && length > max {
            let length = length.to_go();
            let max = max.to_prometheus();
            return Err(format!(
                "the query time range exceeds the limit (query length: {length}, limit: {max})"
            ));
        }
        Ok(start)
    }

    /// Returns when the credential has expired or is revoked, or its grants have changed.
    pub(super) async fn wait_for_denial(&self) -> Denial {
        loop {
            self.tails.deps.env.sleep(RECHECK_EVERY).await;
            if let Err(denial) = self.authority.recheck() {
                return denial;
            }
        }
    }

    pub(super) fn call_context(&self, timeout: Duration) -> Result<CallContext, CallError> {
        let random = &self.tails.deps.env.random;
        let trace = larch_telemetry::outgoing_trace(&self.span)
            .or_else(|| TraceContext::new(random.next_u128(), random.next_u64(), 0))
            .ok_or_else(|| CallError::new(ErrorKind::Internal, "no trace id"))?;
        Ok(CallContext { request: self.id.clone(), trace, deadline: Deadline::after(timeout) })
    }
}
