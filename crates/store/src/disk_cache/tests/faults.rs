//! Full, failing and hanging disks, and full queues: requests must continue.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use larch_testkit::sim::SimDir;
use larch_wal::{Dir, DirFile, DirLock, FileName, LockError, Space};

use super::super::state::{Bounds, PAUSE};
use super::{Admission, Id, SMALL, TestCache, env, files};

fn id(number: u64) -> Id {
    Id::new(1, 1, number * 10_000, 2000)
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_is_left_alone_for_a_while() {
    let dir = SimDir::new(1);
    let cache = TestCache::open(SMALL, &dir).await;
    for number in 0..20 {
        cache.put(id(number)).await;
    }
    let used: u64 = files(&dir).values().map(|bytes| bytes.len() as u64).sum();
    dir.set_capacity(used + 1000);
    cache.put(id(50)).await;
    assert!(!cache.has(id(50)).await);
    assert_eq!(cache.metric(r#"failures_total{operation="write"}"#), 1);
    let after: u64 = files(&dir).values().map(|bytes| bytes.len() as u64).sum();
    assert!(after < used, "the oldest made room for others");
    assert!(cache.has(id(19)).await, "what is there is read");
    cache.put(id(51)).await;
    assert!(!cache.has(id(51)).await, "nothing is tried for a while");
    assert_eq!(cache.metric(r#"writes_total{result="dropped"}"#), 1);
    tokio::time::sleep(PAUSE).await;
    cache.put(id(52)).await;
    assert!(cache.has(id(52)).await, "there is room now");
    assert_eq!(cache.metric(r#"failures_total{operation="write"}"#), 1);
    cache.stop().await;
    let cache = TestCache::open(SMALL, &dir).await;
    assert!(cache.has(id(19)).await && cache.has(id(52)).await);
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_cannot_be_written_is_read() {
    let dir = SimDir::new(1);
    let cache = TestCache::open(SMALL, &dir).await;
    cache.put(id(1)).await;
    dir.set_read_only(true);
    for _ in 0..5 {
        cache.put(id(2)).await;
        tokio::time::sleep(PAUSE).await;
    }
    assert_eq!(cache.metric(r#"failures_total{operation="write"}"#), 5);
    assert!(cache.has(id(1)).await && !cache.has(id(2)).await);
    dir.set_read_only(false);
    cache.put(id(2)).await;
    assert!(cache.has(id(2)).await);
}

#[tokio::test(start_paused = true)]
async fn a_directory_that_takes_no_lock_is_refused() {
    let dir = SimDir::new(1);
    dir.set_read_only(true);
    assert!(TestCache::try_open(SMALL, env(), Arc::new(dir)).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn what_does_not_fit_into_the_queue_is_dropped() {
    let dir = SimDir::new(1);
    let bounds = Bounds { waiting_bytes: 10_000, ..SMALL };
    let cache = TestCache::open(bounds, &dir).await;
    for number in 0..20 {
        cache.offer(id(number), Admission::AtOnce);
    }
    cache.drain().await;
    assert_eq!(cache.metric(r#"writes_total{result="written"}"#), 4);
    assert_eq!(cache.metric(r#"writes_total{result="dropped"}"#), 16);
    cache.put(id(19)).await;
    assert!(cache.has(id(19)).await, "there is room again");
}

#[tokio::test(start_paused = true)]
async fn what_waits_at_the_end_is_written() {
    let dir = SimDir::new(1);
    let cache = TestCache::open(SMALL, &dir).await;
    for number in 0..10 {
        cache.offer(id(number), Admission::AtOnce);
    }
    cache.stop().await;
    let cache = TestCache::open(SMALL, &dir).await;
    for number in 0..10 {
        assert!(cache.has(id(number)).await);
    }
}

#[tokio::test(start_paused = true)]
async fn reads_that_fail_are_misses_and_the_disk_is_left_alone() {
    let dir = FailingDir::default();
    let cache = TestCache::try_open(SMALL, env(), Arc::new(dir.clone())).await.unwrap();
    for number in 0..4 {
        cache.put(id(number)).await;
    }
    dir.fails.store(true, Ordering::Relaxed);
    assert!(!cache.has(id(0)).await);
    dir.fails.store(false, Ordering::Relaxed);
    assert!(!cache.has(id(1)).await, "nothing is tried for a while");
    assert_eq!(cache.metric(r#"failures_total{operation="read"}"#), 1);
    tokio::time::sleep(PAUSE).await;
    assert!(cache.has(id(1)).await && !cache.has(id(0)).await);
    assert_eq!(cache.metric("damaged_total"), 0);
}

#[tokio::test(start_paused = true)]
async fn files_that_cannot_be_read_keep_nobody_from_starting() {
    let dir = FailingDir::default();
    let cache = TestCache::try_open(SMALL, env(), Arc::new(dir.clone())).await.unwrap();
    cache.put(id(1)).await;
    cache.stop().await;
    dir.fails.store(true, Ordering::Relaxed);
    let cache = TestCache::try_open(SMALL, env(), Arc::new(dir.clone())).await.unwrap();
    dir.fails.store(false, Ordering::Relaxed);
    assert_eq!((cache.metric("entries"), cache.metric("damaged_total")), (0, 1));
    cache.put(id(1)).await;
    assert!(cache.has(id(1)).await);
}

/// The disk runs in a real thread while the test clock stands still, so only the timeout ends the wait.
#[test]
fn a_disk_that_hangs_is_waited_for_no_longer_than_the_deadline() {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().build().unwrap();
    let dir = FailingDir::default();
    let hold = Arc::new(parking_lot::Mutex::new(()));
    let dir = FailingDir { hold: Arc::clone(&hold), ..dir };
    let env = larch_runtime::Env { compute: larch_runtime::Compute::Threads, ..env() };
    let cache = runtime.block_on(async {
        let cache = TestCache::try_open(SMALL, env, Arc::new(dir.clone())).await.unwrap();
        cache.put(id(1)).await;
        cache
    });
    let held = hold.lock();
    runtime.block_on(async {
        let asked = id(1);
        let ranges = [id(1).range()];
        let tenant = asked.tenant();
        let segment = asked.segment();
        let mut read = std::pin::pin!(cache.disk.read(&tenant, segment, &ranges));
        // The read has started, but its caller is gone.
        assert!(futures_util::poll!(read.as_mut()).is_pending());
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(11)).await;
        assert_eq!(read.await, [None]);
        tokio::time::resume();
    });
    assert_eq!(cache.metric(r#"failures_total{operation="read"}"#), 1);
    drop(held);
}

/// A directory whose files can be made unreadable, or readable only while a lock is held.
#[derive(Debug, Clone)]
struct FailingDir {
    dir: SimDir,
    fails: Arc<AtomicBool>,
    hold: Arc<parking_lot::Mutex<()>>,
}

impl Default for FailingDir {
    fn default() -> Self {
        Self { dir: SimDir::new(1), fails: Arc::default(), hold: Arc::default() }
    }
}

impl Dir for FailingDir {
    fn blocks(&self) -> bool {
        true
    }

    fn lock(&self) -> Result<Box<dyn DirLock>, LockError> {
        self.dir.lock()
    }

    fn list(&self) -> io::Result<Vec<FileName>> {
        self.dir.list()
    }

    fn create(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        self.dir.create(name)
    }

    fn open(&self, name: &FileName) -> io::Result<Box<dyn DirFile>> {
        drop(self.hold.lock());
        if self.fails.load(Ordering::Relaxed) {
            return Err(io::Error::other("simulated: unreadable"));
        }
        self.dir.open(name)
    }

    fn overwrite(&self, name: &FileName, bytes: &[u8]) -> io::Result<()> {
        self.dir.overwrite(name, bytes)
    }

    fn rename(&self, from: &FileName, to: &FileName) -> io::Result<()> {
        self.dir.rename(from, to)
    }

    fn remove(&self, name: &FileName) -> io::Result<()> {
        self.dir.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.dir.sync()
    }

    fn space(&self) -> io::Result<Space> {
        self.dir.space()
    }
}
