//! Notifications to Alertmanagers.
//!
//! Each Alertmanager of a tenant has a queue with the newest notification of each alert. A failed batch stays in the
//! queue and is sent again, until a newer notification replaces it or the alert is over.

mod alertmanager;
mod discovery;
mod queue;
mod resolver;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use larch_limits::{AlertmanagerSettings, shown_url};
use larch_relabel::Relabeling;
use larch_role::{Host, TenantLimits};
use larch_runtime::{Env, Scope};
use larch_telemetry::{Counter, DURATION_BUCKETS, Family, Gauge, Histogram, Registry, Spec};
use larch_types::{TenantId, Timestamp};
use parking_lot::Mutex;
use tracing::{error, warn};

use crate::settings::RulerSettings;
use alertmanager::Alertmanager;
use discovery::discover;
use queue::Queue;

/// An alert as Alertmanagers get it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Notification {
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) starts_at: Timestamp,
    /// The end of a resolved alert. Alertmanagers resolve others at this time if they hear nothing more.
    pub(crate) ends_at: Timestamp,
    pub(crate) is_resolved: bool,
    pub(crate) generator_url: String,
}

pub(crate) struct Notifier {
    env: Env,
    limits: TenantLimits,
    /// For tenants without Alertmanagers of their own.
    common: AlertmanagerSettings,
    metrics: NotifierMetrics,
    targets: Mutex<BTreeMap<TenantId, Arc<Targets>>>,
    /// The scope of the queues' tasks, set when the ruler starts.
    scope: OnceLock<Scope>,
}

/// The Alertmanagers of a tenant.
struct Targets {
    env: Env,
    tenant: TenantId,
    settings: AlertmanagerSettings,
    relabeling: Relabeling,
    metrics: NotifierMetrics,
    /// By URL.
    queues: Mutex<BTreeMap<String, RunningQueue>>,
    scope: Scope,
}

struct RunningQueue {
    queue: Arc<Queue>,
    scope: Scope,
}

#[derive(Debug, Clone)]
struct NotifierMetrics {
    sent: Family<Counter, 2>,
    errors: Family<Counter, 2>,
    dropped: Family<Counter, 1>,
    length: Family<Gauge, 1>,
    capacity: Family<Gauge, 1>,
    latency: Family<Histogram, 2>,
    discovered: Family<Gauge, 1>,
}

impl Notifier {
    pub(crate) fn new(host: &Host, settings: &RulerSettings) -> Self {
        Self {
            env: host.env.clone(),
            limits: host.limits.clone(),
            common: AlertmanagerSettings {
                alertmanager_url: settings.alertmanager_url.clone(),
                enable_alertmanager_discovery: settings.enable_alertmanager_discovery,
                alertmanager_refresh_interval: settings.alertmanager_refresh_interval,
                enable_alertmanager_v2: settings.enable_alertmanager_v2,
                alert_relabel_configs: settings.alert_relabel_configs.clone(),
                notification_queue_capacity: settings.notification_queue_capacity,
                notification_timeout: settings.notification_timeout,
                alertmanager_client: settings.alertmanager_client.clone(),
            },
            metrics: NotifierMetrics::new(&host.metrics),
            targets: Mutex::default(),
            scope: OnceLock::new(),
        }
    }

    /// Starts to send. Notifications before are dropped.
    pub(crate) fn start(&self, scope: &Scope) {
        // A ruler starts once.
        drop(self.scope.set(scope.clone()));
    }

    /// Starts to look up the Alertmanagers of a tenant, so that they are known when its first alert fires.
    pub(crate) fn prepare(&self, tenant: &TenantId) {
        self.targets(tenant);
    }

    /// Queues notifications for all Alertmanagers of the tenant.
    pub(crate) fn send(&self, tenant: &TenantId, notifications: Vec<Notification>) {
        if notifications.is_empty() {
            return;
        }
        let Some(targets) = self.targets(tenant) else { return };
        if !targets.settings.enable_alertmanager_discovery {
            // Tries those again whose certificates could not be read.
            targets.set_urls(&targets.settings.alertmanager_url);
        }
        for notification in notifications {
            let Some(labels) = targets.relabeling.apply(notification.labels) else { continue };
            let notification = Notification { labels, ..notification };
            for running in targets.queues.lock().values() {
                running.queue.push(notification.clone());
            }
        }
    }

    /// `None` before the start. Changed settings start new queues.
    fn targets(&self, tenant: &TenantId) -> Option<Arc<Targets>> {
        let scope = self.scope.get()?;
        let limits = self.limits.limits(tenant);
        let own = &limits.ruler_alertmanager_config;
        let settings = if own.alertmanager_url.is_empty() { &self.common } else { own };
        let mut targets = self.targets.lock();
        if let Some(known) = targets.get(tenant) {
            if known.settings == *settings {
                return Some(Arc::clone(known));
            }
            known.scope.cancel();
        }
        let new = Arc::new(self.new_targets(tenant, settings, scope.child()));
        if settings.enable_alertmanager_discovery {
            new.scope.spawn("alertmanager-discovery", keep_discovering(Arc::clone(&new)));
        } else {
            new.set_urls(&settings.alertmanager_url);
        }
        targets.insert(tenant.clone(), Arc::clone(&new));
        Some(new)
    }

