//! Chooses a process for each request, and tries another one if that fails.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::any;
use futures_util::future::BoxFuture;
use http::uri::PathAndQuery;
use http::{HeaderMap, StatusCode, request};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use larch_api::{ORG_ID, Tenancy};
use larch_membership::{Members, ServiceKind};
use larch_role::{Host, TenantLimits};
use larch_routes::{Effect, Protocol, Route, Served, Service, all_routes, find};
use larch_rpc::GrpcClientSettings;
use larch_runtime::{
    ClientCertificates, Env, MemberConnector, Module, Scope, ServerSettings, StartError, StopPhase, plain,
};
use larch_telemetry::{Counter, Family, Registry, Spec};
use larch_types::{Address, Span, TenantSet, with_causes};
use tracing::debug;

use crate::body::{RequestBody, ResponseBody};
use crate::connections::{Connections, Lease, SendError};
use crate::{grpc, headers, tunnel};

/// Forwards the requests of one process.
pub struct Forwarder {
    env: Env,
    metrics: Registry,
    server: ServerSettings,
    /// TLS of connections to other processes.
    client: GrpcClientSettings,
    tenancy: Tenancy,
    limits: TenantLimits,
    members: Members,
    forwarded: Family<Counter, 1>,
    failed: Family<Counter, 1>,
    running: OnceLock<Links>,
}

/// The service that gets a request.
#[derive(Clone, Copy)]
struct Destination {
    service: ServiceKind,
    /// Whether the request only reads, so that it can be sent again after a failure.
    may_repeat: bool,
}

/// Exists once the process runs.
struct Links {
    connections: Connections,
    tunnels: Scope,
}

const FORWARDED: Spec<1> = Spec {
    name: "larch_forwarded_requests_total",
    help: "Requests that were forwarded to a process with this role.",
    labels: ["role"],
};
const FAILED: Spec<1> = Spec {
    name: "larch_forward_failures_total",
    help: "Tries to forward a request to a process with this role that got no response.",
    labels: ["role"],
};

/// Members that are tried for one request. With more failures, the fault is likely here.
const MAX_TRIES: usize = 3;

/// Time in addition to `query_timeout`, so that the response of a query that runs out of time arrives.
const MARGIN: Duration = Duration::from_secs(10);

impl Forwarder {
    pub fn new(host: &Host) -> Arc<Self> {
        Arc::new(Self {
            env: host.env.clone(),
            metrics: host.metrics.clone(),
            server: host.settings.server.clone(),
            client: host.settings.ingester_client.grpc_client_config.clone(),
            tenancy: host.tenancy.clone(),
            limits: host.limits.clone(),
            members: host.members.clone(),
            forwarded: host.metrics.counter(FORWARDED),
            failed: host.metrics.counter(FAILED),
            running: OnceLock::new(),
        })
    }

    /// The routes of all roles that do not run in this process.
    pub fn routes(self: &Arc<Self>, own_roles: &[&str]) -> Router {
        self.routes_among(own_roles, |_| true)
    }

    /// Those of them that the gRPC port serves too.
    pub fn grpc_routes(self: &Arc<Self>, own_roles: &[&str]) -> Router {
        self.routes_among(own_roles, |route| route.protocol == Protocol::Grpc)
    }

    fn routes_among(self: &Arc<Self>, own_roles: &[&str], is_wanted: fn(&Route) -> bool) -> Router {
        // The receiver judges the method, so routes that share a path share a handler.
        let mut paths = BTreeMap::new();
        for route in all_routes().filter(|route| is_wanted(route)) {
            if let Served::By(service) = route.served
                && !own_roles.contains(&kind_of(service).role())
            {
                paths.extend(route.paths().map(|path| (path, (kind_of(service), route.protocol))));
            }
        }
        let mut router = Router::new();
        for (path, (service, protocol)) in paths {
            let forwarder = Arc::clone(self);
            let handler = async move |request: Request| {
                let may_repeat =
                    find(path, request.method()).is_some_and(|route| route.effect == Effect::Read);
                let response = forwarder.forward(Destination { service, may_repeat }, request).await;
                if protocol == Protocol::Grpc { grpc::end_call(response) } else { response }
            };
            router = router.route(path, any(handler));
        }
        router
    }

