//! The stage `metrics`.

use std::sync::Arc;

use larch_config::Problem;
use larch_types::Span;

use crate::counters::{Counters, CustomMetric, Definition, Update};
use crate::entry::Entry;
use crate::keys::Keys;
use crate::stage::{Flow, Stage, Work};

/// The default of Prometheus' client libraries.
const DEFAULT_BUCKETS: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

#[derive(Debug)]
pub(crate) struct Metrics(Vec<Rule>);

#[derive(Debug)]
struct Rule {
    metric: Arc<CustomMetric>,
    /// `None` if every line counts.
    source: Option<String>,
    /// The source counts only with this value.
    value: Option<String>,
    action: Action,
}

#[derive(Debug, Clone, Copy)]
enum Action {
    Increment,
    Decrement,
    /// Adds a value that is not negative, because a counter never falls.
    Count,
    CountBytes,
    Add,
    Subtract,
    Set,
}

impl Metrics {
    pub(crate) fn new(keys: &Keys<'_>, counters: &Counters) -> Result<Self, Problem> {
        let rules = keys.entries()?.into_iter().map(|(name, metric)| Rule::new(name, &metric, counters));
        rules.collect::<Result<_, _>>().map(Self)
    }
}

impl Stage for Metrics {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        for rule in &self.0 {
            if let Some(update) = rule.update(entry) {
                rule.metric.update(work.scratch.streams.stream_of(entry), entry.now, update);
            }
        }
        Flow::Next
    }
}

impl Rule {
    fn new(name: &str, keys: &Keys<'_>, counters: &Counters) -> Result<Self, Problem> {
        keys.allow(&["type", "description", "source", "prefix", "max_idle_duration", "config"])?;
        keys.require("type")?;
        let kind = keys.choice("type", &["counter", "gauge", "histogram"])?;
        let config = keys.require("config")?;
        let action = match kind {
            "counter" => counter_action(&config)?,
            "gauge" => gauge_action(&config)?,
            _ => config.allow(&["value", "buckets"]).map(|()| Action::Add)?,
        };
        let definition = Definition {
            kind,
            help: keys.text("description")?.unwrap_or_default(),
            buckets: if kind == "histogram" { buckets(&config)? } else { Vec::new() },
            max_idle: keys.span("max_idle_duration")?.unwrap_or(Span::from_mins(5)),
        };
        let full_name = format!("{}{name}", keys.text("prefix")?.as_deref().unwrap_or("promtail_custom_"));
        keys.check_label_name(&full_name.replace(':', "_"))?;
        let source = keys.text("source")?.unwrap_or_else(|| name.to_owned());
        Ok(Self {
            source: (config.switch("match_all")? != Some(true)).then_some(source),
            value: config.text("value")?,
            action,
            metric: counters.custom(full_name, definition),
        })
    }

    fn update(&self, entry: &Entry) -> Option<Update> {
        let text = entry.input(self.source.as_deref())?;
        if self.value.as_ref().is_some_and(|value| value.as_bytes() != text) {
            return None;
        }
        Some(match self.action {
            Action::Increment => Update::Add(1.0),
            Action::Decrement => Update::Add(-1.0),
            Action::Count => Update::Add(number(text).filter(|number| *number >= 0.0)?),
            Action::CountBytes => Update::Add(entry.text.len() as f64),
            Action::Add => Update::Add(number(text)?),
            Action::Subtract => Update::Add(-number(text)?),
            Action::Set => Update::Set(number(text)?),
        })
    }
}

fn counter_action(config: &Keys<'_>) -> Result<Action, Problem> {
    config.allow(&["value", "action", "match_all", "count_entry_bytes"])?;
    config.require("action")?;
    let matches_all = config.switch("match_all")? == Some(true);
    if matches_all && config.get("value").is_some() {
        return Err(config.problem("set either match_all or value"));
    }
    match (config.choice("action", &["inc", "add"])?, config.switch("count_entry_bytes")? == Some(true)) {
        ("inc", false) => Ok(Action::Increment),
        ("add", false) => Ok(Action::Count),
        ("add", true) if matches_all => Ok(Action::CountBytes),
        _ => Err(config.problem("count_entry_bytes needs `match_all: true` and `action: add`")),
    }
}

fn gauge_action(config: &Keys<'_>) -> Result<Action, Problem> {
    config.allow(&["value", "action"])?;
    config.require("action")?;
    Ok(match config.choice("action", &["set", "inc", "dec", "add", "sub"])? {
        "set" => Action::Set,
        "inc" => Action::Increment,
        "dec" => Action::Decrement,
        "add" => Action::Add,
        _ => Action::Subtract,
    })
}

fn buckets(config: &Keys<'_>) -> Result<Vec<f64>, Problem> {
    let Some(list) = config.get("buckets") else { return Ok(DEFAULT_BUCKETS.to_vec()) };
    let bounds = list.elements()?.iter().map(Keys::as_number).collect::<Result<Vec<_>, _>>()?;
    if bounds.is_sorted_by(|lower, upper| lower < upper) {
        Ok(bounds)
    } else {
        Err(list.problem("the bounds must rise"))
    }
}

/// A number, a duration in seconds, or a boolean as 0 or 1.
fn number(text: &[u8]) -> Option<f64> {
    match str::from_utf8(text).ok()? {
        "true" => Some(1.0),
        "false" => Some(0.0),
        text => {
            let plain = text.parse().ok().filter(|number: &f64| number.is_finite());
            plain.or_else(|| Span::parse_go(text).ok().map(Span::as_secs_f64))
        }
    }
}
