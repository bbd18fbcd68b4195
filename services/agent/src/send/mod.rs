//! Sends rows to the servers. Each client has a queue and a task of its own, with one push in flight.

mod chunk;
mod endpoint;
mod oauth;
mod queue;
mod sender;
mod settings;
mod verdict;

pub(crate) use chunk::{Chunk, Receipt};
pub(crate) use endpoint::{Endpoint, Transport};
pub(crate) use sender::{Outbox, Sender};
pub(crate) use settings::{ClientSettings, PUSH_PATH};
