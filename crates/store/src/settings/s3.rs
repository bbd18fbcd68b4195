//! S3 and compatible stores, in the two forms that configuration files support.

use larch_limits::SseType;
use larch_runtime::client_tls_files;
use larch_types::{ByteSize, InvalidSetting, NamedFile, Secret, Span, ensure};
use serde::{Deserialize, Serialize};

/// The older form, under `storage_config.aws` and `common.storage.s3`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct S3Settings {
    /// All settings in one URL, `s3://key:secret@region/bucket`. The keys below override its parts.
    pub s3: Secret,
    /// Puts the bucket name into the path instead of the host name.
    pub s3forcepathstyle: bool,
    /// Name of the bucket. Of several names, separated by commas, only the first is used.
    pub bucketnames: String,
    /// Host or URL of the store; empty means AWS.
    pub endpoint: String,
    /// Region of the bucket.
    pub region: String,
    /// Access key. If empty, credentials come from the environment, a web identity or the machine.
    pub access_key_id: String,
    /// Secret of the access key.
    pub secret_access_key: Secret,
    /// Token of temporary credentials.
    pub session_token: Secret,
    /// Uses HTTP without TLS.
    pub insecure: bool,
    /// Signature version of requests.
    pub signature_version: SignatureVersion,
    /// Server-side encryption.
    pub sse: SseSettings,
    /// HTTP connections.
    pub http_config: S3Http,
    /// Delays between retries.
    pub backoff_config: S3Backoff,
    /// Storage class of new objects.
    pub storage_class: String,
}

/// The newer form, under `object_store.s3`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct S3BucketSettings {
    /// Host or URL of the store; empty means AWS.
    pub endpoint: String,
    /// Region of the bucket.
    pub region: String,
    /// Name of the bucket.
    pub bucket_name: String,
    /// Secret of the access key.
    pub secret_access_key: Secret,
    /// Access key. If empty, credentials come from the environment, a web identity or the machine.
    pub access_key_id: String,
    /// Token of temporary credentials.
    pub session_token: Secret,
    /// Uses HTTP without TLS.
    pub insecure: bool,
    /// Whether the bucket name is in the path or in the host name.
    pub bucket_lookup_type: BucketLookup,
    /// Storage class of new objects; empty means the bucket's default.
    pub storage_class: String,
    /// Size of the parts of a large upload; 0 derives it from the size of the object.
    pub part_size: ByteSize,
    /// URL that returns temporary credentials for a web identity; empty means AWS.
    pub sts_endpoint: String,
    /// Maximum number of tries per request.
    pub max_retries: u32,
    /// Server-side encryption.
    pub sse: SseSettings,
    /// HTTP connections.
    pub http: S3BucketHttp,
}

/// The only signature version that stores still accept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SignatureVersion {
    #[default]
    V4,
}

/// Location of the bucket name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BucketLookup {
    /// In the path if an endpoint is set, otherwise in the host name.
    #[default]
    Auto,
    Path,
    VirtualHosted,
}

/// Server-side encryption.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SseSettings {
    /// Type of encryption; empty uses the bucket's default.
    #[serde(rename = "type")]
    pub kind: SseType,
    /// Key in the key management service; empty means the account's default key.
    pub kms_key_id: String,
    /// Encryption context, as a JSON object.
    pub kms_encryption_context: Secret,
}

/// HTTP connections in the older form.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct S3Http {
    /// Timeout of a request; 0 means no limit.
    pub timeout: Span,
    /// Maximum time that a connection may be idle.
    pub idle_conn_timeout: Span,
    /// Timeout for the head of a response; 0 means no limit.
    pub response_header_timeout: Span,
    /// Disables certificate checks.
    pub insecure_skip_verify: bool,
    /// CA file that replaces the system's certificates.
    pub ca_file: String,
}

/// HTTP connections in the newer form.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct S3BucketHttp {
    /// Maximum time that a connection may be idle.
    pub idle_conn_timeout: Span,
    /// Timeout for the head of a response; 0 means no limit.
    pub response_header_timeout: Span,
    /// Disables certificate checks.
    pub insecure_skip_verify: bool,
    /// Timeout for connecting, including TLS; 0 means no limit.
    pub tls_handshake_timeout: Span,
    /// Maximum number of idle connections.
    pub max_idle_connections_per_host: u32,
    /// CA file that replaces the system's certificates.
    pub tls_ca_path: String,
    /// Client certificate file.
    pub tls_cert_path: String,
    /// Client key file.
    pub tls_key_path: String,
}

/// Delays between retries.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct S3Backoff {
    /// First delay.
    pub min_period: Span,
    /// Maximum delay.
    pub max_period: Span,
    /// Maximum number of tries per request.
    pub max_retries: u32,
}

