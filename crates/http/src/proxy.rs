//! Chooses the proxy for a server.

use crate::no_proxy::NoProxy;
use crate::url::{Origin, Url};

/// The proxies of a client.
#[derive(Debug, Clone)]
pub struct Proxies {
    /// For `http://` servers. An invalid variable fails only the requests that need it.
    http: Option<Result<Url, InvalidProxy>>,
    https: Option<Result<Url, InvalidProxy>>,
    /// `None` if all requests go through the proxy, even those to this machine.
    exceptions: Option<NoProxy>,
}

/// Names the variable or the setting, but not its value, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{0} must be the URL of an HTTP proxy, such as http://proxy:3128")]
pub struct InvalidProxy(&'static str);

impl Proxies {
    /// Connects directly, whatever the environment says.
    pub const NONE: Self = Self { http: None, https: None, exceptions: None };

    /// Reads the variables of this process.
    #[expect(clippy::disallowed_methods, reason = "all programs of a machine share these variables")]
    pub fn from_environment() -> Self {
        Self::from_variables(&|name| std::env::var(name).ok())
    }

    /// Reads `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`, or else their names in lower case.
    pub fn from_variables(variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let given = |name| variable(name).filter(|value| !value.trim().is_empty());
        let proxy =
            |names: [&'static str; 4]| names.into_iter().find_map(|name| Some(parse(name, &given(name)?)));
        let exceptions = given("NO_PROXY").or_else(|| given("no_proxy")).unwrap_or_default();
        Self {
            http: proxy(["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"]),
            https: proxy(["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"]),
            exceptions: Some(NoProxy::parse(&exceptions)),
        }
    }

    /// The setting `proxy_url` applies to all servers. If it is empty, the environment decides.
    pub fn from_setting(proxy_url: &str) -> Result<Self, InvalidProxy> {
        if proxy_url.is_empty() {
            return Ok(Self::from_environment());
        }
        let proxy = parse("proxy_url", proxy_url)?;
        Ok(Self { http: Some(Ok(proxy.clone())), https: Some(Ok(proxy)), exceptions: None })
    }

    /// `None` for a direct connection.
    pub(crate) fn choose(&self, server: &Origin) -> Result<Option<&Url>, InvalidProxy> {
        let proxy = if server.is_secure { &self.https } else { &self.http };
        let Some(proxy) = proxy else { return Ok(None) };
        if self.exceptions.as_ref().is_some_and(|exceptions| exceptions.contains(server)) {
            return Ok(None);
        }
        proxy.as_ref().map(Some).map_err(|invalid| *invalid)
    }
}

/// `proxy:3128` means `http://proxy:3128`.
fn parse(name: &'static str, text: &str) -> Result<Url, InvalidProxy> {
    let scheme = if text.contains("://") { "" } else { "http://" };
    format!("{scheme}{}", text.trim()).parse().or(Err(InvalidProxy(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(proxies: &Proxies, url: &str) -> String {
        match proxies.choose(&url.parse::<Url>().unwrap().origin()) {
            Ok(proxy) => proxy.map_or("direct", Url::authority).to_owned(),
            Err(invalid) => invalid.0.to_owned(),
        }
    }

    #[test]
    fn variables_choose_the_proxy() {
        // The variables, and the choice for http://a.test and https://a.test.
        for (variables, want) in [
            ("", ["direct", "direct"]),
            ("HTTP_PROXY=http://ann:secret@p:1", ["p:1", "direct"]),
            ("https_proxy=p:1", ["direct", "p:1"]),
            ("HTTPS_PROXY=upper https_proxy=lower all_proxy=all", ["all", "upper"]),
            ("HTTP_PROXY= http_proxy=lower", ["lower", "direct"]),
            ("ALL_PROXY=p no_proxy=a.test:80", ["direct", "p"]),
            ("ALL_PROXY=socks5://p HTTP_PROXY=p", ["p", "ALL_PROXY"]),
            ("ALL_PROXY=socks5://p NO_PROXY=test", ["direct", "direct"]),
        ] {
            let proxies = Proxies::from_variables(&|name| {
                let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
                pairs.find(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
            });
            assert_eq!(["http://a.test", "https://a.test"].map(|url| chosen(&proxies, url)), want);
            assert_eq!(chosen(&proxies, "http://localhost"), "direct");
        }
    }

    #[test]
    fn a_setting_has_no_exceptions() {
        let proxies = Proxies::from_setting("https://p:1").unwrap();
        assert_eq!(chosen(&proxies, "http://localhost"), "p:1");
        assert_eq!(Proxies::from_setting("socks5://p").unwrap_err(), InvalidProxy("proxy_url"));
    }
}
