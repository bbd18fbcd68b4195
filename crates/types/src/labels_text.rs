//! Parses canonical label text.

use std::borrow::Cow;
use std::str::{Chars, FromStr};

use crate::{InvalidLabels, Labels};

/// Number of characters of an invalid text that errors show.
const SHOWN_CHARS: usize = 120;

/// Streams rarely have more labels.
const USUAL_LABELS: usize = 16;

impl FromStr for Labels {
    type Err = InvalidLabels;

    /// Accepts only canonical text, so that a stream has exactly one name.
    fn from_str(text: &str) -> Result<Self, InvalidLabels> {
        let labels = Self::from_pairs(canonical_pairs(text)?)?;
        if labels.canonical() != text {
            return Err(not_canonical(text));
        }
        Ok(labels)
    }
}

/// Splits canonical text into names and values, and copies only values with escapes. Use it for large numbers
/// of texts that Larch itself has written: it does not detect every deviation from the canonical form.
pub fn canonical_pairs(text: &str) -> Result<Vec<(&str, Cow<'_, str>)>, InvalidLabels> {
    let mut pairs = Vec::with_capacity(USUAL_LABELS);
    for_each_canonical_pair(text, |name, value| pairs.push((name, value)))?;
    Ok(pairs)
}

/// Like [`canonical_pairs`], without a list.
pub fn for_each_canonical_pair<'t>(
    text: &'t str,
    each: impl FnMut(&'t str, Cow<'t, str>),
) -> Result<(), InvalidLabels> {
    read_pairs(text, each).ok_or_else(|| not_canonical(text))
}

fn not_canonical(text: &str) -> InvalidLabels {
    InvalidLabels::NotCanonical(text.chars().take(SHOWN_CHARS).collect())
}

/// Parses `{a="1", b="2"}` leniently. The caller compares the result with the canonical text.
fn read_pairs<'t>(text: &'t str, mut each: impl FnMut(&'t str, Cow<'t, str>)) -> Option<()> {
    let mut rest = text.strip_prefix('{')?.strip_suffix('}')?;
    while !rest.is_empty() {
        // `split_once` takes longer to prepare its search than a name takes to scan.
        let name = rest.as_bytes().windows(2).position(|pair| matches!(pair, [b'=', b'"']))?;
        let (value, after) = read_value(&rest[name + 2..])?;
        each(&rest[..name], value);
        rest = after.strip_prefix(", ").unwrap_or(after);
    }
    Some(())
}

/// Returns the value up to its closing quote, and the text after the quote.
fn read_value(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let plain = text.bytes().position(|byte| matches!(byte, b'"' | b'\\'))?;
    let (head, tail) = text.split_at(plain);
    if let Some(after) = tail.strip_prefix('"') {
        return Some((Cow::Borrowed(head), after));
    }
    let mut value = head.to_owned();
    let mut chars = tail.chars();
    loop {
        match chars.next()? {
            '"' => return Some((Cow::Owned(value), chars.as_str())),
            '\\' => value.push(read_escape(&mut chars)?),
            c => value.push(c),
        }
    }
}

fn read_escape(chars: &mut Chars<'_>) -> Option<char> {
    match chars.next()? {
        'a' => Some('\u{07}'),
        'b' => Some('\u{08}'),
        'f' => Some('\u{0c}'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        'v' => Some('\u{0b}'),
        'x' => read_code(chars, 2),
        'u' => read_code(chars, 4),
        'U' => read_code(chars, 8),
        c @ ('"' | '\\') => Some(c),
        _ => None,
    }
}

fn read_code(chars: &mut Chars<'_>, digits: u32) -> Option<char> {
    let mut code = 0_u32;
    for _ in 0..digits {
        // Eight digits fit 32 bits.
        code = (code << 4) | chars.next()?.to_digit(16)?;
    }
    char::from_u32(code)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn refuses_other_text() {
        for text in [
            "",
            "{",
            "}",
            "{a=1}",
            r#"{a="1",b="2"}"#,
            r#"{b="1", a="2"}"#,
            r#"{a="1", }"#,
            r#"{a="1"}}"#,
            r#"{a="1"} "#,
            r#"{a=""}"#,
            r#"{a="1" b="2"}"#,
            r#"{a="\x41"}"#,
            r#"{a="\u00e9"}"#,
            r#"{a="\ud800"}"#,
            r#"{a="\q"}"#,
            r#"{a="1}"#,
            r#"{a="1\"}"#,
            "{a=\"\n\"}",
        ] {
            let error = text.parse::<Labels>().expect_err(text);
            assert!(matches!(error, InvalidLabels::NotCanonical(_)), "{text}: {error}");
        }
        assert_eq!(r#"{="1"}"#.parse::<Labels>(), Err(InvalidLabels::EmptyName));
        let twice = r#"{a="1", a="2"}"#.parse::<Labels>();
        assert_eq!(twice, Err(InvalidLabels::Duplicate("a".into())));
    }

    #[test]
    fn errors_are_short() {
        let long = "x".repeat(10_000);
        assert!(long.parse::<Labels>().expect_err("no labels").to_string().len() < 200);
    }

    proptest! {
        #[test]
        fn canonical_text_round_trips(
            map in prop::collection::btree_map("[a-z_:][a-z0-9_:]{0,8}", any::<String>(), 0..6),
        ) {
            let labels = Labels::from_pairs(map.iter().map(|(n, v)| (n.as_str(), v.as_str()))).unwrap();
            let text = labels.canonical();
            let pairs = canonical_pairs(&text).unwrap();
            let want: Vec<(&str, Cow<'_, str>)> =
                labels.iter().map(|label| (&*label.name, Cow::Borrowed(&*label.value))).collect();
            prop_assert_eq!(pairs, want);
            prop_assert_eq!(text.parse::<Labels>(), Ok(labels));
        }

        #[test]
        fn accepted_text_is_canonical(text in r#"\{([ab]="(1|\\n|\\u200b|é)"(, )?){0,3}\}"#) {
            if let Ok(labels) = text.parse::<Labels>() {
                prop_assert_eq!(labels.canonical(), text);
            }
        }
    }
}
