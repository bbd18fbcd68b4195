//! Keeps a stream of pieces open to one queue, and starts the pieces that arrive.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use futures_util::stream::{SelectAll, select_all};
use larch_proto::{Assignment, Piece, PullRequest};
use larch_rpc::{CallContext, CallError, CallStream, Deadline, SPARE_SLOTS, WorkQueue};
use larch_runtime::Scope;
use larch_types::{Address, ErrorKind, RequestId, TraceContext};
use tokio::sync::watch;
use tracing::{debug, info, warn};

use super::Worker;
use super::inflight::InFlight;

/// Maximum duration of a call.
const PULL_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// Randomizes each wait by up to this share, so that workers do not reconnect all at once.
const JITTER: f64 = 0.5;

impl Worker {
    /// Pulls pieces until the scope stops. Reconnects with exponential backoff.
    pub(super) async fn pull(&self, address: &Address, mut share: watch::Receiver<u32>, scope: Scope) {
        let queue = self.deps.queues.work_queue(address);
        let backoff = &self.deps.config.worker.grpc_client_config.backoff_config;
        let shortest = backoff.min_period.to_std();
        let longest = backoff.max_period.to_std();
        let mut wait = shortest;
        loop {
            let concurrency = *share.borrow_and_update();
            let Some(opened) = scope.until_cancelled(self.open(&*queue, concurrency)).await else { return };
            match opened {
                Ok((pieces, deadline)) => {
                    info!(queue = %address, "pulling pieces of queries");
                    wait = shortest;
                    let end = self.serve(&queue, pieces, deadline, &mut share, &scope).await;
                    if scope.is_cancelled() {
                        return;
                    }
                    match end {
                        StreamEnd::Deadline => continue,
                        StreamEnd::Closed => debug!(queue = %address, "the queue ended the stream of pieces"),
                        StreamEnd::Failed(error) => {
                            warn!(queue = %address, %error, "lost the stream of pieces")
                        }
                    }
                }
                Err(error) => debug!(queue = %address, %error, "cannot open a stream of pieces"),
            }
            let pause = self.deps.env.random.jitter(wait, JITTER);
            if scope.until_cancelled(self.deps.env.sleep(pause)).await.is_none() {
                return;
            }
            wait = (wait * 2).min(longest).max(shortest);
        }
    }

    async fn open(
        &self,
        queue: &dyn WorkQueue,
        concurrency: u32,
    ) -> Result<(CallStream<Assignment>, Deadline), CallError> {
        let deadline = Deadline::after(PULL_TIMEOUT);
        let random = &self.deps.env.random;
        // Trace and span ids must not be 0.
        let trace = TraceContext::new(random.next_u128().max(1), random.next_u64().max(1), 0)
            .ok_or_else(|| CallError::new(ErrorKind::Internal, "no trace id"))?;
        let call = CallContext { request: RequestId::from_random(random.next_u64()), trace, deadline };
        let request = PullRequest { worker: self.id, concurrency };
        Ok((queue.pull(call, request).await?, deadline))
    }

    /// Starts and cancels pieces as the queue demands, until the stream ends or the scope stops.
    async fn serve(
        &self,
        queue: &Arc<dyn WorkQueue>,
        pieces: CallStream<Assignment>,
        mut deadline: Deadline,
        share: &mut watch::Receiver<u32>,
        scope: &Scope,
    ) -> StreamEnd {
        let _connected = self.deps.metrics.queues.hold(1);
        let in_flight = InFlight::default();
        // The queue learns earlier than this worker that a piece is done, so there can briefly be more pieces
        // than slots.
        let max = (self.deps.config.querier.max_concurrent as usize + SPARE_SLOTS) * 2;
        let mut streams = select_all([pieces]);
        let end = loop {
            match scope.until_cancelled(next_event(&mut streams, share)).await {
                Some(Event::Assigned(Ok(Assignment::Piece(_)))) if in_flight.len() >= max => {
                    let text = "the queue sent too many pieces";
                    break StreamEnd::Failed(CallError::new(ErrorKind::Internal, text));
                }
                Some(Event::Assigned(Ok(Assignment::Piece(piece)))) => {
                    self.start_piece(queue, *piece, &in_flight, scope);
                }
                Some(Event::Assigned(Ok(Assignment::Cancel(id)))) => in_flight.cancel(id),
                Some(Event::Assigned(Err(_))) if deadline.has_passed() => break StreamEnd::Deadline,
                Some(Event::Assigned(Err(error))) => break StreamEnd::Failed(error),
                Some(Event::Share(concurrency)) => {
                    // The queue ends the older stream once this one is open. Until then, both have pieces. If it cannot
                    // be opened, the older one goes on or fails too.
                    if let Some(Ok((pieces, until))) =
                        scope.until_cancelled(self.open(&**queue, concurrency)).await
                    {
                        streams.push(pieces);
                        deadline = until;
                    }
                }
                Some(Event::Closed) | None => break StreamEnd::Closed,
            }
        };
        // If the stream has only reached its maximum duration, the queue still accepts reports.
        if !matches!(end, StreamEnd::Deadline) {
            in_flight.cancel_all();
        }
        end
    }

    fn start_piece(&self, queue: &Arc<dyn WorkQueue>, piece: Piece, in_flight: &InFlight, scope: &Scope) {
        let worker = self.clone();
        let queue = Arc::clone(queue);
        let own_scope = scope.child();
        let running = in_flight.enter(piece.id, own_scope.clone());
        let deadline = Deadline::after(piece.time_left);
        scope.spawn("querier piece", async move {
            // Cancelling drops the future, and with it all calls that it waits for.
            own_scope.until_cancelled(worker.answer_piece(&*queue, piece, deadline)).await;
            drop(running);
        });
    }
}

/// The next event on the streams of a queue.
enum Event {
    Assigned(Result<Assignment, CallError>),
    /// The queue may assign another number of pieces from now on.
    Share(u32),
    Closed,
}

async fn next_event(
    streams: &mut SelectAll<CallStream<Assignment>>,
    share: &mut watch::Receiver<u32>,
) -> Event {
    let has_changed = match select(streams.next(), pin!(share.changed())).await {
        Either::Left((Some(assignment), _)) => return Event::Assigned(assignment),
        Either::Left((None, _)) => false,
        Either::Right((changed, _)) => changed.is_ok(),
    };
    if has_changed { Event::Share(*share.borrow_and_update()) } else { Event::Closed }
}

/// Why a stream of pieces ended.
enum StreamEnd {
    /// The stream reached its maximum duration.
    Deadline,
    Closed,
    Failed(CallError),
}
