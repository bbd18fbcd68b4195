//! Starts TLS on a new connection if necessary, and finds out whether the peer is a member of the cluster.
//!
//! Members and clients share the ports. The first bytes tell them apart:
//!
//! | the peer sends | it gets | and is a member |
//! |---|---|---|
//! | a TLS hello that names a cluster key | TLS with this key | yes |
//! | another TLS hello | TLS with the configured certificate, if there is one | with a trusted certificate |
//! | plain text | plain text, unless the port requires TLS | no |

use std::io;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::server::Acceptor;
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;

use crate::tls::{ClusterKey, KEY_DOMAIN, Keyring, Stream, buffered};

/// First byte of a TLS handshake. No HTTP request starts with it.
const TLS_HANDSHAKE: u8 = 0x16;

/// How a port recognizes the other processes of the cluster. The default trusts nobody.
#[derive(Debug, Clone, Default)]
pub struct MemberTrust {
    pub keyring: Keyring,
    /// Whether a verified client certificate makes a member.
    pub accepts_certificates: bool,
}

/// The reason why a peer counts as a member.
pub(super) enum Credential {
    Key(ClusterKey),
    Certificate,
    /// It may run a version that cannot use a key.
    Unchecked,
}

pub(super) struct Handshake {
    /// The configured certificate of the port.
    pub(super) certificate: Option<Arc<ServerConfig>>,
    pub(super) allows_plain_text: bool,
    pub(super) trust: MemberTrust,
}

pub(super) struct AcceptedStream {
    pub(super) stream: Box<dyn Stream>,
    /// `None` for a stranger.
    pub(super) credential: Option<Credential>,
}

impl Handshake {
    /// The caller must set a timeout.
    pub(super) async fn accept(&self, stream: TcpStream, first_byte: u8) -> io::Result<AcceptedStream> {
        let keys = self.trust.keyring.get();
        let unchecked = keys.allows_plain_calls().then_some(Credential::Unchecked);
        if self.allows_plain_text && first_byte != TLS_HANDSHAKE {
            return Ok(AcceptedStream { stream: Box::new(stream), credential: unchecked });
        }
        let start = LazyConfigAcceptor::new(Acceptor::default(), buffered(stream)).await?;
        let name = start.client_hello().server_name().unwrap_or_default().to_owned();
        if name.ends_with(KEY_DOMAIN) {
            let Some(key) = keys.keys.into_iter().find(|key| key.name == name) else {
                self.trust.keyring.report_unknown_key();
                return Err(io::Error::other("the peer has another secret"));
            };
            let stream = start.into_stream(Arc::clone(&key.server)).await?;
            return Ok(AcceptedStream { stream: Box::new(stream), credential: Some(Credential::Key(key)) });
        }
        let certificate = self.certificate.clone().ok_or_else(|| io::Error::other("the port has no TLS"))?;
        let stream = start.into_stream(certificate).await?;
        let is_trusted = self.trust.accepts_certificates && stream.get_ref().1.peer_certificates().is_some();
        let credential = if is_trusted { Some(Credential::Certificate) } else { unchecked };
        Ok(AcceptedStream { stream: Box::new(stream), credential })
    }

    /// Resolves when the credential no longer makes a member.
    pub(super) async fn expiry(&self, credential: Option<&Credential>) {
        let keyring = &self.trust.keyring;
        match credential {
            Some(Credential::Key(key)) => keyring.wait_until(|keys| !keys.keys.contains(key)).await,
            Some(Credential::Unchecked) => keyring.wait_until(|keys| !keys.allows_plain_calls()).await,
            Some(Credential::Certificate) | None => std::future::pending().await,
        }
    }
}
