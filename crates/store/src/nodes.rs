//! The node registry: the roster of ingesters in the object store, where it survives the ingesters.
//!
//! | object in `.nodes/` | written when | content |
//! |---|---|---|
//! | `born-<id>` | the node is about to take its first row | its roster |
//! | `progress-<id>` | the node has written rows while a member was missing; replaced every few seconds | the end of its logs |
//! | `stopped-<id>-at-<time>` | the node stops, and all rows that it had as a primary are uploaded | its roster and recent uploads |
//! | `resumed-<id>-at-<time>` | the node runs again; revokes that stop, even if its object arrives later | nothing |
//! | `claimed-<id>` | another node is about to end this one without its help; the node deletes it to object | nothing |
//! | `fenced-<id>-by-<other>` | the other node has uploaded all rows from before the fence | its roster and recent uploads |
//! | `gone-<id>` | all rows of the node are in the object store | the same, of everybody who uploaded them |
//! | `ended-<id>` | all views of the catalog show these uploads | nothing; the other objects are deleted |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_proto::{InvalidMessage, NodeReport, SegmentEntry};
use larch_ring::{NodeInfo, Roster, RosterState};
use larch_runtime::Env;
use larch_types::{Monotonic, NodeId, TenantId, Timestamp};
use parking_lot::Mutex;

use crate::catalog::{MAX_VIEW_AGE, REFRESH_VIEW_AFTER};
use crate::early_refresh::EarlyRefresh;
use crate::error::StoreError;
use crate::key::{Folder, Key};
use crate::listing::{ObjectError, list};
use crate::store::Store;

/// Half an hour of uploads takes some megabytes with 10,000 tenants.
const MAX_REPORT_BYTES: u64 = 256 << 20;

#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    #[error("node registry: {0}")]
    Store(#[from] StoreError),
    #[error("node registry: {0}")]
    List(#[from] ObjectError),
    #[error("node registry: {key} is damaged: {problem}")]
    Corrupt { key: String, problem: InvalidMessage },
}

/// Name of an object in the registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeRecord {
    Registered(NodeId),
    Progress(NodeId),
    Stopped { node: NodeId, at: Timestamp },
    Resumed { node: NodeId, at: Timestamp },
    Claimed(NodeId),
    Fenced { node: NodeId, by: NodeId },
    Removed(NodeId),
    Purged(NodeId),
}

/// Reads and writes the registry, and caches the roster.
pub struct NodeRegistry {
    store: Store,
    env: Env,
    view: Mutex<Arc<RegistryView>>,
    /// Start of the last successful listing.
    listed: Mutex<Option<Monotonic>>,
    /// Lets parallel callers share one listing.
    listing: tokio::sync::Mutex<()>,
    early: EarlyRefresh,
}

/// A roster, with the uploads of each node that is gone in it.
#[derive(Debug, Clone, Default)]
pub struct RegistryView {
    pub roster: Roster,
    /// The stops in the last listing. Some may be revoked.
    stops: BTreeSet<(NodeId, Timestamp)>,
    reports: BTreeMap<NodeId, Arc<NodeReport>>,
}

impl RegistryView {
    /// The times of the node's listed stops, in order.
    pub fn stops(&self, node: NodeId) -> impl Iterator<Item = Timestamp> {
        self.stops.iter().filter(move |(stopped, _)| *stopped == node).map(|(_, at)| *at)
    }

    /// Segments with rows of nodes that are gone. Plans must include them.
    pub fn uploads(&self, tenant: &TenantId) -> impl Iterator<Item = &SegmentEntry> {
        self.reports.values().filter_map(|report| report.uploads.get(tenant)).flatten()
    }
}

impl NodeRegistry {
    pub fn new(store: Store, env: Env) -> Self {
        Self {
            store,
            env,
            view: Mutex::default(),
            listed: Mutex::default(),
            listing: tokio::sync::Mutex::default(),
            early: EarlyRefresh::default(),
        }
    }

