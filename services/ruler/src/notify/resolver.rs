//! The settings of the system's DNS resolver, as in `resolv.conf`.

use std::net::SocketAddr;

const DNS_PORT: u16 = 53;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct ResolverSettings {
    pub(super) servers: Vec<SocketAddr>,
    /// Domains that complete a short name.
    search: Vec<String>,
    /// A name with fewer dots is tried in the search domains first.
    ndots: usize,
}

impl ResolverSettings {
    /// Skips invalid lines, as the system does.
    pub(super) fn parse(text: &str) -> Self {
        let mut settings = Self { servers: Vec::new(), search: Vec::new(), ndots: 1 };
        for line in text.lines() {
            let mut words = line.split(['#', ';']).next().unwrap_or_default().split_whitespace();
            match words.next() {
                Some("nameserver") => {
                    let address = words.next().and_then(|address| address.parse().ok());
                    settings.servers.extend(address.map(|address| SocketAddr::new(address, DNS_PORT)));
                }
                Some("search" | "domain") => {
                    let domains = words.map(|domain| domain.trim_matches('.').to_owned());
                    settings.search = domains.filter(|domain| !domain.is_empty()).collect();
                }
                Some("options") => {
                    let ndots = words.rev().find_map(|option| option.strip_prefix("ndots:")?.parse().ok());
                    settings.ndots = ndots.unwrap_or(settings.ndots);
                }
                _ => {}
            }
        }
        settings
    }

    /// The full names to try, in order: `am` gives `am.logs.svc`, then `am`. A name that ends with a dot is full.
    pub(super) fn candidates(&self, name: &str) -> Vec<String> {
        if let Some(full) = name.strip_suffix('.') {
            return vec![full.to_owned()];
        }
        let mut names: Vec<String> = self.search.iter().map(|domain| format!("{name}.{domain}")).collect();
        let place = if name.matches('.').count() < self.ndots { names.len() } else { 0 };
        names.insert(place, name.to_owned());
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_names_get_the_search_domains() {
        for (text, name, want) in [
            ("", "am", "am"),
            ("search a b.", "am", "am.a am.b am"),
            ("search a b", "am.logs", "am.logs am.logs.a am.logs.b"),
            ("search\ta # b\noptions edns0 ndots:5", "am.logs", "am.logs.a am.logs"),
            ("search a\noptions ndots:2\noptions ndots:x", "am.logs", "am.logs.a am.logs"),
            ("search a\noptions ndots:5", "am.logs.", "am.logs"),
            ("search a\ndomain b\n;search c", "am", "am.b am"),
            ("search .", "am", "am"),
        ] {
            assert_eq!(ResolverSettings::parse(text).candidates(name).join(" "), want, "{text}");
        }
        let settings = ResolverSettings::parse("nameserver 10.0.0.1 # x\nnameserver y\nnameserver ::1\n");
        assert_eq!(settings.servers, ["10.0.0.1:53".parse().unwrap(), "[::1]:53".parse().unwrap()]);
    }
}
