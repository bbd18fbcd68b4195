//! Writes each change of an alert as a log line of its tenant.
//!
//! ```text
//! {service_name="alert-history", rule_group="checkout", rule_namespace="shop"}
//! {"level":"warn","alertname":"CheckoutErrors","from":"pending","to":"firing","value":"15","labels":{…},"annotations":{…}}
//! ```

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use larch_api::ALERT_HISTORY;
use larch_logql::MemoryPool;
use larch_membership::ServiceKind;
use larch_proto::{PushRequest, encode_loki_push};
use larch_rpc::{CallError, Deadline};
use larch_rules::{AlertState, Transition};
use larch_runtime::Scope;
use larch_types::{ByteSize, ErrorKind, Labels, TenantId, Timestamp};
use serde_json::{Map, Value, json};
use tracing::warn;

use crate::group::GroupId;
use crate::services::Services;
use crate::work::{FairQueue, TenantMemory, Workers};

/// Memory for the waiting changes of a tenant: about 10,000 of them.
const MAX_WAITING: ByteSize = ByteSize::mib(16);
/// Memory of a waiting change besides its texts.
const CHANGE_BYTES: usize = 1 << 10;
/// A tenant gets one of them, because its pushes may be refused and repeated.
const PARALLEL_PUSHES: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(10);
const TRIES: u32 = 5;
const DELAY: Duration = Duration::from_secs(1);

pub(crate) struct History {
    services: Services,
    workers: Workers,
    pushes: FairQueue,
    memory: TenantMemory,
    /// Set when the ruler starts.
    scope: OnceLock<Scope>,
}

impl History {
    pub(crate) fn new(services: Services, workers: Workers, pool: &Arc<MemoryPool>) -> Self {
        let pushes = FairQueue::new(PARALLEL_PUSHES, 1);
        let memory = TenantMemory::new(pool, MAX_WAITING);
        Self { services, workers, pushes, memory, scope: OnceLock::new() }
    }

    pub(crate) fn start(&self, scope: &Scope) {
        // A ruler starts once.
        drop(self.scope.set(scope.clone()));
    }

    /// Pushes the changes in the background.
    pub(crate) fn record(self: &Arc<Self>, id: &GroupId, transitions: Vec<Transition>) {
        let Some(scope) = self.scope.get().filter(|_| !transitions.is_empty()) else { return };
        let mut memory = self.memory.of(&id.tenant);
        if memory.take(transitions.iter().map(waiting_bytes).sum()).is_err() {
            warn!(group = %id, "changes of alerts are missing in the history: too many wait to be stored");
            return;
        }
        let history = Arc::clone(self);
        let id = id.clone();
        let inner = scope.clone();
        scope.spawn("alert-history", async move {
            let _memory = memory;
            if let Some(Err(error)) = inner.until_cancelled(history.write(&id, transitions)).await {
                warn!(group = %id, %error, "changes of alerts are missing in the history");
            }
        });
    }

    async fn write(&self, id: &GroupId, transitions: Vec<Transition>) -> Result<(), CallError> {
        let _turn = self.pushes.turn(&id.tenant).await;
        let labels =
            Labels::from_pairs([ALERT_HISTORY, ("rule_namespace", &id.namespace), ("rule_group", &id.name)]);
        let body = self.workers.run(&id.tenant, move |_| {
            let lines: Vec<(Timestamp, String)> =
                transitions.iter().map(|transition| (transition.at, line(transition).to_string())).collect();
            encode_loki_push(labels.unwrap_or_default().canonical(), lines)
        });
        let body = body.await.map_err(|error| CallError::new(ErrorKind::Internal, error.to_string()))?;
        store(&self.services, &id.tenant, Bytes::from(body)).await
    }
}

fn waiting_bytes(transition: &Transition) -> usize {
    let annotations: usize = transition.annotations.iter().map(|(name, text)| name.len() + text.len()).sum();
    CHANGE_BYTES + transition.labels.canonical().len() + annotations
}

fn line(transition: &Transition) -> Value {
    let labels: Map<String, Value> =
        transition.labels.iter().map(|label| (label.name.to_string(), (*label.value).into())).collect();
    json!({
        "level": if transition.to == AlertState::Firing { "warn" } else { "info" },
        "alertname": transition.labels.get("alertname"),
        "from": transition.from.unwrap_or(AlertState::Inactive).to_string(),
        "to": transition.to.to_string(),
        "value": transition.value.to_string(),
        "labels": labels,
        "annotations": transition.annotations,
    })
}

async fn store(services: &Services, tenant: &TenantId, body: Bytes) -> Result<(), CallError> {
    let mut tries = 0;
    loop {
        let pushed = push(services, tenant, body.clone()).await;
        tries += 1;
        match pushed {
            Err(error) if tries < TRIES && is_temporary(error.kind()) => {
                services.env.sleep(services.env.random.jitter(DELAY * tries, 0.2)).await;
            }
            pushed => return pushed,
        }
    }
}

async fn push(services: &Services, tenant: &TenantId, body: Bytes) -> Result<(), CallError> {
    let addresses = services.addresses(ServiceKind::Distributor);
    let address =
        addresses.first().ok_or_else(|| CallError::new(ErrorKind::Unavailable, "no distributor is known"))?;
    let context = services.context(tenant, Deadline::after(TIMEOUT));
    services.transport.pushes(address).push(context, PushRequest { body }).await
}

fn is_temporary(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::Unavailable | ErrorKind::Timeout | ErrorKind::TooMany | ErrorKind::Internal)
}
