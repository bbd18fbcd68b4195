//! One search that rules out many rules at once, by the literals that each of them needs.

use aho_corasick::{AhoCorasick, MatchKind};
use larch_logql::{AnyOf, RequiredNeedles};
use memchr::memmem::Finder;

use crate::rule_set::RuleSet;

/// Literals of which a matching text contains at least one.
pub(crate) type Literals = Vec<Box<[u8]>>;

#[derive(Debug, Default)]
pub(crate) struct Gate {
    /// The rules with literals. The others may match any text.
    gated: RuleSet,
    /// Searches for all literals. Few texts contain one.
    any: Option<AhoCorasick>,
    literals: Vec<(Finder<'static>, usize)>,
}

impl Gate {
    pub(crate) fn new(rules: impl IntoIterator<Item = (usize, Literals)>) -> Self {
        let mut literals = Vec::new();
        for (rule, own) in rules {
            literals.extend(own.iter().map(|literal| (Finder::new(literal).into_owned(), rule)));
        }
        let texts = literals.iter().map(|(finder, _)| finder.needle());
        // With `LeftmostFirst`, the searcher can compare many bytes at once.
        let any = AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(texts).ok();
        Self { gated: literals.iter().map(|(_, rule)| *rule).collect(), any, literals }
    }

    /// Returns those of the rules that may match the text.
    pub(crate) fn pass(&self, rules: RuleSet, text: &[u8]) -> RuleSet {
        let mut passed = rules - self.gated;
        if passed == rules || self.any.as_ref().is_some_and(|any| !any.is_match(text)) {
            return passed;
        }
        for (finder, rule) in &self.literals {
            if (rules - passed).contains(*rule) && finder.find(text).is_some() {
                passed |= RuleSet::of(*rule);
            }
        }
        passed
    }
}

/// The group that probably rules out most texts. It is empty if no group can be searched quickly.
pub(crate) fn best_literals(required: RequiredNeedles) -> Literals {
    let is_exact = |group: &AnyOf| group.0.iter().all(|needle| !needle.ignore_ascii_case);
    let groups = required.0.into_iter().filter(is_exact);
    let best = groups.max_by_key(|group| group.0.iter().map(|needle| needle.bytes.len()).min());
    best.into_iter().flat_map(|group| group.0).map(|needle| needle.bytes).collect()
}
