//! The pieces of a request, counted as its memory. Each has a copy of the query and of the tenants, and a short request can
//! have thousands.

use std::mem::size_of;

use larch_logql::Memory;
use larch_proto::{LabelsQuery, NeedleGroup, Piece, PieceTenant, Question, Selector};
use larch_types::Matcher;

use crate::error::ReadError;

/// Memory of a copy of a piece without its texts.
const PIECE_BYTES: usize = 512;

/// A running piece is also in its key, its flight, its retries, the queue and a message.
const RUNNING_COPIES: usize = 6;

/// Memory of a tenant or a label name in a list, without its text.
const NAME_BYTES: usize = 64;

pub(super) struct PieceList {
    pub(super) pieces: Vec<Piece>,
    pub(super) memory: Memory,
    /// Number of pieces that run at the same time.
    parallelism: usize,
}

impl PieceList {
    pub(super) fn new(memory: Memory, parallelism: u32) -> Self {
        Self { pieces: Vec::new(), memory, parallelism: parallelism as usize }
    }

    pub(super) fn push(&mut self, piece: Piece) -> Result<(), ReadError> {
        let copies = if self.pieces.len() < self.parallelism { RUNNING_COPIES } else { 1 };
        self.memory.take(copies * (PIECE_BYTES + text_bytes(&piece)))?;
        self.pieces.push(piece);
        Ok(())
    }
}

fn text_bytes(piece: &Piece) -> usize {
    let question = match &piece.question {
        Question::Logs { query, .. } | Question::Metric { query, .. } => query.len(),
        Question::Page(question) => question.query.len(),
        Question::Table(question) => question.bytes(),
        Question::Fields { query, names } => {
            query.len() + names.iter().map(|name| NAME_BYTES + name.len()).sum::<usize>()
        }
        Question::Labels { query: LabelsQuery::Values(name), any_of } => name.len() + selector_bytes(any_of),
        Question::Volume { any_of, target_labels, .. } => {
            selector_bytes(any_of) + target_labels.iter().map(|name| NAME_BYTES + name.len()).sum::<usize>()
        }
        Question::Estimate { any_of, needles } => {
            selector_bytes(any_of) + needles.iter().map(NeedleGroup::bytes).sum::<usize>()
        }
        Question::Labels { any_of, .. } | Question::Stats { any_of } | Question::Patterns { any_of, .. } => {
            selector_bytes(any_of)
        }
    };
    question + piece.tenants.iter().map(tenant_bytes).sum::<usize>() + piece.query_tags.len()
}

fn tenant_bytes(PieceTenant { tenant, policy }: &PieceTenant) -> usize {
    NAME_BYTES + tenant.as_str().len() + policy.selectors().map_or(0, selector_bytes)
}

fn selector_bytes(any_of: &[Selector]) -> usize {
    let matchers = any_of.iter().flat_map(|selector| &selector.matchers);
    matchers.map(|matcher| size_of::<Matcher>() + matcher.name.len() + matcher.value.len()).sum()
}
