//! `-demo`: a server in a temporary directory that writes the logs of an invented shop to itself.

mod shop;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::CONTENT_TYPE;
use http::{Request, StatusCode};
use larch_api::{ORG_ID, OpenAuthority, SharedAuthority};
use larch_config::Arguments;
use larch_role::Host;
use larch_routes::pushes::LOKI_PUSH;
use larch_routes::rules::SET_GROUP;
use larch_runtime::{Module, Scope, Server, StartError, StopPhase};
use larch_store::Backend;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tempfile::TempDir;
use tower::ServiceExt;
use tracing::warn;

use self::shop::{Line, Shop};
use crate::console::print;
use crate::loaded::LoadedSettings;
use crate::program::Program;

/// About a megabyte, which is below the default burst of a tenant.
const LINES_PER_PUSH: usize = 4000;
const LIVE_PUSH_EVERY: Duration = Duration::from_millis(500);
/// The history is larger than the default burst, so some pushes must wait.
const TRIES: u32 = 100;
const RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_ERROR_BYTES: usize = 1 << 20;

const RULE_GROUPS: [&str; 2] = [
    r#"name: payments
interval: 5s
rules:
  - alert: PaymentErrors
    expr: sum by (version) (count_over_time({service_name="payments"} | json level, version | level="error" [30m])) > 100
    labels: {severity: page}
    annotations:
      summary: Version {{ $labels.version }} of payments has logged {{ $value }} errors in 30 minutes.
  - alert: CheckoutFailing
    expr: sum(count_over_time({service_name="checkout"} |= "order failed" [2m])) > 20
    for: 1m
    labels: {severity: page}
    annotations:
      summary: Customers cannot place their orders.
"#,
    r#"name: edge
interval: 5s
rules:
  - alert: GatewaySilent
    expr: absent_over_time({service_name="gateway"} [5m])
    labels: {severity: ticket}
    annotations:
      summary: The gateway has logged no request for five minutes.
"#,
];

/// Writes the history while the process starts, and new lines until it stops.
pub(crate) struct Demo {
    client: Client,
    server: Arc<Server>,
    scope: Mutex<Option<Scope>>,
}

/// Calls the routes of this process's roles behind access control, so that it needs no credential.
#[derive(Clone)]
struct Client {
    host: Host,
    routes: Router,
}

/// Creates the directory, and adds the settings of the demo to the arguments. Dropping the result removes the directory.
pub(crate) fn prepare(arguments: &mut Arguments) -> Result<TempDir, String> {
    let failed = |error| format!("-demo cannot create a temporary directory: {error}");
    let parent = std::env::temp_dir().canonicalize().map_err(failed)?;
    let directory = tempfile::Builder::new().prefix("larch-demo-").tempdir_in(parent).map_err(failed)?;
    arguments.settings.insert(0, ("ruler.alert-history".to_owned(), "true".to_owned()));
    // Each query and each evaluation of a rule logs a line, which would push the invitation off the screen.
    arguments.settings.insert(0, ("log.level".to_owned(), "warn".to_owned()));
    arguments.settings.push(("common.path-prefix".to_owned(), directory.path().display().to_string()));
    Ok(directory)
}

/// Invented lines must never reach real data, and real rows must never be uploaded to the temporary directory.
pub(crate) fn check_isolation(
    program: &Program,
    loaded: &LoadedSettings,
    directory: &Path,
) -> Result<(), String> {
    let settings = &loaded.shared;
    if !settings.runs_all || settings.has_cluster() {
        return Err(
            "-demo runs all roles in one process: start larch without -target and memberlist".to_owned()
        );
    }
    let store = Backend::choose(&settings.common.storage, &settings.storage, &settings.schema);
    let location = store.and_then(|store| store.location()).map_err(|error| error.to_string())?;
    let mut places = program.roles.iter().filter_map(|role| role.data_directory()).chain(location.as_deref());
    match places.find(|place| !place.contains(&*directory.to_string_lossy())) {
        Some(place) => {
            Err(format!("-demo keeps its data in a temporary directory: remove the setting for {place}"))
        }
        None => Ok(()),
    }
}

impl Demo {
    pub(crate) fn new(host: &Host, routes: Router, server: Arc<Server>) -> Self {
        Self { client: Client { host: host.clone(), routes }, server, scope: Mutex::default() }
    }

