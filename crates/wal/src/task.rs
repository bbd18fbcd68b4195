//! Async task between the queue and the blocking writer.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use larch_runtime::Scope;
use tokio::sync::mpsc;

use crate::error::AppendError;
use crate::position::Position;
use crate::queue::{Batch, Outcome, Shared};
use crate::writer::Writer;

/// Writes queued records until the log or the scope is closed and the queue is empty.
pub(crate) async fn write<T: Send + 'static>(
    guard: EndGuard<T>,
    mut writer: Writer,
    outcomes: mpsc::Sender<Vec<Outcome<T>>>,
    scope: Scope,
) {
    let shared = Arc::clone(&guard.0);
    loop {
        if scope.is_cancelled() {
            shared.close();
        }
        writer.request(shared.requests());
        let maintenance = writer.next_maintenance();
        if maintenance == Some(Duration::ZERO) {
            let Some(after) = run_maintenance(&shared, writer).await else { return };
            writer = after;
        }
        let batch = shared.take();
        if !batch.records.is_empty() {
            let Some((returned, batch)) = commit(&shared, writer, batch).await else { return };
            let Some((returned, has_owner)) = send(&shared, &outcomes, returned, batch).await else { return };
            writer = returned;
            if !has_owner {
                break;
            }
        } else if batch.closed {
            break;
        } else if maintenance != Some(Duration::ZERO) {
            wait(&shared, &scope, maintenance).await;
        }
    }
    let finished = call(&shared, writer, Writer::finish).await;
    // Unlocks the directory before anybody learns that the log has ended.
    drop(finished);
    drop(outcomes);
    drop(guard);
}

/// Marks the log as ended when it is dropped, also if the task never runs or panics.
pub(crate) struct EndGuard<T>(pub(crate) Arc<Shared<T>>);

impl<T> Drop for EndGuard<T> {
    fn drop(&mut self) {
        self.0.end();
    }
}

async fn run_maintenance<T>(shared: &Shared<T>, writer: Writer) -> Option<Writer> {
    let (writer, ()) = call(shared, writer, Writer::run_maintenance).await?;
    shared.update(&writer);
    Some(writer)
}

/// Sends outcomes to the owner, and runs maintenance while the owner is slow. The flag is false if the owner is gone.
async fn send<T>(
    shared: &Shared<T>,
    outcomes: &mpsc::Sender<Vec<Outcome<T>>>,
    mut writer: Writer,
    batch: Vec<Outcome<T>>,
) -> Option<(Writer, bool)> {
    let mut place = pin!(outcomes.reserve());
    loop {
        writer.request(shared.requests());
        let maintenance = writer.next_maintenance();
        if maintenance == Some(Duration::ZERO) {
            writer = run_maintenance(shared, writer).await?;
        }
        let change = pin!(change(shared, maintenance));
        match select(place.as_mut(), change).await {
            Either::Left((Ok(place), _)) => {
                place.send(batch);
                return Some((writer, true));
            }
            Either::Left((Err(_), _)) => return Some((writer, false)),
            Either::Right(_) => {}
        }
    }
}

async fn commit<T: Send + 'static>(
    shared: &Shared<T>,
    writer: Writer,
    batch: Batch<T>,
) -> Option<(Writer, Vec<Outcome<T>>)> {
    let Batch { records, tokens, has_reserved, bytes, .. } = batch;
    let count = records.len();
    let commit = move |writer: &mut Writer| writer.commit(&records, has_reserved);
    let (writer, committed) = call(shared, writer, commit).await?;
    shared.finish_batch(bytes, count, &writer);
    let mut outcomes = Vec::with_capacity(count);
    for (index, (token, is_reserved)) in tokens.into_iter().enumerate() {
        let outcome = match writer.is_deleted() && !is_reserved {
            true => Err(AppendError::Deleted),
            false => committed.clone().map(|first| Position(first.0 + index as u64)),
        };
        outcomes.push((token, outcome));
    }
    Some((writer, outcomes))
}

/// Runs the writer on a blocking thread, or directly if the directory does not block, so that a simulation stays in one
/// thread. `None` if the runtime shuts down.
async fn call<T, R: Send + 'static>(
    shared: &Shared<T>,
    mut writer: Writer,
    work: impl FnOnce(&mut Writer) -> R + Send + 'static,
) -> Option<(Writer, R)> {
    let _running = shared.metrics.start_call();
    if writer.blocks() {
        let task = tokio::task::spawn_blocking(move || {
            let result = work(&mut writer);
            (writer, result)
        });
        match task.await {
            Ok(done) => Some(done),
            Err(error) => match error.try_into_panic() {
                // Fails the scope, like any panic.
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => None,
            },
        }
    } else {
        let result = work(&mut writer);
        Some((writer, result))
    }
}

/// Waits for work. Closes the log when the scope is cancelled.
async fn wait<T>(shared: &Shared<T>, scope: &Scope, maintenance: Option<Duration>) {
    let change = pin!(change(shared, maintenance));
    if scope.until_cancelled(change).await.is_none() {
        shared.close();
    }
}

/// Waits for a new record or request, or until maintenance is due.
async fn change<T>(shared: &Shared<T>, maintenance: Option<Duration>) {
    let woken = pin!(shared.wake.notified());
    let timer = pin!(async {
        match maintenance {
            Some(wait) => tokio::time::sleep(wait).await,
            None => pending().await,
        }
    });
    select(woken, timer).await;
}
