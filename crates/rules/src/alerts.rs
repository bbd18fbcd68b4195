//! The states of alerts.
//!
//! ```text
//! found ──> pending ──(found for `for`)──> firing ──(not found for `keep_firing_for`)──> inactive ──(15 min)──> gone
//!              └──(not found)──> gone
//! ```
//!
//! An update depends only on the alerts before, the time and the result. So a ruler that continues with stored alerts,
//! and another one that takes a group over, make the same transitions at the same times.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use larch_types::{Labels, Span, Timestamp};

/// Resolved alerts are kept and sent again for this long, in case an Alertmanager has missed them.
const RESOLVED_RETENTION: Span = Span::from_mins(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertState {
    Inactive,
    Pending,
    Firing,
}

/// The durations of an alerting rule.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AlertTiming {
    /// How long the expression must hold before the alert fires (`for`).
    pub hold: Span,
    pub keep_firing_for: Span,
}

/// An alert for a series of the current result.
#[derive(Debug, Clone, PartialEq)]
pub struct FoundAlert {
    pub labels: Labels,
    pub annotations: BTreeMap<String, String>,
    pub value: f64,
}

/// An alert that is pending, firing, or resolved since a short time.
#[derive(Debug, Clone, PartialEq)]
pub struct ActiveAlert {
    pub annotations: BTreeMap<String, String>,
    pub value: f64,
    pub state: AlertState,
    /// First evaluation that found it.
    pub active_at: Timestamp,
    pub fired_at: Option<Timestamp>,
    /// First evaluation that did not find it any more, while it keeps firing.
    pub missing_since: Option<Timestamp>,
    pub resolved_at: Option<Timestamp>,
    pub sent_at: Option<Timestamp>,
}

/// A change of an alert's state.
#[derive(Debug, Clone, PartialEq)]
pub struct Transition {
    pub labels: Labels,
    pub annotations: BTreeMap<String, String>,
    pub value: f64,
    /// `None` if the alert is new.
    pub from: Option<AlertState>,
    pub to: AlertState,
    pub at: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("exceeded limit of {limit} with {alerts} alerts")]
pub struct LimitExceeded {
    pub limit: u64,
    pub alerts: usize,
}

/// The alerts of one rule by their labels.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ActiveAlerts(BTreeMap<Labels, ActiveAlert>);

impl ActiveAlerts {
    /// Continues with stored alerts.
    pub fn new(alerts: impl IntoIterator<Item = (Labels, ActiveAlert)>) -> Self {
        Self(alerts.into_iter().collect())
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Labels, &ActiveAlert)> {
        self.0.iter()
    }

    /// Whether any alert is pending, firing or resolved since a short time.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The state of the rule: that of its most urgent alert.
    pub fn state(&self) -> AlertState {
        self.0.values().map(|alert| alert.state).max().unwrap_or(AlertState::Inactive)
    }

    /// Forgets pending alerts. After a long outage, nobody knows whether their expression held all the time.
    pub fn forget_pending(&mut self) {
        self.0.retain(|_, alert| alert.state != AlertState::Pending);
    }

    /// Frees the memory of resolved alerts, which are only kept to be sent again.
    pub fn forget_resolved(&mut self) {
        self.0.retain(|_, alert| alert.state != AlertState::Inactive || alert.sent_at < alert.resolved_at);
    }

