//! Metric expressions.

use larch_types::{Matcher, Span};

use super::{BinaryOp, Conversion, LabelFilter, LogExpr, RangeOp, VectorOp};

#[derive(Debug, Clone, PartialEq)]
pub enum MetricExpr {
    Range(Box<RangeAggregation>),
    Vector(Box<VectorAggregation>),
    Binary(Box<BinaryExpr>),
    LabelReplace(Box<LabelReplace>),
    /// A number without labels. The parser computes operators between two literals.
    Literal(f64),
    /// `vector(1)`: one series without labels.
    VectorOf(f64),
}

impl MetricExpr {
    /// The matchers of all selectors, in the order of the text, for changes. It uses a list instead of
    /// recursion, because expressions may be very deep.
    pub fn selectors_mut(&mut self) -> Vec<&mut Vec<Matcher>> {
        let mut found = Vec::new();
        let mut waiting = vec![self];
        while let Some(expr) = waiting.pop() {
            match expr {
                Self::Range(aggregation) => found.push(&mut aggregation.range.log.matchers),
                Self::Vector(aggregation) => waiting.push(&mut aggregation.expr),
                Self::Binary(binary) => waiting.extend([&mut binary.right, &mut binary.left]),
                Self::LabelReplace(replace) => waiting.push(&mut replace.expr),
                Self::Literal(_) | Self::VectorOf(_) => {}
            }
        }
        found
    }
}

/// `rate({app="x"}[5m])`: computes one number for each series from the samples of a window.
#[derive(Debug, Clone, PartialEq)]
pub struct RangeAggregation {
    pub op: RangeOp,
    /// Set for `quantile_over_time` only.
    pub quantile: Option<f64>,
    pub range: LogRange,
    /// The samples of a group are pooled before the operator runs. `by ()` makes one group; `None` keeps all
    /// series.
    pub grouping: Option<Grouping>,
}

/// `{app="x"} | json | unwrap size [5m] offset 1h`: at time t the window is (t − offset − range, t − offset].
#[derive(Debug, Clone, PartialEq)]
pub struct LogRange {
    pub log: LogExpr,
    pub unwrap: Option<Unwrap>,
    pub range: Span,
    /// Zero without `offset`. A negative offset looks into the future of t.
    pub offset: Span,
}

/// `| unwrap duration(latency) | __error__=""`.
#[derive(Debug, Clone, PartialEq)]
pub struct Unwrap {
    pub label: String,
    pub conversion: Conversion,
    /// All must match. They run after the conversion and see its error.
    pub filters: Vec<LabelFilter>,
}

/// `topk by (app) (3, …)`.
#[derive(Debug, Clone, PartialEq)]
pub struct VectorAggregation {
    pub op: VectorOp,
    /// Above zero. Set for `topk`, `bottomk` and `approx_topk` only.
    pub count: Option<usize>,
    /// Without a clause it is `by ()`: one group.
    pub grouping: Grouping,
    pub expr: MetricExpr,
}

/// `by (a, b)` or `without (a, b)`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Grouping {
    pub without: bool,
    pub labels: Vec<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct BinaryExpr {
    pub op: BinaryOp,
    /// `bool`: a comparison returns 1 or 0 instead of dropping series.
    pub return_bool: bool,
    /// `None` matches series with equal labels. It has no meaning if an operand is a literal.
    pub matching: Option<VectorMatching>,
    pub left: MetricExpr,
    pub right: MetricExpr,
}

/// `on (a) group_left (b)`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct VectorMatching {
    /// Series match by these labels (`on`) or by all other labels (`ignoring`).
    pub on: bool,
    pub labels: Vec<String>,
    /// `None` matches one to one.
    pub group: Option<Group>,
}

/// `group_left (include)`: several series of the named side may match one series of the other side.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Group {
    pub many: Side,
    /// Labels that are copied from the side with one series.
    pub include: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Side {
    Left,
    Right,
}

/// `label_replace(v, "target", "$1", "source", "(.*)")`.
#[derive(Debug, Clone, PartialEq)]
pub struct LabelReplace {
    pub expr: MetricExpr,
    pub target: String,
    pub replacement: String,
    pub source: String,
    /// A valid regex, which must match the whole value.
    pub regex: String,
}

impl Grouping {
    /// One group without labels.
    pub fn is_single_group(&self) -> bool {
        !self.without && self.labels.is_empty()
    }
}

impl Side {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Left => "left",
            Self::Right => "right",
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse_metric;

    #[test]
    fn changes_every_selector() {
        let query = r#"sum(rate({a="1"}[1m])) / label_replace(rate({b="2"}[1m]),"x","y","z","") + vector(1)"#;
        let mut expr = parse_metric(query).unwrap();
        let mut met = Vec::new();
        for matchers in expr.selectors_mut() {
            met.push(matchers[0].to_string());
            matchers[0].value = "changed".to_owned();
        }
        assert_eq!(met, [r#"a="1""#, r#"b="2""#]);
        assert_eq!(expr.to_string().matches("changed").count(), 2);
    }
}
