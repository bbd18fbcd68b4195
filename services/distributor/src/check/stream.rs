//! Checks a stream and its rows.

use bytes::Bytes;
use larch_limits::LimitsSettings;
use larch_logql::InvalidName;
use larch_proto::{AppendEntry, AppendStream};
use larch_types::{TenantId, Timestamp};

use super::entry::{TimeBounds, check_entry};
use super::metadata::{add_fields, detect_level, normalized, take_level};
use super::problems::Problem;
use super::{AcceptedStream, AcceptedVolume, CheckContext, CheckedPush, IngestionBlock, volume_of};
use crate::compiled_limits::NO_POLICY;
use crate::decode::separate_repetitions;
use crate::error::PushError;
use crate::head::BodyFormat;
use crate::ingest_rules::PushRules;
use crate::labels::StreamLabels;
use crate::metrics::{Reason, Volume};
use crate::pushed::{PushedEntry, PushedPair};
use crate::service_name::SERVICE_NAME;
use crate::usage::StreamUsage;

impl CheckedPush {
    pub(super) fn take_stream(
        &mut self,
        against: &CheckContext<'_>,
        labels: &StreamLabels,
        mut entries: Vec<PushedEntry>,
        rules: Option<&mut PushRules<'_>>,
    ) -> Result<(), PushError> {
        if entries.is_empty() {
            return Ok(());
        }
        let CheckContext { tenant, compiled, head, metrics, .. } = against;
        let mut accepted = AcceptedVolume {
            policy: against.policy.clone().or_else(|| compiled.policy(&labels.labels)),
            retention_hours: compiled.retention_hours(&labels.labels),
            internal: labels.is_internal(),
            volume: Volume::default(),
            label_bytes: labels.text.len() as u64,
        };
        let received = volume_of(&entries);
        self.received.add(received);
        add_volume(&mut self.received_volumes, AcceptedVolume { volume: received, ..accepted.clone() });
        for entry in &entries {
            metrics.bytes_per_line.observe(entry.line.len() as f64);
        }

        let first_row = self.rows;
        // Decoders limit a push to far fewer than 2^32 rows.
        self.rows = self.rows.saturating_add(entries.len() as u32);
        if let Some(problem) = stream_problem(against, labels, &accepted) {
            against.discard(
                accepted.account(tenant, head),
                Some(&labels.labels),
                problem.reason(),
                received,
                &problem,
            );
            self.problems.add(&problem, &entries);
            return Ok(());
        }
        if let Some(blocked) = blocked(against, accepted.policy.as_deref()) {
            let reason = if blocked.policy.is_some() { Reason::BlockedPolicy } else { Reason::Blocked };
            against.discard(accepted.account(tenant, head), Some(&labels.labels), reason, received, &blocked);
            // With a success status, blocked streams are dropped silently.
            if blocked.status != OK && head.reports_records() {
                self.problems.add(&Problem::Blocked(&blocked), &entries);
            } else if blocked.status != OK {
                self.blocked.get_or_insert(blocked);
            }
            return Ok(());
        }
        if let Some(rules) = rules {
            entries = self.apply_rules(against, rules, labels, accepted.account(tenant, head), entries)?;
        }
        // After the rules, which would not recognize a value that is cut.
        if !head.is_import() {
            truncate_lines(against, &mut entries);
        }
        if compiled.limits.allow_structured_metadata {
            add_moved_labels(&labels.denied.moved, &mut entries);
        }
        let stream = self.take_entries(against, labels, entries, first_row, &mut accepted)?;
        if !stream.entries.is_empty() {
            self.streams.push(stream);
            let usage = StreamUsage::new(&labels.labels, &compiled.limits.usage_labels, accepted.volume);
            let volume = accepted.volume;
            let accepted = add_volume(&mut self.accepted, accepted);
            self.accepted_streams.push(AcceptedStream { accepted, volume, usage });
        }
        Ok(())
    }

