//! Checks whether the host in a request is this server.
//!
//! A server on a loopback address is only reached under a few names. Any other name indicates DNS rebinding: the
//! name in `http://evil.example:3100` resolves to 127.0.0.1, so the browser treats this server as part of the
//! attacker's site.

use std::net::{IpAddr, SocketAddr};

use axum::body::Body;
use http::header::HOST;
use http::uri::Authority;
use http::{Request, Version};

use crate::settings::ServerSettings;

/// Reasons why a request has no valid host, with the texts of Go's servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum HostError {
    #[error("missing required Host header")]
    Missing,
    #[error("too many Host headers")]
    TooMany,
    #[error("malformed Host header")]
    Malformed,
}

/// The host in the request. `None` if there is none, which HTTP/1.0 and an empty `Host` header allow.
pub(super) fn requested_host(request: &Request<Body>) -> Result<Option<Authority>, HostError> {
    let mut values = request.headers().get_all(HOST).iter();
    let first = values.next();
    let second = values.next();
    if second.is_some() {
        return Err(HostError::TooMany);
    }
    if first.is_none() && request.version() == Version::HTTP_11 {
        return Err(HostError::Missing);
    }
    let header = match first {
        Some(value) if !value.is_empty() => {
            let host = Authority::try_from(value.as_bytes()).map_err(|_| HostError::Malformed)?;
            if host.as_str().contains('@') {
                return Err(HostError::Malformed);
            }
            Some(host)
        }
        _ => None,
    };
    // A full URL in the request line, or `:authority` in HTTP/2, overrides the header.
    Ok(request.uri().authority().cloned().or(header))
}

/// Names of this server.
#[derive(Debug)]
pub(super) struct OwnHosts {
    listens_on_loopback: bool,
    /// The machine's name and the configured listen address, in lower case.
    machine: [String; 2],
    /// `server.allowed_hosts`, in lower case.
    allowed: Vec<String>,
}

impl OwnHosts {
    pub(super) fn new(settings: &ServerSettings, listening: SocketAddr) -> Self {
        // Only Linux has this file. On other systems, a machine name with a dot must be in
        // `server.allowed_hosts`.
        let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        Self {
            listens_on_loopback: listening.ip().to_canonical().is_loopback(),
            machine: [machine.trim(), &settings.http_listen_address].map(str::to_ascii_lowercase),
            allowed: settings.allowed_hosts.iter().map(|host| host.to_ascii_lowercase()).collect(),
        }
    }

    /// Whether requests for this host are accepted. If the server does not listen on loopback, all names are
    /// accepted.
    pub(super) fn answers_to(&self, host: &Authority) -> bool {
        let name = name_of(host);
        !self.listens_on_loopback
            || is_local(&name)
            || self.machine.contains(&name)
            || self.allowed.iter().any(|allowed| allowed == "*")
            || self.trusts_pages_of(host)
    }

    /// Whether `server.allowed_hosts` contains the host. `*` does not count.
    pub(super) fn trusts_pages_of(&self, host: &Authority) -> bool {
        let name = name_of(host);
        self.allowed.iter().any(|allowed| match allowed.strip_prefix("*.") {
            Some(domain) => name.strip_suffix(domain).is_some_and(|sub| sub.ends_with('.')),
            None => *allowed == name,
        })
    }
}

/// Converts `LOCALHOST.:3100` to `localhost`.
pub(super) fn name_of(host: &Authority) -> String {
    let name = host.host();
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

/// Whether no foreign site can have this host: it is an address, or a name that nobody can register.
fn is_local(name: &str) -> bool {
    let address = name.trim_start_matches('[').trim_end_matches(']');
    // `fe80::1%eth0` includes the interface.
    let address = address.split('%').next().unwrap_or_default();
    address.parse::<IpAddr>().is_ok()
        // `localhost`, names of containers, short names of machines.
        || !name.contains('.')
        || name.ends_with(".localhost")
        // Listed in `/etc/hosts` of Red Hat.
        || name == "localhost.localdomain"
        // Names of the host inside containers: `host.docker.internal`, `host.containers.internal`,
        // `host.minikube.internal`.
        || (name.starts_with("host.") && name.ends_with(".internal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(version: Version, uri: &str, hosts: &[&str]) -> Request<Body> {
        let mut request = Request::builder().version(version).uri(uri);
        for host in hosts {
            request = request.header(HOST, *host);
        }
        request.body(Body::empty()).unwrap()
    }

    #[test]
    fn one_host_is_required() {
        for (version, uri, hosts, want) in [
            (Version::HTTP_11, "/", &["a:1"][..], Ok(Some("a:1"))),
            (Version::HTTP_11, "/", &[], Err(HostError::Missing)),
            (Version::HTTP_11, "http://b/", &[], Err(HostError::Missing)),
            (Version::HTTP_11, "/", &["a", "a"], Err(HostError::TooMany)),
            (Version::HTTP_10, "/", &["a", "b"], Err(HostError::TooMany)),
            (Version::HTTP_11, "/", &[""], Ok(None)),
            (Version::HTTP_10, "/", &[], Ok(None)),
            (Version::HTTP_11, "http://b/", &["a"], Ok(Some("b"))),
            (Version::HTTP_2, "http://b/", &[], Ok(Some("b"))),
            (Version::HTTP_11, "/", &["[::1]:3100"], Ok(Some("[::1]:3100"))),
            (Version::HTTP_11, "/", &["a b"], Err(HostError::Malformed)),
            (Version::HTTP_11, "/", &["http://a/"], Err(HostError::Malformed)),
            (Version::HTTP_11, "/", &["user@a"], Err(HostError::Malformed)),
        ] {
            let host = requested_host(&request(version, uri, hosts));
            let host = host.as_ref().map(|host| host.as_ref().map(Authority::as_str));
            assert_eq!(host, want.as_ref().copied(), "{version:?} {uri} {hosts:?}");
        }
    }

    fn answers(listening: &str, host: &str) -> bool {
        let settings = ServerSettings {
            http_listen_address: "Larch.test".to_owned(),
            allowed_hosts: vec!["Logs.example.com".to_owned(), "*.wild.test".to_owned()],
            ..ServerSettings::default()
        };
        OwnHosts::new(&settings, listening.parse().unwrap()).answers_to(&host.parse().unwrap())
    }

    #[test]
    fn a_server_on_loopback_has_few_names() {
        for host in [
            "localhost",
            "LocalHost.:3100",
            "app.localhost:3100",
            "localhost.localdomain",
            "127.0.0.1:3100",
            "127.8.9.1",
            "192.168.0.7:3100",
            "[::1]:3100",
            "[::1]",
            "[fe80::1%25lo]",
            "loki",
            "ip6-localhost",
            "host.docker.internal:3100",
            "larch.test",
            "logs.example.com:443",
            "a.wild.test",
        ] {
            assert!(answers("127.0.0.1:3100", host), "{host}");
        }
        for host in [
            "evil.example",
            "evil.example:3100",
            "evil.example.:3100",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "evillocalhost.example",
            "evil-logs.example.com",
            "sub.logs.example.com",
            "host.evil.example",
            "wild.test",
        ] {
            for listening in ["127.0.0.1:3100", "[::1]:3100", "[::ffff:127.0.0.1]:3100"] {
                assert!(!answers(listening, host), "{listening} {host}");
            }
            assert!(answers("0.0.0.0:3100", host) && answers("10.0.0.1:3100", host), "{host}");
        }
    }
}
