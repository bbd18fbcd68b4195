//! The life of the process: start, reloads and stop.

use std::fs::Permissions;
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::select_all;
use http::Response;
use larch_runtime::{Module, Routes, Scope, Server, ServerSettings, Signals, raise_descriptor_limit};
use larch_telemetry::{LevelHandle, Registry};
use larch_types::with_causes;
use larch_wal::{Dir, OsDir};
use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tracing::{error, info, warn};

use super::flags::Flags;
use crate::agent::{Agent, Outside, Shared};
use crate::collect::{Control, Inspector, Phase};
use crate::files::OsDisk;
use crate::metrics::Metrics;
use crate::pages::{Pages, ReloadRequest};
use crate::send::{Endpoint, Transport};
use crate::settings::{PageSettings, Settings};

enum Event {
    Stop,
    Reload(Option<ReloadRequest>),
    /// The standard input has ended.
    Drain,
    Failure(String),
}

/// The server of a dry run. It accepts everything.
struct Nowhere;

/// Runs until a signal, or until the input has ended.
pub(super) async fn serve(
    flags: &Flags,
    settings: Settings,
    shared: Shared,
    level: &LevelHandle,
) -> Result<(), String> {
    let no_signals = |error| format!("cannot catch signals: {error}");
    let mut stops = Signals::catch().map_err(no_signals)?;
    let mut hangups = signal(SignalKind::hangup()).map_err(no_signals)?;
    raise_descriptor_limit();
    let (reloads, mut requests) = mpsc::channel(1);
    let pages = Pages { shared: shared.clone(), settings: Arc::new(Mutex::new(settings.clone())), reloads };
    let mut agent = start(flags, &settings, &shared).await?;
    let mut result = listen(flags, &settings.server, &pages).await;
    let mut is_draining = false;
    // Each reload starts an agent with counts of its own.
    let mut metrics = vec![agent.metrics.clone()];
    while result.is_ok() {
        let events = [
            shared.scope.failed().map(|failure| Event::Failure(failure.to_string())).boxed(),
            stops.next().map(|()| Event::Stop).boxed(),
            agent.ended().map(|()| Event::Stop).boxed(),
            hangups.recv().map(|_| Event::Reload(None)).boxed(),
            requests.recv().map(Event::Reload).boxed(),
        ];
        let end = (!is_draining).then(|| shared.scope.asked_to_end().map(|()| Event::Drain).boxed());
        let event = select_all(events.into_iter().chain(end)).await.0;
        match event {
            Event::Stop => break,
            Event::Failure(error) => result = Err(error),
            Event::Drain => {
                is_draining = true;
                agent.control.enter(Phase::Draining);
            }
            // A hangup of the terminal ends a pipe.
            Event::Reload(None) if flags.is_set("stdin") => break,
            Event::Reload(request) => {
                let reloaded;
                (agent, reloaded) = reload(agent, flags, &pages).await?;
                metrics.extend(flags.is_set("once").then(|| agent.metrics.clone()));
                level.set(pages.settings.lock().server.log_level);
                // The client may have hung up.
                drop(request.map(|request| request.send(reloaded)));
            }
        }
    }
    agent.stop().await;
    result?;
    if flags.is_set("once") && metrics.iter().any(Metrics::has_undelivered) {
        return Err("not all lines were delivered: see the warnings above, and the limits in limits_config"
            .to_owned());
    }
    Ok(())
}

