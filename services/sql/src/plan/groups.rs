//! Rewrites aggregates of rows into aggregates of the groups that queriers return.
//!
//! ```text
//! avg(float(ms))                     sum(float(#sum of ms)) / sum(#numbers of ms)
//! count(CASE WHEN a = 'x' THEN 1)    sum(CASE WHEN a = 'x' THEN #rows), and `a` becomes a key
//! ```
//!
//! The time of a group is that of one of its rows. So it can stand for all of them where an expression only rounds it.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::functions_aggregate::sum::sum_udaf;
use datafusion::logical_expr::expr::{AggregateFunction, Case};
use datafusion::logical_expr::{AggregateUDF, Expr, ExprSchemable, cast, lit};
use larch_proto::sql::MeasureKind;
use larch_types::Span;
use larch_values::Extreme;

use super::chain::{column, column_name};
use super::conditions::{field_column, number_column};
use crate::columns::{COMPUTED, TIMESTAMP};
use crate::functions::{Arithmetic, Scalar, exact_sum};
use crate::scan::{LAST_TIME, ROWS, measure_name};
use crate::typing::literal_text;

/// Aggregates whose result does not change if a value is repeated.
const OF_DISTINCT_VALUES: [&str; 5] = ["min", "max", "bool_and", "bool_or", "approx_distinct"];

/// What queriers must return, and how the engine adds it up.
#[derive(Default)]
pub(super) struct Groups {
    pub(super) keys: BTreeSet<String>,
    /// 0 if the time is no key.
    pub(super) step_ns: u64,
    pub(super) measures: Vec<(MeasureKind, String)>,
    /// They have aliases.
    pub(super) aggregates: Vec<Expr>,
}

