//! The parts of the API's answers that the agent needs, and their `__meta_docker_*` labels.
//!
//! Docker and podman send `null` for many empty values.

use std::collections::BTreeMap;

use larch_types::Timestamp;
use serde::Deserialize;

use super::settings::DockerSettings;
use crate::intake::LabelMap;
use crate::sources::lines::{label_name, set};

/// An element of `/containers/json`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Container {
    pub(super) id: String,
    /// Such as `Exited (0) 2 seconds ago`.
    pub(super) status: String,
    state: String,
    names: Option<Vec<String>>,
    labels: Option<LabelMap>,
    ports: Option<Vec<Port>>,
    host_config: Option<HostConfig>,
    network_settings: Option<NetworkSettings>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Port {
    #[serde(rename = "IP")]
    ip: String,
    private_port: u16,
    public_port: u16,
    #[serde(rename = "Type")]
    protocol: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    network_mode: String,
    auto_remove: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NetworkSettings {
    networks: Option<BTreeMap<String, Option<Endpoint>>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Endpoint {
    #[serde(rename = "NetworkID")]
    network_id: String,
    #[serde(rename = "IPAddress")]
    address: String,
}

/// An element of `/networks`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Network {
    id: String,
    scope: String,
    internal: bool,
    ingress: bool,
    labels: Option<LabelMap>,
}

/// The answer of `/containers/ID/json`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Inspection {
    pub(super) state: Run,
    pub(super) config: Config,
    host_config: Option<HostConfig>,
}

/// The present or last run of a container.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Run {
    pub(super) running: bool,
    pub(super) started_at: String,
    finished_at: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Config {
    pub(super) tty: bool,
}

impl Inspection {
    pub(super) fn is_removed_at_exit(&self) -> bool {
        self.host_config.as_ref().is_some_and(|config| config.auto_remove)
    }
}

impl Run {
    /// A container that never ran has finished in the year 1.
    pub(super) fn has_ended_before(&self, time: Timestamp) -> bool {
        !self.running && self.finished_at.parse().unwrap_or(Timestamp::MIN) < time
    }
}

impl Container {
    pub(super) fn name(&self) -> &str {
        self.names.iter().flatten().next().unwrap_or(&self.id)
    }

    pub(super) fn is_running(&self) -> bool {
        self.state == "running"
    }

    /// One set of labels for each network and TCP port, as in Prometheus. There is at least one.
    pub(super) fn targets(&self, networks: &[Network], settings: &DockerSettings) -> Vec<LabelMap> {
        let mode = self.host_config.as_ref().map_or("", |config| &config.network_mode);
        let mut common = LabelMap::new();
        set(&mut common, "__meta_docker_container_id", &self.id);
        set(&mut common, "__meta_docker_container_name", self.name());
        set(&mut common, "__meta_docker_container_network_mode", mode);
        set_all(&mut common, "__meta_docker_container_label_", self.labels.as_ref());
        let mut targets = Vec::new();
        for (name, endpoint) in self.endpoints(settings.match_first_network) {
            let mut labels = common.clone();
            set(&mut labels, "__meta_docker_network_name", name);
            let address = endpoint.map_or("", |endpoint| &endpoint.address);
            set(&mut labels, "__meta_docker_network_ip", address);
            let id = endpoint.map(|endpoint| &endpoint.network_id);
            if let Some(network) = networks.iter().find(|network| Some(&network.id) == id) {
                network.describe(&mut labels);
            }
            let before = targets.len();
            for port in self.ports.iter().flatten().filter(|port| port.protocol == "tcp") {
                targets.push(port.describe(labels.clone(), address));
            }
            if targets.len() == before {
                let own = format!("{address}:{}", settings.port);
                set(
                    &mut labels,
                    "__address__",
                    if mode == "host" { &settings.host_networking_host } else { &own },
                );
                targets.push(labels);
            }
        }
        targets
    }

    fn endpoints(&self, only_first: bool) -> Vec<(&str, Option<&Endpoint>)> {
        let networks = self.network_settings.iter().flat_map(|settings| settings.networks.iter().flatten());
        let mut endpoints: Vec<_> =
            networks.map(|(name, endpoint)| (name.as_str(), endpoint.as_ref())).collect();
        if only_first || endpoints.is_empty() {
            endpoints.resize(1, ("", None));
        }
        endpoints
    }
}

impl Network {
    fn describe(&self, labels: &mut LabelMap) {
        set(labels, "__meta_docker_network_id", &self.id);
        set(labels, "__meta_docker_network_scope", &self.scope);
        set(labels, "__meta_docker_network_internal", &self.internal.to_string());
        set(labels, "__meta_docker_network_ingress", &self.ingress.to_string());
        set_all(labels, "__meta_docker_network_label_", self.labels.as_ref());
    }
}

impl Port {
    fn describe(&self, mut labels: LabelMap, address: &str) -> LabelMap {
        set(&mut labels, "__address__", &format!("{address}:{}", self.private_port));
        set(&mut labels, "__meta_docker_port_private", &self.private_port.to_string());
        if self.public_port > 0 {
            set(&mut labels, "__meta_docker_port_public", &self.public_port.to_string());
            set(&mut labels, "__meta_docker_port_public_ip", &self.ip);
        }
        labels
    }
}

fn set_all(labels: &mut LabelMap, prefix: &str, pairs: Option<&LabelMap>) {
    for (name, value) in pairs.into_iter().flatten() {
        set(labels, format!("{prefix}{}", label_name(name)), value);
    }
}
