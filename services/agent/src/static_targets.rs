//! Targets that are written in the configuration (`static_configs`) or in files (`file_sd_configs`).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use larch_config::{IgnoredKeys, Node, parse_yaml, read_over};
use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::files::{Disk, Listings, Pattern};
use crate::intake::{Discovered, Job, LabelMap, TargetKind};

/// The files are read at least this often, in place of watching them.
const MAX_REFRESH: Duration = Duration::from_secs(5);

/// One entry of `static_configs`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TargetGroup {
    pub(crate) targets: Vec<String>,
    pub(crate) labels: LabelMap,
}

/// One entry of `file_sd_configs`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TargetFiles {
    files: Vec<String>,
    refresh_interval: Span,
}

/// The targets of each file, from its last valid version.
type Known = BTreeMap<PathBuf, Vec<LabelMap>>;

impl Default for TargetFiles {
    fn default() -> Self {
        Self { files: Vec::new(), refresh_interval: MAX_REFRESH.into() }
    }
}

impl Section for TargetGroup {
    fn check(&self) -> Result<(), InvalidSetting> {
        for (name, value) in &self.labels {
            let key = format!("labels.{name}");
            ensure(
                is_label_name(name),
                &key,
                "a label name has only letters, digits and _, and no digit first",
            )?;
            if name == "__path__" || name == "__path_exclude__" {
                Pattern::new(value).map_err(|reason| InvalidSetting { key, reason })?;
            }
        }
        Ok(())
    }
}

impl Section for TargetFiles {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(!self.files.is_empty(), "files", "name at least one file, such as [/etc/targets/*.yaml]")?;
        for pattern in &self.files {
            Pattern::new(pattern).map_err(|reason| InvalidSetting { key: "files".to_owned(), reason })?;
        }
        ensure(self.refresh_interval > Span::ZERO, "refresh_interval", "must be above 0, such as 5s")
    }
}

impl TargetGroup {
    fn discovered(&self) -> Vec<LabelMap> {
        let default = self.targets.is_empty().then_some("localhost");
        let addresses = self.targets.iter().map(String::as_str).chain(default);
        let with_address = |address: &str| {
            let mut labels = self.labels.clone();
            labels.entry("__address__".to_owned()).or_insert_with(|| address.to_owned());
            labels
        };
        addresses.map(with_address).collect()
    }
}

pub(crate) fn is_label_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Publishes the targets of a job, and keeps them up to date. They are known to the collector when this returns.
pub(crate) async fn start(groups: &[TargetGroup], files: &[TargetFiles], job: &Job, disk: &Arc<dyn Disk>) {
    if groups.is_empty() && files.is_empty() {
        return;
    }
    let fixed: Vec<LabelMap> = groups.iter().flat_map(TargetGroup::discovered).collect();
    let patterns = files.iter().flat_map(|entry| &entry.files).filter_map(|text| Pattern::new(text).ok());
    let patterns: Arc<[Pattern]> = patterns.collect();
    let refresh = files.iter().map(|entry| entry.refresh_interval.to_std().min(MAX_REFRESH)).min();
    let job = job.clone();
    let scope = job.scope.clone();
    let disk = Arc::clone(disk);
    let (published, has_published) = tokio::sync::oneshot::channel::<()>();
    let follow = async move {
        let mut discovery = job.discovery("static");
        let row = refresh.map(|_| job.target(TargetKind::Discovery, "file_sd_configs"));
        let mut published = Some(published);
        let mut known = Known::new();
        let mut last_error = None;
        loop {
            let patterns = Arc::clone(&patterns);
            let disk = Arc::clone(&disk);
            let earlier = known.clone();
            let Ok((new, error)) = job.env.compute(move || read_all(&patterns, &*disk, earlier)).await else {
                return;
            };
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                warn!(job = %job.name, error, "a file of targets is invalid, so its earlier targets stay");
            }
            row.iter().for_each(|row| row.update(|state| state.error.clone_from(&error)));
            if published.is_some() || new != known {
                let targets = fixed.iter().chain(new.values().flatten()).cloned().collect();
                discovery.publish(Discovered { targets, held: Vec::new() }).await.unwrap_or_default();
            }
            published = None;
            known = new;
            last_error = error;
            match refresh {
                Some(refresh) => job.env.sleep(refresh).await,
                // The rows of the targets live as long as the discovery.
                None => std::future::pending().await,
            }
        }
    };
    scope
        .clone()
        .spawn("static-targets", async move { scope.until_cancelled(follow).await.unwrap_or_default() });
    // Dropping the sender is the signal.
    has_published.await.unwrap_or_default();
}

/// Also returns the last error.
fn read_all(patterns: &[Pattern], disk: &dyn Disk, mut earlier: Known) -> (Known, Option<String>) {
    let mut listings = Listings::new(disk);
    let mut known = Known::new();
    let mut error = None;
    for path in patterns.iter().flat_map(|pattern| pattern.find(&mut listings)) {
        let targets = read_file(&path).unwrap_or_else(|problem| {
            error = Some(problem);
            earlier.remove(&path).unwrap_or_default()
        });
        known.insert(path, targets);
    }
    (known, error)
}

/// Reads a list like `static_configs`, in YAML or JSON.
fn read_file(path: &Path) -> Result<Vec<LabelMap>, String> {
    let name = path.display().to_string();
    let text = std::fs::read_to_string(path).map_err(|error| format!("{name}: {error}"))?;
    let list = parse_yaml(&name, &text).map_err(|problem| problem.to_string())?;
    if list.text().is_some() || list.entries().next().is_some() {
        return Err(format!("{name}: expected a list of entries with targets and labels"));
    }
    let mut targets = Vec::new();
    for (index, node) in list.elements().iter().enumerate() {
        let empty = Node::empty_map(node.origin().clone());
        let read = read_over::<TargetGroup>(&empty, node, &IgnoredKeys::default(), &index.to_string());
        let (mut group, unknown) = read.map_err(|problem| problem.to_string())?;
        if let Some(problem) = unknown.first() {
            return Err(problem.to_string());
        }
        group.check().map_err(|invalid| format!("{}: {invalid}", node.origin()))?;
        group.labels.insert("__meta_filepath".to_owned(), name.clone());
        targets.extend(group.discovered());
    }
    Ok(targets)
}
