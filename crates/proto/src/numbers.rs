//! Opaque numbers with a type of their own.

/// Digest of a roster. Nodes with equal digests know the same ingesters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct RingDigest(pub u64);

/// Position of a record in the WAL of one node. Positions increase and start at 1. Positions of different
/// nodes cannot be compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct WalPosition(pub u64);

/// Id of a piece of a query, assigned by the queue that hands it out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PieceId(pub u64);
