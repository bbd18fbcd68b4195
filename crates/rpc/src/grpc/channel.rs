//! A connection to a server. It opens on first use, and again after it broke.

use std::io;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use larch_runtime::{MemberConnector, Stream};
use larch_types::Address;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use super::settings::GrpcSettings;

/// Flow control window of one stream: 2 MiB saturate a link of 10 Gbit/s with 1.6 ms latency.
const STREAM_WINDOW_BYTES: u32 = 2 << 20;

/// Larger than the windows of all streams together. With a smaller value, a few streams that nobody reads at
/// the moment would block all others on the connection, up to a deadlock.
const CONNECTION_WINDOW_BYTES: u32 = 1 << 30;

/// Leaves room for an error text with every byte percent-encoded (three bytes each), and for other headers.
const HEADER_LIST_BYTES: u32 = 4 * (crate::MAX_ERROR_TEXT_BYTES as u32);

/// Number of calls that can wait for the connection.
const WAITING_CALLS: usize = 1024;

/// Creates a channel that connects on first use. Must be called inside a tokio runtime.
pub(super) fn open(address: &Address, settings: &GrpcSettings) -> Channel {
    let endpoint = Endpoint::from(uri("http", address))
        .http2_keep_alive_interval(settings.keepalive_time)
        .keep_alive_timeout(settings.keepalive_timeout)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .http2_max_header_list_size(HEADER_LIST_BYTES)
        .buffer_size(WAITING_CALLS);
    let connector = settings.connector.clone();
    let peer = address.clone();
    let timeout = settings.connect_timeout;
    let connect = service_fn(move |_| connect(connector.clone(), peer.clone(), timeout));
    // tonic would start its own TLS for an endpoint with the scheme `https`. So the endpoint stays `http`,
    // and `origin` sets the scheme that requests contain.
    let scheme = if settings.connector.certificates.is_some() { "https" } else { "http" };
    endpoint.origin(uri(scheme, address)).connect_with_connector_lazy(connect)
}

/// A channel polls this only while a call waits. In a task of its own, a handshake goes on when that call is cancelled, and
/// does not fail the next one by having run out of time.
async fn connect(
    connector: MemberConnector,
    address: Address,
    timeout: Duration,
) -> io::Result<TokioIo<Box<dyn Stream>>> {
    #[expect(clippy::disallowed_methods, reason = "the task ends within the timeout")]
    let task = tokio::spawn(async move { tokio::time::timeout(timeout, connector.connect(&address)).await });
    Ok(TokioIo::new(task.await???))
}

#[expect(clippy::expect_used, reason = "host and port form a valid URI authority, see the test")]
fn uri(scheme: &str, address: &Address) -> Uri {
    format!("{scheme}://{address}").parse().expect("an address forms a valid URI")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_address_forms_a_uri(
            host in "[A-Za-z0-9._-]{1,60}|\\[::(1|ffff:10\\.0\\.0\\.7|a:b)\\]",
            port in 1_u16..,
        ) {
            let address: Address = format!("{host}:{port}").parse().unwrap();
            prop_assert_eq!(uri("http", &address).port_u16(), Some(port));
        }
    }
}
