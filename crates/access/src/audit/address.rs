//! Finds the address of a client behind trusted proxies.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use axum::extract::ConnectInfo;
use http::request::Parts;
use larch_types::quoted;

/// More proxies than any request passes. With HTTP/2, 300 bytes can decode to 100,000 addresses.
const MAX_PROXIES: usize = 64;

/// A range of addresses, such as `10.0.0.0/8`. IPv4 addresses are mapped into IPv6.
#[derive(Debug, Clone, Copy)]
pub(super) struct Network {
    bits: u128,
    /// Low bits that may differ.
    free: u32,
    is_v4: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("{} is neither an address nor a network such as 10.0.0.0/8", quoted(text))]
pub(super) struct InvalidNetwork {
    text: String,
}

impl Network {
    fn contains(self, address: IpAddr) -> bool {
        address.is_ipv4() == self.is_v4
            && (bits_of(address) ^ self.bits).checked_shr(self.free).unwrap_or(0) == 0
    }
}

impl FromStr for Network {
    type Err = InvalidNetwork;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = || InvalidNetwork { text: text.to_owned() };
        let (address, length) =
            text.split_once('/').map_or((text, None), |(address, length)| (address, Some(length)));
        let address: IpAddr = address.parse().map_err(|_| invalid())?;
        let all: u32 = if address.is_ipv4() { 32 } else { 128 };
        let length = length.map_or(Ok(all), str::parse).map_err(|_| invalid())?;
        let free = all.checked_sub(length).ok_or_else(invalid)?;
        Ok(Self { bits: bits_of(address), free, is_v4: address.is_ipv4() })
    }
}

/// The rightmost address that is no trusted proxy, in `X-Forwarded-For` followed by the address of the connection. Each
/// proxy appends its peer, so a client can invent only entries left of its own.
pub(super) fn client_address(head: &Parts, trusted: &[Network]) -> Option<IpAddr> {
    let is_trusted = |address| trusted.iter().any(|network| network.contains(address));
    let mut address = head.extensions.get::<ConnectInfo<SocketAddr>>()?.0.ip().to_canonical();
    if !is_trusted(address) {
        return Some(address);
    }
    let headers = head.headers.get_all("x-forwarded-for");
    let entries = headers.iter().rev().flat_map(|header| header.as_bytes().rsplit(|byte| *byte == b','));
    for entry in entries.take(MAX_PROXIES) {
        let entry = std::str::from_utf8(entry).unwrap_or_default().trim();
        // Some load balancers add the port.
        let with_port = || entry.parse::<SocketAddr>().ok().map(|socket| socket.ip());
        let Some(earlier) = entry.parse::<IpAddr>().ok().or_else(with_port) else { break };
        address = earlier.to_canonical();
        if !is_trusted(address) {
            break;
        }
    }
    Some(address)
}

fn bits_of(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_are_believed() {
        let trusted = ["10.0.0.0/8", "fd00::/8", "192.0.2.1"].map(|text| text.parse().unwrap());
        for (peer, headers, client) in [
            ("8.8.8.8:1", &["1.1.1.1"][..], "8.8.8.8"),
            ("192.0.2.2:1", &["1.1.1.1"], "192.0.2.2"),
            ("10.0.0.1:1", &[], "10.0.0.1"),
            ("[::ffff:10.0.0.1]:1", &["1.1.1.1"], "1.1.1.1"),
            ("10.0.0.1:1", &["6.6.6.6, 1.1.1.1, 192.0.2.1"], "1.1.1.1"),
            ("[fd00::1]:1", &["6.6.6.6", "1.1.1.1:443"], "1.1.1.1"),
            ("10.0.0.1:1", &["6.6.6.6, unknown, 10.0.0.2"], "10.0.0.2"),
            ("10.0.0.1:1", &["\u{e4}, 1.1.1.1"], "1.1.1.1"),
        ] {
            let mut head = http::Request::new(()).into_parts().0;
            head.extensions.insert(ConnectInfo(peer.parse::<SocketAddr>().unwrap()));
            for header in headers {
                head.headers
                    .append("x-forwarded-for", http::HeaderValue::from_bytes(header.as_bytes()).unwrap());
            }
            assert_eq!(client_address(&head, &trusted).unwrap().to_string(), client, "{peer} {headers:?}");
        }
        assert!("::/0".parse::<Network>().unwrap().contains("2001:db8::1".parse().unwrap()));
        for invalid in ["", "proxy", "10.0.0.0/33", "10.0.0.0/"] {
            assert!(invalid.parse::<Network>().is_err(), "{invalid}");
        }
    }
}
