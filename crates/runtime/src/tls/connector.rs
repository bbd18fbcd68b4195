//! Opens connections to the HTTP and gRPC ports of other processes of the cluster.

use std::io;
use std::sync::Arc;

use larch_http::Stream;
use larch_types::Address;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::{ClientCertificates, Keyring, buffered};

/// Application protocol (ALPN) that a gRPC port chooses if certificates make members there. It means HTTP/2.
pub const MEMBER_PROTOCOL: &[u8] = b"larch-member";

/// The default connects in plain text.
#[derive(Debug, Clone, Default)]
pub struct MemberConnector {
    pub keyring: Option<Keyring>,
    pub certificates: Option<ClientCertificates>,
    /// Whether certificates identify the members. Keys are then for those that are not restarted with certificates yet.
    pub prefers_certificates: bool,
    /// See [`MemberTrust`](crate::MemberTrust). With a certificate that has none of these names, the process uses keys.
    pub member_names: Vec<String>,
}

impl MemberConnector {
    /// The caller must set a timeout.
    pub async fn connect(&self, address: &Address) -> io::Result<Box<dyn Stream>> {
        let Some(keyring) = &self.keyring else { return self.connect_without_key(address).await };
        if let Some(certificates) = self.certificates.as_ref().filter(|_| self.prefers_certificates)
            && let current = certificates.current()
            && current.names.is_member(&self.member_names)
        {
            let wanted = current.config.alpn_protocols.first().map(Vec::as_slice);
            match certificates.start_tls(connect_tcp(address).await?, address).await {
                Ok(stream) if stream.get_ref().1.alpn_protocol() == wanted => return Ok(Box::new(stream)),
                Ok(_) | Err(_) => {}
            }
        }
        let mut cause = "this process has no secret yet".to_owned();
        for key in keyring.keys() {
            match start_tls(connect_tcp(address).await?, &key.client, &key.name).await {
                Ok(stream) => return Ok(Box::new(stream)),
                Err(error) => cause = error.to_string(),
            }
        }
        if self.prefers_certificates {
            return self.connect_without_key(address).await;
        }
        keyring.report_unknown_key();
        Err(io::Error::other(format!("{address} has not proved that it has the cluster's secret: {cause}")))
    }

    async fn connect_without_key(&self, address: &Address) -> io::Result<Box<dyn Stream>> {
        let stream = connect_tcp(address).await?;
        let Some(certificates) = &self.certificates else { return Ok(Box::new(stream)) };
        Ok(Box::new(certificates.start_tls(stream, address).await?))
    }
}

type TlsConnection = TlsStream<BufReader<TcpStream>>;

impl ClientCertificates {
    async fn start_tls(&self, stream: TcpStream, address: &Address) -> io::Result<TlsConnection> {
        let name = self.server_name.as_deref().unwrap_or(address.host());
        start_tls(stream, &self.current().config, name).await
    }
}

async fn connect_tcp(address: &Address) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address.as_str()).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn start_tls(stream: TcpStream, config: &Arc<ClientConfig>, name: &str) -> io::Result<TlsConnection> {
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    TlsConnector::from(Arc::clone(config)).connect(name, buffered(stream)).await
}
