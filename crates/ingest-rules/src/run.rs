//! Applies the rules to the streams and rows of one push.
//!
//! Every selector sees a row as it arrived, so no rule can hide a row from another one.

use std::cell::OnceCell;

use larch_limits::IngestRule;
use larch_types::Labels;

use crate::error::RuleError;
use crate::find::{is_name_of, object_of_value};
use crate::mask::{MaskKey, Place, is_mask};
use crate::meter::Meter;
use crate::replace::replace;
use crate::rule_set::RuleSet;
use crate::rules::IngestRules;
use crate::selector::IncomingRow;
use crate::unescape::Unescaped;

const SERVICE_NAME: &str = "service_name";

pub struct RuleRun<'r> {
    rules: &'r IngestRules,
    tenant: &'r str,
    key: OnceCell<MaskKey>,
    meter: Meter<'r>,
    counts: Vec<RuleCount>,
}

/// The rows that a rule has dropped or changed, and their bytes as they arrived.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RuleCount {
    pub lines: u64,
    pub bytes: u64,
}

/// The labels of a stream after the rules.
#[derive(Debug)]
pub struct ChangedLabels {
    pub kept: Vec<(String, String)>,
    /// These become metadata of each row.
    pub moved: Vec<(String, String)>,
    pub by: RuleSet,
}

/// A stream that a rule applies to.
#[derive(Debug)]
pub struct SelectedStream<'s> {
    labels: &'s Labels,
    rules: RuleSet,
    /// Rules with a literal in the labels. They may select any row.
    in_labels: RuleSet,
    relabelled_by: RuleSet,
}

#[derive(Debug, PartialEq, Eq)]
pub enum RowAction {
    Keep,
    Drop { rule: usize },
    Change(ChangedRow),
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChangedRow {
    pub line: Option<Vec<u8>>,
    /// New values, with the places of their pairs.
    pub metadata: Vec<(usize, Vec<u8>)>,
    pub by: RuleSet,
}

impl<'r> RuleRun<'r> {
    /// `must_stop` is asked about once for each 64 KB that are searched.
    pub fn new(rules: &'r IngestRules, tenant: &'r str, must_stop: &'r dyn Fn() -> bool) -> Self {
        let counts = vec![RuleCount::default(); rules.rules.len()];
        Self { rules, tenant, key: OnceCell::new(), meter: Meter::new(must_stop), counts }
    }

    pub fn rules(&self) -> &'r IngestRules {
        self.rules
    }

    /// All rules with their effect so far.
    pub fn counts(&self) -> impl Iterator<Item = (&'r IngestRule, RuleCount)> {
        self.rules.rules.iter().map(|rule| &rule.written).zip(self.counts.iter().copied())
    }

    /// Hides values in labels, and moves labels. Filters do not count here, because all rows of a stream share its labels.
    pub fn labels(&mut self, labels: &Labels) -> Result<Option<ChangedLabels>, RuleError> {
        let all = self.rules;
        let hiding = all.selecting(all.hiding, labels);
        let moving = all.selecting(all.moving, labels);
        let mut by = RuleSet::default();
        let mut hidden = Vec::new();
        for label in labels.iter().filter(|_| !hiding.is_empty()) {
            let name = label.name.as_bytes();
            let value = label.value.as_bytes();
            if let Some(masked) = self.hide_pair((name, value), b"", hiding, Place::Label, &mut by)? {
                hidden.push((label, String::from_utf8_lossy(&masked).into_owned()));
            }
        }
        let mut moved_names = Vec::new();
        for rule in moving.places() {
            for name in all.rule(rule).labels.iter().filter(|name| labels.get(name).is_some()) {
                moved_names.push(name.as_str());
                by |= RuleSet::of(rule);
            }
        }
        if by.is_empty() {
            return Ok(None);
        }
        let mut changed = ChangedLabels { kept: Vec::new(), moved: Vec::new(), by };
        for label in labels {
            // The service name is usually a copy of another label.
            let mask = hidden.iter().find(|(other, _)| {
                other.name == label.name || (&*label.name == SERVICE_NAME && other.value == label.value)
            });
            let pair = (label.name.to_string(), mask.map_or(&*label.value, |(_, mask)| mask).to_owned());
            if moved_names.contains(&&*label.name) {
                changed.moved.push(pair)
            } else {
                changed.kept.push(pair)
            }
        }
        Ok(Some(changed))
    }

