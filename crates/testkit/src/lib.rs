//! Shared test support, used as a dev-dependency only:
//!
//! - [`sim`]: a deterministic simulator with faulty disks, network and object store
//! - [`process`] and [`http`]: run a built binary and talk to it
//! - [`recorded`]: compare responses with those recorded from Loki
//! - [`settings`]: checks for every block of the configuration
//! - [`jwt`] and [`certificates`]: signed tokens, and certificates for TLS
//! - [`fuzz`]: mutation testing for parsers
//! - [`soak`]: few cases in `cargo test`, and many in `cargo xtask soak`
//!
//! ```
//! use std::time::Duration;
//!
//! use larch_testkit::sim::{self, World};
//!
//! let one_day = |world: World| async move {
//!     // Returns at once, because the clock is simulated.
//!     world.env.sleep(Duration::from_secs(86_400)).await;
//!     (world.env.clock.now(), world.env.random.next_u64())
//! };
//! let (first, _trace) = sim::run(42, one_day);
//! let (second, _trace) = sim::run(42, one_day);
//! assert_eq!(first, second, "the same seed gives the same run");
//! ```

#![expect(clippy::expect_used, reason = "tests report failures by panicking")]

pub mod certificates;
pub mod fuzz;
pub mod http;
pub mod jwt;
pub mod process;
pub mod recorded;
pub mod settings;
pub mod sim;
pub mod soak;
