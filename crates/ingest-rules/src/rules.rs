//! The compiled rules of a tenant.

use larch_limits::{IngestAction, IngestRule, LimitsSettings, MAX_INGEST_RULES};
use larch_types::{Labels, Secret};

use crate::error::InvalidRule;
use crate::find::{Finder, Findings, MAX_DISTANCE};
use crate::gate::Gate;
use crate::rule_set::RuleSet;
use crate::sample::Sampler;
use crate::selector::Selector;
use crate::unescape::Unescaped;

/// Threads share them. A [`RuleRun`](crate::RuleRun) applies them.
#[derive(Debug)]
pub struct IngestRules {
    pub(crate) rules: Vec<CompiledRule>,
    pub(crate) key: Secret,
    pub(crate) finder: Finder,
    /// Has the literals of the selectors.
    pub(crate) gate: Gate,
    pub(crate) dropping: RuleSet,
    pub(crate) hiding: RuleSet,
    pub(crate) moving: RuleSet,
    pub(crate) with_filters: RuleSet,
    pub(crate) with_label_literals: RuleSet,
}

#[derive(Debug)]
pub(crate) struct CompiledRule {
    pub(crate) written: IngestRule,
    pub(crate) selector: Selector,
    pub(crate) sampler: Option<Sampler>,
}

impl IngestRules {
    /// Compiles `ingest_rules`. Large regexes can make this take a second.
    pub fn new(limits: &LimitsSettings) -> Result<Self, InvalidRule> {
        let mut rules = Vec::with_capacity(limits.ingest_rules.len());
        for rule in &limits.ingest_rules {
            let invalid = |reason: String| InvalidRule { rule: rule.name.clone(), reason };
            if rules.len() == MAX_INGEST_RULES {
                return Err(invalid(format!("a tenant can have at most {MAX_INGEST_RULES} rules")));
            }
            // With a known key, readers could try all short secrets.
            if rule.action.hides_values() && limits.ingest_rules_key.is_empty() {
                return Err(invalid("it needs a key; set ingest_rules_key".to_owned()));
            }
            let query = rule.query().map_err(|error| invalid(error.to_string()))?;
            rules.push(CompiledRule {
                selector: Selector::new(&query, limits).map_err(invalid)?,
                sampler: (rule.action == IngestAction::Sample).then(|| Sampler::new(rule)),
                written: rule.clone(),
            });
        }
        let those =
            |test: fn(&CompiledRule) -> bool| (0..rules.len()).filter(|at| test(&rules[*at])).collect();
        Ok(Self {
            key: limits.ingest_rules_key.clone(),
            finder: Finder::new(&limits.ingest_rules)?,
            gate: Gate::new(rules.iter().map(|rule| rule.selector.literals.clone()).enumerate()),
            dropping: those(|rule| rule.written.action.drops_lines()),
            hiding: those(|rule| rule.written.action.hides_values()),
            moving: those(|rule| rule.written.action == IngestAction::MoveToMetadata),
            with_filters: those(|rule| rule.selector.has_filters()),
            with_label_literals: those(|rule| {
                rule.selector.has_label_literals && !rule.selector.literals.is_empty()
            }),
            rules,
        })
    }

    /// Returns the rule at a place that a run has reported.
    pub fn rule(&self, place: usize) -> &IngestRule {
        &self.rules[place].written
    }

    /// Whether a rule may find a secret in a member of a JSON line by its name, and so would miss a copy of the value.
    pub fn may_name_member(&self, name: &str, value: &str) -> bool {
        self.finder.may_name_member(name, value)
    }

    /// Whether a rule hides a field by its path, and would miss a copy under another name. A line has the empty name.
    pub fn misses_copy(&self, field: &str, copy: &str) -> bool {
        let hiding = |name: &str| self.finder.rules_for_name(name.as_bytes(), self.hiding);
        !(hiding(field) - hiding(copy)).is_empty()
    }

    /// Whether a field such as `env.value` is hidden because of `env.name` or `env.key`. `value_of` looks up a field.
    pub fn hides_by_neighbour<'v>(&self, field: &str, value_of: impl Fn(&str) -> Option<&'v str>) -> bool {
        let Some(object) = field.strip_suffix("value").or(field.strip_suffix("Value")) else { return false };
        let mut names =
            ["name", "Name", "key", "Key"].iter().filter_map(|word| value_of(&format!("{object}{word}")));
        names.any(|name| {
            self.misses_copy(&name[name.floor_char_boundary(name.len().saturating_sub(MAX_DISTANCE))..], "")
        })
    }

    /// Whether a pattern or a field finds something in a value. It takes linear time.
    pub fn finds_in(&self, value: &str) -> bool {
        if self.hiding.is_empty() {
            return false;
        }
        let Ok(text) = Unescaped::new(value.as_bytes()) else { return true };
        let mut findings = Findings::new(&text);
        self.finder.find_without_regexes(&mut findings, self.hiding);
        !findings.finish().is_ok_and(|found| found.is_empty())
    }

    /// Returns those of the rules whose matchers select a stream.
    pub(crate) fn selecting(&self, rules: RuleSet, labels: &Labels) -> RuleSet {
        rules.places().filter(|rule| self.rules[*rule].selector.selects_stream(labels)).collect()
    }
}
