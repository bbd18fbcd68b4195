//! Explains how each piece was run, for users who want to know why a query is slow.

use larch_api::ExplainedPiece;
use larch_proto::{AnswerPath, Piece};

use crate::run::PieceResult;

/// Describes a piece before it runs.
pub(super) fn describe_piece(piece: &Piece) -> ExplainedPiece {
    ExplainedPiece {
        question: piece.question.kind(),
        query: piece.question.text().to_owned(),
        start: piece.start,
        end: piece.end,
        shard: piece.shard.map(|shard| (shard.index(), shard.count())),
        path: AnswerPath::Unknown,
        reasons: Vec::new(),
        cost: Default::default(),
        shows_scans: true,
        queued: Default::default(),
    }
}

/// Adds the result to the description of a piece.
pub(super) fn explain_result(piece: ExplainedPiece, result: &PieceResult) -> ExplainedPiece {
    let path = if result.is_from_cache { AnswerPath::Cached } else { result.summary.path };
    // The reasons explain why the result was computed originally.
    let reasons = if path == AnswerPath::Cached { Vec::new() } else { result.summary.reasons.clone() };
    ExplainedPiece { path, reasons, cost: result.summary.statistics, queued: result.queued, ..piece }
}
