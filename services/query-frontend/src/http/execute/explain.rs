//! Explains how each piece was run, for users who want to know why a query is slow.

use larch_api::ExplainedPiece;
use larch_proto::{AnswerPath, Piece, Question};

use crate::run::PieceResult;

/// Describes a piece before it runs.
pub(super) fn describe_piece(piece: &Piece) -> ExplainedPiece {
    let (question, query) = match &piece.question {
        Question::Logs { query, .. } => ("logs", query.clone()),
        Question::Page(question) => ("page", question.query.clone()),
        Question::Metric { query, .. } => ("metric", query.clone()),
        Question::Fields { query, .. } => ("fields", query.clone()),
        Question::Table(question) => ("table", question.filter.clone()),
        Question::Labels { .. } => ("labels", String::new()),
        Question::Volume { .. } => ("volume", String::new()),
        Question::Stats { .. } => ("stats", String::new()),
        Question::Patterns { .. } => ("patterns", String::new()),
        Question::Estimate { .. } => ("estimate", String::new()),
    };
    ExplainedPiece {
        question,
        query,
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
