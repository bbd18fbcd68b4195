//! The age of a view.

use std::time::Duration;

use larch_runtime::Env;
use larch_types::{Monotonic, Span, Timestamp};

/// Reads both clocks, because each can stop: the monotonic clock while the machine is suspended, and the wall
/// clock when it is set back.
#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    pub(super) monotonic: Monotonic,
    wall: Timestamp,
}

impl Moment {
    pub(super) fn now(env: &Env) -> Self {
        Self { monotonic: env.clock.monotonic(), wall: env.clock.now() }
    }

    /// The longer duration of the two clocks. A clock that went backwards counts as zero.
    pub(super) fn since(self, earlier: Self) -> Duration {
        let wall = self.wall.since(earlier.wall).max(Span::ZERO).to_std();
        self.monotonic.since(earlier.monotonic).max(wall)
    }
}
