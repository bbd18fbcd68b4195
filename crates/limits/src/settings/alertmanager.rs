//! The Alertmanagers of a tenant.

use std::path::PathBuf;

use larch_relabel::RelabelSettings;
use larch_types::{InvalidSetting, NamedFile, Secret, Span, ensure};
use serde::{Deserialize, Serialize};

/// Alertmanagers of one tenant. They replace the ruler's.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AlertmanagerSettings {
    /// URLs of Alertmanagers. Each receives every alert. Without a URL, the block has no effect.
    pub alertmanager_url: Vec<String>,
    /// Resolves the host names as DNS SRV records.
    pub enable_alertmanager_discovery: bool,
    /// Interval between DNS lookups.
    pub alertmanager_refresh_interval: Span,
    /// Must be true: Larch supports only version 2 of the API.
    pub enable_alertmanager_v2: bool,
    /// Relabeling of alerts before they are sent.
    pub alert_relabel_configs: Vec<RelabelSettings>,
    /// Maximum number of queued alerts. The oldest are dropped first.
    pub notification_queue_capacity: u32,
    /// Timeout of a request.
    pub notification_timeout: Span,
    /// Client settings.
    pub alertmanager_client: AlertmanagerClientSettings,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AlertmanagerClientSettings {
    /// Client certificate file.
    pub tls_cert_path: String,
    /// Client key file.
    pub tls_key_path: String,
    /// CA file that replaces the system's certificates.
    pub tls_ca_path: String,
    /// Expected name in the server's certificate, if it is not the host name.
    pub tls_server_name: String,
    /// Disables certificate checks.
    pub tls_insecure_skip_verify: bool,
    /// User name for basic authentication. It overrides the one in the URL.
    pub basic_auth_username: String,
    /// Password for basic authentication.
    pub basic_auth_password: Secret,
    /// Scheme of the `Authorization` header.
    #[serde(rename = "type")]
    pub scheme: String,
    /// Credentials of the `Authorization` header.
    pub credentials: Secret,
    /// File with the credentials. It is read for every request.
    pub credentials_file: String,
}

impl Default for AlertmanagerSettings {
    fn default() -> Self {
        Self {
            alertmanager_url: Vec::new(),
            enable_alertmanager_discovery: false,
            alertmanager_refresh_interval: Span::from_mins(1),
            enable_alertmanager_v2: true,
            alert_relabel_configs: Vec::new(),
            notification_queue_capacity: 10_000,
            notification_timeout: Span::from_secs(10),
            alertmanager_client: AlertmanagerClientSettings::default(),
        }
    }
}

impl Default for AlertmanagerClientSettings {
    fn default() -> Self {
        Self {
            tls_cert_path: String::new(),
            tls_key_path: String::new(),
            tls_ca_path: String::new(),
            tls_server_name: String::new(),
            tls_insecure_skip_verify: false,
            basic_auth_username: String::new(),
            basic_auth_password: Secret::default(),
            scheme: "Bearer".to_owned(),
            credentials: Secret::default(),
            credentials_file: String::new(),
        }
    }
}

impl AlertmanagerClientSettings {
    /// `at` is the path of the block with a dot at the end.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(
            self.tls_cert_path.is_empty() == self.tls_key_path.is_empty(),
            &format!("{at}tls_key_path"),
            "must be set exactly if tls_cert_path is",
        )?;
        ensure(
            self.credentials.is_empty() || self.credentials_file.is_empty(),
            &format!("{at}credentials_file"),
            "cannot be combined with credentials",
        )?;
        let header = !self.credentials.is_empty() || !self.credentials_file.is_empty();
        ensure(
            !header || self.basic_auth_username.is_empty(),
            &format!("{at}basic_auth_username"),
            "credentials are set too, and there can be one of them only",
        )
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        named_files(
            at,
            &[
                ("tls_cert_path", &self.tls_cert_path),
                ("tls_key_path", &self.tls_key_path),
                ("tls_ca_path", &self.tls_ca_path),
                ("credentials_file", &self.credentials_file),
            ],
        )
    }
}

pub(super) fn named_files(at: &str, files: &[(&str, &str)]) -> Vec<NamedFile> {
    let mut named = Vec::new();
    for (key, path) in files.iter().filter(|(_, path)| !path.is_empty()) {
        named.push(NamedFile { key: format!("{at}{key}"), path: PathBuf::from(path) });
    }
    named
}
