//! The HTTP and gRPC ports as modules of the process.

use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use larch_telemetry::Registry;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket, lookup_host};
use tokio::sync::watch;
use tracing::info;

use crate::server::anonymous::Budget;
use crate::server::extra_port::ExtraPort;
use crate::server::gate::{Gate, MAX_IN_FLIGHT};
use crate::server::handshake::{Handshake, MemberTrust};
use crate::server::host::OwnHosts;
use crate::server::listener::{Listener, declare};
use crate::server::observer::{Observer, Protocol};
use crate::server::routes::Routes;
use crate::server::{grpc, http};
use crate::settings::{ServerSettings, ServerTlsSettings};
use crate::tls::PortTls;
use crate::{Env, FileWatch, Module, Scope, StartError, StopPhase};

/// Connections that wait in the kernel: the most that Linux allows by default. A flood fills the usual 128 at once, and each
/// client that finds the queue full waits for a second or more.
const BACKLOG: u32 = 4_096;

/// The HTTP or the gRPC port.
pub struct Server {
    protocol: Protocol,
    /// Name of the port in log lines.
    name: &'static str,
    settings: ServerSettings,
    env: Env,
    trust: MemberTrust,
    socket: Option<std::net::TcpListener>,
    extra_ports: Vec<ExtraPort>,
    metrics: Registry,
    gate: Gate,
    budget: Budget,
    observer: Arc<Observer>,
    routes: Mutex<Option<Routes>>,
    address: Mutex<Option<SocketAddr>>,
}

impl Server {
    pub fn http(settings: ServerSettings, env: Env, metrics: Registry, routes: Routes) -> Self {
        Self::new(Protocol::Http, settings, env, metrics, routes)
    }

    pub fn grpc(settings: ServerSettings, env: Env, metrics: Registry, routes: Routes) -> Self {
        Self::new(Protocol::Grpc, settings, env, metrics, routes)
    }

    fn new(
        protocol: Protocol,
        settings: ServerSettings,
        env: Env,
        metrics: Registry,
        routes: Routes,
    ) -> Self {
        declare(&metrics);
        let observer = Observer::new(env.clone(), protocol, &settings, &metrics);
        let gate = Gate::new(MAX_IN_FLIGHT);
        let routes = Mutex::new(Some(routes));
        let (trust, socket, extra_ports, address) = Default::default();
        let budget = Budget::new(&metrics);
        Self {
            protocol,
            name: protocol.name(),
            settings,
            env,
            trust,
            socket,
            extra_ports,
            metrics,
            gate,
            budget,
            observer,
            routes,
            address,
        }
    }

    /// Tells it from the main port of the process in the log.
    pub fn named(self, name: &'static str) -> Self {
        Self { name, ..self }
    }

    /// Lets the other processes of a cluster connect.
    pub fn trusting(self, trust: MemberTrust) -> Self {
        Self { trust, ..self }
    }

    /// Shares the memory for anonymous clients with the other port of the process.
    pub fn with_budget_of(self, other: &Self) -> Self {
        Self { budget: other.budget.clone(), ..self }
    }

    /// Uses a socket that is bound already instead of the port in the settings.
    pub fn on(self, socket: Option<std::net::TcpListener>) -> Self {
        Self { socket, ..self }
    }

    /// Also listens on these ports, at the same address.
    pub fn with_extra_ports(self, extra_ports: Vec<ExtraPort>) -> Self {
        Self { extra_ports, ..self }
    }

    /// The address that it listens on, after the start.
    pub fn address(&self) -> Option<SocketAddr> {
        *self.address.lock()
    }

    /// Loads the certificates and keys as a start does, without opening a port.
    pub fn check_tls(settings: &ServerSettings, serves_grpc: bool) -> Result<(), StartError> {
        load_tls(Protocol::Http, settings, http::ALPN)?;
        if serves_grpc {
            load_tls(Protocol::Grpc, settings, grpc::ALPN)?;
        }
        Ok(())
    }

