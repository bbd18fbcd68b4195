//! Client for the API of an Alertmanager, version 2.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, StatusCode};
use larch_limits::{AlertmanagerSettings, RemoteWriteTls, shown_url};
use larch_types::TenantId;
use serde_json::{Value, json};

use super::Notification;
use crate::credentials::{Credentials, SecretSource};
use crate::endpoint::{Endpoint, EndpointError, EndpointSettings};

pub(super) struct Alertmanager {
    endpoint: Endpoint,
    /// For logs and metrics.
    name: String,
}

impl Alertmanager {
    /// Reads the certificates, but does not connect.
    pub(super) fn new(
        url: &str,
        settings: &AlertmanagerSettings,
        tenant: &TenantId,
    ) -> Result<Self, EndpointError> {
        let client = &settings.alertmanager_client;
        let (base, query) = url.split_at(url.find('?').unwrap_or(url.len()));
        let password = SecretSource::Text(client.basic_auth_password.clone());
        let text = SecretSource::new(&client.credentials, &client.credentials_file);
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Ok(tenant) = HeaderValue::from_str(tenant.as_str()) {
            headers.insert(larch_api::ORG_ID, tenant);
        }
        let endpoint = Endpoint::new(EndpointSettings {
            url: format!("{}/api/v2/alerts{query}", base.trim_end_matches('/')),
            headers,
            credentials: Credentials::new(&client.scheme, text, &client.basic_auth_username, password),
            tls: RemoteWriteTls {
                ca_file: client.tls_ca_path.clone(),
                cert_file: client.tls_cert_path.clone(),
                key_file: client.tls_key_path.clone(),
                server_name: client.tls_server_name.clone(),
                insecure_skip_verify: client.tls_insecure_skip_verify,
            },
            proxy_url: String::new(),
            follows_redirects: true,
            timeout: settings.notification_timeout.to_std(),
        })?;
        Ok(Self { endpoint, name: shown_url(url) })
    }

    /// Appends a number to the name while `is_taken` says that another Alertmanager has it.
    pub(super) fn with_unique_name(mut self, is_taken: impl Fn(&str) -> bool) -> Self {
        let host = self.name.clone();
        let mut number = 1;
        while is_taken(&self.name) {
            number += 1;
            self.name = format!("{host}#{number}");
        }
        self
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// # Cancel safety
    /// After a drop, the alerts may have arrived or not.
    pub(super) async fn send(&self, batch: &[Notification]) -> Result<(), EndpointError> {
        let alerts: Vec<Value> = batch.iter().map(as_json).collect();
        self.endpoint.post(Bytes::from(Value::from(alerts).to_string())).await
    }
}

/// Whether the same alerts can succeed later.
pub(super) fn is_temporary(error: &EndpointError) -> bool {
    match error {
        EndpointError::Refused { status, .. } => {
            status.is_server_error()
                || matches!(*status, StatusCode::TOO_MANY_REQUESTS | StatusCode::UNAUTHORIZED)
        }
        _ => true,
    }
}

fn as_json(notification: &Notification) -> Value {
    json!({
        "labels": notification.labels,
        "annotations": notification.annotations,
        "startsAt": notification.starts_at.to_string(),
        "endsAt": notification.ends_at.to_string(),
        "generatorURL": notification.generator_url,
    })
}
