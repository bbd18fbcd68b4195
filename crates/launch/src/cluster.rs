//! Connects this process with the others of its cluster: gossip, and addresses that others can reach.

use std::io;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use if_addrs::Interface;
use larch_membership::{Gossip, GossipOptions, MemberState, Members, ProcessInfo, ServiceKind};
use larch_role::Host;
use larch_rpc::{ClusterTransport, LocalTransport, Transport};
use larch_runtime::{ClientCertificates, Env, Module, Scope, StartError};
use larch_settings::SharedSettings;
use larch_store::{Backend, Note};
use larch_types::{Address, NodeId};

use crate::allocator::anonymous_memory;
use crate::isolation::Isolation;
use crate::secret::Secrets;
use crate::version;

/// Roles that announce themselves under their own node id.
const ANNOUNCED_BY_ROLE: [ServiceKind; 6] = [
    ServiceKind::Ingester,
    ServiceKind::WorkQueue,
    ServiceKind::Planner,
    ServiceKind::Distributor,
    ServiceKind::Compactor,
    ServiceKind::Ruler,
];

/// The place of this process in its cluster.
pub(crate) struct Place {
    /// Where others reach its gRPC port.
    pub(crate) here: Address,
    pub(crate) members: Members,
    pub(crate) transport: Arc<dyn Transport>,
    /// `None` if the process runs alone.
    pub(crate) gossip: Option<Gossip>,
    /// The socket for gRPC if the system has chosen its port, because `here` must name that.
    pub(crate) grpc_socket: Option<TcpListener>,
}

pub(crate) fn find_place(
    settings: &SharedSettings,
    env: &Env,
    local: &LocalTransport,
) -> Result<Place, StartError> {
    let server = &settings.server;
    let ring = &settings.common.ring;
    let store = Backend::choose(&settings.common.storage, &settings.storage, &settings.schema)
        .and_then(|backend| backend.location())
        .map_err(|error| StartError::caused_by("choose the object store", error))?;
    let process = ProcessInfo {
        name: if ring.instance_id.is_empty() { host_name() } else { ring.instance_id.clone() },
        http: None,
        zone: ring.instance_availability_zone.clone(),
        version: version::VERSION.to_owned(),
        started: env.clock.now(),
        store: store.unwrap_or_default(),
    };
    if !settings.has_cluster() {
        let here = address(name_alone(settings))?;
        let transport = Arc::new(local.clone());
        return Ok(Place {
            here,
            members: Members::of_process(process),
            transport,
            gossip: None,
            grpc_socket: None,
        });
    }
    Secrets::check(settings)?;
    let ip = match own_ip(settings) {
        Err(_) if !settings.has_seeds() => Ipv4Addr::LOCALHOST.into(),
        ip => ip?,
    };
    let host = if ring.instance_addr.is_empty() { host_of(ip) } else { ring.instance_addr.clone() };
    let (port, grpc_socket) =
        grpc_port(settings).map_err(|error| StartError::caused_by("open the gRPC port", error))?;
    let port = if ring.instance_port == 0 { port } else { ring.instance_port };
    let here = address(format!("{host}:{port}"))?;
    // Port 0 means any port, which is not known yet.
    let http = format!("{host}:{}", server.http_listen_port).parse().ok();
    let members = Members::of_process(ProcessInfo { http, ..process });
    let mut options = GossipOptions::new(&settings.memberlist, ip, ring.heartbeat_timeout.to_std());
    // A single process that keeps gRPC from other machines does so with gossip too.
    if !settings.has_seeds() && settings.memberlist.bind_addr.is_empty() {
        options.listen.set_ip(server.grpc_listen_address.parse().unwrap_or(options.listen.ip()));
    }
    options.load = || anonymous_memory() >> 20;
    let remote = settings.grpc_transport(&settings.ingester_client.grpc_client_config, &members)?;
    let transport = ClusterTransport { here: here.clone(), local: local.clone(), remote };
    let gossip = Gossip::new(options, members.clone(), env.clone());
    Ok(Place { here, members, transport: Arc::new(transport), gossip: Some(gossip), grpc_socket })
}

