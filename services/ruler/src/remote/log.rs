//! The write-ahead log of samples for remote write.
//!
//! ```text
//! 0, length of the tenant, tenant, time (8 bytes), number of samples (4 bytes), write request
//! 1, position (8 bytes): all records before it are sent
//! ```
//!
//! All tenants share the log, and it can only be freed from its start. So that one tenant's unreachable target does not
//! fill it, a record is released at the latest when half of the budget was written after it. It still waits in memory.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use larch_role::OpenDir;
use larch_runtime::{Env, Scope, StartError};
use larch_types::{Monotonic, TenantId, Timestamp};
use larch_wal::{AppendError, Log, LogMetrics, LogSettings, Outcomes, Position, Recovery, SyncMode};
use parking_lot::Mutex;
use tracing::warn;

use crate::settings::WalSettings;

const SAMPLES: u8 = 0;
const SENT: u8 = 1;

/// How often the log notes what is sent. After a crash, the samples since the last note are sent again.
const NOTE_INTERVAL: std::time::Duration = std::time::Duration::from_secs(5);

/// Disk space of the log.
pub(super) const BUDGET_BYTES: u64 = 1 << 30;

/// Memory for the samples that wait for one target. If it is gone for long, the oldest ones are dropped.
pub(super) const MAX_WAITING_BYTES: usize = 64 << 20;

/// Size of a record besides its request, in memory and on disk.
const RECORD_BYTES: usize = 200;

/// Samples of one evaluation.
#[derive(Debug, Clone)]
pub(super) struct Record {
    pub(super) position: Position,
    pub(super) tenant: TenantId,
    pub(super) time: Timestamp,
    pub(super) samples: u32,
    /// A write request without compression.
    pub(super) request: Bytes,
}

impl Record {
    pub(super) fn bytes(&self) -> usize {
        RECORD_BYTES + self.request.len()
    }
}

#[derive(Clone)]
pub(super) struct SampleLog(Arc<SharedLog>);

struct SharedLog {
    env: Env,
    log: Log<Option<PendingRecord>>,
    budget_bytes: u64,
    progress: Mutex<SendProgress>,
}

#[derive(Default)]
struct SendProgress {
    /// For each record: targets that do not have it yet.
    targets: BTreeMap<Position, usize>,
    /// After the last known record.
    end: Position,
    noted: Option<Monotonic>,
    /// Advances whenever a quarter of the budget is written. Records before the previous checkpoint are released then.
    checkpoint: Position,
    bytes_since_checkpoint: u64,
}

/// The newest records of a tenant during replay.
#[derive(Default)]
struct NewestRecords {
    records: VecDeque<Record>,
    bytes: usize,
}

/// A record that has no position yet.
pub(super) struct PendingRecord {
    tenant: TenantId,
    time: Timestamp,
    samples: u32,
    request: Bytes,
}

pub(super) struct OpenedLog {
    pub(super) log: SampleLog,
    /// Records that were not sent before the last stop.
    pub(super) left: Vec<Record>,
    pub(super) written: WrittenRecords,
}

/// Records in the order of the log, as soon as they are durable.
pub(super) struct WrittenRecords(Outcomes<Option<PendingRecord>>);

impl WrittenRecords {
    pub(super) async fn next(&mut self) -> Option<Vec<Record>> {
        let mut records = Vec::new();
        for (pending, outcome) in self.0.next().await? {
            match (pending, outcome) {
                (Some(PendingRecord { tenant, time, samples, request }), Ok(position)) => {
                    records.push(Record { position, tenant, time, samples, request });
                }
                (Some(_), Err(error)) => warn!(%error, "samples of rules are lost"),
                (None, _) => {}
            }
        }
        Some(records)
    }
}

