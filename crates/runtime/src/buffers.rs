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
pub struct BufferPool(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    /// Maximum size of all idle buffers together.
    max_bytes: usize,
    idle: Mutex<Vec<Vec<u8>>>,
}

/// A buffer that returns to its pool when the last reader drops it.
struct PooledBuffer {
    buffer: Vec<u8>,
    pool: Arc<Inner>,
}

impl BufferPool {
    /// Creates a pool whose idle buffers take at most `max_bytes` together.
    pub fn new(max_bytes: usize) -> Self {
        Self(Arc::new(Inner { max_bytes, idle: Mutex::default() }))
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
        let mut idle = self.0.idle.lock();
        match idle.iter().position(|buffer| buffer.capacity() >= capacity) {
            Some(place) if capacity >= MIN_BYTES => idle.swap_remove(place),
            // Rounds up, so that requests for similar sizes can share buffers.
            _ if capacity >= MIN_BYTES => Vec::with_capacity(capacity.next_multiple_of(4 * MIN_BYTES)),
            _ => Vec::with_capacity(capacity),
        }
    }
}

impl Inner {
    fn give_back(&self, buffer: Vec<u8>) {
        if buffer.capacity() < MIN_BYTES {
            return;
        }
        let mut idle = self.idle.lock();
        let held: usize = idle.iter().map(Vec::capacity).sum();
        if held + buffer.capacity() <= self.max_bytes {
            idle.push(buffer);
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

    fn idle(pool: &BufferPool) -> Vec<usize> {
        pool.0.idle.lock().iter().map(Vec::capacity).collect()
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
        assert_eq!((part.as_ref(), idle(&pool).len()), (&[7; 10][..], 0));
        drop(part);
        assert_eq!(idle(&pool).len(), 1);

        let again = pool.empty(LARGE - 1);
        assert_eq!((again.as_ptr(), again.len()), (address, 0));
        drop(pool.share(again));
        assert_eq!(pool.filled(LARGE).len(), LARGE);
    }

    #[test]
    fn idle_buffers_have_a_bound_and_small_ones_are_not_kept() {
        let pool = BufferPool::new(1 << 20);
        let buffers: Vec<Bytes> = (0..5).map(|_| pool.share(pool.empty(LARGE))).collect();
        drop(buffers);
        assert!(idle(&pool).iter().sum::<usize>() <= 1 << 20);
        let kept = idle(&pool).len();
        drop(pool.share(pool.empty(100)));
        assert_eq!(idle(&pool).len(), kept);
        assert_eq!(pool.empty(2 << 20).capacity(), 2 << 20, "none is large enough");
    }
}
