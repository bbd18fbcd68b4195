//! Errors of reading a chunk.

use larch_logql::EvalError;
use larch_segment::ReadError;

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ReadFailure {
    /// The query itself fails, independent of the chunk.
    #[error(transparent)]
    Query(#[from] EvalError),
    /// The chunk is damaged, or a page that the query needs was not fetched.
    #[error(transparent)]
    Chunk(#[from] ReadError),
    /// [`crate::ChunkRows`] contains row numbers that the chunk does not have.
    #[error("the read plan names rows that the chunk does not have")]
    Plan,
}
