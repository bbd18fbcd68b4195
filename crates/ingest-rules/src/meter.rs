//! Asks the caller at intervals whether the work must stop.

use crate::error::RuleError;

/// Asking reads a clock. Searching this much takes a thousand times as long.
const BYTES_BETWEEN_CHECKS: usize = 64 << 10;

/// The fixed cost of a search, in bytes that it could read in that time.
const BYTES_PER_SEARCH: usize = 64;

pub(crate) struct Meter<'m> {
    must_stop: &'m dyn Fn() -> bool,
    unchecked: usize,
}

impl<'m> Meter<'m> {
    pub(crate) fn new(must_stop: &'m dyn Fn() -> bool) -> Self {
        Self { must_stop, unchecked: 0 }
    }

    /// Counts a search that may read this many bytes.
    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), RuleError> {
        self.unchecked += bytes + BYTES_PER_SEARCH;
        if self.unchecked < BYTES_BETWEEN_CHECKS {
            return Ok(());
        }
        self.unchecked = 0;
        if (self.must_stop)() { Err(RuleError::Stopped) } else { Ok(()) }
    }
}
