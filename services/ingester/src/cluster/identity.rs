//! The node's id and roster, in the file `member` beside the log. Changes are on disk before anybody sees them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use larch_proto::{LogProgress, MemberFile, RingDigest};
use larch_ring::{NodeInfo, Roster, RosterState};
use larch_rpc::CallError;
use larch_runtime::OrderedWatch;
use larch_types::{ErrorKind, NodeId};
use larch_wal::{Dir, FileName};
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::{error, warn};

use crate::segment_file::read_range;
use crate::shared::Shared;
use crate::shared::node::IdStart;

const NAME: &str = "member";
const UNFINISHED: &str = "member.new";

pub(super) struct NodeIdentity {
    shared: Arc<Shared>,
    pub(super) info: NodeInfo,
    /// The id of the previous process, if that took rows with replicas and this one continues under it.
    pub(super) resumed: Option<NodeId>,
    current: OrderedWatch<Arc<MemberFile>>,
    writing: Mutex<()>,
}

/// The findings of a start that decide whether the node keeps its id.
pub(super) struct StartConditions {
    pub(super) info: NodeInfo,
    pub(super) logs: Vec<NodeId>,
    pub(super) is_damaged: bool,
    pub(super) progress: LogProgress,
    /// Changes when the machine restarts. Empty if it is unknown.
    pub(super) boot: String,
    pub(super) syncs_always: bool,
}

impl NodeIdentity {
    pub(super) async fn open(shared: Arc<Shared>, start: StartConditions) -> Result<Arc<Self>, CallError> {
        let stored = shared.files.run(read).await?.map_err(failed)?;
        let file = resume(stored.clone(), &start, shared.env.new_node_id());
        if stored.as_ref() != Some(&file) {
            let file = file.clone();
            shared.files.run(move |dir| write(dir, &file)).await?.map_err(failed)?;
        }
        publish(&shared, &file);
        let resumed = stored
            .filter(|old| old.is_admitted)
            .map(|old| old.node)
            .filter(|old| *old == file.node && start.info.replication_factor > 1);
        let current = OrderedWatch::new(Arc::new(file));
        Ok(Arc::new(Self { shared, info: start.info, resumed, current, writing: Mutex::default() }))
    }

    pub(super) fn get(&self) -> Arc<MemberFile> {
        self.current.get()
    }

    pub(super) fn watch(&self) -> watch::Receiver<Arc<MemberFile>> {
        self.current.subscribe()
    }

    pub(super) async fn merge(self: &Arc<Self>, roster: Roster) -> Result<(), CallError> {
        self.update(move |file| file.roster.merge(&roster)).await
    }

    pub(super) async fn advance(self: &Arc<Self>, node: NodeId, state: RosterState) -> Result<(), CallError> {
        self.update(move |file| file.roster.advance(node, state)).await
    }

    /// Becomes a new node, which takes over all rows and copies on this disk.
    pub(super) async fn renew(self: &Arc<Self>) -> Result<(), CallError> {
        let id = self.shared.env.new_node_id();
        let info = self.info.clone();
        self.update(move |file| renew(file, id, &info)).await
    }

    /// Like [`NodeIdentity::renew`], for an id whose rows the other ingesters must take over.
    pub(super) async fn abandon(self: &Arc<Self>, node: NodeId) -> Result<(), CallError> {
        let id = self.shared.env.new_node_id();
        let info = self.info.clone();
        self.update(move |file| {
            if file.node == node {
                file.roster.advance(node, RosterState::Fenced);
                renew(file, id, &info);
            }
        })
        .await
    }

    /// # Cancel safety
    /// A write that has begun is finished and published.
    pub(super) async fn update(
        self: &Arc<Self>,
        change: impl Fn(&mut MemberFile) + Send + 'static,
    ) -> Result<(), CallError> {
        let changed = move |current: Arc<MemberFile>| {
            let mut file = MemberFile::clone(&current);
            change(&mut file);
            (file != *current).then_some(file)
        };
        if changed(self.get()).is_none() {
            return Ok(());
        }
        let this = Arc::clone(self);
        let store = move |dir: &dyn Dir| {
            let _writing = this.writing.lock();
            if let Some(file) = changed(this.get()) {
                // Disk first. Other nodes rely on a roster or a fence that they have seen here, also after a crash of
                // this one.
                write(dir, &file)?;
                publish(&this.shared, &file);
                this.current.modify(|current| *current = Arc::new(file));
            }
            Ok(())
        };
        self.shared.files.run(store).await?.map_err(failed)
    }
}

fn publish(shared: &Shared, file: &MemberFile) {
    let id_start = IdStart { time: shared.env.clock.monotonic(), position: shared.log.last_record() };
    shared.node.set_membership(file.node, RingDigest(file.roster.digest()), id_start);
}

