//! Common parts of every Larch process: clock and randomness as arguments, tasks, ordered start and stop,
//! background jobs, HTTP and gRPC servers, operational pages.
//!
//! This crate must not know what a log line is, nor any endpoint of Loki except the operational ones.

mod buffers;
mod clock;
mod env;
mod fair;
mod http_client;
mod job;
mod pause;
mod process;
mod random;
mod read_threads;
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
pub use http_client::{Connect, ConnectError, HttpClient, HttpClientError, HttpOptions, Proxy};
pub use job::{Job, Next, spawn_job};
pub use pause::Pause;
pub use process::{Budgets, Module, ModuleState, Process, StartError, StopPhase};
pub use random::Random;
pub use read_threads::ReadThreads;
pub use scope::{Failure, LateTasks, Scope};

pub use server::{
    AdminPages, BodyError, BoundedBody, BuildDetails, MemberTrust, Routes, Server, json, plain,
    raise_descriptor_limit,
};
pub use settings::{ClientAuthType, ServerSettings, ServerTlsSettings, TlsVersion, client_tls_files};
pub use signal::Signals;
pub use tls::{
    ClientCertificates, ClientTls, ClusterKey, Keyring, Keys, MEMBER_PROTOCOL, MemberConnector, Stream,
    TlsError,
};
pub use watch::OrderedWatch;