    /// There are no settings for clients of the HTTP ports, so those for gRPC apply.
    fn connector(&self) -> Result<MemberConnector, StartError> {
        let tls = &self.server.http_tls_config;
        let certificates = tls.is_enabled().then(|| self.client.certificates(&[])).transpose();
        let prefers_certificates = tls.client_auth_type.verifies() && !self.client.tls_cert_path.is_empty();
        let certificates = match certificates {
            Err(error) if prefers_certificates => {
                let task = "set up TLS for forwarded requests (ingester_client.grpc_client_config)";
                return Err(StartError::caused_by(task, error));
            }
            // Only members without keys need these, so a system without authorities is no error.
            certificates => certificates.unwrap_or_default(),
        };
        Ok(MemberConnector {
            keyring: Some(self.members.keyring().clone()),
            certificates,
            prefers_certificates,
            // The HTTP port has no members.
            member_names: Vec::new(),
        })
    }

    async fn forward(&self, destination: Destination, request: Request) -> Response {
        let role = destination.service.role();
        if request.headers().contains_key(headers::FORWARDED) {
            return unavailable(&format!("{role} does not run here, and the request was forwarded already"));
        }
        let Some(running) = self.running.get() else {
            return unavailable("Application is starting");
        };
        self.forwarded.with([role]).inc();
        let (upload, answer) = self.timeouts(request.headers());
        let forwarding =
            self.send_to_any(running, destination, self.peers(destination.service), request, answer);
        match tokio::time::timeout(upload + answer, forwarding).await {
            Ok(response) => response,
            Err(_) => plain(StatusCode::GATEWAY_TIMEOUT, format!("no {role} has answered in time\n")),
        }
    }

    /// Longest time for the client to send the request, and for the receiver to answer. The receiver has timeouts of
    /// its own, which are shorter; these are for processes that hang.
    fn timeouts(&self, headers: &HeaderMap) -> (Duration, Duration) {
        let tenants = headers.get(ORG_ID).and_then(|header| header.to_str().ok()?.parse().ok());
        let tenants = match &self.tenancy {
            Tenancy::Single(tenant) => Some(TenantSet::from(tenant.clone())),
            Tenancy::Header | Tenancy::Granted => tenants,
        };
        let tenants = tenants.as_ref().map_or(&[][..], TenantSet::as_slice);
        let mut query = self.limits.default_limits().query_timeout;
        for tenant in tenants {
            query = query.max(self.limits.limits(tenant).query_timeout);
        }
        (bounded(self.server.http_server_read_timeout), bounded(query) + MARGIN)
    }

    /// Sends the request to one member after another, until one answers or may have received a part of it.
    async fn send_to_any(
        &self,
        running: &Links,
        destination: Destination,
        mut peers: Vec<Address>,
        mut request: Request,
        max_silence: Duration,
    ) -> Response {
        let role = destination.service.role();
        let client = headers::is_upgrade(request.headers()).then(|| hyper::upgrade::on(&mut request));
        let (mut head, body) = request.into_parts();
        headers::prepare_request(&mut head.headers, &head.extensions);
        let is_vouched = larch_access::vouch(&mut head);

        let mut body = match RequestBody::new(body, destination.may_repeat).await {
            Ok(body) => body,
            Err(error) => return plain(StatusCode::BAD_REQUEST, format!("{}\n", with_causes(&error))),
        };
        let mut last = format!("no live {role} is known");
        peers.sort_by_cached_key(|address| running.connections.is_silent(address));
        for address in peers.into_iter().take(MAX_TRIES) {
            let Some(sent) = body.take() else { break };
            let request = match self.request_to(&address, &head, sent) {
                Ok(request) => request,
                Err(error) => return plain(StatusCode::BAD_REQUEST, format!("{error}\n")),
            };
            match running.connections.send(&address, request).await {
                // This process has accepted the credential, and a collector would drop its batch after a 401.
                Ok((response, _)) if is_vouched && response.status() == StatusCode::UNAUTHORIZED => {
                    return unavailable(&format!(
                        "the {role} does not accept the credential that this process has accepted: all processes need the \
                         same access file and the right time"
                    ));
                }
                Ok((response, lease)) => return running.respond(response, lease, client, max_silence),
                // The client did not send its whole body. hyper also blames the user for a connection that was broken here.
                Err(SendError { source, .. })
                    if is_user_error(&*source) && !running.connections.is_silent(&address) =>
                {
                    return plain(StatusCode::BAD_REQUEST, format!("{}\n", with_causes(&*source)));
                }
                Err(SendError { source, unsent }) => {
                    self.failed.with([role]).inc();
                    last = format!("{role} {address} does not answer: {}", with_causes(&*source));
                    debug!("{last}");
                    if let Some(unsent) = unsent {
                        body.put_back(unsent.into_body());
                    }
                }
            }
        }
        unavailable(&last)
    }

