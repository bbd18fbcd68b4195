//! An element of `docker_sd_configs`.

use std::collections::BTreeMap;

use larch_client::percent_encode;
use larch_types::{InvalidSetting, Span, ensure};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::connection::{BasicAuth, TlsSettings};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct DockerSettings {
    pub(super) host: String,
    /// Longest time between two lists. Events of the daemon cause earlier ones.
    pub(super) refresh_interval: Span,
    pub(super) filters: Vec<Filter>,
    /// Port in `__address__` for containers that expose none.
    pub(super) port: u16,
    /// `__address__` for containers in the host's network.
    pub(super) host_networking_host: String,
    /// Offers only the first network of a container to the rules.
    pub(super) match_first_network: bool,
    pub(super) tls_config: TlsSettings,
    pub(super) basic_auth: Option<BasicAuth>,
}

/// As in `docker ps --filter NAME=VALUE`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    pub(super) name: String,
    pub(super) values: Vec<String>,
}

impl Default for DockerSettings {
    fn default() -> Self {
        Self {
            host: "unix:///var/run/docker.sock".to_owned(),
            refresh_interval: Span::from_mins(1),
            filters: Vec::new(),
            port: 80,
            host_networking_host: "localhost".to_owned(),
            match_first_network: true,
            tls_config: TlsSettings::default(),
            basic_auth: None,
        }
    }
}

impl DockerSettings {
    /// Lists all containers that pass the filters. With an id, the list has no others, unless a filter names them.
    pub(super) fn list_path(&self, id: Option<&str>) -> String {
        let mut filters = BTreeMap::<&str, Vec<&str>>::new();
        for filter in &self.filters {
            filters.entry(&filter.name).or_default().extend(filter.values.iter().map(String::as_str));
        }
        if let Some(id) = id {
            filters.entry("id").or_insert_with(|| vec![id]);
        }
        format!("/containers/json?all=1&filters={}", percent_encode(&json!(filters).to_string()))
    }

    pub(crate) fn check(&self) -> Result<(), InvalidSetting> {
        let scheme = self.host.split_once("://").map_or("", |(scheme, _)| scheme);
        let is_known = matches!(scheme, "unix" | "tcp" | "http" | "https");
        ensure(is_known, "host", "must be a URL such as unix:///var/run/docker.sock or tcp://docker:2375")?;
        ensure(self.refresh_interval > Span::ZERO, "refresh_interval", "must be above 0")?;
        let has_credentials = self.basic_auth.is_some() || self.tls_config != TlsSettings::default();
        ensure(scheme != "unix" || !has_credentials, "host", "is a socket: remove tls_config and basic_auth")
    }
}
