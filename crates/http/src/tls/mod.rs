//! Reads certificates and keys, also for the listeners of a server. Errors name the file that caused them.

mod client;

use std::io;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::{TLS12, TLS13};
use rustls::{RootCertStore, SupportedProtocolVersion};
use serde::{Deserialize, Serialize};

pub use client::ClientTls;

/// Reasons why TLS cannot be configured.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("read {path}")]
    Read {
        path: String,
        #[source]
        source: io::Error,
    },
    #[error("{name} holds no certificate in PEM form")]
    NoCertificate { name: String },
    #[error("{name} holds no private key in PEM form")]
    NoKey { name: String },
    #[error("{certificate} and {key} do not belong together")]
    Pair {
        certificate: String,
        key: String,
        #[source]
        source: rustls::Error,
    },
    #[error("{name} holds a certificate that cannot be trusted")]
    Authority {
        name: String,
        #[source]
        source: rustls::Error,
    },
    #[error("the system has no CA certificates: install them, or name a file with SSL_CERT_FILE")]
    NoSystemAuthorities,
    #[error("the client authorities cannot be used")]
    Verifier(#[source] rustls::server::VerifierBuilderError),
    #[error("choose versions of TLS")]
    Versions(#[source] rustls::Error),
    #[error("derive a key from the secret of the cluster")]
    ClusterKey(#[source] rustls::Error),
}

/// The minimum TLS version. The two oldest values mean 1.2, because older versions are not supported.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TlsVersion {
    #[default]
    #[serde(rename = "")]
    Unset,
    VersionTLS10,
    VersionTLS11,
    VersionTLS12,
    VersionTLS13,
}

static SINCE_1_2: [&SupportedProtocolVersion; 2] = [&TLS13, &TLS12];
static SINCE_1_3: [&SupportedProtocolVersion; 1] = [&TLS13];

impl TlsVersion {
    /// This version and all later ones.
    pub fn and_later(self) -> &'static [&'static SupportedProtocolVersion] {
        if self == Self::VersionTLS13 { &SINCE_1_3 } else { &SINCE_1_2 }
    }
}

pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Certificates or a key in PEM format, and their name for errors.
pub struct Pem {
    pub name: String,
    pub text: Vec<u8>,
}

impl Pem {
    pub fn read(path: &str) -> Result<Self, TlsError> {
        let text = std::fs::read(path).map_err(|source| TlsError::Read { path: path.to_owned(), source })?;
        Ok(Self { name: path.to_owned(), text })
    }

    pub fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let missing = || TlsError::NoCertificate { name: self.name.clone() };
        let mut chain = Vec::new();
        for certificate in CertificateDer::pem_slice_iter(&self.text) {
            chain.push(certificate.map_err(|_| missing())?);
        }
        if chain.is_empty() { Err(missing()) } else { Ok(chain) }
    }

    pub fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        PrivateKeyDer::from_pem_slice(&self.text).map_err(|_| TlsError::NoKey { name: self.name.clone() })
    }

    pub fn authorities(&self) -> Result<RootCertStore, TlsError> {
        let mut roots = RootCertStore::empty();
        for certificate in self.certificates()? {
            let refused = |source| TlsError::Authority { name: self.name.clone(), source };
            roots.add(certificate).map_err(refused)?;
        }
        Ok(roots)
    }

    /// The error for a key that does not belong to this certificate.
    pub fn mismatch(&self, key: &Self, source: rustls::Error) -> TlsError {
        TlsError::Pair { certificate: self.name.clone(), key: key.name.clone(), source }
    }
}
