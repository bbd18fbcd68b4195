//! Google Cloud Storage.

use std::sync::Arc;

use larch_types::Secret;
use object_store::ClientOptions;
use object_store::gcp::GoogleCloudStorageBuilder;

use super::open::{Environment, HttpConfig, client_error, endpoint_url, no_retries, set};
use super::{OpenError, StoreConfig};
use crate::backing::{Backing, Kind};
use crate::settings::{GcsBucketSettings, GcsSettings};
use crate::store::RetryPolicy;
use crate::versions::{Protocol, VersionLister};

const DEFAULT_ENDPOINT: &str = "https://storage.googleapis.com";

#[derive(Debug, Clone, PartialEq)]
pub(super) struct GcsConfig {
    /// Path of the settings block, with a dot at the end.
    pub(super) at: String,
    bucket: String,
    endpoint: String,
    service_account: Secret,
    pub(super) retries: RetryPolicy,
}

/// `None` if the block is not set.
pub(super) fn newer(at: &str, block: &GcsBucketSettings) -> Option<StoreConfig> {
    if *block == GcsBucketSettings::default() {
        return None;
    }
    let GcsBucketSettings { bucket_name, service_account, max_retries } = block.clone();
    Some(StoreConfig::Gcs(GcsConfig {
        at: at.to_owned(),
        bucket: bucket_name,
        endpoint: String::new(),
        service_account,
        retries: RetryPolicy { tries: max_retries.max(1), ..RetryPolicy::default() },
    }))
}

/// `None` if the block is not set.
pub(super) fn older(at: &str, block: &GcsSettings) -> Option<StoreConfig> {
    if *block == GcsSettings::default() {
        return None;
    }
    let GcsSettings { bucket_name, endpoint, service_account, request_timeout, enable_retries } =
        block.clone();
    let usual = RetryPolicy::default();
    Some(StoreConfig::Gcs(GcsConfig {
        at: at.to_owned(),
        bucket: bucket_name,
        endpoint,
        service_account,
        retries: RetryPolicy {
            tries: if enable_retries { usual.tries } else { 1 },
            try_timeout: set(request_timeout),
            ..usual
        },
    }))
}

impl GcsConfig {
    /// Short description for tests.
    #[cfg(test)]
    pub(super) fn shown(&self) -> String {
        format!("gcs {} of {}", self.bucket, self.at)
    }

    pub(super) fn location(&self) -> String {
        super::open::location("gs", &self.endpoint, &self.bucket)
    }

    pub(super) fn open(&self, environment: &Environment<'_>) -> Result<Backing, OpenError> {
        if self.bucket.is_empty() {
            return Err(OpenError::setting(format!("{}bucket_name", self.at), "is missing"));
        }
        let connections = HttpConfig::new(&self.at).connections(true, environment)?;
        let mut builder = GoogleCloudStorageBuilder::new()
            .with_bucket_name(&self.bucket)
            .with_http_connector(connections.clone())
            .with_retry(no_retries());
        let endpoint = if self.endpoint.is_empty() { DEFAULT_ENDPOINT } else { &self.endpoint };
        let mut url = endpoint_url(&format!("{}endpoint", self.at), endpoint, false)?;
        if !self.endpoint.is_empty() {
            builder = builder
                .with_base_url(url.as_str().trim_end_matches('/'))
                .with_client_options(ClientOptions::new().with_allow_http(url.scheme() == "http"));
        }
        if !self.service_account.is_empty() {
            builder = builder.with_service_account_key(self.service_account.reveal());
        } else if let Some(file) = environment.variable("GOOGLE_APPLICATION_CREDENTIALS") {
            builder = builder.with_application_credentials(file);
        }
        let client = Arc::new(builder.build().map_err(client_error(&self.at))?);
        url.set_path(&format!("/storage/v1/b/{}/o", self.bucket));
        let protocol = Protocol::Gcs { credentials: client.credentials().clone() };
        let versions = VersionLister::new(&connections, url, protocol).map_err(client_error(&self.at))?;
        Ok(Backing::build(Kind::Gcs, &self.bucket, client.clone(), Some(client), Some(versions)))
    }
}
