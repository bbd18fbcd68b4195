//! Logs of Larch itself. Each event becomes one line, written with one system call.

mod fields;
mod layer;
mod level;
mod line;
mod queue;
#[cfg(test)]
mod tests;
mod throttle;

pub(crate) use layer::LogLayer;
pub use layer::{Clock, LogOptions, subscriber_over};
pub use level::{LevelHandle, LogLevel, UnknownLogLevel};
pub use line::LogFormat;
pub(crate) use queue::Queue;
pub use throttle::Throttle;