    /// Applies the result of the evaluation at `now`. `limit` 0 means no limit. If it is exceeded, no alerts are kept.
    pub fn update(
        &mut self,
        timing: AlertTiming,
        found: Vec<FoundAlert>,
        limit: u64,
        now: Timestamp,
    ) -> Result<Vec<Transition>, LimitExceeded> {
        let before: BTreeMap<Labels, AlertState> =
            self.0.iter().map(|(labels, alert)| (labels.clone(), alert.state)).collect();
        let mut seen = BTreeSet::new();
        for FoundAlert { labels, annotations, value } in found {
            seen.insert(labels.clone());
            match self.0.get_mut(&labels).filter(|alert| alert.state != AlertState::Inactive) {
                Some(alert) => {
                    alert.annotations = annotations;
                    alert.value = value;
                    alert.missing_since = None;
                }
                None => {
                    self.0.insert(labels, ActiveAlert::pending(annotations, value, now));
                }
            }
        }
        let mut transitions = Vec::new();
        self.0.retain(|labels, alert| {
            let stays = seen.contains(labels) || alert.survives_absence(timing, now);
            if !stays && alert.state == AlertState::Pending {
                alert.state = AlertState::Inactive;
                transitions.push(alert.transition(labels, Some(AlertState::Pending), now));
            }
            stays
        });
        for (labels, alert) in &mut self.0 {
            if seen.contains(labels) {
                alert.follow_hold(timing, now);
            }
        }
        let alerts = self.0.values().filter(|alert| alert.state != AlertState::Inactive).count();
        if limit > 0 && u64::try_from(alerts).unwrap_or(u64::MAX) > limit {
            self.0.clear();
            return Err(LimitExceeded { limit, alerts });
        }
        for (labels, alert) in &self.0 {
            let from = before.get(labels).copied();
            if from != Some(alert.state) {
                transitions.push(alert.transition(labels, from, now));
            }
        }
        Ok(transitions)
    }

    /// Alerts to send now: those that changed since they were sent, and the others every `resend_delay`. Marks them as
    /// sent.
    pub fn take_unsent(&mut self, resend_delay: Span, now: Timestamp) -> Vec<(Labels, ActiveAlert)> {
        let mut unsent = Vec::new();
        for (labels, alert) in &mut self.0 {
            if alert.needs_sending(resend_delay, now) {
                alert.sent_at = Some(now);
                unsent.push((labels.clone(), alert.clone()));
            }
        }
        unsent
    }
}

impl ActiveAlert {
    fn pending(annotations: BTreeMap<String, String>, value: f64, now: Timestamp) -> Self {
        Self {
            annotations,
            value,
            state: AlertState::Pending,
            active_at: now,
            fired_at: None,
            missing_since: None,
            resolved_at: None,
            sent_at: None,
        }
    }

    fn transition(&self, labels: &Labels, from: Option<AlertState>, at: Timestamp) -> Transition {
        let labels = labels.clone();
        let annotations = self.annotations.clone();
        Transition { labels, annotations, value: self.value, from, to: self.state, at }
    }

    /// Updates an alert that the result does not contain. Returns whether to keep it.
    fn survives_absence(&mut self, timing: AlertTiming, now: Timestamp) -> bool {
        match self.state {
            AlertState::Pending => false,
            AlertState::Inactive => {
                self.resolved_at.is_some_and(|resolved| now.since(resolved) <= RESOLVED_RETENTION)
            }
            AlertState::Firing => {
                let missing_since = *self.missing_since.get_or_insert(now);
                if now.since(missing_since) >= timing.keep_firing_for {
                    self.state = AlertState::Inactive;
                    self.resolved_at = Some(now);
                }
                true
            }
        }
    }

    /// Fires an alert that has been active for long enough. If a changed rule asks for more time, a firing alert is
    /// pending again.
    fn follow_hold(&mut self, timing: AlertTiming, now: Timestamp) {
        let has_held = now.since(self.active_at) >= timing.hold;
        match self.state {
            AlertState::Pending if has_held => {
                self.state = AlertState::Firing;
                self.fired_at = Some(now);
            }
            AlertState::Firing if !has_held => self.state = AlertState::Pending,
            _ => {}
        }
    }

    fn needs_sending(&self, resend_delay: Span, now: Timestamp) -> bool {
        if self.state == AlertState::Pending {
            return false;
        }
        let Some(sent) = self.sent_at else { return true };
        self.resolved_at.is_some_and(|resolved| resolved > sent) || now.since(sent) >= resend_delay
    }
}

impl fmt::Display for AlertState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Inactive => "inactive",
            Self::Pending => "pending",
            Self::Firing => "firing",
        })
    }
}

#[cfg(test)]
mod tests;
