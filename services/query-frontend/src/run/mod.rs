//! Runs the pieces of a query: queues them, collects results and retries lost pieces. Identical running
//! pieces are shared, and cached results are reused.

mod caches;
mod flights;
mod gather;
mod retry;
mod series;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::{StreamExt, stream};
use larch_api::SharedAuthority;
use larch_logql::QueryBudget;
use larch_proto::Piece;
use larch_rpc::Deadline;
use larch_types::Timestamp;

pub(crate) use caches::{Caches, ResultCache};
use tokio::time::Instant;

pub(crate) use gather::{PieceResult, add_estimate};

use crate::error::ReadError;
use crate::observe::Metrics;
use crate::queue::{Owner, Queue};
use caches::CacheLookup;
use flights::{Flights, piece_key};
use retry::PieceRun;
use series::SeriesCount;

/// Runs the pieces of queries. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Runner {
    pub(crate) queue: Arc<Queue>,
    metrics: Metrics,
    max_tries: u32,
    flights: Arc<Flights>,
}

/// Pieces of one query, and options for running them.
pub(crate) struct Job {
    pub(crate) owner: Owner,
    pub(crate) pieces: Vec<Piece>,
    /// Deadline of the query.
    pub(crate) deadline: Deadline,
    /// Maximum number of pieces that are queued or running at a time.
    pub(crate) parallelism: u32,
    /// Memory limit of the query.
    pub(crate) memory: Arc<QueryBudget>,
    pub(crate) sharing: Sharing,
    /// Pays for the scanned bytes.
    pub(crate) authority: SharedAuthority,
    /// The bytes that the pieces of the query have reported so far.
    pub(crate) scanned: Arc<AtomicU64>,
}

/// Whether other queries may use a result.
#[derive(Clone)]
pub(crate) enum Sharing {
    /// The result depends on the time of the query, so it cannot be shared.
    Private,
    /// Identical pieces that run at the same time share the result. It may also be cached.
    Shared(Option<CachePolicy>),
}

/// Cache for the results.
#[derive(Clone)]
pub(crate) struct CachePolicy {
    pub(crate) cache: Arc<ResultCache>,
    /// Only results for rows before this time are cached.
    pub(crate) until: Timestamp,
}

/// Charges for pieces that fail or are cancelled. They report no bytes, so their time stands in for these.
struct UnreportedScan<'a> {
    authority: &'a SharedAuthority,
    /// The end of the last piece that was charged. `None` once all were.
    since: Option<Instant>,
}

/// About what one core scans row by row: 100 MB/s.
const BYTES_PER_MILLISECOND: u128 = 100_000;

impl Drop for UnreportedScan<'_> {
    fn drop(&mut self) {
        let bytes = self.since.map_or(0, |since| since.elapsed().as_millis() * BYTES_PER_MILLISECOND);
        // The query has failed already.
        drop(self.authority.charge(u64::try_from(bytes).unwrap_or(u64::MAX)));
    }
}

impl Runner {
    pub(crate) fn new(queue: Arc<Queue>, metrics: Metrics, max_tries: u32) -> Self {
        Self { queue, metrics, max_tries, flights: Arc::default() }
    }

    /// Runs all pieces and returns their results in the same order. The first error cancels the remaining
    /// pieces.
    ///
    /// # Cancel safety
    /// Dropping the future cancels all pieces that no other query waits for.
    pub(crate) async fn run(&self, mut job: Job) -> Result<Vec<PieceResult>, ReadError> {
        let at_once = usize::try_from(job.parallelism.max(1)).unwrap_or(usize::MAX);
        let pieces = std::mem::take(&mut job.pieces);
        // An earlier job of the same query may have used up the budget.
        job.authority.charge(0).map_err(ReadError::Budget)?;
        let mut series = SeriesCount::of(&pieces);
        let count = pieces.len();
        let mut running = Vec::with_capacity(pieces.len());
        for (index, piece) in pieces.into_iter().enumerate() {
            let answer = self.run_piece(&job, piece);
            running.push(async move { (index, answer.await) });
        }
        let all = async {
            let mut results = Vec::with_capacity(running.len());
            // Results are handled as they arrive, so that an error is returned immediately.
            let mut running = stream::iter(running).buffer_unordered(at_once);
            let mut unreported =
                UnreportedScan { authority: &job.authority, since: (count > 0).then(Instant::now) };
            while let Some((index, answer)) = running.next().await {
                let answer = answer?;
                unreported.since = (results.len() + 1 < count).then(Instant::now);
                let cost = &answer.summary.statistics;
                let bytes = cost.line_bytes.saturating_add(cost.metadata_bytes);
                job.scanned.fetch_add(bytes, Ordering::Relaxed);
                let charged = job.authority.charge(bytes);
                // Refusing a complete answer would save nothing.
                if results.len() + 1 < count {
                    charged.map_err(ReadError::Budget)?;
                }
                series.add(&answer.samples)?;
                results.push((index, answer));
            }
            results.sort_unstable_by_key(|(index, _)| *index);
            Ok(results.into_iter().map(|(_, answer)| answer).collect())
        };
        // Pieces time out by themselves and say why, unless they are shared with a query that has more time.
        match tokio::time::timeout(job.deadline.time_left() + 2 * gather::REPORT_GRACE, all).await {
            Ok(results) => results,
            Err(_) => Err(ReadError::TimedOut),
        }
    }

    async fn run_piece(&self, job: &Job, mut piece: Piece) -> Result<PieceResult, ReadError> {
        let memory = Arc::clone(&job.memory);
        let policy = match &job.sharing {
            Sharing::Private => return self.piece_run(job, piece).run(&memory).await,
            Sharing::Shared(policy) => policy,
        };
        let key = piece_key(&piece);
        let lookup = match policy {
            Some(policy) if piece.end <= policy.until => Some(policy.cache.look_up(&key).await),
            _ => None,
        };
        piece.is_cacheable = lookup.is_some();
        piece.cached_key = lookup.as_ref().and_then(CacheLookup::data_hash);
        let arrived = self.queue.now();
        loop {
            let run = self.piece_run(job, piece.clone());
            let flight_memory = Arc::clone(&memory);
            let lookup = lookup.clone();
            let (answer, is_own) = self.flights.enter(&key, move || async move {
                let result = run.run(&flight_memory).await?;
                match lookup {
                    Some(lookup) => lookup.resolve(result).await,
                    None => Ok(Arc::new(result)),
                }
            });
            match answer.await {
                // An earlier run may lack rows that this client has pushed. All late callers share the next one.
                Ok(shared) if !is_own && shared.started < Some(arrived) => {}
                Ok(shared) => {
                    // A shared or cached result also counts against the memory limit of this query.
                    if !is_own || shared.is_from_cache {
                        memory.take(shared.bytes)?;
                    }
                    return Ok(Arc::unwrap_or_clone(shared));
                }
                Err(error) if is_own => return Err(error),
                // Another caller's timeout or memory limit must not fail this query, so it runs the piece itself.
                Err(shared) => {
                    return match self.piece_run(job, piece).run(&memory).await {
                        Err(ReadError::TimedOut) if matches!(shared, ReadError::Waited(_)) => Err(shared),
                        own => own,
                    };
                }
            }
        }
    }

    fn piece_run(&self, job: &Job, piece: Piece) -> PieceRun {
        PieceRun {
            queue: Arc::clone(&self.queue),
            metrics: self.metrics.clone(),
            max_tries: self.max_tries,
            owner: job.owner.clone(),
            piece,
            deadline: job.deadline,
        }
    }
}
