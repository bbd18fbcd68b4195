//! Finds the code that is only compiled for tests.

use std::ops::RangeInclusive;

use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Arm, Attribute, Expr, Field, FieldValue, File, FnArg, ImplItem, Item, Stmt, TraitItem, Variant};

/// Everything under `#[cfg(test)]`, with its attributes.
#[derive(Default)]
pub(super) struct TestCode {
    lines: Vec<RangeInclusive<usize>>,
    /// Modules in separate files.
    pub(super) modules: Vec<String>,
}

impl TestCode {
    pub(super) fn find(file: &File) -> Self {
        let mut finder = Finder { owner: file, found: Self::default() };
        finder.visit_file(file);
        finder.found
    }

    pub(super) fn contains(&self, line: usize) -> bool {
        self.lines.iter().any(|lines| lines.contains(&line))
    }
}

struct Finder<'a> {
    /// The innermost node that can have attributes.
    owner: &'a dyn Spanned,
    found: TestCode,
}

impl<'a> Finder<'a> {
    fn enter<T: Spanned>(&mut self, node: &'a T, visit: fn(&mut Self, &'a T)) {
        let outer = std::mem::replace(&mut self.owner, node);
        visit(self, node);
        self.owner = outer;
    }
}

impl<'a> Visit<'a> for Finder<'a> {
    fn visit_attribute(&mut self, attribute: &'a Attribute) {
        if needs_test(attribute) {
            let span = self.owner.span();
            self.found.lines.push(span.start().line..=span.end().line);
        }
    }

    fn visit_item(&mut self, item: &'a Item) {
        if let Item::Mod(module) = item
            && module.content.is_none()
            && module.attrs.iter().any(needs_test)
        {
            self.found.modules.push(module.ident.to_string());
        }
        self.enter(item, visit::visit_item);
    }

    fn visit_impl_item(&mut self, item: &'a ImplItem) {
        self.enter(item, visit::visit_impl_item);
    }

    fn visit_trait_item(&mut self, item: &'a TraitItem) {
        self.enter(item, visit::visit_trait_item);
    }

    fn visit_field(&mut self, field: &'a Field) {
        self.enter(field, visit::visit_field);
    }

    fn visit_variant(&mut self, variant: &'a Variant) {
        self.enter(variant, visit::visit_variant);
    }

    fn visit_fn_arg(&mut self, argument: &'a FnArg) {
        self.enter(argument, visit::visit_fn_arg);
    }

    fn visit_stmt(&mut self, statement: &'a Stmt) {
        self.enter(statement, visit::visit_stmt);
    }

    fn visit_expr(&mut self, expression: &'a Expr) {
        self.enter(expression, visit::visit_expr);
    }

    fn visit_field_value(&mut self, value: &'a FieldValue) {
        self.enter(value, visit::visit_field_value);
    }

    fn visit_arm(&mut self, arm: &'a Arm) {
        self.enter(arm, visit::visit_arm);
    }
}

/// Recognizes `cfg(test)` and `cfg(all(test, ...))`.
fn needs_test(attribute: &Attribute) -> bool {
    let syn::Meta::List(list) = &attribute.meta else { return false };
    if !list.path.is_ident("cfg") {
        return false;
    }
    let condition = list.tokens.to_string().replace(' ', "");
    condition == "test" || condition.starts_with("all(test,")
}

#[cfg(test)]
mod tests {
    use crate::syntax::outline_of;

    #[track_caller]
    fn check(source: &str, test_lines: usize, modules: &[&str]) {
        let outline = outline_of(source);
        assert_eq!(source.lines().count() - outline.lines, test_lines, "{source}");
        assert_eq!(outline.test_modules, modules, "{source}");
    }

    #[test]
    fn finds_items() {
        check("fn a() {}\n#[cfg(test)]\nmod tests {\n}\n", 3, &[]);
        check("#[cfg(test)]\n#[path = \"x.rs\"]\npub(crate) mod x;\nmod y;", 3, &["x"]);
        check("#[cfg(all(test, unix))] use a::{b, c};\nfn d() {}", 1, &[]);
        check("impl A {\n /// Doc.\n #[cfg(test)]\n fn a() {}\n fn b() {}\n}", 3, &[]);
        check("#![allow(x)]\n#![cfg(test)]\nfn a() {\n}\n", 4, &[]);
        check("#[cfg(test)] mod a; #[cfg(test)] mod b;\n", 1, &["a", "b"]);
    }

    #[test]
    fn finds_parts_of_items() {
        check("struct A {\n #[cfg(test)]\n a: B<C>,\n d: u8,\n #[cfg(test)]\n e: u8\n}", 4, &[]);
        check("fn a() { match a {\n #[cfg(test)]\n A { b } => {\n f();\n }\n B => 1,\n} }", 4, &[]);
        check("fn a() {\n #[cfg(test)]\n if b { c() } else { d() }\n e();\n}", 2, &[]);
        check("const A: B = B {\n #[cfg(test)]\n a: 1,\n b: 2,\n};", 2, &[]);
    }

    #[test]
    fn other_conditions_are_not_tests() {
        check("#[cfg(any(test, unix))]\nfn a() {}", 0, &[]);
        check("#[cfg(all(testing, not(test)))]\nfn a() {}", 0, &[]);
    }
}
