//! Errors of evaluating a query, with Loki's texts.

use larch_types::{ErrorKind, Span};

use crate::ast::Side;
use crate::budget::BudgetError;
use crate::error::ParseError;
use crate::eval::LabelSet;

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum EvalError {
    /// A stage, a matcher or the regex of a function is invalid.
    #[error(transparent)]
    Build(#[from] ParseError),
    /// A sample has an error that the query does not handle.
    #[error(
        "pipeline error: '{error}' for series: '{series}'.\n\
         Use a label filter to intentionally skip this error. (e.g | __error__!=\"{error}\").\n\
         To skip all potential errors you can match empty errors.(e.g __error__=\"\")\n\
         The label filter can also be specified after unwrap. (e.g | unwrap latency | __error__=\"\" )\n"
    )]
    Pipeline { error: String, series: LabelSet },
    #[error(
        "maximum number of series ({0}) reached for a single query; consider reducing query cardinality by \
         adding more specific stream selectors, reducing the time range, or aggregating results with \
         functions like sum(), count() or topk()"
    )]
    TooManySeries(usize),
    #[error(
        "found duplicate series on the {} hand-side;many-to-many matching not allowed: \
         matching labels must be unique on one side", .0.as_str()
    )]
    ManyToMany(Side),
    #[error("multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)")]
    ManyToOne,
    #[error("multiple matches for labels: grouping labels must ensure unique matches")]
    GroupingNotUnique,
    #[error("count min sketches are only supported on instant queries")]
    SketchOverRange,
    /// An aggregation of a number, which has no series.
    #[error("unexpected expr type (*syntax.LiteralExpr) for Evaluator type (*logql.DefaultEvaluator) ")]
    LiteralOperand,
    #[error("[interval] value exceeds limit: [{}] > [{}]", .range.to_prometheus(), .limit.to_prometheus())]
    RangeTooLong { range: Span, limit: Span },
    #[error("label_replace makes a value of more than {0} bytes")]
    LabelTooLong(usize),
    #[error("the regex of label_replace is too large for a value of {0} bytes; use a simpler regex")]
    RegexTooSlow(usize),
    /// A [`crate::RowFilter`] cannot decide about a row: it is not compiled, or a template exceeds a limit.
    #[error("{0}")]
    Filter(String),
    #[error(transparent)]
    Budget(#[from] BudgetError),
}

impl EvalError {
    /// Most errors are the fault of the query, so the client must change it.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Budget(error) => error.kind(),
            _ => ErrorKind::Invalid,
        }
    }
}

impl LabelSet {
    /// Fails if a series has an error, unless the query selects errors explicitly.
    pub fn refuse_error(&self) -> Result<(), EvalError> {
        match self.get("__error__") {
            Some(error) if !error.is_empty() && self.get("__preserve_error__") != Some("true") => {
                Err(EvalError::Pipeline { error: error.to_owned(), series: self.clone() })
            }
            _ => Ok(()),
        }
    }
}
