//! Restores the tenants when the process starts: their segment files, and from the log the rows that are not in files.
//!
//! The log is read twice. The first pass finds the records about segment files; a flush record follows the pushes that
//! it makes obsolete. The second pass applies the other pushes.

mod file_records;
mod files;
mod metrics;
mod set_aside;
mod spill;

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use larch_proto::{AppendRequest, WalPosition};
use larch_role::TenantLimits;
use larch_runtime::{Env, StartError};
use larch_types::{StreamId, TenantId, Timestamp};
use larch_wal::{Dir, LogMetrics, LogSettings, Position, Recovery};
use tracing::{error, info};

use crate::flush::FlushMetrics;
use crate::record::{self, Content, PushOrigin, Record, RecordError};
use crate::tenants::Tenants;
use crate::tenants::streams::StreamLimits;
use file_records::FileRecords;
use files::FileRecovery;
use spill::Spill;

pub(crate) use metrics::ReplayMetrics;

pub(crate) struct Replay {
    pub(crate) env: Env,
    pub(crate) limits: TenantLimits,
    pub(crate) metrics: ReplayMetrics,
    pub(crate) flush_metrics: FlushMetrics,
    pub(crate) log_metrics: LogMetrics,
    /// `ingester.wal.replay_memory_ceiling`. Rows beyond it are flushed during the replay.
    pub(crate) max_memory_bytes: usize,
}

/// The state at the end of the log.
#[derive(Default)]
pub(crate) struct ReplayResult {
    pub(crate) tenants: Tenants,
    /// Size of the set-aside files.
    pub(crate) set_aside_bytes: u64,
    /// Position of the last record.
    pub(crate) last: WalPosition,
    /// Set if the log is damaged: the time of the oldest row in it, which tells how old lost rows can be.
    pub(crate) lost_since: Option<Timestamp>,
}

impl Replay {
    /// Locks the log's directory and reads the whole log, one record at a time. Blocks.
    pub(crate) fn run(
        self,
        dir: &Arc<dyn Dir>,
        settings: LogSettings,
    ) -> Result<(Recovery, ReplayResult), StartError> {
        let mut recovery = Recovery::open(Arc::clone(dir), settings, &self.env, &self.log_metrics)
            .map_err(|error| StartError::caused_by("open the log in ingester.wal.dir", error))?;
        let mut result = ReplayResult::default();
        let started = self.env.clock.monotonic();
        self.metrics.active.set(1);
        let mut file_records = FileRecords::default();
        let first = read_log(&mut recovery, |position, bytes| add(&mut file_records, position, bytes))?;
        // A damaged log may have lost the record that lists a file, and the file may be the only copy of its rows.
        let is_log_complete = first.records > 0 && first.corruptions == 0;
        result.lost_since = (first.corruptions > 0).then_some(Timestamp::MAX);
        let recovery_of_files = FileRecovery {
            dir: &**dir,
            records: file_records,
            is_log_complete,
            now: started,
            recovered: self.metrics.files.clone(),
        };
        let file_records = recovery_of_files.run(&result.tenants)?;
        let node = recovery.node();
        let set_aside = set_aside::apply_files(&self, &**dir, node, &file_records, &mut result)?;
        // Makes the removal of files durable.
        dir.sync().map_err(|error| StartError::caused_by("sync ingester.wal.dir", error))?;
        let mut spill = Spill::new(&**dir, node, self.max_memory_bytes);
        let found = read_log(&mut recovery, |position, bytes| {
            let position = WalPosition(position.0);
            self.apply_record(&mut result, &file_records, &set_aside, position, bytes);
            spill.flush_excess(&self, &result.tenants);
            self.metrics.memory.set(result.tenants.row_bytes() as i64);
        })?;
        if result.lost_since == Some(Timestamp::MAX) {
            // No row is left.
            result.lost_since = Some(Timestamp::MIN);
        }
        self.metrics.memory.set(0);
        self.metrics.active.set(0);
        let took = self.env.clock.monotonic().since(started);
        self.metrics.seconds.set(took.as_secs_f64());
        for tenant in result.tenants.all() {
            self.metrics.streams.add(tenant.streams.counts().active as u64);
        }
        info!(
            node = %recovery.node(),
            records = found.records,
            bytes = found.bytes,
            corruptions = found.corruptions,
            torn_bytes = found.torn_bytes,
            duration = ?took,
            "log replayed"
        );
        Ok((recovery, result))
    }

    /// A record that cannot be decoded is skipped with an error in the log: the other records are still valid.
    fn apply_record(
        &self,
        result: &mut ReplayResult,
        file_records: &FileRecords,
        set_aside: &HashSet<WalPosition>,
        position: WalPosition,
        bytes: &[u8],
    ) {
        result.last = position;
        self.metrics.bytes.add(bytes.len() as u64);
        match decode(bytes) {
            Ok(Record { tenant, content: Content::Push(push, origin) }) => {
                if let Some(since) = &mut result.lost_since {
                    let entries = push.streams.iter().flat_map(|stream| &stream.entries);
                    *since = entries.map(|entry| entry.timestamp).fold(*since, Timestamp::min);
                }
                if file_records.flushed_upto(&tenant) < position && !set_aside.contains(&position) {
                    self.apply_push(&result.tenants, &tenant, position, push, &origin);
                } else if let PushOrigin::Primary(attempt) = &origin {
                    result.tenants.find_or_create(&tenant).rows.note_flushed_earlier(attempt);
                }
            }
            Ok(_) => {}
            Err(problem) => {
                self.metrics.unreadable_records.inc();
                error!(position = position.0, error = %problem, "a log record cannot be decoded and is skipped");
            }
        }
    }

    fn apply_push(
        &self,
        tenants: &Tenants,
        tenant: &TenantId,
        position: WalPosition,
        push: AppendRequest,
        origin: &PushOrigin,
    ) {
        let now = self.env.clock.monotonic();
        let limits = self.limits.limits(tenant);
        let tenant = tenants.find_or_create(tenant);
        for stream in &push.streams {
            let limits = if push.is_import {
                StreamLimits::of_import(&limits)
            } else {
                StreamLimits::new(&limits, &stream.policy, 1)
            };
            let id = StreamId::of_canonical(&stream.labels);
            tenant.streams_of(&push).restore(id, stream.labels.len(), limits, now);
        }
        let rows = push.streams.iter().map(|stream| stream.entries.len() as u64).sum();
        match tenant.apply(&Arc::new(push), origin, position, now) {
            Ok(outcome) => self.metrics.count_push(&tenant.id, position, rows, &outcome),
            Err(problem) => {
                self.metrics.unreadable_records.inc();
                self.metrics.count_discarded(rows);
                error!(position = position.0, error = %problem, "a log record cannot be applied and is skipped");
            }
        }
        tenants.update_memory(&tenant);
    }
}

/// Errors are ignored here. The second pass counts and logs them.
fn add(file_records: &mut FileRecords, position: Position, bytes: &[u8]) {
    if record::is_about_files(bytes)
        && let Ok(record) = decode(bytes)
    {
        file_records.add(WalPosition(position.0), record);
    }
}

fn decode(bytes: &[u8]) -> Result<Record, RecordError> {
    record::decode(Bytes::copy_from_slice(bytes))
}

fn read_log(
    recovery: &mut Recovery,
    mut visit: impl FnMut(Position, &[u8]),
) -> Result<larch_wal::ReplayStats, StartError> {
    let visited = recovery.replay(|position, bytes| {
        visit(position, bytes);
        Ok::<(), Infallible>(())
    });
    visited.map_err(|error| StartError::caused_by("replay the log", error))
}
