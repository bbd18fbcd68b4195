//! A parsed template.

use crate::alert::{AlertInput, VARIABLES};
use crate::ast::{Node, OperandKind};
use crate::exec::{self, ExecError};
use crate::functions::{Dialect, Digests, RegexCompiler, Regexes};
use crate::input::Input;
use crate::input_usage::{self, InputUsage};
use crate::matcher::{CompileError, Matcher, MatcherLimits, Regex};
use crate::parse::{ParseError, Trees, parse};

#[derive(Debug)]
pub struct Template {
    source: Box<str>,
    trees: Trees,
    regexes: Regexes,
    digests: Option<Digests>,
}

impl Template {
    /// Parses a template. Errors mention `name`.
    pub fn parse(name: &str, text: &str, compile: RegexCompiler) -> Result<Self, ParseError> {
        Self::parse_dialect(Dialect::LogQl, name, text, compile)
    }

    /// Parses a template of an alerting rule, with the variables and functions that Prometheus provides.
    pub fn parse_alert(name: &str, text: &str, compile: RegexCompiler) -> Result<Self, ParseError> {
        Self::parse_dialect(Dialect::Alert, name, &format!("{VARIABLES}{text}"), compile)
    }

    /// Parses a template of a collector's stage, which can also call `Hash` and `Sha2Hash`.
    pub fn parse_collector(
        name: &str,
        text: &str,
        compile: RegexCompiler,
        digests: Digests,
    ) -> Result<Self, ParseError> {
        Ok(Self { digests: Some(digests), ..Self::parse_dialect(Dialect::Collector, name, text, compile)? })
    }

    fn parse_dialect(
        dialect: Dialect,
        name: &str,
        text: &str,
        compile: RegexCompiler,
    ) -> Result<Self, ParseError> {
        let trees = parse(dialect, name, text)?;
        // Templates of alerts compile their regexes when they run, within their budget.
        let literals =
            if dialect == Dialect::Alert { Vec::new() } else { input_usage::regex_literals(&trees) };
        let regexes = Regexes::new(compile, literals);
        Ok(Self { source: text.into(), trees, regexes, digests: None })
    }

    /// Appends the output to `out`. After an error, `out` contains the output up to the error.
    pub fn execute<'a>(&'a self, input: &Input<'a>, out: &mut Vec<u8>) -> Result<(), ExecError> {
        exec::execute(&self.source, &self.trees, &self.regexes, self.digests.as_ref(), input, None, out)
    }

    /// Executes a template of [`Template::parse_alert`]. After an error, `out` contains the output up to the
    /// error.
    pub fn execute_alert<'a>(&'a self, alert: &AlertInput<'a>, out: &mut Vec<u8>) -> Result<(), ExecError> {
        let input = Input {
            get: &|_| None,
            all: &Vec::new,
            line: b"",
            timestamp: alert.now,
            now: alert.now,
            is_stopped: alert.is_stopped,
        };
        exec::execute(&self.source, &self.trees, &self.regexes, None, &input, Some(alert), out)
    }

    /// Returns the regexes that the template contains as literals.
    pub fn regex_literals(&self) -> impl Iterator<Item = &[u8]> {
        self.regexes.texts()
    }

    pub fn input_usage(&self) -> InputUsage {
        input_usage::analyze(&self.trees)
    }

    /// Returns the field name if the template consists of a single field, like `{{ .name }}`.
    pub fn single_field(&self) -> Option<&str> {
        let [Node::Action(pipe)] = self.trees.root.as_slice() else {
            return None;
        };
        let [command] = pipe.commands.as_slice() else {
            return None;
        };
        match command.args.as_slice() {
            [only] if pipe.variables.is_empty() => match &only.kind {
                OperandKind::Field(names) if names.len() == 1 => Some(&names[0]),
                _ => None,
            },
            _ => None,
        }
    }
}

/// Fuzz target: parses arbitrary bytes as a template and executes it. It must neither panic nor take long.
pub fn fuzz_template(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let Ok(template) = Template::parse("fuzz", &text, plain_regex) else {
        return;
    };
    let half = &bytes[..bytes.len() / 2];
    let get = |name: &str| if name.len().is_multiple_of(2) { Some(half) } else { None };
    let all = || vec![("a", bytes), ("b", half)];
    let input = Input { get: &get, all: &all, line: bytes, timestamp: 1, now: 2, is_stopped: &|| false };
    let mut out = Vec::new();
    // Output and errors are both fine.
    drop(template.execute(&input, &mut out));
}

/// For fuzzing and tests, which need no Go syntax.
fn plain_regex(text: &str) -> Result<Regex, CompileError> {
    let limits = MatcherLimits { program_bytes: 1 << 20, table_bytes: 1 << 20 };
    let matcher =
        Matcher::new(text, true, limits).map_err(|error| CompileError::invalid(error.to_string()))?;
    Ok(Regex { names: matcher.group_names(), matcher, folding_steps: 0 })
}

#[cfg(test)]
mod tests;
