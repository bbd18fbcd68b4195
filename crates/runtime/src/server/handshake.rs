//! Starts TLS on a new connection if necessary, and finds out whether the peer is a member of the cluster.
//!
//! Members and clients share the ports. The first bytes tell them apart:
//!
//! | the peer sends | it gets | and is a member |
//! |---|---|---|
//! | a TLS hello that names a cluster key | TLS with this key | yes |
//! | another TLS hello | TLS with the configured certificate, if there is one | with a member's certificate |
//! | plain text | plain text, unless the port requires TLS | no |

use std::io;
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::select;
use larch_http::Stream;
use rustls::pki_types::CertificateDer;
use rustls::server::Acceptor;
use tokio::sync::watch;
use tokio_rustls::LazyConfigAcceptor;

use crate::server::anonymous::MeteredSocket;
use crate::tls::{CertificateNames, ClusterKey, KEY_DOMAIN, Keyring, PortTls, buffered};

/// First byte of a TLS handshake. No HTTP request starts with it.
const TLS_HANDSHAKE: u8 = 0x16;

/// The read buffer, and the state of a TLS session.
const TLS_BYTES: usize = 48 << 10;

/// How a port recognizes the other processes of the cluster. The default trusts nobody.
#[derive(Debug, Clone, Default)]
pub struct MemberTrust {
    pub keyring: Keyring,
    /// Whether a verified client certificate makes a member.
    pub accepts_certificates: bool,
    /// If there are any, the certificate also needs one of these names. Its authority may sign for collectors too.
    pub member_names: Vec<String>,
}

/// The reason why a peer counts as a member.
pub(super) enum Credential {
    Key(ClusterKey),
    Certificate,
}

pub(super) struct Handshake {
    /// The configured certificate of the port, in its latest valid version.
    pub(super) certificate: Option<watch::Sender<Arc<PortTls>>>,
    pub(super) allows_plain_text: bool,
    pub(super) trust: MemberTrust,
}

pub(super) struct AcceptedStream {
    pub(super) stream: Box<dyn Stream>,
    pub(super) peer: Peer,
}

/// The identity that a peer has proved.
#[derive(Default)]
pub(super) struct Peer {
    /// `None` for a stranger.
    pub(super) credential: Option<Credential>,
    pub(super) certificate: Option<PeerCertificate>,
}

/// A verified client certificate.
pub(super) struct PeerCertificate {
    pub(super) names: CertificateNames,
    chain: Vec<CertificateDer<'static>>,
    verified_by: Arc<PortTls>,
}

impl Handshake {
    /// The caller must set a timeout.
    pub(super) async fn accept(&self, stream: MeteredSocket, first_byte: u8) -> io::Result<AcceptedStream> {
        if self.allows_plain_text && first_byte != TLS_HANDSHAKE {
            return Ok(AcceptedStream { stream: Box::new(stream), peer: Peer::default() });
        }
        stream.account.keep(TLS_BYTES);
        let start = LazyConfigAcceptor::new(Acceptor::default(), buffered(stream)).await?;
        let name = start.client_hello().server_name().unwrap_or_default().to_owned();
        if name.ends_with(KEY_DOMAIN) {
            let Some(key) = self.trust.keyring.keys().into_iter().find(|key| key.name == name) else {
                self.trust.keyring.report_unknown_key();
                return Err(io::Error::other("the peer has another secret"));
            };
            let stream = start.into_stream(Arc::clone(&key.server)).await?;
            let peer = Peer { credential: Some(Credential::Key(key)), certificate: None };
            return Ok(AcceptedStream { stream: Box::new(stream), peer });
        }
        let versions = self.certificate.as_ref().ok_or_else(|| io::Error::other("the port has no TLS"))?;
        let tls = Arc::clone(&versions.borrow());
        let stream = start.into_stream(Arc::clone(&tls.config)).await?;
        // A port asks for certificates only if it verifies them.
        let certificate = stream.get_ref().1.peer_certificates().map(|chain| PeerCertificate {
            names: CertificateNames::of_chain(chain),
            chain: chain.to_vec(),
            verified_by: tls,
        });
        let is_member = self.trust.accepts_certificates
            && certificate.as_ref().is_some_and(|shown| shown.names.is_member(&self.trust.member_names));
        let credential = is_member.then_some(Credential::Certificate);
        Ok(AcceptedStream { stream: Box::new(stream), peer: Peer { credential, certificate } })
    }

    /// Resolves when the proof of a peer is no longer valid.
    pub(super) async fn expiry(&self, peer: &Peer) {
        let credential = pin!(self.credential_expiry(peer.credential.as_ref()));
        select(credential, pin!(self.certificate_expiry(peer.certificate.as_ref()))).await;
    }

    /// Verifies the certificate again each minute, as it can expire, and after each reload, which may remove its authority.
    async fn certificate_expiry(&self, certificate: Option<&PeerCertificate>) {
        let (Some(certificate), Some(versions)) = (certificate, &self.certificate) else {
            return std::future::pending().await;
        };
        let mut versions = versions.subscribe();
        let mut is_verified = Arc::ptr_eq(&versions.borrow_and_update(), &certificate.verified_by);
        while is_verified || versions.borrow_and_update().trusts(&certificate.chain) {
            // Waiting fails only without a sender, and `self` holds that.
            drop(tokio::time::timeout(std::time::Duration::from_mins(1), versions.changed()).await);
            is_verified = false;
        }
    }

    async fn credential_expiry(&self, credential: Option<&Credential>) {
        match credential {
            Some(Credential::Key(key)) => self.trust.keyring.removal_of(key).await,
            Some(Credential::Certificate) | None => std::future::pending().await,
        }
    }
}
