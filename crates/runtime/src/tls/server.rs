//! TLS of a listener.

use std::sync::Arc;

use larch_http::{Pem, TlsError, TlsVersion, crypto_provider};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};

use crate::settings::{ClientAuthType, ServerTlsSettings};

/// One version of the certificate, the key and the client authorities of a port.
pub(crate) struct PortTls {
    pub(crate) config: Arc<ServerConfig>,
    verifier: Arc<dyn ClientCertVerifier>,
}

impl ServerTlsSettings {
    /// Reads the files, for a listener that does not speak HTTP.
    pub fn server_config(&self) -> Result<Arc<ServerConfig>, TlsError> {
        PortTls::read(self, TlsVersion::default(), &[]).map(|tls| tls.config)
    }
}

impl PortTls {
    pub(crate) fn read(
        settings: &ServerTlsSettings,
        min_version: TlsVersion,
        alpn: &[&[u8]],
    ) -> Result<Self, TlsError> {
        let provider = crypto_provider();
        let verifier = verifier(settings, Arc::clone(&provider))?;
        let builder = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(min_version.and_later())
            .map_err(TlsError::Versions)?
            .with_client_cert_verifier(Arc::clone(&verifier));
        let chain = given("the certificate", &settings.cert, &settings.cert_file)?;
        let key = given("the key", settings.key.reveal(), &settings.key_file)?;
        let mut config = builder
            .with_single_cert(chain.certificates()?, key.key()?)
            .map_err(|error| chain.mismatch(&key, error))?;
        config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
        // A resumed session skips the verification, so it would outlive the client's certificate and its authority.
        if settings.client_auth_type.verifies() {
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
        }
        Ok(Self { config: Arc::new(config), verifier })
    }

    /// Whether a handshake would accept the certificates of a client now.
    pub(crate) fn trusts(&self, chain: &[CertificateDer<'_>]) -> bool {
        let (Some((own, issuers)), Some(now)) =
            (chain.split_first(), self.config.time_provider.current_time())
        else {
            return false;
        };
        self.verifier.verify_client_cert(own, issuers, now).is_ok()
    }
}

fn verifier(
    settings: &ServerTlsSettings,
    provider: Arc<CryptoProvider>,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    if !settings.client_auth_type.verifies() {
        return Ok(WebPkiClientVerifier::no_client_auth());
    }
    let roots =
        given("the client authority", &settings.client_ca, &settings.client_ca_file)?.authorities()?;
    let mut builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
    if settings.client_auth_type == ClientAuthType::VerifyClientCertIfGiven {
        builder = builder.allow_unauthenticated();
    }
    builder.build().map_err(TlsError::Verifier)
}

fn given(name: &str, inline: &str, file: &str) -> Result<Pem, TlsError> {
    if file.is_empty() {
        return Ok(Pem { name: name.to_owned(), text: inline.as_bytes().to_vec() });
    }
    Pem::read(file)
}
