//! Limits the memory of decoded streams, rows and metadata pairs.
//!
//! A row of two bytes takes a hundred times as much memory after decoding, so a limit on the body size is not
//! enough.

use std::cell::{Cell, OnceCell};

use crate::error::{DecodeError, MAX_COPIED_BYTES};
use crate::memory::HeldMemory;

/// Elements that every push may contain: more than a usual batch.
const FREE_ELEMENTS: usize = 1 << 18;
/// Minimum body size per additional element. Real rows and pairs are at least twice as long.
const BYTES_PER_ELEMENT: usize = 16;
/// Maximum number of elements, including attributes of an OTLP resource that are copied to each record. They
/// take about 300 MB.
const MAX_ELEMENTS: usize = 1 << 21;

/// Memory per element during decoding and checking, measured with empty lines.
const ELEMENT_BYTES: usize = 150;
/// Bytes are charged in groups of about the same size as elements.
const GROUP_BYTES: usize = 128 << 10;
/// Elements are charged in groups, because all pushes share one counter.
const GROUP: u32 = 1024;

/// Remaining elements of one push.
pub struct Allowance<'h> {
    max: u32,
    left: Cell<u32>,
    /// Decoded elements that are not charged yet.
    uncharged: Cell<u32>,
    copied_bytes: Cell<usize>,
    held: Option<&'h dyn HeldMemory>,
    /// The reason for stopping. It is stored here because JSON errors only carry text.
    refusal: OnceCell<DecodeError>,
}

impl<'h> Allowance<'h> {
    /// Creates the allowance for a body of this length and charges `held` for the memory.
    pub fn for_body(length: usize, held: &'h dyn HeldMemory) -> Self {
        let elements = FREE_ELEMENTS + length / BYTES_PER_ELEMENT;
        Self { held: Some(held), ..Self::of(elements.min(MAX_ELEMENTS) as u32) }
    }

    /// Creates an allowance for elements that are copies of decoded ones.
    pub fn for_copies(held: &'h dyn HeldMemory) -> Self {
        Self { held: Some(held), ..Self::of(MAX_ELEMENTS as u32) }
    }

    /// Creates an allowance that charges nothing.
    pub fn of(elements: u32) -> Self {
        Self {
            max: elements,
            left: Cell::new(elements),
            uncharged: Cell::new(0),
            copied_bytes: Cell::new(0),
            held: None,
            refusal: OnceCell::new(),
        }
    }

    pub fn take_one(&self) -> Result<(), DecodeError> {
        self.take(1)
    }

    pub fn take(&self, elements: u32) -> Result<(), DecodeError> {
        let Some(left) = self.left.get().checked_sub(elements) else {
            return Err(self.refuse(DecodeError::TooMany { max: self.max }));
        };
        self.left.set(left);
        let uncharged = self.uncharged.get() + elements;
        if uncharged < GROUP {
            self.uncharged.set(uncharged);
            return Ok(());
        }
        self.uncharged.set(0);
        let Some(held) = self.held else { return Ok(()) };
        let charged = held.grow(uncharged as usize * ELEMENT_BYTES);
        charged.map_err(|_| self.refuse(DecodeError::InflightLimitReached))
    }

    /// Counts labels or pairs of metadata that are about to be copied.
    pub fn take_copies(&self, elements: usize, bytes: usize) -> Result<(), DecodeError> {
        self.take(u32::try_from(elements).unwrap_or(u32::MAX))?;
        let before = self.copied_bytes.get();
        let after = before.saturating_add(bytes);
        if after > MAX_COPIED_BYTES {
            return Err(DecodeError::TooManyCopies);
        }
        self.copied_bytes.set(after);
        match (self.held, after / GROUP_BYTES - before / GROUP_BYTES) {
            (Some(held), groups @ 1..) => {
                held.grow(groups * GROUP_BYTES).map_err(|_| DecodeError::InflightLimitReached)
            }
            _ => Ok(()),
        }
    }

    fn refuse(&self, error: DecodeError) -> DecodeError {
        self.refusal.get_or_init(|| error).clone()
    }

    /// Returns the stored reason, or the text of the JSON error.
    pub fn explain(&self, error: &serde_json::Error) -> DecodeError {
        self.refusal.get().cloned().unwrap_or_else(|| DecodeError::invalid(error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Room;

    #[test]
    fn memory_is_charged_and_bounded() {
        let held = Room::of(2 * GROUP as usize * ELEMENT_BYTES - 1);
        let allowance = Allowance::for_body(0, &held);
        assert_eq!(allowance.take(GROUP), Ok(()));
        assert_eq!(allowance.take(GROUP - 1), Ok(()));
        assert_eq!(allowance.take_one(), Err(DecodeError::InflightLimitReached));

        let of_body = |length| Allowance::for_body(length, &held).max as usize;
        assert_eq!(of_body(1000 * BYTES_PER_ELEMENT), FREE_ELEMENTS + 1000);
        assert_eq!(of_body(usize::MAX), MAX_ELEMENTS);
    }
}
