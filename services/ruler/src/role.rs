//! Configures and builds the ruler role.

use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use axum::Router;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use larch_membership::ServiceKind;
use larch_proto::GroupsResponse;
use larch_role::{Host, OverviewPart, Role, Service};
use larch_rpc::{CallError, Rules, TenantContext};
use larch_runtime::{Module, Scope, StartError, StopPhase};
use larch_settings::Blocks;
use larch_types::ErrorKind;

use crate::http::{routes, shown_groups};
use crate::orphans::keep_adopting;
use crate::ruler::{Ruler, rule_directory};
use crate::settings::{RulerSettings, RulerStorageSettings};
use crate::sync::keep_synced;
use crate::work::IsStopped;

/// Configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub ruler: RulerSettings,
    pub storage: RulerStorageSettings,
}

/// Name in `-target` and `/services`.
const NAME: &str = "ruler";

/// Creates the role without a configuration.
pub fn role() -> Box<dyn Role> {
    Box::new(RulerRole::default())
}

/// Creates the role with the settings of a test.
#[cfg(test)]
pub(crate) fn with_config(config: Config) -> impl Role {
    RulerRole { config }
}

#[derive(Debug, Default)]
struct RulerRole {
    config: Config,
}

impl Role for RulerRole {
    fn name(&self) -> &'static str {
        NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config = Config { ruler: blocks.section("ruler"), storage: blocks.section("ruler_storage") };
    }

    fn verify(&self) -> BoxFuture<'static, Result<(), StartError>> {
        let directory = rule_directory(&self.config.ruler, &self.config.storage);
        Box::pin(async move {
            let Some(directory) = directory else { return Ok(()) };
            directory.verify().await.map_err(|error| StartError::caused_by("check the rule files", error))
        })
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let ruler = Arc::new(Ruler::new(host, &self.config.ruler, &self.config.storage)?);
        let http = if self.config.ruler.enable_api { routes(Arc::clone(&ruler)) } else { Router::new() };
        let states = Arc::new(RuleStates(Arc::clone(&ruler)));
        let grpc = host.grpc_services().rules(Arc::clone(&states) as _).into_routes();
        let overview = vec![overview(Arc::clone(&ruler))];
        let module = RulerModule { host: host.clone(), ruler, states, scope: OnceLock::new() };
        Ok(Service {
            modules: vec![Arc::new(module)],
            http,
            // The server handles unknown calls for all roles.
            grpc: grpc.into_axum_router().reset_fallback(),
            overview,
            ..Service::default()
        })
    }
}

fn overview(ruler: Arc<Ruler>) -> OverviewPart {
    Box::new(move |request, response| {
        response.writes_alert_history = ruler.settings.alert_history;
        for group in request.tenant.iter().flat_map(|tenant| ruler.groups_of(tenant)) {
            response.rule_groups.push(group.id.ring_key().as_u32().into());
        }
    })
}

/// Answers other rulers.
struct RuleStates(Arc<Ruler>);

#[async_trait]
impl Rules for RuleStates {
    async fn groups(&self, context: TenantContext) -> Result<GroupsResponse, CallError> {
        let groups = self.0.groups_of(&context.tenant);
        if groups.is_empty() {
            // The tenant may have got its first rules through another ruler.
            self.0.touch(&context.tenant);
        }
        let shown = move |_: IsStopped<'_>| serde_json::json!(shown_groups(&groups)).to_string();
        match self.0.requests.workers.run(&context.tenant, shown).await {
            Ok(text) => Ok(GroupsResponse { groups: Bytes::from(text) }),
            Err(error) => Err(CallError::new(ErrorKind::Internal, error.to_string())),
        }
    }
}

/// The ruler as a part of the process.
struct RulerModule {
    host: Host,
    ruler: Arc<Ruler>,
    states: Arc<RuleStates>,
    scope: OnceLock<Scope>,
}

impl RulerModule {
    async fn run(&self, scope: &Scope) -> Result<(), StartError> {
        let host = &self.host;
        let ruler = &self.ruler;
        // A module starts once.
        drop(self.scope.set(scope.clone()));
        ruler.remote.start(scope).await?;
        ruler.notifier.start(scope);
        ruler.history.start(scope);
        host.local.add_rules(host.here.clone(), Arc::clone(&self.states) as _);
        host.members.join(ServiceKind::Ruler, ruler.node, host.here.clone());
        scope.spawn("rule-sync", keep_synced(Arc::clone(ruler), scope.clone()));
        if ruler.settings.enable_sharding && ruler.rules.is_directory() {
            scope.spawn("rule-orphans", keep_adopting(Arc::clone(ruler), scope.clone()));
        }
        Ok(())
    }
}

impl Module for RulerModule {
    fn name(&self) -> &'static str {
        NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.run(scope))
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        match phase {
            // Others take over the groups. Later, the query-frontend of this process refuses their queries, which must
            // not look like a failure of the rules.
            StopPhase::Withdraw => {
                if let Some(scope) = self.scope.get() {
                    scope.cancel();
                }
                self.host.members.leave(ServiceKind::Ruler, self.ruler.node);
            }
            // A group that is still marked when the process ends would be blamed for a crash.
            StopPhase::Drain => {
                let groups: Vec<_> = self.ruler.groups.lock().values().cloned().collect();
                return Box::pin(async move {
                    for group in groups {
                        group.stop().await;
                    }
                });
            }
            StopPhase::Close => self.host.local.remove(&self.host.here),
            StopPhase::Refuse | StopPhase::Flush | StopPhase::Leave => {}
        }
        Box::pin(async {})
    }
}
