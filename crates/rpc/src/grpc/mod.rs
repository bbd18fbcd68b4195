//! gRPC clients and servers for the service traits.

mod breaker;
mod channel;
mod client_calls;
mod ingester;
mod metadata;
mod overview;
mod peer;
mod planner;
mod pool;
mod replica;
mod rules;
mod server;
mod server_calls;
mod settings;
mod sizes;
mod status;
mod tail;
mod transport;
mod work_queue;

pub use server::GrpcServices;
pub use settings::{GrpcSettings, MessageLimits};
pub use transport::GrpcTransport;
