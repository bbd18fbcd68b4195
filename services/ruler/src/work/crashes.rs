//! Breaks crash loops: a group that was running during repeated crashes is disabled for a while.
//!
//! ```text
//! <ruler.rule_path>/.crashes/running-0            fingerprint of the group that is running, or zeros
//! <ruler.rule_path>/.crashes/crashes-<fingerprint>   number of crashes (8 bytes), time of the last one (8 bytes)
//! ```
//!
//! The files are not synced, because they must survive only the process. A group is marked while a thread computes for
//! it, and from the moment that one of its queries has run for a second until that query ends. Ordinary rules are hardly
//! ever marked. Three crashes during slow queries also pause a healthy group, but the pause ends by itself. A clean stop
//! removes all marks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt;
use larch_role::OpenDir;
use larch_runtime::Env;
use larch_types::{Span, Timestamp};
use larch_wal::{Dir, DirLock, FileName};
use parking_lot::Mutex;
use tracing::{debug, warn};

/// The number of crashes that disables a group.
const MAX_CRASHES: i64 = 3;

/// Doubles with each further crash.
const FIRST_PAUSE: Span = Span::from_mins(10);
const LONGEST_PAUSE: Span = Span::from_hours(24);

/// Crashes are forgotten when the group has been enabled for this long without another one.
const PROBATION: Span = Span::from_hours(1);

/// Faster queries cost no writes.
const SLOW_QUERY: Duration = Duration::from_secs(1);

/// All methods block, except for `mark_if_slow`.
pub(crate) struct CrashGuard {
    env: Env,
    path: PathBuf,
    open_dir: OpenDir,
    /// Opened for the first group, so that a process without rules needs no directory. `None` if that failed.
    journal: OnceLock<Option<Journal>>,
}

struct Journal {
    _lock: Box<dyn DirLock>,
    /// By fingerprint.
    crashes: BTreeMap<u64, Crashes>,
    slots: Arc<Slots>,
}

/// The `running` files.
struct Slots {
    dir: Arc<dyn Dir>,
    used: Mutex<BTreeSet<usize>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Crashes {
    pub(crate) count: i64,
    last: Timestamp,
}

/// Blames a group for a crash until it is dropped.
pub(crate) struct Mark {
    slots: Arc<Slots>,
    slot: usize,
}

/// A mark that may be dropped on an async thread.
struct QueryMark {
    env: Env,
    mark: Option<Mark>,
}

impl CrashGuard {
    pub(crate) fn new(env: &Env, rule_path: &str, open_dir: &OpenDir) -> Self {
        // Hidden, because some configurations keep their rule files in the same directory.
        let path = Path::new(rule_path).join(".crashes");
        Self { env: env.clone(), path, open_dir: Arc::clone(open_dir), journal: OnceLock::new() }
    }

    /// The crashes because of which this version of a group is disabled now.
    pub(crate) fn disabling(&self, fingerprint: u64) -> Option<Crashes> {
        let crashes = self.journal()?.crashes.get(&fingerprint)?;
        (crashes.count >= MAX_CRASHES && self.env.clock.now() < crashes.pause_end()).then_some(*crashes)
    }

    pub(crate) fn mark(&self, fingerprint: u64) -> Option<Mark> {
        Slots::mark(&self.journal()?.slots, fingerprint)
    }

    /// Runs a query, and marks its group while it is slow. The mark is gone when this returns.
    ///
    /// # Cancel safety
    /// Dropping the future removes the mark in the background, which the end of the process may not wait for.
    pub(crate) async fn mark_if_slow<T>(&self, fingerprint: u64, query: impl Future<Output = T>) -> T {
        let mut query = pin!(query);
        if let Ok(result) = tokio::time::timeout(SLOW_QUERY, query.as_mut()).await {
            return result;
        }
        // Loading the group has opened the journal.
        let Some(Some(journal)) = self.journal.get() else { return query.await };
        let env = self.env.clone();
        let slots = Arc::clone(&journal.slots);
        let marked =
            self.env.compute(move || QueryMark { env, mark: Slots::mark(&slots, fingerprint) }).await;
        let result = query.await;
        let mark = marked.ok().and_then(|mut marked| marked.mark.take());
        drop(self.env.compute(move || drop(mark)).await);
        result
    }

