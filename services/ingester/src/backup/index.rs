//! Summary of the backup log in memory: unsettled attempts, and segments that primaries have settled recently.

use std::collections::BTreeMap;
use std::time::Duration;

use larch_proto::{AttemptSet, SegmentEntry, Settlement};
use larch_types::{Monotonic, NodeId, SegmentId, TenantId};
use larch_wal::Position;

use crate::record::BackupRecord;

/// The tenant and the primary of attempts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Owner {
    pub(crate) tenant: TenantId,
    pub(crate) primary: NodeId,
}

pub(crate) type AttemptsByOwner = BTreeMap<Owner, AttemptSet>;

#[derive(Default)]
pub(super) struct Index {
    copies: BTreeMap<Owner, Copies>,
    segments: BTreeMap<TenantId, BTreeMap<SegmentId, SettledSegment>>,
    /// Position of the last record that the index includes.
    applied: Position,
}

struct Copies {
    attempts: AttemptSet,
    /// No record of these attempts is before this position.
    first: Position,
    /// An estimate: settlements subtract the average size.
    bytes: u64,
}

struct SettledSegment {
    entry: SegmentEntry,
    since: Monotonic,
}

impl Index {
    /// Adds the next record of the log. `None` is a record that was only moved.
    pub(super) fn apply(&mut self, position: Position, record: Option<BackupRecord>, now: Monotonic) {
        self.applied = position;
        match record {
            Some(BackupRecord::Copy { tenant, attempt }) => {
                let empty = Copies { attempts: AttemptSet::default(), first: position, bytes: 0 };
                let copies = self.copies.entry(Owner { tenant, primary: attempt.primary }).or_insert(empty);
                copies.attempts.insert(attempt.id);
                copies.bytes += attempt.rows.len() as u64;
            }
            Some(BackupRecord::Settlement(settlement)) => self.settle(settlement, now),
            None => {}
        }
    }

    fn settle(&mut self, settlement: Settlement, now: Monotonic) {
        let Settlement { tenant, attempts, segments } = settlement;
        let owner = |id| Owner { tenant: tenant.clone(), primary: NodeId::from_u128(id) };
        let emptied = self.copies.extract_if(owner(0)..=owner(u128::MAX), |_, copies| {
            let average = copies.bytes / copies.attempts.count().max(1);
            copies.attempts.remove_all(&attempts);
            copies.bytes = average * copies.attempts.count();
            copies.attempts.is_empty()
        });
        emptied.for_each(drop);
        for entry in segments {
            self.segments
                .entry(tenant.clone())
                .or_default()
                .insert(entry.id, SettledSegment { entry, since: now });
        }
    }

    pub(super) const fn applied(&self) -> Position {
        self.applied
    }

    /// Whether a restart needs this record.
    pub(super) fn needs(&self, position: Position, record: &BackupRecord) -> bool {
        match record {
            _ if position > self.applied => true,
            BackupRecord::Copy { tenant, attempt } => {
                let owner = Owner { tenant: tenant.clone(), primary: attempt.primary };
                self.attempts(&owner).is_some_and(|attempts| attempts.contains(attempt.id))
            }
            BackupRecord::Settlement(Settlement { tenant, segments, .. }) => {
                let known = self.segments.get(tenant);
                known.is_some_and(|known| segments.iter().any(|segment| known.contains_key(&segment.id)))
            }
        }
    }

    pub(super) fn attempts(&self, owner: &Owner) -> Option<&AttemptSet> {
        self.copies.get(owner).map(|copies| &copies.attempts)
    }

    pub(super) fn select(&self, is_wanted: impl Fn(NodeId) -> bool) -> AttemptsByOwner {
        let wanted = self.copies.iter().filter(|(owner, _)| is_wanted(owner.primary));
        wanted.map(|(owner, copies)| (owner.clone(), copies.attempts.clone())).collect()
    }

    /// Removes settled attempts from a selection. Returns where to search the log for the others, if any are left.
    pub(super) fn retain_unsettled(&self, selection: &mut AttemptsByOwner) -> Option<Position> {
        selection.retain(|owner, attempts| {
            attempts.retain_all(self.attempts(owner).unwrap_or(&AttemptSet::default()));
            !attempts.is_empty()
        });
        selection.keys().filter_map(|owner| self.copies.get(owner)).map(|copies| copies.first).min()
    }

    pub(super) fn unsettled_bytes(&self) -> u64 {
        self.copies.values().map(|copies| copies.bytes).sum()
    }

    pub(super) fn tenants_with_segments(&self) -> impl Iterator<Item = &TenantId> {
        self.segments.keys()
    }

    pub(super) fn segments(&self, tenant: &TenantId) -> impl Iterator<Item = &SegmentEntry> {
        self.segments.get(tenant).into_iter().flat_map(BTreeMap::values).map(|segment| &segment.entry)
    }

    pub(super) fn forget_segments(&mut self, now: Monotonic, max_age: Duration) {
        self.segments.retain(|_, segments| {
            segments.retain(|_, segment| now.since(segment.since) < max_age);
            !segments.is_empty()
        });
    }
}
