//! Finds `let (a, b) = (x, y);` and `(a, b) = (x, y);`, whose readers must count to match names with values.
//!
//! A swap is allowed, because separate assignments would mean something else: `(a, b) = (b, a + b);`.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use quote::ToTokens;
use syn::ExprTuple;

use super::Violation;
use crate::syntax::tokens::{as_group, is_mark, is_word, visit_levels};

/// These words do not tell one variable from another.
const NOT_NAMES: [&str; 4] = ["_", "mut", "ref", "self"];

pub(super) fn check_tokens(path: &str, level: &[TokenTree], violations: &mut Vec<Violation>) {
    for statement in level.split(|token| is_mark(token, ';')) {
        if let [left @ .., equals, right] = statement
            && is_mark(equals, '=')
            && let Some(targets) = find_targets(left)
            && as_group(right, Delimiter::Parenthesis).is_some()
            && let Ok(values) = syn::parse2::<ExprTuple>(right.clone().into())
            && values.elems.len() > 1
            && !is_swap(targets, &values)
        {
            let message = "this assigns a tuple to a tuple: give each value its own line";
            violations.push(Violation::new(path, targets.span().start().line, message));
        }
    }
}

/// Returns the tuple in front of `=`. The tokens begin after the last semicolon, so blocks may come first.
fn find_targets(left: &[TokenTree]) -> Option<&Group> {
    let tuple = match left {
        [tuple] => tuple,
        [.., keyword, tuple] if is_word(keyword, "let") => tuple,
        [.., block, tuple] if as_group(block, Delimiter::Brace).is_some() => tuple,
        [.., keyword, tuple, colon, _] if is_word(keyword, "let") && is_mark(colon, ':') => tuple,
        _ => return None,
    };
    as_group(tuple, Delimiter::Parenthesis)
}

/// Whether a value uses the name of another target than its own.
fn is_swap(targets: &Group, values: &ExprTuple) -> bool {
    let targets = Vec::from_iter(targets.stream());
    for (place, target) in targets.split(|token| is_mark(token, ',')).enumerate() {
        let assigned = names(target.iter().cloned().collect());
        for (other, value) in values.elems.iter().enumerate() {
            if other != place && !assigned.is_disjoint(&names(value.to_token_stream())) {
                return true;
            }
        }
    }
    false
}

/// `a.b + f("{c}")` has the names `a`, `.b`, `f` and `c`.
fn names(tokens: TokenStream) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    visit_levels(tokens, &mut |level| {
        for (at, token) in level.iter().enumerate() {
            let dots = level[..at].iter().rev().take_while(|token| is_mark(token, '.')).count();
            let text = token.to_string();
            match token {
                TokenTree::Ident(_) | TokenTree::Literal(_) if dots == 1 => {
                    names.extend([format!(".{text}")])
                }
                TokenTree::Ident(_) if !NOT_NAMES.contains(&text.as_str()) => names.extend([text]),
                TokenTree::Literal(_) => {
                    let placeholders =
                        text.split('{').skip(1).filter_map(|rest| rest.split(['}', ':']).next());
                    names.extend(placeholders.map(str::to_owned));
                }
                _ => {}
            }
        }
    });
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(code: &str) -> usize {
        let mut violations = Vec::new();
        visit_levels(code.parse().unwrap(), &mut |level| check_tokens("a.rs", level, &mut violations));
        violations.len()
    }

    #[test]
    fn finds_assignments_of_tuples() {
        for code in [
            "let (a, mut b) = (1, f::<A, B>(|c, d| 2));",
            "let (a, b): (u8, u8) = (1, 2);",
            "(a, b) = (x, y);",
            "if c {} (self.a, self.b) = (self.c, other.b);",
            "let (start, end) = (range.end, range.start);",
            "let (a, b) = (a.clone(), b.clone());",
            "proptest! { fn f(x in 0..9) { g(); let (a, b) = (x, y); } }",
        ] {
            assert_eq!(count(code), 1, "{code}");
        }
    }

    #[test]
    fn accepts_swaps_and_other_patterns() {
        for code in [
            "(a, b) = (b, a + b);",
            "(self.a, self.b) = (0, self.a);",
            "let (a, b) = (1, 0..a);",
            "let (a, b) = (1, format!(\"{a:?}\"));",
            "let (a, b) = f(x, y);",
            "let (a, b) = (x, y).into();",
            "let (a, b) = (pair);",
            "*f(a, b) = (x, y);",
            "let pair: (u8, u8) = (x, y);",
            "let (Some(a), Some(b)) = (x, y) else { return };",
            "if let (Some(a), 1) = (x, y) {}",
            "// let (a, b) = (x, y);",
        ] {
            assert_eq!(count(code), 0, "{code}");
        }
    }
}
