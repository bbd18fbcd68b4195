//! Bounds what one credential adds to the audit log. Otherwise it could fill the disk, and then act without a record.
//!
//! A query that runs is recorded whole, so that padding cannot hide it. Long queries therefore have a small allowance of
//! their own, and one that a dashboard repeats is written only once a minute.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_api::Denial;
use larch_types::ErrorKind;
use parking_lot::Mutex;

use super::record::{Caller, MAX_EXCERPT_BYTES, Record, json_bytes, json_prefix};
use crate::key::sha256_hex;

/// For all records of a minute: some 400 usual queries a second.
const MAX_BYTES: usize = 16 << 20;
/// A query above this size is long. A selector with 200 pods is not.
const LONG_BYTES: usize = 8 << 10;
/// For the long queries of a minute.
const MAX_LONG_BYTES: usize = 1 << 20;

/// Spending by the id of a valid credential. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Allowances(Arc<Mutex<BTreeMap<String, Spending>>>);

#[derive(Default)]
struct Spending {
    bytes: usize,
    long_bytes: usize,
    /// This minute's long queries by their hash, and whether a record has them whole.
    long_queries: BTreeMap<String, bool>,
}

/// Decides whether the query of one request may run.
#[derive(Clone)]
pub(super) struct QueryAllowance {
    allowances: Allowances,
    /// `None` if no query is refused.
    credential: Option<String>,
}

impl Allowances {
    pub(super) fn check(&self, caller: &Caller) -> Result<(), Denial> {
        let all = self.0.lock();
        let spending = caller.credential_id.as_ref().and_then(|id| all.get(id));
        if spending.is_some_and(|spending| spending.bytes >= MAX_BYTES) {
            return Err(used_up(""));
        }
        Ok(())
    }

    pub(super) fn for_query(&self, caller: &Caller, is_admin: bool) -> QueryAllowance {
        let credential = if is_admin { None } else { caller.credential_id.clone() };
        QueryAllowance { allowances: self.clone(), credential }
    }

    /// Shortens a long query if an earlier record of this minute has it. Charges it if it was admitted in an earlier minute.
    pub(super) fn charge_query(&self, record: &mut Record) {
        let (Some(credential), Some(query)) = (&record.caller.credential_id, &mut record.query) else {
            return;
        };
        let bytes = json_bytes(query);
        if bytes <= LONG_BYTES {
            return;
        }
        let hash = sha256_hex(query);
        let mut all = self.0.lock();
        let spending = all.entry(credential.clone()).or_default();
        match spending.long_queries.insert(hash.clone(), true) {
            None => spending.long_bytes += bytes,
            Some(false) => {}
            Some(true) => {
                query.truncate(json_prefix(query, MAX_EXCERPT_BYTES).len());
                record.truncated = true;
            }
        }
        record.query_sha256 = Some(hash);
    }

    pub(super) fn charge_record(&self, caller: &Caller, bytes: usize) {
        if let Some(credential) = &caller.credential_id {
            self.0.lock().entry(credential.clone()).or_default().bytes += bytes;
        }
    }

    /// Starts the next minute. Concurrent requests can exceed an allowance, and the excess counts for the next one.
    pub(super) fn renew(&self) {
        self.0.lock().retain(|_, spending| {
            spending.bytes = spending.bytes.saturating_sub(MAX_BYTES);
            spending.long_bytes = spending.long_bytes.saturating_sub(MAX_LONG_BYTES);
            spending.long_queries.clear();
            spending.bytes + spending.long_bytes > 0
        });
    }
}

impl QueryAllowance {
    /// Charges a long query before it runs, so that concurrent requests cannot exceed the allowance.
    pub(super) fn admit(&self, query: Option<&str>) -> Result<(), Denial> {
        let (Some(credential), Some(query)) = (&self.credential, query) else { return Ok(()) };
        let bytes = json_bytes(query);
        if bytes <= LONG_BYTES {
            return Ok(());
        }
        let hash = sha256_hex(query);
        let mut all = self.allowances.0.lock();
        let spending = all.entry(credential.clone()).or_default();
        if spending.long_queries.contains_key(&hash) {
            return Ok(());
        }
        if spending.long_bytes >= MAX_LONG_BYTES {
            return Err(used_up(" for long queries"));
        }
        spending.long_bytes += bytes;
        spending.long_queries.insert(hash, false);
        Ok(())
    }
}

fn used_up(purpose: &str) -> Denial {
    let text =
        format!("this credential has used up its share of the audit log{purpose}; try again in a minute");
    Denial::new(ErrorKind::TooMany, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(id: &str) -> Caller {
        let mut caller = Caller::default();
        caller.credential_id = Some(id.to_owned());
        caller
    }

    #[test]
    fn only_new_long_queries_are_refused_and_running_ones_count() {
        let allowances = Allowances::default();
        let long = |number: usize| format!("{number}{}", "x".repeat(MAX_LONG_BYTES / 8));
        let admits = |id: &str, is_admin: bool, query: &str| {
            allowances.for_query(&caller(id), is_admin).admit(Some(query)).is_ok()
        };
        assert_eq!((0..20).filter(|number| admits("ada", false, &long(*number))).count(), 8);
        assert!(admits("ada", false, &"x".repeat(LONG_BYTES)), "a short query");
        assert!(admits("ada", false, &long(0)), "a repetition");
        assert!(admits("ada", true, &long(9)), "an admin");
        assert!(admits("bob", false, &long(9)), "another credential");
    }

    #[test]
    fn an_excess_counts_for_the_next_minute() {
        let allowances = Allowances::default();
        allowances.charge_record(&caller("ada"), 2 * MAX_BYTES);
        for is_allowed in [false, false, true] {
            assert_eq!(allowances.check(&caller("ada")).is_ok(), is_allowed);
            allowances.renew();
        }
        assert!(allowances.0.lock().is_empty());
    }
}
