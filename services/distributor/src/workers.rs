//! Decodes and checks large pushes off the async threads. Tenants take turns.

use std::num::NonZeroUsize;
use std::time::Duration;

use bytes::Bytes;
use larch_runtime::{Env, FairQueue};
use tokio::task::JoinError;
use tracing::Span;

use crate::check::CheckedPush;
use crate::decompress::SizeBound;
use crate::error::PushError;
use crate::head::{BodyFormat, Compression};
use crate::task::PushTask;

/// Larger bodies take more than a millisecond.
const SMALL_BODY_BYTES: usize = 32 << 10;
/// The same for the content of a snappy block, because protobuf is decoded faster than JSON.
const SMALL_SNAPPY_BYTES: usize = 128 << 10;
/// One tenant may use all cores, and others still find free threads.
const THREADS_PER_CORE: usize = 4;
/// Shippers give up after ten seconds.
const MAX_WAIT: Duration = Duration::from_secs(10);

pub(crate) struct Workers {
    env: Env,
    queue: FairQueue,
}

impl Workers {
    pub(crate) fn new(env: &Env) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Self { env: env.clone(), queue: FairQueue::new(THREADS_PER_CORE * cores, cores) }
    }

    /// # Cancel safety
    /// Dropping the future leaves the queue, or stops the work when it next needs memory.
    pub(crate) async fn run(
        &self,
        mut task: PushTask,
        body: Bytes,
        bound: SizeBound,
    ) -> Result<(PushTask, CheckedPush), PushError> {
        if is_small(&task, &body) {
            return task.run(body, bound);
        }
        let turn = tokio::time::timeout(MAX_WAIT, self.queue.turn(&task.tenant)).await;
        let turn = turn.map_err(|_| PushError::Busy)?;
        let (span, _guard) = (Span::current(), task.held.stop_on_drop());
        let work = self.env.compute(move || {
            let _turn = turn;
            span.in_scope(|| task.run(body, bound))
        });
        match work.await.map_err(JoinError::try_into_panic) {
            Ok(done) => done,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down.
            Err(Err(_)) => Err(PushError::Busy),
        }
    }
}

/// A few kilobytes can become a million rows or pairs by compression, or by labels and attributes that are copied to
/// each row. Such pushes are never small.
fn is_small(task: &PushTask, body: &[u8]) -> bool {
    if task.head.compression != Compression::None || task.rules.limits.label_rules.is_active() {
        return false;
    }
    match task.head.format {
        BodyFormat::Json(_) | BodyFormat::Message => body.len() <= SMALL_BODY_BYTES,
        BodyFormat::Protobuf => snap::raw::decompress_len(body).is_ok_and(|size| size <= SMALL_SNAPPY_BYTES),
        BodyFormat::OtlpJson | BodyFormat::OtlpProtobuf => false,
    }
}
