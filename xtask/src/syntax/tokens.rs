//! Searches in tokens, which also reach into macros. Comments are no tokens, and a string is a single one.

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};

/// Calls `visit` with the tokens of the stream, and with those inside each pair of brackets.
/// For `a(b, c)`, these are `a`, `(b, c)` and then `b`, `,`, `c`.
pub(crate) fn visit_levels(stream: TokenStream, visit: &mut dyn FnMut(&[TokenTree])) {
    let level = Vec::from_iter(stream);
    visit(&level);
    for token in level {
        if let TokenTree::Group(group) = token {
            visit_levels(group.stream(), visit);
        }
    }
}

pub(crate) fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(ident) if ident == word)
}

pub(crate) fn is_mark(token: &TokenTree, mark: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == mark)
}

pub(crate) fn as_group(token: &TokenTree, delimiter: Delimiter) -> Option<&Group> {
    match token {
        TokenTree::Group(group) if group.delimiter() == delimiter => Some(group),
        _ => None,
    }
}
