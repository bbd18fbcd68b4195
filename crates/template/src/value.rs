//! Values of expressions.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::time::Time;

pub(crate) type Text<'a> = Cow<'a, [u8]>;

#[derive(Debug, Clone)]
pub(crate) enum Value<'a> {
    /// Go's `nil`.
    Nil,
    Bool(bool),
    Int(i64, IntType),
    Float(f64),
    Text(Text<'a>),
    List(Rc<Vec<Value<'a>>>),
    Map(Rc<BTreeMap<Text<'a>, Value<'a>>>),
    /// Go's `map[string]string`, whose missing entries are empty texts.
    TextMap(Rc<BTreeMap<Text<'a>, Value<'a>>>),
    /// The input fields: a map of strings.
    Fields,
    Time(Time),
    /// An element of a list or map. It behaves like the value inside, but Go's error messages mention its
    /// static type, `interface {}`.
    Element(Box<Value<'a>>),
}

/// Go's integer types that can occur. They are printed differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IntType {
    Int,
    Int64,
    Uint8,
    Month,
    Weekday,
}

impl<'a> Value<'a> {
    pub(crate) fn int(value: i64) -> Self {
        Self::Int(value, IntType::Int)
    }

    pub(crate) fn int64(value: i64) -> Self {
        Self::Int(value, IntType::Int64)
    }

    pub(crate) fn text(value: impl Into<Vec<u8>>) -> Self {
        Self::Text(Cow::Owned(value.into()))
    }

    pub(crate) fn element(inside: Self) -> Self {
        Self::Element(Box::new(inside))
    }

    pub(crate) fn list(items: Vec<Value<'a>>) -> Self {
        Self::List(Rc::new(items))
    }

    /// Returns the value inside an element, or the value itself.
    pub(crate) fn inside(&self) -> &Self {
        let mut value = self;
        while let Self::Element(inner) = value {
            value = inner;
        }
        value
    }

    pub(crate) fn into_inside(self) -> Self {
        let mut value = self;
        while let Self::Element(inner) = value {
            value = *inner;
        }
        value
    }

    /// The bytes that `clone` copies. Lists, maps, and texts of the input are shared.
    pub(crate) fn owned_bytes(&self) -> usize {
        match self.inside() {
            Self::Text(Cow::Owned(text)) => text.len(),
            _ => 0,
        }
    }

    /// Returns whether `if` considers the value true. `fields_empty` says whether there are no input fields.
    pub(crate) fn is_true(&self, fields_empty: bool) -> bool {
        match self.inside() {
            Self::Nil | Self::Element(_) => false,
            Self::Bool(value) => *value,
            Self::Int(value, _) => *value != 0,
            Self::Float(value) => *value != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::List(items) => !items.is_empty(),
            Self::Map(entries) | Self::TextMap(entries) => !entries.is_empty(),
            Self::Fields => !fields_empty,
            Self::Time(_) => true,
        }
    }

    /// Returns the name of the value's Go type.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Nil => "<nil>",
            Self::Bool(_) => "bool",
            Self::Int(_, IntType::Int) => "int",
            Self::Int(_, IntType::Int64) => "int64",
            Self::Int(_, IntType::Uint8) => "uint8",
            Self::Int(_, IntType::Month) => "time.Month",
            Self::Int(_, IntType::Weekday) => "time.Weekday",
            Self::Float(_) => "float64",
            Self::Text(_) => "string",
            Self::List(_) => "[]interface {}",
            Self::Map(_) => "map[string]interface {}",
            Self::Fields | Self::TextMap(_) => "map[string]string",
            Self::Time(_) => "time.Time",
            Self::Element(_) => "interface {}",
        }
    }
}
