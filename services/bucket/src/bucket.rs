//! The AWS SDK on Larch's HTTP client, with the credentials and certificates that a server would use.

use std::error::Error;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aws_sdk_s3::config::retry::RetryConfig;
use aws_sdk_s3::config::{
    BehaviorVersion, Credentials, Region, RequestChecksumCalculation, ResponseChecksumValidation,
};
use aws_sdk_s3::error::{ConnectorError, ProvideErrorMetadata, SdkError};
use aws_sdk_s3::primitives::{DateTime, DateTimeFormat, SdkBody};
use aws_sdk_s3::types::ServerSideEncryption;
use aws_sdk_s3::{Client, Config};
use aws_smithy_runtime_api::client::http::{
    HttpConnector, HttpConnectorFuture, SharedHttpConnector, http_client_fn,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use bytes::Bytes;
use larch_http::HttpClient;
use larch_limits::SseType;
use larch_store::S3Access;

use crate::report::Report;

/// Creating a bucket takes a few seconds, everything else less.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The longest response has 1000 lifecycle rules.
const MAX_BYTES: usize = 4 << 20;

pub(crate) struct Bucket {
    pub(crate) client: Client,
    pub(crate) access: S3Access,
    /// The `Date` of the first response, successful or not.
    pub(crate) first_date: Arc<OnceLock<DateTime>>,
}

impl Bucket {
    pub(crate) async fn connect(access: S3Access) -> Result<Self, String> {
        let keys = access.credentials.get_credential().await.map_err(|error| {
            format!("no credentials: {error}; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        })?;
        let first_date = Arc::default();
        let connector =
            Connector { client: HttpClient::new(&access.http), first_date: Arc::clone(&first_date) };
        let config = Config::builder()
            .behavior_version(BehaviorVersion::latest())
            .http_client(http_client_fn(move |_, _| SharedHttpConnector::new(connector.clone())))
            .credentials_provider(Credentials::new(
                &keys.key_id,
                &keys.secret_key,
                keys.token.clone(),
                None,
                "larch",
            ))
            .region(Region::new(access.region.clone()))
            .endpoint_url(&access.endpoint)
            .force_path_style(access.is_path_style)
            // A retry would hide a fault, and correct a wrong clock.
            .retry_config(RetryConfig::disabled())
            // Servers of Larch send no checksums either, and many stores do not know them.
            .request_checksum_calculation(RequestChecksumCalculation::WhenRequired)
            .response_checksum_validation(ResponseChecksumValidation::WhenRequired)
            .build();
        Ok(Self { client: Client::from_conf(config), access, first_date })
    }

    pub(crate) fn name(&self) -> &str {
        &self.access.bucket
    }

    /// Start of all keys of Larch: empty, or with a slash at its end.
    pub(crate) fn prefix(&self) -> String {
        if self.access.prefix.is_empty() { String::new() } else { format!("{}/", self.access.prefix) }
    }

    /// The encryption that servers request for each upload.
    pub(crate) fn encryption(&self) -> Option<ServerSideEncryption> {
        match self.access.sse.kind {
            SseType::Unset => None,
            SseType::S3 => Some(ServerSideEncryption::Aes256),
            SseType::Kms => Some(ServerSideEncryption::AwsKms),
        }
    }

    pub(crate) fn kms_key(&self) -> Option<String> {
        Some(self.access.sse.kms_key_id.clone()).filter(|key| !key.is_empty())
    }
}

/// A failed request.
pub(crate) struct RequestError {
    /// `None` without a response.
    pub(crate) status: Option<u16>,
    /// For example `NoSuchBucket`.
    pub(crate) code: String,
    pub(crate) text: String,
}

impl RequestError {
    /// `action` is the IAM action that the request needs.
    pub(crate) fn cure(&self, action: &str) -> String {
        let cure = match (self.status, self.code.as_str()) {
            (None, _) => "Check `endpoint`, `insecure`, the certificates and the network.",
            (_, "NoSuchBucket") => "Correct the name, or run `larchctl bucket create`.",
            (_, "BucketAlreadyExists") => "Choose another name: all accounts share the names of buckets.",
            (_, "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken") => {
                "Correct or renew the credentials."
            }
            (_, "RequestTimeTooSkewed") => "Synchronize the clock of this machine with NTP.",
            (Some(301), _) | (_, "AuthorizationHeaderMalformed") => "Set `region` to that of the bucket.",
            (Some(501), _) => "This store does not support it, or not with its current settings.",
            (Some(403), _) if self.text.contains("kms:") => {
                "Allow kms:GenerateDataKey and kms:Decrypt on the key."
            }
            (Some(403), _) => return format!("Allow {action} for these credentials."),
            _ => "Look for the reason in the log of the store, and try again.",
        };
        cure.to_owned()
    }

    pub(crate) fn report(&self, report: &mut Report, step: &str, action: &str) {
        report.problem(&format!("{step}: {}", self.text), &self.cure(action));
    }
}

/// Sends a request. The futures of the SDK are too large for the stack.
pub(crate) fn send<T, E: Error + ProvideErrorMetadata + 'static>(
    request: impl Future<Output = Result<T, SdkError<E>>>,
) -> impl Future<Output = Result<T, RequestError>> {
    let request = Box::pin(request);
    async {
        request.await.map_err(|error| {
            let status = error.raw_response().map(|response| response.status().as_u16());
            let code = error.code().unwrap_or_default().to_owned();
            let mut cause: &dyn Error = &error;
            while let Some(source) = cause.source() {
                cause = source;
            }
            let text = match status {
                Some(status) => format!("{status} {code} {}", error.message().unwrap_or_default()),
                None => cause.to_string(),
            };
            RequestError { status, code, text: text.trim_end().replace(char::is_control, " ") }
        })
    }
}

#[derive(Debug, Clone)]
struct Connector {
    client: HttpClient,
    first_date: Arc<OnceLock<DateTime>>,
}

impl Connector {
    async fn exchange(&self, request: HttpRequest) -> Result<HttpResponse, Box<dyn Error + Send + Sync>> {
        let body = Bytes::copy_from_slice(request.body().bytes().ok_or("the body is not in memory")?);
        let request = request.try_into_http1x()?.map(|_| body);
        let response =
            self.client.send(request, TIMEOUT, MAX_BYTES).await.map_err(|error| error.with_causes())?;
        let response = HttpResponse::try_from(response.map(SdkBody::from))?;
        if let Some(date) = response.headers().get("date")
            && let Ok(date) = DateTime::from_str(date, DateTimeFormat::HttpDate)
        {
            self.first_date.get_or_init(|| date);
        }
        Ok(response)
    }
}

impl HttpConnector for Connector {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let connector = self.clone();
        HttpConnectorFuture::new(async move { connector.exchange(request).await.map_err(ConnectorError::io) })
    }
}
