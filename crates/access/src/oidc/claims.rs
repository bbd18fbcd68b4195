//! Checks the claims of a token, and reads the person from them.

use larch_types::{Timestamp, quoted};
use serde_json::{Map, Value};

use super::settings::OidcSettings;
use crate::principal::Person;

/// Difference between the clocks of the provider and of this process that is tolerated.
pub(super) const LEEWAY_SECONDS: i64 = 60;

/// Each request looks up all groups and tenants of its token.
const MAX_VALUES: usize = 1000;
/// The limit of OpenID Connect for subjects. It holds for names too, because each audit record has both.
const MAX_NAME_BYTES: usize = 255;
/// Claims that can name a person or a program, the best first.
const NAME_CLAIMS: [&str; 3] = ["email", "preferred_username", "client_id"];

pub(super) type Claims = Map<String, Value>;

/// Checks that a token is meant for this audience and this time.
///
/// Errors name neither the issuer nor the audience, because strangers read them.
pub(super) fn check(claims: &Claims, issuer: &str, audience: &str, now: Timestamp) -> Result<(), String> {
    if text(claims, "iss") != Some(issuer) {
        return Err("the claim iss of the token is not access.oidc.issuer".to_owned());
    }
    if !strings(claims.get("aud")).contains(&audience) {
        return Err(
            "the token is meant for another audience; let the provider add the one of Larch to its claim aud"
                .to_owned(),
        );
    }
    // Providers sign notices of logouts with the same keys.
    if claims.contains_key("events") {
        return Err("the token reports an event, and is no credential".to_owned());
    }
    let expiry = expiry(claims)?;
    if Timestamp::from_secs(expiry) <= now {
        return Err(format!("the token expired at {}", Timestamp::from_secs(expiry - LEEWAY_SECONDS)));
    }
    for name in ["nbf", "iat"] {
        if seconds(claims, name)?.is_some_and(|start| Timestamp::from_secs(start - LEEWAY_SECONDS) > now) {
            return Err(format!("the token is not valid yet; see its claim {name}, and check the clocks"));
        }
    }
    Ok(())
}

pub(super) fn person(claims: &Claims, settings: &OidcSettings) -> Result<Person, String> {
    let subject = text(claims, "sub").filter(|subject| is_name(subject));
    let subject = subject.ok_or("the token needs a claim sub of at most 255 bytes")?;
    let name = NAME_CLAIMS.iter().filter_map(|claim| text(claims, claim)).find(|name| is_name(name));
    let values = |path: &str| match strings(find(claims, path)) {
        values if values.len() > MAX_VALUES => {
            Err(format!("the claim {} has more than {MAX_VALUES} values", quoted(path)))
        }
        values => Ok(values.into_iter().map(str::to_owned).collect()),
    };
    Ok(Person {
        issuer: settings.issuer.clone(),
        subject: subject.to_owned(),
        name: name.unwrap_or(subject).to_owned(),
        groups: values(&settings.groups_claim)?,
        tenants: values(&settings.tenant_claim)?,
        expires: expiry(claims)?,
        login: None,
    })
}

/// Finds `realm_access.roles` in a nested object. Names may have dots too: `https://example.com/groups`.
pub(super) fn find<'a>(claims: &'a Claims, path: &str) -> Option<&'a Value> {
    if path.is_empty() {
        return None;
    }
    let nested = |(dot, _)| find(claims.get(&path[..dot])?.as_object()?, &path[dot + 1..]);
    claims.get(path).or_else(|| path.match_indices('.').find_map(nested))
}

/// Whether a claim is configured, but absent.
pub(super) fn lacks(claims: &Claims, path: &str) -> bool {
    !path.is_empty() && find(claims, path).is_none()
}

pub(super) fn text<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claims.get(name)?.as_str()
}

/// A time in seconds since 1970, limited to the years that a `Timestamp` can hold.
pub(super) fn seconds(claims: &Claims, name: &str) -> Result<Option<i64>, String> {
    let Some(value) = claims.get(name) else { return Ok(None) };
    let seconds = value.as_f64().ok_or_else(|| format!("the claim {name} of the token is no number"))?;
    Ok(Some(seconds.clamp(0.0, 9e9) as i64))
}

fn expiry(claims: &Claims) -> Result<i64, String> {
    Ok(seconds(claims, "exp")?.ok_or("the token has no expiry")? + LEEWAY_SECONDS)
}

/// A string is one value, and is never split: `not admin` must not contain `admin`.
fn strings(value: Option<&Value>) -> Vec<&str> {
    match value {
        Some(Value::String(text)) => vec![text],
        Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    }
}

fn is_name(text: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&text.len()) && !text.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn claims_are_found_by_name_or_path() {
        let claims = json!({
            "team": "a b,c",
            "realm_access": {"roles": ["x", 1, "y"]},
            "https://example.com/groups": ["z"],
            "resource_access": {"logs.example.com": {"roles": ["w"]}},
            "": "nameless",
        });
        for (path, values) in [
            ("team", &["a b,c"][..]),
            ("realm_access.roles", &["x", "y"]),
            ("https://example.com/groups", &["z"]),
            ("resource_access.logs.example.com.roles", &["w"]),
            ("realm_access", &[]),
            ("team.roles", &[]),
            ("", &[]),
        ] {
            assert_eq!(strings(find(claims.as_object().unwrap(), path)), values, "{path}");
        }
    }
}
