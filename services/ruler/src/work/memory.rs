//! The memory that each tenant may use for one purpose.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use larch_logql::{Memory, MemoryPool, QueryBudget, StopFlag};
use larch_types::{ByteSize, TenantId};
use parking_lot::Mutex;

pub(crate) struct TenantMemory {
    pool: Arc<MemoryPool>,
    /// For each tenant.
    limit: ByteSize,
    budgets: Mutex<BTreeMap<TenantId, Weak<QueryBudget>>>,
}

impl TenantMemory {
    pub(crate) fn new(pool: &Arc<MemoryPool>, limit: ByteSize) -> Self {
        Self { pool: Arc::clone(pool), limit, budgets: Mutex::default() }
    }

    /// An empty part of the tenant's budget.
    pub(crate) fn of(&self, tenant: &TenantId) -> Memory {
        let mut budgets = self.budgets.lock();
        if let Some(budget) = budgets.get(tenant).and_then(Weak::upgrade) {
            return Memory::of(&budget);
        }
        budgets.retain(|_, budget| budget.strong_count() > 0);
        let budget = QueryBudget::of_pool(self.limit, &self.pool, StopFlag::default());
        budgets.insert(tenant.clone(), Arc::downgrade(&budget));
        Memory::of(&budget)
    }
}
