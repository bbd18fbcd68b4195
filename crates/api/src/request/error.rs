//! Errors in the parameters of a read request, with Loki's texts.

use larch_routes::Count;
use larch_types::{ErrorKind, InvalidSpan};

use super::form::InvalidForm;
use super::values::{InvalidDuration, InvalidNumber};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParamError {
    #[error(transparent)]
    Form(#[from] InvalidForm),
    #[error("could not parse 'since' parameter: {0}")]
    Since(InvalidSpan),
    #[error("could not parse 'end' parameter: {0}")]
    End(InvalidNumber),
    #[error("could not parse 'start' parameter: {0}")]
    Start(InvalidNumber),
    #[error("end timestamp must not be before or equal to start time")]
    EndBeforeStart,
    /// Invalid limit, or invalid time of an instant query.
    #[error(transparent)]
    Number(#[from] InvalidNumber),
    #[error("limit must be a positive value")]
    LimitNotPositive,
    #[error("limit value {0} is out of range [0, {max}]", max = u32::MAX)]
    LimitOutOfRange(i64),
    #[error("invalid direction '{0}'")]
    Direction(String),
    /// Invalid step or interval.
    #[error(transparent)]
    Duration(#[from] InvalidDuration),
    #[error("zero or negative query resolution step widths are not accepted. Try a positive integer")]
    StepNotPositive,
    #[error(
        "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step \
         parameter"
    )]
    TooManyPoints,
    #[error("interval must be >= 0")]
    NegativeInterval,
    #[error("invalid aggregation option")]
    Aggregation,
    #[error("{0} has more than {1} names")]
    TooManyNames(&'static str, usize),
    #[error("targetBytesPerShard must be a positive value")]
    TargetBytes,
    #[error("could not parse '{0}' parameter: {1}")]
    Time(&'static str, InvalidNumber),
    #[error("a {0} needs {0}_start and a later {0}_end")]
    NamedRange(&'static str),
    #[error("{0} must be a number from {min} to {max}", min = .1.min, max = .1.max)]
    NotInRange(&'static str, Count),
    #[error("{0} must be {1}")]
    Choice(&'static str, &'static str),
    #[error(
        "cursor is damaged or from another version of Larch; pass it exactly as /larch/api/v1/rows returned it"
    )]
    Cursor,
    #[error("cursor is missing; pass that of a row from /larch/api/v1/rows")]
    NoCursor,

    #[error("streams must be own or all")]
    Streams,
}

impl ParamError {
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::Invalid
    }
}
