//! The HTTP client for all calls to other systems. Proxies, certificates, credentials in URLs and the timeouts of
//! connections are handled here, so that they work alike in the server, the agent and the tools.
//!
//! This crate never repeats a request that may have arrived, and follows no redirect: only callers know whether that is
//! safe. It starts no task, links no code of the server, and never prints a secret.

mod body;
mod client;
mod connect;
mod connection;
mod error;
mod network;
mod no_proxy;
mod options;
mod pool;
mod proxy;
#[cfg(test)]
mod tests;
mod tls;
mod transport;
mod url;

pub use body::Body;
pub use client::HttpClient;
pub use error::HttpClientError;
pub use network::{InvalidNetwork, Network};
pub use options::HttpOptions;
pub use proxy::{InvalidProxy, Proxies};
pub use tls::{ClientTls, Pem, TlsError, TlsVersion, crypto_provider};
pub use transport::Stream;
pub use url::{InvalidUrl, Url, basic_auth, split_credentials};
