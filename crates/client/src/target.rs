//! Builds the target of a request: its path and parameters.

/// Appends parameters to a path: `/p?query=%7Ba%3D%22b%22%7D`.
pub fn with_query<'a>(path: &str, parameters: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut target = path.to_owned();
    for (name, value) in parameters {
        target.push(if target.len() == path.len() { '?' } else { '&' });
        target.push_str(&format!("{}={}", percent_encode(name), percent_encode(value)));
    }
    target
}

/// Percent-encodes a parameter or a part of a path.
pub fn percent_encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(&format!("%{byte:02X}"));
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_encoded() {
        assert_eq!(with_query("/p", []), "/p");
        assert_eq!(
            with_query("/p", [("query", "{a=\"b c\"}"), ("é", "&")]),
            "/p?query=%7Ba%3D%22b%20c%22%7D&%C3%A9=%26"
        );
    }
}
