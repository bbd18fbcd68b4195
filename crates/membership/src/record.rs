//! The keys and values that a process publishes about itself.
//!
//! ```text
//! process     {"name":"node-1","http":"10.0.0.7:3100","zone":"a","version":"0.1.0","started":"…","store":"s3://logs"}
//! phase       ACTIVE
//! load        215
//! ingester    01KD… 10.0.0.7:9095 ACTIVE
//! ```
//!
//! Values are short, because all of them must fit into few datagrams. Unknown keys are ignored.

use std::sync::Arc;

use larch_types::{Address, Timestamp};
use serde::{Deserialize, Serialize};

use crate::member::{Member, MemberState, ProcessInfo, ServiceKind};

const PROCESS: &str = "process";
const PHASE: &str = "phase";
pub(crate) const LOAD: &str = "load";

/// How far a whole process has started or stopped. Others see the [`MemberState`] of its services only while it is
/// active.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProcessPhase {
    Joining,
    Active,
    Leaving,
    /// It has stopped in order.
    Left,
}

impl ProcessPhase {
    const ALL: [Self; 4] = [Self::Joining, Self::Active, Self::Leaving, Self::Left];

    const fn name(self) -> &'static str {
        match self {
            Self::Joining => "JOINING",
            Self::Active => "ACTIVE",
            Self::Leaving => "LEAVING",
            Self::Left => "LEFT",
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct ProcessRecord {
    name: String,
    http: String,
    zone: String,
    version: String,
    started: String,
    store: String,
}

/// The state of another process.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Record {
    pub(crate) phase: ProcessPhase,
    pub(crate) members: Vec<Member>,
}

/// The pairs for this process. A service that does not run has no pair.
pub(crate) fn encode(
    process: &ProcessInfo,
    phase: ProcessPhase,
    own: &[Member],
) -> Vec<(&'static str, String)> {
    let record = ProcessRecord {
        name: process.name.clone(),
        http: process.http.as_ref().map(ToString::to_string).unwrap_or_default(),
        zone: process.zone.clone(),
        version: process.version.clone(),
        started: process.started.to_string(),
        store: process.store.clone(),
    };
    // A struct of strings can always be serialized.
    let record = serde_json::to_string(&record).unwrap_or_default();
    let mut pairs = vec![(PROCESS, record), (PHASE, phase.name().to_owned())];
    for member in own {
        let text = format!("{} {} {}", member.node, member.address, member.state.name());
        pairs.push((member.kind.role(), text));
    }
    pairs
}

/// Returns `None` if the process has not published enough yet, or nothing valid.
pub(crate) fn decode<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Option<Record> {
    let phase = get(PHASE)?;
    let phase = ProcessPhase::ALL.into_iter().find(|known| known.name() == phase)?;
    let record: ProcessRecord = serde_json::from_str(get(PROCESS)?).ok()?;
    let process = Arc::new(ProcessInfo {
        name: record.name,
        http: record.http.parse().ok(),
        zone: record.zone,
        version: record.version,
        started: record.started.parse().unwrap_or(Timestamp::EPOCH),
        store: record.store,
    });
    let members = ServiceKind::ALL
        .into_iter()
        .filter_map(|kind| decode_member(kind, get(kind.role())?, phase, &process))
        .collect();
    Some(Record { phase, members })
}

fn decode_member(
    kind: ServiceKind,
    text: &str,
    phase: ProcessPhase,
    process: &Arc<ProcessInfo>,
) -> Option<Member> {
    let mut words = text.split(' ');
    let node = words.next()?.parse().ok()?;
    let address: Address = words.next()?.parse().ok()?;
    let state = MemberState::from_name(words.next()?)?;
    let state = match phase {
        ProcessPhase::Joining => MemberState::Joining,
        ProcessPhase::Active => state,
        ProcessPhase::Leaving | ProcessPhase::Left => MemberState::Leaving,
    };
    Some(Member { kind, node, address, state, process: Arc::clone(process) })
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use larch_types::NodeId;

    use super::*;

    fn sample() -> (ProcessInfo, Vec<Member>) {
        let process = ProcessInfo {
            name: "node-1".to_owned(),
            http: Some("10.0.0.7:3100".parse().unwrap()),
            zone: "zone \"a\"".to_owned(),
            version: "0.1.0".to_owned(),
            started: Timestamp::from_secs(1_790_000_000),
            store: "s3://logs".to_owned(),
        };
        let member = |kind, node| Member {
            kind,
            node: NodeId::from_u128(node),
            address: "10.0.0.7:9095".parse().unwrap(),
            state: MemberState::Active,
            process: Arc::new(process.clone()),
        };
        let members = vec![member(ServiceKind::Ingester, 7), member(ServiceKind::Ruler, 8)];
        (process, members)
    }

    fn decode_pairs(pairs: &HashMap<&str, String>) -> Option<Record> {
        decode(|key| pairs.get(key).map(String::as_str))
    }

    #[test]
    fn records_round_trip() {
        let (process, members) = sample();
        for (phase, state) in [
            (ProcessPhase::Joining, MemberState::Joining),
            (ProcessPhase::Active, MemberState::Active),
            (ProcessPhase::Leaving, MemberState::Leaving),
        ] {
            let pairs: HashMap<_, _> = encode(&process, phase, &members).into_iter().collect();
            let record = decode_pairs(&pairs).unwrap();
            let mut want = members.clone();
            want.iter_mut().for_each(|member| member.state = state);
            assert_eq!(record, Record { phase, members: want });
        }
    }

    #[test]
    fn invalid_values_are_ignored() {
        let (process, members) = sample();
        let good: HashMap<_, _> = encode(&process, ProcessPhase::Active, &members).into_iter().collect();
        for (key, value, left) in [
            ("ingester", "", Some(1)),
            ("ingester", "01 10.0.0.7:9095 ACTIVE", Some(1)),
            ("ingester", "x", Some(1)),
            ("ruler", "00000000000000000000000008 10.0.0.7:0 ACTIVE", Some(1)),
            ("ruler", "00000000000000000000000008 10.0.0.7:1 BUSY", Some(1)),
            ("phase", "SLEEPING", None),
            ("process", "{", None),
            ("process", "{}", None),
            ("future", "anything", Some(2)),
        ] {
            let mut pairs = good.clone();
            pairs.insert(key, value.to_owned());
            let record = decode_pairs(&pairs);
            assert_eq!(record.map(|record| record.members.len()), left, "{key}={value}");
        }
    }
}
