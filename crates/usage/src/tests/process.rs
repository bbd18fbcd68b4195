//! A process that only counts and reports usage.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use http::Request;
use larch_api::Tenancy;
use larch_role::{Amount, UsageItem, UsageMeter};
use larch_runtime::{Env, Scope};
use larch_store::{Backing, Store, StoreOptions};
use larch_telemetry::Registry;
use larch_testkit::sim::{SimStore, World};
use larch_types::Span;
use serde_json::Value;
use tower::ServiceExt;

use crate::UsageSettings;
use crate::compact::Compaction;
use crate::ledger::Ledger;
use crate::recorder::Recorder;
use crate::report::Reader;

pub(super) const MINUTE: Duration = Duration::from_mins(1);
pub(super) const DAY: Duration = Duration::from_hours(24);

pub(super) struct TestProcess {
    pub(super) env: Env,
    pub(super) meter: UsageMeter,
    pub(super) router: Router,
    recorder: Recorder,
    scope: Scope,
}

pub(super) fn client(env: &Env, store: &SimStore) -> Store {
    let backing = Backing::other(Arc::new(store.clone()));
    Store::new(backing, StoreOptions::default(), env.clone(), &Registry::default())
}

pub(super) fn compaction(world: &World, retention_days: i64) -> Compaction {
    let store = client(&world.env, &world.store);
    Compaction { env: world.env.clone(), store, retention: Span::from_days(retention_days) }
}

pub(super) fn stored(service: &str, key: &str) -> UsageItem {
    UsageItem::Stored { service: service.to_owned(), key: key.to_owned() }
}

/// The stored bytes of all tenants in the last 400 days, as a new process reports them.
pub(super) async fn stored_bytes(env: &Env, store: &SimStore) -> u64 {
    let from = &env.clock.now().minus(Span::from_days(399)).to_string()[..10];
    let reader = TestProcess::on(env, store);
    let report = reader.json(&format!("/cluster/usage?from={from}")).await;
    reader.kill();
    report["total"]["storedBytes"].as_u64().unwrap()
}

impl TestProcess {
    pub(super) fn start(world: &World) -> Self {
        Self::on(&world.env, &world.store)
    }

    pub(super) fn on(env: &Env, store: &SimStore) -> Self {
        Self::with_settings(env, store, &UsageSettings::default())
    }

    pub(super) fn with_settings(env: &Env, store: &SimStore, settings: &UsageSettings) -> Self {
        let store = client(env, store);
        let meter = UsageMeter::default();
        let scope = Scope::default();
        let ledger = Ledger::new(env.clone(), meter.clone(), settings.keep_queries);
        let recorder = Recorder::new(env.clone(), store.clone(), ledger, &Registry::default());
        let reader = Reader::new(env.clone(), store, recorder.clone(), settings.retention);
        let router = crate::http::routes(reader, Tenancy::Header);
        let writer = recorder.clone();
        let stop = scope.clone();
        scope.spawn("store usage", async move {
            stop.until_cancelled(Box::pin(writer.write_forever())).await;
        });
        Self { env: env.clone(), meter, router, recorder, scope }
    }

    pub(super) fn add(&self, tenant: &str, item: UsageItem, bytes: u64) {
        self.meter.add(self.env.clock.now(), &tenant.parse().unwrap(), item, Amount { bytes, count: 1 });
    }

    pub(super) fn push(&self, bytes: u64) {
        self.add("shop", stored("cart", "ci"), bytes);
    }

    pub(super) async fn stop(self) {
        self.recorder.write_last().await;
        self.kill();
    }

    pub(super) fn kill(self) {
        self.scope.cancel();
    }

    /// Asks as the tenant `shop`.
    pub(super) async fn get(&self, target: &str) -> (u16, String) {
        let request = Request::get(target).header("x-scope-orgid", "shop").body(Body::empty()).unwrap();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let status = response.status().as_u16();
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    pub(super) async fn json(&self, target: &str) -> Value {
        let (status, text) = self.get(target).await;
        assert_eq!(status, 200, "{target}: {text}");
        serde_json::from_str(&text).unwrap()
    }
}