impl SampleLog {
    pub(super) async fn open(
        settings: &WalSettings,
        budget_bytes: u64,
        open_dir: &OpenDir,
        metrics: LogMetrics,
        env: &Env,
        scope: &Scope,
    ) -> Result<OpenedLog, StartError> {
        let action = format!("open ruler.wal.dir {:?}", settings.dir);
        let settings = settings.clone();
        let open_dir = Arc::clone(open_dir);
        let inner = env.clone();
        let replayed = env.compute(move || replay(&settings, budget_bytes, &open_dir, &metrics, &inner));
        let replayed = replayed.await.map_err(|error| StartError::caused_by(&action, error))?;
        let (recovery, left) = replayed.map_err(|error| StartError::caused_by(&action, error))?;
        let (log, outcomes) = recovery.start(scope);
        let shared = SharedLog { env: env.clone(), log, budget_bytes, progress: Mutex::default() };
        Ok(OpenedLog { log: Self(Arc::new(shared)), left, written: WrittenRecords(outcomes) })
    }

    /// Queues a record. It is sent when it is durable.
    pub(super) fn append(
        &self,
        tenant: &TenantId,
        time: Timestamp,
        samples: u32,
        request: Bytes,
    ) -> Result<(), AppendError> {
        let mut record = BytesMut::with_capacity(request.len() + tenant.as_str().len() + 14);
        record.put_u8(SAMPLES);
        // Tenant ids have at most 150 bytes.
        record.put_u8(tenant.as_str().len() as u8);
        record.put_slice(tenant.as_str().as_bytes());
        record.put_i64(time.nanos());
        record.put_u32(samples);
        record.put_slice(&request);
        let pending = PendingRecord { tenant: tenant.clone(), time, samples, request };
        self.0.log.append(record.freeze(), Some(pending)).map_err(|(error, _)| error)
    }

    /// Notes how many targets get a record.
    pub(super) fn expect(&self, record: &Record, targets: usize) {
        let mut progress = self.0.progress.lock();
        let position = record.position;
        progress.end = progress.end.max(position.next());
        if targets > 0 {
            progress.targets.insert(position, targets);
        }
        progress.bytes_since_checkpoint += record.bytes() as u64;
        if progress.bytes_since_checkpoint > self.0.budget_bytes / 4 {
            let previous = std::mem::replace(&mut progress.checkpoint, position);
            progress.targets = progress.targets.split_off(&previous);
            progress.bytes_since_checkpoint = 0;
            progress.noted = None;
            drop(progress);
            self.sent([]);
        }
    }

    /// Notes that a target has a record, or will never take it. Frees the log up to the first unsent record.
    pub(super) fn sent(&self, positions: impl IntoIterator<Item = Position>) {
        let mut progress = self.0.progress.lock();
        for position in positions {
            if let Some(left) = progress.targets.get_mut(&position) {
                *left -= 1;
                if *left == 0 {
                    progress.targets.remove(&position);
                }
            }
        }
        let first = progress.targets.first_key_value().map_or(progress.end, |(position, _)| *position);
        let now = self.0.env.clock.monotonic();
        if progress.noted.is_some_and(|noted| now.since(noted) < NOTE_INTERVAL) {
            return;
        }
        progress.noted = Some(now);
        drop(progress);
        let mut note = BytesMut::with_capacity(9);
        note.put_u8(SENT);
        note.put_u64(first.0);
        // If it fails, more samples are sent again after a restart.
        drop(self.0.log.append_reserved(note.freeze(), None));
        self.0.log.release(first);
    }

    pub(super) fn used_bytes(&self) -> u64 {
        self.0.log.used_bytes()
    }
}

impl NewestRecords {
    fn push(&mut self, record: Record) {
        self.bytes += record.bytes();
        self.records.push_back(record);
        while self.bytes > MAX_WAITING_BYTES
            && let Some(oldest) = self.records.pop_front()
        {
            self.bytes -= oldest.bytes();
        }
    }
}

