//! The allocator of all server binaries. It is not in `larch-launch`, which release builds do not optimise.

/// Fragments less than the system allocator with many threads, and returns memory to the system sooner.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
