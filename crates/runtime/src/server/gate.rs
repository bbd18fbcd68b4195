//! Limits the number of concurrent requests, and refuses new ones during shutdown.
//!
//! A tenant gets at most as many requests as remain free, so that its slow requests cannot lock out other tenants.

use std::collections::HashMap;

use http::{HeaderMap, HeaderValue};
use tokio::sync::watch;

/// More requests in flight would only wait for memory and processors. Endpoints have lower bounds of their own.
pub(super) const MAX_IN_FLIGHT: usize = 4_096;

/// The gate only reads the first name in this header. Endpoints validate it.
const TENANT_HEADER: &str = "x-scope-orgid";

/// Counts open requests. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Gate {
    bound: usize,
    requests: watch::Sender<OpenRequests>,
}

#[derive(Debug)]
struct OpenRequests {
    total: usize,
    /// Open requests by tenant. No count is 0.
    tenants: HashMap<HeaderValue, usize>,
    is_accepting: bool,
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
pub(super) struct GatePermit {
    gate: Gate,
    tenant: Option<HeaderValue>,
}

impl Gate {
    pub(super) fn new(bound: usize) -> Self {
        let requests = OpenRequests { total: 0, tenants: HashMap::new(), is_accepting: true };
        Self { bound, requests: watch::Sender::new(requests) }
    }

    pub(super) fn enter(&self, headers: &HeaderMap) -> Result<GatePermit, GateError> {
        let tenant = first_tenant(headers);
        let mut outcome = Ok(());
        self.requests.send_if_modified(|requests| {
            let own = tenant.as_ref().and_then(|tenant| requests.tenants.get(tenant)).copied().unwrap_or(0);
            if !requests.is_accepting {
                outcome = Err(GateError::Stopping);
            } else if requests.total + own >= self.bound {
                outcome = Err(GateError::Full);
            } else {
                requests.total += 1;
                requests.tenants.extend(tenant.clone().map(|tenant| (tenant, own + 1)));
            }
            outcome.is_ok()
        });
        outcome.map(|()| GatePermit { gate: self.clone(), tenant })
    }

    /// Refuses all further requests.
    pub(super) fn close(&self) {
        self.requests.send_modify(|requests| requests.is_accepting = false);
    }

    /// Resolves once there are no open requests.
    ///
    /// # Cancel safety
    /// May be dropped and called again.
    pub(super) async fn empty(&self) {
        let mut requests = self.requests.subscribe();
        // The sender is a field of `self`, so waiting cannot fail.
        drop(requests.wait_for(|requests| requests.total == 0).await);
    }
}

/// `acme:note` and `acme|acme` are requests of `acme`.
fn first_tenant(headers: &HeaderMap) -> Option<HeaderValue> {
    let name = headers.get(TENANT_HEADER)?.as_bytes().split(|byte| matches!(byte, b'|' | b':')).next()?;
    HeaderValue::from_bytes(name.trim_ascii()).ok()
}

impl Drop for GatePermit {
    fn drop(&mut self) {
        self.gate.requests.send_modify(|requests| {
            requests.total = requests.total.saturating_sub(1);
            if let Some(tenant) = self.tenant.take()
                && let Some(own @ 2..) = requests.tenants.remove(&tenant)
            {
                requests.tenants.insert(tenant, own - 1);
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
        let fill = |tenant: &'static str| -> Vec<GatePermit> {
            let mut headers = HeaderMap::new();
            headers.insert(TENANT_HEADER, HeaderValue::from_static(tenant));
            std::iter::from_fn(|| gate.enter(&headers).ok()).collect()
        };
        let passes = ["a", "b", "c"].map(fill);
        assert_eq!(passes.each_ref().map(Vec::len), [4, 2, 1]);
        assert_eq!(["a:1", "a|a", " a |b"].map(|alias| fill(alias).len()), [0, 0, 0]);
        drop(passes);
        assert!(gate.requests.borrow().tenants.is_empty());
    }
}
