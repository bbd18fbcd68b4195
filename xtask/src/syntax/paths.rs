//! Finds the paths in a source that refer to modules: `crate::a::B`, `super::c`, `use d::E`.

use proc_macro2::{Ident, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{File, ItemMod, ItemUse, Path, UseTree};

use super::test_code::TestCode;
use super::tokens::{is_mark, is_word, visit_levels};

/// `use crate::a::{B, c::D as E}` contains two paths.
pub(crate) struct CodePath {
    /// The inline modules that contain it, outermost first.
    pub(crate) inside: Vec<String>,
    /// For example `["crate", "a", "B"]`, also for `$crate::a::B`. A glob import ends with `*`.
    pub(crate) segments: Vec<String>,
    /// The imported name, if it is in a `use` declaration.
    pub(crate) name: Option<String>,
    /// Starts from 1.
    pub(crate) line: usize,
}

/// Finds all paths in `use` declarations, and all other paths that begin with `crate`, `self` or `super`.
pub(super) fn find(file: &File, tests: &TestCode) -> Vec<CodePath> {
    let mut finder = Finder { inside: Vec::new(), paths: Vec::new() };
    finder.visit_file(file);
    finder.paths.retain(|path| !tests.contains(path.line));
    finder.paths
}

struct Finder {
    inside: Vec<String>,
    paths: Vec<CodePath>,
}

impl Finder {
    fn add(&mut self, segments: Vec<String>, name: Option<String>, line: usize) {
        self.paths.push(CodePath { inside: self.inside.clone(), segments, name, line });
    }

    fn add_if_own(&mut self, words: &[&Ident]) {
        if let [first, _, ..] = words
            && ["crate", "self", "super"].iter().any(|root| *first == root)
        {
            self.add(words.iter().map(ToString::to_string).collect(), None, first.span().start().line);
        }
    }

    fn add_imports(&mut self, tree: &UseTree, mut segments: Vec<String>) {
        let mut alias = None;
        let last = match tree {
            UseTree::Path(path) => {
                segments.push(path.ident.to_string());
                return self.add_imports(&path.tree, segments);
            }
            UseTree::Group(group) => {
                for branch in &group.items {
                    self.add_imports(branch, segments.clone());
                }
                return;
            }
            UseTree::Glob(glob) => {
                segments.push("*".to_owned());
                return self.add(segments, None, glob.star_token.span.start().line);
            }
            UseTree::Name(name) => &name.ident,
            UseTree::Rename(rename) => {
                alias = Some(rename.rename.to_string());
                &rename.ident
            }
        };
        // `use a::{self}` is `use a`.
        if last != "self" {
            segments.push(last.to_string());
        }
        let name = alias.or_else(|| segments.last().cloned());
        self.add(segments, name, last.span().start().line);
    }

    fn search_macro(&mut self, mut rest: &[TokenTree]) {
        while let [first, others @ ..] = rest {
            rest = others;
            if is_word(first, "use")
                && let Some(end) = rest.iter().position(|token| is_mark(token, ';'))
                && let Ok(tree) = parse_import(&rest[..end])
            {
                self.add_imports(&tree, Vec::new());
                rest = &rest[end..];
            } else if let TokenTree::Ident(first) = first {
                let mut words = vec![first];
                while let [one, two, TokenTree::Ident(word), others @ ..] = rest
                    && is_mark(one, ':')
                    && is_mark(two, ':')
                {
                    words.push(word);
                    rest = others;
                }
                self.add_if_own(&words);
            }
        }
    }
}

/// Reads `$crate` as `crate`.
fn parse_import(tokens: &[TokenTree]) -> syn::Result<UseTree> {
    syn::parse2(tokens.iter().filter(|token| !is_mark(token, '$')).cloned().collect())
}

impl Visit<'_> for Finder {
    fn visit_item_mod(&mut self, module: &ItemMod) {
        self.inside.push(module.ident.to_string());
        visit::visit_item_mod(self, module);
        self.inside.pop();
    }

    fn visit_item_use(&mut self, import: &ItemUse) {
        self.add_imports(&import.tree, Vec::new());
    }

    fn visit_path(&mut self, path: &Path) {
        if path.segments.len() > 1 {
            self.add_if_own(&Vec::from_iter(path.segments.iter().map(|segment| &segment.ident)));
        }
        visit::visit_path(self, path);
    }

    fn visit_token_stream(&mut self, tokens: &TokenStream) {
        visit_levels(tokens.clone(), &mut |level| self.search_macro(level));
    }
}

#[cfg(test)]
mod tests {
    use crate::syntax::outline_of;

    /// Each path as `inside/segments=name@line`.
    #[track_caller]
    fn check(source: &str, want: &[&str]) {
        let mut got = Vec::new();
        for path in outline_of(source).paths {
            let inside: String = path.inside.iter().map(|module| format!("{module}/")).collect();
            let name = path.name.map(|name| format!("={name}")).unwrap_or_default();
            got.push(format!("{inside}{}{name}@{}", path.segments.join("::"), path.line));
        }
        assert_eq!(got, want, "{source}");
    }

    #[test]
    fn finds_imports() {
        check("use crate::a::B;\npub(crate) use super::c;", &["crate::a::B=B@1", "super::c=c@2"]);
        check(
            "use crate::{a::{self, B as C},\n d::*, e};\nfn f() {}",
            &["crate::a=a@1", "crate::a::B=C@1", "crate::d::*@2", "crate::e=e@2"],
        );
        check("use std::io::{self, Read,};", &["std::io=io@1", "std::io::Read=Read@1"]);
    }

    #[test]
    fn finds_paths_in_code() {
        check("fn a() { crate::b::c(super::D::E) }", &["crate::b::c@1", "super::D::E@1"]);
        check("pub(crate) fn a(&self) { self.b() }", &[]);
        check("// crate::a::b\nconst A: &str = \"crate::a\";", &[]);
    }

    #[test]
    fn finds_paths_in_macros_and_attributes() {
        check("macro_rules! m { () => { $crate::a::b() } }", &["crate::a::b@1"]);
        check("macro_rules! m { () => { use $crate::{a, b}; } }", &["crate::a=a@1", "crate::b=b@1"]);
        check("fn a() { crate::m!(self.b, [super::super::C]) }", &["crate::m@1", "super::super::C@1"]);
        check("#[arg(value_parser = crate::a::b)]\nstruct A;", &["crate::a::b@1"]);
    }

    #[test]
    fn handles_inline_modules_and_tests() {
        check(
            "mod a {\n mod b { use super::c; }\n use super::d; }\nuse e::F;",
            &["a/b/super::c=c@2", "a/super::d=d@3", "e::F=F@4"],
        );
        check("#[cfg(test)]\nmod tests { use super::a; }\n#[cfg(test)] use crate::b;\nuse c;", &["c=c@4"]);
    }
}
