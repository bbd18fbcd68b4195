//! LogQL: parses, checks and prints queries, and defines exactly what every stage and operator does.
//!
//! The crate does no I/O and needs no runtime, clock or storage.
//!
//! [`parse`] makes a tree ([`Expr`]) from a query. Its errors have Loki's texts and positions. Printing a
//! tree gives its text on one line, and [`pretty`] breaks it into lines; both texts parse to the same tree.
//! [`LogEvaluation`] and [`MetricEvaluation`] evaluate a tree over rows.
//!
//! ```
//! use larch_logql::{EvalLimits, InputRow, MetricAnswer, MetricEvaluation, Steps, parse_metric};
//! use larch_types::{ByteSize, Labels, PushStamp, RowOrder, StreamId, Timestamp};
//!
//! let query = parse_metric(r#"sum(count_over_time({app="shop"} | logfmt | status >= 500 [1m]))"#)?;
//! let limits = EvalLimits { max_series: 100, max_range: None, max_memory: ByteSize::mib(1) };
//! let now = Timestamp::from_secs(60);
//! let mut evaluation = MetricEvaluation::new(&query, Steps::at(now), now, &limits)?;
//!
//! let labels = Labels::from_pairs([("app", "shop")])?;
//! for (second, line) in [(10, "status=200"), (20, "status=500"), (30, "status=503")] {
//!     let order = RowOrder { timestamp: Timestamp::from_secs(second), stamp: PushStamp(0), index: 0 };
//!     let stream = StreamId::of(&labels);
//!     let line = line.as_bytes();
//!     evaluation.add([InputRow { stream, labels: &labels, order, line, metadata: &[], level: None }])?;
//! }
//!
//! let MetricAnswer::Vector(samples) = evaluation.finish()? else { panic!("the query is instant") };
//! assert_eq!(samples[0].value, 2.0);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod analysis;
mod ast;
mod budget;
mod build;
mod check;
mod compile;
mod discover;
mod error;
mod eval;
mod float;
mod fuzz;
mod lex;
mod order;
mod parse;
mod pattern;
mod print;
mod regex;
mod regexes;
mod row_filter;
/// Its types share names with the AST nodes that they execute.
pub mod stage;
mod watch;

pub use analysis::{
    FOLD_VARIANTS, FilterNeedles, LabelNeed, LabelNeedle, LineSearch, Merge, NeedleKind, NoNeedle, Reach,
    Scan, SplitQuery, Subquery, ascii_needles, countable, filter_needles, labels_read, line_search,
    pipeline_needles, range_scan, reach, reads_clock, scans, split_metric,
};
pub use ast::{
    BinaryExpr, BinaryOp, CompareOp, Conversion, Expr, Extraction, FormatValue, Group, Grouping, LabelFilter,
    LabelFormat, LabelReplace, LabelTarget, LineFilter, LineOp, LineOperand, LogExpr, LogRange, Logfmt,
    MAX_DEPTH, MAX_NESTING, MetricExpr, RangeAggregation, RangeOp, Side, Stage, Text, Unwrap,
    VectorAggregation, VectorMatching, VectorOp,
};
pub use budget::{BudgetError, Memory, MemoryPool, QueryBudget, StopFlag, StopOnDrop};
pub use build::{build_line_filter, build_pipeline, filter as build_label_filter, stage_of as build_stage};
pub use check::{check_pattern_filters, check_stages};
pub use compile::template_uses;
pub use discover::{
    FieldFinder, InvalidName, LevelDetector, fuzz_fields, fuzz_level, normalized_name, readable_value,
    service_name,
};
pub use error::{MAX_QUERY_BYTES, ParseError, SemanticError};
pub use eval::{
    EntryLabels, EvalError, EvalLimits, Identity, InputRow, LabelSet, LivePipeline, LogEvaluation, LogParams,
    LogRow, MetricAnswer, MetricEvaluation, MetricProgram, OrderedRow, Origin, Point, RangeQuery, Sample,
    SampleWindow, Sampler, Series, SeriesLabels, Steps, Summary, evaluate_window, quantile_of,
};
pub use fuzz::fuzz_parse;
pub use larch_types::Direction;
pub use order::{front_filters, run_order};
pub use parse::{
    parse, parse_any_log, parse_any_selector, parse_log, parse_metric, parse_selector, parse_selectors,
};
pub use pattern::{InvalidPattern, Pattern, PatternPart};
pub use print::pretty;
pub use regex::{
    AnyOf, Flavor, LabelMatcher, Needle, Regex, RegexError, RegexFault, RequiredNeedles,
    compile_for_template, fuzz_regex, required as required_needles, translate_regex,
};
pub use regexes::{check_matcher_regexes, matcher_regex_bytes, needs_automaton};
pub use row_filter::RowFilter;
pub use watch::EvaluationWatch;
