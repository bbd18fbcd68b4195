//! Limits for one execution, because templates and log lines come from users.
//!
//! A step pays for one node or for 64 bytes that are read, copied or made. The steps therefore limit memory too: all
//! values of an execution together take about 100 MB at most.

/// Maximum length of the output and of every intermediate string. Log lines are much shorter.
pub(crate) const MAX_TEXT_BYTES: usize = 4 << 20;

/// Maximum number of evaluated nodes, plus one for every 64 bytes that functions read or write. Reaching it
/// takes about a tenth of a second.
const MAX_STEPS: usize = 1_000_000;

pub(crate) const BYTES_PER_STEP: usize = 64;

/// Maximum depth of the values that a template builds. Printing and dropping them is recursive.
pub(crate) const MAX_VALUE_DEPTH: usize = 100;

/// Number of steps between two checks for cancellation. They take less than 10 ms.
const STEPS_BETWEEN_CHECKS: usize = 1 << 16;

/// It has no `Display`, so that `?` cannot turn it into an ordinary error of a function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OverBudget {
    Steps,
    Bytes,
    Depth,
    Stopped,
}

impl OverBudget {
    pub(crate) fn message(self) -> String {
        match self {
            Self::Steps => format!("template takes too many steps (more than {MAX_STEPS})"),
            Self::Bytes => format!("text is too long (more than {MAX_TEXT_BYTES} bytes)"),
            Self::Depth => format!("value is nested deeper than {MAX_VALUE_DEPTH} levels"),
            Self::Stopped => "nobody waits for the output".to_owned(),
        }
    }
}

pub(crate) struct Budget<'a> {
    steps_left: usize,
    /// Cancellation is checked again when this number of steps remains.
    next_check: usize,
    is_stopped: &'a dyn Fn() -> bool,
}

impl<'a> Budget<'a> {
    pub(crate) fn new(is_stopped: &'a dyn Fn() -> bool) -> Self {
        Self { steps_left: MAX_STEPS, next_check: MAX_STEPS, is_stopped }
    }

    pub(crate) fn step(&mut self) -> Result<(), OverBudget> {
        self.steps(1)
    }

    pub(crate) fn steps(&mut self, count: usize) -> Result<(), OverBudget> {
        if count > self.steps_left {
            self.steps_left = 0;
            return Err(OverBudget::Steps);
        }
        self.steps_left -= count;
        if self.steps_left <= self.next_check {
            self.next_check = self.steps_left.saturating_sub(STEPS_BETWEEN_CHECKS);
            self.check_stop()?;
        }
        Ok(())
    }

    pub(crate) fn check_stop(&self) -> Result<(), OverBudget> {
        if (self.is_stopped)() { Err(OverBudget::Stopped) } else { Ok(()) }
    }

    pub(crate) fn spent_steps(&self) -> usize {
        MAX_STEPS - self.steps_left
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Result<(), OverBudget> {
        self.steps(count / BYTES_PER_STEP)
    }
}

/// Appends text, unless the result would be too long.
pub(crate) fn append(out: &mut Vec<u8>, text: &[u8]) -> Result<(), OverBudget> {
    if out.len() + text.len() > MAX_TEXT_BYTES {
        return Err(OverBudget::Bytes);
    }
    out.extend_from_slice(text);
    Ok(())
}

/// Appends a byte `count` times, unless the result would be too long.
pub(crate) fn append_padding(out: &mut Vec<u8>, byte: u8, count: usize) -> Result<(), OverBudget> {
    if count > MAX_TEXT_BYTES - out.len().min(MAX_TEXT_BYTES) {
        return Err(OverBudget::Bytes);
    }
    out.resize(out.len() + count, byte);
    Ok(())
}
