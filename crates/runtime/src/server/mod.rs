//! HTTP and gRPC listeners. Everything that depends on clients has a limit: connections, heads, bodies,
//! concurrent requests, unread responses, and the time for each.

mod admin;
mod anonymous;
mod answers;
mod body;
mod connections;
mod descriptors;
mod extra_port;
mod foreign;
mod gate;
mod grpc;
mod handlers;
mod handshake;
mod host;
mod http;
mod io;
mod leftover;
mod listener;
mod observe;
mod observer;
mod path;
mod port;
mod request_id;
mod routes;
mod source;
mod unread;

pub use admin::{AdminPages, BuildDetails};
pub use anonymous::mark_authenticated;
pub use answers::{json, plain};
pub use body::{BodyError, BoundedBody, FramePoll, data_bytes, intercept_body};
pub use descriptors::raise_descriptor_limit;
pub use extra_port::ExtraPort;
pub use handlers::{Handlers, success};
pub use handshake::MemberTrust;
pub use observer::SECRET_HEADERS;
pub use port::Server;
pub use routes::{Guard, Routes};
