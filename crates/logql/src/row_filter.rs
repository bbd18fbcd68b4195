//! A compiled log query that only decides whether it would return a row. Delete requests use it.

use std::sync::Arc;

use larch_types::{Labels, MatchOp, Matcher, Timestamp};

use crate::analysis::scans;
use crate::ast::{Expr, LogExpr};
use crate::budget::QueryBudget;
use crate::build;
use crate::check::check_log_stages;
use crate::eval::{EvalError, InputRow};
use crate::order::run_order;
use crate::parse::parse_log;
use crate::regex::{LabelMatcher, RequiredNeedles};
use crate::regexes::log_regex_bytes;
use crate::stage::{Hints, Pipeline, Row};

/// Estimated memory without regexes. A short line filter such as `|= "abc"` becomes a searcher of 300 bytes.
const FILTER_BYTES: u64 = 512;
const BYTES_PER_CHARACTER: u64 = 32;

/// The template's own error is left out, because it may quote the line that should be hidden.
const TEMPLATE_LIMIT: &str = "a template of the delete request exceeds its limits for a line";

/// Threads and queries share a filter.
///
/// A query that is invalid or too large gives a filter with a [problem](Self::problem). It matches all streams that the
/// query could match, and fails for their rows. So a caller never takes such a row for one that does not match.
#[derive(Debug)]
pub struct RowFilter {
    matchers: Vec<(Matcher, LabelMatcher)>,
    needles: RequiredNeedles,
    stages: Result<Pipeline, String>,
    bytes: u64,
    room: u64,
}

impl RowFilter {
    /// Compiles the query if it needs at most `room` bytes. This can take 150 ms.
    pub fn new(query: &str, room: u64) -> Self {
        let expr = match parse_log(query) {
            Ok(expr) => expr,
            Err(error) => return Self::failed(&[], error.to_string(), 0, room),
        };
        let text_bytes = FILTER_BYTES + BYTES_PER_CHARACTER * query.len() as u64;
        let bytes = text_bytes.saturating_add(log_regex_bytes(&expr));
        if bytes > room {
            let problem = "the delete requests of the tenant need too much memory together".to_owned();
            return Self::failed(&expr.matchers, problem, bytes, room);
        }
        Self::compile(&expr, bytes, room)
            .unwrap_or_else(|problem| Self::failed(&expr.matchers, problem, 0, room))
    }

    fn compile(expr: &LogExpr, bytes: u64, room: u64) -> Result<Self, String> {
        check_log_stages(expr).map_err(|error| error.to_string())?;
        let mut matchers = Vec::with_capacity(expr.matchers.len());
        for matcher in &expr.matchers {
            matchers.push((matcher.clone(), LabelMatcher::new(matcher).map_err(|error| error.to_string())?));
        }
        let stages = build::pipeline(run_order(&expr.pipeline), &Hints::all());
        let stages = Ok(stages.map_err(|error| error.to_string())?);
        let needles = scans(&Expr::Log(expr.clone())).into_iter().next().map(|scan| scan.needles);
        Ok(Self { matchers, needles: needles.unwrap_or_default(), stages, bytes, room })
    }

    /// Keeps the matchers that need no compiling.
    fn failed(matchers: &[Matcher], problem: String, bytes: u64, room: u64) -> Self {
        let plain =
            matchers.iter().filter(|matcher| matches!(matcher.op, MatchOp::Equal | MatchOp::NotEqual));
        let matchers = plain.filter_map(|matcher| Some((matcher.clone(), LabelMatcher::new(matcher).ok()?)));
        Self {
            matchers: matchers.collect(),
            needles: RequiredNeedles::default(),
            stages: Err(problem),
            bytes,
            room,
        }
    }

    /// The reason for which the query is not compiled.
    pub fn problem(&self) -> Option<&str> {
        self.stages.as_ref().err().map(String::as_str)
    }

    /// Whether the query is not compiled because it needs more room.
    pub fn is_too_large(&self) -> bool {
        self.bytes > self.room
    }

    /// Whether compiling the query with this room would give the same filter.
    pub fn is_same_with(&self, room: u64) -> bool {
        self.is_too_large() == (self.bytes > room)
    }

    /// Estimated memory of the compiled query.
    pub fn bytes(&self) -> u64 {
        if self.is_too_large() { 0 } else { self.bytes }
    }

    pub fn matchers(&self) -> &[(Matcher, LabelMatcher)] {
        &self.matchers
    }

    /// Texts that the line of a matching row contains.
    pub fn needles(&self) -> &RequiredNeedles {
        &self.needles
    }

    /// Whether all rows of a matching stream match.
    pub fn matches_all_rows(&self) -> bool {
        self.stages.as_ref().is_ok_and(Pipeline::is_empty)
    }

    pub fn matches_stream(&self, labels: &Labels) -> bool {
        let value = |matcher: &LabelMatcher| labels.get(matcher.name()).unwrap_or_default();
        self.matchers.iter().all(|(_, matcher)| matcher.matches(value(matcher).as_bytes()))
    }

    /// Takes rows of a matching stream, and returns the indexes of those that match. `now` is the time that templates see.
    ///
    /// Fails if a template exceeds a limit, because it is then unknown whether the row matches.
    pub fn matching_rows<'r>(
        &self,
        rows: impl IntoIterator<Item = InputRow<'r>>,
        now: Timestamp,
        budget: &Arc<QueryBudget>,
    ) -> Result<Vec<usize>, EvalError> {
        let stages = self.stages.as_ref().map_err(|problem| EvalError::Filter(problem.clone()))?;
        let mut work = Row::within(now, budget);
        let mut matching = Vec::new();
        for (place, row) in rows.into_iter().enumerate() {
            budget.check()?;
            row.load_into(&mut work);
            if stages.run(&mut work) {
                matching.push(place);
            }
            work.check()?;
            if work.has_hit_template_limit {
                return Err(EvalError::Filter(TEMPLATE_LIMIT.to_owned()));
            }
        }
        Ok(matching)
    }
}
