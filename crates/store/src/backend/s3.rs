//! S3 and compatible stores.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use larch_http::HttpOptions;
use larch_limits::SseType;
use larch_types::Secret;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsCredentialProvider};
use object_store::multipart::MultipartStore;
use object_store::{Attribute, Attributes, ClientOptions, HeaderMap, HeaderValue, ObjectStore};
use url::Url;

use super::open::{Environment, HttpConfig, client_error, endpoint_url, location, no_retries, set};
use super::{OpenError, StoreConfig};
use crate::backing::{Backing, Sse, Writer};
use crate::http::Connections;
use crate::key::percent_decoded;
use crate::settings::{BucketLookup, S3BucketSettings, S3Settings, SseSettings};
use crate::store::RetryPolicy;
use crate::versions::{Protocol, VersionLister};

#[derive(Debug, Clone, PartialEq)]
pub(super) struct S3Config {
    /// Path of the settings block, with a dot at the end.
    pub(super) at: String,
    /// Settings key of the bucket name.
    bucket_key: &'static str,
    /// The older form can contain everything in one URL.
    url: Secret,
    bucket: String,
    endpoint: String,
    region: String,
    access_key_id: String,
    secret_access_key: Secret,
    session_token: Secret,
    insecure: bool,
    lookup: BucketLookup,
    storage_class: String,
    sts_endpoint: String,
    sse: Sse,
    http: HttpConfig,
    pub(super) retries: RetryPolicy,
    pub(super) part_bytes: u64,
}

/// Address and credentials of the configured bucket, for a tool with its own S3 client.
pub struct S3Access {
    pub bucket: String,
    /// Prefix of all keys, without a slash at its end.
    pub prefix: String,
    pub region: String,
    /// URL of the service, without the bucket.
    pub endpoint: String,
    pub is_path_style: bool,
    pub sse: Sse,
    pub http: HttpOptions,
    pub credentials: AwsCredentialProvider,
}

/// `None` if the block is not set.
pub(super) fn newer(at: &str, block: &S3BucketSettings) -> Option<StoreConfig> {
    if *block == S3BucketSettings::default() {
        return None;
    }
    let block = block.clone();
    let http = HttpConfig {
        cert_path: block.http.tls_cert_path,
        key_path: block.http.tls_key_path,
        ca_path: block.http.tls_ca_path,
        insecure_skip_verify: block.http.insecure_skip_verify,
        max_idle_per_host: usize::try_from(block.http.max_idle_connections_per_host).unwrap_or(usize::MAX),
        ..HttpConfig::new(&format!("{at}http."))
    };
    let http = HttpConfig {
        handshake_timeout: set(block.http.tls_handshake_timeout).unwrap_or(http.handshake_timeout),
        head_timeout: set(block.http.response_header_timeout).unwrap_or(http.head_timeout),
        idle_timeout: set(block.http.idle_conn_timeout).unwrap_or(http.idle_timeout),
        ..http
    };
    Some(StoreConfig::S3(Box::new(S3Config {
        at: at.to_owned(),
        bucket_key: "bucket_name",
        url: Secret::default(),
        bucket: block.bucket_name,
        endpoint: block.endpoint,
        region: block.region,
        access_key_id: block.access_key_id,
        secret_access_key: block.secret_access_key,
        session_token: block.session_token,
        insecure: block.insecure,
        lookup: block.bucket_lookup_type,
        storage_class: block.storage_class,
        sts_endpoint: block.sts_endpoint,
        sse: sse(&block.sse),
        http,
        retries: RetryPolicy { tries: block.max_retries.max(1), ..RetryPolicy::default() },
        part_bytes: block.part_size.as_u64(),
    })))
}

