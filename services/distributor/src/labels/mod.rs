//! Checks and normalizes the labels of a stream.

mod error;

use larch_api::INTERNAL_LABELS;
use larch_decode::{InvalidLabelText, MAX_LABELS, parse_labels};
use larch_ingest_rules::RuleSet;
use larch_logql::service_name;
use larch_types::{Labels, quote_into, quoted};

use crate::label_rules::{DeniedLabels, LabelFixes, is_name};
use crate::pushed::PushedLabels;
use crate::service_name::SERVICE_NAME;

pub(crate) use error::LabelError;

/// Label of backfilled streams. Clients cannot set it.
const BACKFILL: &str = "__backfill__";
const BACKFILL_SHARD: &str = "__backfill_shard__";

/// Size limit for the labels of a stream: 2^24 bytes, which Loki reports as 17 MB.
const MAX_LABEL_BYTES: usize = 1 << 24;

/// Labels of a stream, including `service_name`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StreamLabels {
    /// The labels. For duplicate names, the first value is kept.
    pub(crate) labels: Labels,
    /// Label text for error messages. It is canonical unless a name is duplicated.
    pub(crate) text: String,
    /// A duplicate name.
    pub(crate) duplicate: Option<String>,
    /// Labels removed by the tenant's rules.
    pub(crate) denied: DeniedLabels,
    /// True if `service_name` was derived from another label.
    pub(crate) is_discovered: bool,
    /// Set if ingest rules have changed the labels.
    pub(crate) arrived: Option<ArrivedLabels>,
}

/// Labels before ingest rules. Only the selectors of these rules may see them.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ArrivedLabels {
    pub(crate) labels: Labels,
    pub(crate) changed_by: RuleSet,
}

impl StreamLabels {
    /// Builds the labels of a stream. `discover` lists the labels that can provide `service_name`, `backfill`
    /// is the backfill shard, and `fixes` are the tenant's label rules.
    pub(crate) fn new(
        pushed: PushedLabels,
        discover: &[String],
        backfill: Option<&str>,
        fixes: Option<LabelFixes<'_>>,
    ) -> Result<Self, LabelError> {
        let mut pairs = read_pairs(pushed, fixes)?;
        let denied = fixes.map(|fixes| fixes.deny(&mut pairs)).unwrap_or_default();
        pairs.retain(|(_, value)| !value.is_empty());
        if pairs.iter().any(|(name, _)| name == BACKFILL || name == BACKFILL_SHARD) {
            return Err(LabelError::Reserved);
        }
        if let Some(shard) = backfill {
            pairs.push((BACKFILL.to_owned(), "true".to_owned()));
            pairs.push((BACKFILL_SHARD.to_owned(), shard.to_owned()));
        }
        let duplicate = sort(&mut pairs);
        let all = duplicate.is_some().then(|| pairs.clone());
        pairs.dedup_by(|later, first| later.0 == first.0);
        let mut labels = labels_of(pairs);
        let service = service_name(&labels, discover).map(str::to_owned);
        if let Some(service) = &service {
            let known = labels.iter().map(|label| (label.name.clone(), label.value.clone()));
            labels = labels_of(known.chain([(SERVICE_NAME.into(), service.as_str().into())]));
        }
        let is_discovered = service.is_some();
        let text = match all {
            None => labels.canonical(),
            Some(mut pairs) => {
                pairs.extend(service.map(|service| (SERVICE_NAME.to_owned(), service)));
                sort(&mut pairs);
                text_of(&pairs)
            }
        };
        check_round_trip(&labels, &text, duplicate.is_some())?;
        Ok(Self { labels, text, duplicate, denied, is_discovered, arrived: None })
    }

    /// Returns true for the streams that Loki writes about other streams. Clients can push them, so they lift no limit.
    pub(crate) fn is_internal(&self) -> bool {
        INTERNAL_LABELS.iter().any(|name| self.labels.get(name).is_some())
    }
}

fn read_pairs(
    pushed: PushedLabels,
    fixes: Option<LabelFixes<'_>>,
) -> Result<Vec<(String, String)>, LabelError> {
    let (mut pairs, is_text) = match pushed {
        PushedLabels::Text(text) => {
            check_size(text.len())?;
            (parse_labels(&text)?, true)
        }
        PushedLabels::Pairs(pairs) => {
            check_size(pairs.iter().map(|(name, value)| name.len() + value.len()).sum())?;
            (pairs, false)
        }
    };
    if pairs.len() > MAX_LABELS {
        return Err(InvalidLabelText::at(b"", 0, format!("more than {MAX_LABELS} labels")).into());
    }
    if let Some(fixes) = fixes {
        fixes.rename(&mut pairs);
    }
    if !is_text {
        check_names(&pairs)?;
    }
    Ok(pairs)
}

fn check_size(size: usize) -> Result<(), LabelError> {
    if size > MAX_LABEL_BYTES { Err(LabelError::TooLarge { size, max: MAX_LABEL_BYTES }) } else { Ok(()) }
}

/// Checks names of labels that were pushed as pairs. Errors look as if the labels had been pushed as text,
/// like in Loki.
fn check_names(pairs: &[(String, String)]) -> Result<(), InvalidLabelText> {
    if pairs.iter().all(|(name, _)| is_name(name)) {
        return Ok(());
    }
    let text = text_of(pairs);
    // A name that contains a complete label is still invalid.
    Err(parse_labels(text.as_bytes()).err().unwrap_or_else(|| {
        let reason = "unexpected character inside braces: '='".to_owned();
        InvalidLabelText::at(text.as_bytes(), 1, reason)
    }))
}

/// Checks that quoted names survive formatting and parsing, because streams are identified by their text.
fn check_round_trip(labels: &Labels, text: &str, has_duplicate: bool) -> Result<(), InvalidLabelText> {
    let odd = labels.iter().find(|label| !is_name(&label.name));
    let round_trip = || text.parse::<Labels>().is_ok_and(|again| again == *labels);
    match odd {
        Some(label) if has_duplicate || !round_trip() => {
            let reason = format!("label name {} cannot be used", quoted(&label.name));
            Err(InvalidLabelText::at(text.as_bytes(), 1, reason))
        }
        _ => Ok(()),
    }
}

/// Sorts by name and returns a duplicate name.
fn sort(pairs: &mut [(String, String)]) -> Option<String> {
    pairs.sort_by(|one, other| one.0.cmp(&other.0));
    let twice = pairs.windows(2).find(|pair| pair[0].0 == pair[1].0)?;
    Some(twice[0].0.clone())
}

#[expect(clippy::expect_used, reason = "names are not empty and come once, and nothing else is refused")]
pub(crate) fn labels_of<T: Into<Box<str>>>(pairs: impl IntoIterator<Item = (T, T)>) -> Labels {
    Labels::from_pairs(pairs).expect("names are there, and each once")
}

fn text_of(pairs: &[(String, String)]) -> String {
    let mut text = String::from("{");
    for (index, (name, value)) in pairs.iter().enumerate() {
        if index > 0 {
            text.push_str(", ");
        }
        text.push_str(name);
        text.push('=');
        quote_into(&mut text, value);
    }
    text.push('}');
    text
}

#[cfg(test)]
mod tests;
