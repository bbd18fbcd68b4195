//! Remote write: sends the samples of rules to Prometheus and compatible systems.
//!
//! ```text
//! rule group ── write-ahead log ── queue of each target ── HTTP
//! ```
//!
//! Samples are durable before they are sent, and the log keeps them until all targets have them. After a restart, those
//! that are left are sent first.

mod client;
mod log;
mod metrics;
mod queue;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use larch_limits::RemoteWriteSettings;
use larch_proto::{RemoteSample, encode_remote_write};
use larch_role::{Host, TenantLimits};
use larch_rules::Series;
use larch_runtime::{Env, Scope, StartError};
use larch_types::{Labels, TenantId, Timestamp};
use larch_wal::LogMetrics;
use parking_lot::Mutex;
use tracing::{error, warn};

use crate::group::GroupId;
use crate::settings::{RemoteWriteClients, RulerSettings, WalSettings};
use client::RemoteClient;
use log::{BUDGET_BYTES, Record, SampleLog};
use metrics::RemoteMetrics;
use queue::{Queue, Target};

/// Prometheus' marker for the end of a series: a NaN with these bits.
const STALE: u64 = 0x7ff0_0000_0000_0002;

pub(crate) struct RemoteWrite {
    env: Env,
    limits: TenantLimits,
    clients: RemoteWriteClients,
    wal: WalSettings,
    open_dir: larch_role::OpenDir,
    metrics: RemoteMetrics,
    log_metrics: LogMetrics,
    /// Set when the ruler starts, if remote write is enabled.
    running: OnceLock<Resources>,
    /// Series of the last evaluation of each group, to mark those that end.
    last: Mutex<BTreeMap<GroupId, BTreeSet<Labels>>>,
    targets: Mutex<BTreeMap<TenantId, Targets>>,
}

struct Resources {
    log: SampleLog,
    scope: Scope,
}

/// The targets of a tenant.
#[derive(Default)]
struct Targets {
    settings: BTreeMap<String, RemoteWriteSettings>,
    /// By the name of the target.
    queues: BTreeMap<String, Arc<Queue>>,
}

impl RemoteWrite {
    pub(crate) fn new(host: &Host, settings: &RulerSettings) -> Self {
        Self {
            env: host.env.clone(),
            limits: host.limits.clone(),
            clients: settings.remote_write.clone(),
            wal: settings.wal.clone(),
            open_dir: Arc::clone(&host.open_dir),
            metrics: RemoteMetrics::new(&host.metrics),
            log_metrics: LogMetrics::of_ruler(&host.metrics, &host.env),
            running: OnceLock::new(),
            last: Mutex::default(),
            targets: Mutex::default(),
        }
    }

    /// Opens the log and sends what is left in it.
    pub(crate) async fn start(self: &Arc<Self>, scope: &Scope) -> Result<(), StartError> {
        if !self.clients.enabled {
            return Ok(());
        }
        let opened = SampleLog::open(
            &self.wal,
            BUDGET_BYTES,
            &self.open_dir,
            self.log_metrics.clone(),
            &self.env,
            scope,
        )
        .await?;
        // A ruler starts once.
        drop(self.running.set(Resources { log: opened.log.clone(), scope: scope.clone() }));
        for record in opened.left {
            self.queue(record);
        }
        let remote = Arc::clone(self);
        let mut written = opened.written;
        scope.spawn("remote-write", async move {
            while let Some(records) = written.next().await {
                for record in records {
                    remote.queue(record);
                }
            }
        });
        Ok(())
    }

    /// Writes the samples of an evaluation to the log. Without targets, they are dropped.
    pub(crate) fn write(&self, id: &GroupId, now: Timestamp, series: Vec<Series>) {
        let Some(running) = self.running.get() else { return };
        if self.queues(running, &id.tenant).is_empty() {
            return;
        }
        let samples = self.with_stale_markers(id, now, series);
        if samples.is_empty() {
            return;
        }
        let count = u32::try_from(samples.len()).unwrap_or(u32::MAX);
        let tenant = id.tenant.as_str();
        match running.log.append(&id.tenant, now, count, Bytes::from(encode_remote_write(samples))) {
            Ok(()) => self.metrics.appended.with([tenant]).add(u64::from(count)),
            Err(error) => {
                self.metrics.failed_appends.with([tenant]).add(u64::from(count));
                warn!(group = %id, %error, "samples of rules are lost");
            }
        }
    }

