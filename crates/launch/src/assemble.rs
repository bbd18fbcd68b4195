//! Creates all parts of a process and connects them, without starting anything.

use std::path::Path;
use std::sync::Arc;

use axum::Router;
use larch_access::Access;
use larch_admin::{ConfigPages, RingPages, home_page, tenant_page};
use larch_api::Tenancy;
use larch_config::Effective;
use larch_membership::Gossip;
use larch_proxy::Forwarder;
use larch_role::{Host, OpenDir, ProcessOverview, Service, TenantLimits, UsageMeter};
use larch_routes::login::{BEGIN_LOGIN, FINISH_LOGIN, UI, UI_WITHOUT_SLASH};
use larch_routes::operations::HOME;
use larch_rpc::LocalTransport;
use larch_runtime::{AdminPages, Env, MemberTrust, Process, Routes, Server, StartError};
use larch_settings::SharedSettings;
use larch_store::{Backend, Backing, Catalog, Deletes, OpenError, Segments, Store, StoreOptions};
use larch_telemetry::{LevelHandle, Registry};
use larch_types::TenantId;
use larch_usage::{Usage, UsageSettings};
use larch_wal::{Dir, OsDir};

use crate::cluster::{Announcement, find_place};
use crate::demo::Demo;
use crate::grpc_health;
use crate::inputs::{client_routes, extra_ports, front};
use crate::loaded::LoadedSettings;
use crate::overrides::OverridesModule;
use crate::program::Program;
use crate::secret::Secrets;
use crate::segment_cache::SegmentCache;
use crate::store_change::StoreCheck;
use crate::store_match::StoreMatch;
use crate::version;

/// The page of the web interface, and the ways to it. A provider sends the browser back to the callback, which checks that
/// this browser has begun the login.
const ENTRANCES: &[&str] = &[HOME.path, UI_WITHOUT_SLASH.path, UI.path, BEGIN_LOGIN.path, FINISH_LOGIN.path];

/// The kind of object store in the settings.
pub(crate) fn choose_store(settings: &SharedSettings) -> Result<Backend, OpenError> {
    Backend::choose(&settings.common.storage, &settings.storage, &settings.schema)
}

/// Opens the object store in the settings.
pub(crate) fn open_store(loaded: &LoadedSettings, metrics: &Registry) -> Result<Backing, StartError> {
    let variable = |name: &str| loaded.environment.get(name).map(str::to_owned);
    choose_store(&loaded.shared)
        .and_then(|backend| backend.open(&variable, metrics))
        .map_err(|error| StartError::caused_by("open the object store", error))
}

/// Creates the process with its roles, servers and pages.
pub(crate) fn assemble(
    program: &Program,
    mut loaded: LoadedSettings,
    env: &Env,
    metrics: &Registry,
    level: Option<LevelHandle>,
    backing: Backing,
) -> Result<Process, StartError> {
    let limits = loaded.tenant_limits();
    let overrides = OverridesModule::new(&loaded, limits.clone(), env.clone(), metrics);
    let store = Store::new(backing, store_options(&loaded.shared, &limits)?, env.clone(), metrics);
    let catalog = Catalog::new(store.clone(), env.clone(), metrics);
    let (tenancy, former_tenant) = choose_tenancy(&mut loaded)?;
    let settings = Arc::new(loaded.shared);
    let local = LocalTransport::new();
    let place = find_place(&settings, env, &local)?;
    let host = Host {
        env: env.clone(),
        metrics: metrics.clone(),
        settings: Arc::clone(&settings),
        limits,
        tenancy,
        usage: UsageMeter::default(),
        open_dir: open_on_disk(),
        segments: Segments::new(catalog.clone(), &settings.chunk_store, metrics),
        catalog,
        deletes: Deletes::new(store.clone(), env.clone()),
        store,
        transport: place.transport,
        local,
        members: place.members,
        here: place.here,
    };
    let announcement = Announcement::new(&host, place.gossip.clone(), &program.role_names());
    let process = Process::new(env.clone());
    let store_check = StoreCheck::new(program, &host, loaded.config_file)?;
    let roles = build_roles(program, &host, &loaded.usage)?;
    let sweeps = program.role_names().contains(&"compactor");
    let access = Arc::new(Access::new(&host, loaded.access, former_tenant, sweeps)?);
    let admin = operational_pages(&host, &process, loaded.effective, level).merge(access.routes());
    let forwarder = Forwarder::new(&host);
    let server = add_http(&process, &host, &access, http_routes(program, &host, &roles, &forwarder, admin))?;
    // Before all modules that use the store.
    if let Some(check) = store_check {
        process.add(Arc::new(check));
    }
    process.add(forwarder.clone());
    // Gossip starts before the roles, so that they know the cluster.
    add_gossip(&process, program, &host, place.gossip);
    process.add(Arc::new(overrides));
    for module in roles.modules {
        process.add(module);
    }
    if settings.serves_grpc || settings.has_cluster() {
        let for_clients = roles.grpc_for_clients.merge(forwarder.grpc_routes(&program.role_names()));
        let grpc = grpc_server(&host, &process, &access, for_clients, roles.grpc)?;
        process.add(Arc::new(grpc.on(place.grpc_socket).with_budget_of(&server)));
    }
    process.add(Arc::new(announcement));
    if loaded.is_demo {
        process.add(Arc::new(Demo::new(&host, roles.http.merge(roles.http_self_bounded), server)));
    }
    Ok(process)
}

fn open_on_disk() -> OpenDir {
    Arc::new(|path: &Path| OsDir::open(path).map(|dir| Arc::new(dir) as Arc<dyn Dir>))
}

