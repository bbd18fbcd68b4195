//! The order of the rows of a stream.

use crate::{PushStamp, Timestamp};

/// Sort key of the rows within a stream: time first, then the push, then the index within the push.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowOrder {
    pub timestamp: Timestamp,
    pub stamp: PushStamp,
    pub index: u32,
}

/// The order in which a query returns rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Direction {
    /// Oldest first.
    Forward,
    /// Newest first.
    Backward,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_by_time_then_push_then_index() {
        let order = |t: i64, stamp: u128, index: u32| RowOrder {
            timestamp: Timestamp::from_nanos(t),
            stamp: PushStamp(stamp),
            index,
        };
        assert!(order(1, 9, 9) < order(2, 0, 0));
        assert!(order(1, 1, 9) < order(1, 2, 0));
        assert!(order(1, 1, 0) < order(1, 1, 1));
    }
}