async fn start(flags: &Flags, settings: &Settings, shared: &Shared) -> Result<Agent, String> {
    for warning in &settings.warnings {
        warn!("{warning}");
    }
    let is_dry_run = flags.is_set("dry-run");
    let endpoints = if is_dry_run { Vec::new() } else { endpoints(settings, shared)? };
    let mut transports: Vec<Arc<dyn Transport>> =
        endpoints.into_iter().map(|endpoint| endpoint as _).collect();
    transports.resize(settings.clients.len(), Arc::new(Nowhere));
    let directory = settings.ledger_directory();
    let not_created = |error| {
        format!("cannot create the ledger {}: {error}: choose a writable --state-dir", directory.display())
    };
    let ledger = flags.keeps_state().then(|| OsDir::open(&directory)).transpose().map_err(not_created)?;
    let saved = flags
        .keeps_state()
        .then(|| open_private(&directory.join("saved")))
        .transpose()
        .map_err(not_created)?;
    let control = Arc::new(Control::default());
    let woken = Arc::clone(&control);
    let inspector = is_dry_run.then(|| printer(&shared.scope, &control));
    let outside = Outside {
        control,
        disk: Arc::new(OsDisk::new(move || woken.notify_event())),
        ledger: ledger.map(|directory| Arc::new(directory) as Arc<dyn Dir>),
        saved,
        keeps_positions: flags.keeps_state(),
        transports,
        inspector,
    };
    let agent = Agent::start(settings, shared, outside).await?;
    let has_only_files = settings.scrape_configs.iter().all(|job| job.sources.is_empty());
    if has_only_files && (is_dry_run || flags.is_set("once")) {
        agent.control.enter(Phase::Draining);
    }
    if !is_dry_run {
        let jobs: Vec<&str> = agent.jobs.iter().map(|job| &*job.name).collect();
        let state = if flags.keeps_state() { directory.display().to_string() } else { "none".to_owned() };
        info!(jobs = jobs.join(","), ledger = state, "the agent has started");
    }
    Ok(agent)
}

/// Copies of log files must not be readable for more users than their originals.
fn open_private(path: &Path) -> io::Result<Arc<dyn Dir>> {
    let directory = OsDir::open(path)?;
    std::fs::set_permissions(path, Permissions::from_mode(0o700))?;
    Ok(Arc::new(directory))
}

/// Returns the running agent, and whether it has the new settings. Only fails if the old ones no longer work either.
async fn reload(agent: Agent, flags: &Flags, pages: &Pages) -> Result<(Agent, Result<(), String>), String> {
    let old = pages.settings.lock().clone();
    let (agent, error) = match flags.settings() {
        Err(error) => (agent, error),
        Ok(new) => {
            agent.stop().await;
            match start(flags, &new, &pages.shared).await {
                Ok(agent) => {
                    *pages.settings.lock() = new;
                    info!("the configuration is reloaded");
                    return Ok((agent, Ok(())));
                }
                Err(error) => (start(flags, &old, &pages.shared).await?, error),
            }
        }
    };
    error!(error, "the new configuration is invalid, so the old one stays");
    Ok((agent, Err(error)))
}

async fn listen(flags: &Flags, own: &PageSettings, pages: &Pages) -> Result<(), String> {
    if own.disable {
        return Ok(());
    }
    let settings = ServerSettings {
        http_listen_address: own.http_listen_address.clone(),
        http_listen_port: own.http_listen_port,
        http_path_prefix: own.http_path_prefix.clone(),
        http_tls_config: own.http_tls_config.clone(),
        ..ServerSettings::default()
    };
    let routes = Routes { admin: pages.clone().router(), ..Routes::default() };
    // The port's own metrics have the names of the server's, whose dashboards must not count them.
    let server = Server::http(settings, pages.shared.env.clone(), Registry::default(), routes);
    let Err(error) = server.start(&pages.shared.scope).await else { return Ok(()) };
    let error = format!("{}: choose another address with --listen", with_causes(&error));
    if flags.has_address() || flags.value("config.file").is_some() {
        return Err(error);
    }
    warn!(error, "the agent runs without its pages");
    Ok(())
}

fn endpoints(settings: &Settings, shared: &Shared) -> Result<Vec<Arc<Endpoint>>, String> {
    let connect = |(index, client)| {
        Endpoint::new(client, &shared.env).map_err(|error| format!("clients.{index}: {error}"))
    };
    settings.clients.iter().enumerate().map(|client| connect(client).map(Arc::new)).collect()
}

/// Prints the lines of a dry run. It ends when nobody reads them, as in `| head`.
fn printer(scope: &Scope, control: &Arc<Control>) -> Inspector {
    let scope = scope.clone();
    let control = Arc::clone(control);
    Arc::new(move |text| match writeln!(std::io::stdout(), "{text}") {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => control.enter(Phase::Stopping),
        Err(error) => scope.fail("dry-run", error.to_string()),
        Ok(()) => {}
    })
}

#[async_trait]
impl Transport for Nowhere {
    async fn push(&self, _tenant: &str, _body: Bytes) -> Result<Response<Bytes>, String> {
        Ok(Response::default())
    }
}
