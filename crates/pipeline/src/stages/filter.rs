//! Stages that select or drop lines: `match`, `drop`, `sampling` and `limit`.

use std::sync::Arc;

use larch_config::Problem;
use larch_logql::stage::LineFilter;
use larch_logql::{LabelMatcher, build_line_filter, parse_any_log};
use larch_types::{Span, Timestamp};
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128};

use crate::counters::{Count, Counters};
use crate::entry::Entry;
use crate::keys::Keys;
use crate::pattern::Pattern;
use crate::stage::{Flow, MAX_NUMBERS, Stage, Work};

fn drop_count(keys: &Keys<'_>, default_reason: &str, counters: &Counters) -> Result<Count, Problem> {
    Ok(counters.drops(keys.text("drop_counter_reason")?.as_deref().unwrap_or(default_reason)))
}

fn dropped(count: &Count) -> Flow {
    count.increment();
    Flow::Dropped
}

#[derive(Debug)]
pub(crate) struct Match {
    matchers: Vec<LabelMatcher>,
    filters: Vec<LineFilter>,
    /// The number of steps after this one that only matching lines take.
    nested: usize,
    /// Set if matching lines are dropped.
    drops: Option<Count>,
}

impl Match {
    pub(crate) fn new(keys: &Keys<'_>, nested: usize, counters: &Counters) -> Result<Self, Problem> {
        keys.allow(&["selector", "stages", "action", "pipeline_name", "drop_counter_reason"])?;
        let drops = match (keys.choice("action", &["keep", "drop"])?, nested) {
            ("keep", 0) => return Err(keys.problem("add `stages` for the matching lines, or `action: drop`")),
            ("keep", _) => None,
            (_, 0) => Some(drop_count(keys, "match_stage", counters)?),
            _ => return Err(keys.problem("dropped lines reach no `stages`; remove them, or `action: drop`")),
        };
        let invalid = |text: String| keys.problem_at("selector", text);
        let selector =
            parse_any_log(&keys.required_text("selector")?).map_err(|error| invalid(error.to_string()))?;
        let mut stage = Self { matchers: Vec::new(), filters: Vec::new(), nested, drops };
        for matcher in &selector.matchers {
            stage.matchers.push(LabelMatcher::new(matcher).map_err(|error| invalid(error.to_string()))?);
        }
        for written in &selector.pipeline {
            let larch_logql::Stage::LineFilter(filter) = written else {
                return Err(invalid(
                    "only labels and line filters can select; parse in an earlier stage".to_owned(),
                ));
            };
            stage.filters.push(build_line_filter(filter).map_err(|error| invalid(error.to_string()))?);
        }
        Ok(stage)
    }
}

impl Stage for Match {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        let matches = self
            .matchers
            .iter()
            .all(|matcher| matcher.matches(entry.label(matcher.name()).unwrap_or_default()))
            && self.filters.iter().all(|filter| filter.keeps(&entry.text));
        match &self.drops {
            _ if !matches => Flow::Skip(self.nested),
            Some(count) => dropped(count),
            None => Flow::Next,
        }
    }
}

/// The stage `drop`. It drops a line if all its conditions hold.
#[derive(Debug)]
pub(crate) struct DropLines {
    sources: Vec<String>,
    separator: String,
    value: Option<String>,
    pattern: Option<Pattern>,
    older_than: Option<Span>,
    longer_than: Option<usize>,
    drops: Count,
}

impl DropLines {
    pub(crate) fn new(keys: &Keys<'_>, counters: &Counters) -> Result<Self, Problem> {
        const CONDITIONS: [&str; 5] = ["source", "value", "expression", "older_than", "longer_than"];
        keys.allow(&[&CONDITIONS[..], &["separator", "drop_counter_reason"]].concat())?;
        if CONDITIONS.iter().all(|key| keys.get(key).is_none()) {
            return Err(
                keys.problem(format!("this would drop every line; set one of {}", CONDITIONS.join(", ")))
            );
        }
        if keys.get("value").is_some() && keys.get("expression").is_some() {
            return Err(keys.problem("set either value or expression"));
        }
        let text = |key: &str| keys.get(key).map(|value| value.as_text().map(str::to_owned)).transpose();
        Ok(Self {
            sources: keys.texts("source")?,
            separator: text("separator")?.unwrap_or_else(|| ";".to_owned()),
            value: text("value")?,
            pattern: keys.get("expression").map(|expression| expression.as_pattern()).transpose()?,
            older_than: keys.span("older_than")?,
            longer_than: keys.size("longer_than")?,
            drops: drop_count(keys, "drop_stage", counters)?,
        })
    }
}

