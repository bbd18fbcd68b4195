//! Parses the command line as Go programs do: `-name=value`, `-name value`, `--name`, and switches without a value.

use std::collections::BTreeMap;

use crate::without_value;

/// A flag of the program, such as `-version`. All other flags are settings.
#[derive(Debug, Clone, Copy)]
pub struct FlagSpec {
    pub name: &'static str,
    /// Whether the flag can have no value.
    pub switch: bool,
}

/// Whether the flag of a setting takes the next argument as its value, if it has no `=`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlagKind {
    /// It does not.
    Switch,
    /// It does.
    Value,
    /// An ignored setting has no type. It does, unless that argument looks like a flag.
    Untyped,
    /// There is no such setting. It does, so that the value is not shown in an error.
    Unknown,
}

/// The parsed command line.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Arguments {
    /// Flags of the program, by name.
    pub own: BTreeMap<String, String>,
    /// Flags of settings, in the order given.
    pub settings: Vec<(String, String)>,
    /// Arguments that are not flags.
    pub words: Vec<String>,
}

/// An argument is invalid. It appears without its value, which may be a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ArgumentError {
    #[error("bad flag syntax: {0}")]
    BadSyntax(String),
    #[error("flag needs a value: -{0}")]
    MissingValue(String),
}

impl Arguments {
    pub fn switch(&self, name: &str) -> bool {
        self.own.get(name).is_some_and(|value| is_true(value))
    }

    pub fn value(&self, name: &str) -> Option<&str> {
        self.own.get(name).map(String::as_str)
    }
}

fn is_true(text: &str) -> bool {
    matches!(text, "true" | "t" | "T" | "TRUE" | "True" | "1")
}

/// A negative number is a value.
fn is_flag(argument: &str) -> bool {
    argument.strip_prefix('-').is_some_and(|rest| !rest.starts_with(|first: char| first.is_ascii_digit()))
}

/// Splits arguments into the program's `own` flags and settings. `kind_of` looks up the flag of a setting.
pub fn parse_arguments(
    arguments: &[String],
    own: &[FlagSpec],
    kind_of: impl Fn(&str) -> FlagKind,
) -> Result<Arguments, ArgumentError> {
    let mut parsed = Arguments::default();
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        if argument == "--" {
            parsed.words.extend(rest.cloned());
            break;
        }
        let Some(flag) = argument.strip_prefix("--").or_else(|| argument.strip_prefix('-')) else {
            parsed.words.push(argument.clone());
            continue;
        };
        let (name, given) = match flag.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (flag, None),
        };
        if name.is_empty() || name.starts_with('-') {
            return Err(ArgumentError::BadSyntax(without_value(argument)));
        }
        let program = own.iter().find(|spec| spec.name == name);
        let switch = match program {
            Some(spec) => spec.switch,
            None => match kind_of(name) {
                FlagKind::Switch => true,
                FlagKind::Untyped => rest.as_slice().first().is_none_or(|next| is_flag(next)),
                FlagKind::Value | FlagKind::Unknown => false,
            },
        };
        let value = match given {
            Some(value) => value,
            None if switch => "true".to_owned(),
            None => rest.next().cloned().ok_or_else(|| ArgumentError::MissingValue(without_value(name)))?,
        };
        if program.is_some() {
            parsed.own.insert(name.to_owned(), value);
        } else {
            parsed.settings.push((name.to_owned(), value));
        }
    }
    Ok(parsed)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &[FlagSpec] =
        &[FlagSpec { name: "config.file", switch: false }, FlagSpec { name: "version", switch: true }];

    fn parse(arguments: &[&str]) -> Result<Arguments, String> {
        let arguments: Vec<String> = arguments.iter().map(|a| (*a).to_owned()).collect();
        parse_arguments(&arguments, OWN, |name| match name {
            "auth.enabled" => FlagKind::Switch,
            "server.http-listen-port" => FlagKind::Value,
            "redis" => FlagKind::Untyped,
            _ => FlagKind::Unknown,
        })
        .map_err(|error| error.to_string())
    }

    #[test]
    fn go_forms() {
        let parsed = parse(&[
            "-config.file=a.yaml",
            "--server.http-listen-port",
            "-1",
            "-auth.enabled",
            "-version=false",
            "metrics",
            "--",
            "-list",
        ])
        .unwrap();
        assert_eq!(parsed.value("config.file"), Some("a.yaml"));
        assert!(!parsed.switch("version"));
        assert_eq!(
            parsed.settings,
            [("server.http-listen-port".into(), "-1".into()), ("auth.enabled".into(), "true".into())]
        );
        assert_eq!(parsed.words, ["metrics", "-list"]);
    }

    #[test]
    fn an_untyped_flag_takes_a_value_unless_a_flag_follows() {
        for (arguments, value) in [
            (&["-redis"][..], "true"),
            (&["-redis", "-version"], "true"),
            (&["-redis", "--auth.enabled=false"], "true"),
            (&["-redis", "version"], "version"),
            (&["-redis", "-unknown", "secret"], "true"),
            (&["-redis", "-1"], "-1"),
        ] {
            assert_eq!(
                parse(arguments).unwrap().settings[0],
                ("redis".into(), value.into()),
                "{arguments:?}"
            );
        }
    }

    #[test]
    fn refusals() {
        assert_eq!(parse(&["-config.file"]).unwrap_err(), "flag needs a value: -config.file");
        assert_eq!(parse(&["-"]).unwrap_err(), "bad flag syntax: -");
        assert_eq!(parse(&["---x"]).unwrap_err(), "bad flag syntax: ---x");
        assert_eq!(parse(&["-=x"]).unwrap_err(), "bad flag syntax: -=********");
    }
}
