//! Usage as a module of the process: builds its parts, and runs their background work.

use std::sync::Arc;

use axum::Router;
use futures_util::future::BoxFuture;
use larch_role::Host;
use larch_runtime::{Module, Scope, StartError, StopPhase};

use crate::compact::Compaction;
use crate::http;
use crate::ledger::Ledger;
use crate::recorder::Recorder;
use crate::report::Reader;
use crate::settings::UsageSettings;

/// Stores and reports usage. Every process has it, but writes only if its roles have counted something.
pub struct Usage {
    recorder: Recorder,
    /// `None` in a process without a compactor.
    compaction: Option<Arc<Compaction>>,
    routes: Router,
}

impl Usage {
    /// Starts nothing.
    pub fn new(host: &Host, settings: &UsageSettings, compacts: bool) -> Self {
        let Host { env, store, metrics, .. } = host;
        let ledger = Ledger::new(env.clone(), host.usage.clone(), settings.keep_queries);
        // The last write must not wait behind uploads.
        let recorder = Recorder::new(env.clone(), store.with_own_slots(), ledger, metrics);
        let compaction = Compaction { env: env.clone(), store: store.clone(), retention: settings.retention };
        let reader = Reader::new(env.clone(), store.clone(), recorder.clone(), settings.retention);
        let routes = http::routes(reader, host.tenancy.clone());
        Self { recorder, compaction: compacts.then(|| Arc::new(compaction)), routes }
    }

    pub fn routes(&self) -> Router {
        self.routes.clone()
    }
}

impl Module for Usage {
    fn name(&self) -> &'static str {
        "usage"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        let recorder = self.recorder.clone();
        let stop = scope.clone();
        scope.spawn("store usage", async move {
            stop.until_cancelled(Box::pin(recorder.write_forever())).await;
        });
        if let Some(compaction) = self.compaction.clone() {
            let stop = scope.clone();
            scope.spawn("compact usage", async move {
                stop.until_cancelled(Box::pin(compaction.run_forever())).await;
            });
        }
        Box::pin(async { Ok(()) })
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if phase == StopPhase::Flush {
                self.recorder.write_last().await;
            }
        })
    }
}
