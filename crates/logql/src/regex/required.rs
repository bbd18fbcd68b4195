//! Extracts literals from a regex that every matching text contains.
//!
//! Searching for a literal is much faster than running a regex, and an index can say which pages contain it.
//!
//! ```text
//! err(or|ing) 5   "err", one of "or" and "ing", " 5"
//! GET .* /api     "GET ", " /api"
//! (?i)disk        "di" in any case: the letters s and k have forms outside ASCII
//! a*b(c|.)        "b"
//! (foo)?          nothing
//! ```
//!
//! In case of doubt, it returns fewer literals.

use memchr::memmem;

use crate::regex::ast::{Ast, Literal, Repeat};

/// Searching for more alternatives than this is not faster than running the regex.
const MAX_ALTERNATIVES: usize = 64;

/// A literal to search for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Needle {
    /// In lower case if `ignore_ascii_case`.
    pub bytes: Box<[u8]>,
    pub ignore_ascii_case: bool,
}

/// Alternatives: a text must contain at least one of them. Never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnyOf(pub Vec<Needle>);

/// The text must contain at least one needle of every group. An empty list means that nothing is required.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequiredNeedles(pub Vec<AnyOf>);

impl Needle {
    pub fn exact(bytes: impl Into<Box<[u8]>>) -> Self {
        Self { bytes: bytes.into(), ignore_ascii_case: false }
    }

    pub fn is_in(&self, text: &[u8]) -> bool {
        if !self.ignore_ascii_case {
            return memmem::find(text, &self.bytes).is_some();
        }
        text.windows(self.bytes.len().max(1)).any(|window| window.eq_ignore_ascii_case(&self.bytes))
    }
}

impl RequiredNeedles {
    /// For texts that must contain at least one of the given ones.
    pub fn any_of(texts: &[&[u8]]) -> Self {
        if texts.is_empty() || texts.iter().any(|text| text.is_empty()) {
            return Self::default();
        }
        Self(vec![AnyOf(texts.iter().map(|text| Needle::exact(*text)).collect())])
    }

    /// Returns false only if the regex cannot match.
    pub fn may_match(&self, text: &[u8]) -> bool {
        self.0.iter().all(|any| any.0.iter().any(|needle| needle.is_in(text)))
    }

    /// For texts that meet at least one of several conditions: a single group with the best needles of each.
    /// From `GET .* /api` or `POST`, it makes ` /api` or `POST`.
    pub(crate) fn either(conditions: impl IntoIterator<Item = Self>) -> Self {
        let mut needles = Vec::new();
        for condition in conditions {
            let Some(best) = condition.0.into_iter().max_by_key(shortest) else {
                return Self::default();
            };
            needles.extend(best.0);
        }
        needles.sort_unstable();
        needles.dedup();
        let is_useful = (1..=MAX_ALTERNATIVES).contains(&needles.len());
        if is_useful { Self(vec![AnyOf(needles)]) } else { Self::default() }
    }

    /// The literals that a regex requires.
    pub(super) fn of(ast: &Ast) -> Self {
        match ast {
            Ast::Literal(literal) => Self(of_literal(literal)),
            Ast::Capture(body) => Self::of(body),
            Ast::Repeat(repeat) => of_repeat(repeat),
            Ast::Concat(parts) => Self(parts.iter().flat_map(|part| Self::of(part).0).collect()),
            Ast::Alternate(branches) => Self::either(branches.iter().map(Self::of)),
            Ast::Empty | Ast::Dot { .. } | Ast::Class(_) | Ast::Assertion(_) => Self::default(),
        }
    }
}

/// Splits a literal at characters that may look different in a matching text. These are U+FFFD, which stands
/// for any invalid byte, and with `(?i)` also `k`, `s` and everything outside ASCII: `(?i)k` matches the
/// Kelvin sign.
fn of_literal(literal: &Literal) -> Vec<AnyOf> {
    let is_certain = |c: char| {
        if !literal.fold {
            return c != char::REPLACEMENT_CHARACTER;
        }
        c.is_ascii() && !matches!(c, 'k' | 'K' | 's' | 'S')
    };
    let parts = literal.text.split(|c: char| !is_certain(c)).filter(|part| !part.is_empty());
    parts.map(|part| AnyOf(vec![needle(part, literal.fold)])).collect()
}

pub(super) fn needle(text: &str, fold: bool) -> Needle {
    if !fold || !text.contains(|c: char| c.is_ascii_alphabetic()) {
        return Needle::exact(text.as_bytes());
    }
    Needle { bytes: text.to_ascii_lowercase().into_bytes().into(), ignore_ascii_case: true }
}

fn of_repeat(repeat: &Repeat) -> RequiredNeedles {
    if repeat.min == 0 { RequiredNeedles::default() } else { RequiredNeedles::of(&repeat.body) }
}

/// The length of the shortest needle, which says how useful a group is.
fn shortest(any: &AnyOf) -> usize {
    any.0.iter().map(|needle| needle.bytes.len()).min().unwrap_or(0)
}
