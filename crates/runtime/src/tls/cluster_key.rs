//! Mutual TLS between processes that share a secret.
//!
//! Both sides derive the same Ed25519 key from the secret, present it as a raw public key (RFC 7250), and accept no
//! other. So there are no names to check and no certificates that expire. The client names the key in its server name,
//! such as `5f0c2a9e17b3d486.larch.invalid`, so that one port can serve several keys and other clients too.

use std::sync::Arc;

use larch_http::{TlsError, TlsVersion, crypto_provider};
use larch_types::Secret;
use ring::hkdf::{HKDF_SHA256, KeyType, Salt};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{AlwaysResolvesClientRawPublicKeys, Resumption};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible,
    ServerConfig, SignatureScheme,
};

/// No real server has a name below `.invalid` (RFC 2606).
pub(crate) const KEY_DOMAIN: &str = ".larch.invalid";

/// PKCS #8 encoding of an Ed25519 key up to its 32 bytes (RFC 8410).
const PKCS8_HEAD: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// A secret of the cluster, with the TLS configurations that follow from it. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ClusterKey {
    secret: Secret,
    pub(crate) name: String,
    pub(crate) server: Arc<ServerConfig>,
    pub(crate) client: Arc<ClientConfig>,
}

impl ClusterKey {
    pub fn derive(secret: Secret) -> Result<Self, TlsError> {
        Self::try_derive(secret).map_err(TlsError::ClusterKey)
    }

    pub fn secret(&self) -> &Secret {
        &self.secret
    }

    fn try_derive(secret: Secret) -> Result<Self, Error> {
        let provider = crypto_provider();
        let seed: [u8; 32] = expand(&secret, b"key")?;
        let private = PrivatePkcs8KeyDer::from([&PKCS8_HEAD[..], &seed].concat());
        let private = provider.key_provider.load_private_key(private.into())?;
        let public = private.public_key().ok_or(Error::NoCertificatesPresented)?.to_vec();
        let own = Arc::new(CertifiedKey::new(vec![public.clone().into()], private));
        let verifier = Arc::new(SameKey { public, algorithms: provider.signature_verification_algorithms });
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(TlsVersion::VersionTLS13.and_later())?
            .with_client_cert_verifier(Arc::clone(&verifier) as _)
            .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::clone(&own))));
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(TlsVersion::VersionTLS13.and_later())?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(own)));
        // Connections last long, so each can afford to prove the key.
        server.send_tls13_tickets = 0;
        client.resumption = Resumption::disabled();
        let name = format!("{:016x}{KEY_DOMAIN}", u64::from_be_bytes(expand(&secret, b"name")?));
        Ok(Self { secret, name, server: Arc::new(server), client: Arc::new(client) })
    }
}

impl PartialEq for ClusterKey {
    fn eq(&self, other: &Self) -> bool {
        self.secret == other.secret
    }
}

/// Derives bytes for one purpose. They reveal nothing about the secret or about the bytes for other purposes.
fn expand<const N: usize>(secret: &Secret, purpose: &[u8]) -> Result<[u8; N], Error> {
    struct Length(usize);
    impl KeyType for Length {
        fn len(&self) -> usize {
            self.0
        }
    }
    let mut bytes = [0; N];
    let extracted = Salt::new(HKDF_SHA256, b"larch tls").extract(secret.reveal().as_bytes());
    let filled = extracted.expand(&[purpose], Length(N)).and_then(|expanded| expanded.fill(&mut bytes));
    filled.map(|()| bytes).map_err(|error| Error::General(error.to_string()))
}

/// Accepts a peer that proves to have the own key.
#[derive(Debug)]
struct SameKey {
    public: Vec<u8>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl SameKey {
    fn check(&self, presented: &CertificateDer<'_>) -> Result<(), Error> {
        if **presented == *self.public { Ok(()) } else { Err(CertificateError::UnknownIssuer.into()) }
    }

    fn verify(
        &self,
        message: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &self.public[..].into(), signed, &self.algorithms)
    }
}

impl ServerCertVerifier for SameKey {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(presented).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        _: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify(message, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for SameKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(presented).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        _: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify(message, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    fn key(secret: &str) -> ClusterKey {
        ClusterKey::derive(Secret::new(secret)).unwrap()
    }

    /// Returns whether the client and the server accept the other.
    async fn shake_hands(client: Arc<ClientConfig>, server: Arc<ServerConfig>) -> (bool, bool) {
        let (near, far) = tokio::io::duplex(1 << 16);
        let name = ServerName::try_from(key("a").name).unwrap();
        let connect = TlsConnector::from(client).connect(name, near);
        let (client, server) = join(connect, TlsAcceptor::from(server).accept(far)).await;
        (client.is_ok(), server.is_ok())
    }

    #[tokio::test]
    async fn each_side_needs_the_private_key() {
        assert_eq!(shake_hands(key("a").client, key("a").server).await, (true, true));
        assert_eq!(shake_hands(key("a").client, key("b").server).await, (false, false));

        // An impostor shows the right public key or its own, and signs with its own private key.
        let certified = |secret| key(secret).client.client_auth_cert_resolver.resolve(&[], &[]).unwrap();
        for shown in ["a", "b"] {
            let forged =
                Arc::new(CertifiedKey::new(certified(shown).cert.clone(), certified("b").key.clone()));
            let mut client = ClientConfig::clone(&key("a").client);
            client.client_auth_cert_resolver =
                Arc::new(AlwaysResolvesClientRawPublicKeys::new(forged.clone()));
            assert!(!shake_hands(Arc::new(client), key("a").server).await.1);
            let mut server = ServerConfig::clone(&key("a").server);
            server.cert_resolver = Arc::new(AlwaysResolvesServerRawPublicKeys::new(forged));
            assert!(!shake_hands(key("a").client, Arc::new(server)).await.0);
        }
    }

    /// Processes of different versions must agree.
    #[test]
    fn the_derivation_never_changes() {
        let public = key("a").client.client_auth_cert_resolver.resolve(&[], &[]).unwrap().cert[0].to_vec();
        expect_test::expect!["ee92f99b3704dc5e.larch.invalid [bd, a8, 88, 9c, e5, ac, d2, 41]"]
            .assert_eq(&format!("{} {:02x?}", key("a").name, &public[12..20]));
    }
}
