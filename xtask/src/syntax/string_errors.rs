//! Finds `String` and `&str` as error types that other crates can see.

use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{
    File, GenericArgument, ImplItemFn, ImplItemType, ItemFn, ItemTrait, ItemType, PathArguments, PathSegment,
    Signature, TraitItem, Type, Visibility,
};

use super::test_code::TestCode;

/// Returns the lines of such types in `pub` functions, traits and aliases, and in `type Err` and `type Error`.
pub(super) fn find(file: &File, tests: &TestCode) -> Vec<usize> {
    let mut items = PublicItems(Results(Vec::new()));
    items.visit_file(file);
    let PublicItems(Results(mut lines)) = items;
    lines.retain(|line| !tests.contains(*line));
    lines.dedup();
    lines
}

/// Chooses the places to search.
struct PublicItems(Results);

impl PublicItems {
    fn search_signature(&mut self, visibility: &Visibility, signature: &Signature) {
        if matches!(visibility, Visibility::Public(_)) {
            self.0.visit_signature(signature);
        }
    }
}

impl Visit<'_> for PublicItems {
    fn visit_item_fn(&mut self, function: &ItemFn) {
        self.search_signature(&function.vis, &function.sig);
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        self.search_signature(&function.vis, &function.sig);
    }

    fn visit_item_trait(&mut self, definition: &ItemTrait) {
        for item in &definition.items {
            if let TraitItem::Fn(method) = item {
                self.search_signature(&definition.vis, &method.sig);
            }
        }
    }

    fn visit_item_type(&mut self, alias: &ItemType) {
        if matches!(alias.vis, Visibility::Public(_)) {
            self.0.visit_type(&alias.ty);
        }
    }

    fn visit_impl_item_type(&mut self, associated: &ImplItemType) {
        if associated.ident == "Err" || associated.ident == "Error" {
            self.0.add_if_string(&associated.ty);
        }
    }
}

/// Finds `Result<_, String>` at any depth of a type.
struct Results(Vec<usize>);

impl Results {
    fn add_if_string(&mut self, error: &Type) {
        if is_string(error) {
            self.0.push(error.span().start().line);
        }
    }
}

impl Visit<'_> for Results {
    fn visit_path_segment(&mut self, segment: &PathSegment) {
        if segment.ident == "Result"
            && let PathArguments::AngleBracketed(generics) = &segment.arguments
            && let Some(GenericArgument::Type(error)) = generics.args.iter().nth(1)
        {
            self.add_if_string(error);
        }
        visit::visit_path_segment(self, segment);
    }
}

fn is_string(error: &Type) -> bool {
    match error {
        Type::Reference(reference) => is_string(&reference.elem),
        Type::Path(name) => {
            name.path.segments.last().is_some_and(|last| last.ident == "String" || last.ident == "str")
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use crate::syntax::outline_of;

    #[test]
    fn finds_public_string_errors() {
        for source in [
            "pub fn a() -> Result<u8, String> {}",
            "impl A { pub async fn a(&self) -> Option<std::result::Result<(), &'static str>> {} }",
            "pub fn a(check: impl Fn() -> Result<(), String>) {}",
            "mod a { pub trait T { fn a() -> impl Future<Output = Result<(), String>>; } }",
            "impl FromStr for A { type Err = String; }",
            "impl TryFrom<u8> for A { type Error = &'static str; }",
            "pub type Answer = Result<u8, String>;",
        ] {
            assert_eq!(outline_of(source).string_errors, [1], "{source}");
        }
    }

    #[test]
    fn accepts_private_and_typed_errors() {
        for source in [
            "pub(crate) fn a() -> Result<u8, String> {}",
            "trait T { fn a() -> Result<u8, String>; }",
            "pub fn a() -> Result<String, Error> { let b: Result<u8, String> = c(); }",
            "pub fn a() -> io::Result<BTreeMap<u8, String>> {}",
            "impl Iterator for A { type Item = String; }",
            "#[cfg(test)] pub fn a() -> Result<u8, String> {}",
        ] {
            assert!(outline_of(source).string_errors.is_empty(), "{source}");
        }
    }
}
