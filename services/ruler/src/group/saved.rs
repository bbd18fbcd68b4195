//! Active alerts in the object store, so that a restarted or another ruler continues them.
//!
//! There is one object per group with active alerts: `<tenant>/alerts/<namespace>/<group>`. It is written when the state
//! of an alert changes, before anybody is notified. So a notification that is repeated after a crash has the same start
//! time.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_rules::{ActiveAlert, ActiveAlerts, AlertState, GroupProgram};
use larch_store::{DocumentKind, Key, Store, StoreError};
use larch_types::{ErrorKind, Labels, Span, Timestamp};
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::status::rule_keys;
use super::{GroupId, GroupStatus, RunningGroup};
use crate::work::{WorkError, Workers};

/// Ten thousand alerts with annotations take about 5 MB.
const MAX_BYTES: u64 = 64 << 20;

/// Notifications wait for the save, and an outage of the store must not hold them back.
const SAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Unchanged alerts are saved again after this part of the tolerated outage, so that their age is known.
const SAVES_PER_TOLERANCE: i64 = 4;

#[derive(Debug, Clone)]
pub(crate) struct AlertStore {
    pub(crate) store: Store,
    /// After a longer outage, pending alerts start again.
    pub(crate) outage_tolerance: Span,
    pub(crate) workers: Workers,
}

/// The alerts that were saved last.
#[derive(Debug, Clone, Default)]
pub(crate) struct LastSave {
    /// Without values and annotations, which change all the time and are computed anew.
    states: Arc<[SavedState]>,
    /// `None` if no object exists.
    at: Option<Timestamp>,
}

