//! The memory budget of a query, and its cancellation.
//!
//! One row can take much time and memory: a template may produce 4 MB from a short line. So stages also check
//! the budget while they work on a row.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use larch_types::{ByteSize, ErrorKind, TenantId};
use parking_lot::Mutex;

/// A tenant may hold this many times as much as remains free in a pool. So the rule does not restrict four queries, which a
/// querier runs by default.
const TENANT_FACTOR: u64 = 4;

/// The reserve of a pool is an eighth of its limit, and a tenant gets an eighth of the rest of it: 4 MB beside a full pool
/// of 256 MB, and still 1 MB after ten tenants have taken theirs.
const RESERVE_DIVISOR: u64 = 8;

/// Reasons to end a query early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BudgetError {
    #[error(
        "{OVER_LIMIT} (limit: {0}); consider adding more specific stream selectors, reducing the time range, or \
         aggregating results with functions like sum(), count() or topk()"
    )]
    Memory(ByteSize),
    #[error(
        "the query needs more memory than other queries leave free (limit for all queries: {0}); try again later, \
         or reduce the time range"
    )]
    Pool(ByteSize),
    #[error("nobody waits for the answer")]
    Stopped,
}

const OVER_LIMIT: &str = "the query needs more memory than a single query may use";

impl BudgetError {
    /// Whether this is the text of [`BudgetError::Memory`]. Errors of other processes arrive as text.
    pub fn is_over_limit(text: &str) -> bool {
        text.starts_with(OVER_LIMIT)
    }

    pub fn kind(self) -> ErrorKind {
        match self {
            Self::Memory(_) => ErrorKind::Invalid,
            Self::Pool(_) => ErrorKind::TooMany,
            Self::Stopped => ErrorKind::Cancelled,
        }
    }
}

/// A flag that stops a query, for example when the client has disconnected. All clones share it.
#[derive(Debug, Clone, Default)]
pub struct StopFlag(Arc<AtomicBool>);

impl StopFlag {
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Sets a flag when it is dropped. A future holds one to stop its work on another thread.
#[derive(Debug, Default)]
pub struct StopOnDrop(StopFlag);

impl StopOnDrop {
    pub fn flag(&self) -> StopFlag {
        self.0.clone()
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.set();
    }
}

/// The memory of all queries of a process.
///
/// A query may use at most as much memory as remains free. So small queries
/// still find memory next to large ones. For example, one query gets at most 512 MB of 1 GB, and four
/// concurrent queries get at most 205 MB each.
///
/// Many queries could still take everything. So the queries of [one tenant](QueryBudget::of_tenant) together leave a fifth
/// free, and tenants that use little find a reserve beyond the limit.
#[derive(Debug)]
pub struct MemoryPool {
    used: AtomicU64,
    limit: ByteSize,
    /// Bytes held by each tenant that has queries.
    tenants: Mutex<BTreeMap<TenantId, Weak<AtomicU64>>>,
}

impl MemoryPool {
    pub fn new(limit: ByteSize) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), limit, tenants: Mutex::default() })
    }

    pub fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    fn counter_of(&self, tenant: &TenantId) -> Arc<AtomicU64> {
        let mut tenants = self.tenants.lock();
        if let Some(counter) = tenants.get(tenant).and_then(Weak::upgrade) {
            return counter;
        }
        tenants.retain(|_, counter| counter.strong_count() > 0);
        let counter = Arc::default();
        tenants.insert(tenant.clone(), Arc::downgrade(&counter));
        counter
    }

    /// `held` is the memory of the query, including these bytes.
    fn take(&self, bytes: u64, held: u64, tenant: Option<&AtomicU64>) -> Result<(), BudgetError> {
        let add = |counter: &AtomicU64| counter.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        let limit = self.limit.as_u64();
        let used = add(&self.used);
        let of_tenant = tenant.map(add);
        let free = limit.saturating_sub(used);
        let with_reserve = limit.saturating_add(limit / RESERVE_DIVISOR).saturating_sub(used);
        let is_small = of_tenant.is_some_and(|held| held <= with_reserve / RESERVE_DIVISOR);
        if is_small || held.max(of_tenant.unwrap_or(0) / TENANT_FACTOR) <= free {
            return Ok(());
        }
        self.give_back(bytes, tenant);
        Err(BudgetError::Pool(self.limit))
    }

    fn give_back(&self, bytes: u64, tenant: Option<&AtomicU64>) {
        self.used.fetch_sub(bytes, Ordering::Relaxed);
        if let Some(tenant) = tenant {
            tenant.fetch_sub(bytes, Ordering::Relaxed);
        }
    }
}

/// The budget of one query, shared by all of its threads.
#[derive(Debug)]
pub struct QueryBudget {
    used: AtomicU64,
    limit: ByteSize,
    pool: Option<Arc<MemoryPool>>,
    /// Bytes that all queries of the tenant hold in the pool.
    tenant: Option<Arc<AtomicU64>>,
    stop: StopFlag,
}