    /// Takes the labels as they arrived, and the rules that have changed them. Returns `None` if no rule applies to its rows.
    pub fn stream<'s>(&self, labels: &'s Labels, relabelled_by: RuleSet) -> Option<SelectedStream<'s>> {
        let all = self.rules;
        let rules = all.selecting(all.dropping | all.hiding, labels);
        let mut in_labels = RuleSet::default();
        for label in labels {
            in_labels |= all.gate.pass(rules & all.with_label_literals, label.value.as_bytes());
        }
        (!(rules | relabelled_by).is_empty()).then_some(SelectedStream {
            labels,
            rules,
            in_labels,
            relabelled_by,
        })
    }

    pub fn row(&mut self, stream: &SelectedStream<'_>, row: IncomingRow<'_>) -> Result<RowAction, RuleError> {
        let all = self.rules;
        let pairs = row.metadata.iter().map(|(name, value)| name.len() + value.len());
        let bytes = row.line.len() + pairs.sum::<usize>();
        self.meter.spend(bytes)?;
        let mut possible = stream.in_labels | all.gate.pass(stream.rules, row.line);
        for (_, value) in row.metadata {
            possible |= all.gate.pass((stream.rules & all.with_label_literals) - possible, value);
        }
        if (possible | stream.relabelled_by).is_empty() {
            return Ok(RowAction::Keep);
        }
        for rule in (possible & all.dropping).places() {
            if self.selects(rule, stream.labels, row)? && !self.is_sampled(rule, stream.labels, row)? {
                self.count(RuleSet::of(rule), bytes);
                return Ok(RowAction::Drop { rule });
            }
        }
        let mut hiding = possible & all.hiding;
        for rule in (hiding & all.with_filters).places() {
            if !self.selects(rule, stream.labels, row)? {
                hiding = hiding - RuleSet::of(rule);
            }
        }
        let changed = if hiding.is_empty() { ChangedRow::default() } else { self.hide_row(row, hiding)? };
        self.count(changed.by | stream.relabelled_by, bytes);
        Ok(if changed.by.is_empty() { RowAction::Keep } else { RowAction::Change(changed) })
    }

    fn selects(&mut self, rule: usize, labels: &Labels, row: IncomingRow<'_>) -> Result<bool, RuleError> {
        self.meter.spend(row.line.len())?;
        let rule = &self.rules.rules[rule];
        rule.selector.selects_row(labels, row).map_err(|_| RuleError::TooCostly(rule.written.name.clone()))
    }

    fn is_sampled(&self, rule: usize, labels: &Labels, row: IncomingRow<'_>) -> Result<bool, RuleError> {
        self.rules.rules[rule].sampler.as_ref().map_or(Ok(false), |sampler| sampler.keeps(labels, row))
    }

    fn count(&mut self, rules: RuleSet, bytes: usize) {
        for rule in rules.places() {
            self.counts[rule].lines += 1;
            self.counts[rule].bytes += bytes as u64;
        }
    }

    fn hide_row(&mut self, row: IncomingRow<'_>, rules: RuleSet) -> Result<ChangedRow, RuleError> {
        let mut changed = ChangedRow::default();
        changed.line =
            self.hide_in_text(b"", row.line, rules, Place::Line(row.timestamp), &mut changed.by)?;
        for (index, (name, value)) in row.metadata.iter().enumerate() {
            let meaning = self.meaning_of(name, row)?;
            let masked = self.hide_pair(
                (name, value),
                meaning,
                rules,
                Place::Metadata(row.timestamp),
                &mut changed.by,
            )?;
            changed.metadata.extend(masked.map(|masked| (index, masked)));
        }
        Ok(changed)
    }

    /// With `env_name=DB_PASSWORD`, the metadata `env_value` means `DB_PASSWORD`. Empty for most names.
    fn meaning_of<'m>(&mut self, name: &[u8], row: IncomingRow<'m>) -> Result<&'m [u8], RuleError> {
        let Some(object) = object_of_value(name) else { return Ok(b"") };
        self.meter.spend(row.metadata.len() * name.len())?;
        // Of two pairs with one name, the last is stored.
        let pair = row.metadata.iter().rfind(|(other, _)| is_name_of(object, other));
        let meaning = pair.map_or(&b""[..], |pair| pair.1);
        self.meter.spend(meaning.len())?;
        Ok(meaning)
    }

    /// Returns the new value of a label or of metadata, and adds the rules that have changed it to `by`.
    fn hide_pair(
        &mut self,
        (name, value): (&[u8], &[u8]),
        meaning: &[u8],
        rules: RuleSet,
        place: Place,
        by: &mut RuleSet,
    ) -> Result<Option<Vec<u8>>, RuleError> {
        if value.is_empty() || is_mask(value) {
            return Ok(None);
        }
        let finder = &self.rules.finder;
        let naming = finder.rules_for_name(name, rules) | finder.rules_for_name(meaning, rules);
        let Some(mut rule) = finder.strictest(naming) else {
            return self.hide_in_text(name, value, rules, place, by);
        };
        self.meter.spend(value.len())?;
        let text = Unescaped::new(value)?;
        let mut mask = Vec::new();
        if !finder.redacting.contains(rule) {
            // As in a line, a mask wins over a pseudonym.
            let found = finder.find(name, &text, rules & finder.redacting, &mut self.meter)?;
            rule = found.iter().find(|one| one.range.len() == text.bytes.len()).map_or(rule, |one| one.rule);
        }
        self.write_mask(&mut mask, rule, value, &text.bytes, place);
        *by |= RuleSet::of(rule);
        Ok(Some(mask))
    }

    fn hide_in_text(
        &mut self,
        name: &[u8],
        raw: &[u8],
        rules: RuleSet,
        place: Place,
        by: &mut RuleSet,
    ) -> Result<Option<Vec<u8>>, RuleError> {
        self.meter.spend(raw.len())?;
        let finder = &self.rules.finder;
        let text = Unescaped::new(raw)?;
        let found = finder.find(name, &text, rules, &mut self.meter)?;
        if found.is_empty() {
            return Ok(None);
        }
        Ok(Some(replace(&text, found, finder.redacting, |out, found| {
            let written = &raw[text.raw_range(&found.range)];
            self.write_mask(out, found.rule, written, &text.bytes[found.range.clone()], place);
            *by |= RuleSet::of(found.rule);
        })))
    }

    /// All spellings of a value get one pseudonym, but different masks.
    fn write_mask(&self, out: &mut Vec<u8>, rule: usize, written: &[u8], unescaped: &[u8], place: Place) {
        let key = self.key.get_or_init(|| MaskKey::new(&self.rules.key, self.tenant));
        if self.rules.finder.redacting.contains(rule) {
            key.write_redacted(out, written, place);
        } else {
            key.write_pseudonym(out, unescaped);
        }
    }
}
