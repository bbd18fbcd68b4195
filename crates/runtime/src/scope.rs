//! Groups of tasks that stop together.
//!
//! Every task belongs to a scope. Closing a scope asks its tasks to stop, waits for them, and returns the names of
//! late ones. If a task panics, its scope and all enclosing scopes fail, which ends the process. A restart is
//! better than a process in which a part is missing.

use std::collections::BTreeMap;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Either, select};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;
use tracing::error;

use crate::pause::Pause;

/// A group of tasks. Cheap to clone; all clones are the same scope.
#[derive(Debug, Clone)]
pub struct Scope {
    token: CancellationToken,
    tasks: Arc<Tasks>,
    failure: Arc<watch::Sender<Option<TaskFailure>>>,
    /// Set by [`Scope::ask_for_end`].
    end: Arc<watch::Sender<bool>>,
    pause: Option<Pause>,
}

/// The panic or fatal error of a task.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("task {task} failed: {message}")]
pub struct TaskFailure {
    pub task: &'static str,
    pub message: String,
}

/// Tasks that did not stop in time and were aborted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("still running: {}", .0.join(", "))]
pub struct LateTasks(pub Vec<&'static str>);

#[derive(Debug)]
struct Tasks {
    running: Mutex<TaskTable>,
    /// Number of running tasks.
    count: watch::Sender<usize>,
}

#[derive(Debug, Default)]
struct TaskTable {
    next: u64,
    tasks: BTreeMap<u64, (&'static str, Option<AbortHandle>)>,
    closed: bool,
}

impl Default for Scope {
    fn default() -> Self {
        Self {
            token: CancellationToken::new(),
            tasks: Arc::new(Tasks { running: Mutex::default(), count: watch::Sender::new(0) }),
            failure: Arc::new(watch::Sender::new(None)),
            end: Arc::new(watch::Sender::new(false)),
            pause: None,
        }
    }
}

impl Scope {
    /// Creates a scope whose tasks, and those of its children, can be suspended.
    pub fn with_pause(pause: Pause) -> Self {
        Self { pause: Some(pause), ..Self::default() }
    }

    /// Creates a scope that stops when this one stops. If it fails, this one fails too.
    pub fn child(&self) -> Self {
        Self {
            token: self.token.child_token(),
            failure: Arc::clone(&self.failure),
            end: Arc::clone(&self.end),
            pause: self.pause.clone(),
            ..Self::default()
        }
    }

    /// Starts a task. If the scope is closed, the task never runs. The task has no span, because it may outlive
    /// the caller's span.
    #[expect(clippy::disallowed_methods, reason = "the only place that spawns tasks")]
    pub fn spawn(&self, name: &'static str, future: impl Future<Output = ()> + Send + 'static) {
        let Some(id) = self.tasks.enter(name) else { return };
        let guard = TaskGuard { tasks: Arc::clone(&self.tasks), id };
        let failure = Arc::clone(&self.failure);
        let task = async move {
            let _guard = guard;
            if let Err(panic) = AssertUnwindSafe(future).catch_unwind().await {
                let failed = TaskFailure { task: name, message: panic_message(&*panic) };
                error!(task = name, error = %failed.message, "task panicked");
                failure.send_if_modified(|first| first.is_none().then(|| *first = Some(failed)).is_some());
            }
        };
        let task = match self.pause.clone() {
            None => task.boxed(),
            Some(pause) => pause.run(task.boxed()).boxed(),
        };
        let handle = tokio::spawn(task);
        self.tasks.remember(id, handle.abort_handle());
    }

    /// Asks all tasks to stop, without waiting.
    pub fn cancel(&self) {
        self.token.cancel();
    }

    pub fn is_cancelled(&self) -> bool {
        self.token.is_cancelled()
    }

    /// Resolves once the scope is asked to stop.
    ///
    /// # Cancel safety
    /// May be dropped and called again.
    pub async fn cancelled(&self) {
        self.token.cancelled().await;
    }

    /// Runs a future until the scope is asked to stop. In that case the future is dropped and the result is
    /// `None`, so it must be safe to drop at any await.
    pub async fn until_cancelled<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        let stopped = std::pin::pin!(self.token.cancelled());
        let future = std::pin::pin!(future);
        match select(stopped, future).await {
            Either::Left(_) => None,
            Either::Right((value, _)) => Some(value),
        }
    }

    /// Resolves with the first panic in this scope or a related one.
    pub async fn failed(&self) -> TaskFailure {
        let mut changes = self.failure.subscribe();
        loop {
            if let Some(failure) = changes.borrow_and_update().clone() {
                return failure;
            }
            if changes.changed().await.is_err() {
                // The sender is a field of `self`, so it still exists.
                std::future::pending::<()>().await;
            }
        }
    }

    /// Shuts the process down with an error, as a panic does.
    pub fn fail(&self, task: &'static str, message: String) {
        self.failure.send_modify(|first| {
            first.get_or_insert(TaskFailure { task, message });
        });
    }

    /// Requests a graceful shutdown of the process.
    pub fn ask_for_end(&self) {
        self.end.send_replace(true);
    }

    /// Resolves after [`Scope::ask_for_end`] on this scope or a related one.
    pub async fn asked_to_end(&self) {
        // The sender is a field of `self`, so it still exists.
        drop(self.end.subscribe().wait_for(|asked| *asked).await);
    }

    /// Names of the running tasks, in start order.
    pub fn running(&self) -> Vec<&'static str> {
        self.tasks.names()
    }

    /// Stops all tasks and waits for them, for at most `budget`. Late tasks are aborted, and the error names them.
    pub async fn close(&self, budget: Duration) -> Result<(), LateTasks> {
        self.token.cancel();
        self.tasks.refuse_new();
        let mut count = self.tasks.count.subscribe();
        let all_gone = count.wait_for(|running| *running == 0);
        if tokio::time::timeout(budget, all_gone).await.is_ok() {
            return Ok(());
        }
        let names = self.tasks.names();
        if names.is_empty() {
            return Ok(());
        }
        self.tasks.abort();
        Err(LateTasks(names))
    }
}

