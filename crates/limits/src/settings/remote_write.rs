//! A remote-write target, with the keys that Prometheus uses.

use std::collections::BTreeMap;

use larch_types::{InvalidSetting, NamedFile, Secret, Span, ensure};
use serde::{Deserialize, Serialize};

use super::RelabelSettings;
use super::alertmanager::named_files;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RemoteWriteSettings {
    /// URL that receives samples. Tenants may omit it to keep the ruler's URL and proxy.
    pub url: String,
    /// Name of the target in metrics; empty means its key.
    pub name: String,
    /// Timeout of a request.
    pub remote_timeout: Span,
    /// Additional headers. They are secret because they may contain credentials.
    pub headers: BTreeMap<String, Secret>,
    /// Relabeling of samples before they are sent.
    pub write_relabel_configs: Vec<RelabelSettings>,
    /// Basic authentication.
    pub basic_auth: BasicAuthSettings,
    /// The `Authorization` header.
    pub authorization: AuthorizationSettings,
    /// TLS.
    pub tls_config: RemoteWriteTls,
    /// URL of an HTTP proxy, which may include a user and a password.
    pub proxy_url: String,
    /// Follows redirects with status 307 and 308.
    pub follow_redirects: bool,
    /// Queue of samples that wait to be sent.
    pub queue_config: QueueSettings,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BasicAuthSettings {
    /// User name for basic authentication.
    pub username: String,
    /// Password for basic authentication.
    pub password: Secret,
    /// File with the password. It is read for every request.
    pub password_file: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuthorizationSettings {
    /// Scheme of the `Authorization` header.
    #[serde(rename = "type")]
    pub scheme: String,
    /// Credentials of the `Authorization` header.
    pub credentials: Secret,
    /// File with the credentials. It is read for every request.
    pub credentials_file: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RemoteWriteTls {
    /// CA file that replaces the system's certificates.
    pub ca_file: String,
    /// Client certificate file.
    pub cert_file: String,
    /// Client key file.
    pub key_file: String,
    /// Expected name in the server's certificate, if it is not the host name.
    pub server_name: String,
    /// Disables certificate checks.
    pub insecure_skip_verify: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueueSettings {
    /// Maximum number of samples per request.
    pub max_samples_per_send: u32,
    /// First delay between retries.
    pub min_backoff: Span,
    /// Maximum delay between retries.
    pub max_backoff: Span,
    /// Also retries after status 429.
    pub retry_on_http_429: bool,
    /// Drops samples older than this; 0 keeps all.
    pub sample_age_limit: Span,
}

impl Default for RemoteWriteSettings {
    fn default() -> Self {
        Self {
            url: String::new(),
            name: String::new(),
            remote_timeout: Span::from_secs(30),
            headers: BTreeMap::new(),
            write_relabel_configs: Vec::new(),
            basic_auth: BasicAuthSettings::default(),
            authorization: AuthorizationSettings::default(),
            tls_config: RemoteWriteTls::default(),
            proxy_url: String::new(),
            follow_redirects: true,
            queue_config: QueueSettings::default(),
        }
    }
}

impl Default for AuthorizationSettings {
    fn default() -> Self {
        Self { scheme: "Bearer".to_owned(), credentials: Secret::default(), credentials_file: String::new() }
    }
}

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            max_samples_per_send: 2000,
            min_backoff: Span::from_millis(30),
            max_backoff: Span::from_secs(5),
            retry_on_http_429: false,
            sample_age_limit: Span::ZERO,
        }
    }
}

impl RemoteWriteSettings {
    /// `at` is the path of the block with a dot at the end.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        let auth = &self.authorization;
        let header = !auth.credentials.is_empty() || !auth.credentials_file.is_empty();
        ensure(
            !header || self.basic_auth == BasicAuthSettings::default(),
            &format!("{at}basic_auth"),
            "authorization is set too, and there can be one of them only",
        )?;
        let proxy = &self.proxy_url;
        ensure(
            proxy.is_empty() || proxy.starts_with("http://") || proxy.starts_with("https://"),
            &format!("{at}proxy_url"),
            "must start with http:// or https://",
        )?;
        ensure(self.remote_timeout > Span::ZERO, &format!("{at}remote_timeout"), "must be above 0")?;
        self.queue_config.check_at(&format!("{at}queue_config."))
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        named_files(
            at,
            &[
                ("basic_auth.password_file", &self.basic_auth.password_file),
                ("authorization.credentials_file", &self.authorization.credentials_file),
                ("tls_config.ca_file", &self.tls_config.ca_file),
                ("tls_config.cert_file", &self.tls_config.cert_file),
                ("tls_config.key_file", &self.tls_config.key_file),
            ],
        )
    }
}

impl QueueSettings {
    fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(self.max_samples_per_send > 0, &format!("{at}max_samples_per_send"), "must be above 0")?;
        ensure(self.min_backoff > Span::ZERO, &format!("{at}min_backoff"), "must be above 0")?;
        ensure(
            self.max_backoff >= self.min_backoff,
            &format!("{at}max_backoff"),
            "must not be below min_backoff",
        )
    }
}
