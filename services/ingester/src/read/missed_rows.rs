//! Reads from the log the rows that a tail has missed while it had no connection to this node.

use std::sync::Arc;

use bytes::Bytes;
use larch_proto::{AppendRequest, Pair, RowBatch, TailEvent, Text, WalPosition};
use larch_types::{NodeId, TenantId};
use larch_wal::{CopyError, Position, read_records};
use tokio::sync::Semaphore;
use tracing::debug;

use crate::record::{self, Content, PushOrigin};
use crate::shared::Shared;
use crate::tenants::feed::{DroppedRows, TailFilter};

/// Further rows are reported as dropped. A querier buffers about as much for one tail.
const MAX_BYTES: usize = 4 << 20;

/// Rough memory of a row besides its bytes.
const ROW_BYTES: usize = 128;

/// The records after `from`, up to and including `upto`.
pub(super) struct Gap {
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
pub(super) async fn read(shared: Arc<Shared>, gap: Gap, turns: Arc<Semaphore>) -> Vec<TailEvent> {
    let turn = turns.acquire_owned().await;
    let (files, node, upto) = (shared.log.files(), shared.node.id(), gap.upto);
    let range = shared.log.position_after(gap.from)..=Position(upto.0);
    let has_start = files.first().is_some_and(|file| file.first <= *range.start());
    let read = shared.files.run(move |dir| {
        let _turn = turn;
        let (mut events, mut bytes, mut dropped) = (Vec::new(), 0, DroppedRows::default());
        read_records(dir, &files, &range, |position, record| {
            let Some(push) = new_push(record, &gap.tenant, node) else { return Ok(()) };
            if bytes >= MAX_BYTES {
                gap.filter.count_dropped(&push, &mut dropped);
                return Ok(());
            }
            let mut batch = gap.filter.rows(&[Arc::new(push)]);
            if !batch.rows.is_empty() {
                bytes += detach(&mut batch);
                events.push(TailEvent::Rows { batch, position: WalPosition(position.0) });
            }
            Ok(())
        })?;
        events.extend(dropped.into_event(upto));
        Ok::<_, CopyError>(events)
    });
    match read.await {
        Ok(Ok(events)) if has_start => events,
        Ok(Ok(events)) => events.into_iter().chain([unknown_rows(upto)]).collect(),
        Ok(Err(error)) => {
            debug!(%error, "cannot read the log for a tail");
            vec![unknown_rows(upto)]
        }
        Err(_) => vec![unknown_rows(upto)],
    }
}

/// Returns `None` for records of other kinds and tenants, and for adopted rows, which tails get from their primary.
fn new_push(record: &[u8], tenant: &TenantId, node: NodeId) -> Option<AppendRequest> {
    if record::tenant_of_push(record) != Some(tenant.as_str().as_bytes()) {
        return None;
    }
    match record::decode(Bytes::copy_from_slice(record)).ok()?.content {
        Content::Push(_, PushOrigin::Primary(attempt)) if attempt.primary != node => None,
        Content::Push(push, _) => Some(push),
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
            (*name, *value) = (Text::from(name.as_str().to_owned()), Text::from(value.as_str().to_owned()));
            bytes += name.as_bytes().len() + value.as_bytes().len();
        }
    }
    bytes
}
