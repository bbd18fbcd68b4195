//! Parameters of routes, and those that many routes share.

/// A parameter in the URL, in a form or in a header.
#[derive(Debug, Clone, Copy)]
pub struct Parameter {
    pub name: &'static str,
    pub description: &'static str,
    pub place: Place,
    pub kind: ParameterKind,
    pub is_required: bool,
    pub is_repeatable: bool,
    /// A valid value, or empty.
    pub example: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// In the URL, or in the form of a route that takes one.
    Query,
    Path,
    Header,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParameterKind {
    Text,
    Boolean,
    /// One of these words.
    Choice(&'static [&'static str]),
    Count(Count),
    /// Texts under any names that begin with the parameter's name, without its final `*`.
    Family,
}

/// The values of a whole number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Count {
    pub default: u32,
    pub min: u32,
    pub max: u32,
}

pub(crate) const START: Parameter = text(
    "start",
    "The start of the time range, in RFC 3339, seconds or nanoseconds. The default is `since` before `end`.",
);
pub(crate) const END: Parameter = text("end", "The end of the time range. The default is now.");
pub(crate) const SINCE: Parameter =
    text("since", "The length of a time range without `start`. The default is `1h`.").example("1h");
pub(crate) const STEP: Parameter =
    text("step", "The time between two points, in seconds or such as `5m`.").example("1m");
pub(crate) const SELECTOR: Parameter = text("query", "A stream selector.").required().example(STREAMS);
pub(crate) const ANY_SELECTOR: Parameter =
    text("query", "A stream selector. Without it, all streams count.").example(STREAMS);
pub(crate) const LOG_QUERY: Parameter = text("query", "A log query.").required().example(STREAMS);
pub(crate) const DIRECTION: Parameter = choice(
    "direction",
    &["backward", "forward"],
    "The order of lines. The default is `backward`: newest first.",
);
pub(crate) const EXPLAIN: Parameter = boolean("explain", "Adds the pieces of the query and their costs.");
pub(crate) const STREAMS: &str = r#"{service_name="shop"}"#;

pub(crate) const fn text(name: &'static str, description: &'static str) -> Parameter {
    Parameter {
        name,
        description,
        place: Place::Query,
        kind: ParameterKind::Text,
        is_required: false,
        is_repeatable: false,
        example: "",
    }
}

pub(crate) const fn boolean(name: &'static str, description: &'static str) -> Parameter {
    Parameter { kind: ParameterKind::Boolean, ..text(name, description) }
}

pub(crate) const fn choice(
    name: &'static str,
    words: &'static [&'static str],
    description: &'static str,
) -> Parameter {
    Parameter { kind: ParameterKind::Choice(words), ..text(name, description) }
}

pub(crate) const fn count(name: &'static str, count: Count, description: &'static str) -> Parameter {
    Parameter { kind: ParameterKind::Count(count), ..text(name, description) }
}

pub(crate) const fn family(name: &'static str, description: &'static str) -> Parameter {
    Parameter { kind: ParameterKind::Family, ..text(name, description) }
}

pub(crate) const fn segment(name: &'static str, description: &'static str) -> Parameter {
    Parameter { place: Place::Path, ..text(name, description).required() }
}

impl Parameter {
    pub(crate) const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    pub(crate) const fn repeatable(self) -> Self {
        Self { is_repeatable: true, ..self }
    }

    pub(crate) const fn example(self, example: &'static str) -> Self {
        Self { example, ..self }
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        match self.name.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == self.name,
        }
    }
}

impl Count {
    /// Any number from 1.
    pub(crate) const fn positive(default: u32) -> Self {
        Self { default, min: 1, max: u32::MAX }
    }
}
