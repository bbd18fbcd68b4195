//! Selects streams and times for a query.
//!
//! Ingesters select streams in memory and in segment files, planners in stored segments. Both use the same
//! code, so that they agree on which streams match.

use larch_logql::{LabelMatcher, QueryBudget, RegexError, RowFilter, needs_automaton};
use larch_proto::{LabelSummary, NeedleGroup, SegmentEntry, Selection, Selector};
use larch_segment::{Corrupt, Index, LabelTest, OrdinalSet};
use larch_types::{ErrorKind, Labels, MatchOp, Matcher, StreamId, StreamShard, Timestamp};

/// Each matcher or needle is another pass over labels or lines. Handwritten queries have a few.
const MAX_CHEAP_TERMS: usize = 32;

/// A longer regex may take more than a millisecond to parse.
const MAX_CHEAP_BYTES: usize = 2 << 10;

/// A compiled [`Selection`]: streams by label matchers, access policy and shard, and a time range.
#[derive(Debug)]
pub struct StreamSelection {
    /// Empty selects all streams.
    any_of: Vec<Matchers>,
    /// Selectors of the caller's access policy. `None` allows all streams.
    policy: Option<Vec<Matchers>>,
    /// Included.
    pub start: Timestamp,
    /// Not included.
    pub end: Timestamp,
    shard: Option<StreamShard>,
    is_costly: bool,
}

/// Matchers of one selector. A stream must match all of them.
type Matchers = Vec<(Matcher, LabelMatcher)>;

/// Streams that can be selected by their labels. They are numbered from 0.
pub trait StreamIndex {
    type Error;

    fn streams(&self) -> u32;

    fn stream_id(&self, stream: u32) -> Result<StreamId, Self::Error>;

