//! The fields of a pod that the agent needs, and their `__meta_kubernetes_*` labels.

use std::borrow::Cow;

use k8s_openapi::NamespaceResourceScope;
use kube::Resource;
use kube::api::ObjectMeta;
use serde::Deserialize;

use crate::intake::LabelMap;
use crate::sources::lines::{label_name, set};

/// A copy of the whole manifest, which no rule needs.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Pod {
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
}

impl Pod {
    /// One target for each port of each container, or for the container if it has none. Unlike in Prometheus, a pod
    /// needs no address: that of a short job may never be reported.
    pub(super) fn targets(&self, log_directory: &str) -> Vec<LabelMap> {
        let (common, spec, status) = (self.labels(), &self.spec, &self.status);
        let folder = format!("{log_directory}/{}", self.folder_name());
        let mut targets = Vec::new();
        let groups =
            [(&spec.containers, false), (&spec.init_containers, true), (&spec.ephemeral_containers, false)];
        for (containers, is_init) in groups {
            for container in containers {
                let mut labels = common.clone();
                let mut statuses = status.container_statuses.iter().chain(&status.init_container_statuses);
                let id =
                    statuses.find(|status| status.name == container.name).map_or("", |status| &status.id);
                set(&mut labels, "__path__", &format!("{folder}/{}/*.log", container.name));
                set_meta(&mut labels, "container_name", &container.name);
                set_meta(&mut labels, "container_image", &container.image);
                set_meta(&mut labels, "container_id", id);
                set_meta(&mut labels, "container_init", &is_init.to_string());
                targets
                    .extend(container.ports.iter().map(|port| port.describe(labels.clone(), &status.pod_ip)));
                if container.ports.is_empty() {
                    targets.push(labels);
                }
            }
        }
        targets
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

    fn labels(&self) -> LabelMap {
        let (meta, status, mut labels) = (&self.metadata, &self.status, LabelMap::new());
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
        for (kind, pairs) in [("label", &meta.labels), ("annotation", &meta.annotations)] {
            for (name, value) in pairs.iter().flatten().filter(|(name, _)| *name != LAST_APPLIED) {
                set_meta(&mut labels, &format!("{kind}_{}", label_name(name)), value);
                set_meta(&mut labels, &format!("{kind}present_{}", label_name(name)), "true");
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
