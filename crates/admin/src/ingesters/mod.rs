//! Asks the ingesters for their state, and declares them lost.

mod forget;
mod peers;
mod ring_entry;
mod status;

pub(crate) use forget::forget;
pub(crate) use peers::Ingesters;
pub(crate) use ring_entry::RingEntry;
pub(crate) use status::RingStatus;
