//! Tests pushes against the distributor's HTTP and gRPC routes.

mod answers;
mod extras;
mod grpc;
mod harness;
mod hostile;
mod limits;
mod otlp;
mod recorded;
mod replicas;
pub(crate) mod wire;

pub(crate) use wire::{mutations, snappy_block};
