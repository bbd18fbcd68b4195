//! TLS with configured certificates, and with the secret of the cluster.

mod certificates;
mod cluster_key;
mod connector;
mod keyring;
mod names;
mod server;

use tokio::io::{AsyncRead, BufReader};

pub use certificates::ClientCertificates;
pub use cluster_key::ClusterKey;
pub(crate) use cluster_key::KEY_DOMAIN;
pub use connector::{MEMBER_PROTOCOL, MemberConnector};
pub use keyring::Keyring;
pub use names::CertificateNames;
pub(crate) use server::PortTls;

/// rustls reads 4 KiB at a time. With room for two records, a large message takes an eighth of the system calls.
pub(crate) fn buffered<S: AsyncRead>(stream: S) -> BufReader<S> {
    BufReader::with_capacity(32 << 10, stream)
}
