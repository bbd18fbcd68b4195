//! Lines of sources other than files. The collector stores them in the ledger before it answers.

use std::sync::Arc;

use larch_pipeline::Stream;
use larch_types::Timestamp;
use tokio::sync::{mpsc, oneshot};

use super::Request;

/// One line before the stages.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    /// Labels after relabelling. Entries with equal labels should share it.
    pub(crate) stream: Arc<Stream>,
    /// `None` lets the collector choose the time.
    pub(crate) timestamp: Option<Timestamp>,
    pub(crate) line: String,
    pub(crate) metadata: Vec<(String, String)>,
    /// Follows `metadata`. Consecutive entries that share it, such as the records of one OTLP resource, store it once.
    pub(crate) shared_metadata: Option<Arc<[(String, String)]>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FeedKey {
    pub(crate) job: Arc<str>,
    pub(crate) name: String,
}

/// One sequence of lines, such as a container or a listener. Clones are the same feed.
#[derive(Clone)]
pub(crate) struct Feed {
    key: FeedKey,
    requests: mpsc::Sender<Request>,
}

/// The lines may or may not be stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the agent is stopping: send the lines again")]
pub(crate) struct Stopped;

/// The methods of [`Feed`], as messages.
pub(crate) enum FeedRequest {
    Cursor(oneshot::Sender<Option<String>>),
    Store { entries: Vec<Entry>, cursor: Option<String>, may_repeat: bool, answer: oneshot::Sender<()> },
    Forget,
}

impl Feed {
    pub(super) fn new(key: FeedKey, requests: mpsc::Sender<Request>) -> Self {
        Self { key, requests }
    }

    /// The last stored cursor. A new feed gets the value of `cursor-NAME` in Promtail's positions, if there is one.
    pub(crate) async fn cursor(&self) -> Result<Option<String>, Stopped> {
        let (answer, answered) = oneshot::channel();
        self.request(FeedRequest::Cursor(answer)).await?;
        answered.await.map_err(|_| Stopped)
    }

    /// Stores the lines and the cursor behind them in one record, and returns after the sync. Waits for as long as a
    /// client's queue is full.
    ///
    /// # Cancel safety
    /// After a drop, the lines and the cursor are either both stored or not at all.
    pub(crate) async fn store(&self, entries: Vec<Entry>, cursor: Option<String>) -> Result<(), Stopped> {
        let (answer, answered) = oneshot::channel();
        self.request(FeedRequest::Store { entries, cursor, may_repeat: false, answer }).await?;
        answered.await.map_err(|_| Stopped)
    }

    /// Like [`Self::store`], for a source that repeats lines instead of keeping a cursor. Their timestamps get no extra
    /// nanoseconds, so the server merges the repeats. Different lines must differ in their timestamp or text.
    pub(crate) async fn store_repeatable(&self, entries: Vec<Entry>) -> Result<(), Stopped> {
        let (answer, answered) = oneshot::channel();
        self.request(FeedRequest::Store { entries, cursor: None, may_repeat: true, answer }).await?;
        answered.await.map_err(|_| Stopped)
    }

    /// Declares that the source is gone for good. Its buffered lines are sent, and then its cursor is removed.
    pub(crate) async fn forget(&self) -> Result<(), Stopped> {
        self.request(FeedRequest::Forget).await
    }

    async fn request(&self, request: FeedRequest) -> Result<(), Stopped> {
        self.requests.send(Request::Feed(self.key.clone(), request)).await.map_err(|_| Stopped)
    }
}
