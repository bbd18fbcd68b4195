//! Checks for blocks of the configuration. Each crate runs them on its own settings.

use std::fmt::Debug;

use larch_types::Section;
use serde::Serialize;
use serde_json::Value as Json;

/// Lists all keys of a section with their defaults, as `path: value` lines in the order of the fields.
///
/// Also checks that the defaults are valid.
#[track_caller]
pub fn defaults<S: Section>() -> String {
    let default = S::default();
    assert_eq!(default.check(), Ok(()), "the default must be valid");
    let mut text = String::new();
    for (path, value) in flat(&default) {
        text.push_str(&format!("{path}: {value}\n"));
    }
    text
}

/// Parses a section from JSON, prints it and parses it again. Every given value must differ from its default
/// and be printed unchanged.
#[track_caller]
pub fn round_trip<S: Section + PartialEq + Debug>(given: &str) -> S {
    let given: Json = serde_json::from_str(given).expect("valid JSON");
    let section: S = serde_json::from_value(given.clone()).expect("a valid section");
    let defaults = flat(&S::default());
    let shown = flat(&section);
    for (path, value) in leaves(&given) {
        let printed = shown.iter().find(|(name, _)| *name == path).map(|(_, value)| value.as_str());
        let masked = printed == Some("\"********\"");
        assert!(masked || printed == Some(value.as_str()), "{path}: {value} is printed as {printed:?}");
        assert!(!defaults.contains(&(path.clone(), value.clone())), "{path}: {value} is the default");
    }
    let again: S = serde_json::from_value(tree(&section)).expect("the printed section");
    assert_eq!(flat(&again), shown, "the printed section must parse to the same values");
    section
}

/// Parses a section from JSON and returns the error of its types or of its `check`.
#[track_caller]
pub fn refusal<S: Section + Debug>(given: &str) -> String {
    match serde_json::from_str::<S>(given) {
        Err(error) => {
            // Drop the position within the JSON of the test.
            let text = error.to_string();
            text.split(" at line ").next().unwrap_or_default().to_owned()
        }
        Ok(section) => section.check().expect_err("must be refused").to_string(),
    }
}

/// Files that a section refers to, as `key=path`.
#[track_caller]
pub fn files<S: Section>(given: &str) -> Vec<String> {
    let section: S = serde_json::from_str(given).expect("a valid section");
    section.files().iter().map(|file| format!("{}={}", file.key, file.path.display())).collect()
}

fn tree<S: Serialize>(section: &S) -> Json {
    serde_json::to_value(section).expect("sections serialize")
}

fn flat<S: Serialize>(section: &S) -> Vec<(String, String)> {
    leaves(&tree(section))
}

/// Lists and empty objects are leaves, as their contents have no defaults.
fn leaves(tree: &Json) -> Vec<(String, String)> {
    let mut out = Vec::new();
    collect("", tree, &mut out);
    out
}

fn collect(prefix: &str, tree: &Json, out: &mut Vec<(String, String)>) {
    match tree {
        Json::Object(fields) if !fields.is_empty() => {
            for (name, value) in fields {
                let path = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
                collect(&path, value, out);
            }
        }
        leaf => out.push((prefix.to_owned(), leaf.to_string())),
    }
}
