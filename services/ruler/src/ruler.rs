//! State that all parts of the ruler share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use larch_api::Tenancy;
use larch_launch::{Frame, TenantLimits};
use larch_membership::ServiceKind;
use larch_ring::Ring;
use larch_rpc::{CallError, Deadline, GrpcClientSettings, Transport};
use larch_rules::RuleGroup;
use larch_runtime::{Env, StartError};
use larch_types::{Address, ErrorKind, NodeId, Span, TenantId};
use serde_json::{Value, json};
use tokio::sync::{Notify, Semaphore};

use crate::group::{AlertStore, GroupId, RunningGroup};
use crate::history::History;
use crate::metrics::Metrics;
use crate::notify::Notifier;
use crate::query::RuleQueries;
use crate::remote::RemoteWrite;
use crate::services::Services;
use crate::settings::{
    EvaluationMode, RuleStoreKind, RulerBackend, RulerSettings, RulerStorageSettings, ShardingStrategy,
};
use crate::store::{RuleDirectory, RuleObjects, RuleStore};

/// Maximum number of running queries, so that rules leave room for the queries of people.
const PARALLEL_QUERIES: usize = 64;

pub(crate) struct Ruler {
    pub(crate) env: Env,
    pub(crate) settings: RulerSettings,
    pub(crate) tenancy: Tenancy,
    pub(crate) limits: TenantLimits,
    pub(crate) services: Services,
    /// Connects to other rulers.
    peers: Arc<dyn Transport>,
    /// Time until other rulers notice that this one has crashed. Zero without sharding.
    pub(crate) takeover_delay: Span,
    pub(crate) node: NodeId,
    pub(crate) rules: RuleStore,
    pub(crate) alerts: AlertStore,
    pub(crate) queries: RuleQueries,
    pub(crate) notifier: Notifier,
    pub(crate) remote: Arc<RemoteWrite>,
    pub(crate) history: History,
    pub(crate) metrics: Metrics,
    pub(crate) query_slots: Semaphore,
    /// Wakes the task that loads rules.
    pub(crate) changed: Notify,
    groups: Mutex<BTreeMap<GroupId, Arc<RunningGroup>>>,
    /// Groups that this ruler evaluates because their owner lacks them.
    adopted: Mutex<BTreeSet<GroupId>>,
    /// Tenants whose rules may have changed.
    touched: Mutex<BTreeSet<TenantId>>,
}

impl Ruler {
    pub(crate) fn new(
        frame: &Frame,
        settings: &RulerSettings,
        storage: &RulerStorageSettings,
        history: History,
    ) -> Result<Self, StartError> {
        let settings = settings.clone();
        let services = Services {
            env: frame.env.clone(),
            members: frame.members.clone(),
            transport: Arc::clone(&frame.transport),
            here: frame.here.clone(),
        };
        let metrics = Metrics::new(&frame.metrics);
        let remote = &settings.evaluation.query_frontend.address;
        let address = remote.strip_prefix("dns:///").unwrap_or(remote);
        let queries = RuleQueries {
            services: Services {
                transport: transport(frame, &settings.evaluation.query_frontend.grpc_client())?,
                ..services.clone()
            },
            limits: frame.limits.clone(),
            configured: match settings.evaluation.mode {
                EvaluationMode::Remote => address.parse().ok(),
                EvaluationMode::Local => None,
            },
            metrics: metrics.clone(),
        };
        Ok(Self {
            env: frame.env.clone(),
            tenancy: frame.tenancy.clone(),
            limits: frame.limits.clone(),
            services,
            node: frame.env.new_node_id(),
            rules: rule_store(frame, &settings, storage),
            alerts: AlertStore {
                store: frame.store.clone(),
                outage_tolerance: settings.for_outage_tolerance,
            },
            queries,
            notifier: Notifier::new(frame, &settings),
            remote: Arc::new(RemoteWrite::new(frame, &settings)),
            history,
            metrics,
            query_slots: Semaphore::new(PARALLEL_QUERIES),
            changed: Notify::new(),
            groups: Mutex::default(),
            adopted: Mutex::default(),
            touched: Mutex::default(),
            takeover_delay: match settings.enable_sharding {
                true => frame.settings.common.ring.heartbeat_timeout,
                false => Span::ZERO,
            },
            peers: transport(frame, &settings.ruler_client)?,
            settings,
        })
    }