    async fn run(&self, scope: &Scope) -> Result<(), String> {
        let env = &self.client.host.env;
        let seed = env.random.next_u64();
        let started = env.clock.now();
        let invent = env.compute(move || {
            let mut shop = Shop::new(seed, started);
            let pushes = Vec::from_iter(shop.run_until(started).chunks(LINES_PER_PUSH).map(encode_push));
            (shop, pushes)
        });
        let (shop, pushes) = invent.await.map_err(|_| "inventing the lines has failed")?;
        for push in pushes {
            self.client.push(push).await?;
        }
        for group in RULE_GROUPS {
            self.client
                .post(&SET_GROUP.path.replace("{namespace}", "shop"), "application/yaml", group.into())
                .await?;
        }
        let client = self.client.clone();
        let live = scope.child();
        *self.scope.lock() = Some(live.clone());
        scope.spawn("demo", async move {
            live.until_cancelled(Box::pin(client.push_live(shop))).await;
        });
        self.invite();
        Ok(())
    }

    fn invite(&self) {
        let settings = &self.client.host.settings.server;
        let Some(address) = self.server.address() else { return };
        let is_local = address.ip().is_loopback() || address.ip().is_unspecified();
        let host = if is_local { format!("localhost:{}", address.port()) } else { address.to_string() };
        let scheme = if settings.http_tls_config.is_enabled() { "https" } else { "http" };
        let prefix = settings.http_path_prefix.trim_end_matches('/');
        print(&format!(
            "\nOpen {scheme}://{host}{prefix}/ui/ to see the logs of a small shop. Why did orders fail a few minutes ago?\n\
             Ctrl+C stops the demo and removes its data.\n\n"
        ));
    }
}

impl Module for Demo {
    fn name(&self) -> &'static str {
        "demo"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async { self.run(scope).await.map_err(StartError::new) })
    }

    fn stop(&self, _: StopPhase) -> BoxFuture<'_, ()> {
        // In the first phase, before the roles refuse pushes.
        if let Some(live) = self.scope.lock().take() {
            live.cancel();
        }
        Box::pin(async {})
    }
}

impl Client {
    async fn push_live(&self, mut shop: Shop) {
        let env = &self.host.env;
        loop {
            env.sleep(LIVE_PUSH_EVERY).await;
            // Visits end within a second, so no line lies in the future.
            let lines = shop.run_until(env.clock.now().minus(Duration::from_secs(1).into()));
            for lines in lines.chunks(LINES_PER_PUSH) {
                if let Err(error) = self.push(encode_push(lines)).await {
                    warn!(error, "lines of the demo are lost");
                }
            }
        }
    }

    async fn push(&self, body: Bytes) -> Result<(), String> {
        self.post(LOKI_PUSH.path, "application/json", body).await
    }

    async fn post(&self, path: &str, content_type: &str, body: Bytes) -> Result<(), String> {
        let mut tries = 0;
        loop {
            let request = Request::post(path)
                .header(CONTENT_TYPE, content_type)
                .header(ORG_ID, &self.host.settings.top.no_auth_tenant)
                .extension(Arc::new(OpenAuthority) as SharedAuthority)
                .body(Body::from(body.clone()));
            let Ok(response) = self.routes.clone().oneshot(request.map_err(|error| error.to_string())?).await;
            let status = response.status();
            if status.is_success() {
                return Ok(());
            }
            tries += 1;
            if tries == TRIES
                || !matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE)
            {
                let text = to_bytes(response.into_body(), MAX_ERROR_BYTES).await.unwrap_or_default();
                return Err(format!(
                    "{path} has answered {status}: {}",
                    String::from_utf8_lossy(&text).trim()
                ));
            }
            self.host.env.sleep(RETRY_DELAY).await;
        }
    }
}

fn encode_push(lines: &[Line]) -> Bytes {
    let mut streams: BTreeMap<(&str, u64), Vec<Value>> = BTreeMap::new();
    for line in lines {
        let mut metadata = json!({"trace_id": line.trace_id});
        if let Some(level) = line.level {
            metadata["level"] = level.into();
        }
        let row = json!([line.time.nanos().to_string(), line.text, metadata]);
        streams.entry((line.service, line.pod)).or_default().push(row);
    }
    let mut encoded = Vec::new();
    for ((service, pod), rows) in streams {
        let namespace = match service {
            "gateway" => "edge",
            "postgres" => "data",
            _ => "shop",
        };
        let labels = json!({"service_name": service, "env": "prod", "namespace": namespace, "pod": format!("{service}-{pod}")});
        encoded.push(format!(r#"{{"stream":{labels},"values":{}}}"#, Value::Array(rows)));
    }
    format!(r#"{{"streams":[{}]}}"#, encoded.join(",")).into()
}
