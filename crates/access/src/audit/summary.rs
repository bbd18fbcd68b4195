//! Counts pushes and repeated denials, which are too many for a record each.
//!
//! Callers choose addresses and headers, so the number of summaries in a minute is bounded. Further calls are counted
//! without their address, then without their tenants, and at last only by decision and status. Each kind of call has its
//! own bounds, so that strangers cannot blur the summaries of others.

use std::collections::BTreeMap;

use larch_types::Timestamp;
use parking_lot::Mutex;

use super::record::{Caller, Record};

/// The number of summaries at which each level of detail ends. A summary takes about 500 bytes in the log.
const ALLOWED_BOUNDS: [usize; 3] = [200, 700, 1000];
const DENIED_BOUNDS: [usize; 3] = [100, 150, 200];

pub(super) struct Summaries(Mutex<Minute>);

struct Minute {
    start: Timestamp,
    allowed: Totals,
    /// Denials with a valid credential.
    denied: Totals,
    strangers: Totals,
}

type Totals = BTreeMap<Caller, Total>;

#[derive(Default)]
struct Total {
    calls: u64,
    bytes: u64,
}

impl Summaries {
    pub(super) fn new(start: Timestamp) -> Self {
        Self(Mutex::new(Minute::new(start)))
    }

    pub(super) fn add_allowed(&self, caller: Caller, bytes: u64) {
        add(&mut self.0.lock().allowed, ALLOWED_BOUNDS, caller, bytes);
    }

    /// Returns true if the denial is the first of its kind. Then it is not counted, and needs a record of its own.
    pub(super) fn add_denial(&self, caller: &Caller) -> bool {
        let minute = &mut *self.0.lock();
        let totals = if caller.principal.is_some() { &mut minute.denied } else { &mut minute.strangers };
        if totals.len() < DENIED_BOUNDS[0] && !totals.contains_key(caller) {
            totals.insert(caller.clone(), Total::default());
            return true;
        }
        add(totals, DENIED_BOUNDS, caller.clone(), 0);
        false
    }

    /// Ends the minute.
    pub(super) fn take(&self, now: Timestamp) -> Vec<Record> {
        let Minute { start, allowed, denied, strangers } =
            std::mem::replace(&mut *self.0.lock(), Minute::new(now));
        let mut records = Vec::new();
        for (caller, Total { calls, bytes }) in allowed.into_iter().chain(denied).chain(strangers) {
            if calls > 0 {
                let count = Some(calls);
                let bytes = (bytes > 0).then_some(bytes);
                records.push(Record { caller, count, bytes, ..Record::of_event("summary", start) });
            }
        }
        records
    }
}

impl Minute {
    fn new(start: Timestamp) -> Self {
        Self { start, allowed: Totals::new(), denied: Totals::new(), strangers: Totals::new() }
    }
}

fn add(totals: &mut Totals, bounds: [usize; 3], mut caller: Caller, bytes: u64) {
    let lacks_room = |caller: &Caller, bound| totals.len() >= bound && !totals.contains_key(caller);
    if lacks_room(&caller, bounds[0]) {
        caller.address = None;
    }
    if lacks_room(&caller, bounds[1]) {
        caller.tenants = Vec::new();
        caller.reason = None;
    }
    if lacks_room(&caller, bounds[2]) {
        let decision = caller.decision;
        let status = caller.status;
        caller = Caller::default();
        caller.decision = decision;
        caller.status = status;
    }
    let total = totals.entry(caller).or_default();
    total.calls += 1;
    total.bytes += bytes;
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn caller(number: u32) -> Caller {
        let mut caller = Caller::default();
        caller.address = Some(Ipv4Addr::from_bits(number).into());
        caller.tenants = vec![number.to_string()];
        caller.route = (number % 997).to_string();
        caller
    }

    #[test]
    fn a_flood_is_counted_in_few_records_and_hides_nobody_else() {
        let summaries = Summaries::new(Timestamp::EPOCH);
        let single = (0..20_000).filter(|number| summaries.add_denial(&caller(number / 2))).count();
        let mut known = caller(1);
        known.principal = Some("ada".to_owned());
        assert!(summaries.add_denial(&known));

        let records = summaries.take(Timestamp::EPOCH);
        assert!(single == DENIED_BOUNDS[0] && records.len() <= DENIED_BOUNDS[2] + 1);
        assert_eq!(single as u64 + records.iter().filter_map(|record| record.count).sum::<u64>(), 20_000);
        assert!(summaries.take(Timestamp::EPOCH).is_empty());
    }
}
