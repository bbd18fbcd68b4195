//! Running pieces of one stream, so that the queue can cancel them.

use std::collections::HashMap;
use std::sync::Arc;

use larch_proto::PieceId;
use larch_runtime::Scope;
use parking_lot::Mutex;

/// Clones share the same list.
#[derive(Clone, Default)]
pub(super) struct InFlight(Arc<Mutex<Pieces>>);

#[derive(Default)]
struct Pieces {
    next: u64,
    /// The number distinguishes pieces with the same id: a queue can send a piece again.
    running: HashMap<PieceId, (u64, Scope)>,
}

/// Removes the piece from the list when it is dropped.
pub(super) struct InFlightPiece {
    list: InFlight,
    id: PieceId,
    number: u64,
}

impl InFlight {
    pub(super) fn len(&self) -> usize {
        self.0.lock().running.len()
    }

    /// Adds a piece. Cancels an older piece with the same id.
    pub(super) fn enter(&self, id: PieceId, scope: Scope) -> InFlightPiece {
        let mut pieces = self.0.lock();
        let number = pieces.next;
        pieces.next += 1;
        if let Some((_, older)) = pieces.running.insert(id, (number, scope)) {
            older.cancel();
        }
        InFlightPiece { list: self.clone(), id, number }
    }

    pub(super) fn cancel(&self, id: PieceId) {
        if let Some((_, scope)) = self.0.lock().running.get(&id) {
            scope.cancel();
        }
    }

    pub(super) fn cancel_all(&self) {
        for (_, scope) in self.0.lock().running.values() {
            scope.cancel();
        }
    }
}

impl Drop for InFlightPiece {
    fn drop(&mut self) {
        let mut pieces = self.list.0.lock();
        if pieces.running.get(&self.id).is_some_and(|(number, _)| *number == self.number) {
            pieces.running.remove(&self.id);
        }
    }
}
