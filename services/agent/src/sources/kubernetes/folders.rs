//! Finds containers without the API, by the names of their folders: `NAMESPACE_POD_UID/CONTAINER`.

use std::io;
use std::path::Path;
use std::time::Duration;

use super::pod::set_meta;
use crate::intake::{Discovered, Job, LabelMap, Stopped, TargetKind};
use crate::sources::lines::{report, set};

/// New files are held in the meantime, so this only delays their first lines.
const POLL: Duration = Duration::from_secs(1);

pub(super) struct Folders {
    pub(super) name: String,
    pub(super) log_directory: String,
    /// Empty means all.
    pub(super) namespaces: Vec<String>,
    pub(super) held: Vec<String>,
}

impl Folders {
    pub(super) async fn run(self, job: Job) -> Result<(), Stopped> {
        let target = job.target(TargetKind::Discovery, &self.name);
        let mut discovery = job.discovery(&self.name);
        let mut published = None;
        loop {
            let directory = self.log_directory.clone();
            let node = job.hostname.clone();
            match job.env.compute(move || scan(&directory, &node)).await.or(Err(Stopped))? {
                Ok(mut targets) => {
                    targets.retain(|labels| self.wants(labels));
                    let discovered = Discovered { targets, held: self.held.clone() };
                    if published.as_ref() != Some(&discovered) {
                        discovery.publish(discovered.clone()).await?;
                        published = Some(discovered);
                    }
                    report(&target, None);
                }
                Err(error) => {
                    let directory = &self.log_directory;
                    report(
                        &target,
                        Some(format!("cannot list {directory}: {error}: mount it, or set log_directory")),
                    );
                }
            }
            job.env.sleep(POLL).await;
        }
    }

    fn wants(&self, labels: &LabelMap) -> bool {
        let namespace = labels.get("__meta_kubernetes_namespace");
        self.namespaces.is_empty() || namespace.is_some_and(|name| self.namespaces.contains(name))
    }
}

fn scan(directory: &str, node: &str) -> io::Result<Vec<LabelMap>> {
    let mut targets = Vec::new();
    for folder in names(Path::new(directory))? {
        let [namespace, pod, uid] = folder.split('_').collect::<Vec<_>>()[..] else { continue };
        // The kubelet may be removing the folder.
        for container in names(&Path::new(directory).join(&folder)).unwrap_or_default() {
            let mut labels = LabelMap::new();
            set(&mut labels, "__path__", &format!("{directory}/{folder}/{container}/*.log"));
            set(&mut labels, "__meta_kubernetes_namespace", namespace);
            for (name, value) in
                [("name", pod), ("uid", uid), ("container_name", &container), ("node_name", node)]
            {
                set_meta(&mut labels, name, value);
            }
            targets.push(labels);
        }
    }
    Ok(targets)
}

fn names(folder: &Path) -> io::Result<Vec<String>> {
    let entries = std::fs::read_dir(folder)?.flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort();
    Ok(names)
}