/// Decides whether the process continues as the node that wrote this disk.
fn resume(stored: Option<MemberFile>, start: &StartConditions, new_id: NodeId) -> MemberFile {
    let mut file = stored.unwrap_or(MemberFile {
        node: new_id,
        roster: Roster::default(),
        logs: Vec::new(),
        is_admitted: false,
        unsynced_boot: None,
        seen: BTreeMap::new(),
        to_compare: BTreeMap::new(),
        stopped_at: None,
    });
    let had_power_cut =
        file.unsynced_boot.as_ref().is_some_and(|boot| boot.is_empty() || *boot != start.boot);
    let may_lack_rows = start.is_damaged || had_power_cut || file.logs != start.logs;
    let node = file.node;
    match file.roster.get(node).filter(|entry| entry.state < RosterState::Removed).map(|entry| &entry.info) {
        None => renew(&mut file, new_id, &start.info),
        // Under the old id, it would answer queries as if it were complete.
        Some(old) if may_lack_rows && old.replication_factor > 1 => {
            warn!(%node, "the log may have lost rows: the other replicas restore them, and this ingester gets a new id");
            file.roster.advance(node, RosterState::Fenced);
            renew(&mut file, new_id, &start.info);
        }
        Some(old)
            if old.zone != start.info.zone || old.replication_factor != start.info.replication_factor =>
        {
            warn!(%node, "the zone or the replication factor has changed: this ingester leaves and joins again");
            file.roster.advance(node, RosterState::Fenced);
        }
        Some(_) => {}
    }
    for member in file.roster.members().filter(|member| *member != file.node) {
        // An earlier entry stays: the last process may have written records that hide a loss.
        file.to_compare.entry(member).or_insert(start.progress);
    }
    file.logs.clone_from(&start.logs);
    file.unsynced_boot = (!start.syncs_always).then(|| start.boot.clone());
    file
}

fn renew(file: &mut MemberFile, id: NodeId, info: &NodeInfo) {
    file.node = id;
    file.is_admitted = false;
    file.stopped_at = None;
    // The others compare their logs with the new id as with a stranger.
    file.seen.clear();
    file.to_compare.clear();
    file.roster.add(id, RosterState::Introduced, info);
}

fn read(dir: &dyn Dir) -> io::Result<Option<MemberFile>> {
    let file = match dir.open(&name(NAME)?) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let decoded = MemberFile::decode(&read_range(&*file, 0, file.size()?)?);
    Ok(decoded
        .inspect_err(|error| error!(%error, "the file {NAME} is damaged: this ingester gets a new id"))
        .ok())
}

fn write(dir: &dyn Dir, content: &MemberFile) -> io::Result<()> {
    let unfinished = name(UNFINISHED)?;
    // It usually does not exist. If it stays, the next call fails.
    drop(dir.remove(&unfinished));
    let mut file = dir.create(&unfinished)?;
    file.append(&content.clone().encode())?;
    file.sync()?;
    dir.rename(&unfinished, &name(NAME)?)?;
    dir.sync()
}

fn name(text: &str) -> io::Result<FileName> {
    text.parse().map_err(io::Error::other)
}

fn failed(error: io::Error) -> CallError {
    CallError::new(ErrorKind::Unavailable, format!("the file {NAME} in ingester.wal.dir: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: NodeId = NodeId::from_u128(1);
    const NEW: NodeId = NodeId::from_u128(2);

    /// Returns the id after a restart, and whether the old one is fenced.
    fn restart(
        replication_factor: u32,
        syncs_always: bool,
        change: fn(&mut StartConditions),
    ) -> (NodeId, bool) {
        let info = NodeInfo { name: "host".to_owned(), zone: "a".to_owned(), replication_factor };
        let mut start = StartConditions {
            info,
            logs: vec![OLD],
            is_damaged: false,
            progress: LogProgress::default(),
            boot: "1".to_owned(),
            syncs_always,
        };
        let stored = resume(None, &start, OLD).encode();
        change(&mut start);
        let file = resume(Some(MemberFile::decode(&stored).unwrap()), &start, NEW);
        (file.node, file.roster.has_reached(OLD, RosterState::Fenced))
    }

    #[test]
    fn a_node_that_may_lack_rows_gets_a_new_id() {
        assert_eq!(restart(3, true, |start| start.is_damaged = true), (NEW, true));
        assert_eq!(restart(3, true, |start| start.logs = vec![NEW]), (NEW, true));
        assert_eq!(restart(3, false, |start| start.boot.push('0')), (NEW, true));
        assert_eq!(restart(3, true, |start| start.boot.push('0')), (OLD, false));
        assert_eq!(restart(3, false, |_| ()), (OLD, false), "a crash of the process loses nothing");
        assert_eq!(restart(1, true, |start| start.is_damaged = true), (OLD, false), "nobody has copies");
    }

    #[test]
    fn a_node_with_other_properties_leaves_first() {
        assert_eq!(restart(3, true, |start| start.info.zone.clear()), (OLD, true));
        assert_eq!(restart(1, true, |start| start.info.replication_factor = 3), (OLD, true));
        assert_eq!(restart(3, true, |start| start.info.name.clear()), (OLD, false));
    }
}
