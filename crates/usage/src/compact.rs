//! Replaces the parts of a past day by their sum, and deletes expired days. Only compactors run it.
//!
//! Several may run it at once. They sum parts that no longer change, so they write the same totals.

use std::io;
use std::time::Duration;

use larch_role::DayUsage;
use larch_runtime::Env;
use larch_store::{Key, ObjectError, ObjectInfo, Store, StoreError};
use larch_types::{Day, Span, Timestamp, with_causes};
use tokio::task::JoinError;
use tracing::warn;

use crate::format::{Damage, encode};
use crate::ledger::WRITE_FOR;
use crate::objects::{DayObjects, ObjectName, current, fetch, list_days};

/// A pass usually takes one request. An hour could be longer than a process lives.
const COMPACT_EVERY: Duration = Duration::from_mins(15);
/// Covers writes that take effect late, listings that lag, clocks that differ, and a restore that is under way.
const MARGIN: Span = Span::from_days(1);

pub(crate) struct Compaction {
    pub(crate) env: Env,
    pub(crate) store: Store,
    /// 0 keeps all days.
    pub(crate) retention: Span,
}

#[derive(Debug, thiserror::Error)]
enum CompactError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot read {0}: {1}; run larchctl verify")]
    Damaged(Key, Damage),
    #[error("compress the usage")]
    Encode(#[from] io::Error),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

impl Compaction {
    pub(crate) async fn run_forever(&self) {
        loop {
            self.env.sleep(COMPACT_EVERY).await;
            if let Err(error) = self.run_once().await {
                warn!(error = %with_causes(&error), "cannot list the stored usage");
            }
        }
    }

    pub(crate) async fn run_once(&self) -> Result<(), ObjectError> {
        let days = list_days(&self.store).await?;
        // The newest object shows a time that the store's clock has reached. So one wrong clock deletes nothing.
        let Some(newest) = days.values().flat_map(DayObjects::values).map(|info| info.modified).max() else {
            return Ok(());
        };
        let now = newest.min(self.env.clock.now());
        for (day, objects) in &days {
            if let Err(error) = self.compact(*day, objects, now).await {
                warn!(error = %with_causes(&error), %day, "cannot compact the usage of a day");
            }
        }
        Ok(())
    }

    async fn compact(&self, day: Day, objects: &DayObjects, now: Timestamp) -> Result<(), CompactError> {
        let end = day.next().start();
        let is_settled = |info: &ObjectInfo| now.since(info.modified) >= MARGIN;
        if !self.retention.is_zero() && now.since(end) >= self.retention {
            return self.delete(day, objects.keys().copied().collect()).await;
        }
        let parts = Vec::from_iter(objects.keys().copied().filter(|name| *name != ObjectName::Sum));
        match objects.get(&ObjectName::Sum) {
            Some(sum) if !parts.is_empty() && is_settled(sum) => {
                // The parts are the only other copy.
                self.add_object(DayUsage::default(), ObjectName::Sum.key(day), *sum).await?;
                self.delete(day, parts).await
            }
            None if now.since(end.plus(WRITE_FOR)) >= MARGIN && objects.values().all(is_settled) => {
                self.write_sum(day, objects).await
            }
            _ => Ok(()),
        }
    }

    async fn write_sum(&self, day: Day, objects: &DayObjects) -> Result<(), CompactError> {
        let mut sum = DayUsage::default();
        for (name, info) in current(objects) {
            sum = self.add_object(sum, name.key(day), info).await?;
        }
        let bytes = self.env.compute(move || encode(&sum, 0)).await??;
        Ok(self.store.put(&ObjectName::Sum.key(day), bytes.into()).await?)
    }

    async fn add_object(
        &self,
        mut sum: DayUsage,
        key: Key,
        info: ObjectInfo,
    ) -> Result<DayUsage, CompactError> {
        let object = fetch(&self.store, key, info).await?;
        let add = move || {
            let content = object.decode(None).map_err(|damage| CompactError::Damaged(object.key, damage))?;
            for (tenant, usage) in content.tenants {
                sum.add_tenant(&tenant, usage);
            }
            Ok(sum)
        };
        self.env.compute(add).await?
    }

    /// Sorted names delete each object before the one that replaces it.
    async fn delete(&self, day: Day, names: Vec<ObjectName>) -> Result<(), CompactError> {
        for name in names {
            self.store.delete(&name.key(day)).await?;
        }
        Ok(())
    }
}