    fn take_entries(
        &mut self,
        against: &CheckContext<'_>,
        labels: &StreamLabels,
        entries: Vec<PushedEntry>,
        first_row: u32,
        accepted: &mut AcceptedVolume,
    ) -> Result<AppendStream, InvalidName> {
        let CheckContext { tenant, compiled, head, .. } = against;
        let limits = &compiled.limits;
        let is_import = head.is_import();
        let times = TimeBounds::new(against, &labels.labels);
        let of_stream = compiled.levels.as_ref().and_then(|levels| levels.of_stream(&labels.labels));
        let mut duplicates = Duplicates::default();
        let mut rows: Vec<AppendEntry> = Vec::with_capacity(entries.len());
        for (index, mut entry) in (first_row..).zip(entries) {
            let imported_level = if is_import { take_level(&mut entry.metadata) } else { None };
            self.newest = self.newest.max(Some(entry.time));
            let mut timestamp = match check_entry(&labels.text, &entry, times, limits) {
                Ok(timestamp) => timestamp,
                Err(problem) => {
                    let volume = volume_of(std::slice::from_ref(&entry));
                    against.discard(
                        accepted.account(tenant, head),
                        Some(&labels.labels),
                        problem.reason(),
                        volume,
                        &problem,
                    );
                    self.problems.add(&problem, std::slice::from_ref(&entry));
                    continue;
                }
            };
            let mut metadata = normalized(entry.metadata, &mut self.sanitized)?;
            let level = match (&imported_level, &compiled.levels) {
                (Some(level), _) => Some(level.as_str()),
                (None, Some(levels)) => detect_level(levels, of_stream, &mut metadata, &entry.line),
                (None, None) => None,
            };
            let level = level.map(|level| self.levels.place(level));
            if let Some(fields) = compiled.fields.as_ref().filter(|_| !is_import) {
                add_fields(fields, &labels.labels, &entry.line, &mut metadata);
            }
            if limits.increment_duplicate_timestamp && !is_import {
                timestamp = duplicates.moved(rows.last(), timestamp, &entry.line);
            }
            let sizes = metadata.iter().map(|pair| pair.name.as_bytes().len() + pair.value.as_bytes().len());
            // The client chose this level, so it counts like metadata.
            let level_bytes = imported_level.as_ref().map_or(0, |level| level.as_bytes().len());
            accepted.volume.add(Volume {
                rows: 1,
                line_bytes: entry.line.len() as u64,
                metadata_bytes: (sizes.sum::<usize>() + level_bytes) as u64,
            });
            rows.push(AppendEntry { timestamp, line: entry.line, metadata, index, level });
        }
        Ok(AppendStream {
            labels: labels.text.clone(),
            entries: rows,
            policy: accepted.policy.as_deref().unwrap_or_default().to_owned(),
            write_shards: 0,
        })
    }
}

/// Adds rows to the volume with the same policy and retention, and returns its index.
fn add_volume(volumes: &mut Vec<AcceptedVolume>, added: AcceptedVolume) -> usize {
    let same = |known: &AcceptedVolume| {
        known.policy == added.policy
            && known.retention_hours == added.retention_hours
            && known.internal == added.internal
    };
    if let Some(place) = volumes.iter().position(same) {
        volumes[place].volume.add(added.volume);
        volumes[place].label_bytes += added.label_bytes;
        return place;
    }
    volumes.push(added);
    volumes.len() - 1
}

const OK: u16 = 200;
const FORBIDDEN: u16 = 403;

/// Adds denied labels to the metadata of each row. Metadata that the client pushed takes precedence.
fn add_moved_labels(moved: &[(String, String)], entries: &mut [PushedEntry]) {
    if moved.is_empty() {
        return;
    }
    let pair = |(name, value): &(String, String)| PushedPair {
        name: name.clone().into(),
        value: value.clone().into(),
    };
    // The last pair of a name wins.
    let pairs: Vec<PushedPair> = moved.iter().rev().map(pair).collect();
    for entry in entries {
        entry.metadata.splice(..0, pairs.iter().cloned());
    }
}

/// Truncates long lines if the tenant enabled this.
fn truncate_lines(against: &CheckContext<'_>, entries: &mut [PushedEntry]) {
    let limits = &against.compiled.limits;
    let max = limits.max_line_size.as_usize();
    if !limits.max_line_size_truncate || max == 0 {
        return;
    }
    let end = limits.max_line_size_truncate_identifier.as_bytes();
    // Skip the identifier if it does not fit.
    let end = if end.len() > max { &[] } else { end };
    let mut rows = 0;
    let mut bytes = 0;
    for entry in entries.iter_mut().filter(|entry| entry.line.len() > max) {
        rows += 1;
        bytes += (entry.line.len() - max) as u64;
        let kept = entry.line.slice(..max - end.len());
        entry.line = if end.is_empty() { kept } else { Bytes::from([&kept[..], end].concat()) };
    }
    if rows > 0 {
        against.metrics.mutated(against.tenant, rows, bytes);
        // These inputs keep equal records, and the cut may have made more of them.
        if matches!(against.head.format, BodyFormat::Records(_)) {
            separate_repetitions(entries);
        }
    }
}

