//! The write-ahead log of samples for remote write.
//!
//! ```text
//! 0, length of the tenant, tenant, time (8 bytes), number of samples (4 bytes), write request
//! 1, position (8 bytes): all records before it are sent
//! ```

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::{BufMut, Bytes, BytesMut};
use larch_launch::OpenDir;
use larch_runtime::{Env, Scope, StartError};
use larch_types::{Monotonic, TenantId, Timestamp};
use larch_wal::{AppendError, Log, LogMetrics, LogSettings, Outcomes, Position, Recovery, SyncMode};
use tracing::warn;

use crate::settings::WalSettings;

const SAMPLES: u8 = 0;
const SENT: u8 = 1;

/// How often the log notes what is sent. After a crash, the samples since the last note are sent again.
const NOTE_INTERVAL: std::time::Duration = std::time::Duration::from_secs(5);

/// Disk space for samples that no target takes. More are refused.
const BUDGET_BYTES: u64 = 1 << 30;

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

#[derive(Clone)]
pub(super) struct SampleLog(Arc<Inner>);

struct Inner {
    env: Env,
    log: Log<Option<Unwritten>>,
    unsent: Mutex<Unsent>,
}

#[derive(Default)]
struct Unsent {
    /// For each record: targets that do not have it yet.
    targets: BTreeMap<Position, usize>,
    /// After the last known record.
    end: Position,
    noted: Option<Monotonic>,
}

/// A record that has no position yet.
pub(super) struct Unwritten {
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
pub(super) struct WrittenRecords(Outcomes<Option<Unwritten>>);

impl WrittenRecords {
    pub(super) async fn next(&mut self) -> Option<Vec<Record>> {
        let mut records = Vec::new();
        for (unwritten, outcome) in self.0.next().await? {
            match (unwritten, outcome) {
                (Some(Unwritten { tenant, time, samples, request }), Ok(position)) => {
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
        open_dir: &OpenDir,
        metrics: LogMetrics,
        env: &Env,
        scope: &Scope,
    ) -> Result<OpenedLog, StartError> {
        let failed = |action: &str| format!("{action} ruler.wal.dir {:?}", settings.dir);
        let (path, open_dir) = (settings.dir.clone(), Arc::clone(open_dir));
        let (inner_env, max_age) = (env.clone(), settings.max_age);
        let opened = env.compute(move || {
            let dir = open_dir(Path::new(&path)).map_err(|error| StartError::caused_by("open", error))?;
            let log_settings = LogSettings {
                // A power failure may cost a second of samples, which is less than a missed evaluation.
                sync: SyncMode::Interval(std::time::Duration::from_secs(1)),
                file_bytes: 16 << 20,
                budget_bytes: BUDGET_BYTES,
                ..LogSettings::default()
            };
            let mut recovery = Recovery::open(dir, log_settings, &inner_env, &metrics)
                .map_err(|error| StartError::caused_by("recover", error))?;
            let (mut left, mut sent) = (Vec::new(), Position::START);
            let oldest = inner_env.clock.now().minus(max_age);
            recovery
                .replay(|position, record| {
                    match read(position, record) {
                        Some(Entry::Samples(record)) if record.time >= oldest => left.push(record),
                        Some(Entry::Sent(before)) => sent = before,
                        Some(Entry::Samples(_)) | None => {}
                    }
                    Ok::<_, std::convert::Infallible>(())
                })
                .map_err(|error| StartError::caused_by("replay", error))?;
            left.retain(|record| record.position >= sent);
            Ok::<_, StartError>((recovery, left))
        });
        let opened = opened.await.map_err(|error| StartError::caused_by(failed("open"), error))?;
        let (recovery, left) = opened.map_err(|error| StartError::caused_by(failed("open"), error))?;
        let (log, outcomes) = recovery.start(scope);
        let inner = Inner { env: env.clone(), log, unsent: Mutex::default() };
        Ok(OpenedLog { log: Self(Arc::new(inner)), left, written: WrittenRecords(outcomes) })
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
        let unwritten = Unwritten { tenant: tenant.clone(), time, samples, request };
        self.0.log.append(record.freeze(), Some(unwritten)).map_err(|(error, _)| error)
    }

    /// Notes how many targets get a record.
    pub(super) fn expect(&self, position: Position, targets: usize) {
        let mut unsent = self.lock();
        unsent.end = unsent.end.max(position.next());
        if targets > 0 {
            unsent.targets.insert(position, targets);
        }
    }

    /// Notes that a target has a record, or will never take it. Frees the log up to the first unsent record.
    pub(super) fn sent(&self, positions: impl IntoIterator<Item = Position>) {
        let mut unsent = self.lock();
        for position in positions {
            if let Some(left) = unsent.targets.get_mut(&position) {
                *left -= 1;
                if *left == 0 {
                    unsent.targets.remove(&position);
                }
            }
        }
        let first = unsent.targets.first_key_value().map_or(unsent.end, |(position, _)| *position);
        let now = self.0.env.clock.monotonic();
        if unsent.noted.is_some_and(|noted| now.since(noted) < NOTE_INTERVAL) {
            return;
        }
        unsent.noted = Some(now);
        drop(unsent);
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

    fn lock(&self) -> std::sync::MutexGuard<'_, Unsent> {
        self.0.unsent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

enum Entry {
    Samples(Record),
    Sent(Position),
}

/// `None` for a record of another version.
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
