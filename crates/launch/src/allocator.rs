//! Configures mimalloc, the allocator of the binaries.

use std::ffi::c_long;

use libmimalloc_sys::{mi_option_set_default, mi_option_t};

/// How long mimalloc keeps freed memory before it returns it to the system. A busy ingester fills and flushes
/// a tenant's arena in about a second. With mimalloc's default of one second, it would hold the memory of two
/// arenas. With much less, queries fault in new pages for each chunk, and take up to twice as long. Measured in
/// bench/RESULTS.md.
const PURGE_DELAY_MILLIS: c_long = 100;

/// `mi_option_purge_delay` in mimalloc.h. The bindings have no constant for it.
const PURGE_DELAY: mi_option_t = 15;

/// After this many slow allocations, a thread takes back the memory that other threads have freed. A push is allocated
/// by one thread and freed by another, so the default of 10,000 leaves 15 MiB unused.
const COLLECT_AFTER: c_long = 200;

/// `mi_option_generic_collect` in mimalloc.h.
const GENERIC_COLLECT: mi_option_t = 34;

/// The environment variables `MIMALLOC_PURGE_DELAY` and `MIMALLOC_GENERIC_COLLECT` take precedence.
#[expect(
    unsafe_code,
    reason = "the allocator is configured through C functions; these settings save 75 MB per node"
)]
pub(crate) fn release_memory_sooner() {
    // SAFETY: the function checks the option number and stores an integer. No other thread runs yet.
    unsafe {
        mi_option_set_default(PURGE_DELAY, PURGE_DELAY_MILLIS);
        mi_option_set_default(GENERIC_COLLECT, COLLECT_AFTER);
    }
}

/// Memory of the heap and stacks, in bytes.
pub(crate) fn anonymous_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
    let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kib.unwrap_or(0) << 10
}

#[cfg(test)]
mod tests {
    use libmimalloc_sys::mi_option_get;

    use super::*;

    #[expect(unsafe_code, reason = "reads an option of the allocator")]
    fn get(option: mi_option_t) -> c_long {
        // SAFETY: the function checks the option number and only reads.
        unsafe { mi_option_get(option) }
    }

    /// mimalloc may renumber its options. The default value shows that the number is still right.
    #[test]
    fn option_number_is_right() {
        let all: Vec<c_long> = (0..40).map(get).collect();
        assert_eq!(get(PURGE_DELAY), 1000, "the default of mimalloc 3; all are {all:?}");
        assert_eq!(get(GENERIC_COLLECT), 10_000);
        release_memory_sooner();
        assert_eq!(get(PURGE_DELAY), PURGE_DELAY_MILLIS);
        let changed = (0..40).filter(|option| get(*option) != all[*option as usize]);
        assert_eq!(changed.collect::<Vec<_>>(), [PURGE_DELAY, GENERIC_COLLECT]);
    }
}
