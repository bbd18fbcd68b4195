//! One memory budget for everything that clients cause before they are authenticated.
//!
//! ```text
//! socket --> MeteredSocket --> TLS --> Frames --> request --> guard and gate --> handler
//!                 |                      |           |              |
//!              charges                charges     charges       releases
//!                 +----------------------+-----------+--------------+--> Account --> Budget
//! ```
//!
//! Each connection has an [`Account`], and all ports of a process share a [`Budget`]. A full budget refuses nobody, because
//! a newcomer may have a key. It closes the connections that have held most for longest. These connections also take turns
//! at the processors.

mod account;
mod budget;
mod frames;
mod request;
mod socket;
mod turns;

pub(super) use account::Account;
pub(super) use budget::Budget;
pub(super) use frames::Frames;
pub(super) use request::RequestCharge;
pub use request::mark_authenticated;
pub(super) use socket::MeteredSocket;

/// Memory of a decoded header, beyond its text: an entry of 72 to 104 bytes, in a list that grows by doubling.
const HEADER_BYTES: usize = 128;
