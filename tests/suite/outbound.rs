//! The programs in a network that has a proxy with a password, and a CA of its own.
//!
//! Only the proxy knows the names below `.test`. It ends TLS itself, so that the servers behind it need no certificate.

use std::io;
use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;

use larch_testkit::certificates::TestCertificate;
use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{Receiver, StoreServer, binary};
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// For `ann:secret`.
const ANN: &str = "authorization: Basic YW5uOnNlY3JldA==";

/// Opens tunnels to the ports of this machine, whatever the host is.
struct Proxy {
    address: SocketAddr,
    /// The hosts of the tunnels so far.
    hosts: Arc<Mutex<Vec<String>>>,
    folder: TempDir,
    /// Stops the proxy when it is dropped.
    _runtime: Runtime,
}

#[test]
fn the_server_reaches_s3_and_a_trace_collector_through_the_proxy() {
    let proxy = Proxy::start();
    let store = StoreServer::start();
    let endpoint = format!("s3.test:{}", store.address().port());
    let storage = store.settings().replace(&store.address().to_string(), &endpoint);
    let storage = storage.replace("insecure: true", "insecure: false");
    let settings =
        format!("common: {{storage: {storage}}}\ntracing: {{otlp_endpoint: 'https://traces.test:1'}}");
    let larch = proxy.start_larch(&settings);
    larch.get_until("/metrics", |answer| answer.body.contains(r#"{status_code="200",method="PUT"}"#));
    larch.stop();
    assert!(proxy.has_reached("s3.test") && proxy.has_reached("traces.test"));
}

#[test]
fn overrides_come_from_an_https_url() {
    let proxy = Proxy::start();
    let server = Receiver::start();
    let url = format!("https://limits.test:{}/overrides.yaml", server.address().port());
    proxy.start_larch(&format!("runtime_config: {{file: '{url}'}}"));
    assert!(server.requests()[0].head.starts_with("GET /overrides.yaml "));
}

#[test]
fn the_password_in_the_url_of_overrides_is_sent_and_never_printed() {
    let proxy = Proxy::start();
    let server = Receiver::start();
    let settings = format!("runtime_config: {{file: 'http://ann:secret@{}/o'}}", server.address());
    let (_, log) = proxy.start_larch(&settings).stop();
    let head = &server.requests()[0].head;
    assert!(head.contains(ANN), "{head}");
    assert!(!log.concat().contains("ann:secret"));
}

#[test]
fn the_agent_and_larchctl_reach_a_server_through_the_proxy() {
    let proxy = Proxy::start();
    let larch = proxy.start_larch("");
    let port = larch.address().port();
    let settings = format!(
        "clients: [{{url: 'https://push.test:{port}/loki/api/v1/push', batchwait: 5ms}}]
scrape_configs: [{{job_name: files, static_configs: [{{labels: {{job: behind, __path__: app.log}}}}]}}]
positions: {{filename: positions.yaml}}"
    );
    std::fs::write(proxy.folder.path().join("agent.yaml"), settings).expect("write the configuration");
    std::fs::write(proxy.folder.path().join("app.log"), "through a tunnel\n").expect("write the log");
    let mut agent = proxy.command("larch-agent");
    agent.args(["-config.file=agent.yaml", "--listen=127.0.0.1:0"]);
    let _agent = ServerProcess::start(agent);
    larch.get_until("/loki/api/v1/label/job/values", |answer| answer.body.contains("behind"));

    let mut query = proxy.command("larchctl");
    query.env("LARCH_ADDR", format!("https://query.test:{port}")).args(["query", r#"{job="behind"}"#]);
    assert!(printed(&mut query).contains("through a tunnel"));
    assert!(proxy.has_reached("push.test") && proxy.has_reached("query.test"));
}

#[test]
fn larchctl_sends_the_password_in_an_address_and_prints_none() {
    let proxy = Proxy::start();
    let server = Receiver::start();
    let mut labels = proxy.command("larchctl");
    labels
        .env("LARCH_ADDR", format!("https://ann:secret@logs.test:{}", server.address().port()))
        .arg("labels");
    let text = printed(&mut labels);
    assert!(server.requests().iter().any(|request| request.head.contains(ANN)), "{text}");

    let text = printed(labels.env("HTTPS_PROXY", format!("http://ann:other-secret@{}", proxy.address)));
    assert!(text.contains("refuses to reach logs.test") && !text.contains("secret"), "{text}");
}

#[test]
fn the_agent_reaches_kubernetes_through_the_proxy() {
    let proxy = Proxy::start();
    let api = Receiver::start();
    let settings = format!(
        "clients: [{{url: 'http://127.0.0.1:1/'}}]
scrape_configs: [{{job_name: pods, kubernetes_sd_configs: [{{api_server: 'https://api.test:{}', bearer_token: t}}]}}]
positions: {{filename: positions.yaml}}",
        api.address().port()
    );
    std::fs::write(proxy.folder.path().join("agent.yaml"), settings).expect("write the configuration");
    let mut agent = proxy.command("larch-agent");
    agent.args(["-config.file=agent.yaml", "--listen=127.0.0.1:0"]);
    let _agent = ServerProcess::start(agent);
    let head = &api.wait_until(|requests| !requests.is_empty())[0].head;
    assert!(head.starts_with("GET /api/v1/pods?") && head.contains("authorization: Bearer t\r"), "{head}");
}

fn printed(command: &mut Command) -> String {
    let output = command.output().expect("run the program");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

impl Proxy {
    fn start() -> Self {
        let names = ["s3.test", "limits.test", "push.test", "query.test", "logs.test", "api.test"];
        let TestCertificate { pem, key } = TestCertificate::self_signed(&names);
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("ca.pem"), &pem).expect("write the certificate");
        let chain = vec![CertificateDer::from_pem_slice(pem.as_bytes()).expect("a certificate")];
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("a key");
        let tls = ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key).expect("a pair");
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port");
        let address = listener.local_addr().expect("an address");
        let hosts = Arc::default();
        runtime.spawn(accept(listener, TlsAcceptor::from(Arc::new(tls)), Arc::clone(&hosts)));
        Self { address, hosts, folder, _runtime: runtime }
    }

    fn has_reached(&self, host: &str) -> bool {
        self.hosts.lock().iter().any(|reached| reached == host)
    }

    /// Requests to loopback would fail if they used `HTTP_PROXY`.
    fn variables(&self) -> [(&'static str, String); 3] {
        [
            ("HTTPS_PROXY", format!("http://ann:secret@{}", self.address)),
            ("HTTP_PROXY", "http://127.0.0.1:1".to_owned()),
            ("SSL_CERT_FILE", self.folder.path().join("ca.pem").display().to_string()),
        ]
    }

    fn command(&self, program: &str) -> Command {
        let mut command = binary(program);
        command.current_dir(&self.folder).env_clear().envs(self.variables());
        command
    }

    fn start_larch(&self, settings: &str) -> ServerProcess {
        let settings = format!("auth_enabled: false\n{settings}");
        let mut command = with_config(binary("larch"), self.folder.path(), &settings);
        command.envs(self.variables()).arg("-server.allowed-hosts=push.test,query.test");
        command.args(["-common.path-prefix=data", "-ingester.wal.disk-full-threshold=0"]);
        let larch = ServerProcess::start(command);
        larch.get_until("/ready", |answer| answer.status == 200);
        larch
    }
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, hosts: Arc<Mutex<Vec<String>>>) {
    let mut tunnels = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        tunnels.spawn(tunnel(client, tls.clone(), Arc::clone(&hosts)));
    }
}

async fn tunnel(mut client: TcpStream, tls: TlsAcceptor, hosts: Arc<Mutex<Vec<String>>>) -> io::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(char::from(client.read_u8().await?));
    }
    if !head.contains(&format!("proxy-{ANN}")) {
        return client.write_all(b"HTTP/1.1 407 Who\r\n\r\n").await;
    }
    let target = head.strip_prefix("CONNECT ").and_then(|rest| rest.split(' ').next()?.split_once(':'));
    let (host, port) = target.expect("a request for a tunnel");
    hosts.lock().push(host.to_owned());
    let mut server = TcpStream::connect(format!("127.0.0.1:{port}")).await?;
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    copy_bidirectional(&mut tls.accept(client).await?, &mut server).await.map(drop)
}
