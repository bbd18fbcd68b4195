//! Normalizes structured metadata: valid names, UTF-8 values, and each name only once. Also detects the
//! level and the configured fields of a row.

use std::borrow::Cow;

use bytes::Bytes;
use larch_logql::{FieldFinder, InvalidName, LevelDetector, normalized_name, readable_value};
use larch_proto::{Pair, Text};
use larch_types::Labels;

use crate::pushed::PushedPair;

const DETECTED_LEVEL: &str = "detected_level";

/// Levels are single words. A longer text stays metadata, so that the limits on metadata and rates count it.
const MAX_LEVEL_BYTES: usize = 256;

/// Returns the pairs sorted by name. For duplicate names, the last value wins. Empty values are removed.
/// `sanitized` counts values in which a blank replaced invalid UTF-8 or U+FFFD.
pub(super) fn normalized(pushed: Vec<PushedPair>, sanitized: &mut u64) -> Result<Vec<Pair>, InvalidName> {
    if pushed.is_empty() {
        return Ok(Vec::new());
    }
    let normal_pair = |PushedPair { name, value }| -> Result<Pair, InvalidName> {
        Ok(Pair { name: normal_name(name)?, value: sanitize_value(value, sanitized) })
    };
    // Both kinds of pairs have the same size, so `collect` reuses the allocation.
    let mut pairs = pushed.into_iter().map(normal_pair).collect::<Result<Vec<Pair>, InvalidName>>()?;
    pairs.sort_by(|one, other| one.name.cmp(&other.name));
    // The sort is stable, so the later pair of two with equal names has the newer value.
    pairs.dedup_by(|later, kept| {
        let same = later.name == kept.name;
        if same {
            std::mem::swap(&mut later.value, &mut kept.value);
        }
        same
    });
    pairs.retain(|pair| !pair.value.as_bytes().is_empty());
    Ok(pairs)
}

/// Characters that are not allowed in names are replaced, including invalid UTF-8.
fn normal_name(name: Bytes) -> Result<Text, InvalidName> {
    let text = if name.is_ascii() {
        Text::from_utf8(name).unwrap_or_default()
    } else {
        Text::from(String::from_utf8_lossy(&name).into_owned())
    };
    if let Cow::Owned(normal) = normalized_name(text.as_str())? {
        return Ok(Text::from(normal));
    }
    Ok(text)
}

fn sanitize_value(value: Bytes, sanitized: &mut u64) -> Text {
    if value.is_ascii() {
        return Text::from_utf8(value).unwrap_or_default();
    }
    let owned = match readable_value(&value) {
        Cow::Borrowed(_) => None,
        Cow::Owned(readable) => Some(readable),
    };
    match owned {
        Some(readable) => {
            *sanitized += 1;
            Text::from(readable)
        }
        // `Borrowed` means that the value itself is valid UTF-8.
        None => Text::from_utf8(value).unwrap_or_default(),
    }
}

/// Detects the level of a row, which is stored apart from its metadata. If the client sent `detected_level`,
/// normalizes that value in place and returns `None`. `of_stream` is the level that the stream's labels give.
pub(super) fn detect_level<'r>(
    detector: &LevelDetector,
    of_stream: Option<&'r str>,
    metadata: &'r mut [Pair],
    line: &[u8],
) -> Option<&'r str> {
    if metadata.is_empty() {
        return Some(detector.of_row(of_stream, |_| None, line));
    }
    if let Some(place) = find(metadata, DETECTED_LEVEL) {
        let value = &metadata[place].value;
        let normal = detector.of_row(None, |name| (name == DETECTED_LEVEL).then(|| value.as_str()), line);
        if normal != value.as_str() {
            let normal = Text::from(normal);
            metadata[place].value = normal;
        }
        return None;
    }
    let metadata = &*metadata;
    let value_of = |name: &str| find(metadata, name).map(|place| metadata[place].value.as_str());
    Some(detector.of_row(of_stream, value_of, line))
}

