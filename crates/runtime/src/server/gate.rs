//! Limits the number of concurrent requests, and refuses new ones during shutdown.
//!
//! A tenant gets at most as many requests as remain free, so that its slow requests cannot lock out other tenants.

use std::collections::HashMap;
use std::sync::Arc;

use http::{HeaderMap, HeaderValue};
use tokio::sync::watch;

/// More requests in flight would only wait for memory and processors. Endpoints have lower bounds of their own.
pub(super) const MAX_IN_FLIGHT: usize = 4_096;

/// The gate only reads the first name in this header. Endpoints validate it.
const TENANT_HEADER: &str = "x-scope-orgid";

/// Counts open requests. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Gate(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    bound: usize,
    state: watch::Sender<GateState>,
}

#[derive(Debug)]
struct GateState {
    inside: usize,
    /// Open requests by tenant. No count is 0.
    tenants: HashMap<HeaderValue, usize>,
    open: bool,
}

/// Reasons to refuse a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum GateError {
    #[error("too many requests in flight, try again later")]
    Full,
    #[error("Application is stopping")]
    Stopping,
}

/// Counts one request until its response is written.
#[derive(Debug)]
pub(super) struct Pass {
    gate: Gate,
    tenant: Option<HeaderValue>,
}

impl Gate {
    pub(super) fn new(bound: usize) -> Self {
        let state = GateState { inside: 0, tenants: HashMap::new(), open: true };
        Self(Arc::new(Inner { bound, state: watch::Sender::new(state) }))
    }

    pub(super) fn enter(&self, headers: &HeaderMap) -> Result<Pass, GateError> {
        let tenant = first_tenant(headers);
        let mut outcome = Ok(());
        self.0.state.send_if_modified(|state| {
            let own = tenant.as_ref().and_then(|tenant| state.tenants.get(tenant)).copied().unwrap_or(0);
            if !state.open {
                outcome = Err(GateError::Stopping);
            } else if state.inside + own >= self.0.bound {
                outcome = Err(GateError::Full);
            } else {
                state.inside += 1;
                state.tenants.extend(tenant.clone().map(|tenant| (tenant, own + 1)));
            }
            outcome.is_ok()
        });
        outcome.map(|()| Pass { gate: self.clone(), tenant })
    }

    /// Refuses all further requests.
    pub(super) fn close(&self) {
        self.0.state.send_modify(|state| state.open = false);
    }

    /// Resolves once there are no open requests.
    ///
    /// # Cancel safety
    /// May be dropped and called again.
    pub(super) async fn empty(&self) {
        let mut state = self.0.state.subscribe();
        // The sender is a field of `self`, so waiting cannot fail.
        drop(state.wait_for(|state| state.inside == 0).await);
    }
}

/// `acme:note` and `acme|acme` are requests of `acme`.
fn first_tenant(headers: &HeaderMap) -> Option<HeaderValue> {
    let name = headers.get(TENANT_HEADER)?.as_bytes().split(|byte| matches!(byte, b'|' | b':')).next()?;
    HeaderValue::from_bytes(name.trim_ascii()).ok()
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.gate.0.state.send_modify(|state| {
            state.inside = state.inside.saturating_sub(1);
            if let Some(tenant) = self.tenant.take()
                && let Some(own @ 2..) = state.tenants.remove(&tenant)
            {
                state.tenants.insert(tenant, own - 1);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn counts_bounds_and_empties() {
        let gate = Gate::new(2);
        let first = gate.enter(&HeaderMap::new()).unwrap();
        let second = gate.enter(&HeaderMap::new()).unwrap();
        assert_eq!(gate.enter(&HeaderMap::new()).err(), Some(GateError::Full));
        drop(first);
        let third = gate.enter(&HeaderMap::new()).unwrap();
        gate.close();
        assert_eq!(gate.enter(&HeaderMap::new()).err(), Some(GateError::Stopping));
        let leaving = async {
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            drop((second, third));
        };
        futures_util::future::join(gate.empty(), leaving).await;
    }

    #[test]
    fn a_tenant_gets_as_many_requests_as_remain_free() {
        let gate = Gate::new(8);
        let fill = |tenant: &'static str| -> Vec<Pass> {
            let mut headers = HeaderMap::new();
            headers.insert(TENANT_HEADER, HeaderValue::from_static(tenant));
            std::iter::from_fn(|| gate.enter(&headers).ok()).collect()
        };
        let passes = ["a", "b", "c"].map(fill);
        assert_eq!(passes.each_ref().map(Vec::len), [4, 2, 1]);
        assert_eq!(["a:1", "a|a", " a |b"].map(|alias| fill(alias).len()), [0, 0, 0]);
        drop(passes);
        assert!(gate.0.state.borrow().tenants.is_empty());
    }
}
