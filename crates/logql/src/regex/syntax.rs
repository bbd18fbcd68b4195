//! Properties of a regex that need no compilation. A query may have thousands of regexes, and planning it needs
//! only these.

use crate::regex::RegexError;
use crate::regex::ast::{Assertion, Ast};
use crate::regex::emit::emit;
use crate::regex::parse::parse;
use crate::regex::required::{AnyOf, Needle, RequiredNeedles, needle};
use crate::regex::shape::Shape;
use crate::regex::size::RegexSize;

type GroupNames = Vec<Option<Box<str>>>;

/// Checks that the regex is valid.
pub(crate) fn check(pattern: &str) -> Result<(), RegexError> {
    parse(pattern, false).map(|_| ())
}

/// The regex in the dialect of the `regex` crate, and the names of its groups. It is for callers that trust the regex and
/// need its groups fast.
pub fn translate_regex(pattern: &str) -> Result<(String, GroupNames), RegexError> {
    let parsed = parse(pattern, false)?;
    let mut text = String::new();
    emit(&mut text, &parsed.ast);
    Ok((text, parsed.names))
}

/// The names of the groups. Group 0 is the whole match and has none.
pub(crate) fn group_names(pattern: &str) -> Result<Vec<Option<Box<str>>>, RegexError> {
    Ok(parse(pattern, false)?.names)
}

/// Literals that are in every text in which the regex matches.
pub fn required(pattern: &str) -> Result<RequiredNeedles, RegexError> {
    Ok(RequiredNeedles::of(&parse(pattern, false)?.ast))
}

/// As `required`, and whether every text that contains the literals also matches.
pub(crate) fn required_whole(pattern: &str) -> Result<(RequiredNeedles, bool), RegexError> {
    let ast = parse(pattern, false)?.ast;
    let required = RequiredNeedles::of(&ast);
    let is_whole = match searched(&ast) {
        Ast::Alternate(branches) => branches.iter().all(is_one_needle) && !required.0.is_empty(),
        ast => is_one_needle(ast),
    };
    Ok((required, is_whole))
}

/// The alternatives of a regex that consists of ASCII literals: `disk` and `ok` for `(?i)Disk|OK`. Searching for them is
/// exact in a text without the [`FOLD_VARIANTS`](crate::FOLD_VARIANTS).
pub(crate) fn ascii_alternatives(pattern: &str) -> Option<Vec<Needle>> {
    let ast = parse(pattern, false).ok()?.ast;
    let needle_of = |ast: &Ast| match ast.bare() {
        Ast::Literal(literal) if literal.text.is_ascii() && !literal.text.is_empty() => {
            Some(needle(&literal.text, literal.fold))
        }
        _ => None,
    };
    match searched(&ast) {
        Ast::Alternate(branches) => branches.iter().map(needle_of).collect(),
        ast => needle_of(ast).map(|needle| vec![needle]),
    }
}

/// All texts that the regex matches as a whole, if they are few: `GET` and `POST` for `GET|POST`.
pub(crate) fn literals(pattern: &str) -> Option<Vec<String>> {
    let shape = Shape::of(&parse(pattern, false).ok()?.ast)?;
    if shape.open_start || shape.open_end {
        return None;
    }
    shape.literals.into_iter().map(|literal| String::from_utf8(literal).ok()).collect()
}

/// Removes `.*` from both ends. That changes nothing for a search.
fn searched(ast: &Ast) -> &Ast {
    let Ast::Concat(parts) = ast.bare() else { return ast.bare() };
    let mut others = parts.iter().filter(|part| part.dot_star().is_none());
    match (others.next(), others.next()) {
        (Some(only), None) => only.bare(),
        _ => ast.bare(),
    }
}

/// Whether the regex is a literal that can be searched for as a whole.
fn is_one_needle(ast: &Ast) -> bool {
    let Ast::Literal(literal) = ast.bare() else { return false };
    match RequiredNeedles::of(ast).0.as_slice() {
        [AnyOf(any)] => any.iter().map(|needle| needle.bytes.len()).sum::<usize>() == literal.text.len(),
        _ => false,
    }
}

/// Whether the regex matches the empty text.
pub(crate) fn matches_empty(pattern: &str) -> Result<bool, RegexError> {
    Ok(takes_empty(&parse(pattern, false)?.ast))
}

/// Whether a search finds the regex in every text. Planning asks this often, so long regexes are not examined.
pub(crate) fn is_always_found(pattern: &str) -> bool {
    const MAX_BYTES: usize = 64;
    let is_found = |ast: &Ast| takes_empty(ast) && !ast.any(|node| matches!(node, Ast::Assertion(_)));
    pattern.len() <= MAX_BYTES && parse(pattern, false).is_ok_and(|parsed| is_found(&parsed.ast))
}

/// The size of a regex, or `None` if it is invalid. `has_groups` says whether the groups are needed.
pub(crate) fn size(pattern: &str, has_groups: bool) -> Option<RegexSize> {
    Some(RegexSize::of(&parse(pattern, false).ok()?, has_groups))
}

fn takes_empty(ast: &Ast) -> bool {
    match ast {
        Ast::Empty => true,
        Ast::Literal(literal) => literal.text.is_empty(),
        Ast::Dot { .. } | Ast::Class(_) => false,
        Ast::Assertion(assertion) => !matches!(assertion, Assertion::WordBoundary),
        Ast::Capture(body) => takes_empty(body),
        Ast::Concat(parts) => parts.iter().all(takes_empty),
        Ast::Alternate(branches) => branches.iter().any(takes_empty),
        Ast::Repeat(repeat) => repeat.min == 0 || takes_empty(&repeat.body),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_matches_nothing() {
        for (pattern, empty) in [
            ("", true),
            (".*", true),
            (".+", false),
            ("x|", true),
            ("x|y", false),
            ("(?i)x", false),
            ("^$", true),
            (r"\b", false),
            (r"\B", true),
            ("a{0,3}", true),
            ("a{1,3}", false),
            ("(a*)(b?)", true),
            ("[a-z]", false),
        ] {
            assert_eq!(matches_empty(pattern), Ok(empty), "{pattern}");
        }
    }
}
