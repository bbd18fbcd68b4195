//! Access control as a module of the process: builds its parts, and runs their background work.

use std::sync::Arc;

use arc_swap::ArcSwap;
use axum::Router;
use futures_util::future::{BoxFuture, join};
use http::Method;
use larch_role::Host;
use larch_routes::find;
use larch_runtime::{FileWatch, Guard, Module, Routes, Scope, StartError, StopPhase, spawn_job};
use larch_telemetry::Spec;
use larch_types::TenantId;
use tracing::{debug, warn};

use crate::api;
use crate::audit::Audit;
use crate::authenticate::Authenticator;
use crate::budget::Budgets;
use crate::caller::CallerApi;
use crate::file::AccessFile;
use crate::guard::{Gatekeeper, refuse_remote_operations, route_of};
use crate::login::{KeyLogins, Login};
use crate::oidc::Provider;
use crate::password::PasswordChecker;
use crate::settings::AccessSettings;
use crate::stored::StoredCredentials;
use crate::sweep::{SWEEP_EVERY, Sweep};

const DENIALS: Spec<1> = Spec {
    name: "larch_access_denials_total",
    help: "Requests that access control has refused. The reason `unavailable` means that it could not decide.",
    labels: ["reason"],
};

/// The access layer of a process.
pub struct Access {
    host: Host,
    settings: AccessSettings,
    /// Whether this process deletes expired objects.
    sweeps: bool,
    /// `None` while access control is off.
    keeper: Option<Arc<Gatekeeper>>,
}

impl Access {
    /// Reads the access file, and starts nothing. `former_tenant` has the rows of a process that ran without tenants.
    pub fn new(
        host: &Host,
        settings: AccessSettings,
        former_tenant: Option<TenantId>,
        sweeps: bool,
    ) -> Result<Self, StartError> {
        FileWatch::declare(&host.metrics);
        host.metrics.counter(DENIALS);
        Audit::declare(&host.metrics);
        let keeper =
            settings.is_enabled().then(|| build(host, &settings, former_tenant)).transpose()?.map(Arc::new);
        Ok(Self { host: host.clone(), settings, sweeps, keeper })
    }

    pub fn is_enabled(&self) -> bool {
        self.keeper.is_some()
    }

    /// Keys, `whoami` and the login. They belong with the operational pages, which links may lead to.
    pub fn routes(&self) -> Router {
        let caller = CallerApi::new(self.host.clone(), self.keeper.clone()).routes();
        let Some(keeper) = &self.keeper else {
            return api::routes_without_access().merge(Login::routes_when_off()).merge(caller);
        };
        let login = keeper.authenticator.login.as_ref().map_or_else(Login::routes_when_off, Login::routes);
        api::routes(Arc::clone(keeper)).merge(login).merge(caller)
    }

    /// Puts the guard in front of the routes of a port. Fails if one of them has no role.
    pub fn protect(&self, routes: Routes) -> Result<Routes, StartError> {
        let paths = routes.paths();
        if let Some(path) = paths.iter().find(|path| find(path, &Method::GET).is_none()) {
            return Err(StartError::new(format!(
                "the route {path} has no role: declare it in crates/routes"
            )));
        }
        debug!(routes = paths.join(" "), "each route has a role");
        Ok(Routes { guard: self.guard(), ..routes })
    }

    fn guard(&self) -> Option<Guard> {
        if self.settings.allow_remote_operations {
            return None;
        }
        let keeper = self.keeper.clone();
        let prefix = self.host.settings.server.http_path_prefix.trim_end_matches('/').to_owned();
        Some(Arc::new(move |request, next| {
            let route = route_of(&request, &prefix);
            let keeper = keeper.clone();
            Box::pin(async move {
                match keeper {
                    Some(keeper) => Box::pin(keeper.guard(&route, request, next)).await,
                    None => refuse_remote_operations(&route, request, next).await,
                }
            })
        }))
    }

    async fn start(&self, keeper: &Arc<Gatekeeper>, scope: &Scope) -> Result<(), StartError> {
        let Host { env, metrics, store, .. } = &self.host;
        let audit = &keeper.audit;
        audit.start(scope).await?;
        if let Some(provider) = &keeper.authenticator.provider {
            provider.start(scope);
        }

        let file = Arc::clone(&keeper.authenticator.file);
        let settings = self.settings.clone();
        let reload = move || AccessFile::read(&settings.file).map(|new| file.store(Arc::new(new)));
        FileWatch::new(env, metrics, "access", vec![self.settings.file.clone().into()], reload).spawn(scope);

        let keeper = Arc::clone(keeper);
        let stop = scope.clone();
        scope.spawn("follow revocations and budgets", async move {
            let work = join(keeper.authenticator.stored.refresh_forever(), keeper.budgets.save_forever());
            stop.until_cancelled(Box::pin(work)).await;
        });
        if self.sweeps {
            spawn_job(scope, env, SWEEP_EVERY, Sweep { store: store.clone() });
            audit.start_retention(scope);
        }
        Ok(())
    }
}

fn build(
    host: &Host,
    settings: &AccessSettings,
    former_tenant: Option<TenantId>,
) -> Result<Gatekeeper, StartError> {
    let Host { env, store, .. } = host;
    let file = AccessFile::read(&settings.file)
        .map_err(|reason| StartError::new(format!("access.file: {reason}")))?;
    let provider = Provider::new(&settings.oidc, env)?.map(Arc::new);
    if file.has_people() && provider.is_none() {
        warn!("groups, subjects and everyone in the access file have no effect without access.oidc.issuer");
    }
    let file = Arc::new(ArcSwap::from_pointee(file));
    let stored = Arc::new(StoredCredentials::new(env.clone(), store.with_own_slots()));
    let login = match &provider {
        Some(provider) => Login::new(&settings.oidc, env, provider, &file)?.map(Arc::new),
        None => None,
    };
    let audit = Arc::new(Audit::new(&settings.audit, host, &file)?);
    if former_tenant.is_some() && audit.tenant() == former_tenant.as_ref() {
        return Err(StartError::new(
            "access.audit.tenant is no_auth_tenant, which has the rows from before access control; choose another",
        ));
    }
    Ok(Gatekeeper {
        authenticator: Arc::new(Authenticator {
            env: env.clone(),
            key_logins: KeyLogins::new(env.clone(), Arc::clone(&file)),
            file,
            stored,
            passwords: PasswordChecker::new(env.clone()),
            provider,
            login,
            audit_tenant: audit.tenant().cloned(),
        }),
        budgets: Arc::new(Budgets::new(env.clone(), store.with_own_slots())),
        audit,
        former_tenant,
        denials: host.metrics.counter(DENIALS),
    })
}

impl Module for Access {
    fn name(&self) -> &'static str {
        "access"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async {
            let Some(keeper) = &self.keeper else { return Ok(()) };
            self.start(keeper, scope).await
        })
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(keeper) = &self.keeper else { return };
            if phase == StopPhase::Flush {
                keeper.budgets.save().await;
            }
            keeper.audit.stop(phase).await;
        })
    }
}