    fn new_targets(&self, tenant: &TenantId, settings: &AlertmanagerSettings, scope: Scope) -> Targets {
        let capacity = i64::from(settings.notification_queue_capacity);
        self.metrics.capacity.with([tenant.as_str()]).set(capacity);
        let relabeling = Relabeling::new(&settings.alert_relabel_configs).unwrap_or_else(|error| {
            error!(tenant = tenant.as_str(), %error, "alerts are sent without relabeling");
            Relabeling::default()
        });
        Targets {
            env: self.env.clone(),
            tenant: tenant.clone(),
            settings: settings.clone(),
            relabeling,
            metrics: self.metrics.clone(),
            queues: Mutex::default(),
            scope,
        }
    }
}

impl Targets {
    /// Starts queues for new Alertmanagers and stops those of others.
    fn set_urls(&self, urls: &[String]) {
        let mut queues = self.queues.lock();
        queues.retain(|url, running| {
            let stays = urls.contains(url);
            if !stays {
                running.scope.cancel();
            }
            stays
        });
        for url in urls.iter().filter(|url| !url.is_empty()) {
            if queues.contains_key(url) {
                continue;
            }
            match Alertmanager::new(url, &self.settings, &self.tenant) {
                Ok(target) => {
                    let target = target
                        .with_unique_name(|name| queues.values().any(|other| other.queue.name() == name));
                    queues.insert(url.clone(), self.start(target));
                }
                Err(error) => {
                    let url = shown_url(url);
                    error!(tenant = self.tenant.as_str(), url, %error, "cannot send alerts to an Alertmanager");
                }
            }
        }
        let count = i64::try_from(queues.len()).unwrap_or(i64::MAX);
        self.metrics.discovered.with([self.tenant.as_str()]).set(count);
    }

    fn start(&self, target: Alertmanager) -> RunningQueue {
        let capacity = self.settings.notification_queue_capacity as usize;
        let queue = Queue::new(self.env.clone(), &self.tenant, target, capacity, self.metrics.clone());
        let queue = Arc::new(queue);
        let scope = self.scope.child();
        scope.spawn("alertmanager-queue", queue::run(Arc::clone(&queue), scope.clone()));
        RunningQueue { queue, scope }
    }
}

/// Looks up the Alertmanagers again and again. If that fails for a name, its known ones stay.
async fn keep_discovering(targets: Arc<Targets>) {
    let settings = &targets.settings;
    let mut by_name: BTreeMap<&String, Vec<String>> = BTreeMap::new();
    loop {
        for url in settings.alertmanager_url.iter().filter(|url| !url.is_empty()) {
            match discover(url, &targets.env).await {
                Ok(found) => drop(by_name.insert(url, found)),
                Err(error) => warn!(tenant = targets.tenant.as_str(), %error, "cannot look up Alertmanagers"),
            }
            targets.set_urls(&by_name.values().flatten().cloned().collect::<Vec<_>>());
        }
        let wait = targets.env.sleep(settings.alertmanager_refresh_interval.to_std());
        if targets.scope.until_cancelled(wait).await.is_none() {
            return;
        }
    }
}

impl NotifierMetrics {
    fn new(registry: &Registry) -> Self {
        let user = |name, help| Spec { name, help, labels: ["user"] };
        let target = |name, help| Spec { name, help, labels: ["user", "alertmanager"] };
        Self {
            sent: registry.counter(target(
                "loki_prometheus_notifications_sent_total",
                "Alerts sent to an Alertmanager.",
            )),
            errors: registry.counter(target(
                "loki_prometheus_notifications_errors_total",
                "Alerts of failed requests to an Alertmanager.",
            )),
            dropped: registry.counter(user(
                "loki_prometheus_notifications_dropped_total",
                "Alerts that were not sent because the queue was full or they were too old.",
            )),
            length: registry
                .gauge(user("loki_prometheus_notifications_queue_length", "Alerts that wait to be sent.")),
            capacity: registry.gauge(user(
                "loki_prometheus_notifications_queue_capacity",
                "Maximum number of waiting alerts.",
            )),
            latency: registry.histogram(
                target(
                    "loki_prometheus_notifications_latency_seconds",
                    "Duration of requests to an Alertmanager.",
                ),
                &DURATION_BUCKETS,
            ),
            discovered: registry.gauge(user(
                "loki_prometheus_notifications_alertmanagers_discovered",
                "Alertmanagers that get the alerts of the tenant.",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn alertmanagers_on_one_host_have_different_names() {
        let targets = Targets {
            env: Env::system(),
            tenant: "t".parse().unwrap(),
            settings: AlertmanagerSettings::default(),
            relabeling: Relabeling::default(),
            metrics: NotifierMetrics::new(&Registry::default()),
            queues: Mutex::default(),
            scope: Scope::default(),
        };
        targets.set_urls(&["http://a/x", "http://a/y", "http://a/z", "http://b/x"].map(str::to_owned));
        let names: Vec<_> =
            targets.queues.lock().values().map(|running| running.queue.name().to_owned()).collect();
        assert_eq!(names, ["http://a", "http://a#2", "http://a#3", "http://b"]);
        targets.scope.cancel();
    }
}
