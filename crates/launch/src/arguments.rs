//! Command line flags that are no settings, and the parser for all arguments.

use larch_config::{ArgumentError, Arguments, FlagKind, FlagSpec, Schema, parse_arguments};
use larch_settings::LOKI_FLAGS;

const FLAGS: [FlagSpec; 15] = [
    flag("config.file"),
    switch("config.expand-env"),
    switch("verify-config"),
    switch("print-config-stderr"),
    switch("log-config-reverse-order"),
    switch("list-targets"),
    switch("list-ignored-settings"),
    switch("legacy-read-mode"),
    switch("demo"),
    switch("version"),
    switch("health"),
    flag("health.url"),
    switch("json"),
    switch("help"),
    switch("h"),
];

const fn flag(name: &'static str) -> FlagSpec {
    FlagSpec { name, switch: false }
}

const fn switch(name: &'static str) -> FlagSpec {
    FlagSpec { name, switch: true }
}

/// The schema tells which settings are switches, whose flags need no value.
pub(crate) fn parse(arguments: &[String], schema: &Schema) -> Result<Arguments, ArgumentError> {
    parse_arguments(arguments, &FLAGS, |name| kind_of(name, schema))
}

/// Returns the flags of the configuration with their values, and all other arguments.
///
/// `verify -config.file a.yaml --tenant t` gives `-config.file a.yaml` and `verify --tenant t`.
pub(crate) fn separate(arguments: &[String], schema: &Schema) -> (Vec<String>, Vec<String>) {
    let end = arguments.iter().position(|argument| argument == "--").unwrap_or(arguments.len());
    let (mut rest, words) = arguments.split_at(end);
    let mut settings = Vec::new();
    let mut others = Vec::new();
    let is_one_flag = |pair: &[String]| {
        parse(pair, schema)
            .is_ok_and(|parsed| parsed.words.is_empty() && parsed.own.len() + parsed.settings.len() == 1)
    };
    while let Some(argument) = rest.first() {
        let (list, length) = match is_setting(argument, schema) {
            true if rest.get(..2).is_some_and(is_one_flag) => (&mut settings, 2),
            true => (&mut settings, 1),
            false => (&mut others, 1),
        };
        list.extend_from_slice(&rest[..length]);
        rest = &rest[length..];
    }
    others.extend_from_slice(words);
    (settings, others)
}

/// A name with `.` or `_` counts even if it is mistyped, so that the error suggests the nearest setting.
fn is_setting(argument: &str, schema: &Schema) -> bool {
    let Some(flag) = argument.strip_prefix('-') else { return false };
    let name = flag.split_once('=').map_or(flag, |(name, _)| name);
    name.contains(['.', '_']) || (!name.starts_with('-') && kind_of(name, schema) != FlagKind::Unknown)
}

fn kind_of(name: &str, schema: &Schema) -> FlagKind {
    let irregular = LOKI_FLAGS.iter().find(|(flag, _)| *flag == name);
    schema.flag_kind(irregular.map_or(name, |(_, path)| path))
}
