//! Command line flags that are no settings, and the parser for all arguments.

use larch_config::{Arguments, FlagSpec, Schema, parse_arguments};
use larch_settings::LOKI_FLAGS;

const FLAGS: [FlagSpec; 14] = [
    flag("config.file"),
    switch("config.expand-env"),
    switch("verify-config"),
    switch("print-config-stderr"),
    switch("log-config-reverse-order"),
    switch("list-targets"),
    switch("list-ignored-settings"),
    switch("legacy-read-mode"),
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

/// The schema tells which settings are switches, whose flags need no value. The error is the text to show.
pub(crate) fn parse(arguments: &[String], schema: &Schema) -> Result<Arguments, String> {
    let irregular = |name: &str| LOKI_FLAGS.iter().find(|(flag, _)| *flag == name).map(|(_, path)| *path);
    let kind_of = |name: &str| schema.flag_kind(irregular(name).unwrap_or(name));
    parse_arguments(arguments, &FLAGS, kind_of)
}
