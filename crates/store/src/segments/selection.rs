//! Selects streams and times for a query.
//!
//! Ingesters select streams in memory and in segment files, planners in stored segments. Both use the same
//! code, so that they agree on which streams match.
//!
//! A *pattern* is a matcher that does more than compare whole values, such as `pod=~"api-.*"`. Its duration, or that of the
//! query, can reveal a value letter by letter. So it must not run on a value that only hidden streams have. This module
//! applies the policy first. Where rows are expired or deleted, callers take [`StreamSelection::candidates`], remove the streams
//! without a visible row, and pass the others to [`StreamSelection::streams_among`].

use larch_logql::{LabelMatcher, QueryBudget, RegexError, needs_automaton};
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
    has_patterns: bool,
}

/// Matchers of one selector. A stream must match all of them. A pattern sees only streams that match those before it.
type Matchers = Vec<(Matcher, LabelMatcher)>;

/// Whether patterns are applied, or taken to match everything.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Patterns {
    Run,
    Skip,
}

/// Streams that can be selected by their labels. They are numbered from 0.
pub trait StreamIndex {
    type Error;

    fn streams(&self) -> u32;

    fn stream_id(&self, stream: u32) -> Result<StreamId, Self::Error>;

    /// Streams that match all selectors.
    fn select(&self, selectors: &[larch_segment::Selector<'_>]) -> Result<OrdinalSet, Self::Error>;

    /// Values of one label in these streams, sorted.
    fn values_of(&self, name: &str, streams: &OrdinalSet) -> Result<Vec<String>, Self::Error>;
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

    fn values_of(&self, name: &str, streams: &OrdinalSet) -> Result<Vec<String>, Corrupt> {
        self.values_of(name, streams)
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
        let any_of = compile(&selection.any_of)?;
        let policy = selection.policy.selectors().map(compile).transpose()?;
        let selectors = any_of.iter().chain(policy.iter().flatten());
        let has_patterns = selectors.flatten().any(|(_, compiled)| compiled.is_pattern());
        Ok(Self {
            any_of,
            policy,
            has_patterns,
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

    pub const fn has_patterns(&self) -> bool {
        self.has_patterns
    }

    /// Whether one stream is selected.
    pub fn has_stream(&self, labels: &Labels, id: StreamId) -> bool {
        let any = |any_of: &[Matchers]| any_of.iter().any(|all| all_match(all, labels));
        self.policy.as_deref().is_none_or(any)
            && (self.any_of.is_empty() || any(&self.any_of))
            && self.shard.is_none_or(|shard| shard.contains(id))
    }

    /// Returns false if the catalog entry proves that the segment has no selected row. The entry does not tell which of its
    /// values are hidden, so patterns run only if none can be.
    pub fn may_match(&self, entry: &SegmentEntry, has_hidden_rows: impl FnOnce() -> bool) -> bool {
        let may_match = |patterns| {
            let any = |any_of: &[Matchers]| {
                any_of.iter().any(|all| may_all_match(all, patterns, &entry.label_summaries))
            };
            (self.any_of.is_empty() || any(&self.any_of)) && self.policy.as_deref().is_none_or(any)
        };
        if entry.first >= self.end || entry.last < self.start {
            return false;
        }
        let skips = self.has_patterns && (self.policy.is_some() || has_hidden_rows());
        may_match(if skips { Patterns::Skip } else { Patterns::Run })
    }

    /// The selected streams. With patterns, the index must have no expired or deleted rows. Here and below, the result is
    /// incomplete if the budget is stopped.
    pub fn streams<I: StreamIndex>(&self, index: &I, budget: &QueryBudget) -> Result<OrdinalSet, I::Error> {
        if self.has_patterns && self.policy.is_some() {
            return self.streams_among(index, OrdinalSet::all(index.streams()), budget);
        }
        self.select(index, Patterns::Run, budget)
    }

    /// The streams that are selected if all patterns match.
    pub fn candidates<I: StreamIndex>(
        &self,
        index: &I,
        budget: &QueryBudget,
    ) -> Result<OrdinalSet, I::Error> {
        self.select(index, Patterns::Skip, budget)
    }

    /// Selects among some streams. Patterns see only the labels of these.
    pub fn streams_among<I: StreamIndex>(
        &self,
        index: &I,
        mut streams: OrdinalSet,
        budget: &QueryBudget,
    ) -> Result<OrdinalSet, I::Error> {
        if let Some(policy) = &self.policy {
            streams = matching_among(policy, index, &streams, budget)?;
        }
        if !self.any_of.is_empty() {
            streams = matching_among(&self.any_of, index, &streams, budget)?;
        }
        self.keep_shard(index, streams)
    }

    fn select<I: StreamIndex>(
        &self,
        index: &I,
        patterns: Patterns,
        budget: &QueryBudget,
    ) -> Result<OrdinalSet, I::Error> {
        let mut selected = if self.any_of.is_empty() {
            OrdinalSet::all(index.streams())
        } else {
            matching_any(&self.any_of, patterns, index, budget)?
        };
        if let Some(policy) = &self.policy {
            selected.keep(&matching_any(policy, patterns, index, budget)?);
        }
        self.keep_shard(index, selected)
    }

    fn keep_shard<I: StreamIndex>(&self, index: &I, mut streams: OrdinalSet) -> Result<OrdinalSet, I::Error> {
        if let Some(shard) = self.shard {
            for stream in streams.iter().collect::<Vec<u32>>() {
                if !shard.contains(index.stream_id(stream)?) {
                    streams.remove(stream);
                }
            }
        }
        Ok(streams)
    }
}

impl Patterns {
    fn includes(self, matcher: &LabelMatcher) -> bool {
        self == Self::Run || !matcher.is_pattern()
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

/// Returns false if the catalog entry proves that the selector of a delete request or of a retention period matches no
/// stream of the segment.
pub fn filter_may_match(matchers: &[(Matcher, LabelMatcher)], entry: &SegmentEntry) -> bool {
    may_all_match(matchers, Patterns::Run, &entry.label_summaries)
}

/// The streams that such a selector matches. The result is incomplete if the budget is stopped.
pub fn filter_streams(
    matchers: &[(Matcher, LabelMatcher)],
    index: &Index,
    budget: &QueryBudget,
) -> Result<OrdinalSet, Corrupt> {
    matching_all(matchers, Patterns::Run, index, budget)
}

fn matching_any<I: StreamIndex>(
    any_of: &[Matchers],
    patterns: Patterns,
    index: &I,
    budget: &QueryBudget,
) -> Result<OrdinalSet, I::Error> {
    let mut union = OrdinalSet::none(index.streams());
    for matchers in any_of {
        union.add(&matching_all(matchers, patterns, index, budget)?);
    }
    Ok(union)
}

fn matching_all<I: StreamIndex>(
    matchers: &[(Matcher, LabelMatcher)],
    patterns: Patterns,
    index: &I,
    budget: &QueryBudget,
) -> Result<OrdinalSet, I::Error> {
    let predicates: Vec<_> = matchers
        .iter()
        .map(|(_, compiled)| move |value: &str| !budget.is_stopped() && compiled.matches(value.as_bytes()))
        .collect();
    let mut selectors = Vec::with_capacity(matchers.len());
    for ((matcher, compiled), predicate) in matchers.iter().zip(&predicates) {
        let test = match matcher.op {
            _ if !patterns.includes(compiled) => continue,
            MatchOp::Equal => LabelTest::Is(&matcher.value),
            MatchOp::NotEqual => LabelTest::IsNot(&matcher.value),
            MatchOp::Regex | MatchOp::NotRegex => LabelTest::Passes(predicate),
        };
        selectors.push(larch_segment::Selector { name: &matcher.name, test });
    }
    index.select(&selectors)
}

/// Runs each pattern on the values of the streams that are left, and not on all values of the index.
fn matching_among<I: StreamIndex>(
    any_of: &[Matchers],
    index: &I,
    streams: &OrdinalSet,
    budget: &QueryBudget,
) -> Result<OrdinalSet, I::Error> {
    let mut union = OrdinalSet::none(streams.count());
    for matchers in any_of {
        let mut left = streams.clone();
        left.keep(&matching_all(matchers, Patterns::Skip, index, budget)?);
        for (_, pattern) in matchers.iter().filter(|(_, compiled)| compiled.is_pattern()) {
            if left.is_empty() {
                break;
            }
            let mut values = index.values_of(pattern.name(), &left)?;
            // Streams without the label have the empty value.
            values.insert(0, String::new());
            values.retain(|value| !budget.is_stopped() && pattern.matches(value.as_bytes()));
            let has_matched =
                |value: &str| values.binary_search_by(|known| known.as_str().cmp(value)).is_ok();
            let test = LabelTest::Passes(&has_matched);
            left.keep(&index.select(&[larch_segment::Selector { name: pattern.name(), test }])?);
        }
        union.add(&left);
    }
    Ok(union)
}

fn all_match(matchers: &Matchers, labels: &Labels) -> bool {
    matchers.iter().all(|(matcher, compiled)| {
        let value = labels.get(&matcher.name).unwrap_or_default();
        compiled.matches(value.as_bytes())
    })
}

/// Checks the values that the catalog lists for each label. Labels without a summary can have any value.
fn may_all_match(
    matchers: &[(Matcher, LabelMatcher)],
    patterns: Patterns,
    summaries: &[LabelSummary],
) -> bool {
    matchers.iter().filter(|(_, compiled)| patterns.includes(compiled)).all(|(matcher, compiled)| {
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
