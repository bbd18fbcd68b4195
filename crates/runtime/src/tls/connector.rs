//! Opens connections to the HTTP and gRPC ports of other processes of the cluster.

use std::io;
use std::sync::Arc;

use larch_types::Address;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::{Keyring, Stream, buffered};

/// The default connects in plain text.
#[derive(Debug, Clone, Default)]
pub struct MemberConnector {
    /// `None` if `certificates` identify the members.
    pub keyring: Option<Keyring>,
    /// With a keyring, they are only for members that cannot use a key.
    pub certificates: Option<ClientCertificates>,
}

/// TLS with configured certificates.
#[derive(Debug, Clone)]
pub struct ClientCertificates {
    pub config: Arc<ClientConfig>,
    /// Name that the server's certificate must contain. `None` means the host of the address.
    pub server_name: Option<String>,
}

impl MemberConnector {
    /// The caller must set a timeout.
    pub async fn connect(&self, address: &Address) -> io::Result<Box<dyn Stream>> {
        let Some(keyring) = &self.keyring else { return self.connect_without_key(address).await };
        let keys = keyring.get();
        let mut cause = "this process has no secret yet".to_owned();
        for key in &keys.keys {
            match start_tls(connect_tcp(address).await?, &key.client, &key.name).await {
                Ok(stream) => return Ok(stream),
                Err(error) => cause = error.to_string(),
            }
        }
        if keys.allows_plain_calls() {
            return self.connect_without_key(address).await;
        }
        keyring.report_unknown_key();
        Err(io::Error::other(format!("{address} has not proved that it has the cluster's secret: {cause}")))
    }

    async fn connect_without_key(&self, address: &Address) -> io::Result<Box<dyn Stream>> {
        let stream = connect_tcp(address).await?;
        let Some(ClientCertificates { config, server_name }) = &self.certificates else {
            return Ok(Box::new(stream));
        };
        start_tls(stream, config, server_name.as_deref().unwrap_or(address.host())).await
    }
}

async fn connect_tcp(address: &Address) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address.as_str()).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn start_tls(stream: TcpStream, config: &Arc<ClientConfig>, name: &str) -> io::Result<Box<dyn Stream>> {
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    Ok(Box::new(TlsConnector::from(Arc::clone(config)).connect(name, buffered(stream)).await?))
}
