//! Client for a remote-write target.

use bytes::Bytes;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use larch_limits::{RemoteWriteSettings, shown_url};
use larch_proto::{decode_remote_write, encode_remote_write};
use larch_relabel::{InvalidRelabeling, Relabeling};
use larch_types::TenantId;

use crate::credentials::{Credentials, SecretSource};
use crate::endpoint::{Endpoint, EndpointError, EndpointSettings};

pub(super) struct RemoteClient {
    pub(super) endpoint: Endpoint,
    /// For logs and metrics.
    pub(super) url: String,
    retries_429: bool,
    relabeling: Option<Relabeling>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum RemoteWriteError {
    #[error("invalid header {0}")]
    HeaderName(String),
    #[error("X-Scope-OrgID cannot be set, because it names the tenant")]
    OrgId,
    #[error(transparent)]
    Relabeling(#[from] InvalidRelabeling),
    #[error("compress the request: {0}")]
    Snappy(#[from] snap::Error),
    #[error("encode the request: {0}")]
    Panicked(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
}

impl RemoteClient {
    /// Reads the certificates, but does not connect.
    pub(super) fn new(
        settings: &RemoteWriteSettings,
        org: Option<&TenantId>,
    ) -> Result<Self, RemoteWriteError> {
        let auth = &settings.authorization;
        let basic = &settings.basic_auth;
        let password = SecretSource::new(&basic.password, &basic.password_file);
        let text = SecretSource::new(&auth.credentials, &auth.credentials_file);
        let credentials = Credentials::new(&auth.scheme, text, &basic.username, password);
        let endpoint = Endpoint::new(EndpointSettings {
            url: settings.url.clone(),
            headers: headers(settings, org)?,
            credentials,
            tls: settings.tls_config.clone(),
            proxy_url: settings.proxy_url.clone(),
            follows_redirects: settings.follow_redirects,
            timeout: settings.remote_timeout.to_std(),
        })?;
        let steps = &settings.write_relabel_configs;
        Ok(Self {
            endpoint,
            url: shown_url(&settings.url),
            retries_429: settings.queue_config.retry_on_http_429,
            relabeling: if steps.is_empty() { None } else { Some(Relabeling::new(steps)?) },
        })
    }

    /// Relabels and compresses a write request. `None` if no sample is left. It blocks.
    pub(super) fn encode(&self, body: &[u8]) -> Result<Option<Bytes>, RemoteWriteError> {
        let relabeled = self.relabeling.as_ref().map(|relabeling| relabeled(relabeling, body));
        let body = relabeled.as_deref().unwrap_or(body);
        if body.is_empty() {
            return Ok(None);
        }
        Ok(Some(Bytes::from(snap::raw::Encoder::new().compress_vec(body)?)))
    }

    /// Whether the same samples can succeed later. They can unless the target has judged them.
    pub(super) fn is_temporary(&self, error: &RemoteWriteError) -> bool {
        match error {
            RemoteWriteError::Endpoint(EndpointError::Refused { status, .. }) => {
                status.is_server_error() || (*status == StatusCode::TOO_MANY_REQUESTS && self.retries_429)
            }
            RemoteWriteError::Endpoint(_) => true,
            _ => false,
        }
    }
}

fn headers(settings: &RemoteWriteSettings, org: Option<&TenantId>) -> Result<HeaderMap, RemoteWriteError> {
    let mut headers = HeaderMap::new();
    for (name, value) in &settings.headers {
        let invalid = || RemoteWriteError::HeaderName(name.clone());
        let key = HeaderName::from_bytes(name.as_bytes()).map_err(|_| invalid())?;
        if key == larch_api::ORG_ID {
            return Err(RemoteWriteError::OrgId);
        }
        let mut value = HeaderValue::from_str(value.reveal()).map_err(|_| invalid())?;
        value.set_sensitive(true);
        headers.insert(key, value);
    }
    if let Some(Ok(org)) = org.map(|org| HeaderValue::from_str(org.as_str())) {
        headers.insert(larch_api::ORG_ID, org);
    }
    for (key, value) in [
        (CONTENT_TYPE, "application/x-protobuf"),
        (CONTENT_ENCODING, "snappy"),
        (HeaderName::from_static("x-prometheus-remote-write-version"), "0.1.0"),
    ] {
        headers.insert(key, HeaderValue::from_static(value));
    }
    Ok(headers)
}

fn relabeled(relabeling: &Relabeling, body: &[u8]) -> Vec<u8> {
    let mut samples = decode_remote_write(body).unwrap_or_default();
    samples.retain_mut(|sample| {
        match relabeling.apply(std::mem::take(&mut sample.labels).into_iter().collect()) {
            Some(labels) => {
                sample.labels = labels.into_iter().collect();
                true
            }
            None => false,
        }
    });
    encode_remote_write(samples)
}
