//! Delete requests: the HTTP API, and the progress of their execution. `compact` removes the rows.

mod confirm;
mod http;
mod limits;
mod parameters;
mod progress;

pub(crate) use http::{DeleteApi, routes};
pub(crate) use limits::Turns;
