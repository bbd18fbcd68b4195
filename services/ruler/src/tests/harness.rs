//! Rulers that share a store, a query-frontend with prepared results, and a clock that jumps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use axum::Router;
use axum::body::Body;
use http::Request;
use http_body_util::BodyExt;
use larch_api::{SharedAuthority, Tenancy};
use larch_limits::LimitsSettings;
use larch_membership::{Members, ServiceKind};
use larch_proto::{InstantRequest, InstantResponse, InstantSample, Pair, PushRequest, SqlResponse};
use larch_role::{Host, Role, TenantLimits};
use larch_rpc::{CallError, LocalTransport, Pushes, Queries, TenantContext};
use larch_runtime::{Module, Scope, StopPhase};
use larch_settings::SharedSettings;
use larch_store::{Backing, Catalog, Deletes, Segments, Store, StoreOptions};
use larch_telemetry::Registry;
use larch_testkit::sim;
use larch_types::{Address, ErrorKind, NodeId, Timestamp};
use parking_lot::Mutex;
use serde_json::Value;

use crate::role::{Config, with_config};

/// The state that all rulers of a test share.
pub(super) struct TestCluster {
    pub(super) world: sim::World,
    local: LocalTransport,
    members: Members,
    store: Store,
    pub(super) frontend: Arc<Frontend>,
    pub(super) limits: LimitsSettings,
}

/// Answers queries with prepared results, but never those that contain `hangs`. Refuses pushes of the tenant `hostile`.
#[derive(Default)]
pub(super) struct Frontend {
    /// By query: the values of series with the label `series`. Other queries have no samples.
    results: Mutex<BTreeMap<String, BTreeMap<String, f64>>>,
    asked: Mutex<Vec<(String, Timestamp)>>,
    /// By statement: the JSON of its table. Other statements have no columns and no rows.
    tables: Mutex<BTreeMap<String, Result<String, CallError>>>,
    pub(super) statements: Mutex<Vec<InstantRequest>>,
    is_down: Mutex<bool>,
    pub(super) pushed: Mutex<Vec<String>>,
}

/// One ruler.
pub(super) struct Node {
    router: Router,
    modules: Vec<Arc<dyn Module>>,
    scope: Scope,
}

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) text: String,
}

impl Answer {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }
}

pub(super) fn with_cluster(test: impl AsyncFnOnce(TestCluster)) {
    let ((), _) = sim::run(7, |world| async {
        let local = LocalTransport::new();
        let members = Members::default();
        let backing = Backing::other(Arc::new(world.store.clone()));
        let store = Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default());
        let frontend = Arc::new(Frontend::default());
        let address: Address = "frontend:1".parse().unwrap();
        local.add_queries(address.clone(), Arc::clone(&frontend) as _);
        local.add_pushes(address.clone(), Arc::clone(&frontend) as _);
        for (kind, node) in [(ServiceKind::WorkQueue, 1), (ServiceKind::Distributor, 2)] {
            members.join(kind, NodeId::from_u128(node), address.clone());
        }
        let limits = LimitsSettings::default();
        test(TestCluster { world, local, members, store, frontend, limits }).await;
    });
}

impl TestCluster {
    pub(super) async fn start(&self, address: &str, config: Config) -> Node {
        self.start_on(address, config, sim::SimDir::new(0)).await
    }

    /// Starts a ruler that notes its crashes in this directory.
    pub(super) async fn start_on(&self, address: &str, config: Config, crashes: sim::SimDir) -> Node {
        let env = self.world.env.clone();
        let metrics = Registry::default();
        let catalog = Catalog::new(self.store.clone(), env.clone(), &metrics);
        let host = Host {
            env,
            metrics: metrics.clone(),
            settings: Arc::new(settings()),
            limits: TenantLimits::new(self.limits.clone(), Default::default()),
            tenancy: Tenancy::new(true, "fake").unwrap(),
            usage: Default::default(),
            open_dir: Arc::new(move |path| {
                Ok(Arc::new(if path.ends_with(".crashes") { crashes.clone() } else { sim::SimDir::new(0) }))
            }),
            segments: Segments::new(catalog.clone(), &Default::default(), &metrics),
            catalog,
            deletes: Deletes::new(self.store.clone(), self.world.env.clone()),
            store: self.store.clone(),
            transport: Arc::new(self.local.clone()),
            local: self.local.clone(),
            members: self.members.clone(),
            here: address.parse().unwrap(),
        };
        let service = with_config(config).build(&host).unwrap();
        let scope = Scope::default();
        for module in &service.modules {
            module.start(&scope).await.unwrap();
        }
        Node { router: service.http, modules: service.modules, scope }
    }

    pub(super) async fn wait(&self, minutes: u64) {
        self.world.env.sleep(Duration::from_secs(60 * minutes)).await;
    }
}

