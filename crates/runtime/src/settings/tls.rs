//! TLS settings of servers, and the three TLS keys that all clients have.

use std::path::PathBuf;

use larch_types::{InvalidSetting, NamedFile, Secret, ensure};
use serde::{Deserialize, Serialize};

/// TLS settings of one port. Without a certificate, the port serves plain text.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServerTlsSettings {
    /// The server's certificate chain as PEM text.
    pub cert: String,
    /// The server's private key as PEM text.
    pub key: Secret,
    /// CA certificates that verify client certificates, as PEM text.
    pub client_ca: String,
    /// File with the server's certificate chain.
    pub cert_file: String,
    /// File with the server's private key.
    pub key_file: String,
    /// Whether clients need a certificate; the values that request one without verifying it are refused.
    pub client_auth_type: ClientAuthType,
    /// File with the CA certificates that verify client certificates.
    pub client_ca_file: String,
}

/// How a server verifies client certificates, with the names of Go's TLS library. Values that request a
/// certificate without verifying it are parsed, so that the error can explain why they are refused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientAuthType {
    #[default]
    #[serde(rename = "")]
    Unset,
    NoClientCert,
    RequestClientCert,
    #[serde(alias = "RequireClientCert")]
    RequireAnyClientCert,
    VerifyClientCertIfGiven,
    RequireAndVerifyClientCert,
}

impl ClientAuthType {
    /// Whether client certificates are verified.
    pub fn verifies(self) -> bool {
        matches!(self, Self::VerifyClientCertIfGiven | Self::RequireAndVerifyClientCert)
    }
}

impl ServerTlsSettings {
    /// Whether the port uses TLS.
    pub fn is_enabled(&self) -> bool {
        !self.cert.is_empty() || !self.cert_file.is_empty()
    }

    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        let twice = "is given as text and as a file";
        ensure(self.cert.is_empty() || self.cert_file.is_empty(), &format!("{at}cert_file"), twice)?;
        ensure(self.key.is_empty() || self.key_file.is_empty(), &format!("{at}key_file"), twice)?;
        ensure(
            self.client_ca.is_empty() || self.client_ca_file.is_empty(),
            &format!("{at}client_ca_file"),
            twice,
        )?;
        let has_key = !self.key.is_empty() || !self.key_file.is_empty();
        ensure(has_key || !self.is_enabled(), &format!("{at}key_file"), "is missing beside the certificate")?;
        ensure(!has_key || self.is_enabled(), &format!("{at}cert_file"), "is missing beside the key")?;
        let kind = self.client_auth_type;
        let blind = matches!(kind, ClientAuthType::RequestClientCert | ClientAuthType::RequireAnyClientCert);
        let auth_key = format!("{at}client_auth_type");
        ensure(
            !blind,
            &auth_key,
            "asks for certificates that nobody verifies; set VerifyClientCertIfGiven or RequireAndVerifyClientCert",
        )?;
        ensure(!kind.verifies() || self.is_enabled(), &auth_key, "needs a certificate of the server")?;
        let has_ca = !self.client_ca.is_empty() || !self.client_ca_file.is_empty();
        ensure(!kind.verifies() || has_ca, &format!("{at}client_ca_file"), "is missing")
    }

    pub(crate) fn files_at(&self, at: &str) -> Vec<NamedFile> {
        named_files(
            at,
            &[
                ("cert_file", &self.cert_file),
                ("key_file", &self.key_file),
                ("client_ca_file", &self.client_ca_file),
            ],
        )
    }
}

/// The TLS files of a client. Many blocks have the same three keys for them. `at` is the path of the block with a
/// dot at its end.
pub fn client_tls_files(at: &str, cert: &str, key: &str, ca: &str) -> Vec<NamedFile> {
    named_files(at, &[("tls_cert_path", cert), ("tls_key_path", key), ("tls_ca_path", ca)])
}

fn named_files(at: &str, files: &[(&str, &str)]) -> Vec<NamedFile> {
    let mut named = Vec::new();
    for (key, path) in files.iter().filter(|(_, path)| !path.is_empty()) {
        named.push(NamedFile { key: format!("{at}{key}"), path: PathBuf::from(path) });
    }
    named
}
