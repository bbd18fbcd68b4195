//! The fields of a pod that the agent needs, and their `__meta_kubernetes_*` labels.

use std::borrow::Cow;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::{EventSource, ObjectReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::Resource;
use kube::api::ObjectMeta;
use larch_relabel::Relabeling;
use serde::Deserialize;

use super::event::Event;
use super::fields::{read_metadata, read_time};
use crate::intake::LabelMap;
use crate::sources::lines::{OVERHEAD_BYTES, label_name, set};

/// A copy of the whole manifest, which no rule needs.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Bounds the labels of all targets of one pod. It is enough for about 150 containers.
pub(super) const MAX_POD_BYTES: usize = 512 << 10;

/// Up to this size, the targets of a pod also have the labels and annotations that no rule reads, for
/// `/service-discovery`. A usual container needs 5 KiB.
const SMALL_POD_BYTES: usize = 32 << 10;

/// The labels in which the targets of one container differ.
const PORT_LABELS: [&str; 4] = [
    "__address__",
    "__meta_kubernetes_pod_container_port_name",
    "__meta_kubernetes_pod_container_port_number",
    "__meta_kubernetes_pod_container_port_protocol",
];

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Pod {
    #[serde(deserialize_with = "read_metadata")]
    pub(super) metadata: ObjectMeta,
    spec: PodSpec,
    status: PodStatus,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PodSpec {
    node_name: String,
    containers: Vec<Container>,
    init_containers: Vec<Container>,
    ephemeral_containers: Vec<Container>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Container {
    name: String,
    image: String,
    ports: Vec<Port>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Port {
    name: String,
    container_port: u16,
    protocol: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PodStatus {
    phase: String,
    #[serde(rename = "podIP")]
    pod_ip: String,
    #[serde(rename = "hostIP")]
    host_ip: String,
    conditions: Vec<Condition>,
    container_statuses: Vec<ContainerStatus>,
    init_container_statuses: Vec<ContainerStatus>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct ContainerStatus {
    name: String,
    #[serde(rename = "containerID")]
    id: String,
    state: ContainerState,
    #[serde(rename = "lastState")]
    last_state: ContainerState,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct ContainerState {
    terminated: Option<Termination>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Termination {
    reason: String,
    #[serde(deserialize_with = "read_time")]
    finished_at: Option<Time>,
}

impl Pod {
    /// One target for each container, or for each of its ports if a rule reads these. Unlike in Prometheus, a pod needs no
    /// address: that of a short job may never be reported.
    ///
    /// Returns `None` if the targets exceed [`MAX_POD_BYTES`].
    pub(super) fn targets(&self, log_directory: &str, rules: &Relabeling) -> Option<Vec<LabelMap>> {
        let max_ports = if PORT_LABELS.iter().any(|name| rules.reads(name)) { usize::MAX } else { 1 };
        let copies: usize =
            self.containers().map(|(container, _)| container.ports.len().clamp(1, max_ports)).sum();
        let is_small = self.pair_bytes().saturating_mul(copies) <= SMALL_POD_BYTES;
        let common = self.labels(|name| is_small || rules.reads(name));
        let folder = format!("{log_directory}/{}", self.folder_name());
        let mut targets = Vec::new();
        let mut room = MAX_POD_BYTES;
        for (container, is_init) in self.containers() {
            let mut labels = common.clone();
            set(&mut labels, "__path__", &format!("{folder}/{}/*.log", container.name));
            set_meta(&mut labels, "container_name", &container.name);
            set_meta(&mut labels, "container_image", &container.image);
            set_meta(&mut labels, "container_id", self.container_id(&container.name));
            set_meta(&mut labels, "container_init", &is_init.to_string());
            let bytes: usize =
                labels.iter().map(|(name, value)| OVERHEAD_BYTES + name.len() + value.len()).sum();
            room = room.checked_sub(bytes.saturating_mul(container.ports.len().clamp(1, max_ports)))?;
            for port in container.ports.iter().take(max_ports) {
                targets.push(port.describe(labels.clone(), &self.status.pod_ip));
            }
            if container.ports.is_empty() {
                targets.push(labels);
            }
        }
        Some(targets)
    }

    /// An event for each run of a container that the kernel has killed for its memory. It stays the same while the run
    /// moves from the present state to the last one.
    pub(super) fn oom_kills(self) -> Vec<Event> {
        let mut events = Vec::new();
        for status in self.statuses() {
            let ends = status.last_state.terminated.iter().chain(&status.state.terminated);
            for end in ends.filter(|end| end.reason == "OOMKilled") {
                let ObjectMeta { namespace, name, uid, .. } = &self.metadata;
                events.push(Event {
                    metadata: ObjectMeta {
                        namespace: namespace.clone(),
                        uid: uid.clone(),
                        ..ObjectMeta::default()
                    },
                    involved_object: ObjectReference {
                        kind: Some("Pod".to_owned()),
                        name: name.clone(),
                        ..ObjectReference::default()
                    },
                    source: Some(EventSource { component: None, host: Some(self.spec.node_name.clone()) }),
                    reason: Some(end.reason.clone()),
                    type_: Some("Warning".to_owned()),
                    message: Some(format!("Container {} ran out of memory and was killed", status.name)),
                    last_timestamp: end.finished_at.clone(),
                    ..Event::default()
                });
            }
        }
        events
    }

    /// Each with whether it is an init container.
    fn containers(&self) -> impl Iterator<Item = (&Container, bool)> {
        let spec = &self.spec;
        let groups =
            [(&spec.containers, false), (&spec.init_containers, true), (&spec.ephemeral_containers, false)];
        groups.into_iter().flat_map(|(all, is_init)| all.iter().map(move |container| (container, is_init)))
    }

    fn statuses(&self) -> impl Iterator<Item = &ContainerStatus> {
        self.status.container_statuses.iter().chain(&self.status.init_container_statuses)
    }

    fn container_id(&self, name: &str) -> &str {
        self.statuses().find(|status| status.name == name).map_or("", |status| &status.id)
    }

    /// Labels and annotations, each with the word for its kind.
    fn pairs(&self) -> impl Iterator<Item = (&str, &String, &String)> {
        let kinds = [("label", &self.metadata.labels), ("annotation", &self.metadata.annotations)];
        let all = kinds
            .into_iter()
            .flat_map(|(kind, pairs)| pairs.iter().flatten().map(move |(name, value)| (kind, name, value)));
        all.filter(|(_, name, _)| *name != LAST_APPLIED)
    }

    /// Each pair becomes two labels.
    fn pair_bytes(&self) -> usize {
        self.pairs().map(|(_, name, value)| 2 * (OVERHEAD_BYTES + name.len()) + value.len()).sum()
    }

    /// `NAMESPACE_NAME_UID`. For a static pod, the kubelet uses the hash of its manifest, not the uid of its mirror.
    fn folder_name(&self) -> String {
        let meta = &self.metadata;
        let hash = meta.annotations.as_ref().and_then(|all| all.get("kubernetes.io/config.mirror"));
        // A pod's author can set the annotation, so it must not turn the path into a pattern.
        let hash = hash.filter(|hash| hash.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'));
        let parts = [meta.namespace.as_ref(), meta.name.as_ref(), hash.or(meta.uid.as_ref())];
        parts.map(|part| part.map_or("", String::as_str)).join("_")
    }

    /// `is_wanted` selects among those for labels and annotations.
    fn labels(&self, is_wanted: impl Fn(&str) -> bool) -> LabelMap {
        let meta = &self.metadata;
        let status = &self.status;
        let mut labels = LabelMap::new();
        set(&mut labels, "__address__", &status.pod_ip);
        set(&mut labels, "__host__", &self.spec.node_name);
        set(&mut labels, "__meta_kubernetes_namespace", meta.namespace.as_deref().unwrap_or_default());
        let ready = status.conditions.iter().find(|condition| condition.kind == "Ready");
        let controller = meta.owner_references.iter().flatten().find(|owner| owner.controller == Some(true));
        for (name, value) in [
            ("name", meta.name.as_deref().unwrap_or_default()),
            ("uid", meta.uid.as_deref().unwrap_or_default()),
            ("ip", &status.pod_ip),
            ("host_ip", &status.host_ip),
            ("node_name", &self.spec.node_name),
            ("phase", &status.phase),
            ("ready", &ready.map_or("unknown", |condition| &condition.status).to_ascii_lowercase()),
            ("controller_kind", controller.map_or("", |owner| &owner.kind)),
            ("controller_name", controller.map_or("", |owner| &owner.name)),
        ] {
            set_meta(&mut labels, name, value);
        }
        for (kind, name, value) in self.pairs() {
            for (suffix, value) in [("", value.as_str()), ("present", "true")] {
                let name = format!("__meta_kubernetes_pod_{kind}{suffix}_{}", label_name(name));
                if is_wanted(&name) {
                    set(&mut labels, name, value);
                }
            }
        }
        labels
    }
}

impl Port {
    fn describe(&self, mut labels: LabelMap, address: &str) -> LabelMap {
        set(&mut labels, "__address__", &format!("{address}:{}", self.container_port));
        set_meta(&mut labels, "container_port_name", &self.name);
        set_meta(&mut labels, "container_port_number", &self.container_port.to_string());
        set_meta(&mut labels, "container_port_protocol", &self.protocol);
        labels
    }
}

pub(super) fn set_meta(labels: &mut LabelMap, name: &str, value: &str) {
    set(labels, format!("__meta_kubernetes_pod_{name}"), value);
}

impl Resource for Pod {
    type DynamicType = ();
    type Scope = NamespaceResourceScope;

    fn kind((): &()) -> Cow<'_, str> {
        "Pod".into()
    }

    fn group((): &()) -> Cow<'_, str> {
        "".into()
    }

    fn version((): &()) -> Cow<'_, str> {
        "v1".into()
    }

    fn plural((): &()) -> Cow<'_, str> {
        "pods".into()
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
