//! Finds the log files of the pods on this node, and their labels. Also reads the events of the cluster.

mod client;
mod event;
mod event_line;
mod events;
mod fields;
mod folders;
mod pod;
mod settings;
#[cfg(test)]
mod tests;
mod watch;

use kube::Api;
use kube::runtime::watcher;

pub(super) use self::events::start_events;
use self::folders::Folders;
use self::settings::each_or_all;
pub(crate) use self::settings::{EventSettings, KubernetesSettings};
use self::watch::Watch;
use crate::intake::Job;

pub(super) async fn start(settings: &KubernetesSettings, index: usize, job: &Job) -> Result<(), String> {
    let name = format!("kubernetes_sd_configs.{index}");
    let log_directory = settings.log_directory.trim_end_matches('/').to_owned();
    let mut namespaces = settings.namespaces.names.clone();
    let files_of = |namespace: Option<&String>| match namespace {
        Some(namespace) => format!("{log_directory}/{namespace}_*/*/*.log"),
        None => format!("{log_directory}/*/*/*.log"),
    };
    if settings.files_only {
        let held = each_or_all(&namespaces).into_iter().map(files_of).collect();
        job.spawn("pod folders", Folders { name, log_directory, namespaces, held }.run(job.clone()));
        return Ok(());
    }
    let client = settings.client().await.map_err(|error| format!("{name}: {error}"))?;
    namespaces.extend(settings.namespaces.own_namespace.then(|| client.default_namespace().to_owned()));
    namespaces.sort();
    namespaces.dedup();
    let (config, has_selectors) = select(settings, &job.hostname);
    for namespace in each_or_all(&namespaces) {
        let (name, api) = match namespace {
            Some(namespace) => (format!("{name}/{namespace}"), Api::namespaced(client.clone(), namespace)),
            None => (name.clone(), Api::all(client.clone())),
        };
        let config = config.clone();
        let log_directory = log_directory.clone();
        let held = files_of(namespace);
        let sees_whole_node = namespace.is_none() && !has_selectors;
        let watch = Watch { name, api, config, log_directory, held, has_selectors, sees_whole_node };
        job.spawn("pod watch", watch.run(job.clone()));
    }
    Ok(())
}

/// Selects the pods of this node. Also returns whether the settings leave out some of them.
fn select(settings: &KubernetesSettings, node: &str) -> (watcher::Config, bool) {
    let own_node = format!("spec.nodeName={node}");
    let mut fields = vec![own_node.as_str()];
    let mut labels = Vec::new();
    for selector in &settings.selectors {
        fields.extend(Some(selector.field.as_str()).filter(|field| !field.is_empty() && *field != own_node));
        labels.extend(Some(selector.label.as_str()).filter(|label| !label.is_empty()));
    }
    let mut config = watcher::Config::default().fields(&fields.join(","));
    config.label_selector = (!labels.is_empty()).then(|| labels.join(","));
    (config, fields.len() > 1 || !labels.is_empty())
}
