//! Shows the progress of each step on standard error, and ends the run after a signal.

use std::io::{IsTerminal, stderr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::Result;

const BAR_WIDTH: usize = 30;

/// Returns to the start of the line and erases it.
const ERASE_LINE: &str = "\r\x1b[K";

pub(super) struct Progress {
    start: Instant,
    has_bar: bool,
    is_interrupted: Arc<AtomicBool>,
}

/// A part of the run. Its bar disappears when it is dropped.
pub(super) struct Step<'a> {
    progress: &'a Progress,
    name: String,
    total: usize,
    done: AtomicUsize,
}

impl Progress {
    pub(super) fn new() -> Self {
        Self { start: Instant::now(), has_bar: stderr().is_terminal(), is_interrupted: Arc::default() }
    }

    /// Turns signals into an error of the current step, so that destructors stop the servers and remove their folders.
    pub(super) fn catch_signals(&self) -> Result<()> {
        for signal in [SIGINT, SIGTERM, SIGHUP] {
            signal_hook::flag::register(signal, Arc::clone(&self.is_interrupted))?;
        }
        Ok(())
    }

    pub(super) fn step(&self, name: String, total: usize) -> Step<'_> {
        if !self.has_bar {
            eprintln!("{:4} s  {name}", self.start.elapsed().as_secs());
        }
        let step = Step { progress: self, name, total: total.max(1), done: AtomicUsize::new(0) };
        step.draw(0);
        step
    }
}

impl Step<'_> {
    /// Counts one unit of work. Fails after a signal.
    pub(super) fn advance(&self) -> Result<()> {
        self.draw(self.done.fetch_add(1, Ordering::Relaxed) + 1);
        self.check_signals()
    }

    pub(super) fn check_signals(&self) -> Result<()> {
        if self.progress.is_interrupted.load(Ordering::Relaxed) { Err("interrupted".into()) } else { Ok(()) }
    }

    fn draw(&self, done: usize) {
        if self.progress.has_bar {
            let bar = "#".repeat(BAR_WIDTH * done.min(self.total) / self.total);
            let seconds = self.progress.start.elapsed().as_secs();
            eprint!("{ERASE_LINE}{seconds:4} s  [{bar:BAR_WIDTH$}] {}", self.name);
        }
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        if self.progress.has_bar {
            eprint!("{ERASE_LINE}");
        }
    }
}
