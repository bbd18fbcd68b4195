//! Reads the arguments of a call. Each error tells the agent how to correct them.

use std::ops::RangeInclusive;

use larch_logql::{Expr, LogExpr};
use larch_types::{Span, quoted};
use serde_json::{Map, Value};

use super::answer::ToolError;
use super::catalog::Tool;
use crate::times::{Range, RangeArgs, parse_duration, parse_time};

/// Bounds the memory of a cursor, and the part of an error that repeats an argument.
const MAX_ARGUMENT_BYTES: usize = 4096;

const EXAMPLE: &str = r#"{service_name="shop"} |= "timeout""#;

#[derive(Debug, Clone)]
pub(super) struct Arguments {
    pub(super) tool: Tool,
    values: Map<String, Value>,
}

impl Arguments {
    pub(super) fn new(tool: Tool, mut values: Map<String, Value>) -> Result<Self, ToolError> {
        // Some models send every argument, and leave those empty that they do not need.
        values.retain(|_, value| {
            !value.is_null() && value != "" && value.as_array().is_none_or(|list| !list.is_empty())
        });
        for (name, value) in &values {
            if !tool.arguments().contains(&name.as_str()) {
                let known = tool.arguments().join(", ");
                let tool = tool.name();
                return Err(ToolError::Refused(format!(
                    "`{tool}` has no argument `{name:.40}`, only: {known}."
                )));
            }
            if value.to_string().len() > MAX_ARGUMENT_BYTES {
                return Err(invalid(name, &format!("shorten it to {MAX_ARGUMENT_BYTES} bytes")));
            }
        }
        Ok(Self { tool, values })
    }

    /// Whether this call asks for the same as `first`. It may leave out arguments, and change the limit.
    pub(super) fn continues(&self, first: &Self) -> bool {
        let mut fixed = self.values.iter().filter(|(name, _)| !["cursor", "limit"].contains(&name.as_str()));
        self.tool == first.tool && fixed.all(|(name, value)| first.values.get(name) == Some(value))
    }

    pub(super) fn text(&self, name: &str) -> Result<Option<&str>, ToolError> {
        self.values
            .get(name)
            .map(|value| value.as_str().ok_or_else(|| invalid(name, "pass a string")))
            .transpose()
    }

    pub(super) fn number(
        &self,
        name: &str,
        allowed: RangeInclusive<usize>,
        default: usize,
    ) -> Result<usize, ToolError> {
        let Some(value) = self.values.get(name) else { return Ok(default) };
        let number = value.as_u64().and_then(|number| usize::try_from(number).ok());
        number.filter(|number| allowed.contains(number)).ok_or_else(|| {
            invalid(name, &format!("pass a whole number from {} to {}", allowed.start(), allowed.end()))
        })
    }

    pub(super) fn duration(&self, name: &str) -> Result<Option<Span>, ToolError> {
        self.parse(name, parse_duration)
    }

    pub(super) fn label(&self, name: &str) -> Result<Option<String>, ToolError> {
        self.parse(name, parse_label)
    }

    pub(super) fn labels(&self, name: &str) -> Result<Vec<String>, ToolError> {
        let Some(value) = self.values.get(name) else { return Ok(Vec::new()) };
        let texts: Vec<String> =
            serde_json::from_value(value.clone()).map_err(|_| invalid(name, "pass a list of strings"))?;
        texts.iter().map(|text| parse_label(text).map_err(|cure| invalid(name, &cure))).collect()
    }

    pub(super) fn query(&self) -> Result<LogExpr, ToolError> {
        let text =
            self.text("query")?.ok_or_else(|| invalid("query", &format!("pass one, such as {EXAMPLE}")))?;
        match larch_logql::parse(text) {
            Ok(Expr::Log(query)) => Ok(query),
            Ok(Expr::Metric(_)) => Err(invalid(
                "query",
                &format!("pass a query for lines, such as {EXAMPLE}. The tool `count` does the counting"),
            )),
            Err(error) => Err(ToolError::Refused(format!(
                "`query` is invalid: {error}\nA query is a selector with optional filters, and values have double \
                 quotes: {EXAMPLE}. The tool `services` lists the labels."
            ))),
        }
    }

    /// Rounds outwards to milliseconds, the unit of durations in Loki's queries.
    pub(super) fn range(&self) -> Result<Range, ToolError> {
        let since = self.duration("since")?;
        let from = self.parse("from", parse_time)?;
        if since.is_some() && from.is_some() {
            return Err(ToolError::Refused("Pass `since` or `from`, not both.".to_owned()));
        }
        let range = RangeArgs { since, from, to: self.parse("to", parse_time)? }.resolve();
        let range = range.map_err(|_| invalid("from", "pass a time before `to`, which is now by default"))?;
        Ok(widen(range, Span::from_millis(1)))
    }

    fn parse<T>(&self, name: &str, parse: fn(&str) -> Result<T, String>) -> Result<Option<T>, ToolError> {
        self.text(name)?.map(parse).transpose().map_err(|cure| invalid(name, &cure))
    }
}

pub(super) fn invalid(name: &str, cure: &str) -> ToolError {
    ToolError::Refused(format!("`{name}` is invalid: {cure}."))
}

/// The shortest range around this one whose ends are multiples of `unit`.
pub(super) fn widen(Range { start, end }: Range, unit: Span) -> Range {
    let excess = |nanos: i64| Span::from_nanos(nanos.rem_euclid(unit.nanos()));
    Range { start: start.minus(excess(start.nanos())), end: end.plus(excess(-end.nanos())) }
}

fn parse_label(text: &str) -> Result<String, String> {
    let is_name = text.starts_with(|first: char| !first.is_ascii_digit())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_name.then(|| text.to_owned()).ok_or_else(|| {
        format!("{} is no name. Names have letters, digits and `_`, and the nested a.b is a_b", quoted(text))
    })
}