/// Returns the first reason to reject the whole stream.
fn stream_problem<'s>(
    against: &CheckContext<'s>,
    labels: &'s StreamLabels,
    accepted: &'s AcceptedVolume,
) -> Option<Problem<'s>> {
    let tenant = against.tenant;
    let limits = &against.compiled.limits;
    if against.granted.is_some_and(|granted| !granted.allows(labels)) {
        return Some(Problem::NotGranted { stream: &labels.text });
    }
    // History cannot get the labels that are required today.
    let missing = || missing_labels(tenant, limits, labels, accepted).filter(|_| !against.head.is_import());
    let duplicate =
        || labels.duplicate.as_ref().map(|name| Problem::Duplicate { stream: &labels.text, name });
    let denied =
        || labels.denied.refused.as_ref().map(|name| Problem::DeniedLabel { stream: &labels.text, name });
    label_problem(limits, labels).or_else(duplicate).or_else(denied).or_else(missing)
}

fn label_problem<'s>(limits: &LimitsSettings, labels: &'s StreamLabels) -> Option<Problem<'s>> {
    let StreamLabels { labels, text: stream, .. } = labels;
    if labels.is_empty() {
        return Some(Problem::NoLabels);
    }
    // `service_name` does not count because Larch adds it.
    let count = labels.len() - usize::from(labels.get(SERVICE_NAME).is_some());
    let limit = limits.max_label_names_per_series;
    let exceeds = |size: usize, limit: u32| limit > 0 && size > limit as usize;
    if exceeds(count, limit) {
        return Some(Problem::LabelNames { stream, count, limit });
    }
    for label in labels {
        if exceeds(label.name.len(), limits.max_label_name_length) {
            return Some(Problem::LabelName { stream, name: &label.name });
        }
        if exceeds(label.value.len(), limits.max_label_value_length) {
            return Some(Problem::LabelValue { stream, value: &label.value });
        }
    }
    None
}

/// Returns the required labels that are missing.
fn missing_labels<'s>(
    tenant: &'s TenantId,
    limits: &LimitsSettings,
    labels: &'s StreamLabels,
    accepted: &'s AcceptedVolume,
) -> Option<Problem<'s>> {
    let of_policy = |policy: &str| limits.policy_enforced_labels.get(policy).into_iter().flatten();
    let policy = accepted.policy.as_deref().unwrap_or_default();
    let wanted = limits.enforced_labels.iter().chain(of_policy(policy)).chain(of_policy(NO_POLICY));
    let mut missing: Vec<&str> = Vec::new();
    for name in wanted {
        if labels.labels.get(name).is_none() && !missing.contains(&name.as_str()) {
            missing.push(name);
        }
    }
    if missing.is_empty() {
        return None;
    }
    let labels_text = missing.join(",");
    Some(Problem::EnforcedLabels {
        labels: labels_text,
        tenant: tenant.as_str(),
        stream: &labels.text,
        policy,
    })
}

fn blocked(against: &CheckContext<'_>, policy: Option<&str>) -> Option<IngestionBlock> {
    let limits = &against.compiled.limits;
    let now = against.now;
    // The configured status may be a success, which keeps agents from retrying. An import must not lose rows silently.
    let status = if against.head.is_import() { FORBIDDEN } else { limits.block_ingestion_status_code };
    let tenant = against.tenant.to_string();
    if let Some(until) = limits.block_ingestion_until.at(now) {
        return Some(IngestionBlock { tenant, policy: None, until, status });
    }
    let policy = policy.unwrap_or(NO_POLICY);
    let until = limits.block_ingestion_policy_until.get(policy)?.at(now)?;
    Some(IngestionBlock { tenant, policy: Some(policy.to_owned()), until, status })
}

/// Gives rows with equal timestamps distinct ones.
#[derive(Debug, Default)]
struct Duplicates {
    /// Original timestamp of the last row that was not changed.
    original: Option<Timestamp>,
}

impl Duplicates {
    /// Returns the timestamp for the next row. If the row has the same timestamp as the previous one but
    /// another line, it is moved one nanosecond after it.
    fn moved(&mut self, before: Option<&AppendEntry>, timestamp: Timestamp, line: &Bytes) -> Timestamp {
        let same_time =
            |before: &AppendEntry| Some(timestamp) == self.original || timestamp == before.timestamp;
        match before {
            Some(before) if before.line != *line && same_time(before) => {
                Timestamp::from_nanos(before.timestamp.nanos().saturating_add(1))
            }
            _ => {
                self.original = Some(timestamp);
                timestamp
            }
        }
    }
}