impl Frontend {
    /// Sets the result of a query: `web=5 db=1`.
    pub(super) fn set(&self, query: &str, samples: &str) {
        let mut series = BTreeMap::new();
        for sample in samples.split_whitespace() {
            let (name, value) = sample.split_once('=').unwrap();
            series.insert(name.to_owned(), value.parse().unwrap());
        }
        self.results.lock().insert(query.to_owned(), series);
    }

    pub(super) fn set_table(&self, statement: &str, table: Result<String, CallError>) {
        self.tables.lock().insert(statement.to_owned(), table);
    }

    pub(super) fn set_down(&self, is_down: bool) {
        *self.is_down.lock() = is_down;
    }

    /// All queries so far, with their times.
    pub(super) fn take_asked(&self) -> Vec<(String, Timestamp)> {
        std::mem::take(&mut *self.asked.lock())
    }
}

#[async_trait]
impl Queries for Frontend {
    async fn instant(&self, _: TenantContext, request: InstantRequest) -> Result<InstantResponse, CallError> {
        if *self.is_down.lock() {
            return Err(CallError::new(ErrorKind::Internal, "broken"));
        }
        self.asked.lock().push((request.query.clone(), request.time));
        if request.query.contains("hangs") {
            std::future::pending::<()>().await;
        }
        let series = self.results.lock().get(&request.query).cloned().unwrap_or_default();
        let sample = |(name, value): (String, f64)| InstantSample {
            labels: vec![Pair { name: "series".into(), value: name.into() }],
            value,
        };
        Ok(InstantResponse { samples: series.into_iter().map(sample).collect() })
    }

    async fn sql(&self, _: TenantContext, request: InstantRequest) -> Result<SqlResponse, CallError> {
        self.statements.lock().push(request.clone());
        if request.query.contains("hangs") {
            std::future::pending::<()>().await;
        }
        let table = self.tables.lock().get(&request.query).cloned().transpose()?;
        Ok(SqlResponse { table: table.unwrap_or_else(|| r#"{"columns":[],"rows":[]}"#.to_owned()).into() })
    }
}

#[async_trait]
impl Pushes for Frontend {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError> {
        if context.tenant.as_str() == "hostile" {
            return Err(CallError::new(ErrorKind::TooMany, "rate limit"));
        }
        self.pushed.lock().push(String::from_utf8_lossy(&request.body).into_owned());
        Ok(())
    }
}

impl Node {
    /// The same ruler, for requests of this caller.
    pub(super) fn for_caller(&self, authority: SharedAuthority) -> Self {
        let router = self.router.clone().layer(axum::Extension(authority));
        Self { router, modules: Vec::new(), scope: Scope::default() }
    }

    pub(super) async fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        self.send_as("acme", method, path, body).await
    }

    pub(super) async fn send_as(&self, tenant: &str, method: &str, path: &str, body: &str) -> Answer {
        let request = Request::builder().method(method).uri(path).header("x-scope-orgid", tenant);
        let request = request.body(Body::from(body.to_owned())).unwrap();
        let response = tower::ServiceExt::oneshot(self.router.clone(), request).await.unwrap();
        let status = response.status().as_u16();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        Answer { status, text: String::from_utf8(body.to_vec()).unwrap() }
    }

    pub(super) async fn get(&self, path: &str) -> Answer {
        self.send("GET", path, "").await
    }

    /// Alerts as `name/series state since`, sorted.
    pub(super) async fn alerts(&self) -> Vec<String> {
        let answer = self.get("/prometheus/api/v1/alerts").await.json();
        let mut alerts = Vec::new();
        for alert in answer["data"]["alerts"].as_array().unwrap() {
            let labels = &alert["labels"];
            let text = |value: &Value| value.as_str().unwrap().to_owned();
            alerts.push(format!(
                "{}/{} {} {}",
                text(&labels["alertname"]),
                text(&labels["series"]),
                text(&alert["state"]),
                text(&alert["activeAt"])
            ));
        }
        alerts.sort();
        alerts
    }

    /// Stops without a word, like a killed process.
    pub(super) async fn kill(self, cluster: &TestCluster) {
        self.scope.cancel();
        drop(self.scope.close(Duration::ZERO).await);
        // Tests kill only rulers that are alone. The others notice that it is gone.
        for member in cluster.members.view().of(ServiceKind::Ruler) {
            cluster.members.leave(ServiceKind::Ruler, member.node);
        }
    }

    pub(super) async fn stop(self) {
        for phase in StopPhase::ALL {
            for module in &self.modules {
                module.stop(phase).await;
            }
        }
        self.scope.close(Duration::from_secs(100)).await.unwrap();
    }
}

fn settings() -> SharedSettings {
    SharedSettings {
        top: Default::default(),
        server: Default::default(),
        common: Default::default(),
        memberlist: Default::default(),
        tracing: Default::default(),
        limits: Default::default(),
        operational: Default::default(),
        runtime_config: Default::default(),
        schema: Default::default(),
        storage: Default::default(),
        chunk_store: Default::default(),
        ingester_client: Default::default(),
        serves_grpc: false,
        has_bucket: false,
        has_access: false,
        runs_all: true,
    }
}