impl LastSave {
    /// An object may exist, so the next save replaces or deletes it.
    pub(crate) fn unknown() -> Self {
        Self { states: Arc::default(), at: Some(Timestamp::EPOCH) }
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SavedAlertsError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("invalid alert states in {key}: {error}")]
    Invalid { key: String, error: String },
    #[error("the object store does not answer")]
    Timeout,
    #[error(transparent)]
    Work(#[from] WorkError),
}

impl SavedAlertsError {
    pub(crate) fn is_temporary(&self) -> bool {
        match self {
            Self::Store(error) => matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Timeout),
            Self::Invalid { .. } | Self::Work(WorkError::Panicked) => false,
            Self::Timeout | Self::Work(WorkError::Cancelled) => true,
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Document {
    version: u32,
    evaluated_at: i64,
    alerts: Vec<SavedAlert>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedAlert {
    #[serde(flatten)]
    state: SavedState,
    annotations: BTreeMap<String, String>,
    /// As text, because JSON has no infinity.
    value: String,
}

/// Times are nanoseconds since 1970.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct SavedState {
    rule: String,
    labels: BTreeMap<String, String>,
    state: SavedStateName,
    active_at: i64,
    fired_at: Option<i64>,
    missing_since: Option<i64>,
    resolved_at: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum SavedStateName {
    Inactive,
    Pending,
    Firing,
}

const VERSION: u32 = 1;

/// A write that brings the store up to date.
struct Change {
    /// `None` deletes the object.
    document: Option<Bytes>,
    after: LastSave,
}

/// A buffer that refuses more than `max_bytes`. JSON can be six times as long as its texts.
struct LimitedBuffer {
    bytes: Vec<u8>,
    max_bytes: u64,
}

impl io::Write for LimitedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if (self.bytes.len() + bytes.len()) as u64 > self.max_bytes {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl AlertStore {
    /// Replaces the status of a group by one with its saved alerts.
    pub(crate) async fn load(
        &self,
        group: &Arc<RunningGroup>,
        now: Timestamp,
    ) -> Result<LastSave, SavedAlertsError> {
        let key = self.key(&group.id)?;
        let read = group.scope.until_cancelled(self.store.get(&key, MAX_BYTES)).await;
        let bytes = match read.ok_or(WorkError::Cancelled)? {
            Ok(bytes) => bytes,
            Err(error) if error.is_missing() => {
                *group.status.lock() = GroupStatus::unknown(&group.program);
                return Ok(LastSave::default());
            }
            Err(error) => return Err(error.into()),
        };
        let inner = Arc::clone(group);
        let tolerance = self.outage_tolerance;
        let loaded = self.workers.run_in(&group.scope, &group.id.tenant, move |_| {
            let (status, last) = restored_status(&bytes, &inner.program, now.minus(tolerance))?;
            *inner.status.lock() = status;
            Ok(last)
        });
        loaded.await?.map_err(|error| SavedAlertsError::Invalid { key: key.to_string(), error })
    }

    /// Saves the alerts if the last save differs or is old.
    pub(crate) async fn save(
        &self,
        group: &Arc<RunningGroup>,
        last: &mut LastSave,
    ) -> Result<(), SavedAlertsError> {
        let key = self.key(&group.id)?;
        let interval = Span::from_nanos(self.outage_tolerance.nanos() / SAVES_PER_TOLERANCE);
        let inner = Arc::clone(group);
        let before = last.clone();
        let found =
            self.workers.run_in(&group.scope, &group.id.tenant, move |_| change(&inner, &before, interval));
        let invalid = |error: serde_json::Error| SavedAlertsError::Invalid {
            key: key.to_string(),
            error: error.to_string(),
        };
        let Some(Change { document, after }) = found.await?.map_err(invalid)? else { return Ok(()) };
        // A request that fails may still take effect.
        *last = LastSave::unknown();
        match document {
            Some(document) => in_time(self.store.put(&key, document)).await?,
            None => in_time(self.store.delete(&key)).await?,
        }
        *last = after;
        Ok(())
    }

    /// Deletes the alerts of a deleted group.
    pub(crate) async fn delete(&self, id: &GroupId) -> Result<(), SavedAlertsError> {
        Ok(self.store.delete(&self.key(id)?).await?)
    }

    fn key(&self, id: &GroupId) -> Result<Key, SavedAlertsError> {
        let key = Key::document(&id.tenant, DocumentKind::Alerts, &[&id.namespace, &id.name]);
        key.map_err(|error| SavedAlertsError::Invalid { key: id.to_string(), error: error.to_string() })
    }
}

async fn in_time(request: impl Future<Output = Result<(), StoreError>>) -> Result<(), SavedAlertsError> {
    Ok(tokio::time::timeout(SAVE_TIMEOUT, request).await.map_err(|_| SavedAlertsError::Timeout)??)
}

/// Unchanged alerts are saved again after `interval`.
fn change(
    group: &RunningGroup,
    last: &LastSave,
    interval: Span,
) -> Result<Option<Change>, serde_json::Error> {
    let status = group.status.lock();
    let now = status.evaluated_at.unwrap_or(Timestamp::EPOCH);
    let alerts = saved_alerts(&group.program, &status);
    drop(status);
    if alerts.is_empty() {
        return Ok(last.at.map(|_| Change { document: None, after: LastSave::default() }));
    }
    let states: Arc<[SavedState]> = alerts.iter().map(|alert| alert.state.clone()).collect();
    if last.at.is_some_and(|at| now.since(at) < interval) && last.states == states {
        return Ok(None);
    }
    let mut document = Document { version: VERSION, evaluated_at: now.nanos(), alerts };
    let bytes = encode(&mut document, MAX_BYTES)?;
    if document.alerts.len() < states.len() {
        let alerts = states.len();
        let saved = document.alerts.len();
        warn!(group = %group.id, alerts, saved, "a restart would forget alerts, because their labels are too long");
    }
    Ok(Some(Change { document: Some(bytes), after: LastSave { states, at: Some(now) } }))
}

/// Shrinks the document until it can be loaded again. It first loses its annotations, and then its last alerts. After a
/// restart, only alerts that an evaluation finds again get their annotations back; the others are sent without them.
fn encode(document: &mut Document, max_bytes: u64) -> Result<Bytes, serde_json::Error> {
    loop {
        let mut buffer = LimitedBuffer { bytes: Vec::new(), max_bytes };
        let Err(error) = serde_json::to_writer(&mut buffer, &*document) else {
            return Ok(Bytes::from(buffer.bytes));
        };
        let alerts = &mut document.alerts;
        if alerts.is_empty() {
            return Err(error);
        }
        if alerts.iter().all(|alert| alert.annotations.is_empty()) {
            alerts.truncate(alerts.len() / 2);
        }
        alerts.iter_mut().for_each(|alert| alert.annotations.clear());
    }
}

/// Pending alerts that were saved before `oldest` start again.
fn restored_status(
    bytes: &[u8],
    program: &GroupProgram,
    oldest: Timestamp,
) -> Result<(GroupStatus, LastSave), String> {
    let document: Document = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if document.version != VERSION {
        return Err(format!(
            "it has version {}, but this program reads only version {VERSION}: its alerts start again",
            document.version
        ));
    }
    let mut by_rule: BTreeMap<String, Vec<(Labels, ActiveAlert)>> = BTreeMap::new();
    let states = document.alerts.iter().map(|alert| alert.state.clone()).collect();
    for alert in document.alerts {
        by_rule.entry(alert.state.rule.clone()).or_default().push(restored(alert)?);
    }
    let evaluated_at = Timestamp::from_nanos(document.evaluated_at);
    let mut status = GroupStatus { evaluated_at: Some(evaluated_at), ..GroupStatus::unknown(program) };
    for (rule, key) in status.rules.iter_mut().zip(rule_keys(program)) {
        rule.alerts = ActiveAlerts::new(by_rule.remove(&key).unwrap_or_default());
        if evaluated_at < oldest {
            rule.alerts.forget_pending();
        }
    }
    Ok((status, LastSave { states, at: Some(evaluated_at) }))
}

fn saved_alerts(program: &GroupProgram, status: &GroupStatus) -> Vec<SavedAlert> {
    let mut saved = Vec::new();
    for (rule, key) in status.rules.iter().zip(rule_keys(program)) {
        for (labels, alert) in rule.alerts.iter() {
            let state = SavedState {
                rule: key.clone(),
                labels: labels
                    .iter()
                    .map(|label| (label.name.to_string(), label.value.to_string()))
                    .collect(),
                state: match alert.state {
                    AlertState::Inactive => SavedStateName::Inactive,
                    AlertState::Pending => SavedStateName::Pending,
                    AlertState::Firing => SavedStateName::Firing,
                },
                active_at: alert.active_at.nanos(),
                fired_at: alert.fired_at.map(Timestamp::nanos),
                missing_since: alert.missing_since.map(Timestamp::nanos),
                resolved_at: alert.resolved_at.map(Timestamp::nanos),
            };
            saved.push(SavedAlert {
                state,
                annotations: alert.annotations.clone(),
                value: alert.value.to_string(),
            });
        }
    }
    saved
}

fn restored(saved: SavedAlert) -> Result<(Labels, ActiveAlert), String> {
    let SavedAlert { state, annotations, value } = saved;
    let labels = Labels::from_pairs(state.labels).map_err(|error| error.to_string())?;
    let alert = ActiveAlert {
        annotations,
        value: value.parse().map_err(|_| format!("{value:?} is no number"))?,
        state: match state.state {
            SavedStateName::Inactive => AlertState::Inactive,
            SavedStateName::Pending => AlertState::Pending,
            SavedStateName::Firing => AlertState::Firing,
        },
        active_at: Timestamp::from_nanos(state.active_at),
        fired_at: state.fired_at.map(Timestamp::from_nanos),
        missing_since: state.missing_since.map(Timestamp::from_nanos),
        resolved_at: state.resolved_at.map(Timestamp::from_nanos),
        // It is sent again at once: nobody knows whether the last notification arrived.
        sent_at: None,
    };
    Ok((labels, alert))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its label and its annotation take 6 KB each in JSON.
    fn alert() -> SavedAlert {
        let texts = BTreeMap::from([("a".to_owned(), "\u{1}".repeat(1_000))]);
        let state = SavedState {
            rule: "A".to_owned(),
            labels: texts.clone(),
            state: SavedStateName::Pending,
            active_at: 1,
            fired_at: None,
            missing_since: None,
            resolved_at: None,
        };
        SavedAlert { state, annotations: texts, value: "1".to_owned() }
    }

    #[test]
    fn large_documents_lose_annotations_and_then_alerts() {
        for (max_bytes, alerts, annotations) in [(50_000, 4, 4), (30_000, 4, 0), (15_000, 2, 0), (100, 0, 0)]
        {
            let all = (0..4).map(|_| alert()).collect();
            let mut document = Document { version: VERSION, evaluated_at: 1, alerts: all };
            let bytes = encode(&mut document, max_bytes).unwrap();
            assert!(bytes.len() as u64 <= max_bytes);
            let loaded: Document = serde_json::from_slice(&bytes).unwrap();
            let kept: usize = loaded.alerts.iter().map(|alert| alert.annotations.len()).sum();
            assert_eq!((loaded.alerts.len(), kept), (alerts, annotations), "{max_bytes} bytes");
        }
    }
}