    async fn listen(&self, scope: &Scope) -> Result<(), StartError> {
        let routes = self.routes.lock().take();
        let routes = routes.ok_or_else(|| StartError::new("a server cannot be started twice"))?;
        let settings = &self.settings;
        let observer = Arc::clone(&self.observer);
        let (host, port, alpn) = match self.protocol {
            Protocol::Http => (&settings.http_listen_address, settings.http_listen_port, http::ALPN),
            Protocol::Grpc => (
                &settings.grpc_listen_address,
                settings.grpc_listen_port,
                if self.trust.accepts_certificates { grpc::ALPN_WITH_MEMBERS } else { grpc::ALPN },
            ),
        };
        let name = self.name;
        let tls = load_tls(self.protocol, settings, alpn)?;
        let socket = match &self.socket {
            Some(socket) => adopt(socket).map_err(|error| StartError::caused_by("use the socket", error))?,
            None => bind(host, port).await?,
        };
        let address = address_of(&socket)?;
        *self.address.lock() = Some(address);
        let gate = self.gate.clone();
        let (bounds, router) = match self.protocol {
            Protocol::Http => {
                let own_hosts = OwnHosts::new(settings, address);
                (http::bounds(settings), http::router(settings, routes, gate, observer, own_hosts))
            }
            Protocol::Grpc => (grpc::bounds(settings), grpc::router(routes, gate, observer)),
        };
        info!(%address, tls = tls.is_some(), "serving {name}");
        let mut sockets = vec![(socket, router.clone())];
        for extra in &self.extra_ports {
            let socket = bind(host, extra.port).await?;
            let address = address_of(&socket)?;
            info!(%address, tls = tls.is_some(), "serving {}", extra.name);
            sockets.push((socket, extra.router(router.clone(), &settings.http_path_prefix)));
        }
        let protocol = self.protocol.label();
        let allows_plain_text =
            tls.is_none() || (self.protocol == Protocol::Http && settings.http_tls_optional);
        let certificate = tls.map(|tls| self.watch_tls(tls, alpn, scope));
        let handshake = Handshake { certificate, allows_plain_text, trust: self.trust.clone() };
        let budget = self.budget.clone();
        Listener { protocol, sockets, handshake, bounds, budget, metrics: self.metrics.clone() }.spawn(scope);
        Ok(())
    }

    /// Replaces `first` whenever its files change.
    fn watch_tls(
        &self,
        first: PortTls,
        alpn: &'static [&[u8]],
        scope: &Scope,
    ) -> watch::Sender<Arc<PortTls>> {
        let versions = watch::Sender::new(Arc::new(first));
        let tls = tls_of(self.protocol, &self.settings).clone();
        let min_version = self.settings.tls_min_version;
        let paths: Vec<_> = tls.files_at("").into_iter().map(|file| file.path).collect();
        if paths.is_empty() {
            return versions;
        }
        let name = match self.protocol {
            Protocol::Http => "http_tls",
            Protocol::Grpc => "grpc_tls",
        };
        let sender = versions.clone();
        let reload = move || {
            PortTls::read(&tls, min_version, alpn).map(|new| drop(sender.send_replace(Arc::new(new))))
        };
        FileWatch::new(&self.env, &self.metrics, name, paths, reload).spawn(scope);
        versions
    }
}

fn tls_of(protocol: Protocol, settings: &ServerSettings) -> &ServerTlsSettings {
    match protocol {
        Protocol::Http => &settings.http_tls_config,
        Protocol::Grpc => &settings.grpc_tls_config,
    }
}

/// `None` if the port serves plain text.
fn load_tls(
    protocol: Protocol,
    settings: &ServerSettings,
    alpn: &[&[u8]],
) -> Result<Option<PortTls>, StartError> {
    let tls = tls_of(protocol, settings);
    let read = tls.is_enabled().then(|| PortTls::read(tls, settings.tls_min_version, alpn)).transpose();
    read.map_err(|error| StartError::caused_by(format!("set up TLS of the {} port", protocol.name()), error))
}

fn address_of(socket: &TcpListener) -> Result<SocketAddr, StartError> {
    socket.local_addr().map_err(|error| StartError::caused_by("read the address", error))
}

fn adopt(socket: &std::net::TcpListener) -> std::io::Result<TcpListener> {
    socket.set_nonblocking(true)?;
    TcpListener::from_std(socket.try_clone()?)
}

/// Opens the socket. An empty address means all interfaces.
async fn bind(address: &str, port: u16) -> Result<TcpListener, StartError> {
    let host = if address.is_empty() { "0.0.0.0" } else { address };
    let failed = |error| StartError::caused_by(format!("listen on {host}:{port}"), error);
    let mut last_error = std::io::Error::other("the name has no address");
    for address in lookup_host((host, port)).await.map_err(failed)? {
        match listen_on(address) {
            Ok(socket) => return Ok(socket),
            Err(error) => last_error = error,
        }
    }
    Err(failed(last_error))
}

fn listen_on(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

impl Module for Server {
    fn name(&self) -> &'static str {
        match self.protocol {
            Protocol::Http => "server",
            Protocol::Grpc => "grpc-server",
        }
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.listen(scope))
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // Other processes need answers over gRPC until the end: ingesters still hold rows, and open queries wait for
            // their pieces. Each role refuses new work itself.
            if matches!(self.protocol, Protocol::Grpc) {
                return;
            }
            match phase {
                StopPhase::Refuse => self.gate.close(),
                StopPhase::Drain => self.gate.empty().await,
                StopPhase::Withdraw | StopPhase::Flush | StopPhase::Leave | StopPhase::Close => {}
            }
        })
    }
}
