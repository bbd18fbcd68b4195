//! A progress bar on stderr. It shows only on a terminal.

use std::fmt::Display;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use super::note;

/// Keeps the elapsed time moving while a request waits.
const TICK: Duration = Duration::from_millis(250);

/// The bar disappears when it is dropped.
pub(crate) struct Progress(ProgressBar);

impl Progress {
    /// `total` is the amount of work, in any unit.
    pub(crate) fn new(total: u64) -> Self {
        let style = ProgressStyle::with_template("{bar:30} {percent:>3}% {elapsed:>3}  {wide_msg}");
        let bar = ProgressBar::new(total).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
        bar.enable_steady_tick(TICK);
        Self(bar)
    }

    pub(crate) fn set(&self, done: u64, message: String) {
        self.0.set_position(done);
        self.0.set_message(message);
    }

    /// Writes a line above the bar.
    pub(crate) fn note(&self, text: impl Display) {
        self.0.suspend(|| note(text));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}