    pub(crate) fn groups(&self) -> MutexGuard<'_, BTreeMap<GroupId, Arc<RunningGroup>>> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn adopted(&self) -> MutexGuard<'_, BTreeSet<GroupId>> {
        self.adopted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the rules of a tenant are evaluated.
    pub(crate) fn is_enabled(&self, tenant: &TenantId) -> bool {
        let (enabled, disabled) = (&self.settings.enabled_tenants, &self.settings.disabled_tenants);
        let is_in = |list: &[String]| list.iter().any(|name| name == tenant.as_str());
        (enabled.is_empty() || is_in(enabled)) && !is_in(disabled)
    }

    /// Loads the rules of a tenant soon.
    pub(crate) fn touch(&self, tenant: &TenantId) {
        self.touched.lock().unwrap_or_else(PoisonError::into_inner).insert(tenant.clone());
        self.changed.notify_one();
    }

    pub(crate) fn take_touched(&self) -> BTreeSet<TenantId> {
        std::mem::take(&mut *self.touched.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The groups of a tenant that this ruler evaluates, sorted by namespace and name.
    pub(crate) fn groups_of(&self, tenant: &TenantId) -> Vec<Arc<RunningGroup>> {
        self.groups().values().filter(|group| group.id.tenant == *tenant).map(Arc::clone).collect()
    }

    /// The groups of a tenant that another ruler evaluates, in the form of Prometheus' API.
    pub(crate) async fn ask_for_groups(
        &self,
        address: &Address,
        tenant: &TenantId,
        timeout: Duration,
    ) -> Result<Vec<Value>, CallError> {
        let context = self.services.context(tenant, Deadline::after(timeout));
        let response = self.peers.rules(address).groups(context).await?;
        serde_json::from_slice(&response.groups)
            .map_err(|error| CallError::new(ErrorKind::Internal, format!("invalid groups: {error}")))
    }

    /// Whether this ruler evaluates the group.
    pub(crate) fn owns(&self, id: &GroupId) -> bool {
        !self.settings.enable_sharding || self.owner(id) == self.node || self.adopted().contains(id)
    }

    /// The ruler to which the ring assigns the group.
    pub(crate) fn owner(&self, id: &GroupId) -> NodeId {
        let view = self.services.members.view();
        let nodes: Vec<NodeId> = view.active(ServiceKind::Ruler).map(|member| member.node).collect();
        let ring = Ring::new(nodes);
        let shard_size = match self.settings.sharding_strategy {
            ShardingStrategy::ShuffleSharding => self.limits.limits(&id.tenant).ruler_tenant_shard_size,
            ShardingStrategy::Default => 0,
        };
        let ring = match usize::try_from(shard_size).unwrap_or(usize::MAX) {
            0 => ring,
            // The rulers of a tenant are those next to its own key.
            size => Ring::new(ring.replicas(larch_types::RingKey::of(&id.tenant, "", None), size)),
        };
        // Before the first view, nobody else is known.
        ring.replicas(id.ring_key(), 1).first().copied().unwrap_or(self.node)
    }

    /// A tenant whose logs the group must not read.
    pub(crate) fn forbidden_source<'g>(
        &self,
        tenant: &TenantId,
        group: &'g RuleGroup,
    ) -> Option<&'g TenantId> {
        let allowed = self.settings.source_tenants.get(tenant.as_str());
        let is_allowed = |source: &&TenantId| {
            *source == tenant || allowed.is_some_and(|names| names.iter().any(|name| name == source.as_str()))
        };
        group.source_tenants.iter().find(|source| !is_allowed(source))
    }

    /// Values of the labels `user` and `rule_group`.
    pub(crate) fn group_labels(&self, id: &GroupId) -> [String; 2] {
        let group = if self.settings.disable_rule_group_label { String::new() } else { id.label() };
        [id.tenant.to_string(), group]
    }

    /// The delay of a query: always the same for the same text.
    pub(crate) fn jitter(&self, query: &str) -> Duration {
        let hash = query
            .bytes()
            .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        self.settings.evaluation.max_jitter.to_std().mul_f64(f64::from(hash) / 4_294_967_296.0)
    }

    /// A link to the query in Grafana.
    pub(crate) fn link(&self, expr: &str) -> String {
        let datasource = json!({"type": "loki", "uid": self.settings.datasource_uid});
        let query = json!({"expr": expr, "queryType": "range", "datasource": datasource});
        let left = json!({"queries": [query]}).to_string();
        let url = self.settings.external_url.trim_end_matches('/');
        format!("{url}/explore?left={}", escaped(&left))
    }
}

/// A client without settings of its own uses those of the process, which may include TLS.
fn transport(frame: &Frame, client: &GrpcClientSettings) -> Result<Arc<dyn Transport>, StartError> {
    if *client == GrpcClientSettings::default() {
        Ok(Arc::clone(&frame.transport))
    } else {
        frame.transport_with(client)
    }
}

fn rule_store(frame: &Frame, settings: &RulerSettings, new: &RulerStorageSettings) -> RuleStore {
    let old = &settings.storage;
    let directory = match (old.kind, new.backend) {
        (RuleStoreKind::Local, _) => Some(&old.local.directory),
        (RuleStoreKind::Unset, RulerBackend::Local) => Some(&new.local.directory),
        // From `common.storage.filesystem.rules_directory`, which most configuration files for one machine have.
        (RuleStoreKind::Unset, _) if !old.local.directory.is_empty() => Some(&old.local.directory),
        _ => None,
    };
    match directory {
        Some(path) => RuleStore::Directory(RuleDirectory { path: path.into() }),
        None => RuleStore::Objects(RuleObjects::new(frame.store.clone())),
    }
}

/// Escapes text for a URL query.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(2 * text.len());
    for byte in text.bytes() {
        match byte {
            b'-' | b'_' | b'.' | b'~' => out.push(char::from(byte)),
            byte if byte.is_ascii_alphanumeric() => out.push(char::from(byte)),
            byte => out.push_str(&format!("%{byte:02X}")),
        }
    }
    out
}
