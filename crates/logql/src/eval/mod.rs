//! The reference evaluator. It processes a query row by row and aims only to be exact: faster engines must
//! give the same answers.
//!
//! It takes rows of any streams in any order, with duplicates. It selects streams, runs pipelines, removes
//! duplicates, sorts, applies limits, and makes samples, windows and series. It reads no clock and does no
//! IO, and [`EvalLimits`] bounds its memory.

mod error;
mod labels;
mod limits;
mod live;
mod logs;
mod metric;
mod range;
mod result;
mod row;
mod steps;
mod streams;
mod vector;

pub use error::EvalError;
pub use labels::LabelSet;
pub use limits::EvalLimits;
pub use live::LivePipeline;
pub use logs::{LogEvaluation, LogParams};
pub use metric::{MetricEvaluation, MetricProgram, RangeQuery, Sampler, SeriesLabels, Summary};
pub use range::{Point, Window as SampleWindow, evaluate as evaluate_window, quantile_of};
pub use result::{EntryLabels, LogRow, MetricAnswer, OrderedRow, Origin, Sample, Series};
pub use row::{Identity, InputRow};
pub use steps::Steps;