    fn journal(&self) -> Option<&Journal> {
        let open = || {
            let opened = (self.open_dir)(&self.path).and_then(|dir| Journal::open(dir, self.env.clock.now()));
            let path = self.path.display();
            let text = "groups that crash the process will not be disabled: set ruler.rule_path to a writable directory";
            opened.inspect_err(|error| warn!(%path, %error, "{text}")).ok()
        };
        self.journal.get_or_init(open).as_ref()
    }
}

impl Journal {
    /// Counts a crash for each group that is still marked.
    fn open(dir: Arc<dyn Dir>, now: Timestamp) -> io::Result<Self> {
        let lock = dir.lock().map_err(io::Error::other)?;
        let mut crashes = BTreeMap::new();
        let mut marked = BTreeSet::new();
        for name in dir.list()? {
            if name.as_str().starts_with("running-") {
                marked.insert(read(&*dir, &name)?[0].cast_unsigned());
                dir.remove(&name)?;
            } else if let Some(Ok(fingerprint)) =
                name.as_str().strip_prefix("crashes-").map(str::parse::<u64>)
            {
                let [count, last] = read(&*dir, &name)?;
                let known = Crashes { count, last: Timestamp::from_nanos(last).min(now) };
                if now < known.pause_end().plus(PROBATION) {
                    crashes.insert(fingerprint, known);
                } else {
                    dir.remove(&name)?;
                }
            }
        }
        marked.remove(&0);
        for fingerprint in marked {
            let count = crashes.get(&fingerprint).map_or(0, |known| known.count).saturating_add(1);
            crashes.insert(fingerprint, Crashes { count, last: now });
            write(&*dir, &format!("crashes-{fingerprint}"), [count, now.nanos()])?;
        }
        Ok(Self { _lock: lock, crashes, slots: Arc::new(Slots { dir, used: Mutex::default() }) })
    }
}

impl Slots {
    fn mark(self: &Arc<Self>, fingerprint: u64) -> Option<Mark> {
        let mut used = self.used.lock();
        let slot = (0..=used.len()).find(|slot| !used.contains(slot))?;
        used.insert(slot);
        drop(used);
        self.write_slot(slot, fingerprint);
        Some(Mark { slots: Arc::clone(self), slot })
    }

    /// A broken disk must not stop alerts.
    fn write_slot(&self, slot: usize, fingerprint: u64) {
        if let Err(error) = write(&*self.dir, &format!("running-{slot}"), [fingerprint.cast_signed(), 0]) {
            debug!(%error, "cannot note which rule group is running");
        }
    }
}

impl Crashes {
    pub(crate) fn pause_end(self) -> Timestamp {
        if self.count < MAX_CRASHES {
            return self.last;
        }
        // Ten doublings exceed the longest pause.
        let pause = Span::from_nanos(FIRST_PAUSE.nanos() << (self.count - MAX_CRASHES).min(10));
        self.last.plus(pause.min(LONGEST_PAUSE))
    }
}

impl Drop for Mark {
    fn drop(&mut self) {
        self.slots.write_slot(self.slot, 0);
        self.slots.used.lock().remove(&self.slot);
    }
}

impl Drop for QueryMark {
    fn drop(&mut self) {
        if let Some(mark) = self.mark.take() {
            // The first poll hands the work to a thread, where it goes on without the future.
            drop(self.env.compute(move || drop(mark)).now_or_never());
        }
    }
}

/// Missing bytes are zeros, which blame nobody.
fn read(dir: &dyn Dir, name: &FileName) -> io::Result<[i64; 2]> {
    let mut numbers = [[0; 8]; 2];
    dir.open(name)?.read_at(0, numbers.as_flattened_mut())?;
    Ok(numbers.map(i64::from_be_bytes))
}

fn write(dir: &dyn Dir, name: &str, numbers: [i64; 2]) -> io::Result<()> {
    let name: FileName = name.parse().map_err(io::Error::other)?;
    dir.overwrite(&name, numbers.map(i64::to_be_bytes).as_flattened())
}

#[cfg(test)]
mod tests {
    use larch_testkit::sim;

    use super::*;

    #[test]
    fn pauses_grow_and_end() {
        let ((), _) = sim::run(1, |world| async move {
            let dir = world.wal_dir.clone();
            let open_dir: OpenDir = Arc::new(move |_| Ok(Arc::new(dir.clone())));
            let start = || CrashGuard::new(&world.env, "rules", &open_dir);
            // Minutes since the last start, and the pause in minutes after a crash at that time.
            for (wait, pause) in
                [(0, 0), (1, 0), (1, 10), (10, 20), (79, 40), (101, 0), (61, 0), (1, 0), (1, 10)]
            {
                world.env.sleep(Duration::from_secs(60 * wait)).await;
                let guard = start();
                assert_eq!(guard.disabling(7), None, "after {wait} minutes");
                let bystander = guard.mark(8);
                let culprit = guard.mark(7);
                drop(bystander);
                #[expect(clippy::mem_forget, reason = "a crash runs no destructors")]
                std::mem::forget(culprit);
                drop(guard);
                let guard = start();
                let end = guard.disabling(7).map(|crashes| crashes.pause_end().since(world.env.clock.now()));
                assert_eq!(end.unwrap_or(Span::ZERO), Span::from_mins(pause), "after {wait} minutes");
                assert_eq!(guard.disabling(8), None);
            }
        });
    }
}