impl Stage for DropLines {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let joined = &mut work.scratch.text;
        for (index, source) in self.sources.iter().enumerate() {
            let Some(value) = entry.value(source) else { return Flow::Next };
            if index > 0 {
                joined.extend_from_slice(self.separator.as_bytes());
            }
            joined.extend_from_slice(value);
        }
        let text = if self.sources.is_empty() { &entry.text } else { &*joined };
        let holds = self.longer_than.is_none_or(|bytes| entry.text.len() > bytes)
            && self.older_than.is_none_or(|age| entry.timestamp < entry.now.minus(age))
            && self.value.as_ref().is_none_or(|value| value.as_bytes() == text)
            && self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(text));
        if holds { dropped(&self.drops) } else { Flow::Next }
    }
}

/// Keeps a share of the lines. It chooses by a hash, so that a replay keeps the same ones.
#[derive(Debug)]
pub(crate) struct Sampling {
    rate: f64,
    drops: Count,
}

impl Sampling {
    pub(crate) fn new(keys: &Keys<'_>, counters: &Counters) -> Result<Self, Problem> {
        keys.allow(&["rate", "drop_counter_reason"])?;
        let rate = keys.require("rate")?.as_number()?;
        if !(0.0..=1.0).contains(&rate) {
            return Err(keys.problem_at("rate", "the share of lines to keep must be between 0 and 1"));
        }
        Ok(Self { rate, drops: drop_count(keys, "sampling_stage", counters)? })
    }
}

impl Stage for Sampling {
    fn run(&self, entry: &mut Entry, _: &mut Work<'_>) -> Flow {
        let hash = xxh3_64_with_seed(&entry.text, entry.position) as u32;
        if f64::from(hash) < self.rate * (f64::from(u32::MAX) + 1.0) {
            Flow::Next
        } else {
            dropped(&self.drops)
        }
    }
}

/// A token bucket for each source. A bucket that sources share would drop other lines in a replay.
///
/// The memory has the time at which the bucket is full again.
#[derive(Debug)]
pub(crate) struct Limit {
    /// The time in which the bucket gains one line.
    interval: Span,
    /// The time in which an empty bucket fills.
    capacity: Span,
    label: Option<String>,
    max_buckets: usize,
    /// Without it, the source pauses.
    drops: Option<Count>,
    counters: Arc<Counters>,
}

impl Limit {
    pub(crate) fn new(keys: &Keys<'_>, counters: &Arc<Counters>) -> Result<Self, Problem> {
        keys.allow(&["rate", "burst", "drop", "by_label_name", "max_distinct_labels"])?;
        let rate = keys.require("rate")?.as_number()?;
        let burst = keys.count("burst")?.unwrap_or(0);
        if rate <= 0.0 || burst == 0 {
            return Err(keys.problem("rate and burst must both be above 0"));
        }
        let label = keys.text("by_label_name")?;
        let drops = keys.switch("drop")? == Some(true);
        if label.is_some() && !drops {
            return Err(
                keys.problem_at("by_label_name", "a pause would also stop other values; set `drop: true`")
            );
        }
        let interval = (1e9 / rate) as i64;
        Ok(Self {
            interval: Span::from_nanos(interval),
            capacity: Span::from_nanos(interval.saturating_mul(burst.into())),
            label,
            max_buckets: MAX_NUMBERS.max(keys.count("max_distinct_labels")?.unwrap_or(0) as usize),
            drops: drops.then(|| counters.drops("ratelimit_drop_stage")),
            counters: Arc::clone(counters),
        })
    }
}

impl Stage for Limit {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let label = self.label.as_deref().map(|name| (name, entry.label(name)));
        let key = match label {
            Some((_, None)) => return Flow::Next,
            Some((_, Some(value))) => xxh3_128(value),
            None => 0,
        };
        let known = work.memory.numbers.get(&key).copied().map(Timestamp::from_nanos);
        let full_at = known.map_or(entry.now, |known| known.max(entry.now)).plus(self.interval);
        let allowed_at = full_at.minus(self.capacity);
        if allowed_at > entry.now {
            if let Some(count) = &self.drops {
                if let Some((name, Some(value))) = label {
                    self.counters.count_drop_by_label(name, value);
                }
                return dropped(count);
            }
            work.scratch.paused_until = work.scratch.paused_until.max(Some(allowed_at));
        }
        work.memory.remember(key, full_at.nanos(), self.max_buckets);
        Flow::Next
    }
}
