//! Calls from query workers to the queue of the query frontend.

use async_trait::async_trait;
use larch_proto::{Assignment, PullRequest, ReportHead, ReportResponse, ResultPart};

use crate::{CallContext, CallError, CallStream};

/// Pieces that a worker runs beyond its concurrency, one for each tenant that has no other piece there. A running piece cannot
/// be suspended, so without them a tenant would wait until the slow queries of others time out. With sixteen more threads,
/// a query of 100 ms still takes only a second on two cores.
pub const SPARE_SLOTS: usize = 16;

/// Assigns pieces of queries to workers and receives their results.
///
/// # Cancel safety
/// A worker may drop any call at any time, or crash. The queue then assigns its unfinished pieces to other
/// workers.
#[async_trait]
pub trait WorkQueue: Send + Sync {
    /// Streams pieces to the worker, never more at once than it requested and [`SPARE_SLOTS`]. When the deadline
    /// ends the stream, the worker pulls again and keeps its pieces.
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError>;

    /// Sends the result of one piece. The parts end with [`ResultPart::Done`], or with an error if the piece
    /// failed. If the stream ends without either, the queue receives an error in their place. The queue may
    /// return early if the result is no longer needed.
    async fn report(
        &self,
        context: CallContext,
        head: ReportHead,
        parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError>;
}
