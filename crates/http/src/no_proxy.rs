//! The servers that are reached without the proxy of the environment.
//!
//! `NO_PROXY` has the meaning that it has in Go, and so in Loki and Promtail. The matcher of hyper-util knows neither
//! ports nor `*.example.com`, and its `*` leaves out IP addresses.

use std::net::IpAddr;

use crate::network::Network;
use crate::url::Origin;

/// The entries of `NO_PROXY`.
#[derive(Debug, Clone, Default)]
pub(crate) struct NoProxy(Vec<Entry>);

#[derive(Debug, Clone)]
struct Entry {
    hosts: Hosts,
    /// `None` for all ports.
    port: Option<u16>,
}

#[derive(Debug, Clone)]
enum Hosts {
    All,
    Network(Network),
    /// `example.com`: this name, and all below it.
    Domain(String),
    /// `.example.com` or `*.example.com`: only the names below it.
    Subdomains(String),
}

impl NoProxy {
    pub(crate) fn parse(list: &str) -> Self {
        let list = list.to_ascii_lowercase();
        Self(list.split([',', ' ']).filter(|entry| !entry.is_empty()).map(Entry::parse).collect())
    }

    pub(crate) fn contains(&self, server: &Origin) -> bool {
        let name = server.host.trim_end_matches('.');
        let address = name.parse::<IpAddr>().ok().map(|address| address.to_canonical());
        if address.map_or_else(|| is_local_name(name), is_local_address) {
            return true;
        }
        self.0.iter().any(|entry| {
            entry.port.is_none_or(|port| port == server.port) && entry.hosts.contains(name, address)
        })
    }
}

impl Entry {
    fn parse(text: &str) -> Self {
        // The last group of an IPv6 address looks like a port.
        if let Ok(network) = text.parse() {
            return Self { hosts: Hosts::Network(network), port: None };
        }
        match text.rsplit_once(':').map(|(hosts, port)| (hosts, port.parse())) {
            Some((hosts, Ok(port))) => Self { hosts: Hosts::parse(hosts), port: Some(port) },
            _ => Self { hosts: Hosts::parse(text), port: None },
        }
    }
}

impl Hosts {
    fn parse(text: &str) -> Self {
        if text == "*" {
            return Self::All;
        }
        if let Ok(network) = text.trim_matches(['[', ']']).parse() {
            return Self::Network(network);
        }
        let name = text.trim_start_matches('*').trim_end_matches('.');
        match name.strip_prefix('.') {
            Some(domain) => Self::Subdomains(domain.to_owned()),
            None => Self::Domain(name.to_owned()),
        }
    }

    fn contains(&self, name: &str, address: Option<IpAddr>) -> bool {
        match (self, address) {
            (Self::All, _) => true,
            (Self::Network(network), Some(address)) => network.contains(address),
            (Self::Domain(domain), None) => name == domain || is_below(name, domain),
            (Self::Subdomains(domain), None) => is_below(name, domain),
            _ => false,
        }
    }
}

fn is_below(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'))
}

/// This machine, or its metadata service in Google's cloud. A proxy would reach its own instead.
fn is_local_name(name: &str) -> bool {
    name == "localhost" || is_below(name, "localhost") || name == "metadata.google.internal"
}

/// This machine, or its link. Clouds serve credentials there, and AWS also in `fd00:ec2::/32`.
fn is_local_address(address: IpAddr) -> bool {
    let is_on_link = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local() || address.segments()[..2] == [0xfd00, 0xec2],
    };
    is_on_link || address.is_loopback() || address.is_unspecified()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::url::Url;

    #[track_caller]
    fn check(list: &str, direct: &[&str], proxied: &[&str]) {
        for host in [direct, proxied].concat() {
            let server = format!("https://{host}").parse::<Url>().unwrap().origin();
            assert_eq!(NoProxy::parse(list).contains(&server), direct.contains(&host), "{host}");
        }
    }

    #[test]
    fn this_machine_and_its_metadata_service_need_no_entry() {
        let machine = ["localhost:1", "a.localhost", "127.0.0.9", "[::1]", "0.0.0.0", "[::ffff:127.0.0.1]"];
        check("", &machine, &["localhost.test", "10.0.0.1", "[fd00::1]"]);
        check("", &["169.254.169.254", "169.254.170.2", "[fd00:ec2::254]", "metadata.google.internal."], &[]);
    }

    #[test]
    fn entries_name_domains_networks_and_ports() {
        check("*", &["a.test", "10.0.0.1"], &[]);
        check("A.test", &["a.test", "b.a.TEST:1", "a.test."], &["ba.test", "test", "a.test.org"]);
        check(".a.test, *.b.test,", &["x.a.test", "x.b.test"], &["a.test", "b.test"]);
        check("10.0.0.0/8,192.0.2.1,0.3", &["10.9.8.7", "192.0.2.1"], &["11.0.0.1", "192.0.2.2", "9.0.0.3"]);
        check("fd00::/16 2001:db8::1", &["[fd00::5]", "[2001:db8::1]:2"], &["[2001:db8::2]"]);
        check("a:443,10.0.0.1:9,[fd00::1]:9", &["a", "10.0.0.1:9", "[fd00::1]:9"], &["a:9", "10.0.0.1"]);
    }
}
