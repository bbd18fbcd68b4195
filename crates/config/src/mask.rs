//! Hides credentials before settings or mistakes in them are shown.
//!
//! Settings that are secret as a whole have the type `larch_types::Secret` and hide themselves.

use std::path::Path;

use serde_json::Value as Json;

const MASK: &str = "********";

/// Keys with URLs of Alertmanagers and remote-write targets. Hosted services have tokens in their paths.
const TARGET_KEYS: [&str; 3] = ["url", "alertmanager_url", "proxy_url"];

/// Masks credentials in all strings of a tree.
pub fn mask_urls(value: &mut Json) {
    mask_with(value, without_credentials);
}

fn mask_with(value: &mut Json, mask: fn(&str) -> String) {
    match value {
        Json::String(text) => *text = mask(text),
        Json::Array(elements) => elements.iter_mut().for_each(|element| mask_with(element, mask)),
        Json::Object(fields) => {
            for (key, field) in fields {
                mask_with(field, if TARGET_KEYS.contains(&key.as_str()) { without_path } else { mask });
            }
        }
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}

/// `http://name:secret@host/path?query` becomes `http://name:********@host/********`.
fn without_path(text: &str) -> String {
    let text = without_credentials(text);
    let host = text.find("://").map_or(0, |at| at + "://".len());
    match text[host..].find(['/', '?', '#']).map(|at| text.split_at(host + at)) {
        Some((address, path)) if path != "/" => format!("{address}/{MASK}"),
        _ => text,
    }
}

/// Masks the value in text that should have been only a key: `password:secret` becomes `password:********`.
pub fn without_value(key: &str) -> String {
    match key.find([':', '=', ' ']) {
        Some(at) if at + 1 < key.len() => format!("{}{MASK}", &key[..=at]),
        _ => key.to_owned(),
    }
}

/// Whether the path in a setting such as `password_file` may be the secret itself.
pub(crate) fn may_be_secret(key: &str, path: &Path) -> bool {
    let name = key.rsplit('.').next().unwrap_or_default();
    let names_secret =
        ["password", "credentials", "secret", "token", "key"].iter().any(|word| name.contains(word));
    names_secret && !path.has_root() && !path.starts_with(".")
}

/// `http://name:secret@host/path?token=t` becomes `http://name:********@host/path?token=********`. Other
/// text is unchanged.
pub fn without_credentials(text: &str) -> String {
    let (scheme, rest) = match text.split_once("://") {
        Some((scheme, rest)) => (format!("{scheme}://"), rest),
        None if has_password(text) => (String::new(), text),
        None => return text.to_owned(),
    };
    // Passwords may contain an unescaped `@`, as S3 keys do. So everything up to the last `@` is masked.
    // Hiding a piece of a path is better than showing a password.
    let (credentials, address) = match rest.rsplit_once('@') {
        Some((credentials, address)) => (Some(credentials), address),
        None => (None, rest),
    };
    let shown = match credentials.map(|credentials| credentials.split_once(':')) {
        Some(Some((name, _))) => format!("{name}:{MASK}@"),
        // A name without a password may be a token.
        Some(None) => format!("{MASK}@"),
        None => String::new(),
    };
    format!("{scheme}{shown}{}", masked_query(address))
}

/// Whether text without a scheme is an address with credentials: `name:secret@host`.
fn has_password(text: &str) -> bool {
    let Some((credentials, host)) = text.rsplit_once('@') else { return false };
    let is_host = |byte: u8| byte.is_ascii_alphanumeric() || b".-:[]/_".contains(&byte);
    let is_credential = |byte: u8| byte.is_ascii_graphic();
    credentials.contains(':')
        && credentials.bytes().all(is_credential)
        && !host.is_empty()
        && host.bytes().all(is_host)
}

/// Masks the values of all parameters, because keys and signatures have many different names.
fn masked_query(address: &str) -> String {
    let Some((path, query)) = address.split_once('?') else { return address.to_owned() };
    let mut parameters = Vec::new();
    for parameter in query.split('&') {
        match parameter.split_once('=') {
            Some((name, _)) => parameters.push(format!("{name}={MASK}")),
            None => parameters.push(parameter.to_owned()),
        }
    }
    format!("{path}?{}", parameters.join("&"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn credentials_in_urls() {
        for (text, want) in [
            ("http://name:secret@host:1/path", "http://name:********@host:1/path"),
            ("s3://key:se/cr+et@eu-west-1/bucket", "s3://key:********@eu-west-1/bucket"),
            ("http://token@host", "http://********@host"),
            ("http://host:9093/a@b", "http://host:********@b"),
            ("https://host/hook?token=t&x", "https://host/hook?token=********&x"),
            ("https://n:p@host/?sig=a=b&key=c", "https://n:********@host/?sig=********&key=********"),
            ("http://one,http://n:secret@two", "http://one,http:********@two"),
            ("name:secret@host", "name:********@host"),
            (":secret@redis:6379", ":********@redis:6379"),
            ("http://host", "http://host"),
            ("(.*):(.*)@(.*)", "(.*):(.*)@(.*)"),
            ("level: debug @ night", "level: debug @ night"),
        ] {
            let mut value = json!({"a": [text]});
            mask_urls(&mut value);
            assert_eq!(value, json!({"a": [want]}), "{text}");
        }
    }
}