/// Returns the number of the gRPC port, and its socket if the settings leave the number to the system.
fn grpc_port(settings: &SharedSettings) -> io::Result<(u16, Option<TcpListener>)> {
    let server = &settings.server;
    if settings.serves_grpc && server.grpc_listen_port != 0 {
        return Ok((server.grpc_listen_port, None));
    }
    let host = if server.grpc_listen_address.is_empty() { "0.0.0.0" } else { &server.grpc_listen_address };
    let socket = TcpListener::bind((host, 0))?;
    Ok((socket.local_addr()?.port(), Some(socket)))
}

/// Warns if the process runs alone, but only some of the roles that pushes and queries need.
pub(crate) fn missing_roles(settings: &SharedSettings, roles: &[&str]) -> Option<String> {
    /// The roles that handle pushes and queries.
    const NEEDED: [&str; 5] = ["distributor", "ingester", "querier", "query-frontend", "index-gateway"];
    let missing: Vec<&str> = NEEDED.into_iter().filter(|role| !roles.contains(role)).collect();
    if settings.has_seeds() || missing.is_empty() || missing.len() == NEEDED.len() {
        return None;
    }
    let missing = missing.join(", ");
    Some(format!(
        "pushes or queries will fail without {missing}: set memberlist.join_members, or run with -target=all"
    ))
}

/// Warns if the process advertises a loopback address, although a seed may be on another machine.
pub(crate) fn warn_of_loopback(settings: &SharedSettings) -> Option<String> {
    let ring = &settings.common.ring;
    let memberlist = &settings.memberlist;
    let own = match ring.instance_addr.as_str() {
        "" => ("server.grpc_listen_address", &settings.server.grpc_listen_address),
        _ => ("common.ring.instance_addr", &ring.instance_addr),
    };
    let advertised = [own, ("memberlist.advertise_addr", &memberlist.advertise_addr)];
    let (key, address) = advertised.into_iter().find(|(_, address)| is_loopback(address))?;
    let seeds = GossipOptions::new(memberlist, Ipv4Addr::LOCALHOST.into(), Duration::ZERO).seeds;
    let seed = seeds.iter().find(|seed| !seed.rsplit_once(':').is_some_and(|(host, _)| is_loopback(host)))?;
    Some(format!(
        "{key} is {address}, which other machines cannot reach, but memberlist.join_members has {seed}: remove \
         the address, or set one that all processes can reach"
    ))
}

pub(crate) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Address of a process that runs alone. It is only shown, because its services call each other directly.
fn name_alone(settings: &SharedSettings) -> String {
    let port = settings.server.grpc_listen_port;
    if !settings.serves_grpc || port == 0 {
        return "this-process:1".to_owned();
    }
    let ip = settings.server.grpc_listen_address.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified());
    format!("{}:{port}", host_of(ip.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST))))
}

fn address(text: String) -> Result<Address, StartError> {
    text.parse().map_err(|error| StartError::caused_by("find the address of this process", error))
}

/// An IP address of this machine that others can reach: the configured one, the one that the servers listen on, that
/// of a configured interface, that of the default route, or that of any interface.
fn own_ip(settings: &SharedSettings) -> Result<IpAddr, StartError> {
    let ring = &settings.common.ring;
    let configured = [&ring.instance_addr, &settings.server.grpc_listen_address];
    let mut addresses = configured.into_iter().filter_map(|text| text.parse::<IpAddr>().ok());
    if let Some(ip) = addresses.find(|ip| !ip.is_unspecified()) {
        return Ok(ip);
    }
    let mut interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    interfaces.retain(|interface| {
        !interface.is_link_local() && (interface.ip().is_ipv4() || ring.instance_enable_ipv6)
    });
    let named = |name: &String| interfaces.iter().find(|interface| interface.name == *name);
    let found = match &ring.instance_interface_names[..] {
        [] => {
            default_route().ok().or_else(|| interfaces.iter().map(Interface::ip).find(|ip| !ip.is_loopback()))
        }
        names => names.iter().find_map(named).map(Interface::ip),
    };
    found.ok_or_else(|| {
        StartError::new(
            "found no address that other processes can reach: set common.instance_addr, or check \
             common.instance_interface_names",
        )
    })
}

