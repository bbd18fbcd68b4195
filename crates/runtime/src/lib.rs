//! Common parts of every Larch process: clock and randomness as arguments, tasks, ordered start and stop,
//! background jobs, HTTP and gRPC servers, operational pages.
//!
//! This crate must not know what a log line is, nor any endpoint of Loki except the operational ones.
//!
//! ```
//! use std::time::Duration;
//!
//! use larch_runtime::{Env, Scope};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() {
//! let env = Env::system();
//! let scope = Scope::default();
//! let inner = scope.clone();
//! scope.spawn("worker", async move {
//!     // Waits for an hour, or until the scope is closed.
//!     inner.until_cancelled(env.sleep(Duration::from_secs(3600))).await;
//! });
//! assert_eq!(scope.running(), ["worker"]);
//!
//! // The error would name the tasks that did not stop in time.
//! assert_eq!(scope.close(Duration::from_secs(5)).await, Ok(()));
//! # }
//! ```

mod buffers;
mod clock;
mod env;
mod fair;
mod job;
mod pause;
mod process;
mod random;
mod read_threads;
mod reload;
mod scope;
mod server;
mod settings;
mod signal;
mod tls;
mod watch;

pub use buffers::BufferPool;
pub use clock::{Clock, SystemClock};
pub use env::{Compute, Env};
pub use fair::{FairQueue, Turn};
pub use job::{Job, Next, spawn_job};
pub use larch_http::{ClientTls, Stream, TlsError, TlsVersion};
pub use pause::Pause;
pub use process::{Budgets, Module, ModuleState, NotReady, Process, StartError, StopPhase};
pub use random::Random;
pub use read_threads::ReadThreads;
pub use reload::FileWatch;
pub use scope::{LateTasks, Scope, TaskFailure};

pub use server::{
    AdminPages, BodyError, BoundedBody, BuildDetails, ExtraPort, FramePoll, Guard, Handlers, MemberTrust,
    Routes, SECRET_HEADERS, Server, data_bytes, intercept_body, json, mark_authenticated, plain,
    raise_descriptor_limit, success,
};
pub use settings::{ClientAuthType, ServerSettings, ServerTlsSettings, client_tls_files};
pub use signal::Signals;
pub use tls::{CertificateNames, ClientCertificates, ClusterKey, Keyring, MEMBER_PROTOCOL, MemberConnector};
pub use watch::OrderedWatch;
