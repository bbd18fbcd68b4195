//! Finds functions and their lengths.

use proc_macro2::{Delimiter, Span, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Block, File, ImplItemFn, ItemFn, Signature, TraitItemFn};

use super::test_code::TestCode;
use super::tokens::{as_group, is_mark, is_word, visit_levels};

/// A function with a body. A nested function also counts towards the outer one.
pub(crate) struct Function {
    /// The line of its `fn`, starting from 1.
    pub(crate) line: usize,
    /// Number of lines from `fn` to the closing brace, both inclusive.
    pub(crate) lines: usize,
}

pub(super) fn find(file: &File, tests: &TestCode) -> Vec<Function> {
    let mut finder = Finder(Vec::new());
    finder.visit_file(file);
    finder.0.retain(|function| !tests.contains(function.line));
    finder.0
}

struct Finder(Vec<Function>);

impl Finder {
    fn add(&mut self, keyword: Span, body: Span) {
        let line = keyword.start().line;
        self.0.push(Function { line, lines: body.end().line - line + 1 });
    }

    fn add_parsed(&mut self, signature: &Signature, body: &Block) {
        self.add(signature.fn_token.span, body.brace_token.span.close());
    }

    fn search_macro(&mut self, level: &[TokenTree]) {
        for (at, keyword) in level.iter().enumerate() {
            let rest = &level[at + 1..];
            // In the type `fn(u8)`, a bracket follows instead of a name.
            if !is_word(keyword, "fn") || matches!(rest, [TokenTree::Group(_), ..]) {
                continue;
            }
            let mut item = rest.iter().take_while(|token| !is_mark(token, ';'));
            if let Some(body) = item.find_map(|token| as_group(token, Delimiter::Brace)) {
                self.add(keyword.span(), body.span());
            }
        }
    }
}

impl Visit<'_> for Finder {
    fn visit_item_fn(&mut self, function: &ItemFn) {
        self.add_parsed(&function.sig, &function.block);
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        self.add_parsed(&function.sig, &function.block);
        visit::visit_impl_item_fn(self, function);
    }

    fn visit_trait_item_fn(&mut self, function: &TraitItemFn) {
        if let Some(body) = &function.default {
            self.add_parsed(&function.sig, body);
        }
        visit::visit_trait_item_fn(self, function);
    }

    fn visit_token_stream(&mut self, tokens: &TokenStream) {
        visit_levels(tokens.clone(), &mut |level| self.search_macro(level));
    }
}

#[cfg(test)]
mod tests {
    use crate::syntax::outline_of;

    /// Each function as its line and its length.
    #[track_caller]
    fn check(source: &str, want: &[(usize, usize)]) {
        let functions = outline_of(source).functions;
        assert_eq!(Vec::from_iter(functions.iter().map(|one| (one.line, one.lines))), want, "{source}");
    }

    #[test]
    fn finds_functions_of_every_shape() {
        check("fn a() {}\n/// Doc.\npub(crate) const fn b()\n{\n}\n", &[(1, 1), (3, 3)]);
        check("trait T {\n fn a();\n fn b() {\n }\n}\nimpl A { fn c() {} }", &[(3, 2), (6, 1)]);
        check("fn a() {\n fn b() {\n }\n}", &[(1, 4), (2, 2)]);
        check("#[cfg(test)]\nmod tests {\n fn a() {}\n}\nfn b() {}", &[(5, 1)]);
    }

    #[test]
    fn finds_functions_in_macros() {
        check("macro_rules! m { ($n:ident) => { fn $n() {\n} } }", &[(1, 2)]);
        check("m! { fn a(); const B: fn(u8) = C {}; }", &[]);
    }
}
