//! Calls between Larch's services.
//!
//! Each service has a trait, for example [`Ingester`]. A caller gets an implementation from a [`Transport`]:
//! [`LocalTransport`] calls a service in the same process, [`GrpcTransport`] one in another process. Both
//! behave the same: a call carries its tenant, request id, trace and deadline, errors keep their kind and
//! text, and dropping the future or the stream cancels the call.
//!
//! ```text
//! caller ── LocalTransport ─────────────────────────── service
//! caller ── GrpcTransport ── network ── GrpcServices ── service
//! ```
//!
//! This crate does not retry (only the outermost caller knows whether that is worth it) and does not spawn
//! tasks: a call runs in the task of its caller.
//!
//! A call to a ruler in the same process:
//!
//! ```
//! use std::{sync::Arc, time::Duration};
//! use larch_proto::GroupsResponse;
//! use larch_rpc::{CallContext, CallError, LocalTransport, Rules, TenantContext, Transport};
//!
//! struct Ruler;
//!
//! #[async_trait::async_trait]
//! impl Rules for Ruler {
//!     async fn groups(&self, _: TenantContext) -> Result<GroupsResponse, CallError> {
//!         Ok(GroupsResponse { groups: "[]".into() })
//!     }
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
//! let transport = LocalTransport::new();
//! transport.add_rules("ruler:9095".parse()?, Arc::new(Ruler));
//!
//! let call = CallContext::background(1, Duration::from_secs(5));
//! let context = TenantContext { tenant: "acme".parse()?, call };
//! assert_eq!(transport.rules(&"ruler:9095".parse()?).groups(context).await?.groups, "[]");
//! # Ok::<(), Box<dyn std::error::Error>>(()) })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod context;
mod error;
mod grpc;
mod ingester;
mod local;
mod overview;
mod planner;
mod replica;
mod routed;
mod rules;
mod settings;
mod streams;
mod tail;
mod text_set;
mod transport;
mod wait;
mod work_queue;

pub use context::{CallContext, Deadline, TenantContext};
pub use error::{CallError, MAX_ERROR_TEXT_BYTES};
pub use grpc::{GrpcServices, GrpcSettings, GrpcTransport, MessageLimits};
pub use ingester::Ingester;
pub use local::LocalTransport;
pub use overview::Overviews;
pub use planner::Planner;
pub use replica::Replica;
pub use routed::ClusterTransport;
pub use rules::{Pushes, Queries, Rules};
pub use settings::{BackoffSettings, GrpcClientSettings, GrpcCompression, IngesterClientSettings};
pub use streams::{CallStream, StreamResponse};
pub use tail::Tail;
pub use text_set::TextSet;
pub use transport::Transport;
pub use wait::name_wait;
pub use work_queue::{SPARE_SLOTS, WorkQueue};
