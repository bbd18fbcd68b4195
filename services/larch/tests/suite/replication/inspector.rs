//! Looks at all disks and at the object store whenever one of them changes, and after every acknowledgement.
//!
//! Queries miss a row only when its last copy is gone. The inspector fails as soon as it has too few.

use std::collections::BTreeSet;
use std::sync::Arc;

use larch_testkit::sim::{SimDir, World};
use larch_wal::Dir;
use parking_lot::{Mutex, MutexGuard};

use super::bucket::TenantObjects;
use super::client::Client;
use super::disks::{RowReader, Rows};
use super::machine::Machine;

const QUORUM: usize = 2;

/// Disk space of a directory: a constant for headers and the roster, and a multiple of all pushed bytes.
const DISK_BYTES: u64 = 64 << 10;
const DISK_FACTOR: u64 = 16;

/// Different objects that the cluster may write for the few rows of a history.
const MAX_OBJECTS: usize = 1000;

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct Inspector {
    world: World,
    client: Client,
    findings: Arc<Mutex<Findings>>,
}

#[derive(Default)]
pub(crate) struct Findings {
    reader: RowReader,
    /// The main directory and the backup directory of each ingester.
    disks: Vec<[Disk; 2]>,
    /// Rows that the test has destroyed, with their zone.
    destroyed: Vec<(&'static str, Rows)>,
    store_version: u64,
    /// All objects that were ever seen, except those with which each sweep reads the clock of the store.
    paths: BTreeSet<String>,
    pub(crate) tenants: [TenantObjects; 2],
    pub(crate) inspections: u64,
}

struct Disk {
    zone: &'static str,
    dir: SimDir,
    version: Option<u64>,
    rows: Rows,
}

impl Inspector {
    pub(crate) fn new(world: &World, client: &Client, ingesters: &[Machine]) -> Self {
        let findings = Findings { disks: ingesters.iter().map(disks_of).collect(), ..Findings::default() };
        Self { world: world.clone(), client: client.clone(), findings: Arc::new(Mutex::new(findings)) }
    }

    pub(crate) async fn run(self) {
        loop {
            self.world.changes.notified().await;
            drop(self.inspect());
        }
    }

    /// Wipes or damages the disks of a stopped ingester. The cluster is not to blame for the copies that this costs.
    pub(crate) fn destroy(&self, number: usize, machine: &mut Machine, harm: impl FnOnce(&mut Machine)) {
        let mut findings = self.inspect();
        harm(machine);
        let lost = std::mem::replace(&mut findings.disks[number], disks_of(machine));
        findings.destroyed.extend(lost.map(|disk| (disk.zone, disk.rows)));
    }

    /// Panics if an acknowledged row is neither on the synced disks of a quorum nor in a live segment.
    pub(crate) fn inspect(&self) -> MutexGuard<'_, Findings> {
        let mut findings = self.findings.lock();
        self.read_changes(&mut findings);
        findings.inspections += 1;
        for (tenant, objects) in findings.tenants.iter().enumerate() {
            for (_, row) in objects.added.difference(&objects.live) {
                assert!(
                    self.client.may_vanish(tenant, *row),
                    "row {row} of tenant {tenant} has left the store"
                );
            }
            for row in self.client.durable_rows(tenant).difference(&objects.live) {
                let holders = findings.disks.iter().flatten().filter(|disk| disk.rows.contains(row));
                let mut zones: BTreeSet<&str> = holders.map(|disk| disk.zone).collect();
                assert!(!zones.is_empty(), "row {row:?} is on no disk");
                zones.extend(
                    findings.destroyed.iter().filter(|(_, rows)| rows.contains(row)).map(|(zone, _)| zone),
                );
                assert!(zones.len() >= QUORUM, "row {row:?} is only in zone {zones:?}");
            }
        }
        findings
    }

    fn read_changes(&self, Findings { reader, disks, store_version, paths, tenants, .. }: &mut Findings) {
        for (disk, read) in disks
            .iter_mut()
            .flat_map(|pair| pair.iter_mut().zip([RowReader::main_disk, RowReader::backup_disk]))
        {
            if disk.version.replace(disk.dir.version()) != disk.version {
                disk.rows = read(reader, &disk.dir);
                let space = disk.dir.space().expect("a size");
                let used = space.total - space.available;
                assert!(
                    used <= DISK_BYTES + DISK_FACTOR * self.client.pushed_bytes(),
                    "a disk holds {used} bytes"
                );
            }
        }
        if std::mem::replace(store_version, self.world.store.version()) != *store_version {
            let all = self.world.store.contents();
            let now = self.world.env.clock.monotonic();
            paths.extend(all.iter().map(|(path, _)| path.clone()).filter(|path| !path.contains("/clock-")));
            assert!(paths.len() <= MAX_OBJECTS, "too many objects were written: {paths:?}");
            for (tenant, objects) in tenants.iter_mut().enumerate() {
                objects.update(tenant, &all, now, reader);
            }
        }
    }
}

fn disks_of(machine: &Machine) -> [Disk; 2] {
    machine.disks.clone().map(|dir| Disk { zone: machine.zone, dir, version: None, rows: Rows::new() })
}
