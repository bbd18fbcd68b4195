//! The stages of a pipeline.

use larch_types::Matcher;

use super::{LabelFilter, Text};

/// One step of a pipeline. Regexes, templates, patterns, addresses and paths are kept as text;
/// [`stage`](crate::stage) has the types that run them.
#[derive(Debug, Clone, PartialEq)]
pub enum Stage {
    LineFilter(LineFilter),
    /// Without extractions, every member of the JSON object becomes a label.
    Json(Vec<Extraction>),
    Logfmt(Logfmt),
    /// A valid regex with at least one named capture.
    Regexp(String),
    /// A valid pattern: it has a named capture, no name twice, and no adjacent captures.
    Pattern(String),
    Unpack,
    LabelFilter(LabelFilter),
    /// A template.
    LineFormat(String),
    LabelFormat(Vec<LabelFormat>),
    Decolorize,
    Drop(Vec<LabelTarget>),
    Keep(Vec<LabelTarget>),
}

/// `|= "a" or "b"`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LineFilter {
    pub op: LineOp,
    /// At least one. Several are joined by `or`, which only positive operators have: `!= "a" or "b"` becomes
    /// two filters.
    pub operands: Vec<LineOperand>,
}

impl LineFilter {
    /// Whether every line passes. Dashboards with an empty search box send `|= ""`, `|~ "(?i)"` or `|~ ".*"`.
    pub fn keeps_all(&self) -> bool {
        let [LineOperand::Text(text)] = &self.operands[..] else { return false };
        match self.op {
            LineOp::Contains => text.as_bytes().is_empty(),
            LineOp::Regex => text.as_str().is_some_and(crate::regex::is_always_found),
            _ => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LineOp {
    Contains,
    NotContains,
    Regex,
    NotRegex,
    Pattern,
    NotPattern,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LineOperand {
    Text(Text),
    /// An address, a network or a range of addresses.
    Ip(String),
}

/// `label="path"` of `json` and `logfmt`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Extraction {
    pub label: String,
    pub path: String,
}

/// `logfmt --strict --keep-empty a="b"`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Logfmt {
    pub strict: bool,
    pub keep_empty: bool,
    /// Without extractions, every pair becomes a label.
    pub extractions: Vec<Extraction>,
}

/// One item of `label_format`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LabelFormat {
    pub label: String,
    pub value: FormatValue,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum FormatValue {
    /// Takes the value of another label and deletes that label.
    Rename(String),
    Template(String),
}

/// One item of `drop` or `keep`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LabelTarget {
    Name(String),
    /// The label is selected only if its value matches.
    Matching(Matcher),
}

impl LineOp {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Contains => "|=",
            Self::NotContains => "!=",
            Self::Regex => "|~",
            Self::NotRegex => "!~",
            Self::Pattern => "|>",
            Self::NotPattern => "!>",
        }
    }

    /// Whether the filter drops lines that match.
    pub const fn is_negative(self) -> bool {
        matches!(self, Self::NotContains | Self::NotRegex | Self::NotPattern)
    }
}

impl LabelTarget {
    pub fn name(&self) -> &str {
        match self {
            Self::Name(name) => name,
            Self::Matching(matcher) => &matcher.name,
        }
    }
}
