//! Limits of single tenants, from overrides files that are reloaded every few seconds.
//!
//! If a changed file is invalid, the old overrides stay in use and a metric reports the failure.

mod document;

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_config::{Problem, without_credentials};
use larch_http::{HttpClient, HttpOptions};
use larch_limits::Overrides;
use larch_role::TenantLimits;
use larch_runtime::{Env, Job, Module, Next, Scope, StartError, spawn_job};
use larch_telemetry::{Family, Gauge, Registry, Spec};
use larch_types::{TenantId, Timestamp};
use tracing::{info, warn};

use crate::loaded::LoadedSettings;
use document::{Base, Document, NamedText, read_documents};

/// The overrides files and the defaults that they change.
#[derive(Debug, Clone)]
struct Source {
    /// Paths or URLs.
    files: Vec<String>,
    base: Base,
    client: HttpClient,
}

/// The parser rejects larger documents.
const MAX_BYTES: usize = larch_config::MAX_DOCUMENT_BYTES;
/// Shorter than the default reload period of 10 s, so that a slow server delays only one reload.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

impl Source {
    fn new(loaded: &LoadedSettings) -> Self {
        Self {
            files: loaded.shared.runtime_config.file.clone(),
            base: Base {
                limits: loaded.shared.limits.clone(),
                operational: loaded.shared.operational.clone(),
                limits_node: loaded.limits_node.clone(),
                operational_node: loaded.operational_node.clone(),
                retention_enabled: loaded.retention_enabled,
            },
            // Many servers close an idle connection just when the next reload is due.
            client: HttpClient::new(&HttpOptions { max_idle_per_host: 0, ..HttpOptions::default() }),
        }
    }

    /// Reads all files. The error is the text to show.
    async fn fetch(&self) -> Result<Vec<NamedText>, String> {
        let mut texts = Vec::new();
        for file in &self.files {
            let name = without_credentials(file);
            let text = fetch_one(&self.client, file).await.map_err(|error| format!("{name}: {error}"))?;
            texts.push(NamedText { name, text });
        }
        Ok(texts)
    }
}

async fn fetch_one(client: &HttpClient, file: &str) -> Result<String, String> {
    if !file.starts_with("http://") && !file.starts_with("https://") {
        return tokio::fs::read_to_string(file).await.map_err(|error| format!("cannot read: {error}"));
    }
    let response = client.get(file, FETCH_TIMEOUT, MAX_BYTES).await.map_err(|error| error.with_causes())?;
    if !response.status().is_success() {
        return Err(response.status().to_string());
    }
    String::from_utf8(response.body().to_vec()).map_err(|_| "not UTF-8".to_owned())
}

/// Reads the overrides files as the start does, and returns their warnings. The error is the text to show.
pub(crate) async fn check_files(loaded: &LoadedSettings) -> Result<Vec<Problem>, String> {
    let source = Source::new(loaded);
    let Document { mut ignored, without_effect, .. } =
        read_documents(&source.base, &source.fetch().await?).map_err(|problems| problems.to_string())?;
    ignored.extend(without_effect);
    Ok(ignored)
}

/// Reads the files at startup, which fails if they are invalid, and then periodically.
pub(crate) struct OverridesModule {
    source: Source,
    period: Duration,
    limits: TenantLimits,
    env: Env,
    metrics: ReloadMetrics,
}

#[derive(Debug, Clone)]
struct ReloadMetrics {
    successful: Gauge,
    hash: Family<Gauge, 1>,
}

impl OverridesModule {
    pub(crate) fn new(loaded: &LoadedSettings, limits: TenantLimits, env: Env, metrics: &Registry) -> Self {
        limits.register(metrics);
        let metrics =
            ReloadMetrics { successful: metrics.gauge(SUCCESSFUL).with([]), hash: metrics.gauge(HASH) };
        let period = loaded.shared.runtime_config.period.to_std();
        Self { source: Source::new(loaded), period, limits, env, metrics }
    }
}

impl OverridesModule {
    /// Reads the files. `None` if there are none. The error is the text to show.
    pub(crate) async fn load(&self) -> Result<Option<Reload>, String> {
        if self.source.files.is_empty() {
            return Ok(None);
        }
        let mut reload = Reload {
            source: self.source.clone(),
            limits: self.limits.clone(),
            metrics: self.metrics.clone(),
            hash: String::new(),
            reported: HashSet::new(),
            tenants: Vec::new(),
        };
        reload.load_changes().await?;
        Ok(Some(reload))
    }
}

