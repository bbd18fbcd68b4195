//! Finds the ways in which a needle can lie in a template, and what the slots must hold for each.
//!
//! ```text
//! template   status=▯ took=▯ms
//! needle     00 took=5
//! way        slot 0 ends with `00`, and slot 1 starts with `5`
//! ```

use crate::column::byte_set::ByteSet;
use crate::column::templates::Skeleton;

/// A needle that crosses more slots is searched in the rebuilt text.
const MAX_CONDITIONS: usize = 32;

/// A text that a value must contain, possibly at its start, at its end, or both.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Needle<'n> {
    pub(crate) text: &'n [u8],
    pub(crate) at_start: bool,
    pub(crate) at_end: bool,
}

/// The value of a slot must match a part of the needle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Condition<'n> {
    pub(super) column: u32,
    pub(super) needle: Needle<'n>,
}

/// The search has used up its steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooCostly;

pub(crate) struct Aligner<'a, 'n> {
    needle: Needle<'n>,
    ignores_case: bool,
    /// By column. With the lower case of their letters if case is ignored.
    bytes: &'a [ByteSet],
    steps_left: &'a mut usize,
    conditions: Vec<Condition<'n>>,
    /// The ways found so far. Each needs all of its conditions.
    pub(super) ways: Vec<Vec<Condition<'n>>>,
}

impl<'a, 'n> Aligner<'a, 'n> {
    pub(crate) const fn new(
        needle: Needle<'n>,
        ignores_case: bool,
        bytes: &'a [ByteSet],
        steps_left: &'a mut usize,
    ) -> Self {
        Self { needle, ignores_case, bytes, steps_left, conditions: Vec::new(), ways: Vec::new() }
    }

    pub(crate) const fn has_ways(&self) -> bool {
        !self.ways.is_empty()
    }

    /// Finds the ways that start with the template.
    pub(super) fn start_with(&mut self, template: Skeleton<'_>) -> Result<(), TooCostly> {
        self.match_piece(template, 0, self.needle.text)
    }

    /// Finds the ways that start in a piece and reach its end, or that start in the slot behind it. `piece` is that piece,
    /// or its last part.
    pub(crate) fn start_at(
        &mut self,
        template: Skeleton<'_>,
        number: usize,
        piece: &[u8],
    ) -> Result<(), TooCostly> {
        let text = self.needle.text;
        let last = piece.last().map(|byte| if self.ignores_case { byte.to_ascii_lowercase() } else { *byte });
        self.spend(1 + piece.len().min(text.len()) / 16)?;
        for len in 1..=piece.len().min(text.len()) {
            if Some(text[len - 1]) == last {
                self.spend(1 + len / 16)?;
                if self.is_equal(&piece[piece.len() - len..], &text[..len]) {
                    self.match_slot(template, number, &text[len..], true)?;
                }
            }
        }
        if number < template.slots.len() { self.match_slot(template, number, text, false) } else { Ok(()) }
    }

    /// Matches the rest of the needle from a slot on: from the start of its value, or from anywhere in it.
    fn match_slot(
        &mut self,
        template: Skeleton<'_>,
        number: usize,
        rest: &'n [u8],
        at_start: bool,
    ) -> Result<(), TooCostly> {
        let at_end = self.needle.at_end;
        let slot = template.slots.get(number);
        if rest.is_empty() && (!at_end || slot.is_none()) {
            return self.accept();
        }
        let Some(slot) = slot else { return Ok(()) };
        let run = self.bytes[slot.column as usize].run(rest);
        self.spend(1 + run)?;
        if self.conditions.len() == MAX_CONDITIONS {
            return Err(TooCostly);
        }
        for len in usize::from(!at_start)..=run {
            let ends_inside = len == rest.len() && !at_end;
            let needle = Needle { text: &rest[..len], at_start, at_end: !ends_inside };
            self.conditions.push(Condition { column: slot.column, needle });
            if ends_inside {
                self.accept()?
            } else {
                self.match_piece(template, number + 1, &rest[len..])?
            }
            self.conditions.pop();
        }
        Ok(())
    }

    /// Matches the rest of the needle from the start of a piece on.
    fn match_piece(
        &mut self,
        template: Skeleton<'_>,
        number: usize,
        rest: &'n [u8],
    ) -> Result<(), TooCostly> {
        let piece = template.piece(number);
        let len = piece.len().min(rest.len());
        self.spend(len / 16)?;
        if !self.is_equal(&piece[..len], &rest[..len]) || (self.needle.at_end && len < piece.len()) {
            return Ok(());
        }
        self.match_slot(template, number, &rest[len..], true)
    }

    #[inline]
    fn is_equal(&self, literal: &[u8], part: &[u8]) -> bool {
        let fold = |byte: &u8| if self.ignores_case { byte.to_ascii_lowercase() } else { *byte };
        // Nearly all comparisons end at the first byte.
        literal.iter().zip(part).all(|(byte, wanted)| fold(byte) == *wanted)
    }

    fn accept(&mut self) -> Result<(), TooCostly> {
        self.ways.push(self.conditions.clone());
        self.spend(16 * self.conditions.len())
    }

    #[inline]
    fn spend(&mut self, steps: usize) -> Result<(), TooCostly> {
        *self.steps_left = self.steps_left.checked_sub(steps).ok_or(TooCostly)?;
        Ok(())
    }
}