/// Asks the system for the source address of packets to the internet. Connecting a UDP socket sends nothing.
fn default_route() -> io::Result<IpAddr> {
    /// Reserved for documentation, so that no machine has it.
    const ELSEWHERE: (Ipv4Addr, u16) = (Ipv4Addr::new(192, 0, 2, 1), 9);
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.connect(ELSEWHERE)?;
    Ok(socket.local_addr()?.ip())
}

fn host_of(ip: IpAddr) -> String {
    match ip {
        IpAddr::V4(ip) => ip.to_string(),
        IpAddr::V6(ip) => format!("[{ip}]"),
    }
}

fn host_name() -> String {
    std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned()
}

/// Module that starts last. It tells the other processes that this one takes requests.
pub(crate) struct Announcement {
    pub(crate) gossip: Option<Gossip>,
    pub(crate) members: Members,
    pub(crate) here: Address,
    /// Roles of this process that do not join the members themselves, each with a new id.
    pub(crate) services: Vec<(ServiceKind, NodeId)>,
    host: Host,
    isolation: Arc<Isolation>,
}

impl Announcement {
    pub(crate) fn new(host: &Host, gossip: Option<Gossip>, roles: &[&str]) -> Self {
        let is_here = |kind: &ServiceKind| roles.contains(&kind.role()) && !ANNOUNCED_BY_ROLE.contains(kind);
        let services = ServiceKind::ALL.into_iter().filter(is_here);
        Self {
            gossip,
            members: host.members.clone(),
            here: host.here.clone(),
            services: services.map(|kind| (kind, host.env.new_node_id())).collect(),
            host: host.clone(),
            isolation: Arc::new(Isolation::new(host)),
        }
    }
}

impl Module for Announcement {
    fn name(&self) -> &'static str {
        "ring"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async {
            // All roles have created their clients by now.
            let clients = self.members.keyring().certificates();
            ClientCertificates::watch(clients, "grpc_client_tls", &self.host.env, &self.host.metrics, scope);
            for (kind, node) in &self.services {
                self.members.join(*kind, *node, self.here.clone());
            }
            if let Some(gossip) = &self.gossip {
                gossip.announce();
                let host = self.host.clone();
                let gossip = gossip.clone();
                let stop = scope.clone();
                scope.spawn("find a single process", async move {
                    stop.until_cancelled(Box::pin(meet_single_process(&host, &gossip))).await;
                });
            }
            if self.host.settings.has_seeds() {
                let isolation = Arc::clone(&self.isolation);
                let stop = scope.clone();
                scope.spawn("isolation", async move {
                    stop.until_cancelled(isolation.watch()).await;
                });
            }
            Ok(())
        })
    }

    fn unready(&self) -> Option<String> {
        self.isolation.unready()
    }
}

/// A single process leaves its address in the bucket, so that the cluster can grow without a restart of it.
async fn meet_single_process(host: &Host, gossip: &Gossip) {
    /// Another process may write its address just after this one has read it.
    const FIRST_READS: usize = 3;
    const READ_EVERY: Duration = Duration::from_secs(30);
    for round in 0.. {
        let view = host.members.view();
        let own = view.of(ServiceKind::Ingester).find(|member| member.address == host.here);
        let is_single =
            !host.settings.has_seeds() && own.is_some() && view.of(ServiceKind::Ingester).count() == 1;
        let is_searching = round < FIRST_READS || own.is_some_and(|own| own.state == MemberState::Joining);
        // Other tasks report a store that fails.
        if (is_single || is_searching)
            && let Ok(note) = host.store.read_note(Note::Seed).await
        {
            let seed = note.and_then(|text| text.parse().ok());
            seed.inspect(|seed| gossip.contact(*seed));
            if let Some(address) = gossip.address().filter(|address| is_single && seed != Some(*address)) {
                drop(host.store.write_note(Note::Seed, &address.to_string()).await);
            }
        }
        let interval = host.settings.memberlist.gossip_interval.to_std();
        host.env.sleep(if round + 1 < FIRST_READS { interval } else { READ_EVERY }).await;
    }
}
