//! Applies a tenant's `ingest_rules` to a push, within its time and memory.
//!
//! Labels are changed as soon as they are parsed, and rows before they are checked. So no later step can store, log or
//! count a value that a rule hides.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use larch_ingest_rules::{
    ChangedLabels, ChangedRow, IncomingRow, IngestRules, RowAction, RuleError, RuleRun, RuleSet,
    SelectedStream,
};
use larch_runtime::Clock;
use larch_types::{Labels, TenantId, Timestamp};

use crate::error::PushError;
use crate::inflight::{HeldBytes, InflightLimitReached};
use crate::label_rules::DeniedLabels;
use crate::labels::{ArrivedLabels, StreamLabels, labels_of};
use crate::metrics::Metrics;
use crate::pushed::PushedEntry;

/// Shippers give up after ten seconds. Built-in patterns need a tenth of that for the largest push.
const MAX_TIME: Duration = Duration::from_secs(10);

/// Memory is reserved in steps of this size, because all pushes share a lock for it.
const RESERVED_AT_ONCE: usize = 64 << 10;

/// Replaces the parts of a push in messages, if rules could not search them.
pub(crate) const HIDDEN: &str = "(hidden, because the tenant has rules that redact)";

/// The rules at work on one push.
pub(crate) struct PushRules<'p> {
    pub(crate) run: RuleRun<'p>,
    held: &'p HeldBytes,
    /// Bytes of changed rows that `held` does not count yet.
    unreserved: usize,
}

/// Returns a test of whether the rules have used up their time, or the client has gone.
pub(crate) fn stop_condition<'p>(clock: &'p dyn Clock, held: &'p HeldBytes) -> impl Fn() -> bool + 'p {
    let start = clock.monotonic();
    move || held.is_abandoned() || clock.monotonic().since(start) >= MAX_TIME
}

impl<'p> PushRules<'p> {
    pub(crate) fn new(
        rules: &'p IngestRules,
        tenant: &'p TenantId,
        held: &'p HeldBytes,
        must_stop: &'p dyn Fn() -> bool,
    ) -> Self {
        Self { run: RuleRun::new(rules, tenant.as_str(), must_stop), held, unreserved: 0 }
    }

    /// Hides values in labels, and moves labels to metadata.
    pub(crate) fn relabel(&mut self, pushed: Arc<StreamLabels>) -> Result<Arc<StreamLabels>, PushError> {
        let (arrived, _) = arrived_labels(&pushed);
        let changed = match self.run.labels(&arrived)? {
            Some(changed) => changed,
            // The text has all values of a duplicate name, and the rules have seen only the first.
            None if pushed.duplicate.is_some() => {
                let kept = arrived.iter().map(|label| (label.name.to_string(), label.value.to_string()));
                ChangedLabels { kept: kept.collect(), moved: Vec::new(), by: RuleSet::default() }
            }
            None => return Ok(Arc::clone(&pushed)),
        };
        let ChangedLabels { mut kept, mut moved, by } = changed;
        moved.extend(kept.extract_if(.., |(name, _)| pushed.labels.get(name).is_none()));
        let labels = labels_of(kept);
        Ok(Arc::new(StreamLabels {
            text: labels.canonical(),
            labels,
            duplicate: pushed.duplicate.clone(),
            denied: DeniedLabels { moved, refused: pushed.denied.refused.clone() },
            is_discovered: pushed.is_discovered,
            arrived: Some(ArrivedLabels { labels: arrived.into_owned(), changed_by: by }),
        }))
    }

    /// Hides the values in a row. Returns the rule that drops it, if there is one.
    pub(crate) fn apply(
        &mut self,
        stream: &SelectedStream<'_>,
        entry: &mut PushedEntry,
    ) -> Result<Option<usize>, RuleError> {
        let metadata: Vec<_> = entry.metadata.iter().map(|pair| (&pair.name[..], &pair.value[..])).collect();
        // A row with a time beyond the range is rejected later.
        let timestamp = entry.time.timestamp().unwrap_or(Timestamp::MIN);
        match self.run.row(stream, IncomingRow { timestamp, line: &entry.line, metadata: &metadata })? {
            RowAction::Keep => {}
            RowAction::Drop { rule } => return Ok(Some(rule)),
            RowAction::Change(ChangedRow { line, metadata, .. }) => {
                if let Some(line) = line {
                    self.unreserved += line.capacity();
                    entry.line = line.into();
                }
                for (place, value) in metadata {
                    self.unreserved += value.capacity();
                    entry.metadata[place].value = value.into();
                }
            }
        }
        Ok(None)
    }

    /// Adds changed rows to the memory of the push.
    pub(crate) fn reserve(&mut self) -> Result<(), InflightLimitReached> {
        if self.unreserved >= RESERVED_AT_ONCE {
            self.held.grow(std::mem::take(&mut self.unreserved))?;
        }
        Ok(())
    }

    pub(crate) fn count(&self, tenant: &TenantId, metrics: &Metrics) {
        for (rule, count) in self.run.counts().filter(|(_, count)| count.lines > 0) {
            let labels = [tenant.as_str(), &rule.name, rule.action.as_str()];
            metrics.rule_lines.with(labels).add(count.lines);
            metrics.rule_bytes.with(labels).add(count.bytes);
        }
    }
}

/// The labels that selectors see, and the rules that have changed them since. They include those that `label_rules` have
/// moved, so that a label with too many values does not turn redaction off.
pub(crate) fn arrived_labels(stream: &StreamLabels) -> (Cow<'_, Labels>, RuleSet) {
    if let Some(ArrivedLabels { labels, changed_by }) = &stream.arrived {
        return (Cow::Borrowed(labels), *changed_by);
    }
    if stream.denied.moved.is_empty() {
        return (Cow::Borrowed(&stream.labels), RuleSet::default());
    }
    let kept = stream.labels.iter().map(|label| (&*label.name, &*label.value));
    let moved = stream.denied.moved.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let mut pairs: Vec<_> = kept.chain(moved).collect();
    pairs.sort_by_key(|(name, _)| *name);
    pairs.dedup_by_key(|(name, _)| *name);
    (Cow::Owned(labels_of(pairs)), RuleSet::default())
}
