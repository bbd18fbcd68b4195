//! Sends the parts of an answer to the report.

use larch_logql::LabelSet;
use larch_proto::{Pair, ResultPart, Text};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Label};
use tokio::sync::mpsc;

/// Bounded channel to the report. If the frontend receives slowly, the query waits.
#[derive(Clone)]
pub(crate) struct Output(mpsc::Sender<Result<ResultPart, CallError>>);

/// Limits on one part. They keep messages small, and the frontend gets the next part soon.
pub(super) const PART_ITEMS: usize = 4096;
pub(super) const PART_BYTES: usize = 1 << 20;

impl Output {
    pub(crate) fn new(sender: mpsc::Sender<Result<ResultPart, CallError>>) -> Self {
        Self(sender)
    }

    /// Waits until the channel has room.
    pub(crate) async fn send(&self, part: ResultPart) -> Result<(), CallError> {
        self.0
            .send(Ok(part))
            .await
            .map_err(|_| CallError::new(ErrorKind::Cancelled, "the frontend does not need the answer"))
    }

    /// Sends a list in as many parts as it needs. `size` returns the items and the bytes of an element.
    pub(super) async fn send_list<T>(
        &self,
        list: Vec<T>,
        size: fn(&T) -> (usize, usize),
        to_part: fn(Vec<T>) -> ResultPart,
    ) -> Result<(), CallError> {
        let mut part = Vec::new();
        let mut items = 0;
        let mut bytes = 0;
        for element in list {
            let (more_items, more_bytes) = size(&element);
            items += more_items;
            bytes += more_bytes;
            part.push(element);
            if items >= PART_ITEMS || bytes >= PART_BYTES {
                self.send(to_part(std::mem::take(&mut part))).await?;
                items = 0;
                bytes = 0;
            }
        }
        if part.is_empty() { Ok(()) } else { self.send(to_part(part)).await }
    }

    /// Sends the last part. Does nothing if the report has ended.
    pub(crate) async fn end(self, end: Result<ResultPart, CallError>) {
        self.0.send(end).await.ok();
    }
}

pub(super) fn to_pairs(labels: &LabelSet) -> Vec<Pair> {
    let pair = |label: &Label| Pair { name: Text::from(&*label.name), value: Text::from(&*label.value) };
    labels.iter().map(pair).collect()
}
