//! Validates a push against the tenant's limits. Invalid streams and rows are removed and reported; the rest
//! is converted for the ingesters.
//!
//! This module is independent of the format of the push. Rate limits apply to the whole push and are checked
//! elsewhere.

mod entry;
mod invalid;
mod metadata;
mod problems;
mod rules;
mod stream;

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;

use larch_limits::Retention;
use larch_proto::AppendStream;
use larch_types::{Labels, TenantId, Timestamp};

use crate::activity::Activity;
use crate::compiled_limits::CompiledLimits;
use crate::decode::{BulkAction, InvalidRecord};
use crate::error::PushError;
use crate::head::Head;
use crate::ingest_rules::PushRules;
use crate::labels::StreamLabels;
use crate::metrics::{Account, Metrics, Reason, Volume};
use crate::pushed::{PushedEntry, PushedTime};
use crate::usage::{PushUsage, StreamUsage};
use crate::write_policy::WritePolicy;

pub(crate) use problems::{IngestionBlock, Problems};

/// Limits and settings for checking a push.
pub(crate) struct CheckContext<'c> {
    pub(crate) tenant: &'c TenantId,
    pub(crate) compiled: &'c CompiledLimits,
    pub(crate) head: &'c Head,
    /// `None` if the writer may push all streams.
    pub(crate) granted: Option<&'c WritePolicy>,
    /// Policy that the client has chosen for all streams.
    pub(crate) policy: Option<Arc<str>>,
    /// The only limit on the age of imported rows.
    pub(crate) retention: Option<&'c Retention>,
    pub(crate) now: Timestamp,
    pub(crate) metrics: &'c Metrics,
    pub(crate) activity: &'c Activity,
    pub(crate) usage: &'c PushUsage,
}

/// A stream with invalid labels that does not invalidate the whole push.
pub(crate) struct InvalidStream {
    pub(crate) text: String,
    pub(crate) error: String,
    pub(crate) entries: Vec<PushedEntry>,
}

/// A push without its rejected parts.
#[derive(Debug, Default)]
pub(crate) struct CheckedPush {
    pub(crate) levels: Levels,
    pub(crate) streams: Vec<AppendStream>,
    /// The accepted streams, for metrics.
    pub(crate) accepted_streams: Vec<AcceptedStream>,
    /// Accepted rows by policy and retention.
    pub(crate) accepted: Vec<AcceptedVolume>,
    pub(crate) problems: Problems,
    /// The action of each record of a bulk request.
    pub(crate) actions: Vec<BulkAction>,
    pub(crate) blocked: Option<IngestionBlock>,
    /// Size of the push before anything was removed.
    pub(crate) received: Volume,
    /// Received rows by policy and retention. Finding their metrics for each stream would be slow.
    received_volumes: Vec<AcceptedVolume>,
    /// Number of rows so far, including rejected ones.
    rows: u32,
    newest: Option<PushedTime>,
    sanitized: u64,
}

/// Rows with the same policy and retention.
#[derive(Debug, Clone)]
pub(crate) struct AcceptedVolume {
    pub(crate) policy: Option<Arc<str>>,
    pub(crate) retention_hours: Arc<str>,
    pub(crate) internal: bool,
    pub(crate) volume: Volume,
    label_bytes: u64,
}

/// An accepted stream, for metrics after it is stored.
#[derive(Debug)]
pub(crate) struct AcceptedStream {
    /// Index into `accepted`.
    pub(crate) accepted: usize,
    pub(crate) volume: Volume,
    pub(crate) usage: StreamUsage,
}

/// Distinct detected levels.
#[derive(Debug, Default)]
pub(crate) struct Levels {
    names: Vec<String>,
    places: HashMap<String, u32>,
    last: u32,
}

/// Checks a push. A metadata name that cannot be normalized rejects all of it, and so do rules that run out of time.
pub(crate) fn check(
    against: &CheckContext<'_>,
    streams: Vec<(Arc<StreamLabels>, Vec<PushedEntry>)>,
    unreadable: &[InvalidStream],
    invalid: &[InvalidRecord],
    mut rules: Option<&mut PushRules<'_>>,
) -> Result<CheckedPush, PushError> {
    let mut checked = CheckedPush::default();
    for stream in unreadable {
        checked.refuse_unreadable(against, stream);
    }
    checked.refuse_invalid(against, invalid);
    let outcome = streams.into_iter().try_for_each(|(labels, entries)| {
        checked.take_stream(against, &labels, entries, rules.as_deref_mut())
    });
    let CheckContext { tenant, head, now, metrics, usage, .. } = against;
    for received in &checked.received_volumes {
        metrics.received(received.account(tenant, head), received.volume);
    }
    outcome?;
    if let Some(rules) = rules {
        rules.count(tenant, metrics);
    }
    if checked.sanitized > 0 {
        metrics.sanitized(tenant, checked.sanitized);
    }
    if let Some(newest) = checked.newest.and_then(PushedTime::timestamp).filter(|_| !head.is_import()) {
        let lag = u64::try_from(now.since(newest).nanos() / NANOS_PER_MILLI).unwrap_or(0);
        metrics.lag(tenant, usage.agent_label(&head.user_agent), head.protocol, lag);
    }
    Ok(checked)
}

/// Least cost of a row for the rate limit. Real lines are longer.
const MIN_ROW_BYTES: u64 = 8;
/// Labels may be this many times as long as their lines before they count for the rate limit.
const FREE_LABEL_FACTOR: u64 = 16;
const NANOS_PER_MILLI: i64 = 1_000_000;

fn volume_of(entries: &[PushedEntry]) -> Volume {
    let mut volume = Volume { rows: entries.len() as u64, ..Volume::default() };
    for entry in entries {
        volume.line_bytes += entry.line.len() as u64;
        volume.metadata_bytes += entry.metadata_bytes();
    }
    volume
}

impl CheckContext<'_> {
    /// Counts rejected rows. `labels` are those of their stream, if they are valid.
    fn discard(
        &self,
        account: Account<'_>,
        labels: Option<&Labels>,
        reason: Reason,
        volume: Volume,
        error: &dyn Display,
    ) {
        self.activity.refused(self.tenant, reason.label(), volume, error);
        self.metrics.discarded(account, reason, volume);
        self.usage.dropped(labels, reason.label(), volume);
    }
}

impl AcceptedVolume {
    /// Returns the bytes for the rate limit. Empty rows and their labels must not be free, because they cost ingesters
    /// time and memory.
    pub(crate) fn rate_bytes(&self) -> u64 {
        self.volume.bytes().max(self.volume.rows * MIN_ROW_BYTES).max(self.label_bytes / FREE_LABEL_FACTOR)
    }

    pub(crate) fn account<'s>(&'s self, tenant: &'s TenantId, head: &Head) -> Account<'s> {
        Account {
            tenant,
            protocol: head.protocol,
            retention_hours: &self.retention_hours,
            policy: self.policy.as_deref().unwrap_or_default(),
            internal: self.internal,
        }
    }
}

impl Levels {
    /// Returns the index of a level.
    fn place(&mut self, level: &str) -> u32 {
        // Consecutive rows usually have the same level.
        if self.names.get(self.last as usize).is_some_and(|last| last == level) {
            return self.last;
        }
        self.last = match self.places.get(level) {
            Some(place) => *place,
            None => {
                // There are at most as many levels as rows, which are counted in 32 bits.
                let place = self.names.len() as u32;
                self.names.push(level.to_owned());
                self.places.insert(level.to_owned(), place);
                place
            }
        };
        self.last
    }

    pub(crate) fn into_names(self) -> Vec<String> {
        self.names
    }
}
