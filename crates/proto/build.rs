//! Compiles the files in `proto/` without `protoc`.

use std::error::Error;

const ROOT: &str = "../../proto";

const FILES: [&str; 10] = [
    "larch/types/v1/types.proto",
    "larch/ingest/v1/ingest.proto",
    "larch/ingest/v1/replica.proto",
    "larch/ingest/v1/tail.proto",
    "larch/overview/v1/overview.proto",
    "larch/plan/v1/plan.proto",
    "larch/query/v1/query.proto",
    "larch/rules/v1/rules.proto",
    "larch/sql/v1/engine.proto",
    "larch/sql/v1/table.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={ROOT}");
    let files = protox::compile(FILES, [ROOT])?;
    tonic_prost_build::configure()
        // Byte fields share the memory of the received message instead of copying it.
        .bytes(".")
        .include_file("larch.rs")
        .compile_fds(files)?;
    Ok(())
}
