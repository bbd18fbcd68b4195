//! The block `access.oidc`.

use larch_types::{InvalidSetting, ensure, quoted};
use serde::{Deserialize, Serialize};
use url::{Host, Url};

use super::jws::{ALGORITHMS, Algorithm};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OidcSettings {
    /// URL of the provider, exactly as in the claim `iss` of its tokens. It turns single sign-on on.
    pub issuer: String,
    /// A bearer token must have this value in its claim `aud`. If it is empty, only browsers can log in. If it equals
    /// `client_id`, ID tokens count as bearer tokens too.
    pub audience: String,
    /// Accepted signature algorithms. The default lists all that are supported.
    pub algorithms: Vec<String>,
    /// Claim with the groups of a person, as a string or a list. Dots lead into objects: `realm_access.roles`.
    pub groups_claim: String,
    /// Claim with the tenants that `$claim` stands for in the access file, written like `groups_claim`.
    pub tenant_claim: String,
    /// File with the CA certificates that verify the provider, in place of those of the system.
    pub ca_file: String,
    /// The client as which Larch logs browsers in. Its secret is `oidc_client_secret` in the access file.
    pub client_id: String,
    /// URL under which browsers reach Larch, with any path prefix. The provider must allow redirects to this URL plus
    /// `/login/callback`.
    pub public_url: String,
    /// Scopes that a login asks for. Some providers send groups only for the scope `groups`.
    pub scopes: Vec<String>,
}

impl Default for OidcSettings {
    fn default() -> Self {
        Self {
            issuer: String::new(),
            audience: String::new(),
            algorithms: ALGORITHMS.iter().map(|algorithm| algorithm.name.to_owned()).collect(),
            groups_claim: "groups".to_owned(),
            tenant_claim: String::new(),
            ca_file: String::new(),
            client_id: String::new(),
            public_url: String::new(),
            scopes: ["openid", "profile", "email"].map(str::to_owned).to_vec(),
        }
    }
}

impl OidcSettings {
    pub(crate) fn check(&self) -> Result<(), InvalidSetting> {
        if self.issuer.is_empty() {
            return ensure(
                *self == Self::default(),
                "oidc.issuer",
                "is needed by the other settings of oidc",
            );
        }
        check_base_url("oidc.issuer", &self.issuer)?;
        ensure(
            !self.audience.is_empty() || !self.client_id.is_empty(),
            "oidc.audience",
            "is needed, or Larch would accept tokens that are meant for other services",
        )?;
        ensure(!self.algorithms.is_empty(), "oidc.algorithms", "must not be empty")?;
        for name in &self.algorithms {
            let supported = Self::default().algorithms.join(", ");
            let reason = format!("{} is not supported; choose from {supported}", quoted(name));
            ensure(Algorithm::named(name).is_some(), "oidc.algorithms", reason)?;
        }
        if self.client_id.is_empty() {
            return ensure(self.public_url.is_empty(), "oidc.public_url", "has no effect without client_id");
        }
        ensure(!self.public_url.is_empty(), "oidc.public_url", "is needed for the login of browsers")?;
        check_base_url("oidc.public_url", &self.public_url)?;
        ensure(self.scopes.iter().any(|scope| scope == "openid"), "oidc.scopes", "must contain openid")
    }
}

/// Parses a URL that may carry credentials: it has TLS, or it stays on this machine.
pub(super) fn protected_url(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).map_err(|_| "must be a URL such as https://example.com/path")?;
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    match url.scheme() {
        "https" => Ok(url),
        "http" if is_loopback => Ok(url),
        _ => Err("must begin with https://; plain HTTP is only for localhost and loopback addresses"),
    }
}

/// Paths are appended to these URLs.
fn check_base_url(key: &str, text: &str) -> Result<(), InvalidSetting> {
    let url = protected_url(text)
        .map_err(|reason| InvalidSetting { key: key.to_owned(), reason: reason.to_owned() })?;
    let has_user = !url.username().is_empty() || url.password().is_some();
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#".contains(&byte));
    ensure(is_plain && !has_user, key, "must be ASCII without spaces, and have no user, query or fragment")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn refused_key(changes: &Value) -> Option<String> {
        let mut settings = json!({"issuer": "https://sso.example.com/realms/a", "audience": "larch"});
        settings.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        serde_json::from_value::<OidcSettings>(settings).unwrap().check().err().map(|error| error.key)
    }

    #[test]
    fn unsafe_and_incomplete_settings_are_refused() {
        for (changes, key) in [
            (json!({}), None),
            (json!({"issuer": "http://[::1]:8080"}), None),
            (json!({"audience": "", "client_id": "a", "public_url": "http://localhost:3100/logs/"}), None),
            (json!({"issuer": ""}), Some("oidc.issuer")),
            (json!({"issuer": "sso.example.com"}), Some("oidc.issuer")),
            (json!({"issuer": "http://sso.example.com"}), Some("oidc.issuer")),
            (json!({"issuer": "http://localhost.example.com"}), Some("oidc.issuer")),
            (json!({"issuer": "https://a:b@sso.example.com"}), Some("oidc.issuer")),
            (json!({"audience": ""}), Some("oidc.audience")),
            (json!({"algorithms": ["HS256"]}), Some("oidc.algorithms")),
            (json!({"algorithms": ["none"]}), Some("oidc.algorithms")),
            (json!({"client_id": "a"}), Some("oidc.public_url")),
            (json!({"public_url": "https://logs.example.com"}), Some("oidc.public_url")),
            (json!({"client_id": "a", "public_url": "http://logs.example.com"}), Some("oidc.public_url")),
            (json!({"client_id": "a", "public_url": "https://logs.example.com?a"}), Some("oidc.public_url")),
            (json!({"client_id": "a", "public_url": "https://a.test", "scopes": []}), Some("oidc.scopes")),
        ] {
            assert_eq!(refused_key(&changes).as_deref(), key, "{changes}");
        }
    }
}
