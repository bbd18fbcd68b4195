//! State that all parts of the ruler share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use larch_api::Tenancy;
use larch_logql::MemoryPool;
use larch_membership::ServiceKind;
use larch_proto::GroupsResponse;
use larch_ring::Ring;
use larch_role::{Host, TenantLimits};
use larch_routes::rules::ShownGroup;
use larch_rpc::{CallError, Deadline, GrpcClientSettings, Transport};
use larch_rules::{RuleGroup, RuleNamespaces, RuleProgram};
use larch_runtime::{Env, StartError};
use larch_types::{Address, ByteSize, ErrorKind, NodeId, Span, TenantId};
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::Notify;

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
use crate::store::{RuleDirectory, RuleObjects, RuleStore, RuleStoreError};
use crate::work::{CrashGuard, FairQueue, TenantMemory, Workers};

/// Maximum number of running queries, so that rules leave room for the queries of people.
const PARALLEL_QUERIES: usize = 64;

/// Requests to the API that hold a body or a list in memory at the same time, for changes and for listings each.
const PARALLEL_REQUESTS: usize = 32;

/// Grafana asks for rules and for alerts at the same time.
const LISTINGS_PER_TENANT: usize = 2;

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
    pub(crate) history: Arc<History>,
    pub(crate) metrics: Metrics,
    pub(crate) query_slots: FairQueue,
    /// Each kind of work has its own threads, so that a tenant can repair rules that keep its evaluations busy.
    pub(crate) evaluators: Workers,
    pub(crate) loaders: Workers,
    /// For loaded rules, their alerts and their evaluations.
    pub(crate) memory: TenantMemory,
    /// Loaded rules count here too. They get three quarters of `memory`, so that their results find room.
    pub(crate) program_memory: TenantMemory,
    pub(crate) requests: Requests,
    pub(crate) crashes: CrashGuard,
    /// Wakes the task that loads rules.
    pub(crate) changed: Notify,
    pub(crate) groups: Mutex<BTreeMap<GroupId, Arc<RunningGroup>>>,
    /// Groups that this ruler evaluates because their owner lacks them.
    pub(crate) adopted: Mutex<BTreeSet<GroupId>>,
    /// Tenants whose rules may have changed.
    touched: Mutex<BTreeSet<TenantId>>,
}

/// The resources of the API.
pub(crate) struct Requests {
    pub(crate) workers: Workers,
    /// One per tenant, so that its limits are checked against all earlier changes.
    pub(crate) changes: FairQueue,
    pub(crate) listings: FairQueue,
    /// For groups that are being checked, and for responses until they are sent.
    pub(crate) memory: TenantMemory,
}

impl Requests {
    fn new(host: &Host, pool: &Arc<MemoryPool>, limit: ByteSize) -> Self {
        Self {
            workers: Workers::new(&host.env),
            changes: FairQueue::new(PARALLEL_REQUESTS, 1),
            listings: FairQueue::new(PARALLEL_REQUESTS, LISTINGS_PER_TENANT),
            memory: TenantMemory::new(pool, limit),
        }
    }
}

impl Ruler {
    pub(crate) fn new(
        host: &Host,
        settings: &RulerSettings,
        storage: &RulerStorageSettings,
    ) -> Result<Self, StartError> {
        let settings = settings.clone();
        let services = Services {
            env: host.env.clone(),
            members: host.members.clone(),
            transport: Arc::clone(&host.transport),
            here: host.here.clone(),
        };
        let metrics = Metrics::new(&host.metrics);
        let remote = &settings.evaluation.query_frontend.address;
        let address = remote.strip_prefix("dns:///").unwrap_or(remote);
        let queries = RuleQueries {
            services: Services {
                transport: transport(host, &settings.evaluation.query_frontend.grpc_client())?,
                ..services.clone()
            },
            limits: host.limits.clone(),
            configured: match settings.evaluation.mode {
                EvaluationMode::Remote => address.parse().ok(),
                EvaluationMode::Local => None,
            },
            metrics: metrics.clone(),
        };
        let pool = MemoryPool::new(settings.max_memory);
        let evaluators = Workers::new(&host.env);
        Ok(Self {
            env: host.env.clone(),
            tenancy: host.tenancy.clone(),
            limits: host.limits.clone(),
            history: Arc::new(History::new(services.clone(), evaluators.clone(), &pool)),
            services,
            node: host.env.new_node_id(),
            rules: rule_store(host, &settings, storage),
            alerts: AlertStore {
                store: host.store.clone(),
                outage_tolerance: settings.for_outage_tolerance,
                workers: evaluators.clone(),
            },
            queries,
            notifier: Notifier::new(host, &settings),
            remote: Arc::new(RemoteWrite::new(host, &settings)),
            metrics,
            query_slots: FairQueue::new(PARALLEL_QUERIES, PARALLEL_QUERIES),
            evaluators,
            loaders: Workers::new(&host.env),
            memory: TenantMemory::new(&pool, settings.max_memory_per_tenant),
            program_memory: TenantMemory::new(
                // `pool` counts these bytes already.
                &MemoryPool::new(ByteSize::bytes(u64::MAX)),
                ByteSize::bytes(settings.max_memory_per_tenant.as_u64() / 4 * 3),
            ),
            requests: Requests::new(host, &pool, settings.max_memory_per_tenant),
            crashes: CrashGuard::new(&host.env, &settings.rule_path, &host.open_dir),
            changed: Notify::new(),
            groups: Mutex::default(),
            adopted: Mutex::default(),
            touched: Mutex::default(),
            takeover_delay: match settings.enable_sharding {
                true => host.settings.common.ring.heartbeat_timeout,
                false => Span::ZERO,
            },
            peers: transport(host, &settings.ruler_client)?,
            settings,
        })
    }

