//! A pool of large buffers.
//!
//! A push passes through buffers of about a megabyte, and a busy node handles hundreds of pushes a second.
//! Without a pool, the kernel clears the pages of every new buffer, and the allocator keeps freed ones for a
//! while. On a busy node this costs an eighth of the CPU time and a hundred megabytes.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

/// Smaller buffers are not pooled, because the allocator handles them fast enough.
const MIN_BYTES: usize = 64 << 10;

/// Cheap to clone; clones share their buffers.
#[derive(Debug, Clone)]
pub struct BufferPool(Arc<FreeBuffers>);

#[derive(Debug)]
struct FreeBuffers {
    /// Maximum size of all free buffers together.
    max_bytes: usize,
    free: Mutex<Vec<Vec<u8>>>,
}

/// A buffer that returns to its pool when the last reader drops it.
struct PooledBuffer {
    buffer: Vec<u8>,
    pool: Arc<FreeBuffers>,
}

impl BufferPool {
    /// Creates a pool whose free buffers take at most `max_bytes` together.
    pub fn new(max_bytes: usize) -> Self {
        Self(Arc::new(FreeBuffers { max_bytes, free: Mutex::default() }))
    }

    /// Returns a buffer of this length with arbitrary content.
    pub fn filled(&self, len: usize) -> Vec<u8> {
        let mut buffer = self.take(len);
        // The length only grows, so old content need not be cleared.
        buffer.resize(len, 0);
        buffer
    }

    /// Returns an empty buffer with at least this capacity.
    pub fn empty(&self, capacity: usize) -> Vec<u8> {
        let mut buffer = self.take(capacity);
        buffer.clear();
        buffer
    }

    /// Makes the buffer readable by several owners. It returns to the pool when the last one drops it.
    pub fn share(&self, buffer: Vec<u8>) -> Bytes {
        Bytes::from_owner(PooledBuffer { buffer, pool: Arc::clone(&self.0) })
    }

    fn take(&self, capacity: usize) -> Vec<u8> {
        let mut free = self.0.free.lock();
        match free.iter().position(|buffer| buffer.capacity() >= capacity) {
            Some(place) if capacity >= MIN_BYTES => free.swap_remove(place),
            // Rounds up, so that requests for similar sizes can share buffers.
            _ if capacity >= MIN_BYTES => Vec::with_capacity(capacity.next_multiple_of(4 * MIN_BYTES)),
            _ => Vec::with_capacity(capacity),
        }
    }
}

impl FreeBuffers {
    fn give_back(&self, buffer: Vec<u8>) {
        if buffer.capacity() < MIN_BYTES {
            return;
        }
        let mut free = self.free.lock();
        let held: usize = free.iter().map(Vec::capacity).sum();
        if held + buffer.capacity() <= self.max_bytes {
            free.push(buffer);
        }
    }
}

impl AsRef<[u8]> for PooledBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.buffer
    }
}

impl Drop for PooledBuffer {
    fn drop(&mut self) {
        self.pool.give_back(std::mem::take(&mut self.buffer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LARGE: usize = 300 << 10;

    fn free(pool: &BufferPool) -> Vec<usize> {
        pool.0.free.lock().iter().map(Vec::capacity).collect()
    }

    #[test]
    fn a_buffer_returns_with_its_last_reader() {
        let pool = BufferPool::new(1 << 20);
        let mut buffer = pool.filled(LARGE);
        buffer.fill(7);
        let address = buffer.as_ptr();
        let all = pool.share(buffer);
        let part = all.slice(10..20);
        drop(all);
        assert_eq!((part.as_ref(), free(&pool).len()), (&[7; 10][..], 0));
        drop(part);
        assert_eq!(free(&pool).len(), 1);

        let again = pool.empty(LARGE - 1);
        assert_eq!((again.as_ptr(), again.len()), (address, 0));
        drop(pool.share(again));
        assert_eq!(pool.filled(LARGE).len(), LARGE);
    }

    #[test]
    fn free_buffers_have_a_bound_and_small_ones_are_not_kept() {
        let pool = BufferPool::new(1 << 20);
        let buffers: Vec<Bytes> = (0..5).map(|_| pool.share(pool.empty(LARGE))).collect();
        drop(buffers);
        assert!(free(&pool).iter().sum::<usize>() <= 1 << 20);
        let kept = free(&pool).len();
        drop(pool.share(pool.empty(100)));
        assert_eq!(free(&pool).len(), kept);
        assert_eq!(pool.empty(2 << 20).capacity(), 2 << 20, "none is large enough");
    }
}
