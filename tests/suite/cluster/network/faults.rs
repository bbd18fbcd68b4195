//! Plans faults in rounds, and causes them. The faults of a round overlap, and all are healed before the next one.
//!
//! Every other round stays within one zone and leaves the store alone, so that the limit on slow requests applies.

use std::fs;
use std::process::Command;
use std::thread::sleep;

use larch_tests::{Node, now};
use larch_types::Span;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::machines::{Machines, SERVERS, STORE, ZONES};
use super::report::{AFTERMATH, LONE_HANG, Report};
use super::{execute, wait_until};
use crate::cluster::larchctl;

const FAULTS_PER_ROUND: usize = 3;

/// Covers the other faults of a round, `takeover_after`, and the waits between failed uploads.
const RECOVERY_TIME: Span = Span::from_mins(3);

/// A process that is cut off for this long must know it.
const UNREADY_AFTER: Span = Span::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultKind {
    Kill,
    Freeze,
    /// A machine drops all packets, and its process is killed.
    Vanish,
    CutMachine,
    CutZone,
    Wipe,
    /// An ingester is killed, and starts on an older copy of its disk.
    OldDisk,
    /// The store refuses connections.
    StoreDown,
    /// The store accepts connections and never answers.
    StoreHang,
    /// The same in a round of its own, in which requests that need no store must work.
    StoreHangAlone,
}

#[derive(Debug)]
struct Fault {
    kind: FaultKind,
    nodes: Vec<Node>,
    /// Time from the start of the round.
    delay: Span,
    duration: Span,
}

pub(super) struct Faults<'a> {
    pub(super) machines: &'a Machines<'a>,
    pub(super) report: &'a Report,
}

impl FaultKind {
    /// Machines vanish twice as often, because each role notices it in its own way.
    pub(super) const ALL: [Self; 11] = [
        Self::Kill,
        Self::Freeze,
        Self::Vanish,
        Self::Vanish,
        Self::CutMachine,
        Self::CutZone,
        Self::Wipe,
        Self::OldDisk,
        Self::StoreDown,
        Self::StoreHang,
        Self::StoreHangAlone,
    ];

    pub(super) fn from_name(name: &str) -> Self {
        let kind = Self::ALL.into_iter().find(|kind| kind.name() == name);
        kind.unwrap_or_else(|| panic!("{name} is not one of {:?}", Self::ALL.map(Self::name)))
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Freeze => "freeze",
            Self::Vanish => "vanish",
            Self::CutMachine => "cut-machine",
            Self::CutZone => "cut-zone",
            Self::Wipe => "wipe",
            Self::OldDisk => "old-disk",
            Self::StoreDown => "store-down",
            Self::StoreHang => "store-hang",
            Self::StoreHangAlone => LONE_HANG,
        }
    }

    const fn destroys_disk(self) -> bool {
        matches!(self, Self::Wipe | Self::OldDisk)
    }
}

