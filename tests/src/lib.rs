//! Helpers for end-to-end tests: clusters, recorded cases, pushes in every encoding, fake servers, and websockets.
//!
//! The tests talk to binaries over HTTP and call no code of a service.

#![expect(clippy::expect_used, reason = "a test that cannot go on says so by panicking")]

mod binaries;
mod cases;
mod clock;
mod cluster;
mod encode;
pub mod fake_server;
mod grpc;
mod push;
mod pushes;
mod queries;
mod receiver;
mod server;
mod socket;
mod store;

pub use binaries::binary;
pub use cases::{check_against_list, ids_listed, read_cases, text};
pub use clock::{now, time_marks_resolved};
pub use cluster::{Cluster, Node, REPLICATED, node};
pub use encode::{deflate, expand, gunzip, gzip, protobuf_field, push_request, snappy_literals, varint};
pub use grpc::{call_grpc, call_grpc_with_tls, stall_grpc};
pub use larch_client::TailEvent;
pub use push::{
    PUSH, json_stream, push_json, push_lines, push_protobuf, push_rows, push_streams, try_push_line,
};
pub use pushes::{RECORDED_PUSHES, RECORDED_PUSHES_NOT_YET, replay_pushes};
pub use queries::{RecordedQueries, push_batches, recorded_rows};
pub use receiver::{ReceivedRequest, Receiver};
pub use server::{flush_all, lines_in, start_larch};
pub use socket::Socket;
pub use store::{StoreMode, StoreServer};