    /// Streams that match all selectors.
    fn select(&self, selectors: &[larch_segment::Selector<'_>]) -> Result<OrdinalSet, Self::Error>;
}

impl StreamIndex for Index {
    type Error = Corrupt;

    fn streams(&self) -> u32 {
        self.streams()
    }

    fn stream_id(&self, stream: u32) -> Result<StreamId, Corrupt> {
        self.stream_id(stream)
    }

    fn select(&self, selectors: &[larch_segment::Selector<'_>]) -> Result<OrdinalSet, Corrupt> {
        self.select(selectors)
    }
}

/// Error for a selection or needles that cannot be compiled.
#[derive(Debug, thiserror::Error)]
pub enum CompileError {
    #[error(transparent)]
    Matcher(#[from] RegexError),
    #[error(transparent)]
    Needles(#[from] aho_corasick::BuildError),
}

impl CompileError {
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::Invalid
    }
}

/// Whether compiling and applying the selection and the needles may take much longer than reading the rows. They must then
/// not run on async threads.
pub fn is_costly(selection: &Selection, needles: &[NeedleGroup]) -> bool {
    let selectors = selection.any_of.iter().chain(selection.policy.selectors().unwrap_or_default());
    let mut matchers = selectors.flat_map(|selector| &selector.matchers);
    let needles = needles.iter().flat_map(NeedleGroup::lengths);
    let lengths = matchers.clone().map(|matcher| matcher.value.len()).chain(needles);
    lengths.clone().count() > MAX_CHEAP_TERMS
        || lengths.sum::<usize>() > MAX_CHEAP_BYTES
        || matchers.any(needs_automaton)
}

impl StreamSelection {
    pub fn new(selection: &Selection) -> Result<Self, CompileError> {
        Ok(Self {
            any_of: compile(&selection.any_of)?,
            policy: selection.policy.selectors().map(compile).transpose()?,
            start: selection.start,
            end: selection.end,
            shard: selection.shard,
            is_costly: is_costly(selection, &[]),
        })
    }

    /// See [`is_costly`].
    pub const fn is_costly(&self) -> bool {
        self.is_costly
    }

    pub const fn range(&self) -> (Timestamp, Timestamp) {
        (self.start, self.end)
    }

    pub fn has_time(&self, time: Timestamp) -> bool {
        self.start <= time && time < self.end
    }

    /// Whether one stream is selected.
    pub fn has_stream(&self, labels: &Labels, id: StreamId) -> bool {
        let is_selected = self.any_of.is_empty() || self.any_of.iter().any(|all| all_match(all, labels));
        let is_allowed =
            self.policy.as_ref().is_none_or(|policy| policy.iter().any(|all| all_match(all, labels)));
        is_selected && is_allowed && self.shard.is_none_or(|shard| shard.contains(id))
    }

    /// Returns false if the catalog entry proves that the segment has no selected row.
    pub fn may_match(&self, entry: &SegmentEntry) -> bool {
        let summaries = &entry.label_summaries;
        let any = |any_of: &[Matchers]| any_of.iter().any(|all| may_all_match(all, summaries));
        entry.first < self.end
            && entry.last >= self.start
            && (self.any_of.is_empty() || any(&self.any_of))
            && self.policy.as_ref().is_none_or(|policy| any(policy))
    }

    /// The selected streams of an index. The result is incomplete if the budget is stopped.
    pub fn streams<I: StreamIndex>(&self, index: &I, budget: &QueryBudget) -> Result<OrdinalSet, I::Error> {
        let mut selected = if self.any_of.is_empty() {
            OrdinalSet::all(index.streams())
        } else {
            matching_any(&self.any_of, index, budget)?
        };
        if let Some(policy) = &self.policy {
            selected.keep(&matching_any(policy, index, budget)?);
        }
        if let Some(shard) = self.shard {
            for stream in selected.iter().collect::<Vec<u32>>() {
                if !shard.contains(index.stream_id(stream)?) {
                    selected.remove(stream);
                }
            }
        }
        Ok(selected)
    }
}

fn compile(selectors: &[Selector]) -> Result<Vec<Matchers>, RegexError> {
    let mut any_of = Vec::with_capacity(selectors.len());
    for selector in selectors {
        let mut matchers = Vec::with_capacity(selector.matchers.len());
        for matcher in &selector.matchers {
            matchers.push((matcher.clone(), LabelMatcher::new(matcher)?));
        }
        any_of.push(matchers);
    }
    Ok(any_of)
}

/// Returns false if the catalog entry proves that the filter matches no stream of the segment.
pub fn filter_may_match(filter: &RowFilter, entry: &SegmentEntry) -> bool {
    may_all_match(filter.matchers(), &entry.label_summaries)
}

/// The streams that a filter matches. The result is incomplete if the budget is stopped.
pub fn filter_streams(
    filter: &RowFilter,
    index: &Index,
    budget: &QueryBudget,
) -> Result<OrdinalSet, Corrupt> {
    if filter.matchers().is_empty() {
        return Ok(OrdinalSet::all(index.streams()));
    }
    matching_all(filter.matchers(), index, budget)
}

fn matching_any<I: StreamIndex>(
    any_of: &[Matchers],
    index: &I,
    budget: &QueryBudget,
) -> Result<OrdinalSet, I::Error> {
    let mut union = OrdinalSet::none(index.streams());
    for matchers in any_of {
        union.add(&matching_all(matchers, index, budget)?);
    }
    Ok(union)
}

fn matching_all<I: StreamIndex>(
    matchers: &[(Matcher, LabelMatcher)],
    index: &I,
    budget: &QueryBudget,
) -> Result<OrdinalSet, I::Error> {
    let predicates: Vec<_> = matchers
        .iter()
        .map(|(_, compiled)| move |value: &str| !budget.is_stopped() && compiled.matches(value.as_bytes()))
        .collect();
    let mut selectors = Vec::with_capacity(matchers.len());
    for ((matcher, _), predicate) in matchers.iter().zip(&predicates) {
        let test = match matcher.op {
            MatchOp::Equal => LabelTest::Is(&matcher.value),
            MatchOp::NotEqual => LabelTest::IsNot(&matcher.value),
            MatchOp::Regex | MatchOp::NotRegex => LabelTest::Passes(predicate),
        };
        selectors.push(larch_segment::Selector { name: &matcher.name, test });
    }
    index.select(&selectors)
}

fn all_match(matchers: &Matchers, labels: &Labels) -> bool {
    matchers.iter().all(|(matcher, compiled)| {
        let value = labels.get(&matcher.name).unwrap_or_default();
        compiled.matches(value.as_bytes())
    })
}

/// Checks the values that the catalog lists for each label. Labels without a summary can have any value.
fn may_all_match(matchers: &[(Matcher, LabelMatcher)], summaries: &[LabelSummary]) -> bool {
    matchers.iter().all(|(matcher, compiled)| {
        let summary = summaries.iter().find(|summary| summary.name == matcher.name);
        summary.is_none_or(|summary| summary.values.iter().any(|value| compiled.matches(value.as_bytes())))
    })
}

#[cfg(test)]
mod tests {
    use larch_proto::AccessPolicy;

    use super::*;

    /// Live tails select their streams one by one.
    #[test]
    #[cfg(debug_assertions)]
    fn regexes_run_only_on_streams_that_the_policy_allows() {
        let selector = |text| vec![Selector { matchers: larch_logql::parse_selector(text).unwrap() }];
        let selection = Selection {
            any_of: selector(r#"{pod=~"p-.+"}"#),
            policy: AccessPolicy::AnyOf(selector(r#"{env="dev"}"#)),
            start: Timestamp::MIN,
            end: Timestamp::MAX,
            shard: None,
        };
        let selection = StreamSelection::new(&selection).unwrap();
        let watch = larch_logql::EvaluationWatch::start();
        for (stream, want) in [(r#"{env="dev", pod="p-ann"}"#, true), (r#"{env="prod", pod="p-zoe"}"#, false)]
        {
            assert_eq!(selection.has_stream(&stream.parse().unwrap(), StreamId::of_canonical(stream)), want);
        }
        assert_eq!((watch.count("ann"), watch.count("zoe")), (1, 0));
    }

    #[test]
    fn common_selectors_are_cheap() {
        let many = format!(r#"{{a="b"{}}}"#, r#",a!="c""#.repeat(MAX_CHEAP_TERMS));
        for (selector, want) in
            [(r#"{a="b", c=~".+", d!~"x|y", e=~".*"}"#, false), (r"{a=~`\pL{100}`}", true), (&many, true)]
        {
            let any_of = vec![Selector { matchers: larch_logql::parse_selector(selector).unwrap() }];
            let selection = Selection {
                any_of,
                policy: AccessPolicy::Unrestricted,
                start: Timestamp::MIN,
                end: Timestamp::MAX,
                shard: None,
            };
            assert_eq!(is_costly(&selection, &[]), want, "{selector}");
        }
    }
}