impl Groups {
    /// Makes the columns of an expression keys. `None` if it needs the exact time.
    pub(super) fn add_keys(&mut self, expr: &Expr) -> Option<()> {
        let visit = |expr: &Expr| {
            if let Some(step) = time_step(expr) {
                self.step_ns = greatest_common_divisor(self.step_ns, step);
                return Ok(TreeNodeRecursion::Jump);
            }
            self.keys.extend(field_column(expr).map(str::to_owned));
            let is_refused = column_name(expr) == Some(TIMESTAMP) || matches!(expr, Expr::GroupingSet(_));
            Ok(if is_refused { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        };
        expr.apply(visit).ok().filter(|end| *end != TreeNodeRecursion::Stop).map(drop)
    }

    /// Returns the value of an aggregate, in terms of [`Groups::aggregates`]. `None` if it needs the rows.
    pub(super) fn add_aggregate(&mut self, expr: &Expr, table: &DFSchema) -> Option<Expr> {
        let Expr::AggregateFunction(AggregateFunction { func, params }) = expr else { return None };
        let [value] = params.args.as_slice() else { return None };
        if !params.order_by.is_empty() {
            return None;
        }
        let filter = params.filter.as_deref();
        filter.map_or(Some(()), |filter| self.add_keys(filter))?;
        let is_min = func.name() == "min";
        match (func.name(), extreme_measure(value, is_min), column_name(value) == Some(TIMESTAMP)) {
            ("min" | "max", Some((kind, name)), _) => {
                let extremes = with_column(value, &self.measure(kind, name))?;
                Some(self.add(Arc::clone(func), extremes, filter))
            }
            ("min", _, true) => Some(self.add(Arc::clone(func), column(TIMESTAMP), filter)),
            ("max", _, true) => Some(self.add(Arc::clone(func), column(LAST_TIME), filter)),
            (name, ..) if params.distinct || OF_DISTINCT_VALUES.contains(&name) => {
                self.add_keys(value)?;
                Some(self.add_named(expr.clone()))
            }
            ("count", ..) => {
                let count = self.add_count(value, filter)?;
                Some(choose(count.clone().is_not_null(), count, Some(lit(0_i64))))
            }
            ("sum" | "exact_sum", ..) => self.add_sum(value, filter, table),
            ("avg", ..) if value.get_type(table).ok()? == DataType::Float64 => Some(
                self.add_sum(value, filter, table)? / cast(self.add_count(value, filter)?, DataType::Float64),
            ),
            _ => None,
        }
    }

    /// It may be NULL instead of 0.
    fn add_count(&mut self, value: &Expr, filter: Option<&Expr>) -> Option<Expr> {
        if let Some(name) = number_column(value) {
            return Some(self.add_counts(MeasureKind::Numbers, name, filter));
        }
        if let Some(name) = field_column(value) {
            return Some(self.add_counts(MeasureKind::Values, name, filter));
        }
        if matches!(value, Expr::Literal(literal, _) if !literal.is_null()) {
            return Some(self.add(sum_udaf(), column(ROWS), filter));
        }
        self.add_keys(value)?;
        Some(self.add(sum_udaf(), choose(value.clone().is_not_null(), column(ROWS), None), filter))
    }

    fn add_sum(&mut self, value: &Expr, filter: Option<&Expr>, table: &DFSchema) -> Option<Expr> {
        let function = match value.get_type(table).ok()? {
            DataType::Float64 => sum_udaf(),
            COMPUTED => exact_sum(),
            _ => return None,
        };
        if let Some(name) = number_column(value) {
            let sums = with_column(value, &self.measure(MeasureKind::Sum, name))?;
            return Some(self.add(function, sums, filter));
        }
        self.add_keys(value)?;
        let products = match function == exact_sum() {
            true => Scalar::Arithmetic(Arithmetic::Multiply).call([value.clone(), column(ROWS)]),
            false => value.clone() * cast(column(ROWS), DataType::Float64),
        };
        Some(self.add(function, products, filter))
    }

    fn add_counts(&mut self, kind: MeasureKind, name: &str, filter: Option<&Expr>) -> Expr {
        let counts = Scalar::Integer.call([self.measure(kind, name)]);
        self.add(sum_udaf(), counts, filter)
    }

    /// Returns the column in which queriers return it.
    fn measure(&mut self, kind: MeasureKind, name: &str) -> Expr {
        let measure = (kind, name.to_owned());
        let index = self.measures.iter().position(|known| *known == measure).unwrap_or_else(|| {
            self.measures.push(measure);
            self.measures.len() - 1
        });
        column(&measure_name(index))
    }

    fn add(&mut self, function: Arc<AggregateUDF>, value: Expr, filter: Option<&Expr>) -> Expr {
        let filter = filter.cloned().map(Box::new);
        self.add_named(Expr::AggregateFunction(AggregateFunction::new_udf(
            function,
            vec![value],
            false,
            filter,
            Vec::new(),
            None,
        )))
    }

    fn add_named(&mut self, aggregate: Expr) -> Expr {
        let name = format!("#total {}", self.aggregates.len() + 1);
        self.aggregates.push(aggregate.alias(&name));
        column(&name)
    }
}

/// The measure for the argument of `min` or `max`, and its column.
fn extreme_measure(value: &Expr, is_min: bool) -> Option<(MeasureKind, &str)> {
    let extreme = if is_min { Extreme::Min } else { Extreme::Max };
    let ranked = Scalar::Rank(extreme).arguments(value).and_then(<[Expr]>::first);
    if let Some(name) = number_column(ranked.unwrap_or(value)) {
        return Some((if is_min { MeasureKind::Min } else { MeasureKind::Max }, name));
    }
    Some((if is_min { MeasureKind::MinValue } else { MeasureKind::MaxValue }, field_column(ranked?)?))
}

/// Replaces the only column of an expression.
fn with_column(expr: &Expr, new: &Expr) -> Option<Expr> {
    let replace = |expr| {
        Ok(if let Expr::Column(_) = expr { Transformed::yes(new.clone()) } else { Transformed::no(expr) })
    };
    Some(expr.clone().transform_up(replace).ok()?.data)
}

/// If the expression is the same for all times between two multiples of a length since 1970: this length.
fn time_step(expr: &Expr) -> Option<u64> {
    let Expr::ScalarFunction(call) = expr else { return None };
    let [unit, _] = call.args.as_slice() else { return None };
    let nanos = match (call.name(), unit) {
        _ if column_name(&call.args[1]) != Some(TIMESTAMP) => return None,
        ("date_bin", Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(length)), _))
            if length.months == 0 =>
        {
            i64::from(length.days).checked_mul(Span::from_days(1).nanos())?.checked_add(length.nanoseconds)?
        }
        ("date_trunc" | "date_part", _) => match literal_text(unit)?.to_lowercase().as_str() {
            // The second of `date_part` has no fraction either.
            "second" => 1_000_000_000,
            "minute" => 60_000_000_000,
            "hour" => 3_600_000_000_000,
            "day" | "dow" | "doy" | "week" | "month" | "quarter" | "year" => Span::from_days(1).nanos(),
            _ => return None,
        },
        _ => return None,
    };
    u64::try_from(nanos).ok().filter(|nanos| *nanos > 0)
}

fn choose(condition: Expr, value: Expr, otherwise: Option<Expr>) -> Expr {
    Expr::Case(Case::new(None, vec![(Box::new(condition), Box::new(value))], otherwise.map(Box::new)))
}

fn greatest_common_divisor(left: u64, right: u64) -> u64 {
    if right == 0 { left } else { greatest_common_divisor(right, left % right) }
}
