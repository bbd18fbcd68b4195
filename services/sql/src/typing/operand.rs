//! An expression with its type, and its conversions. Each leaves an expression alone that has the type already.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ExprSchemable, cast, lit};
use larch_values::Time;

use crate::columns::TIME;
use crate::functions::{Arithmetic, Class, Scalar};

#[derive(Clone)]
pub(super) struct Operand {
    pub(super) expr: Expr,
    pub(super) data_type: DataType,
    pub(super) class: Class,
}

impl Operand {
    pub(super) fn new(expr: Expr, schema: &DFSchema) -> Result<Self> {
        let data_type = expr.get_type(schema)?;
        Ok(Self { class: Class::of(&data_type), expr, data_type })
    }

    pub(super) fn literal_text(&self) -> Option<&str> {
        literal_text(&self.expr)
    }

    /// Whether only its values tell which type it stands for.
    pub(super) const fn is_loose(&self) -> bool {
        matches!(self.class, Class::Dynamic | Class::Text)
    }

    /// Also true for a computed value that can only be a number.
    pub(super) fn is_number(&self) -> bool {
        self.class.is_number() || computes_number(&self.expr)
    }

    /// Whether it is a literal such as `'9999-12-31'`, which the type of times cannot hold.
    pub(super) fn is_distant_time(&self) -> bool {
        self.literal_text().and_then(Time::parse).is_some_and(|time| i64::try_from(time.0).is_err())
    }

    /// Gives a plain NULL a type that holds any value.
    pub(super) fn into_typed(self) -> Expr {
        if self.data_type.is_null() { Scalar::Number.call([self.expr]) } else { self.expr }
    }

    /// DataFusion converts numbers, booleans and dates as other databases do.
    pub(super) fn into_text(self) -> Expr {
        match self.data_type {
            DataType::Timestamp(..) => Scalar::Text.call([self.expr]),
            _ if self.class == Class::Dynamic => Scalar::Text.call([self.expr]),
            _ if self.class == Class::Text => self.expr,
            _ => cast(self.expr, DataType::Utf8),
        }
    }

    pub(super) fn into_number(self) -> Expr {
        if Scalar::Number.arguments(&self.expr).is_some() {
            self.expr
        } else {
            Scalar::Number.call([self.expr])
        }
    }

    pub(super) fn into_float(self) -> Expr {
        match self.class {
            _ if self.data_type == DataType::Float64 => self.expr,
            Class::Integer | Class::Float => cast(self.expr, DataType::Float64),
            _ => Scalar::Float.call([self.expr]),
        }
    }

    pub(super) fn into_integer(self) -> Expr {
        if self.data_type == DataType::Int64 { self.expr } else { Scalar::Integer.call([self.expr]) }
    }

    pub(super) fn into_boolean(self) -> Expr {
        if self.class == Class::Boolean { self.expr } else { !Scalar::IsIn.call([self.expr, lit(false)]) }
    }

    /// A literal that is no time is a mistake, and fails.
    pub(super) fn into_time(self) -> Expr {
        match self.literal_text() {
            Some(text) if Time::parse(text).is_none() || self.is_distant_time() => cast(self.expr, TIME),
            _ if self.is_loose() => Scalar::Time.call([self.expr]),
            _ => self.expr,
        }
    }
}

pub(super) fn computes_number(expr: &Expr) -> bool {
    use Arithmetic::{Add, Multiply, Remainder, Subtract};
    let arithmetic = [Add, Subtract, Multiply, Remainder].map(Scalar::Arithmetic);
    arithmetic
        .into_iter()
        .chain([Scalar::Number, Scalar::Abs])
        .any(|function| function.arguments(expr).is_some())
}

pub(crate) fn literal_text(expr: &Expr) -> Option<&str> {
    if let Expr::Literal(value, _) = expr { value.try_as_str().flatten() } else { None }
}
