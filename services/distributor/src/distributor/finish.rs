//! The last steps of a checked push: applies the rate limits, sends it to ingesters, and counts its rows.

use std::fmt::Display;

use larch_limits::LimitsSettings;
use larch_proto::{AppendRequest, AppendStream};
use larch_types::StreamId;
use tracing::info;

use super::Distributor;
use crate::check::{AcceptedStream, AcceptedVolume, CheckedPush};
use crate::error::PushError;
use crate::head::Protocol;
use crate::metrics::{Reason, Volume};
use crate::outcome::Receipt;
use crate::oversize::{self, Oversize};
use crate::rate::Demand;
use crate::send::{Origin, SendResult};
use crate::stream_rates::PushedPart;
use crate::task::PushTask;
use crate::usage::Unanswered;

impl Distributor {
    /// Applies rate limits to a checked push, sends it to ingesters and returns the result.
    pub(super) async fn finish(
        &self,
        origin: &Origin,
        task: &PushTask,
        checked: CheckedPush,
    ) -> Result<Receipt, PushError> {
        let CheckedPush {
            levels, mut streams, accepted_streams, accepted, problems, blocked, actions, ..
        } = checked;
        if !streams.is_empty() {
            let is_import = task.head.is_import();
            if is_import {
                // An import runs at its limit, so waiting rows are not counted as rejected.
                let bytes = accepted.iter().map(AcceptedVolume::rate_bytes).sum();
                self.rates.admit_import(
                    self.env.clock.monotonic(),
                    &task.tenant,
                    &task.compiled.limits,
                    bytes,
                )?;
            } else {
                let may_overdraw = task.head.protocol != Protocol::Loki;
                let demands = demands(&task.compiled.limits, &accepted, may_overdraw);
                let discard = |reason: Reason, error: &dyn Display| {
                    self.discard_push(task, &accepted, &accepted_streams, reason, error);
                };
                if may_overdraw {
                    self.check_size(task, &demands, &streams, &accepted_streams)
                        .inspect_err(|error| discard(Reason::BodyTooLarge, error))?;
                }
                self.rates
                    .admit(self.env.clock.monotonic(), &task.tenant, &task.compiled.limits, &demands)
                    .inspect_err(|error| discard(Reason::RateLimited, error))?;
                self.spread(task, &mut streams, &accepted_streams);
            }
            let stamp = self.stamps.next(&self.env);
            let levels = levels.into_names();
            let request = AppendRequest { stamp, levels, streams, is_import };
            let streams = accepted_streams.iter().map(|stream| &stream.usage).collect();
            let unanswered = Unanswered { usage: &task.usage, streams };
            let sent = self.sender.send(origin, request).await;
            unanswered.answered();
            let sent = sent?;
            self.count_sent(task, &accepted_streams, &accepted, &sent);
            if let Some(failure) = sent.failure {
                return Err(PushError::Ingester(failure));
            }
        }
        Ok(Receipt::new(problems, blocked, actions))
    }

    /// Comes before the rate limit, so that a client that repeats such a push takes nothing from others.
    fn check_size(
        &self,
        task: &PushTask,
        demands: &[Demand],
        streams: &[AppendStream],
        accepted_streams: &[AcceptedStream],
    ) -> Result<(), Oversize> {
        self.rates.check_size(&task.compiled.limits, demands)?;
        for (stream, accepted) in streams.iter().zip(accepted_streams) {
            let shards =
                || self.stream_rates.current_shards(&task.tenant, StreamId::of_canonical(&stream.labels));
            oversize::check_stream(&task.compiled.limits, stream, accepted.volume.line_bytes, shards)?;
        }
        Ok(())
    }

    /// Counts all rows of a checked push as rejected.
    fn discard_push(
        &self,
        task: &PushTask,
        accepted: &[AcceptedVolume],
        streams: &[AcceptedStream],
        reason: Reason,
        error: &dyn Display,
    ) {
        for accepted in accepted {
            self.discard(accepted.account(&task.tenant, &task.head), reason, accepted.volume, error);
        }
        for stream in streams {
            task.usage.dropped_stream(&stream.usage, reason.label());
        }
    }

    /// Sets the number of write shards for fast streams.
    fn spread(&self, task: &PushTask, streams: &mut [AppendStream], accepted_streams: &[AcceptedStream]) {
        let now = self.env.clock.monotonic();
        for (stream, accepted) in streams.iter_mut().zip(accepted_streams) {
            let settings = task.compiled.shard_streams(&stream.policy);
            let id = StreamId::of_canonical(&stream.labels);
            let part = PushedPart { stream: id, bytes: accepted.volume.bytes(), rows: stream.entries.len() };
            stream.write_shards = self.stream_rates.shards(&task.tenant, settings, part, now);
            if settings.logging_enabled && stream.write_shards > 1 {
                let tenant = &task.tenant;
                let labels = &stream.labels;
                let shards = stream.write_shards;
                info!(%tenant, stream = labels, shards, "stream is split into write shards");
            }
        }
    }

    /// Counts each stored stream once, regardless of the number of replicas.
    fn count_sent(
        &self,
        task: &PushTask,
        accepted_streams: &[AcceptedStream],
        accepted: &[AcceptedVolume],
        sent: &SendResult,
    ) {
        let mut failed = sent.failed.iter().peekable();
        let mut stored = Volume::default();
        for (place, stream) in accepted_streams.iter().enumerate() {
            let Some((_, reason)) = failed.next_if(|(failed, _)| *failed == place) else {
                stored.add(stream.volume);
                task.usage.stored(&stream.usage, sent.duplicates.get(&place).copied().unwrap_or_default());
                continue;
            };
            // Clients retry after other failures, so these are not counted as rejected.
            if let (Some(reason), Some(error)) = (reason, &sent.failure) {
                let account = accepted[stream.accepted].account(&task.tenant, &task.head);
                self.discard(account, (*reason).into(), stream.volume, error);
                task.usage.dropped_stream(&stream.usage, Reason::from(*reason).label());
            }
        }
        // Imports have a rate limit of their own.
        if !task.head.is_import() {
            self.activity.accepted(&task.tenant, stored);
        }
    }
}

/// Returns the bytes for the tenant's rate limit and for each policy with its own limit.
fn demands(limits: &LimitsSettings, accepted: &[AcceptedVolume], may_overdraw: bool) -> Vec<Demand> {
    let mut demands: Vec<Demand> = Vec::new();
    for accepted in accepted {
        let has_own_rate = |policy: &&str| {
            let own = limits.policy_override_limits.get(*policy);
            own.is_some_and(|own| own.ingestion_rate_mb > 0.0)
        };
        let policy = accepted.policy.as_deref().filter(has_own_rate);
        let lines = accepted.volume.rows;
        let bytes = accepted.rate_bytes();
        match demands.iter_mut().find(|demand| demand.policy.as_deref() == policy) {
            Some(demand) => {
                demand.lines += lines;
                demand.bytes += bytes;
            }
            None => demands.push(Demand { policy: policy.map(Into::into), lines, bytes, may_overdraw }),
        }
    }
    demands
}
