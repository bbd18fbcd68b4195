//! Finds banned texts: unfinished work, tests skipped without a reason, code that behaves differently in tests, retired words, vague
//! names of types, and paths of a developer's machine.

use std::path::Path;

use proc_macro2::{Delimiter, TokenTree};

use super::Violation;
use crate::failure::Failure;
use crate::syntax::tokens::{as_group, is_mark};
use crate::tree::files;

/// Banned in comments too. They are split so that this file does not contain them.
const WORDS: [[&str; 2]; 2] = [["TO", "DO"], ["FIX", "ME"]];

/// Former names, split for the same reason, and the words of the glossary that replace them.
const RETIRED_WORDS: [([&str; 2], &str); 3] = [
    (["Tomb", "stone"], "delete request"),
    (["Re", "copy"], "copy forward"),
    (["Re", "copie"], "copy forward"),
];

/// Tells users the former names of what was renamed.
const CHANGELOG: &str = "CHANGELOG.md";

/// These names do not say what a type holds.
const VAGUE_TYPES: [&str; 2] = ["State", "Inner"];

/// Top-level folders that differ between machines: home folders, and working folders of CI runners and
/// containers.
const MACHINE_FOLDERS: [&str; 6] = ["home", "root", "Users", "work", "workspace", "workspaces"];

/// Extensions of source files. Scripts and Dockerfiles have none.
const SOURCES: [&str; 13] =
    ["rs", "ts", "tsx", "css", "toml", "proto", "sh", "yaml", "yml", "tpl", "tf", "py", ""];

pub(super) fn check(root: &Path) -> Result<Vec<Violation>, Failure> {
    let mut violations = Vec::new();
    for file in files(root)? {
        let is_source = SOURCES.contains(&file.extension());
        let is_prose = file.extension() == "md";
        if file.is_data() || !(is_source || is_prose) {
            continue;
        }
        let Some(text) = file.text()? else { continue };
        for (index, line) in text.lines().enumerate() {
            if is_source && let Some(word) = find_word(line) {
                let message = format!("`{word}`: finish it, or write it down elsewhere");
                violations.push(Violation::new(&file.path, index + 1, message));
            }
            if file.path != CHANGELOG
                && let Some((word, replacement)) = find_retired_word(line)
            {
                let message = format!("`{word}`: say `{replacement}`, as docs/glossary.md does");
                violations.push(Violation::new(&file.path, index + 1, message));
            }
            if let Some(path) = find_machine_path(line) {
                let message = format!("`{path}` exists only on some machines: use a relative path");
                violations.push(Violation::new(&file.path, index + 1, message));
            }
        }
    }
    Ok(violations)
}

/// Finds what is banned in code, but allowed in strings and comments.
pub(super) fn check_tokens(path: &str, level: &[TokenTree], violations: &mut Vec<Violation>) {
    for (at, token) in level.iter().enumerate() {
        let rest = &level[at + 1..];
        let message = match token {
            TokenTree::Ident(word) => find_banned_code(&word.to_string(), rest),
            _ if is_mark(token, '#') && starts_with_group(rest, Delimiter::Bracket, "ignore") => {
                Some("`#[ignore]`: say why, and what runs this test: `#[ignore = \"...\"]`".to_owned())
            }
            _ => None,
        };
        violations.extend(message.map(|message| Violation::new(path, token.span().start().line, message)));
    }
}

/// Returns the message for a word and the tokens after it.
fn find_banned_code(word: &str, rest: &[TokenTree]) -> Option<String> {
    let is_macro = matches!(rest, [bang, TokenTree::Group(_), ..] if is_mark(bang, '!'));
    let arguments = if is_macro { &rest[1..] } else { rest };
    match word {
        "todo" | "unimplemented" if is_macro => Some(format!("`{word}!`: finish it")),
        "dbg" if is_macro => Some("`dbg!`: remove it, or log through larch-telemetry".to_owned()),
        "cfg" if starts_with_group(arguments, Delimiter::Parenthesis, "not(test)") => {
            Some("`not(test)`: tests must run the shipped code: use a setting for the difference".to_owned())
        }
        "struct" | "enum" | "trait" | "type" => match rest {
            [TokenTree::Ident(name), ..] if VAGUE_TYPES.iter().any(|vague| name == vague) => {
                Some(format!("`{name}`: name the type for what it holds"))
            }
            _ => None,
        },
        _ => None,
    }
}

/// Whether the first token is a pair of brackets around exactly this text.
fn starts_with_group(tokens: &[TokenTree], delimiter: Delimiter, text: &str) -> bool {
    let group = tokens.first().and_then(|token| as_group(token, delimiter));
    group.is_some_and(|group| group.stream().to_string().replace(' ', "") == text)
}

/// Finds a retired word and its replacement, also inside an identifier. A line that names Loki may quote its keys,
/// metrics and texts.
fn find_retired_word(line: &str) -> Option<(String, &'static str)> {
    for (pieces, replacement) in RETIRED_WORDS {
        let word = pieces.concat();
        // Mixed case would also match across two words, as in `StoreCopy`.
        let spellings = [word.to_lowercase(), word.to_uppercase(), word];
        if let Some(found) = spellings.into_iter().find(|spelling| line.contains(spelling)) {
            return (!line.to_lowercase().contains("loki")).then_some((found, replacement));
        }
    }
    None
}

/// Finds a banned word that is not part of a longer word.
fn find_word(line: &str) -> Option<String> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    for word in WORDS.map(|pieces| pieces.concat()) {
        for (at, _) in line.match_indices(&word) {
            if !line[..at].ends_with(is_word) && !line[at + word.len()..].starts_with(is_word) {
                return Some(word);
            }
        }
    }
    None
}

/// Finds an absolute path in one of the machine's folders.
fn find_machine_path(line: &str) -> Option<String> {
    // After these characters, the slash belongs to a longer path or URL.
    let continues =
        |c: char| c.is_alphanumeric() || matches!(c, '/' | '.' | '_' | '-' | '}' | ')' | '*' | '>');
    for (at, _) in line.match_indices('/') {
        if line[..at].ends_with(continues) {
            continue;
        }
        let path = &line[at..];
        let first = path[1..].split_once('/').map(|(first, _)| first);
        if first.is_some_and(|first| MACHINE_FOLDERS.contains(&first)) {
            let end = path.find(|c: char| c.is_whitespace() || "\"'`<>)],;".contains(c));
            return Some(path[..end.unwrap_or(path.len())].to_owned());
        }
    }
    None
}