    pub fn view(&self) -> Arc<RegistryView> {
        Arc::clone(&self.view.lock())
    }

    /// Makes sure that the last listing is recent enough for a query. Lists long before that is necessary, so that
    /// queries go on while the store does not answer.
    pub async fn refresh_for_query(&self) -> Result<(), RegistryError> {
        let now = self.env.clock.monotonic();
        let is_usable = self.listed.lock().is_some_and(|listed| now.since(listed) < MAX_VIEW_AGE);
        if is_usable && self.listing.try_lock().is_ok() {
            self.early.run(&self.env, self.refresh(REFRESH_VIEW_AFTER)).await;
        }
        self.refresh(MAX_VIEW_AGE).await
    }

    /// Lists the registry, unless the last listing is younger than `max_age`.
    pub fn refresh(&self, max_age: Duration) -> BoxFuture<'_, Result<(), RegistryError>> {
        Box::pin(async move {
            let now = self.env.clock.monotonic();
            let is_fresh = || self.listed.lock().is_some_and(|listed| now.since(listed) < max_age);
            if is_fresh() {
                return Ok(());
            }
            let _listing = self.listing.lock().await;
            if is_fresh() {
                return Ok(());
            }
            let mut roster = self.view().roster.clone();
            let mut stops = BTreeSet::new();
            for record in self.list().await? {
                if let NodeRecord::Stopped { node, at } = record {
                    stops.insert((node, at));
                }
                if record.state() == RosterState::Introduced
                    || roster.has_reached(record.node(), record.state())
                {
                    continue;
                }
                if let NodeRecord::Purged(node) = record {
                    roster.add(node, RosterState::Purged, &NodeInfo::default());
                } else if let Some(report) = self.read(record).await? {
                    roster.merge(&report.roster);
                }
            }
            self.learn(roster).await?;
            Arc::make_mut(&mut self.view.lock()).stops = stops;
            *self.listed.lock() = Some(now);
            Ok(())
        })
    }

    /// Checks whether nodes are gone or have ended. Unlike a listing, this never lags.
    pub async fn look_up(&self, nodes: &BTreeSet<NodeId>) -> Result<(), RegistryError> {
        for node in nodes {
            if let Some(report) = self.read(NodeRecord::Removed(*node)).await? {
                self.learn(report.roster).await?;
            } else if self.read(NodeRecord::Purged(*node)).await?.is_some() {
                let mut roster = Roster::default();
                roster.add(*node, RosterState::Purged, &NodeInfo::default());
                self.learn(roster).await?;
            }
        }
        Ok(())
    }

    /// Merges a roster into the view, and loads the uploads of the nodes that are gone in it.
    pub async fn learn(&self, mut roster: Roster) -> Result<(), RegistryError> {
        let known = self.view();
        let mut reports = BTreeMap::new();
        loop {
            let is_new = |node: &NodeId| {
                !known.roster.has_reached(*node, RosterState::Removed) && !reports.contains_key(node)
            };
            let Some(node) = roster.in_state(RosterState::Removed).find(is_new) else { break };
            match self.read(NodeRecord::Removed(node)).await? {
                Some(report) => {
                    roster.merge(&report.roster);
                    reports.insert(node, Arc::new(report));
                }
                // Only the end of a node deletes this object.
                None => roster.advance(node, RosterState::Purged),
            }
        }
        let mut view = self.view.lock();
        let view = Arc::make_mut(&mut view);
        view.roster.merge(&roster);
        view.reports.append(&mut reports);
        view.reports.retain(|node, _| !view.roster.has_reached(*node, RosterState::Purged));
        Ok(())
    }

    /// Returns `None` if the object does not exist.
    pub fn read(&self, record: NodeRecord) -> BoxFuture<'_, Result<Option<NodeReport>, RegistryError>> {
        Box::pin(async move {
            let key = record.key();
            let bytes = match self.store.get(&key, MAX_REPORT_BYTES).await {
                Err(error) if error.is_missing() => return Ok(None),
                bytes => bytes?,
            };
            let corrupt = |problem| RegistryError::Corrupt { key: key.to_string(), problem };
            NodeReport::decode(&bytes).map(Some).map_err(corrupt)
        })
    }

    /// Stores a record. Returns the roster of the report, with the node in its new state.
    pub fn write(
        &self,
        record: NodeRecord,
        mut report: NodeReport,
    ) -> BoxFuture<'_, Result<Roster, RegistryError>> {
        Box::pin(async move {
            report.roster.advance(record.node(), record.state());
            // Delete requests do not reach these objects, so they must have no labels. Plans only open some more footers.
            report.uploads.values_mut().flatten().for_each(|entry| entry.label_summaries.clear());
            let roster = report.roster.clone();
            self.store.put(&record.key(), report.encode()).await?;
            Ok(roster)
        })
    }

    pub async fn delete(&self, record: NodeRecord) -> Result<(), RegistryError> {
        Ok(self.store.delete(&record.key()).await?)
    }

    /// Replaces all objects about a node with an empty one.
    pub async fn end(&self, node: NodeId) -> Result<(), RegistryError> {
        let ended = NodeRecord::Purged(node);
        self.write(ended, NodeReport::default()).await?;
        for record in self.list().await? {
            if record.node() == node && record != ended {
                self.delete(record).await?;
            }
        }
        Ok(())
    }

    async fn list(&self) -> Result<Vec<NodeRecord>, RegistryError> {
        let objects = list(&self.store, &Folder::nodes()).await?;
        Ok(objects.iter().filter_map(|object| NodeRecord::parse(&object.name)).collect())
    }
}