/// `None` if the block is not set.
pub(super) fn older(at: &str, block: &S3Settings) -> Option<StoreConfig> {
    if *block == S3Settings::default() {
        return None;
    }
    let block = block.clone();
    let http = HttpConfig::new(&format!("{at}http_config."));
    let http = HttpConfig {
        ca_path: block.http_config.ca_file,
        insecure_skip_verify: block.http_config.insecure_skip_verify,
        head_timeout: set(block.http_config.response_header_timeout).unwrap_or(http.head_timeout),
        idle_timeout: set(block.http_config.idle_conn_timeout).unwrap_or(http.idle_timeout),
        ..http
    };
    let backoff = &block.backoff_config;
    let retries = RetryPolicy {
        tries: backoff.max_retries.max(1),
        first_wait: set(backoff.min_period).unwrap_or(Duration::ZERO),
        longest_wait: set(backoff.max_period).unwrap_or(Duration::ZERO),
        try_timeout: set(block.http_config.timeout),
        ..RetryPolicy::default()
    };
    Some(StoreConfig::S3(Box::new(S3Config {
        at: at.to_owned(),
        bucket_key: "bucketnames",
        url: block.s3,
        // Loki spreads objects over several buckets; here one holds them all.
        bucket: block.bucketnames.split(',').next().unwrap_or_default().trim().to_owned(),
        endpoint: block.endpoint,
        region: block.region,
        access_key_id: block.access_key_id,
        secret_access_key: block.secret_access_key,
        session_token: block.session_token,
        insecure: block.insecure,
        lookup: if block.s3forcepathstyle { BucketLookup::Path } else { BucketLookup::VirtualHosted },
        storage_class: block.storage_class,
        sts_endpoint: String::new(),
        sse: sse(&block.sse),
        http,
        retries,
        part_bytes: 0,
    })))
}

fn sse(block: &SseSettings) -> Sse {
    Sse {
        kind: block.kind,
        kms_key_id: block.kms_key_id.clone(),
        kms_encryption_context: block.kms_encryption_context.reveal().to_owned(),
    }
}

impl S3Config {
    /// Short description for tests.
    #[cfg(test)]
    pub(super) fn shown(&self) -> String {
        format!("s3 {} of {}", self.bucket, self.at)
    }

    pub(super) fn open(&self, environment: &Environment<'_>) -> Result<Backing, OpenError> {
        let config = self.with_url_parts()?;
        let (base, connections) = config.client(environment)?;
        let failed = client_error(&self.at);
        let reader = base.clone().build().map_err(&failed)?;
        // All clients share credentials that expire.
        let base = base.with_credentials(reader.credentials().clone());
        let storage_class = config.storage_class.clone();
        let make = move |sse: &Sse| writer(&base, sse, &storage_class);
        let default = make(&config.sse).map_err(&failed)?;
        let region = config.region(environment);
        let url = config.bucket_endpoint(&region)?;
        let protocol = Protocol::S3 { credentials: reader.credentials().clone(), region };
        let versions = VersionLister::new(&connections, url, protocol).map_err(&failed)?;
        Ok(Backing::by_sse(&config.bucket, Arc::new(reader), default, Box::new(make), versions))
    }

    pub(super) fn location(&self) -> Result<String, OpenError> {
        let config = self.with_url_parts()?;
        Ok(location("s3", &config.endpoint, &config.bucket))
    }

    pub(super) fn access(&self, prefix: &str, environment: &Environment<'_>) -> Result<S3Access, OpenError> {
        let config = self.with_url_parts()?;
        let (builder, _) = config.client(environment)?;
        let client = builder.build().map_err(client_error(&self.at))?;
        let region = config.region(environment);
        let endpoint = config.service_endpoint(&region)?;
        Ok(S3Access {
            prefix: prefix.to_owned(),
            region,
            endpoint: endpoint.as_str().trim_end_matches('/').to_owned(),
            is_path_style: config.in_path(&endpoint),
            http: config.http.options(endpoint.scheme() == "https", environment)?,
            credentials: client.credentials().clone(),
            bucket: config.bucket,
            sse: config.sse,
        })
    }

    fn client(&self, environment: &Environment<'_>) -> Result<(AmazonS3Builder, Connections), OpenError> {
        if self.bucket.is_empty() {
            return Err(OpenError::setting(format!("{}{}", self.at, self.bucket_key), "is missing"));
        }
        let region = self.region(environment);
        let endpoint = self.bucket_endpoint(&region)?;
        // Temporary credentials require TLS, except those from the machine itself.
        let speaks_tls = endpoint.scheme() == "https" || self.access_key_id.is_empty();
        let connections = self.http.connections(speaks_tls, environment)?;
        Ok((self.builder(&region, &endpoint, &connections, environment)?, connections))
    }

