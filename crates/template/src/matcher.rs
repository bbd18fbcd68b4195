//! Regex search with bounded memory.
//!
//! An automaton fills tables while it searches. To find groups, it needs a cell for each pair of a state and
//! a group: 4,000 copies of `(.?)` take 5 GB. So the search uses two automata. Take `(\d+)ms` and the text
//! `took 35ms`. The first automaton ignores groups, finds `35ms`, and keeps its tables for the next text. The
//! second one searches only `35ms`, finds the group `35`, and drops its tables.

use std::ops::Range;

use regex_automata::meta::{self, BuildError, Config};
use regex_automata::nfa::thompson::WhichCaptures;
use regex_automata::util::{captures::Captures, syntax};
use regex_automata::{Anchored, Input, PatternID};

/// Maximum nesting of parentheses. Callers allow far fewer, but one of theirs may become several here.
const NEST_LIMIT: u32 = 2_000;

/// At worst, a search visits each state for each byte of the text. It takes a step for this product of their sizes.
/// Most searches are far faster than that, so the price is low: a regex of 4,000 states may search a line of 256 KB, and the
/// slowest permitted search takes about ten seconds.
const SEARCH_BYTES_PER_STEP: usize = 32 << 10;

/// Copying the positions of this many groups takes as long as visiting a state.
const GROUPS_PER_STATE: usize = 16;

/// Why a text is no usable [`Regex`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompileError {
    pub message: String,
    /// Whether the regex is valid, but exceeds a limit.
    pub is_too_large: bool,
    /// The time that case folding took before the failure, in steps.
    pub folding_steps: usize,
}

impl CompileError {
    pub fn invalid(message: String) -> Self {
        Self { message, is_too_large: false, folding_steps: 0 }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MatcherLimits {
    /// Maximum size of a compiled automaton.
    pub program_bytes: usize,
    /// Maximum size of the tables that a thread keeps for each of the two directions of the search. If they
    /// are too small, the search is slower.
    pub table_bytes: usize,
}

/// A compiled regex, in the syntax of the `regex` crate.
#[derive(Debug, Clone)]
pub struct Matcher {
    finder: meta::Regex,
    /// `None` if groups are not needed.
    group_finder: Option<meta::Regex>,
    /// Estimated size of the states.
    state_bytes: usize,
}

/// A compiled regex of a template.
#[derive(Debug, Clone)]
pub struct Regex {
    pub matcher: Matcher,
    /// Names of the groups by number. Number 0 is the whole match and has no name.
    pub names: Vec<Option<Box<str>>>,
    /// The time that case folding took, in steps. The size of the program does not show it.
    pub folding_steps: usize,
}

/// The positions of a match's groups.
#[derive(Debug)]
pub struct Groups(Captures);

impl Matcher {
    /// Without `has_groups`, `groups` returns none.
    pub fn new(regex: &str, has_groups: bool, limits: MatcherLimits) -> Result<Self, Box<BuildError>> {
        let common = Config::new().utf8_empty(false).nfa_size_limit(Some(limits.program_bytes));
        // The backtracker's stack would otherwise keep the size that the longest text needed.
        let finder = common
            .clone()
            .which_captures(WhichCaptures::Implicit)
            .hybrid_cache_capacity(limits.table_bytes)
            .onepass(false)
            .backtrack(false);
        let group_finder = common.hybrid(false).auto_prefilter(false);
        let finder = build(regex, finder)?;
        let group_finder = if has_groups { Some(build(regex, group_finder)?) } else { None };
        // Both have the same states, and either may have large tables that only make it faster.
        let state_bytes =
            finder.memory_usage().min(group_finder.as_ref().map_or(usize::MAX, meta::Regex::memory_usage));
        Ok(Self { finder, group_finder, state_bytes })
    }

    /// The worst case of searching a text of this length, in steps of a template.
    pub(crate) fn search_steps(&self, bytes: usize) -> usize {
        bytes.saturating_mul(self.state_bytes) / SEARCH_BYTES_PER_STEP
    }

    /// The same for finding the groups of a match of this length.
    pub fn group_steps(&self, bytes: usize) -> usize {
        let groups = self.group_finder.as_ref().map_or(0, meta::Regex::captures_len);
        self.search_steps((bytes + 1).saturating_mul(GROUPS_PER_STATE + groups)) / GROUPS_PER_STATE
    }

    pub fn is_match(&self, text: &[u8]) -> bool {
        self.finder.is_match(text)
    }

    /// Returns the leftmost match that begins at `from` or later.
    pub fn find_at(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        self.finder.find(Input::new(text).range(from..)).map(|found| found.range())
    }

    /// Returns all matches. They do not overlap.
    pub fn find_iter<'m>(&'m self, text: &'m [u8]) -> impl Iterator<Item = Range<usize>> + 'm {
        self.finder.find_iter(text).map(|found| found.range())
    }

    /// Returns the groups of a match of this matcher.
    pub fn groups(&self, text: &[u8], found: Range<usize>) -> Groups {
        let Some(finder) = &self.group_finder else {
            return Groups(self.finder.create_captures());
        };
        let mut groups = finder.create_captures();
        let input = Input::new(text).range(found).anchored(Anchored::Yes);
        finder.search_captures_with(&mut finder.create_cache(), &input, &mut groups);
        Groups(groups)
    }

    /// Size of the automata, without the tables of searches.
    pub(crate) fn program_bytes(&self) -> usize {
        self.finder.memory_usage() + self.group_finder.as_ref().map_or(0, meta::Regex::memory_usage)
    }

    /// Names of the groups, by number. Group 0 is the whole match and has none.
    pub(crate) fn group_names(&self) -> Vec<Option<Box<str>>> {
        let info = self.group_finder.as_ref().unwrap_or(&self.finder).group_info();
        info.pattern_names(PatternID::ZERO).map(|name| name.map(Into::into)).collect()
    }
}

impl Groups {
    /// `None` if the group did not match. Group 0 is the whole match.
    pub fn get(&self, index: usize) -> Option<Range<usize>> {
        self.0.get_group(index).map(|group| group.range())
    }
}

fn build(regex: &str, config: Config) -> Result<meta::Regex, Box<BuildError>> {
    let syntax = syntax::Config::new().utf8(false).nest_limit(NEST_LIMIT);
    meta::Regex::builder().configure(config).syntax(syntax).build(regex).map_err(Box::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: MatcherLimits = MatcherLimits { program_bytes: 1 << 20, table_bytes: 1 << 20 };

    #[test]
    fn groups_of_each_match() {
        let matcher = Matcher::new(r"(\d+)(k)?m\b", true, LIMITS).unwrap();
        let text = b"5km 7m 8max";
        let found: Vec<_> = matcher.find_iter(text).collect();
        assert_eq!(found, [0..3, 4..6]);
        assert_eq!(matcher.find_at(text, 1), Some(4..6));
        let first = matcher.groups(text, 0..3);
        assert_eq!([first.get(0), first.get(1), first.get(2)], [Some(0..3), Some(0..1), Some(1..2)]);
        let second = matcher.groups(text, 4..6);
        assert_eq!([second.get(1), second.get(2), second.get(3)], [Some(4..5), None, None]);
    }

    #[test]
    fn large_programs_are_refused() {
        let limits = MatcherLimits { program_bytes: 10_000, ..LIMITS };
        assert!(Matcher::new("x{100}", true, limits).is_ok());
        assert!(Matcher::new("x{1000}", true, limits).is_err());
    }
}