const SUCCESSFUL: Spec<0> = Spec {
    name: "loki_runtime_config_last_reload_successful",
    help: "1 if the last reload of the overrides files succeeded, otherwise 0.",
    labels: [],
};
const HASH: Spec<1> = Spec {
    name: "loki_runtime_config_hash",
    help: "Hash of the overrides in use, as a label. The value is always 1.",
    labels: ["sha256"],
};

impl Module for OverridesModule {
    fn name(&self) -> &'static str {
        "runtime-config"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async move {
            self.metrics.successful.set(1);
            if let Some(reload) = self.load().await.map_err(StartError::new)? {
                spawn_job(scope, &self.env, self.period, reload);
            }
            Ok(())
        })
    }
}

/// Reloads the files if they have changed.
pub(crate) struct Reload {
    source: Source,
    limits: TenantLimits,
    metrics: ReloadMetrics,
    /// Hash of the files in use.
    hash: String,
    /// Paths of the settings without effect in these files. Each is logged only once.
    reported: HashSet<String>,
    /// The tenants with limits in these files.
    tenants: Vec<TenantId>,
}

impl Job for Reload {
    const NAME: &'static str = "overrides-reload";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let reloaded = self.load_changes().await;
        self.metrics.successful.set(i64::from(reloaded.is_ok()));
        if let Err(error) = reloaded {
            warn!(%error, "cannot reload overrides, keeping the old ones");
        }
        Next::Wait
    }
}

impl Reload {
    /// The error is the text to show.
    async fn load_changes(&mut self) -> Result<(), String> {
        let texts = self.source.fetch().await?;
        let hash = hash_of(&texts);
        if hash == self.hash {
            return Ok(());
        }
        let Document { overrides, ignored, without_effect } =
            read_documents(&self.source.base, &texts).map_err(|problems| problems.to_string())?;
        for problem in ignored {
            warn!("{problem}");
        }
        for problem in self.take_unreported(without_effect) {
            warn!("{problem}");
        }
        for (tenant, rule) in self.lost_redactions(&overrides) {
            warn!(%tenant, rule, "the new overrides remove an ingest rule, so the values that it hid are now stored");
        }
        self.tenants = overrides.tenants().map(|(tenant, _)| tenant.clone()).collect();
        info!(tenants = self.tenants.len(), sha256 = %hash, "overrides loaded");
        self.limits.set(overrides);
        self.metrics.hash.remove([&self.hash]);
        self.metrics.hash.with([&hash]).set(1);
        self.hash = hash;
        Ok(())
    }
}

impl Reload {
    /// Returns the rules that hide values now, and would not with the new overrides. For a tenant that is new in the
    /// files, the document has a warning.
    fn lost_redactions(&self, new: &Overrides) -> Vec<(TenantId, String)> {
        let mut lost = Vec::new();
        for tenant in &self.tenants {
            let old = self.limits.limits(tenant);
            let kept = &new.limits(tenant).ingest_rules;
            for rule in old.ingest_rules.iter().filter(|rule| rule.action.hides_values()) {
                if !kept.iter().any(|other| other.name == rule.name && other.action.hides_values()) {
                    lost.push((tenant.clone(), rule.name.clone()));
                }
            }
        }
        lost
    }

    /// Returns the settings that the previous files did not have. So a setting that was removed and comes
    /// back is logged again.
    fn take_unreported(&mut self, mut without_effect: Vec<Problem>) -> Vec<Problem> {
        let all = without_effect.iter().map(|problem| problem.path.clone()).collect();
        let reported = std::mem::replace(&mut self.reported, all);
        without_effect.retain(|problem| !reported.contains(&problem.path));
        without_effect
    }
}

/// Includes the length of each text, so that moving a line from one file to the next changes the hash.
fn hash_of(texts: &[NamedText]) -> String {
    let mut context = ring::digest::Context::new(&ring::digest::SHA256);
    for NamedText { text, .. } in texts {
        context.update(&(text.len() as u64).to_le_bytes());
        context.update(text.as_bytes());
    }
    let mut hex = String::new();
    for byte in context.finish().as_ref() {
        hex.push_str(&format!("{byte:02x}"));
    }
    hex
}

#[cfg(test)]
mod tests;
