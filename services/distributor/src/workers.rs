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
/// The same if pairs are copied to each row: half of it holds 250 rows, and the other half about 100 pairs.
const TINY_BODY_BYTES: usize = 1 << 10;
/// Even on one core, a large push must not block the other pushes of its tenant.
const MIN_TURNS: usize = 2;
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
        Self { env: env.clone(), queue: FairQueue::new(THREADS_PER_CORE * cores, cores.max(MIN_TURNS)) }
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
        let span = Span::current();
        let _guard = task.held.stop_on_drop();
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
/// each row. The regexes of ingest rules can be slow for any size.
fn is_small(task: &PushTask, body: &[u8]) -> bool {
    if task.head.compression != Compression::None || !task.compiled.limits.ingest_rules.is_empty() {
        return false;
    }
    let has_regexes = task.granted.as_ref().is_some_and(|granted| granted.is_costly);
    let max = if has_regexes || task.compiled.limits.label_rules.is_active() {
        TINY_BODY_BYTES
    } else {
        SMALL_BODY_BYTES
    };
    match task.head.format {
        BodyFormat::Json(_) | BodyFormat::Message => body.len() <= max,
        BodyFormat::Protobuf => snap::raw::decompress_len(body).is_ok_and(|size| size <= max),
        BodyFormat::OtlpJson | BodyFormat::OtlpProtobuf | BodyFormat::OtlpFrame | BodyFormat::Records(_) => {
            body.len() <= TINY_BODY_BYTES
        }
    }
}
