//! Builds the TLS configuration from files.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};

use crate::endpoint::Scheme;
use crate::error::SetupError;

/// Files in PEM format.
#[derive(Debug, Clone, Default)]
pub struct TlsOptions {
    /// CA certificates that replace those of the system and of `SSL_CERT_FILE`.
    pub ca_file: Option<PathBuf>,
    pub client_certificate: Option<ClientCertificate>,
}

/// The client's identity, for servers that ask for one.
#[derive(Debug, Clone)]
pub struct ClientCertificate {
    pub cert_file: PathBuf,
    pub key_file: PathBuf,
}

impl TlsOptions {
    /// Reads the files. Returns `None` for plain HTTP.
    pub(crate) fn config(&self, scheme: Scheme) -> Result<Option<ClientConfig>, SetupError> {
        let provider = rustls::crypto::ring::default_provider();
        let algorithms = provider.signature_verification_algorithms;
        let builder = ClientConfig::builder_with_provider(Arc::new(provider));
        let builder = builder.with_safe_default_protocol_versions().map_err(SetupError::Tls)?;
        let builder = match scheme {
            Scheme::Http => return Ok(None),
            Scheme::Https => builder.with_root_certificates(self.authorities()?),
            Scheme::HttpsInsecure => {
                builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyCertificate(algorithms)))
            }
        };
        let Some(ClientCertificate { cert_file, key_file }) = &self.client_certificate else {
            return Ok(Some(builder.with_no_client_auth()));
        };
        let chain = read_certificates(cert_file)?;
        // The parser's errors can quote the key.
        let key = PrivateKeyDer::from_pem_slice(&read(key_file)?)
            .map_err(|_| in_file(key_file, "no private key in PEM format"))?;
        let config = builder
            .with_client_auth_cert(chain, key)
            .map_err(|error| in_file(key_file, format!("not the key of {}: {error}", cert_file.display())))?;
        Ok(Some(config))
    }

    fn authorities(&self) -> Result<RootCertStore, SetupError> {
        let mut roots = RootCertStore::empty();
        if let Some(file) = &self.ca_file {
            for certificate in read_certificates(file)? {
                roots.add(certificate).map_err(|error| in_file(file, error))?;
            }
        } else {
            // Some systems have certificates that rustls cannot parse.
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        if roots.is_empty() { Err(SetupError::NoSystemAuthorities) } else { Ok(roots) }
    }
}

fn read_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, SetupError> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(file)?).collect();
    let certificates = certificates.ok().filter(|certificates| !certificates.is_empty());
    certificates.ok_or_else(|| in_file(file, "no certificate in PEM format"))
}

fn read(file: &Path) -> Result<Vec<u8>, SetupError> {
    std::fs::read(file).map_err(|error| in_file(file, error))
}

fn in_file(path: &Path, problem: impl Display) -> SetupError {
    SetupError::File { path: path.to_owned(), problem: problem.to_string() }
}

/// Accepts any certificate if the server has its private key.
#[derive(Debug)]
struct AnyCertificate(WebPkiSupportedAlgorithms);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.0)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
