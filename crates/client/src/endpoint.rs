//! The address of a server, as users write it.

use std::fmt;
use std::str::FromStr;

use http::Uri;

use crate::error::SetupError;

/// Address of a server: `host:port`, or a URL with an optional path prefix, such as `https://host/logs`.
///
/// The scheme `https+insecure` accepts any certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// As the user wrote it, for errors.
    text: String,
    pub(crate) scheme: Scheme,
    /// Value of the header `Host`.
    pub(crate) authority: String,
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

    /// The same scheme, port and prefix on another host. An IPv6 address needs its brackets.
    pub fn with_host(&self, host: &str) -> Result<Self, SetupError> {
        format!("{}://{host}:{}{}", self.scheme.name(), self.port, self.prefix).parse()
    }
}

impl FromStr for Endpoint {
    type Err = SetupError;

    fn from_str(text: &str) -> Result<Self, SetupError> {
        if text.contains('@') {
            return Err(SetupError::CredentialsInAddress);
        }
        let invalid =
            |problem: &str| SetupError::Address { address: text.to_owned(), problem: problem.to_owned() };
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let scheme = Scheme::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(scheme));
        let scheme = scheme.ok_or_else(|| invalid("the scheme must be http, https or https+insecure"))?;
        let uri = format!("http://{rest}").parse::<Uri>().map_err(|error| invalid(&error.to_string()))?;
        let authority = uri.authority().filter(|authority| !authority.host().is_empty());
        let authority = authority.ok_or_else(|| invalid("the host is missing"))?;
        let port = match authority.port_u16() {
            Some(port) => port,
            None if authority.as_str() != authority.host() => return Err(invalid("invalid port number")),
            None if scheme == Scheme::Http => 80,
            None => 443,
        };
        Ok(Self {
            text: text.to_owned(),
            scheme,
            authority: authority.to_string(),
            host: authority.host().trim_matches(['[', ']']).to_owned(),
            port,
            prefix: uri.path().trim_end_matches('/').to_owned(),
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
        for text in ["ftp://host", "http://", "a b", ":1", "host:99999", "host:x", "https://me:hunter2@host"]
        {
            let refusal = text.parse::<Endpoint>().expect_err(text).to_string();
            assert!(!refusal.contains("hunter2"), "{refusal}");
        }
    }

    #[test]
    fn replaces_the_host() {
        for (text, host, want) in [
            ("larch:3100", "10.0.0.1", "http://10.0.0.1:3100"),
            ("https+insecure://larch/logs", "[::1]", "https+insecure://[::1]:443/logs"),
        ] {
            assert_eq!(text.parse::<Endpoint>().unwrap().with_host(host).unwrap().to_string(), want);
        }
    }
}
