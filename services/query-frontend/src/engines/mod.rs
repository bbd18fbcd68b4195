//! The `larch-sql` processes of a query-frontend.
//!
//! A process runs one statement at a time. DataFusion cannot be interrupted everywhere and counts only some of its memory, so
//! limits are enforced from outside: by measuring the process, and by killing it.

mod error;
mod process;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use larch_proto::sql::{Statement, from_engine, to_engine};
use larch_runtime::{FairQueue, Turn};
use larch_types::TenantId;
use parking_lot::Mutex;

pub(crate) use error::SqlError;
pub(crate) use process::Engine;

use crate::settings::SqlSettings;
use process::private_memory;

/// A process takes about 20 MB in this time if it does nothing else.
const WATCH_INTERVAL: Duration = Duration::from_millis(10);

/// Starting a process takes longer than a lookup by id. Two serve a dashboard whose panels come one after the other.
const MAX_IDLE: usize = 2;

/// A process that keeps more after its statement is not reused.
const MAX_IDLE_BYTES: u64 = 24 << 20;

pub(crate) struct Engines {
    settings: SqlSettings,
    turns: FairQueue,
    idle: Mutex<Vec<Engine>>,
    /// The last measured memory of the running statements, by tenant and process id.
    memory: Mutex<BTreeMap<TenantId, BTreeMap<u32, u64>>>,
}

/// The right to run one statement.
pub(crate) struct Slot<'e> {
    engines: &'e Engines,
    tenant: TenantId,
    /// 0 until a process runs the statement.
    process_id: AtomicU32,
    _turn: Turn,
}

impl Engines {
    pub(crate) fn new(settings: &SqlSettings) -> Self {
        let turns =
            FairQueue::new(settings.max_statements as usize, settings.max_statements_per_tenant as usize);
        Self { settings: settings.clone(), turns, idle: Mutex::default(), memory: Mutex::default() }
    }

    pub(crate) async fn wait_for_slot(
        &self,
        tenant: &TenantId,
        time_left: Duration,
    ) -> Result<Slot<'_>, SqlError> {
        let turn =
            tokio::time::timeout(time_left, self.turns.turn(tenant)).await.map_err(|_| SqlError::Busy)?;
        Ok(Slot { engines: self, tenant: tenant.clone(), process_id: AtomicU32::new(0), _turn: turn })
    }

    /// Ends the idle processes.
    pub(crate) fn close(&self) {
        self.idle.lock().clear();
    }

    fn binary(&self) -> PathBuf {
        match self.settings.binary.as_str() {
            "" => std::env::current_exe().unwrap_or_default().with_file_name("larch-sql"),
            path => path.into(),
        }
    }
}

impl Slot<'_> {
    /// Hands the statement to a process, and returns its first message.
    pub(crate) async fn start(&self, statement: &Statement) -> Result<(Engine, from_engine::Kind), SqlError> {
        loop {
            let idle = self.engines.idle.lock().pop();
            let was_idle = idle.is_some();
            let start = || Engine::start(&self.engines.binary(), self.engines.settings.max_statement_memory);
            let mut engine = idle.map_or_else(start, Ok)?;
            self.forget_memory();
            self.process_id.store(engine.id, Ordering::Relaxed);
            let first = async {
                engine.send(to_engine::Kind::Statement(statement.clone())).await?;
                engine.receive().await
            };
            match first.await {
                // It may have died while it was idle.
                Err(SqlError::Ended(_)) if was_idle => {}
                first => return Ok((engine, first?)),
            }
        }
    }

    /// Keeps a process that has finished its statement for the next one.
    pub(crate) fn finish(&self, engine: Engine) {
        self.forget_memory();
        let is_small = private_memory(engine.id) <= MAX_IDLE_BYTES;
        let mut idle = self.engines.idle.lock();
        if is_small && idle.len() < MAX_IDLE {
            idle.push(engine);
        }
    }

    /// Resolves when the statement must end because of its memory.
    pub(crate) async fn watch_memory(&self) -> SqlError {
        let SqlSettings { max_statement_memory, max_memory, .. } = self.engines.settings;
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            let id = self.process_id.load(Ordering::Relaxed);
            if id == 0 {
                continue;
            }
            let bytes = private_memory(id);
            if bytes > max_statement_memory.as_u64() {
                return SqlError::StatementMemory(max_statement_memory);
            }
            let mut all = self.engines.memory.lock();
            all.entry(self.tenant.clone()).or_default().insert(id, bytes);
            if choose_victim(&all, max_memory.as_u64()) == Some(id) {
                return SqlError::AllMemory(max_memory);
            }
        }
    }

    fn forget_memory(&self) {
        let id = self.process_id.swap(0, Ordering::Relaxed);
        let mut all = self.engines.memory.lock();
        all.entry(self.tenant.clone()).or_default().remove(&id);
        all.retain(|_, statements| !statements.is_empty());
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.forget_memory();
    }
}

/// If all statements together exceed the limit: the largest one of the tenant that uses most.
fn choose_victim(all: &BTreeMap<TenantId, BTreeMap<u32, u64>>, limit: u64) -> Option<u32> {
    let total: u64 = all.values().flat_map(BTreeMap::values).sum();
    let of_tenant =
        all.values().max_by_key(|statements| statements.values().sum::<u64>()).filter(|_| total > limit)?;
    of_tenant.iter().max_by_key(|(_, bytes)| **bytes).map(|(id, _)| *id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tenant_that_uses_most_loses_its_largest_statement() {
        let all = BTreeMap::from([
            ("many".parse().unwrap(), BTreeMap::from([(1, 30), (2, 40), (3, 30)])),
            ("one".parse().unwrap(), BTreeMap::from([(4, 90)])),
        ]);
        assert_eq!(choose_victim(&all, 190), None);
        assert_eq!(choose_victim(&all, 189), Some(2));
    }
}
