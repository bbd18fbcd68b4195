//! Reads Rust sources with `syn`, for the checks of `tidy`.
//!
//! `syn` leaves the arguments and bodies of macros as tokens, so each search also looks at those.

mod functions;
mod paths;
mod string_errors;
mod test_code;
pub(crate) mod tokens;

use proc_macro2::TokenStream;

pub(crate) use functions::Function;
pub(crate) use paths::CodePath;
use test_code::TestCode;

/// The facts about a source file, without the code under `#[cfg(test)]`. Unlike the syntax tree, it is small and can
/// leave its thread.
pub(crate) struct Outline {
    pub(crate) lines: usize,
    pub(crate) functions: Vec<Function>,
    pub(crate) paths: Vec<CodePath>,
    /// The lines where a public item has `String` or `&str` as its error type.
    pub(crate) string_errors: Vec<usize>,
    /// Test modules in separate files: `#[cfg(test)] mod name;`.
    pub(crate) test_modules: Vec<String>,
}

/// `tokens` are those of `text`.
pub(crate) fn outline(text: &str, tokens: TokenStream) -> syn::Result<Outline> {
    let file: syn::File = syn::parse2(tokens)?;
    let tests = TestCode::find(&file);
    Ok(Outline {
        lines: (1..=text.lines().count()).filter(|line| !tests.contains(*line)).count(),
        functions: functions::find(&file, &tests),
        paths: paths::find(&file, &tests),
        string_errors: string_errors::find(&file, &tests),
        test_modules: tests.modules,
    })
}

#[cfg(test)]
#[track_caller]
fn outline_of(text: &str) -> Outline {
    outline(text, text.parse().unwrap()).unwrap()
}
