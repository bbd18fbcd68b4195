//! One entry of `clients`.

use std::collections::BTreeMap;

use http::{HeaderName, HeaderValue};
use larch_http::Url;
use larch_types::{ByteSize, InvalidSetting, Secret, Section, Span, ensure};
use serde::{Deserialize, Serialize};

use crate::connection::{BasicAuth, TlsSettings};

pub(crate) const PUSH_PATH: &str = "/loki/api/v1/push";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ClientSettings {
    /// Names the client in the ledger. Without it, its place in the list does.
    pub(crate) name: String,
    pub(crate) url: String,
    pub(crate) tenant_id: String,
    pub(crate) batchwait: Span,
    pub(crate) batchsize: ByteSize,
    pub(crate) timeout: Span,
    pub(crate) backoff_config: Backoff,
    pub(crate) basic_auth: Option<BasicAuth>,
    pub(crate) bearer_token: Secret,
    pub(crate) bearer_token_file: String,
    pub(crate) authorization: Option<Authorization>,
    pub(crate) oauth2: Option<OAuth>,
    pub(crate) tls_config: TlsSettings,
    pub(crate) proxy_url: String,
    pub(crate) headers: BTreeMap<String, Secret>,
    pub(crate) external_labels: BTreeMap<String, String>,
    pub(crate) drop_rate_limited_batches: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Backoff {
    pub(crate) min_period: Span,
    pub(crate) max_period: Span,
    /// Attempts after which a batch is dropped. 0 means never.
    pub(crate) max_retries: u32,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Authorization {
    /// `Bearer` if it is empty.
    #[serde(rename = "type")]
    pub(crate) scheme: String,
    pub(crate) credentials: Secret,
    pub(crate) credentials_file: String,
}

/// OAuth 2.0 with client credentials.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OAuth {
    pub(crate) client_id: String,
    pub(crate) client_secret: Secret,
    pub(crate) client_secret_file: String,
    pub(crate) token_url: String,
    pub(crate) scopes: Vec<String>,
    /// Some servers take a password or an assertion here.
    pub(crate) endpoint_params: BTreeMap<String, Secret>,
    pub(crate) tls_config: TlsSettings,
    pub(crate) proxy_url: String,
}

impl Default for ClientSettings {
    fn default() -> Self {
        Self {
            name: String::new(),
            url: String::new(),
            tenant_id: String::new(),
            batchwait: Span::from_secs(1),
            batchsize: ByteSize::mib(1),
            timeout: Span::from_secs(10),
            backoff_config: Backoff::default(),
            basic_auth: None,
            bearer_token: Secret::default(),
            bearer_token_file: String::new(),
            authorization: None,
            oauth2: None,
            tls_config: TlsSettings::default(),
            proxy_url: String::new(),
            headers: BTreeMap::new(),
            external_labels: BTreeMap::new(),
            drop_rate_limited_batches: false,
        }
    }
}

impl Default for Backoff {
    fn default() -> Self {
        // Promtail waits for up to five minutes. That long after an outage, kubelet may have deleted a busy pod's files.
        Self { min_period: Span::from_millis(500), max_period: Span::from_secs(30), max_retries: 0 }
    }
}

impl Section for ClientSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        check_url("url", &self.url)?;
        if !self.proxy_url.is_empty() {
            check_url("proxy_url", &self.proxy_url)?;
        }
        if let Some(oauth) = &self.oauth2 {
            check_url("oauth2.token_url", &oauth.token_url)?;
        }
        let methods = [
            self.basic_auth.is_some(),
            !self.bearer_token.is_empty(),
            !self.bearer_token_file.is_empty(),
            self.authorization.is_some(),
            self.oauth2.is_some(),
        ];
        let one = "use only one of basic_auth, bearer_token, bearer_token_file, authorization and oauth2";
        ensure(methods.iter().filter(|is_set| **is_set).count() <= 1, "url", one)?;
        let printable = HeaderValue::from_str(&self.tenant_id).is_ok();
        ensure(printable, "tenant_id", "must not contain control characters")?;
        for (name, value) in &self.headers {
            let is_valid =
                name.parse::<HeaderName>().is_ok() && HeaderValue::from_str(value.reveal()).is_ok();
            ensure(is_valid, &format!("headers.{name}"), "is not a valid HTTP header")?;
        }
        ensure(self.batchsize.as_u64() > 0, "batchsize", "must be above 0, such as 1048576")?;
        ensure(!self.batchwait.is_negative(), "batchwait", "must not be negative")?;
        ensure(self.timeout > Span::ZERO, "timeout", "must be above 0, such as 10s")?;
        let Backoff { min_period, max_period, .. } = self.backoff_config;
        ensure(min_period > Span::ZERO, "backoff_config.min_period", "must be above 0, such as 500ms")?;
        ensure(max_period > Span::ZERO, "backoff_config.max_period", "must be above 0, such as 30s")
    }
}

fn check_url(key: &str, text: &str) -> Result<(), InvalidSetting> {
    ensure(text.parse::<Url>().is_ok(), key, "expected a URL such as http://larch:3100/loki/api/v1/push")
}
