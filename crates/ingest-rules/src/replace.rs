//! Replaces found values in a text, so that valid JSON stays valid.

use std::cmp::Reverse;
use std::ops::Range;

use memchr::memchr_iter;
use serde::de::IgnoredAny;

use crate::find::{Found, Shape};
use crate::rule_set::RuleSet;
use crate::unescape::Unescaped;

/// A pseudonym in quotes.
const USUAL_MASK_BYTES: usize = 25;

/// Returns the raw text with masks in place of the values. Of overlapping values the first or outer one wins, and of equal
/// ones that of a rule in `redacting`.
pub(crate) fn replace(
    text: &Unescaped<'_>,
    mut found: Vec<Found>,
    redacting: RuleSet,
    mut write_mask: impl FnMut(&mut Vec<u8>, &Found),
) -> Vec<u8> {
    found.sort_by_key(|one| {
        (one.range.start, Reverse(one.range.end), !redacting.contains(one.rule), one.rule)
    });
    remove_overlaps(&mut found);
    if found.iter().any(|one| one.shape == Shape::Loose) && is_json(text.raw) {
        found = fit_to_json(text, found);
    }
    let mut out = Vec::with_capacity(text.raw.len() + found.len() * USUAL_MASK_BYTES);
    let mut copied = 0;
    for one in &found {
        let raw = text.raw_range(&one.range);
        let quote = match one.shape {
            Shape::Bare { quote: Some(at) } => &text.raw[text.raw_range(&(at..at + 1))],
            Shape::Bare { quote: None } => b"\"",
            Shape::Text | Shape::Loose => b"",
        };
        // Two values can share an escape, or a number that was replaced as a whole.
        if raw.end > copied {
            out.extend_from_slice(&text.raw[copied..raw.start.max(copied)]);
            out.extend_from_slice(quote);
            write_mask(&mut out, one);
            out.extend_from_slice(quote);
            copied = raw.end;
        }
    }
    out.extend_from_slice(&text.raw[copied..]);
    out
}

/// A value that reaches beyond the one before it keeps its remaining part.
fn remove_overlaps(found: &mut Vec<Found>) {
    let mut covered = 0;
    found.retain_mut(|one| {
        if one.range.end <= covered {
            return false;
        }
        if one.range.start < covered {
            one.range.start = covered;
            one.shape = Shape::Loose;
        }
        covered = one.range.end;
        true
    });
}

fn is_json(text: &[u8]) -> bool {
    matches!(text.trim_ascii_start().first(), Some(b'{' | b'['))
        && serde_json::from_slice::<IgnoredAny>(text).is_ok()
}

/// Splits loose values at the structure of the JSON. With `a":1` found in `{"a":12}`, the result is `{"…":"…"}`.
fn fit_to_json(text: &Unescaped<'_>, found: Vec<Found>) -> Vec<Found> {
    let mut fitted = Vec::with_capacity(found.len());
    let mut token = next_token(text, 0);
    for one in found {
        if one.shape != Shape::Loose {
            fitted.push(one);
            continue;
        }
        while let Some(Token { content, is_string }) = token.clone() {
            let common = content.start.max(one.range.start)..content.end.min(one.range.end);
            if !common.is_empty() && is_string {
                fitted.push(Found { range: common, rule: one.rule, shape: Shape::Text });
            } else if !common.is_empty() {
                fitted.push(Found {
                    range: content.clone(),
                    rule: one.rule,
                    shape: Shape::Bare { quote: None },
                });
            }
            if content.end > one.range.end {
                break;
            }
            token = next_token(text, content.end + usize::from(is_string));
        }
    }
    fitted
}

/// A string without its quotes, a number, or a word such as `true`.
#[derive(Clone)]
struct Token {
    content: Range<usize>,
    is_string: bool,
}

fn next_token(text: &Unescaped<'_>, from: usize) -> Option<Token> {
    let is_structure = |byte: u8| byte.is_ascii_whitespace() || b"{}[],:".contains(&byte);
    let start = text.run_end(from, is_structure);
    if *text.bytes.get(start)? != b'"' {
        return Some(Token {
            content: start..text.run_end(start, |byte| !is_structure(byte)),
            is_string: false,
        });
    }
    let mut quotes = memchr_iter(b'"', &text.bytes[start + 1..]).map(|offset| start + 1 + offset);
    let end = quotes.find(|at| text.depth(*at) == 0)?;
    Some(Token { content: start + 1..end, is_string: true })
}
