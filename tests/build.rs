//! Runs two end-to-end tests for each core, because they wait for their processes half of the time.

fn main() {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    // Cargo also sets this variable when it runs the tests. `-- --test-threads=N` wins over it.
    println!("cargo::rustc-env=RUST_TEST_THREADS={}", 2 * cores);
    println!("cargo::rerun-if-changed=build.rs");
}
