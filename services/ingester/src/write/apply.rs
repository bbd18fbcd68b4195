//! Applies logged pushes to memory, in the order of the log, and answers their clients.

use std::sync::Arc;

use larch_proto::WalPosition;
use larch_rpc::CallError;
use larch_types::ErrorKind;
use larch_wal::Outcomes;
use tracing::{error, info};

use super::{Writer, limits, refused};
use crate::shared::log::{PendingPush, Waiter};
use crate::tenants::{AppliedPush, Duplicates};

/// Runs until the log is closed.
pub(crate) async fn apply_committed(writer: Arc<Writer>, mut committed: Outcomes<Waiter>) {
    while let Some(batch) = committed.next().await {
        for (waiter, result) in batch {
            let result = result.map(|position| WalPosition(position.0));
            match waiter {
                Waiter::Push(push) => {
                    let answer = match result {
                        Ok(position) => apply(&writer, &push, position),
                        Err(error) => {
                            limits::refund(&writer, &push);
                            Err(refused(&error))
                        }
                    };
                    // The client may be gone. Its rows stay.
                    drop(push.answer.send(answer));
                }
                Waiter::Record(answer) => {
                    if let Ok(position) = result {
                        writer.shared.log.note_file_record(position);
                    }
                    drop(answer.send(result));
                }
            }
            tokio::task::yield_now().await;
        }
        writer.shared.capacity.signal_shortage();
    }
}

fn apply(writer: &Writer, push: &PendingPush, position: WalPosition) -> Result<AppliedPush, CallError> {
    let tenant = &push.tenant;
    // Log, then memory, then position, then answer. A query must never return a row that a crash can take back, and
    // must see every row up to the position, which includes all acknowledged ones.
    let applied = tenant.apply(&push.request, &push.origin, position, writer.shared.env.clock.monotonic());
    writer.shared.log.set_applied(position);
    let outcome = applied.map_err(|error| {
        error!(tenant = %tenant.id, error = %error, "a logged push cannot be applied");
        CallError::new(ErrorKind::Internal, error.to_string())
    })?;
    let stats = writer.shared.tenants.update_memory(tenant);
    writer.shared.sealer.note_push(&tenant.id, &stats);
    if stats.fills_segment() {
        writer.shared.capacity.wake_flush.notify_one();
    }
    writer.metrics.count_push(&tenant.id, position, &outcome);
    log_duplicates(writer, push, &outcome.duplicates);
    Ok(outcome)
}

/// Logs repeated rows for tenants with `log_duplicate_stream_info`.
fn log_duplicates(writer: &Writer, push: &PendingPush, duplicates: &[Duplicates]) {
    let has_any = duplicates.iter().any(|of_stream| of_stream.rows > 0);
    if !has_any || !writer.limits.operational(&push.tenant.id).log_duplicate_stream_info {
        return;
    }
    for (stream, Duplicates { rows, bytes, .. }) in push.request.streams.iter().zip(duplicates) {
        if *rows > 0 {
            info!(tenant = %push.tenant.id, stream = stream.labels, rows, bytes, "rows pushed twice");
        }
    }
}
