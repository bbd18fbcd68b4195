//! Servers with TLS certificates.

use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, OnceLock};

use futures_util::future::{Either, select};
use larch_rpc::{GrpcClientSettings, GrpcSettings, GrpcTransport, Transport};
use larch_testkit::certificates::TestAuthority;
use larch_types::ErrorKind;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;

use crate::echo::{Echo, Script};
use crate::harness::{LIMITS, Port, Server, eventually, routes, settings};
use crate::requests::{self, PATIENCE};

/// Folder with a certificate authority and a server certificate signed by it.
pub(crate) struct Certificates {
    folder: PathBuf,
}

/// Environment variable that passes the folder to a child process of a test.
const FOLDER: &str = "LARCH_TEST_CERTIFICATES";

/// Creates the certificates once per run. A child process uses those of its parent.
#[expect(clippy::disallowed_methods, reason = "the parent test passes the folder in the environment")]
pub(crate) fn certificates() -> &'static Certificates {
    static ISSUED: OnceLock<Certificates> = OnceLock::new();
    ISSUED.get_or_init(|| match std::env::var_os(FOLDER) {
        Some(folder) => Certificates { folder: folder.into() },
        None => create_certificates(PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("certificates")),
    })
}

fn create_certificates(folder: PathBuf) -> Certificates {
    std::fs::create_dir_all(&folder).unwrap();
    let authority = TestAuthority::new("authority");
    let server = authority.issue("server", &["127.0.0.1", "larch.test"]);
    std::fs::write(folder.join("authority.pem"), authority.pem()).unwrap();
    std::fs::write(folder.join("server.pem"), server.pem).unwrap();
    std::fs::write(folder.join("server.key"), server.key).unwrap();
    Certificates { folder }
}

impl Certificates {
    pub(crate) fn file(&self, name: &str) -> String {
        self.folder.join(name).display().to_string()
    }
}

fn acceptor() -> TlsAcceptor {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let chain = vec![CertificateDer::from_pem_file(certificates().file("server.pem")).unwrap()];
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, PrivateKeyDer::from_pem_file(certificates().file("server.key")).unwrap())
        .unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    TlsAcceptor::from(Arc::new(config))
}

fn client(settings: GrpcClientSettings) -> GrpcTransport {
    let settings = GrpcClientSettings { tls_enabled: true, ..settings };
    GrpcTransport::new(GrpcSettings::from_client(&settings).unwrap())
}

fn trusting(ca: &str, server_name: &str) -> GrpcClientSettings {
    GrpcClientSettings {
        tls_ca_path: ca.to_owned(),
        tls_server_name: server_name.to_owned(),
        ..GrpcClientSettings::default()
    }
}

/// Calls a server and checks whether the call succeeds.
async fn check(transport: GrpcTransport, works: bool) {
    let echo = Echo::new(Script::Answer);
    let server = Server::start(&Port::reserve(), routes(&echo, LIMITS), Some(acceptor()));
    let answer = transport.ingester(&server.address).state(requests::call(PATIENCE)).await;
    match answer {
        Ok(_) => assert!(works),
        Err(error) => {
            assert!(!works, "{error}");
            assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
        }
    }
}

#[tokio::test]
async fn the_certificate_must_contain_the_server_name() {
    let authority = certificates().file("authority.pem");
    let other = certificates().file("server.pem");
    check(client(trusting(&authority, "")), true).await;
    check(client(trusting(&authority, "larch.test")), true).await;
    check(client(trusting(&authority, "other.test")), false).await;
    check(client(trusting(&other, "")), false).await;
    let trustful = GrpcClientSettings { tls_insecure_skip_verify: true, ..trusting(&other, "other.test") };
    check(client(trustful), true).await;
    check(GrpcTransport::new(settings(LIMITS)), false).await;
}

/// The system's trusted certificates are a property of the whole process. So this test runs again in a child
/// process with its own environment.
#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the environment says whether this is the child process")]
async fn system_certificates_are_trusted_by_default() {
    if std::env::var_os(FOLDER).is_some() {
        return check(client(trusting("", "")), true).await;
    }
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "tls::system_certificates_are_trusted_by_default"])
        .env(FOLDER, &certificates().folder)
        .env("SSL_CERT_FILE", certificates().file("authority.pem"))
        .env_remove("SSL_CERT_DIR")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("1 passed"), "{text}");
}

/// Otherwise the next call would find a handshake that has run out of time.
#[tokio::test]
async fn a_handshake_goes_on_after_its_call_is_cancelled() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string().parse().unwrap();
    let transport = client(trusting(&certificates().file("authority.pem"), ""));
    let ingester = transport.ingester(&address);
    let call = Box::pin(ingester.state(requests::call(PATIENCE)));
    let Either::Right((accepted, call)) = select(call, Box::pin(listener.accept())).await else {
        panic!("the call ended without a server")
    };
    drop(call);
    eventually(acceptor().accept(accepted.unwrap().0)).await.unwrap();
}