    /// Whether the rules of a tenant are evaluated.
    pub(crate) fn is_enabled(&self, tenant: &TenantId) -> bool {
        let enabled = &self.settings.enabled_tenants;
        let disabled = &self.settings.disabled_tenants;
        let is_in = |list: &[String]| list.iter().any(|name| name == tenant.as_str());
        (enabled.is_empty() || is_in(enabled)) && !is_in(disabled)
    }

    /// Loads the rules of a tenant soon.
    pub(crate) fn touch(&self, tenant: &TenantId) {
        self.touched.lock().insert(tenant.clone());
        self.changed.notify_one();
    }

    pub(crate) fn take_touched(&self) -> BTreeSet<TenantId> {
        std::mem::take(&mut *self.touched.lock())
    }

    /// The groups of a tenant that this ruler evaluates, sorted by namespace and name.
    pub(crate) fn groups_of(&self, tenant: &TenantId) -> Vec<Arc<RunningGroup>> {
        let first = GroupId { tenant: tenant.clone(), namespace: String::new(), name: String::new() };
        let groups = self.groups.lock();
        groups
            .range(first..)
            .take_while(|(id, _)| id.tenant == *tenant)
            .map(|(_, group)| Arc::clone(group))
            .collect()
    }

    /// All stored groups of a tenant, parsed by these workers.
    pub(crate) async fn load_rules(
        &self,
        tenant: &TenantId,
        workers: &Workers,
    ) -> Result<RuleNamespaces, RuleStoreError> {
        // Changes through several rulers at once can exceed the limit, which must not stop all rules.
        let max_bytes = self.settings.max_rules_size_per_tenant.as_u64().saturating_mul(2);
        self.rules.load(tenant, workers, max_bytes).await
    }

    /// The groups of a tenant that another ruler evaluates, in the form of Prometheus' API.
    pub(crate) async fn ask_for_groups(
        &self,
        address: &Address,
        tenant: &TenantId,
        timeout: Duration,
    ) -> Result<Vec<ShownGroup>, CallError> {
        let response = self.fetch_groups(address, tenant, timeout).await?;
        let parsed = self
            .requests
            .workers
            .run(tenant, move |_| serde_json::from_slice::<Vec<ShownGroup>>(&response.groups));
        let parsed = parsed.await.map_err(|error| CallError::new(ErrorKind::Internal, error.to_string()))?;
        parsed.map_err(|error| CallError::new(ErrorKind::Internal, format!("invalid groups: {error}")))
    }

    /// Like `ask_for_groups`, but leaves the answer unparsed.
    pub(crate) async fn fetch_groups(
        &self,
        address: &Address,
        tenant: &TenantId,
        timeout: Duration,
    ) -> Result<GroupsResponse, CallError> {
        self.peers.rules(address).groups(self.services.context(tenant, Deadline::after(timeout))).await
    }

    /// Whether this ruler evaluates the group.
    pub(crate) fn owns(&self, id: &GroupId) -> bool {
        !self.settings.enable_sharding || self.owner(id) == self.node || self.adopted.lock().contains(id)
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

    /// The delay of a query: always the same for the same text.
    pub(crate) fn jitter(&self, query: &str) -> Duration {
        let hash = query
            .bytes()
            .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        self.settings.evaluation.max_jitter.to_std().mul_f64(f64::from(hash) / 4_294_967_296.0)
    }

    /// A link to the query in Grafana. Its data source cannot run a statement, so that link shows the rule.
    pub(crate) fn link(&self, rule: &RuleProgram) -> String {
        let url = self.settings.external_url.trim_end_matches('/');
        if rule.is_sql {
            return format!("{url}/alerting/list?search={}", escaped(&format!("rule:\"{}\"", rule.name)));
        }
        let datasource = json!({"type": "loki", "uid": self.settings.datasource_uid});
        let query = json!({"expr": rule.query, "queryType": "range", "datasource": datasource});
        let left = json!({"queries": [query]}).to_string();
        format!("{url}/explore?left={}", escaped(&left))
    }
}

/// A client without settings of its own uses those of the process, which may include TLS.
fn transport(host: &Host, client: &GrpcClientSettings) -> Result<Arc<dyn Transport>, StartError> {
    if *client == GrpcClientSettings::default() {
        Ok(Arc::clone(&host.transport))
    } else {
        host.transport_with(client)
    }
}

fn rule_store(host: &Host, settings: &RulerSettings, new: &RulerStorageSettings) -> RuleStore {
    match rule_directory(settings, new) {
        Some(directory) => RuleStore::Directory(directory),
        None => RuleStore::Objects(RuleObjects::new(host.store.clone())),
    }
}

/// `None` if the rules are in the object store.
pub(crate) fn rule_directory(settings: &RulerSettings, new: &RulerStorageSettings) -> Option<RuleDirectory> {
    let old = &settings.storage;
    let directory = match (old.kind, new.backend) {
        (RuleStoreKind::Local, _) => Some(&old.local.directory),
        (RuleStoreKind::Unset, RulerBackend::Local) => Some(&new.local.directory),
        // From `common.storage.filesystem.rules_directory`, which most configuration files for one machine have.
        (RuleStoreKind::Unset, _) if !old.local.directory.is_empty() => Some(&old.local.directory),
        _ => None,
    };
    directory.map(|path| RuleDirectory { path: path.into() })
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
