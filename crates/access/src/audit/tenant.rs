//! Pushes a copy of each record to the audit tenant, for queries and alerts.
//!
//! ```text
//! {service_name="larch-audit", process="larch-0"}
//! ```
//!
//! The copies wait only in memory, so they can have gaps. The log in the object store is the complete one.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use larch_membership::ServiceKind;
use larch_proto::{PushRequest, encode_loki_push};
use larch_role::Host;
use larch_rpc::{CallContext, CallError, TenantContext};
use larch_telemetry::{Counter, Registry, Spec, Throttle};
use larch_types::{ErrorKind, Labels, TenantId, Timestamp};
use parking_lot::Mutex;
use tracing::warn;

const PUSH_EVERY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);
/// About 10,000 records.
const MAX_WAITING_BYTES: usize = 8 << 20;
/// Far below the default burst of a tenant and of a stream.
const MAX_PUSH_BYTES: usize = 512 << 10;
const LOG_EVERY: Duration = Duration::from_mins(1);

const DROPPED: Spec<0> = Spec {
    name: "larch_audit_tenant_dropped_records_total",
    help: "Records that the audit tenant may lack. The audit log in the object store still has them.",
    labels: [],
};

type Lines = Vec<(Timestamp, String)>;

pub(super) struct TenantFeed {
    host: Host,
    tenant: TenantId,
    waiting: Mutex<Waiting>,
    /// The lines of the push that has not succeeded yet.
    sending: tokio::sync::Mutex<Lines>,
    dropped: Counter,
}

#[derive(Default)]
struct Waiting {
    lines: VecDeque<(Timestamp, String)>,
    bytes: usize,
}

impl TenantFeed {
    pub(super) fn declare(metrics: &Registry) {
        metrics.counter(DROPPED);
    }

    pub(super) fn new(host: &Host, tenant: TenantId) -> Self {
        let (waiting, sending) = Default::default();
        Self { host: host.clone(), tenant, waiting, sending, dropped: host.metrics.counter(DROPPED).with([]) }
    }

    pub(super) fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    /// Never waits.
    pub(super) fn add(&self, lines: Vec<String>) {
        let now = self.host.env.clock.now();
        let mut waiting = self.waiting.lock();
        for line in lines {
            if waiting.bytes + line.len() > MAX_WAITING_BYTES {
                self.dropped.inc();
                continue;
            }
            waiting.bytes += line.len();
            waiting.lines.push_back((now, line));
        }
    }

    /// Pushes until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        let env = &self.host.env;
        let throttle = Throttle::new(1, LOG_EVERY);
        let begun = env.clock.monotonic();
        loop {
            env.sleep(PUSH_EVERY).await;
            // Pushes fail while the cluster starts.
            if let Err(error) = self.push_waiting().await
                && env.clock.monotonic().since(begun) > LOG_EVERY
                && throttle.admit(env.clock.monotonic()).is_some()
            {
                warn!(%error, "cannot push records to the audit tenant");
            }
        }
    }

    /// Can be dropped at any time.
    pub(super) async fn push_waiting(&self) -> Result<(), CallError> {
        let mut sending = self.sending.lock().await;
        loop {
            if sending.is_empty() {
                *sending = self.take();
            }
            if sending.is_empty() {
                return Ok(());
            }
            let pushed = Box::pin(self.push(sending.clone())).await;
            match &pushed {
                Ok(()) => {}
                Err(error) if is_temporary(error.kind()) => return pushed,
                Err(_) => self.dropped.add(sending.len() as u64),
            }
            sending.clear();
            pushed?;
        }
    }

    fn take(&self) -> Lines {
        let mut waiting = self.waiting.lock();
        let mut lines = Vec::new();
        let mut bytes = 0;
        while bytes < MAX_PUSH_BYTES
            && let Some((time, line)) = waiting.lines.pop_front()
        {
            bytes += line.len();
            lines.push((time, line));
        }
        waiting.bytes -= bytes;
        lines
    }

    async fn push(&self, lines: Lines) -> Result<(), CallError> {
        let Host { env, members, transport, here, .. } = &self.host;
        let mut addresses: Vec<_> =
            members.view().active(ServiceKind::Distributor).map(|member| member.address.clone()).collect();
        if addresses.contains(here) {
            addresses = vec![here.clone()];
        }
        let address = addresses.get(env.random.below(addresses.len() as u64) as usize);
        let address =
            address.ok_or_else(|| CallError::new(ErrorKind::Unavailable, "no distributor is known"))?;

        let process = members.own_process().name.clone();
        let labels = Labels::from_pairs([("service_name", "larch-audit"), ("process", process.as_str())]);
        let body = encode_loki_push(labels.unwrap_or_default().canonical(), lines).into();
        let call = CallContext::background(env.random.next_u128(), TIMEOUT);
        transport
            .pushes(address)
            .push(TenantContext { tenant: self.tenant.clone(), call }, PushRequest { body })
            .await
    }
}

fn is_temporary(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::Unavailable | ErrorKind::Timeout | ErrorKind::TooMany | ErrorKind::Internal)
}
