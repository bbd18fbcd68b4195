//! Daily budgets of scanned bytes.
//!
//! Each process counts its own bytes, and writes the number to `.access/scanned/<day>/<key>/<process>`. It adds the numbers
//! of the other processes, so a cluster overshoots a budget by what it scans between two exchanges.
//!
//! The daily usage has the same bytes, but a budget cannot use it: it is up to a minute old, lacks the charge for failed
//! pieces, and its objects have all tenants, which is too much to read while a query waits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use larch_api::Denial;
use larch_runtime::Env;
use larch_store::{Folder, Key, Store, StoreError};
use larch_types::{ByteSize, Day, ErrorKind, Monotonic, with_causes};
use parking_lot::Mutex;
use tracing::warn;

use crate::key::CredentialId;

/// A query waits for the numbers of other processes if they are older.
const MAX_AGE: Duration = Duration::from_secs(10);
/// Without an answer by then, a query goes on with the numbers that are known.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// Processes that ran queries of one key on one day, including restarts.
const MAX_PROCESSES: usize = 1000;
const PARALLEL_REQUESTS: usize = 16;

pub(crate) struct Budgets {
    env: Env,
    store: Store,
    /// Differs after each start.
    process: String,
    /// Only keys with a budget have an account, and only until their day has ended.
    accounts: Mutex<BTreeMap<(Day, CredentialId), Arc<Account>>>,
}

/// The bytes of one key on one day.
pub(crate) struct Account {
    day: Day,
    id: CredentialId,
    own: AtomicU64,
    saved: AtomicU64,
    others: AtomicU64,
    read_at: tokio::sync::Mutex<Option<Monotonic>>,
}

impl Account {
    pub(crate) fn scanned(&self) -> u64 {
        self.own.load(Ordering::Relaxed).saturating_add(self.others.load(Ordering::Relaxed))
    }

    /// Adds bytes, and fails if the sum has reached the limit.
    pub(crate) fn charge(&self, bytes: u64, limit: ByteSize) -> Result<(), Denial> {
        self.own.fetch_add(bytes, Ordering::Relaxed);
        if self.scanned() < limit.as_u64() {
            return Ok(());
        }
        let text = format!(
            "the key's daily budget of scanned bytes ({limit}) is used up until {}; a narrower selector or a shorter range \
             scans less",
            self.day.next().start()
        );
        Err(Denial::new(ErrorKind::TooMany, text))
    }
}

impl Budgets {
    pub(crate) fn new(env: Env, store: Store) -> Self {
        let process = format!("{:016x}", env.random.next_u64());
        Self { env, store, process, accounts: Mutex::default() }
    }

    /// Today's account of a key, with recent numbers of the other processes.
    pub(crate) async fn account(&self, id: CredentialId) -> Arc<Account> {
        let day = self.env.clock.now().day();
        let new = || {
            let (own, saved, others, read_at) = Default::default();
            Arc::new(Account { day, id, own, saved, others, read_at })
        };
        let account = Arc::clone(self.accounts.lock().entry((day, id)).or_insert_with(new));
        let mut read_at = account.read_at.lock().await;
        if read_at.is_none_or(|time| self.env.clock.monotonic().since(time) >= MAX_AGE) {
            if let Ok(Ok(sum)) = tokio::time::timeout(STORE_TIMEOUT, self.read_others(&account)).await {
                account.others.fetch_max(sum, Ordering::Relaxed);
            }
            *read_at = Some(self.env.clock.monotonic());
        }
        drop(read_at);
        account
    }

    pub(crate) async fn save_forever(&self) {
        loop {
            self.env.sleep(MAX_AGE).await;
            self.save().await;
        }
    }

    /// Writes the numbers that have changed, and forgets past days.
    pub(crate) async fn save(&self) {
        let today = self.env.clock.now().day();
        let accounts: Vec<Arc<Account>> = {
            let mut accounts = self.accounts.lock();
            accounts.retain(|(day, _), _| *day >= today);
            accounts.values().cloned().collect()
        };
        let all = stream::iter(accounts).for_each_concurrent(PARALLEL_REQUESTS, |account| async move {
            if let Err(error) = self.save_one(&account).await {
                warn!(error = %with_causes(&error), key = %account.id, "cannot store the scanned bytes of a key");
            }
        });
        drop(tokio::time::timeout(STORE_TIMEOUT, all).await);
    }

    async fn save_one(&self, account: &Account) -> Result<(), StoreError> {
        let own = account.own.load(Ordering::Relaxed);
        if own != account.saved.load(Ordering::Relaxed) {
            let key =
                Key::access(&["scanned", &account.day.to_string(), &account.id.to_string(), &self.process]);
            self.store.put(&key, own.to_string().into()).await?;
            account.saved.store(own, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn read_others(&self, account: &Account) -> Result<u64, StoreError> {
        let day = account.day.to_string();
        let id = account.id.to_string();
        let page = self.store.list(&Folder::access(&["scanned", &day, &id]), None, MAX_PROCESSES).await?;
        let mut keys = Vec::new();
        for object in page.objects.iter().filter(|object| object.name != self.process) {
            keys.push(Key::access(&["scanned", &day, &id, &object.name]));
        }
        // A number has at most 20 digits.
        let read = |key: Key| async move { self.store.get(&key, 20).await };
        let mut numbers = stream::iter(keys).map(read).buffer_unordered(PARALLEL_REQUESTS);
        let mut sum: u64 = 0;
        while let Some(bytes) = numbers.next().await {
            sum = sum.saturating_add(String::from_utf8_lossy(&bytes?).parse().unwrap_or(0));
        }
        Ok(sum)
    }
}