    /// The older form's URL: `s3://key:secret@region/bucket`, `s3://key:secret@host:port/bucket`, or the latter with
    /// `http` or `https`.
    fn with_url_parts(&self) -> Result<Self, OpenError> {
        let mut config = self.clone();
        if self.url.is_empty() {
            return Ok(config);
        }
        let invalid =
            || OpenError::setting(format!("{}s3", self.at), "must be s3://key:secret@region/bucket");
        let url = Url::parse(self.url.reveal()).map_err(|_| invalid())?;
        let scheme = url.scheme();
        let names_protocol = matches!(scheme, "http" | "https");
        let is_known = names_protocol || scheme == "s3";
        let host = url.host_str().filter(|_| is_known).ok_or_else(invalid)?.to_owned();
        let decoded = |text: &str| percent_decoded(text).ok_or_else(invalid);
        if config.access_key_id.is_empty() && !url.username().is_empty() {
            config.access_key_id = decoded(url.username())?;
            config.secret_access_key = Secret::new(decoded(url.password().ok_or_else(invalid)?)?);
        }
        if config.bucket.is_empty() {
            config.bucket = decoded(url.path().trim_matches('/'))?;
        }
        // Region names contain neither dots nor ports.
        if !names_protocol && !host.contains('.') && url.port().is_none() {
            config.region = if config.region.is_empty() { host } else { config.region };
        } else if config.endpoint.is_empty() {
            let default = if host.contains("amazonaws.") { "https" } else { "http" };
            let protocol = if names_protocol { scheme } else { default };
            let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
            config.endpoint = format!("{protocol}://{host}{port}");
        }
        Ok(config)
    }

    fn region(&self, environment: &Environment<'_>) -> String {
        if !self.region.is_empty() {
            return self.region.clone();
        }
        let of_endpoint = region_of_host(&self.endpoint);
        let of_machine =
            || environment.variable("AWS_REGION").or_else(|| environment.variable("AWS_DEFAULT_REGION"));
        of_endpoint.or_else(of_machine).unwrap_or_else(|| "us-east-1".to_owned())
    }

    fn service_endpoint(&self, region: &str) -> Result<Url, OpenError> {
        let key = format!("{}endpoint", self.at);
        if self.endpoint.is_empty() {
            endpoint_url(&key, &format!("s3.{region}.{}", domain(region)), self.insecure)
        } else {
            endpoint_url(&key, &self.endpoint, self.insecure)
        }
    }

    /// URL of the bucket.
    fn bucket_endpoint(&self, region: &str) -> Result<Url, OpenError> {
        let key = format!("{}endpoint", self.at);
        let mut url = self.service_endpoint(region)?;
        let invalid = || OpenError::setting(&key, "must be a host, host:port, or an http or https URL");
        if self.in_path(&url) {
            url.path_segments_mut().map_err(|()| invalid())?.pop_if_empty().push(&self.bucket);
            return Ok(url);
        }
        let host = format!("{}.{}", self.bucket, url.host_str().unwrap_or_default());
        url.set_host(Some(&host)).map_err(|_| invalid())?;
        Ok(url)
    }

    /// Whether the bucket name is part of the path. It must be if the host is an IP address, or if the name contains
    /// dots, because then no certificate matches.
    fn in_path(&self, url: &Url) -> bool {
        let is_name = url.domain().is_some_and(|host| host.contains('.'));
        let fits = !(self.bucket.contains('.') && url.scheme() == "https");
        let is_amazon = url.host_str().is_some_and(|host| host.contains("amazonaws."));
        match self.lookup {
            BucketLookup::Path => true,
            BucketLookup::Auto => !is_amazon || !fits,
            BucketLookup::VirtualHosted => !is_name || !fits,
        }
    }

    fn builder(
        &self,
        region: &str,
        endpoint: &Url,
        connections: &Connections,
        environment: &Environment<'_>,
    ) -> Result<AmazonS3Builder, OpenError> {
        let builder = AmazonS3Builder::new()
            .with_bucket_name(&self.bucket)
            .with_region(region)
            // The URL already contains the bucket name.
            .with_endpoint(endpoint.as_str().trim_end_matches('/'))
            .with_virtual_hosted_style_request(true)
            .with_client_options(client_options(endpoint.scheme() == "http"))
            .with_http_connector(connections.clone())
            .with_retry(no_retries())
            // Some stores do not support bulk deletion, and some policies forbid it.
            .with_disable_bulk_delete(true);
        Ok(self.with_credentials(builder, region, environment))
    }

