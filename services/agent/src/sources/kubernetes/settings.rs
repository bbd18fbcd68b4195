//! The blocks `kubernetes_sd_configs` and `kubernetes_events`, and the client that they describe.

use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use larch_types::{InvalidSetting, Secret, ensure, with_causes};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::client;
use crate::connection::TlsSettings;
use crate::intake::LabelMap;
use crate::sources::lines::check_labels;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct KubernetesSettings {
    role: String,
    /// By default, the agent uses `KUBECONFIG` or its pod's service account.
    api_server: String,
    kubeconfig_file: String,
    bearer_token: Secret,
    bearer_token_file: String,
    tls_config: TlsSettings,
    pub(super) namespaces: Namespaces,
    pub(super) selectors: Vec<Selector>,
    /// The kubelet's folder for the logs of pods.
    pub(super) log_directory: String,
    /// Takes namespace, pod and container from the paths, and never calls the API.
    pub(super) files_only: bool,
}

/// Empty means all.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Namespaces {
    pub(super) own_namespace: bool,
    pub(super) names: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Selector {
    role: String,
    pub(super) label: String,
    pub(super) field: String,
}

/// The `kubernetes_events` block of a job.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct EventSettings {
    /// By default, the agent uses `KUBECONFIG` or its pod's service account.
    kubeconfig_file: String,
    /// Empty means all.
    pub(super) namespaces: Vec<String>,
    pub(super) log_format: LogFormat,
    /// Also watches the pods, because Kubernetes has no event for a container that exceeds its memory limit.
    pub(super) oom_kills: bool,
    pub(super) labels: LabelMap,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum LogFormat {
    #[default]
    Logfmt,
    Json,
}

impl EventSettings {
    pub(crate) fn check(&self) -> Result<(), InvalidSetting> {
        check_labels(&self.labels)
    }

    pub(super) async fn client(&self) -> Result<Client, String> {
        let kubeconfig_file = self.kubeconfig_file.clone();
        KubernetesSettings { kubeconfig_file, ..KubernetesSettings::default() }.client().await
    }
}

/// `None` stands for all namespaces.
pub(super) fn each_or_all(namespaces: &[String]) -> Vec<Option<&String>> {
    if namespaces.is_empty() { vec![None] } else { namespaces.iter().map(Some).collect() }
}

impl Default for KubernetesSettings {
    fn default() -> Self {
        Self {
            role: "pod".to_owned(),
            api_server: String::new(),
            kubeconfig_file: String::new(),
            bearer_token: Secret::default(),
            bearer_token_file: String::new(),
            tls_config: TlsSettings::default(),
            namespaces: Namespaces::default(),
            selectors: Vec::new(),
            log_directory: "/var/log/pods".to_owned(),
            files_only: false,
        }
    }
}

impl KubernetesSettings {
    pub(crate) fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.role == "pod", "role", "must be pod: only pods have logs")?;
        ensure(self.selectors.iter().all(|selector| selector.role == "pod"), "selectors", "need role: pod")?;
        ensure(self.log_directory.starts_with('/'), "log_directory", "must begin with /")?;
        let has_server = !self.api_server.is_empty();
        ensure(!has_server || self.kubeconfig_file.is_empty(), "kubeconfig_file", "contradicts api_server")?;
        let has_credentials = !self.bearer_token.is_empty()
            || !self.bearer_token_file.is_empty()
            || self.tls_config != TlsSettings::default();
        ensure(has_server || !has_credentials, "api_server", "is missing beside the token or tls_config")?;
        let uses_api = has_server
            || !self.kubeconfig_file.is_empty()
            || !self.selectors.is_empty()
            || self.namespaces.own_namespace;
        let cure = "never calls the API: remove api_server, kubeconfig_file, selectors and own_namespace";
        ensure(!(self.files_only && uses_api), "files_only", cure)
    }

    /// Reads the credentials, but does not connect.
    pub(super) async fn client(&self) -> Result<Client, String> {
        let file = if !self.kubeconfig_file.is_empty() {
            Some(Kubeconfig::read_from(&self.kubeconfig_file).map_err(|error| with_causes(&error))?)
        } else if !self.api_server.is_empty() {
            Some(serde_json::from_value(self.kubeconfig()).map_err(|error| error.to_string())?)
        } else {
            None
        };
        let proxy_url = client::proxy_url(file.clone().or_else(|| Kubeconfig::read().ok()));
        let config = match file {
            Some(file) => {
                let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
                config.map_err(|error| with_causes(&error))?
            }
            None => Config::infer().await.or(Err(
                "no credentials for the Kubernetes API: run in a pod with a service account, set KUBECONFIG, \
                 or set files_only: true for pods",
            ))?,
        };
        client::create(&config, &proxy_url).map_err(|error| with_causes(&*error))
    }

    /// The settings in the form of a kubeconfig file.
    fn kubeconfig(&self) -> Value {
        fn given(text: &str) -> Option<&str> {
            Some(text).filter(|text| !text.is_empty())
        }
        let tls = &self.tls_config;
        let cluster = json!({
            "server": self.api_server,
            "certificate-authority": given(&tls.ca_file),
            "tls-server-name": given(&tls.server_name),
            "insecure-skip-tls-verify": tls.insecure_skip_verify,
        });
        let user = json!({
            "token": given(self.bearer_token.reveal()),
            "tokenFile": given(&self.bearer_token_file),
            "client-certificate": given(&tls.cert_file),
            "client-key": given(&tls.key_file),
        });
        json!({
            "current-context": "agent",
            "contexts": [{"name": "agent", "context": {"cluster": "agent", "user": "agent"}}],
            "clusters": [{"name": "agent", "cluster": cluster}],
            "users": [{"name": "agent", "user": user}],
        })
    }
}
