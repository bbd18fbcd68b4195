//! The address of a server, as users write it.

use std::fmt;
use std::str::FromStr;

use larch_http::{Url, split_credentials};

use crate::error::SetupError;

/// Address of a server: `host:port`, or a URL with an optional path prefix, such as `https://host/logs`.
///
/// The scheme `https+insecure` accepts any certificate. `user:password@` before the host is sent, and never printed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// As the user wrote it, for errors. It has no credentials.
    text: String,
    pub(crate) scheme: Scheme,
    /// Its scheme is `http` or `https`.
    pub(crate) url: Url,
    /// An IPv6 address has no brackets here.
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Empty, or a path without a slash at its end.
    pub(crate) prefix: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scheme {
    Http,
    Https,
    HttpsInsecure,
}

impl Scheme {
    const ALL: [Self; 3] = [Self::Http, Self::Https, Self::HttpsInsecure];

    fn name(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Https => "https",
            Self::HttpsInsecure => "https+insecure",
        }
    }
}

impl Endpoint {
    /// Whether two addresses differ only in their spelling, as `localhost:80` and `http://127.0.0.1/` do.
    pub fn is_same_server(&self, other: &Self) -> bool {
        let is_loopback = |host: &str| ["localhost", "127.0.0.1", "::1"].contains(&host);
        let is_same_host = self.host.eq_ignore_ascii_case(&other.host)
            || (is_loopback(&self.host) && is_loopback(&other.host));
        is_same_host && self.port == other.port && self.prefix == other.prefix
    }

    /// The same scheme, credentials, port and prefix on another host. An IPv6 address needs its brackets.
    pub fn with_host(&self, host: &str) -> Result<Self, SetupError> {
        let mut other: Self =
            format!("{}://{host}:{}{}", self.scheme.name(), self.port, self.prefix).parse()?;
        other.url.authorization.clone_from(&self.url.authorization);
        Ok(other)
    }
}

impl FromStr for Endpoint {
    type Err = SetupError;

    fn from_str(text: &str) -> Result<Self, SetupError> {
        let (text, authorization) = split_credentials(text);
        if text.contains('@') {
            return Err(SetupError::CredentialsInAddress);
        }
        let invalid =
            |problem: &str| SetupError::Address { address: text.clone(), problem: problem.to_owned() };
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", &text));
        let scheme = Scheme::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(scheme));
        let scheme = scheme.ok_or_else(|| invalid("the scheme must be http, https or https+insecure"))?;
        let (protocol, default_port) = if scheme == Scheme::Http { ("http", 80) } else { ("https", 443) };
        let url = format!("{protocol}://{rest}").parse::<Url>();
        let uri = url.map_err(|error| invalid(&error.to_string()))?.uri;
        Ok(Self {
            scheme,
            host: uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned(),
            port: uri.port_u16().unwrap_or(default_port),
            prefix: uri.path().trim_end_matches('/').to_owned(),
            url: Url { uri, authorization },
            text,
        })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_addresses() {
        for (text, want) in [
            ("localhost:3100", (Scheme::Http, "localhost", 3100, "")),
            ("http://10.0.0.1", (Scheme::Http, "10.0.0.1", 80, "")),
            ("http://[::1]:1/loki/", (Scheme::Http, "::1", 1, "/loki")),
            ("https://host", (Scheme::Https, "host", 443, "")),
            ("https+insecure://host:1", (Scheme::HttpsInsecure, "host", 1, "")),
        ] {
            let Endpoint { scheme, host, port, prefix, .. } = text.parse().unwrap();
            assert_eq!((scheme, host.as_str(), port, prefix.as_str()), want);
        }
        for text in [
            "ftp://host",
            "http://",
            "a b",
            ":1",
            "host:99999",
            "host:x",
            "ftp://me:hunter2@host",
            "https://me:1/hunter2@host",
        ] {
            let refusal = text.parse::<Endpoint>().expect_err(text).to_string();
            assert!(!refusal.contains("hunter2"), "{refusal}");
        }
    }

    #[test]
    fn replaces_the_host() {
        for (text, host, want) in [
            ("larch:3100", "10.0.0.1", "http://10.0.0.1:3100"),
            ("me:hunter2@larch", "b", "http://b:80"),
            ("https+insecure://larch/logs", "[::1]", "https+insecure://[::1]:443/logs"),
        ] {
            assert_eq!(text.parse::<Endpoint>().unwrap().with_host(host).unwrap().to_string(), want);
        }
    }
}
