//! Reads from the log the rows that a tail has missed while it had no connection to this node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_proto::{AppendRequest, Pair, RowBatch, TailEvent, Text, WalPosition};
use larch_runtime::FairQueue;
use larch_types::{NodeId, TenantId};
use larch_wal::{CopyError, Position, read_records};
use tracing::debug;

use crate::record::{self, Content, PushOrigin};
use crate::shared::Shared;
use crate::tenants::feed::TailFilter;

/// A querier buffers about as many rows for one tail. Beyond this and the next two limits, the tail is told of a gap.
const MAX_BYTES: usize = 4 << 20;

/// The newest files of the log, up to 256 MiB, which take a few seconds to search.
const MAX_FILES: usize = 4;

/// How long a tail waits for the others. It gets no new rows meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(10);

/// Rough memory of a row besides its bytes.
const ROW_BYTES: usize = 128;

/// The records after `from`, up to and including `upto`.
pub(super) struct TailGap {
    pub(super) tenant: TenantId,
    pub(super) filter: Arc<TailFilter>,
    pub(super) from: WalPosition,
    pub(super) upto: WalPosition,
}

/// Tells a tail that it may have missed rows up to this position.
pub(super) fn unknown_rows(position: WalPosition) -> TailEvent {
    TailEvent::Dropped { rows: 0, examples: Vec::new(), position }
}

/// Returns events that cover the gap.
pub(super) async fn read(shared: Arc<Shared>, gap: TailGap, turns: Arc<FairQueue>) -> Vec<TailEvent> {
    let upto = gap.upto;
    let Ok(turn) = tokio::time::timeout(MAX_WAIT, turns.turn(&gap.tenant)).await else {
        return vec![unknown_rows(upto)];
    };
    let range = shared.log.position_after(gap.from)..=Position(upto.0);
    let mut files = shared.log.files();
    files.retain(|file| file.first <= *range.end());
    files.drain(..files.len().saturating_sub(MAX_FILES));
    let has_start = files.first().is_some_and(|file| file.first <= *range.start());
    let node = shared.node.id();
    let read = shared.files.run(move |dir| {
        let _turn = turn;
        let mut events = Vec::new();
        let mut bytes = 0;
        let scanned = read_records(dir, &files, &range, |position, record| {
            if bytes >= MAX_BYTES {
                return Err(CopyError::TooLarge { most: MAX_BYTES as u64 });
            }
            let Some(push) = new_push(record, &gap.tenant, node) else { return Ok(()) };
            let mut batch = gap.filter.rows(&[Arc::new(push)]);
            if !batch.rows.is_empty() {
                bytes += detach(&mut batch);
                events.push(TailEvent::Rows { batch, position: WalPosition(position.0) });
            }
            Ok(())
        });
        if scanned.inspect_err(|error| debug!(%error, "a tail misses rows")).is_err() || !has_start {
            events.push(unknown_rows(upto));
        }
        events
    });
    read.await.unwrap_or_else(|_| vec![unknown_rows(upto)])
}

/// Returns `None` for records of other kinds and tenants, for imports, and for adopted rows, which tails get from their primary.
fn new_push(record: &[u8], tenant: &TenantId, node: NodeId) -> Option<AppendRequest> {
    if record::tenant_of_push(record) != Some(tenant.as_str().as_bytes()) {
        return None;
    }
    match record::decode(Bytes::copy_from_slice(record)).ok()?.content {
        Content::Push(_, PushOrigin::Primary(attempt)) if attempt.primary != node => None,
        Content::Push(push, _) if !push.is_import => Some(push),
        _ => None,
    }
}

/// Copies the rows, so that a few of them do not keep their whole push in memory. Returns their size.
fn detach(batch: &mut RowBatch) -> usize {
    let mut bytes = batch.streams.iter().map(String::len).sum();
    for row in &mut batch.rows {
        row.line = Bytes::copy_from_slice(&row.line);
        bytes += ROW_BYTES + row.line.len();
        for Pair { name, value } in &mut row.metadata {
            *name = Text::from(name.as_str().to_owned());
            *value = Text::from(value.as_str().to_owned());
            bytes += name.as_bytes().len() + value.as_bytes().len();
        }
    }
    bytes
}