/// Reads the log, and returns the records that were not sent. It blocks.
fn replay(
    settings: &WalSettings,
    budget_bytes: u64,
    open_dir: &OpenDir,
    metrics: &LogMetrics,
    env: &Env,
) -> Result<(Recovery, Vec<Record>), StartError> {
    let dir = open_dir(Path::new(&settings.dir)).map_err(|error| StartError::caused_by("open", error))?;
    let log_settings = LogSettings {
        // A power failure may cost a second of samples, which is less than a missed evaluation.
        sync: SyncMode::Interval(std::time::Duration::from_secs(1)),
        file_bytes: budget_bytes / 64,
        budget_bytes,
        ..LogSettings::default()
    };
    let mut recovery = Recovery::open(dir, log_settings, env, metrics)
        .map_err(|error| StartError::caused_by("recover", error))?;
    let mut newest = BTreeMap::<TenantId, NewestRecords>::new();
    let mut sent = Position::START;
    let oldest = env.clock.now().minus(settings.max_age);
    recovery
        .replay(|position, record| {
            match read(position, record) {
                Some(Entry::Samples(record)) if record.time >= oldest => {
                    newest.entry(record.tenant.clone()).or_default().push(record)
                }
                Some(Entry::Sent(before)) => sent = before,
                Some(Entry::Samples(_)) | None => {}
            }
            Ok::<_, std::convert::Infallible>(())
        })
        .map_err(|error| StartError::caused_by("replay", error))?;
    let mut left: Vec<Record> = newest.into_values().flat_map(|newest| newest.records).collect();
    left.retain(|record| record.position >= sent);
    left.sort_by_key(|record| record.position);
    Ok((recovery, left))
}

enum Entry {
    Samples(Record),
    Sent(Position),
}

/// `None` for an invalid record.
fn read(position: Position, record: &[u8]) -> Option<Entry> {
    let (kind, rest) = record.split_first()?;
    match *kind {
        SAMPLES => {
            let (length, rest) = rest.split_first()?;
            let (tenant, rest) = rest.split_at_checked(usize::from(*length))?;
            let (time, rest) = rest.split_first_chunk::<8>()?;
            let (samples, request) = rest.split_first_chunk::<4>()?;
            Some(Entry::Samples(Record {
                position,
                tenant: str::from_utf8(tenant).ok()?.parse().ok()?,
                time: Timestamp::from_nanos(i64::from_be_bytes(*time)),
                samples: u32::from_be_bytes(*samples),
                request: Bytes::copy_from_slice(request),
            }))
        }
        SENT => Some(Entry::Sent(Position(u64::from_be_bytes(rest.try_into().ok()?)))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use larch_telemetry::Registry;
    use larch_testkit::sim;

    use super::*;

    #[test]
    fn an_unreachable_target_does_not_fill_the_log() {
        let ((), _) = sim::run(1, |world| async move {
            let dir = world.wal_dir.clone();
            let scope = Scope::default();
            let open_dir: OpenDir = Arc::new(move |_| Ok(Arc::new(dir.clone())));
            let settings = WalSettings::default();
            let metrics = LogMetrics::of_ruler(&Registry::default(), &world.env);
            let opened = SampleLog::open(&settings, 4 << 20, &open_dir, metrics, &world.env, &scope).await;
            let OpenedLog { log, mut written, .. } = opened.unwrap();
            for round in 0..400 {
                let tenant: TenantId = if round % 2 == 0 { "stuck" } else { "healthy" }.parse().unwrap();
                let appended = log.append(&tenant, world.env.clock.now(), 1, Bytes::from(vec![1; 20_000]));
                assert!(appended.is_ok(), "round {round}: {appended:?}");
                let record = loop {
                    if let Some(record) = written.next().await.unwrap().pop() {
                        break record;
                    }
                };
                log.expect(&record, 1);
                if tenant.as_str() == "healthy" {
                    log.sent([record.position]);
                }
                world.env.sleep(Duration::from_secs(1)).await;
            }
            scope.close(Duration::from_secs(10)).await.unwrap();
        });
    }
}
