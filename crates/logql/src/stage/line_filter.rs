//! Line filters: `|=`, `!=`, `|~`, `!~`, `|>` and `!>`.

use aho_corasick::AhoCorasick;
use memchr::memmem;

use crate::ast::{LineOp, LineOperand};
use crate::pattern::Pattern;
use crate::regex::{Flavor, Regex, searcher};
use crate::stage::pattern::PatternTest;
use crate::stage::{IpPattern, Row, StageError};

/// A filter matches if one of its operands matches, or, if it is negated, if none does.
#[derive(Debug, Clone)]
pub struct LineFilter {
    negated: bool,
    tests: Vec<Test>,
}

#[derive(Debug, Clone)]
enum Test {
    Always,
    Contains(Box<memmem::Finder<'static>>),
    ContainsAny(AhoCorasick),
    Regex(Box<Regex>),
    Ip(IpPattern),
    Pattern(PatternTest),
}

impl LineFilter {
    /// Builds a filter from an operator and its operands: `|= "a" or "b"` has two.
    pub fn new(op: LineOp, operands: &[LineOperand]) -> Result<Self, StageError> {
        let is_regex = matches!(op, LineOp::Regex | LineOp::NotRegex);
        let is_pattern = matches!(op, LineOp::Pattern | LineOp::NotPattern);
        let mut tests = Vec::new();
        let mut texts: Vec<Box<[u8]>> = Vec::new();
        for operand in operands {
            match operand {
                LineOperand::Text(text) if is_pattern => {
                    let pattern = Pattern::for_filter(text.as_bytes())?;
                    tests.push(Test::Pattern(PatternTest::new(pattern.parts())));
                }
                LineOperand::Text(text) if text.is_empty() => tests.push(Test::Always),
                LineOperand::Text(text) if is_regex => {
                    tests.push(Test::Regex(Box::new(Regex::from_bytes(text.as_bytes(), Flavor::Search)?)));
                }
                LineOperand::Text(text) => texts.push(text.as_bytes().into()),
                LineOperand::Ip(_) if is_regex || is_pattern => return Err(StageError::IpOperation),
                LineOperand::Ip(pattern) => tests.push(Test::Ip(IpPattern::parse(pattern)?)),
            }
        }
        // Text searches are cheap and run first.
        let mut all = contains(texts);
        all.append(&mut tests);
        Ok(Self { negated: op.is_negative(), tests: all })
    }

    /// Returns whether the row stays.
    pub fn run(&self, row: &Row<'_>) -> bool {
        for test in &self.tests {
            if test.holds(row.line()) {
                return !self.negated;
            }
            if row.is_stopped() {
                return true;
            }
        }
        self.negated
    }

    pub fn keeps(&self, line: &[u8]) -> bool {
        self.tests.iter().any(|test| test.holds(line)) != self.negated
    }
}

/// Searches for all texts at once. An automaton is too large only for gigabytes of text.
fn contains(texts: Vec<Box<[u8]>>) -> Vec<Test> {
    let one = |text: &[u8]| Test::Contains(Box::new(memmem::Finder::new(text).into_owned()));
    if texts.len() > 1
        && let Ok(searcher) = searcher(&texts)
    {
        return vec![Test::ContainsAny(searcher)];
    }
    texts.iter().map(|text| one(text)).collect()
}

impl Test {
    fn holds(&self, line: &[u8]) -> bool {
        match self {
            Self::Always => true,
            Self::Contains(finder) => finder.find(line).is_some(),
            Self::ContainsAny(searcher) => searcher.is_match(line),
            Self::Regex(regex) => regex.is_match(line),
            Self::Ip(pattern) => pattern.is_in(line),
            Self::Pattern(pattern) => pattern.matches(line),
        }
    }
}
