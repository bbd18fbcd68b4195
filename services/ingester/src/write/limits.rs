//! Applies the tenant's limits on streams to a push.

use larch_proto::{AppendEntry, AppendRequest, AppendStream, RefusalReason, StreamOutcome};
use larch_types::StreamId;
use tracing::info;

use super::Writer;
use super::refusal::{
    MAX_TEXT_BYTES, above_burst, over_a_limit, too_fast, too_many_imported_streams, too_many_label_bytes,
    too_many_streams,
};
use crate::shared::log::PendingPush;
use crate::tenants::Tenant;
use crate::tenants::streams::{StreamLimits, StreamPush, StreamRefusal};

struct RefusedStream {
    /// Index in the request.
    place: usize,
    stream: AppendStream,
    refusal: StreamRefusal,
    rate: u64,
}

/// Removes the streams that are over a limit from the request. Returns one outcome for each stream of the original
/// request, in its order.
pub(super) fn apply(
    writer: &Writer,
    tenant: &Tenant,
    mut request: AppendRequest,
    primaries: u32,
) -> (AppendRequest, Vec<StreamOutcome>) {
    let limits = writer.limits.limits(&tenant.id);
    let logs_new_streams = writer.limits.operational(&tenant.id).log_stream_creation;
    let now = writer.shared.env.clock.monotonic();
    let streams = tenant.streams_of(&request);
    let is_import = request.is_import;
    let primaries = streams.count_primaries(primaries, now);
    let mut outcomes = vec![StreamOutcome::default(); request.streams.len()];
    let mut refused = Vec::new();
    let mut admitted = Vec::with_capacity(request.streams.len());
    for (place, stream) in request.streams.into_iter().enumerate() {
        let push = StreamPush {
            id: StreamId::of_canonical(&stream.labels),
            label_bytes: stream.labels.len(),
            shards: stream.write_shards,
            bytes: line_bytes(&stream.entries),
        };
        let limits = if is_import {
            StreamLimits::of_import(&limits)
        } else {
            StreamLimits::new(&limits, &stream.policy, primaries)
        };
        let is_new = logs_new_streams && !streams.is_active(push.id);
        match streams.admit(push, limits, now) {
            Ok(()) => {
                if is_new {
                    info!(tenant = %tenant.id, stream = stream.labels, "stream created");
                }
                admitted.push(stream);
            }
            Err(refusal) => {
                let rate = limits.rate;
                refused.push(RefusedStream { place, stream, refusal, rate });
            }
        }
    }
    let mut text_bytes = 0;
    // Backwards, because the client gets the text of the last refused stream.
    for RefusedStream { place, stream, refusal, rate } in refused.into_iter().rev() {
        let failure = match refusal {
            _ if text_bytes >= MAX_TEXT_BYTES => over_a_limit(),
            _ if is_import => too_many_imported_streams(&tenant.id, limits.import_max_streams),
            StreamRefusal::StreamLimit => too_many_streams(&tenant.id, &stream),
            StreamRefusal::LabelBytes { limit } => too_many_label_bytes(&tenant.id, limit),
            StreamRefusal::RateLimit => too_fast(&tenant.id, &stream, rate, writer.max_named_rows),
            StreamRefusal::AboveBurst => {
                above_burst(too_fast(&tenant.id, &stream, rate, writer.max_named_rows))
            }
        };
        text_bytes += failure.text.len();
        outcomes[place].refusal = Some(failure);
        outcomes[place].reason = Some(match refusal {
            StreamRefusal::StreamLimit | StreamRefusal::LabelBytes { .. } => RefusalReason::StreamLimit,
            StreamRefusal::RateLimit | StreamRefusal::AboveBurst => RefusalReason::StreamRate,
        });
    }
    request.streams = admitted;
    (request, outcomes)
}

/// Returns the bytes of a push that the log has refused to the rate limits, so that the client may retry at once.
pub(super) fn refund(writer: &Writer, push: &PendingPush) {
    let now = writer.shared.env.clock.monotonic();
    for stream in &push.request.streams {
        let id = StreamId::of_canonical(&stream.labels);
        push.tenant.streams_of(&push.request).refund(id, line_bytes(&stream.entries), now);
    }
}

fn line_bytes(entries: &[AppendEntry]) -> u64 {
    entries.iter().map(|entry| entry.line.len() as u64).sum()
}
