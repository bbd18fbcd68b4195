//! Sources other than plain files: containers, pods, the journal, receivers, and the standard input.
//!
//! A source finds lines and their labels, and hands them to [`crate::intake`]. It never runs stages or keeps state on
//! disk.

mod docker;
#[cfg(test)]
mod harness;
mod journal;
mod kubernetes;
mod lines;
mod listener;
mod otlp;
mod push;
mod queue;
mod receiver;
mod recipes;
mod stdin;
mod syslog;

use larch_types::{InvalidSetting, Section};
use serde::{Deserialize, Serialize};

pub use self::docker::fuzz_docker_logs;
pub use self::journal::fuzz_journal;
pub(crate) use self::recipes::{docker_recipe, events_recipe, journal_recipe, kubernetes_recipe};
pub use self::syslog::fuzz_syslog;
use crate::intake::{Job, LabelMap};

/// The keys of [`SourceSettings`].
pub(crate) const KEYS: &[&str] = &[
    "docker_sd_configs",
    "kubernetes_sd_configs",
    "kubernetes_events",
    "journal",
    "syslog",
    "loki_push_api",
    "otlp",
    "stdin",
];

/// The sources of one job.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SourceSettings {
    pub(crate) docker_sd_configs: Vec<docker::DockerSettings>,
    pub(crate) kubernetes_sd_configs: Vec<kubernetes::KubernetesSettings>,
    pub(crate) kubernetes_events: Option<kubernetes::EventSettings>,
    pub(crate) journal: Option<journal::JournalSettings>,
    pub(crate) syslog: Option<syslog::SyslogSettings>,
    pub(crate) loki_push_api: Option<push::PushSettings>,
    pub(crate) otlp: Option<otlp::OtlpSettings>,
    pub(crate) stdin: bool,
    /// Promtail takes the labels of the standard input from the job's `static_configs`.
    #[serde(skip)]
    pub(crate) stdin_labels: LabelMap,
}

impl SourceSettings {
    pub(crate) fn is_empty(&self) -> bool {
        self.docker_sd_configs.is_empty()
            && self.kubernetes_sd_configs.is_empty()
            && self.kubernetes_events.is_none()
            && self.journal.is_none()
            && self.syslog.is_none()
            && self.loki_push_api.is_none()
            && self.otlp.is_none()
            && !self.stdin
    }

    /// Whether the job's files have the framing of a container runtime.
    pub(crate) fn has_container_files(&self) -> bool {
        !self.kubernetes_sd_configs.is_empty()
    }
}

impl Section for SourceSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let below = |block: &str, checked: Option<Result<(), InvalidSetting>>| match checked {
            Some(Err(invalid)) => Err(InvalidSetting { key: format!("{block}.{}", invalid.key), ..invalid }),
            _ => Ok(()),
        };
        for (index, settings) in self.docker_sd_configs.iter().enumerate() {
            below(&format!("docker_sd_configs.{index}"), Some(settings.check()))?;
        }
        for (index, settings) in self.kubernetes_sd_configs.iter().enumerate() {
            below(&format!("kubernetes_sd_configs.{index}"), Some(settings.check()))?;
        }
        below("kubernetes_events", self.kubernetes_events.as_ref().map(|settings| settings.check()))?;
        below("journal", self.journal.as_ref().map(|settings| settings.check()))?;
        below("syslog", self.syslog.as_ref().map(|settings| settings.check()))?;
        below("loki_push_api", self.loki_push_api.as_ref().map(|settings| settings.check()))?;
        below("otlp", self.otlp.as_ref().map(|settings| settings.check()))
    }
}

/// Opens the ports of a job, and starts its sources in its scope.
pub(crate) async fn start(settings: &SourceSettings, job: &Job) -> Result<(), String> {
    docker::start(&settings.docker_sd_configs, job)?;
    for (index, settings) in settings.kubernetes_sd_configs.iter().enumerate() {
        Box::pin(kubernetes::start(settings, index, job)).await?;
    }
    if let Some(settings) = &settings.kubernetes_events {
        Box::pin(kubernetes::start_events(settings, job)).await?;
    }
    if let Some(settings) = &settings.journal {
        journal::start(settings, job);
    }
    if let Some(settings) = &settings.syslog {
        syslog::start(settings, job).await?;
    }
    if let Some(settings) = &settings.loki_push_api {
        push::start(settings, job).await?;
    }
    if let Some(settings) = &settings.otlp {
        otlp::start(settings, job).await?;
    }
    if settings.stdin {
        stdin::start(settings.stdin_labels.clone(), job)?;
    }
    Ok(())
}

/// The error for a source of Promtail that the agent does not have.
pub(crate) fn unsupported(key: &str) -> Option<&'static str> {
    Some(match key {
        "kafka" => {
            "Kafka is not supported: use the kafka receiver of the OpenTelemetry Collector, and export OTLP"
        }
        "gelf" => "GELF is not supported: send syslog instead, or read containers with docker_sd_configs",
        "windows_events" => {
            "the Windows event log is not supported: use Alloy's loki.source.windowsevent, which pushes to Larch"
        }
        "gcplog" => {
            "Google Cloud's logs are not supported: use Alloy's loki.source.gcplog, which pushes to Larch"
        }
        "azure_event_hubs" => {
            "Azure Event Hubs are not supported: use Alloy's loki.source.azure_event_hubs, which pushes to Larch"
        }
        "cloudflare" => {
            "Cloudflare is not supported: use Alloy's loki.source.cloudflare, which pushes to Larch"
        }
        "heroku_drain" => {
            "Heroku's HTTP drain is not supported: add a syslog drain, and receive it with syslog"
        }
        "dockerswarm_sd_configs" => "Swarm's discovery is not supported: use docker_sd_configs on each node",
        _ if key.ends_with("_sd_configs") && !KEYS.contains(&key) && key != "file_sd_configs" => {
            "this discovery is not supported: write its targets to a file, and read that with file_sd_configs"
        }
        _ => return None,
    })
}
