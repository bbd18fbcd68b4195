//! Tests pushes against the distributor's HTTP and gRPC routes.

mod answers;
mod extras;
mod grpc;
mod harness;
mod hostile;
mod imports;
mod ingest_rules;
mod inputs;
mod limits;
mod otlp;
mod policies;
mod recorded;
mod replicas;
pub(crate) mod wire;

pub(crate) use wire::snappy_block;

/// Runs a fuzz function over a corpus and mutations of it.
pub(crate) fn mutations(corpus: &[Vec<u8>], fuzz: fn(&[u8])) {
    larch_testkit::fuzz::mutations(&Vec::from_iter(corpus.iter().map(Vec::as_slice)), fuzz);
}
