//! The pieces of a request, counted as its memory. Each has a copy of the query and of the tenants, and a short request can
//! have thousands.

use larch_logql::Memory;
use larch_proto::{Piece, PieceTenant, Selector};

use crate::error::ReadError;

/// Memory of a copy of a piece without its texts.
const PIECE_BYTES: usize = 512;

/// A running piece is also in its key, its flight, its retries, the queue and a message.
const RUNNING_COPIES: usize = 6;

/// Memory of a tenant in a list, without its text.
const NAME_BYTES: usize = 64;

pub(in crate::http) struct PieceList {
    pub(in crate::http) pieces: Vec<Piece>,
    pub(super) memory: Memory,
    /// Number of pieces that run at the same time.
    parallelism: usize,
}

impl PieceList {
    pub(super) fn new(memory: Memory, parallelism: u32) -> Self {
        Self { pieces: Vec::new(), memory, parallelism: parallelism as usize }
    }

    pub(in crate::http) fn push(&mut self, piece: Piece) -> Result<(), ReadError> {
        let copies = if self.pieces.len() < self.parallelism { RUNNING_COPIES } else { 1 };
        self.memory.take(copies * (PIECE_BYTES + text_bytes(&piece)))?;
        self.pieces.push(piece);
        Ok(())
    }
}

fn text_bytes(piece: &Piece) -> usize {
    piece.question.bytes() + piece.tenants.iter().map(tenant_bytes).sum::<usize>() + piece.query_tags.len()
}

fn tenant_bytes(PieceTenant { tenant, policy }: &PieceTenant) -> usize {
    NAME_BYTES
        + tenant.as_str().len()
        + policy.selectors().map_or(0, |any_of| any_of.iter().map(Selector::bytes).sum())
}