impl Tasks {
    fn enter(&self, name: &'static str) -> Option<u64> {
        let mut running = self.running.lock();
        if running.closed {
            return None;
        }
        let id = running.next;
        running.next += 1;
        running.tasks.insert(id, (name, None));
        self.count.send_replace(running.tasks.len());
        Some(id)
    }

    fn remember(&self, id: u64, handle: AbortHandle) {
        if let Some(task) = self.running.lock().tasks.get_mut(&id) {
            task.1 = Some(handle);
        }
    }

    fn leave(&self, id: u64) {
        let mut running = self.running.lock();
        running.tasks.remove(&id);
        self.count.send_replace(running.tasks.len());
    }

    fn names(&self) -> Vec<&'static str> {
        self.running.lock().tasks.values().map(|(name, _)| *name).collect()
    }

    fn refuse_new(&self) {
        self.running.lock().closed = true;
    }

    fn abort(&self) {
        for (_, handle) in self.running.lock().tasks.values() {
            if let Some(handle) = handle {
                handle.abort();
            }
        }
    }
}

/// Removes a task from the list when it ends or is aborted.
struct TaskGuard {
    tasks: Arc<Tasks>,
    id: u64,
}

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.tasks.leave(self.id);
    }
}

/// The message of a panic. It is a `&str` or a `String`, depending on how the panic was raised.
pub(crate) fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    if let Some(text) = panic.downcast_ref::<&str>() {
        return (*text).to_owned();
    }
    panic.downcast_ref::<String>().cloned().unwrap_or_else(|| "no message".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn close_waits_for_tasks() {
        let scope = Scope::default();
        let inner = scope.clone();
        scope.spawn("polite", async move {
            inner.cancelled().await;
            tokio::time::sleep(Duration::from_secs(3)).await;
        });
        assert_eq!(scope.running(), ["polite"]);
        assert_eq!(scope.close(Duration::from_secs(5)).await, Ok(()));
        assert!(scope.running().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn close_names_and_aborts_who_is_late() {
        let scope = Scope::default();
        let (sender, receiver) = tokio::sync::oneshot::channel::<()>();
        scope.spawn("deaf", async move {
            let _held = sender;
            std::future::pending::<()>().await;
        });
        let late = scope.close(Duration::from_secs(1)).await.unwrap_err();
        assert_eq!(late.to_string(), "still running: deaf");
        assert!(receiver.await.is_err(), "an aborted task drops what it holds");
    }

    #[tokio::test(start_paused = true)]
    async fn a_closed_scope_starts_nothing() {
        let scope = Scope::default();
        scope.close(Duration::ZERO).await.unwrap();
        scope.spawn("never", async { panic!("ran") });
        assert!(scope.running().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn children_stop_with_their_parent_and_fail_it() {
        let scope = Scope::default();
        let child = scope.child();
        scope.cancel();
        child.cancelled().await;
        child.spawn("clumsy", async { panic!("dropped {}", "it") });
        assert_eq!(scope.failed().await, TaskFailure { task: "clumsy", message: "dropped it".to_owned() });
    }

    #[tokio::test(start_paused = true)]
    async fn until_cancelled_ends_a_wait() {
        let scope = Scope::default();
        assert_eq!(scope.until_cancelled(async { 1 }).await, Some(1));
        scope.cancel();
        assert_eq!(scope.until_cancelled(std::future::pending::<()>()).await, None);
    }
}
