use std::net::SocketAddr;

use http_body_util::BodyExt;
use larch_limits::{LimitsSettings, OperationalSettings};
use larch_membership::ProcessInfo;
use larch_runtime::{ClusterKey, Keyring, MemberTrust, Routes, Server};
use larch_telemetry::Registry;
use larch_types::{NodeId, RequestId, Secret};
use tower::ServiceExt;

use super::*;

/// A process that runs another role. It answers with some headers and the body of the request.
struct Receiver {
    address: SocketAddr,
    _scope: Scope,
}

impl Receiver {
    async fn start() -> Self {
        let settings = ServerSettings {
            http_listen_address: "127.0.0.1".to_owned(),
            http_listen_port: 0,
            http_path_prefix: "/logs".to_owned(),
            ..ServerSettings::default()
        };
        let routes =
            Routes { data: Router::new().route("/loki/api/v1/push", any(echo)), ..Routes::default() };
        let trust = MemberTrust::default();
        add_key(&trust.keyring);
        let server = Server::http(settings, Env::system(), registry(), routes).trusting(trust);
        let scope = Scope::default();
        server.start(&scope).await.unwrap();
        Self { address: server.address().unwrap(), _scope: scope }
    }
}

async fn echo(request: Request) -> Vec<u8> {
    let (head, body) = request.into_parts();
    let text = |name: &str| head.headers.get(name).map_or("-", |value| value.to_str().unwrap()).to_owned();
    let head = format!("{} {} {} ", head.uri, text(RequestId::HEADER), text(headers::FORWARDED.as_str()));
    [head.as_bytes(), &body.collect().await.unwrap().to_bytes()].concat()
}

fn add_key(keyring: &Keyring) {
    keyring.set_keys(vec![ClusterKey::derive(Secret::new("shared")).unwrap()]);
}

fn registry() -> Registry {
    Registry::new("loki".parse().unwrap())
}

/// A forwarder that knows one distributor.
async fn forwarder(distributor: SocketAddr) -> Arc<Forwarder> {
    let address: Address = distributor.to_string().parse().unwrap();
    let members = Members::of_process(ProcessInfo { http: Some(address.clone()), ..ProcessInfo::default() });
    members.join(ServiceKind::Distributor, NodeId::from_u128(1), address);
    add_key(members.keyring());
    let metrics = registry();
    let forwarder = Arc::new(Forwarder {
        env: Env::system(),
        server: ServerSettings { http_path_prefix: "/logs".to_owned(), ..ServerSettings::default() },
        client: GrpcClientSettings::default(),
        tenancy: Tenancy::new(true, "fake").unwrap(),
        limits: TenantLimits::new(LimitsSettings::default(), OperationalSettings::default()),
        members,
        forwarded: metrics.counter(FORWARDED),
        failed: metrics.counter(FAILED),
        metrics,
        running: OnceLock::new(),
    });
    forwarder.start(&Scope::default()).await.unwrap();
    forwarder
}

fn push(body: &str) -> Request {
    let mut request = Request::post("/loki/api/v1/push?a=b").body(Body::from(body.to_owned())).unwrap();
    request.extensions_mut().insert("id-1".parse::<RequestId>().unwrap());
    request
}

async fn text(response: Response) -> (u16, String) {
    let status = response.status().as_u16();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn requests_reach_the_role() {
    let receiver = Receiver::start().await;
    let forwarder = forwarder(receiver.address).await;
    let router = forwarder.routes(&["ruler"]);
    // The second request uses the same connection.
    for body in ["first", "second"] {
        let answer = text(router.clone().oneshot(push(body)).await.unwrap()).await;
        assert_eq!(answer, (200, format!("/loki/api/v1/push?a=b id-1 1 {body}")));
    }
    assert_eq!(forwarder.forwarded.with(["distributor"]).get(), 2);
    let own = forwarder.routes(&["distributor"]).oneshot(push("")).await.unwrap();
    assert_eq!(own.status(), StatusCode::NOT_FOUND, "own routes are not forwarded");
}

#[tokio::test]
async fn requests_are_refused_without_a_member_and_after_one_hop() {
    let receiver = Receiver::start().await;
    let router = forwarder(receiver.address).await.routes(&[]);
    let labels = Request::get("/loki/api/v1/labels").body(Body::empty()).unwrap();
    let (status, body) = text(router.clone().oneshot(labels).await.unwrap()).await;
    assert_eq!((status, body.as_str()), (503, "no live query-frontend is known\n"));
    let mut again = push("");
    again.headers_mut().insert(headers::FORWARDED, http::HeaderValue::from_static("1"));
    let response = router.oneshot(again).await.unwrap();
    assert_eq!(
        (response.status(), response.headers().contains_key(http::header::RETRY_AFTER)),
        (StatusCode::SERVICE_UNAVAILABLE, true)
    );
}

/// A streamed body is sent to the next member if nothing of it was sent to the first.
#[tokio::test]
async fn another_member_takes_over() {
    let receiver = Receiver::start().await;
    let forwarder = forwarder(receiver.address).await;
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let peers = [closed, receiver.address].map(|address| address.to_string().parse().unwrap());
    let running = forwarder.running.get().unwrap();
    let destination = Destination { service: ServiceKind::Distributor, may_repeat: false };
    let sending = forwarder.send_to_any(running, destination, peers.into(), push("body"), MARGIN);
    let (status, body) = text(sending.await).await;
    assert_eq!(status, 200);
    assert!(body.ends_with(" body"), "{body}");
    assert_eq!(forwarder.failed.with(["distributor"]).get(), 1);
}

/// The kernel accepts connections for a frozen process.
#[tokio::test]
async fn a_silent_member_is_noticed_and_avoided() {
    let receiver = Receiver::start().await;
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let forwarder = forwarder(frozen.local_addr().unwrap()).await;
    let router = forwarder.routes(&[]);
    // Much less than the timeout of a query.
    let limit = Duration::from_secs(30);
    let first = tokio::time::timeout(limit, router.clone().oneshot(push(""))).await.expect("no hang");
    assert_eq!(first.unwrap().status(), StatusCode::SERVICE_UNAVAILABLE);

    let address: Address = receiver.address.to_string().parse().unwrap();
    let other = Members::of_process(ProcessInfo { http: Some(address.clone()), ..ProcessInfo::default() });
    other.join(ServiceKind::Distributor, NodeId::from_u128(2), address);
    forwarder.members.set_others(other.own());
    for _ in 0..20 {
        assert_eq!(text(router.clone().oneshot(push("")).await.unwrap()).await.0, 200);
    }
}

#[tokio::test]
async fn requests_go_only_to_a_process_with_the_secret() {
    let receiver = Receiver::start().await;
    let forwarder = forwarder(receiver.address).await;
    forwarder.members.keyring().set_keys(vec![ClusterKey::derive(Secret::new("x")).unwrap()]);
    let (status, body) = text(forwarder.routes(&[]).oneshot(push("")).await.unwrap()).await;
    assert!(status == 503 && body.contains("has not proved that it has the cluster's secret"), "{body}");
}
