//! Bounds what one credential adds to the audit log. Otherwise it could fill the disk, and then act without a record.
//!
//! A query that runs is recorded whole, so that padding cannot hide it. Long queries therefore have a small allowance of
//! their own, and one that a dashboard repeats is written only once a minute.

use std::collections::{BTreeMap, BTreeSet};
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
/// For running requests, whose queries may turn out to be long. The panels of a large dashboard fit.
const MAX_RESERVED_BYTES: usize = 4 << 20;

/// Spending by the id of a valid credential. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Allowances(Arc<Mutex<BTreeMap<String, Spending>>>);

#[derive(Default)]
struct Spending {
    bytes: usize,
    long_bytes: usize,
    reserved_bytes: usize,
    /// The hashes of this minute's long queries.
    long_queries: BTreeSet<String>,
}

/// Room for the query of a running request.
pub(super) struct Reservation {
    allowances: Allowances,
    credential: String,
    bytes: usize,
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

    /// `bytes` is the most that the query can take in a record. A short one needs no reservation.
    pub(super) fn reserve(&self, caller: &Caller, bytes: usize) -> Result<Option<Reservation>, Denial> {
        let Some(credential) = caller.credential_id.as_ref().filter(|_| bytes > LONG_BYTES) else {
            return Ok(None);
        };
        let mut all = self.0.lock();
        let spending = all.entry(credential.clone()).or_default();
        if spending.long_bytes >= MAX_LONG_BYTES || spending.reserved_bytes + bytes > MAX_RESERVED_BYTES {
            return Err(used_up(" for long queries"));
        }
        spending.reserved_bytes += bytes;
        Ok(Some(Reservation { allowances: self.clone(), credential: credential.clone(), bytes }))
    }

    /// Charges a long query, or shortens it if an earlier record of this minute has it.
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
        if spending.long_queries.insert(hash.clone()) {
            spending.long_bytes += bytes;
        } else {
            query.truncate(json_prefix(query, MAX_EXCERPT_BYTES).len());
            record.truncated = true;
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
            spending.bytes + spending.long_bytes + spending.reserved_bytes > 0
        });
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(spending) = self.allowances.0.lock().get_mut(&self.credential) {
            spending.reserved_bytes -= self.bytes;
        }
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
    fn running_requests_count_before_their_records() {
        let allowances = Allowances::default();
        let reserve = |id| allowances.reserve(&caller(id), MAX_RESERVED_BYTES / 8).ok();
        let running = Vec::from_iter((0..100).map_while(|_| reserve("ada")));
        allowances.renew();
        assert!(running.len() == 8 && reserve("ada").is_none() && reserve("bob").is_some());
        drop(running);
        assert!(reserve("ada").is_some());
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
