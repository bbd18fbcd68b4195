//! The header `X-Loki-Response-Encoding-Flags`, which changes how entries are written.

use http::HeaderMap;
use larch_routes::queries::{CATEGORIZE_LABELS, ENCODING_FLAGS};

/// Responses repeat the flags, so their number is limited. Clients send one.
const MAX_FLAGS: usize = 100;

/// The flags in the order of the header. Unknown flags are kept, because responses repeat them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EncodingFlags(Vec<String>);

impl EncodingFlags {
    pub fn read(headers: &HeaderMap) -> Self {
        let header = headers
            .get(ENCODING_FLAGS.name)
            .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        match header.as_deref() {
            None | Some("") => Self::default(),
            Some(text) => Self(text.split(',').take(MAX_FLAGS).map(str::to_owned).collect()),
        }
    }

    /// Whether entries list structured metadata and parsed labels separately from the labels of their
    /// stream.
    pub fn categorizes(&self) -> bool {
        self.0.iter().any(|flag| flag == CATEGORIZE_LABELS)
    }

    pub fn as_slice(&self) -> &[String] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_split_and_not_trimmed() {
        for (text, flags, categorizes) in [
            ("", &[][..], false),
            ("categorize-labels", &["categorize-labels"], true),
            ("foo,categorize-labels", &["foo", "categorize-labels"], true),
            ("foo, categorize-labels", &["foo", " categorize-labels"], false),
            (",", &["", ""], false),
        ] {
            let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
            let mut headers = HeaderMap::new();
            headers.insert(ENCODING_FLAGS.name, text.parse().unwrap());
            let read = EncodingFlags::read(&headers);
            assert_eq!((read.as_slice(), read.categorizes()), (flags.as_slice(), categorizes), "{text}");
        }
        assert_eq!(EncodingFlags::read(&HeaderMap::new()), EncodingFlags::default());
    }
}
