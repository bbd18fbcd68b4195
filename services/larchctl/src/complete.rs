//! Completes label names and values in a shell, from the server.

use std::ffi::OsStr;
use std::time::Duration;

use clap_complete::{ArgValueCompleter, CompletionCandidate};
use larch_client::{BlockingClient, ClientOptions, Retries, TimeRange};
use larch_types::quoted;

use crate::connect::ConnectArgs;

/// The shell hangs so long if the server does.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Nobody reads more.
const MAX_CANDIDATES: usize = 200;

/// Asks for the values of a label, or else for all names, in the streams of a selector.
type Lister<'a> = &'a dyn Fn(Option<&str>, Option<&str>) -> Vec<String>;

pub(crate) fn selectors() -> ArgValueCompleter {
    ArgValueCompleter::new(|typed: &OsStr| candidates(complete_selector(&typed.to_string_lossy(), &list)))
}

pub(crate) fn label_names() -> ArgValueCompleter {
    ArgValueCompleter::new(|typed: &OsStr| {
        candidates(
            list(None, None).into_iter().filter(|name| name.starts_with(&*typed.to_string_lossy())).collect(),
        )
    })
}

/// The shell puts a candidate between the user's single quotes, which a value must not end.
fn candidates(texts: Vec<String>) -> Vec<CompletionCandidate> {
    let is_harmless =
        |text: &String| !text.contains(|character: char| character.is_control() || "'`$".contains(character));
    texts.into_iter().filter(is_harmless).take(MAX_CANDIDATES).map(CompletionCandidate::new).collect()
}

/// `{env="prod", ap` becomes `{env="prod", app="`, and that becomes `{env="prod", app="shop"}`.
fn complete_selector(typed: &str, list: Lister<'_>) -> Vec<String> {
    let typed = match typed.trim_start_matches('\'') {
        "" => "{",
        typed => typed,
    };
    let Some(Place { open, matcher, quote }) = find_place(typed) else { return Vec::new() };
    let earlier = typed[open..matcher].trim_end_matches([',', ' ']);
    let selector = (earlier != "{").then(|| format!("{earlier}}}"));
    let last = typed[matcher..].trim_start();
    let Some((name, _)) = last.split_once(['=', '!']) else {
        let before = &typed[..typed.len() - last.len()];
        let names = list(None, selector.as_deref()).into_iter().filter(|name| name.starts_with(last));
        return names.map(|name| format!("{before}{name}=\"")).collect();
    };
    let (before, begun) = typed.split_at(quote.unwrap_or(typed.len()));
    if !before.trim_end().ends_with(['=', '~']) {
        return Vec::new();
    }
    let values = list(Some(name.trim()), selector.as_deref()).into_iter().map(|value| quoted(&value));
    values.filter(|value| value.starts_with(begun)).map(|value| format!("{before}{value}}}")).collect()
}

/// Byte offsets in a text that ends inside a selector.
struct Place {
    open: usize,
    /// Start of the last matcher.
    matcher: usize,
    /// The quote that opens its unfinished value.
    quote: Option<usize>,
}

fn find_place(typed: &str) -> Option<Place> {
    let mut selector = None;
    let mut quote = None;
    let mut is_escaped = false;
    for (index, character) in typed.char_indices() {
        match (character, quote) {
            _ if std::mem::take(&mut is_escaped) => {}
            ('\\', Some(_)) => is_escaped = true,
            ('"', Some(_)) => quote = None,
            ('"', None) => quote = Some(index),
            ('{', None) => selector = Some((index, index + 1)),
            (',', None) => selector = selector.map(|(open, _)| (open, index + 1)),
            ('}', None) => selector = None,
            _ => {}
        }
    }
    selector.map(|(open, matcher)| Place { open, matcher, quote })
}

/// A failure completes nothing, because a message would garble the prompt.
fn list(name: Option<&str>, selector: Option<&str>) -> Vec<String> {
    let ask = || {
        let server = ConnectArgs::find_in(std::env::args_os())?.resolve(0).ok()?;
        let options = ClientOptions { timeout: TIMEOUT, retries: Retries::NONE, ..server.options };
        let client = BlockingClient::new(server.endpoint, &options).ok()?;
        client.wait(client.list_labels(name, selector, &TimeRange::default())).ok()?.decode().ok()
    };
    ask().map(|list| list.items).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completes_names_and_then_values() {
        let list = |name: Option<&str>, selector: Option<&str>| {
            let items: &[&str] = match (name, selector) {
                (None, None) => &["app", "env"],
                (None, Some(r#"{env="a,}"}"#)) => &["pod"],
                (Some("app"), None) => &["cart", "sh\"op"],
                _ => &[],
            };
            items.iter().map(|item| (*item).to_owned()).collect()
        };
        for (typed, want) in [
            ("", r#"{app=" {env=""#),
            ("'{a", r#"{app=""#),
            ("{app=", r#"{app="cart"} {app="sh\"op"}"#),
            (r#"rate({app!~"s"#, r#"rate({app!~"sh\"op"}"#),
            (r#"{env="a,}", p"#, r#"{env="a,}", pod=""#),
            (r#"{app="cart""#, ""),
            (r#"{app="cart"} |= "{"#, ""),
        ] {
            assert_eq!(complete_selector(typed, &list).join(" "), want, "{typed}");
        }
    }
}