impl QueryBudget {
    /// A budget without a shared pool, for a query that cannot be cancelled.
    pub fn new(limit: ByteSize) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), limit, pool: None, tenant: None, stop: StopFlag::default() })
    }

    pub const fn limit(&self) -> ByteSize {
        self.limit
    }

    pub fn of_pool(limit: ByteSize, pool: &Arc<MemoryPool>, stop: StopFlag) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), limit, pool: Some(Arc::clone(pool)), tenant: None, stop })
    }

    /// Like [`QueryBudget::of_pool`], for one of many queries that a tenant may run.
    pub fn of_tenant(
        limit: ByteSize,
        pool: &Arc<MemoryPool>,
        tenant: &TenantId,
        stop: StopFlag,
    ) -> Arc<Self> {
        let tenant = Some(pool.counter_of(tenant));
        Arc::new(Self { used: AtomicU64::new(0), limit, pool: Some(Arc::clone(pool)), tenant, stop })
    }

    pub fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    /// Counts bytes until they are released or the query ends.
    pub fn take(&self, bytes: u64) -> Result<(), BudgetError> {
        let held = self.used.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        let taken = if held > self.limit.as_u64() {
            Err(BudgetError::Memory(self.limit))
        } else {
            self.pool.as_ref().map_or(Ok(()), |pool| pool.take(bytes, held, self.tenant.as_deref()))
        };
        if taken.is_err() {
            self.used.fetch_sub(bytes, Ordering::Relaxed);
        }
        taken
    }

    pub fn give_back(&self, bytes: u64) {
        self.used.fetch_sub(bytes, Ordering::Relaxed);
        if let Some(pool) = &self.pool {
            pool.give_back(bytes, self.tenant.as_deref());
        }
    }

    pub fn is_stopped(&self) -> bool {
        self.stop.is_set()
    }

    /// Fails if the query was stopped.
    pub fn check(&self) -> Result<(), BudgetError> {
        if self.is_stopped() { Err(BudgetError::Stopped) } else { Ok(()) }
    }
}

impl Drop for QueryBudget {
    fn drop(&mut self) {
        if let Some(pool) = &self.pool {
            pool.give_back(*self.used.get_mut(), self.tenant.as_deref());
        }
    }
}

/// The memory of one part of a query. It is released on drop.
#[derive(Debug)]
pub struct Memory {
    used: u64,
    budget: Arc<QueryBudget>,
}

impl Memory {
    pub fn new(limit: ByteSize) -> Self {
        Self::of(&QueryBudget::new(limit))
    }

    pub fn of(budget: &Arc<QueryBudget>) -> Self {
        Self { used: 0, budget: Arc::clone(budget) }
    }

    pub fn budget(&self) -> &Arc<QueryBudget> {
        &self.budget
    }

    pub fn used(&self) -> u64 {
        self.used
    }

    pub fn take(&mut self, bytes: usize) -> Result<(), BudgetError> {
        self.budget.take(bytes as u64)?;
        self.used += bytes as u64;
        Ok(())
    }

    pub fn give_back(&mut self, bytes: usize) {
        let bytes = self.used.min(bytes as u64);
        self.used -= bytes;
        self.budget.give_back(bytes);
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        self.budget.give_back(self.used);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_may_hold_what_is_still_free() {
        let pool = MemoryPool::new(ByteSize::bytes(1000));
        let query = || Memory::of(&QueryBudget::of_pool(ByteSize::bytes(600), &pool, StopFlag::default()));
        let mut first = query();
        let mut second = query();
        assert_eq!(first.take(601), Err(BudgetError::Memory(ByteSize::bytes(600))));
        assert_eq!(first.take(501), Err(BudgetError::Pool(ByteSize::bytes(1000))));
        assert_eq!(first.take(500), Ok(()));
        assert_eq!(second.take(251), Err(BudgetError::Pool(ByteSize::bytes(1000))));
        assert_eq!(second.take(250), Ok(()));
        assert_eq!(first.take(1), Err(BudgetError::Pool(ByteSize::bytes(1000))));
        assert_eq!(query().take(125), Ok(()), "a small one finds room");
        assert_eq!(pool.used(), 750);
        first.give_back(100);
        assert_eq!((first.used(), pool.used()), (400, 650));
        drop((first, second));
        assert_eq!(pool.used(), 0);
    }

    #[test]
    fn greedy_tenants_leave_room_for_a_small_one() {
        let pool = MemoryPool::new(ByteSize::mib(256));
        let take = |tenant: &str, bytes: u64| {
            let tenant = tenant.parse().unwrap();
            let budget = QueryBudget::of_tenant(ByteSize::mib(128), &pool, &tenant, StopFlag::default());
            budget.take(bytes).ok().map(|()| budget)
        };
        let mut held: Vec<_> = std::iter::from_fn(|| take("first", 1 << 20)).collect();
        assert_eq!(held.len(), 204);
        assert!(take("second", 25 << 20).is_some());
        for tenant in 0..10 {
            held.extend(std::iter::from_fn(|| take(&format!("t{tenant}"), 16 << 10)));
        }
        assert!(take("small", 1 << 20).is_some());
        assert!(pool.used() < 288 << 20);
        drop(held);
        assert_eq!(pool.used(), 0);
        assert!(take("first", 128 << 20).is_some());
    }

    #[test]
    fn what_is_never_given_back_ends_with_the_query() {
        let pool = MemoryPool::new(ByteSize::bytes(1000));
        let budget = QueryBudget::of_pool(ByteSize::bytes(1000), &pool, StopFlag::default());
        budget.take(300).unwrap();
        drop(budget);
        assert_eq!(pool.used(), 0);
    }
}
