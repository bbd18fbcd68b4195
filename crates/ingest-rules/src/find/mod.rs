//! Finds the values that rules hide.
//!
//! Each built-in pattern is searched once, however many rules name it. Each search jumps from one rare byte to the next,
//! and takes linear time.

mod addresses;
mod cards;
mod found;
mod lists;
mod markers;
mod names;
mod neighbours;
mod parents;
mod statements;
mod tokens;
mod urls;
mod values;
mod words;

use larch_limits::{BuiltInPattern, IngestAction, IngestRule};
use larch_logql::{LineFilter, LineOp, LineOperand, compile_for_template, line_search};
use larch_template::Matcher;

use crate::error::{InvalidRule, RuleError};
use crate::gate::{Gate, best_literals};
use crate::meter::Meter;
use crate::rule_set::RuleSet;
use crate::unescape::Unescaped;

pub(crate) use found::{Findings, Found, Shape};
use markers::Markers;
pub(crate) use names::Names;
pub(crate) use neighbours::{MAX_DISTANCE, is_name_of, object_of_value};

/// The worst case of one search, as for a template. A regex of 4,000 states may search a line of 256 KB.
const MAX_REGEX_STEPS: usize = 1_000_000;

/// The name of the group that a regex hides.
const VALUE_GROUP: &str = "value";

/// The searches of all rules that hide values.
#[derive(Debug)]
pub(crate) struct Finder {
    pub(crate) redacting: RuleSet,
    /// The rules that name each built-in pattern.
    patterns: Vec<(BuiltInPattern, RuleSet)>,
    names: Names,
    markers: Markers,
    regexes: Vec<RuleRegex>,
    with_regex: RuleSet,
    regex_gate: Gate,
}

#[derive(Debug)]
struct RuleRegex {
    rule: usize,
    name: String,
    matcher: Matcher,
    group: Option<usize>,
}

impl Finder {
    pub(crate) fn new(rules: &[IngestRule]) -> Result<Self, InvalidRule> {
        let mut names = Names::default();
        let mut regexes = Vec::new();
        let mut literals = Vec::new();
        let mut patterns: Vec<(BuiltInPattern, RuleSet)> = Vec::new();
        for (place, rule) in rules.iter().enumerate() {
            for pattern in &rule.patterns {
                names.add_pattern(*pattern, place);
                match patterns.iter_mut().find(|(known, _)| known == pattern) {
                    Some((_, naming)) => *naming |= RuleSet::of(place),
                    None => patterns.push((*pattern, RuleSet::of(place))),
                }
            }
            for field in &rule.fields {
                names.add_field(field, place);
            }
            if !rule.regex.is_empty() {
                regexes.push(RuleRegex::new(place, rule)?);
                let operands = vec![LineOperand::Text(rule.regex.as_str().into())];
                let search = line_search(&LineFilter { op: LineOp::Regex, operands });
                literals.push((place, best_literals(search.required)));
            }
        }
        Ok(Self {
            redacting: (0..rules.len()).filter(|rule| rules[*rule].action == IngestAction::Redact).collect(),
            patterns,
            names,
            markers: Markers::new(),
            with_regex: regexes.iter().map(|regex| regex.rule).collect(),
            regexes,
            regex_gate: Gate::new(literals),
        })
    }

    /// Returns those of the rules that hide the whole value of a label or of metadata.
    pub(crate) fn rules_for_name(&self, name: &[u8], rules: RuleSet) -> RuleSet {
        self.names.rules_for_path(name, rules)
    }

    pub(crate) fn may_name_member(&self, name: &str, value: &str) -> bool {
        self.names.may_name_member(name, value)
    }

    /// `name` is that of the label or metadata with this text, and empty for a line.
    pub(crate) fn find(
        &self,
        name: &[u8],
        text: &Unescaped<'_>,
        rules: RuleSet,
        meter: &mut Meter<'_>,
    ) -> Result<Vec<Found>, RuleError> {
        let mut findings = Findings::named(name, text);
        self.find_without_regexes(&mut findings, rules);
        let possible = self.regex_gate.pass(rules & self.with_regex, &text.bytes);
        for regex in self.regexes.iter().filter(|regex| possible.contains(regex.rule)) {
            regex.find(&mut findings, meter)?;
        }
        findings.finish()
    }

    pub(crate) fn find_without_regexes(&self, findings: &mut Findings<'_, '_>, rules: RuleSet) {
        self.names.find(findings, rules, |naming| self.strictest(naming));
        let mut tokens = None;
        let mut passwords = None;
        for (pattern, naming) in &self.patterns {
            let Some(rule) = self.strictest(*naming & rules) else { continue };
            match pattern {
                BuiltInPattern::Token => tokens = Some(rule),
                BuiltInPattern::Password => passwords = Some(rule),
                BuiltInPattern::Email => addresses::find_emails(findings, rule),
                BuiltInPattern::Ip => addresses::find_ips(findings, rule),
                BuiltInPattern::Card => cards::find_cards(findings, rule),
            }
        }
        if let Some(rule) = passwords {
            lists::find_curl_passwords(findings, rule);
        }
        if let Some(rule) = tokens {
            tokens::find_tokens(findings, rule);
        }
        self.markers.find(findings, tokens, passwords);
    }

    /// A mask reveals less than a pseudonym.
    pub(crate) fn strictest(&self, rules: RuleSet) -> Option<usize> {
        (rules & self.redacting).first().or(rules.first())
    }
}

impl RuleRegex {
    fn new(place: usize, rule: &IngestRule) -> Result<Self, InvalidRule> {
        let regex = compile_for_template(&rule.regex)
            .map_err(|error| InvalidRule { rule: rule.name.clone(), reason: error.message })?;
        let group = regex.names.iter().position(|name| name.as_deref() == Some(VALUE_GROUP));
        Ok(Self { rule: place, name: rule.name.clone(), matcher: regex.matcher, group })
    }

    fn find(&self, findings: &mut Findings<'_, '_>, meter: &mut Meter<'_>) -> Result<(), RuleError> {
        let text = &*findings.text.bytes;
        if self.matcher.group_steps(text.len()) > MAX_REGEX_STEPS {
            return Err(RuleError::TooCostly(self.name.clone()));
        }
        meter.spend(text.len())?;
        for found in self.matcher.find_iter(text) {
            // The search for the next match may read all of the rest.
            meter.spend(text.len() - found.start)?;
            let value = match self.group {
                Some(group) => self.matcher.groups(text, found).get(group),
                None => Some(found),
            };
            findings.add(value.unwrap_or_default(), self.rule, Shape::Loose);
        }
        Ok(())
    }
}
