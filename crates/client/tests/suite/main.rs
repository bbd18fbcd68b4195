//! Tests of the client against scripted servers on loopback.

#![expect(clippy::unwrap_used, reason = "tests report failures by panicking")]
#![expect(clippy::disallowed_methods, reason = "the servers are threads that use the real clock")]

mod calls;
mod retries;
mod server;
mod streaming;
mod tls;