fn http_routes(
    program: &Program,
    host: &Host,
    roles: &Service,
    forwarder: &Arc<Forwarder>,
    admin: Router,
) -> Routes {
    Routes {
        admin: admin.merge(program.pages.clone()),
        entrances: ENTRANCES,
        data: roles.http.clone().merge(tenant_page(host)),
        // Receivers bound the size of forwarded bodies.
        self_bounded: roles.http_self_bounded.clone().merge(forwarder.routes(&program.role_names())),
        front: Some(front(&host.settings.server)),
        ..Routes::default()
    }
}

/// The HTTP server starts early, so that operators can watch the process while the other parts start.
fn add_http(
    process: &Process,
    host: &Host,
    access: &Arc<Access>,
    routes: Routes,
) -> Result<Arc<Server>, StartError> {
    if access.is_enabled() {
        process.add(access.clone());
    }
    let routes = access.protect(routes)?;
    let server = Server::http(host.settings.server.clone(), host.env.clone(), host.metrics.clone(), routes);
    let server =
        Arc::new(server.trusting(member_trust(host)).with_extra_ports(extra_ports(&host.settings.server)));
    process.add(server.clone());
    Ok(server)
}

/// Adds gossip, after the secret that it needs and before the check that reads it.
fn add_gossip(process: &Process, program: &Program, host: &Host, gossip: Option<Gossip>) {
    let Some(gossip) = gossip else { return };
    process.add(Arc::new(Secrets::new(host)));
    process.add(Arc::new(gossip));
    if let Some(check) = StoreMatch::new(host, &program.role_names()) {
        process.add(Arc::new(check));
    }
}

/// Access control turns tenants on. Also returns the one tenant that the process would have without it.
fn choose_tenancy(loaded: &mut LoadedSettings) -> Result<(Tenancy, Option<TenantId>), StartError> {
    let top = &mut loaded.shared.top;
    let tenancy = Tenancy::new(top.auth_enabled, &top.no_auth_tenant)
        .map_err(|error| StartError::caused_by("read no_auth_tenant", error))?;
    if !loaded.access.is_enabled() {
        return Ok((tenancy, None));
    }
    top.auth_enabled = true;
    let former = if let Tenancy::Single(tenant) = tenancy { Some(tenant) } else { None };
    Ok((Tenancy::Granted, former))
}

fn grpc_server(
    host: &Host,
    process: &Process,
    access: &Access,
    data: Router,
    internal: Router,
) -> Result<Server, StartError> {
    let routes = access.protect(Routes { data, internal, ..Routes::default() })?;
    // Readiness is public.
    let routes = Routes { admin: grpc_health::routes(process.clone()), ..routes };
    let server = Server::grpc(host.settings.server.clone(), host.env.clone(), host.metrics.clone(), routes);
    Ok(server.trusting(member_trust(host)))
}

fn member_trust(host: &Host) -> MemberTrust {
    let accepts_certificates = host.settings.members_have_certificates();
    let member_names = host.settings.memberlist.member_certificate_names.clone();
    MemberTrust { keyring: host.members.keyring().clone(), accepts_certificates, member_names }
}

/// Builds all roles and joins their parts.
fn build_roles(program: &Program, host: &Host, usage: &UsageSettings) -> Result<Service, StartError> {
    let mut all = Service::default();
    if let Some(cache) = SegmentCache::new(host, &program.roles) {
        all.modules.push(Arc::new(cache));
    }
    for role in &program.roles {
        let service = role.build(host)?;
        all.modules.extend(service.modules);
        all.http = all.http.merge(service.http);
        all.http_self_bounded = all.http_self_bounded.merge(service.http_self_bounded);
        // Only one router may handle unknown calls. The server's fallback does it for all roles.
        all.grpc = all.grpc.merge(service.grpc.reset_fallback());
        all.grpc_for_clients = all.grpc_for_clients.merge(service.grpc_for_clients.reset_fallback());
        all.overview.extend(service.overview);
    }
    // Modules stop in reverse order, so the usage is stored before an ingester begins its long flush.
    let usage = Usage::new(host, usage, program.role_names().contains(&"compactor"));
    all.http = all.http.merge(usage.routes());
    all.modules.push(Arc::new(usage));
    let overview = Arc::new(ProcessOverview(std::mem::take(&mut all.overview)));
    host.local.add_overviews(host.here.clone(), overview.clone());
    let grpc = host.grpc_services().overviews(overview).into_routes().into_axum_router();
    all.grpc = all.grpc.merge(grpc.reset_fallback());
    Ok(all)
}

/// Pages for operators. Every process serves them.
fn operational_pages(
    host: &Host,
    process: &Process,
    effective: Effective,
    level: Option<LevelHandle>,
) -> Router {
    let settings = &host.settings;
    let admin = AdminPages {
        process: process.clone(),
        metrics: host.metrics.clone(),
        level,
        build: version::for_api(),
        show_metrics: settings.server.register_instrumentation,
    };
    let config = ConfigPages {
        effective,
        tenancy: host.tenancy.clone(),
        limits: host.limits.clone(),
        published: settings.top.tenant_limits_allow_publish.clone(),
    };
    let rings = RingPages::new(host);
    admin
        .routes()
        .merge(home_page(&settings.server))
        .merge(config.routes())
        .merge(rings.routes())
        .merge(client_routes(process))
}

/// Options of the store. It reads a tenant's encryption settings on each use, so changed overrides apply at
/// once.
pub(crate) fn store_options(
    settings: &SharedSettings,
    limits: &TenantLimits,
) -> Result<StoreOptions, StartError> {
    let limits = limits.clone();
    let backend =
        choose_store(settings).map_err(|error| StartError::caused_by("choose the object store", error))?;
    Ok(StoreOptions {
        sse: Arc::new(move |tenant| Backend::sse(&limits.limits(tenant))),
        ..backend.options(&settings.storage)
    })
}