    /// Forgets a group that this ruler no longer evaluates. Its series continue on another ruler, or end there.
    pub(crate) fn forget(&self, id: &GroupId) {
        self.last.lock().remove(id);
    }

    /// The samples, and markers for series that the group does not write any more.
    fn with_stale_markers(&self, id: &GroupId, time: Timestamp, series: Vec<Series>) -> Vec<RemoteSample> {
        let labels: BTreeSet<Labels> = series.iter().map(|series| series.labels.clone()).collect();
        let mut samples: Vec<RemoteSample> =
            series.iter().map(|series| sample(&series.labels, series.value, time)).collect();
        let before = self.last.lock().insert(id.clone(), labels.clone()).unwrap_or_default();
        samples.extend(before.difference(&labels).map(|ended| sample(ended, f64::from_bits(STALE), time)));
        samples
    }

    fn queue(&self, record: Record) {
        let Some(running) = self.running.get() else { return };
        let queues = self.queues(running, &record.tenant);
        running.log.expect(&record, queues.len());
        for queue in queues {
            queue.push(record.clone());
        }
    }

    /// The queues of the current targets of a tenant.
    fn queues(&self, running: &Resources, tenant: &TenantId) -> Vec<Arc<Queue>> {
        let settings = self.settings_of(tenant);
        let mut all = self.targets.lock();
        let targets = all.entry(tenant.clone()).or_default();
        // A target has no queue while its certificates cannot be read.
        if targets.settings != settings || settings.keys().any(|name| !targets.queues.contains_key(name)) {
            targets.settings = settings;
            self.update_queues(running, tenant, targets);
        }
        let open: Vec<_> = targets.queues.values().filter(|queue| !queue.is_closed()).cloned().collect();
        self.metrics.ready.with([tenant.as_str()]).set(i64::from(!open.is_empty()));
        open
    }

    fn update_queues(&self, running: &Resources, tenant: &TenantId, targets: &mut Targets) {
        for (name, queue) in &targets.queues {
            queue.set_closed(!targets.settings.contains_key(name));
        }
        for (name, settings) in &targets.settings {
            let org = self.clients.add_org_id_header.then_some(tenant);
            let client = match RemoteClient::new(settings, org) {
                Ok(client) => client,
                Err(error) => {
                    error!(tenant = tenant.as_str(), target = name, %error, "cannot write samples to a target");
                    continue;
                }
            };
            let shown_name = if settings.name.is_empty() { name } else { &settings.name };
            let metrics = self.metrics.of(tenant, shown_name, &client.url);
            let target = Target { client, settings: settings.queue_config.clone(), metrics };
            if let Some(queue) = targets.queues.get(name) {
                queue.set_target(target);
                continue;
            }
            let queue = Arc::new(Queue::new(self.env.clone(), target, running.log.clone()));
            running.scope.spawn("remote-write-queue", queue::run(Arc::clone(&queue), running.scope.clone()));
            targets.queues.insert(name.clone(), queue);
        }
    }

    /// The ruler's targets, with those of the tenant in their place.
    fn settings_of(&self, tenant: &TenantId) -> BTreeMap<String, RemoteWriteSettings> {
        let limits = self.limits.limits(tenant);
        if limits.ruler_remote_write_disabled {
            return BTreeMap::new();
        }
        let mut settings = self.clients.clients.clone();
        for (name, own) in &limits.ruler_remote_write_config {
            let mut own = own.clone();
            if let Some(common) = settings.get(name).filter(|_| own.url.is_empty()) {
                own.url.clone_from(&common.url);
                if own.proxy_url.is_empty() {
                    own.proxy_url.clone_from(&common.proxy_url);
                }
            }
            settings.insert(name.clone(), own);
        }
        settings.retain(|_, target| !target.url.is_empty());
        settings
    }
}

fn sample(labels: &Labels, value: f64, time: Timestamp) -> RemoteSample {
    let labels = labels.iter().map(|label| (label.name.to_string(), label.value.to_string()));
    RemoteSample { labels: labels.collect(), value, time }
}