    /// HTTP addresses of the members that take requests. Each request begins with another one.
    fn peers(&self, service: ServiceKind) -> Vec<Address> {
        let view = self.members.view();
        let mut peers: Vec<Address> =
            view.active(service).filter_map(|member| member.process.http.clone()).collect();
        if !peers.is_empty() {
            let first = self.env.random.next_u64() % peers.len() as u64;
            peers.rotate_left(first as usize);
        }
        peers
    }

    fn request_to(
        &self,
        address: &Address,
        head: &request::Parts,
        body: Body,
    ) -> Result<Request, http::Error> {
        // The router has removed the prefix, which all processes share.
        let prefix = self.server.http_path_prefix.trim_end_matches('/');
        let path = head.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        let mut request =
            Request::builder().method(&head.method).uri(format!("{prefix}{path}")).body(body)?;
        *request.headers_mut() = head.headers.clone();
        headers::set_host(request.headers_mut(), address);
        Ok(request)
    }
}

impl Links {
    fn respond(
        &self,
        mut response: Response<Incoming>,
        lease: Lease,
        client: Option<OnUpgrade>,
        max_silence: Duration,
    ) -> Response {
        headers::prepare_response(response.status(), response.headers_mut());
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            let Some(client) = client else {
                return unavailable("an upgrade that the client did not ask for");
            };
            let server = hyper::upgrade::on(&mut response);
            let scope = self.tunnels.clone();
            self.tunnels.spawn("forwarded websocket", async move {
                scope.until_cancelled(tunnel::connect(client, server)).await;
            });
            return response.map(|_| Body::empty());
        }
        response.map(|body| Body::new(ResponseBody::new(body, lease, max_silence)))
    }
}

impl Module for Forwarder {
    fn name(&self) -> &'static str {
        "forwarder"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async {
            let connector = self.connector()?;
            let clients = Vec::from_iter(connector.certificates.clone());
            ClientCertificates::watch(clients, "forwarder_tls", &self.env, &self.metrics, scope);
            let connections = Connections::new(scope.clone(), connector, &self.server);
            self.running.get_or_init(|| Links { connections, tunnels: scope.child() });
            Ok(())
        })
    }

    /// Requests are drained by the HTTP port. Websockets have no end of their own; their clients connect again.
    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        if phase == StopPhase::Drain
            && let Some(running) = self.running.get()
        {
            running.tunnels.cancel();
        }
        Box::pin(async {})
    }
}

fn kind_of(service: Service) -> ServiceKind {
    match service {
        Service::Distributor => ServiceKind::Distributor,
        Service::Ingester => ServiceKind::Ingester,
        Service::QueryFrontend => ServiceKind::WorkQueue,
        Service::Querier => ServiceKind::Querier,
        Service::Ruler => ServiceKind::Ruler,
        Service::Compactor => ServiceKind::Compactor,
    }
}

fn is_user_error(error: &(dyn std::error::Error + Send + Sync + 'static)) -> bool {
    error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_user)
}

/// 0 means no timeout, which is a day here.
fn bounded(span: Span) -> Duration {
    const DAY: Duration = Duration::from_hours(24);
    if span.is_zero() { DAY } else { span.to_std().min(DAY) }
}

fn unavailable(reason: &str) -> Response {
    plain(StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n"))
}

#[cfg(test)]
mod tests;