impl Default for S3Settings {
    fn default() -> Self {
        Self {
            s3: Secret::default(),
            s3forcepathstyle: false,
            bucketnames: String::new(),
            endpoint: String::new(),
            region: String::new(),
            access_key_id: String::new(),
            secret_access_key: Secret::default(),
            session_token: Secret::default(),
            insecure: false,
            signature_version: SignatureVersion::default(),
            sse: SseSettings::default(),
            http_config: S3Http::default(),
            backoff_config: S3Backoff::default(),
            storage_class: "STANDARD".to_owned(),
        }
    }
}

impl Default for S3BucketSettings {
    fn default() -> Self {
        Self {
            endpoint: String::new(),
            region: String::new(),
            bucket_name: String::new(),
            secret_access_key: Secret::default(),
            access_key_id: String::new(),
            session_token: Secret::default(),
            insecure: false,
            bucket_lookup_type: BucketLookup::default(),
            storage_class: String::new(),
            part_size: ByteSize::default(),
            sts_endpoint: String::new(),
            max_retries: 10,
            sse: SseSettings::default(),
            http: S3BucketHttp::default(),
        }
    }
}

impl Default for S3Http {
    fn default() -> Self {
        Self {
            timeout: Span::ZERO,
            idle_conn_timeout: Span::from_secs(90),
            response_header_timeout: Span::ZERO,
            insecure_skip_verify: false,
            ca_file: String::new(),
        }
    }
}

impl Default for S3BucketHttp {
    fn default() -> Self {
        Self {
            idle_conn_timeout: Span::from_secs(90),
            response_header_timeout: Span::from_mins(2),
            insecure_skip_verify: false,
            tls_handshake_timeout: Span::from_secs(10),
            max_idle_connections_per_host: 100,
            tls_ca_path: String::new(),
            tls_cert_path: String::new(),
            tls_key_path: String::new(),
        }
    }
}

impl Default for S3Backoff {
    fn default() -> Self {
        Self { min_period: Span::from_millis(100), max_period: Span::from_secs(3), max_retries: 5 }
    }
}

impl S3Settings {
    /// `at` is the path of the block with a dot at the end.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        check_key_pair(at, &self.access_key_id, &self.secret_access_key)?;
        for (key, span) in [
            ("timeout", self.http_config.timeout),
            ("idle_conn_timeout", self.http_config.idle_conn_timeout),
            ("response_header_timeout", self.http_config.response_header_timeout),
        ] {
            ensure(!span.is_negative(), &format!("{at}http_config.{key}"), "must not be negative")?;
        }
        let backoff = &self.backoff_config;
        let positive = backoff.min_period > Span::ZERO;
        ensure(positive, &format!("{at}backoff_config.min_period"), "must be above 0")?;
        ensure(
            backoff.max_period >= backoff.min_period,
            &format!("{at}backoff_config.max_period"),
            "must not be below min_period",
        )?;
        self.sse.check_at(&format!("{at}sse."))
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        let path = &self.http_config.ca_file;
        if path.is_empty() {
            return Vec::new();
        }
        vec![NamedFile { key: format!("{at}http_config.ca_file"), path: path.into() }]
    }
}

impl S3BucketSettings {
    /// `at` is the path of the block with a dot at the end.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(!self.bucket_name.contains(','), &format!("{at}bucket_name"), ONE_BUCKET)?;
        check_key_pair(at, &self.access_key_id, &self.secret_access_key)?;
        for (key, span) in [
            ("idle_conn_timeout", self.http.idle_conn_timeout),
            ("response_header_timeout", self.http.response_header_timeout),
            ("tls_handshake_timeout", self.http.tls_handshake_timeout),
        ] {
            ensure(!span.is_negative(), &format!("{at}http.{key}"), "must not be negative")?;
        }
        let paired = self.http.tls_cert_path.is_empty() == self.http.tls_key_path.is_empty();
        ensure(paired, &format!("{at}http.tls_key_path"), "must be set exactly if tls_cert_path is")?;
        self.sse.check_at(&format!("{at}sse."))
    }

    pub fn files_at(&self, at: &str) -> Vec<NamedFile> {
        let http = &self.http;
        client_tls_files(&format!("{at}http."), &http.tls_cert_path, &http.tls_key_path, &http.tls_ca_path)
    }
}

const ONE_BUCKET: &str = "objects are not spread over several buckets; name one";

fn check_key_pair(at: &str, id: &str, secret: &Secret) -> Result<(), InvalidSetting> {
    ensure(
        id.is_empty() == secret.is_empty(),
        &format!("{at}secret_access_key"),
        "must be set exactly if access_key_id is",
    )
}

impl SseSettings {
    fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        let kms = self.kind == SseType::Kms;
        let needs = "means something with type SSE-KMS only";
        ensure(kms || self.kms_key_id.is_empty(), &format!("{at}kms_key_id"), needs)?;
        let context = self.kms_encryption_context.reveal();
        let context_key = format!("{at}kms_encryption_context");
        ensure(kms || context.is_empty(), &context_key, needs)?;
        let is_object = serde_json::from_str::<serde_json::Map<String, serde_json::Value>>(context).is_ok();
        ensure(context.is_empty() || is_object, &context_key, "must be a JSON object")
    }
}