impl NodeRecord {
    fn parse(name: &str) -> Option<Self> {
        let words: Vec<&str> = name.split('-').collect();
        let node = words.get(1)?.parse().ok()?;
        match words[..] {
            ["born", _] => Some(Self::Registered(node)),
            ["progress", _] => Some(Self::Progress(node)),
            ["stopped", _, "at", at] => {
                Some(Self::Stopped { node, at: Timestamp::from_nanos(at.parse().ok()?) })
            }
            ["resumed", _, "at", at] => {
                Some(Self::Resumed { node, at: Timestamp::from_nanos(at.parse().ok()?) })
            }
            ["claimed", _] => Some(Self::Claimed(node)),
            ["fenced", _, "by", by] => Some(Self::Fenced { node, by: by.parse().ok()? }),
            ["gone", _] => Some(Self::Removed(node)),
            ["ended", _] => Some(Self::Purged(node)),
            _ => None,
        }
    }

    fn key(self) -> Key {
        Key::in_registry(&match self {
            Self::Registered(node) => format!("born-{node}"),
            Self::Progress(node) => format!("progress-{node}"),
            Self::Stopped { node, at } => format!("stopped-{node}-at-{}", at.nanos()),
            Self::Resumed { node, at } => format!("resumed-{node}-at-{}", at.nanos()),
            Self::Claimed(node) => format!("claimed-{node}"),
            Self::Fenced { node, by } => format!("fenced-{node}-by-{by}"),
            Self::Removed(node) => format!("gone-{node}"),
            Self::Purged(node) => format!("ended-{node}"),
        })
    }

    const fn node(self) -> NodeId {
        match self {
            Self::Registered(node)
            | Self::Progress(node)
            | Self::Stopped { node, .. }
            | Self::Resumed { node, .. }
            | Self::Claimed(node)
            | Self::Fenced { node, .. }
            | Self::Removed(node)
            | Self::Purged(node) => node,
        }
    }

    /// The state that the node has reached at least.
    const fn state(self) -> RosterState {
        match self {
            Self::Stopped { .. } | Self::Resumed { .. } | Self::Claimed(_) => RosterState::Introduced,
            Self::Registered(_) | Self::Progress(_) => RosterState::Registered,
            Self::Fenced { .. } => RosterState::Fenced,
            Self::Removed(_) => RosterState::Removed,
            Self::Purged(_) => RosterState::Purged,
        }
    }
}