impl Faults<'_> {
    /// Starts rounds until the time is over, and waits until the cluster has recovered.
    pub(super) fn run(&self, seed: u64, kinds: &[FaultKind], duration: Span) {
        let mut random = StdRng::seed_from_u64(seed);
        let mut deck = Vec::new();
        let end = now().plus(duration);
        let mut is_narrow = true;
        while now() < end {
            // Drawing from a deck makes every kind occur.
            if deck.len() < kinds.len().max(FAULTS_PER_ROUND) {
                let mut more = kinds.repeat(FAULTS_PER_ROUND.div_ceil(kinds.len()));
                more.shuffle(&mut random);
                deck.extend(more);
            }
            let round = plan_round(&mut random, &mut deck, is_narrow);
            if round.iter().any(|fault| fault.kind.destroys_disk()) && !self.wait_for_ring() {
                return;
            }
            if is_narrow {
                sleep(AFTERMATH.to_std());
            }
            std::thread::scope(|scope| {
                for fault in &round {
                    scope.spawn(|| self.cause(fault, &round));
                }
            });
            is_narrow = !is_narrow;
        }
        self.wait_for_ring();
    }

    /// Waits until the cluster can spare a zone. The machine that is asked may vanish meanwhile.
    pub(super) fn wait_for_ring(&self) -> bool {
        let mut status = Ok(String::new());
        wait_until(RECOVERY_TIME, || {
            let address = self.machines.address(SERVERS[0]).to_string();
            status = larchctl(&["ring", "status", "--addr", &address, "--wait", "--timeout=5s"]);
            status.is_ok()
        });
        status.map_err(|text| self.report.violation("the ring does not recover", text)).is_ok()
    }

    fn cause(&self, fault: &Fault, round: &[Fault]) {
        let machines = self.machines;
        let node = fault.nodes[0];
        let disk = machines.disk(node);
        let last = || sleep(fault.duration.to_std());
        let copy = disk.with_extension("copy");
        sleep(fault.delay.to_std());
        let number = self.report.begin_fault(fault.kind.name(), &fault.nodes);
        match fault.kind {
            FaultKind::Freeze | FaultKind::StoreHang | FaultKind::StoreHangAlone => {
                machines.freeze(node, last)
            }
            FaultKind::CutMachine | FaultKind::CutZone => machines.partition(&fault.nodes, || {
                last();
                self.check_unready(fault, round);
            }),
            FaultKind::Kill | FaultKind::StoreDown => {
                machines.kill(node);
                last();
                machines.launch(node);
            }
            FaultKind::Vanish => {
                machines.vanish(node);
                last();
                machines.launch(node);
            }
            FaultKind::Wipe => {
                machines.kill(node);
                fs::remove_dir_all(&disk).expect("wipe a disk");
                machines.launch(node);
            }
            FaultKind::OldDisk => {
                machines.freeze(node, || {
                    execute(Command::new("cp").arg("-a").args([&disk, &copy])).expect("a copy")
                });
                last();
                machines.kill(node);
                fs::remove_dir_all(&disk).and_then(|()| fs::rename(&copy, &disk)).expect("restore a copy");
                machines.launch(node);
            }
        }
        for node in &fault.nodes {
            machines.wait_until_ready(*node);
        }
        // The old id of a destroyed disk counts as a missing ingester until the takeover has ended.
        if fault.kind.destroys_disk() {
            self.wait_for_ring();
        }
        self.report.end_fault(number);
    }

    fn check_unready(&self, fault: &Fault, round: &[Fault]) {
        for node in fault.nodes.iter().filter(|_| fault.duration >= UNREADY_AFTER) {
            // A process that another fault has restarted gets the time of a cold start.
            let has_one_fault = round.iter().filter(|fault| fault.nodes.contains(node)).count() == 1;
            if has_one_fault && self.machines.readiness(*node).is_some_and(|answer| answer.status == 200) {
                self.report.violation("a process is ready while it is cut off", node.name.to_owned());
            }
        }
    }
}

/// Takes the first kinds from the deck that fit together. A round destroys disks only in its own zone.
fn plan_round(random: &mut StdRng, deck: &mut Vec<FaultKind>, is_narrow: bool) -> Vec<Fault> {
    if deck[0] == FaultKind::StoreHangAlone {
        return vec![Fault {
            kind: deck.remove(0),
            nodes: vec![STORE],
            delay: AFTERMATH,
            duration: Span::from_secs(25),
        }];
    }
    let own_zone = ZONES[random.random_range(..ZONES.len())];
    let mut round: Vec<Fault> = Vec::new();
    deck.retain(|&kind| {
        let is_in_own_zone = is_narrow || kind.destroys_disk();
        let zone = if is_in_own_zone { own_zone } else { ZONES[random.random_range(..ZONES.len())] };
        let mut nodes: Vec<Node> = SERVERS.into_iter().filter(|node| node.zone == zone).collect();
        if matches!(kind, FaultKind::StoreDown | FaultKind::StoreHang) {
            nodes = if is_narrow { Vec::new() } else { vec![STORE] };
        } else if kind.destroys_disk() || (kind == FaultKind::Kill && random.random_bool(0.5)) {
            nodes.retain(|node| node.target == "ingester");
        }
        if kind != FaultKind::CutZone {
            nodes.retain(|node| round.iter().all(|fault| fault.nodes != [*node]));
            nodes = nodes.choose(random).copied().into_iter().collect();
        }
        let fits = round.len() < FAULTS_PER_ROUND && round.iter().all(|fault| fault.nodes != nodes);
        if nodes.is_empty() || !fits || kind == FaultKind::StoreHangAlone {
            return true;
        }
        // The longer faults exceed `takeover_after`.
        let [delay, duration] =
            [0..10_000, 2_000..35_000].map(|range| Span::from_millis(random.random_range(range)));
        round.push(Fault { kind, nodes, delay, duration });
        false
    });
    round
}