    /// Credentials from the settings, or otherwise from the environment, a web identity, the container or the machine.
    fn with_credentials(
        &self,
        mut builder: AmazonS3Builder,
        region: &str,
        environment: &Environment<'_>,
    ) -> AmazonS3Builder {
        if !self.access_key_id.is_empty() {
            builder = builder
                .with_access_key_id(&self.access_key_id)
                .with_secret_access_key(self.secret_access_key.reveal());
            let token = self.session_token.reveal();
            return if token.is_empty() { builder } else { builder.with_token(token) };
        }
        for (name, key) in [
            ("AWS_ACCESS_KEY_ID", AmazonS3ConfigKey::AccessKeyId),
            ("AWS_SECRET_ACCESS_KEY", AmazonS3ConfigKey::SecretAccessKey),
            ("AWS_SESSION_TOKEN", AmazonS3ConfigKey::Token),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", AmazonS3ConfigKey::WebIdentityTokenFile),
            ("AWS_ROLE_ARN", AmazonS3ConfigKey::RoleArn),
            ("AWS_ROLE_SESSION_NAME", AmazonS3ConfigKey::RoleSessionName),
            ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", AmazonS3ConfigKey::ContainerCredentialsRelativeUri),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", AmazonS3ConfigKey::ContainerCredentialsFullUri),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", AmazonS3ConfigKey::ContainerAuthorizationTokenFile),
        ] {
            if let Some(value) = environment.variable(name) {
                builder = builder.with_config(key, value);
            }
        }
        let sts = match self.sts_endpoint.as_str() {
            "" => format!("https://sts.{region}.{}", domain(region)),
            endpoint if endpoint.contains("://") => endpoint.to_owned(),
            endpoint => format!("https://{endpoint}"),
        };
        builder.with_config(AmazonS3ConfigKey::StsEndpoint, sts)
    }
}

/// Client for uploads with encryption. Reads use another client, because stores reject encryption headers in read
/// requests.
fn writer(base: &AmazonS3Builder, sse: &Sse, storage_class: &str) -> object_store::Result<Writer> {
    let mut builder = base.clone();
    let kind = match sse.kind {
        SseType::Unset => None,
        SseType::S3 => Some("AES256"),
        SseType::Kms => Some("aws:kms"),
    };
    if let Some(kind) = kind {
        builder = builder.with_config("aws_server_side_encryption".parse()?, kind);
    }
    if !sse.kms_key_id.is_empty() {
        builder = builder.with_config("aws_sse_kms_key_id".parse()?, &sse.kms_key_id);
    }
    let context = kms_context(sse)?;
    let has_context = context.is_some();
    if let Some(headers) = context {
        let plain =
            base.get_config_value(&AmazonS3ConfigKey::Client(object_store::ClientConfigKey::AllowHttp));
        let options = client_options(plain.is_some_and(|value| value == "true"));
        builder = builder.with_client_options(options.with_default_headers(headers));
    }
    let client: Arc<AmazonS3> = Arc::new(builder.build()?);
    let mut attributes = Attributes::new();
    // The default storage class is not sent, because some stores do not know it.
    if !matches!(storage_class, "" | "STANDARD") {
        attributes.insert(Attribute::StorageClass, storage_class.to_owned().into());
    }
    let objects: Arc<dyn ObjectStore> = client.clone();
    // Multipart uploads send the encryption context only at the start. Whole objects do not need parts.
    let parts: Option<Arc<dyn MultipartStore>> = if has_context { None } else { Some(client) };
    Ok(Writer { objects, parts, directory: None, attributes })
}

/// The encryption context as JSON in base64, as S3 expects it.
fn kms_context(sse: &Sse) -> object_store::Result<Option<HeaderMap>> {
    if sse.kind != SseType::Kms || sse.kms_encryption_context.is_empty() {
        return Ok(None);
    }
    let text = BASE64.encode(&sse.kms_encryption_context);
    let value = HeaderValue::from_str(&text)
        .map_err(|source| object_store::Error::Generic { store: "S3", source: Box::new(source) })?;
    let mut headers = HeaderMap::new();
    headers.insert("x-amz-server-side-encryption-context", value);
    Ok(Some(headers))
}

fn client_options(allows_plain: bool) -> ClientOptions {
    ClientOptions::new().with_allow_http(allows_plain)
}

fn domain(region: &str) -> &'static str {
    if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" }
}

/// The region in `s3.eu-west-1.amazonaws.com` and similar hosts.
fn region_of_host(endpoint: &str) -> Option<String> {
    let host = endpoint.rsplit("://").next()?.split(['/', ':']).next()?;
    let (before, _) = host.split_once(".amazonaws.")?;
    let region = before.rsplit('.').next()?;
    (region.contains('-') && !region.starts_with("s3")).then(|| region.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_region_may_be_in_the_host() {
        for (endpoint, want) in [
            ("s3.eu-west-1.amazonaws.com", Some("eu-west-1")),
            ("https://s3.cn-north-1.amazonaws.com.cn/", Some("cn-north-1")),
            ("s3.amazonaws.com", None),
            ("minio:9000", None),
            ("", None),
        ] {
            assert_eq!(region_of_host(endpoint).as_deref(), want, "{endpoint}");
        }
    }
}
