//! The account on which a push reserves memory before it allocates it.

/// The limit for the memory of concurrent pushes is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InflightLimitReached;

/// The memory of one push.
pub trait HeldMemory {
    /// Reserves memory before it is allocated.
    fn grow(&self, bytes: usize) -> Result<(), InflightLimitReached>;

    /// Releases memory after it was freed.
    fn shrink(&self, bytes: usize);
}

/// For a caller that decodes one push at a time, so that the bounds of that push are enough.
pub struct Unmetered;

impl HeldMemory for Unmetered {
    fn grow(&self, _: usize) -> Result<(), InflightLimitReached> {
        Ok(())
    }

    fn shrink(&self, _: usize) {}
}