/// Removes `detected_level` from an imported row and returns it. As metadata, it would be part of the row's identity, and
/// the row would differ from its copy that was pushed live.
pub(super) fn take_level(metadata: &mut Vec<PushedPair>) -> Option<Text> {
    let is_level = |pair: &PushedPair| pair.name == DETECTED_LEVEL && pair.value.len() <= MAX_LEVEL_BYTES;
    let pair = metadata.extract_if(.., |pair| is_level(pair)).last()?;
    Text::from_utf8(pair.value).filter(|level| !level.as_bytes().is_empty())
}

/// Adds the fields that the tenant configured in `discover_generic_fields`.
pub(super) fn add_fields(finder: &FieldFinder, labels: &Labels, line: &[u8], metadata: &mut Vec<Pair>) {
    let mut found = Vec::new();
    let value_of = |name: &str| find(metadata, name).map(|place| metadata[place].value.as_str());
    finder.find(labels, value_of, line, |name, value| {
        found.push(Pair { name: Text::from(name.to_owned()), value: Text::from(value.into_owned()) });
    });
    if !found.is_empty() {
        metadata.append(&mut found);
        metadata.sort_by(|one, other| one.name.cmp(&other.name));
    }
}

/// Faster than a binary search, because most names already differ in length.
fn find(metadata: &[Pair], name: &str) -> Option<usize> {
    metadata.iter().position(|pair| pair.name.as_str() == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(name: &'static [u8], value: &'static [u8]) -> PushedPair {
        PushedPair { name: Bytes::from_static(name), value: Bytes::from_static(value) }
    }

    #[track_caller]
    fn check(pushed: &[(&'static [u8], &'static [u8])], want: &[(&str, &str)], want_sanitized: u64) {
        let mut sanitized = 0;
        let pushed = pushed.iter().map(|(name, value)| pair(name, value)).collect();
        let pairs = normalized(pushed, &mut sanitized).unwrap();
        let pairs: Vec<_> = pairs.iter().map(|pair| (pair.name.as_str(), pair.value.as_str())).collect();
        assert_eq!(pairs, want);
        assert_eq!(sanitized, want_sanitized);
    }

    #[test]
    fn names_values_and_order() {
        check(&[(b"b", b"2"), (b"a", b"1")], &[("a", "1"), ("b", "2")], 0);
        check(&[(b"a.b", b"1"), (b"a-b", b"2"), (b"a_b", b"3")], &[("a_b", "3")], 0);
        check(&[(b"a", b"1"), (b"a", b"")], &[], 0);
        check(&[(b"a", b""), (b"a", b"1")], &[("a", "1")], 0);
        check(&[(b"a", b"x\xffy"), (b"b", b"\xef\xbf\xbd")], &[("a", "x y"), ("b", " ")], 2);
        check(&[(b"na\xffme", b"1")], &[("na_me", "1")], 0);
        check(&[(b"caf\xc3\xa9s", b"\xc3\xa9")], &[("caf_s", "é")], 0);
        check(&[(b"1", b"1")], &[("key_1", "1")], 0);
    }

    #[test]
    fn names_without_a_normal_form() {
        for (name, text) in [
            (&b""[..], "label name is empty"),
            (b"...", "normalization for label name \"...\" resulted in invalid name \"_\""),
        ] {
            let error = normalized(vec![pair(name, b"v")], &mut 0).unwrap_err();
            assert_eq!(error.to_string(), text);
        }
    }

    #[test]
    fn names_and_values_are_not_copied() {
        let body = Bytes::from_static(b"name=value");
        let pushed = PushedPair { name: body.slice(..4), value: body.slice(5..) };
        let pairs = normalized(vec![pushed], &mut 0).unwrap();
        assert_eq!(pairs[0].name.as_bytes().as_ptr(), body.as_ptr());
        assert_eq!(pairs[0].value.as_bytes().as_ptr(), body[5..].as_ptr());
    }
}
