//! Errors of parsing and checking a query. They have Loki's texts, because clients show them and Grafana
//! searches them for `parse error` and the position.

use larch_template::InvalidFloat;
use larch_types::ErrorKind;

use crate::ast::{BinaryOp, RangeOp, Side, VectorOp};
use crate::float::six_decimals;

/// Queries of this size or larger are refused before they are parsed, as in Loki.
pub const MAX_QUERY_BYTES: usize = 131_072;

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ParseError {
    /// A syntax error at a position.
    #[error("parse error at line {line}, col {column}: {reason}")]
    At { line: usize, column: usize, reason: String },
    /// An empty query has no positions.
    #[error("parse error : syntax error: unexpected $end")]
    Empty,
    /// The syntax is correct, but the query has no meaning.
    #[error("parse error : {0}")]
    Semantic(#[from] SemanticError),
    /// A stage has an invalid regex, template, pattern, address or path.
    #[error("parse error : stage '{stage}' : {reason}")]
    Stage { stage: String, reason: String },
    #[error("only log selector is supported")]
    NotALogQuery,
    #[error("only sample expression supported")]
    NotAMetricQuery,
    #[error("only label matchers are supported")]
    NotASelector,
}

/// Reasons why a query with correct syntax has no meaning.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum SemanticError {
    #[error("input size too long ({0} > {MAX_QUERY_BYTES})")]
    TooLong(usize),
    #[error(
        "queries require at least one regexp or equality matcher that does not have an empty-compatible value. \
         For instance, app=~\".*\" does not meet this requirement, but app=~\".+\" will"
    )]
    SelectsEverything,
    #[error("grouping not allowed for {0} aggregation")]
    Grouping(&'static str),
    #[error("invalid aggregation {} with unwrap", .0.as_str())]
    WithUnwrap(RangeOp),
    #[error("invalid aggregation {} without unwrap", .0.as_str())]
    WithoutUnwrap(RangeOp),
    #[error("parameter {parameter} not supported for operation {}", .op.as_str())]
    RangeParameter { op: RangeOp, parameter: String },
    #[error("invalid parameter for operation {}: {error}", .op.as_str())]
    BadRangeParameter { op: RangeOp, error: InvalidFloat },
    #[error("parameter required for operation {0}")]
    ParameterRequired(&'static str),
    #[error("invalid parameter {}({parameter},", .op.as_str())]
    CountNotInteger { op: VectorOp, parameter: String },
    #[error("invalid parameter (must be greater than 0) {}({parameter}", .op.as_str())]
    CountNotPositive { op: VectorOp, parameter: String },
    #[error("unsupported parameter for operation {}({parameter},", .op.as_str())]
    VectorParameter { op: VectorOp, parameter: String },
    #[error("sort and sort_desc doesn't allow grouping by ")]
    SortGrouping,
    #[error(
        "approx_count_distinct takes neither unwrap nor without, and cannot group by the label that it counts"
    )]
    CountDistinct,
    #[error(
        "unexpected literal for {} leg of logical/set binary operation ({}): {}",
        .side.as_str(), .op.as_str(), six_decimals(*.value)
    )]
    LiteralOperand { op: BinaryOp, side: Side, value: f64 },
    /// Loki shows its Go types here. People search for this text, so it stays the same.
    #[error(
        "unexpected type for {} leg of binary operation ({}): *syntax.{}",
        .side.as_str(), .op.as_str(), if *.has_pipeline { "PipelineExpr" } else { "MatchersExpr" }
    )]
    LogOperand { op: BinaryOp, side: Side, has_pipeline: bool },
    #[error("invalid regex in label_replace: {0}")]
    LabelReplaceRegex(String),
    #[error("unable to parse literal as a float: {0}")]
    Literal(InvalidFloat),
    #[error("unable to parse vectorExpr as a float: {0}")]
    Vector(InvalidFloat),
    #[error(
        "the regular expressions of the query are too large; repeat less, as in x{{1000}}, and write (?:...) for \
         groups that need not be captured"
    )]
    LargeRegexes,
    #[error("invalid regexp parser: {0}")]
    RegexpParser(String),
    #[error("invalid pattern parser: {0}")]
    PatternParser(String),
    #[error("{0}")]
    Regex(String),
}

impl ParseError {
    /// An invalid query is always the client's mistake.
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::Invalid
    }

    /// A syntax error at a byte offset of the query.
    pub(crate) fn at(query: &str, offset: usize, has_line: bool, reason: String) -> Self {
        let before = &query[..offset];
        let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
        let line = if has_line { before.matches('\n').count() + 1 } else { 0 };
        Self::At { line, column: before[line_start..].chars().count() + 1, reason }
    }
}
