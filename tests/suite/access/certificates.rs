//! Client certificates as credentials and as members, the reload of TLS files, and the secret of the cluster.

use std::net::SocketAddr;
use std::path::PathBuf;

use larch_client::{BlockingClient, ClientCertificate, ClientOptions, Retries, TlsOptions};
use larch_testkit::certificates::{TestAuthority, TestCertificate};
use larch_testkit::http::build_request;
use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{Cluster, PUSH, binary, call_grpc_with_tls, node, now, push_request};
use serde_json::{Value, json};
use tempfile::TempDir;
use tonic::Code;
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

use super::{ADMIN, Guarded, WHOAMI, access_file, bearer, check, push_line, query};

const GRANTS: &str = "certificates:
  - {name: collector.test, grants: [{tenants: [shop], roles: [write]}]}
  - {name: 'spiffe://test/agent', grants: [{tenants: [shop], roles: [write]}]}";

/// An authority and its certificates. Each file has a certificate and its key.
struct Authority(TempDir);

impl Authority {
    fn new(name: &str) -> Self {
        let authority = Self(tempfile::tempdir().expect("a folder"));
        let issuer = TestAuthority::new(name);
        authority.write("ca", &issuer.pem());
        for (file, names) in [
            ("node", &["node.test", "127.0.0.1"][..]),
            ("collector", &["other.test", "collector.test"]),
            ("agent", &["spiffe://test/agent"]),
            ("stranger", &["stranger.test", "*.test"]),
        ] {
            // The common name must grant nothing.
            authority.write(file, &issuer.issue("collector.test", names).with_key());
        }
        authority
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.path(file)).expect(file)
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.path(file), text).expect(file);
    }

    /// Both ports verify client certificates, and processes present `node`. The test itself can use plain HTTP.
    fn settings(&self) -> String {
        let [node, ca] = ["node", "ca"].map(|file| self.path(file).display().to_string());
        let port = format!(
            "{{cert_file: {node}, key_file: {node}, client_ca_file: {ca}, client_auth_type: VerifyClientCertIfGiven}}"
        );
        format!(
            "server: {{http_tls_optional: true, http_tls_config: {port}, grpc_tls_config: {port}}}
ingester_client: {{grpc_client_config: {{tls_enabled: true, tls_cert_path: {node}, tls_key_path: {node}, tls_ca_path: {ca}}}}}"
        )
    }

    /// A client that trusts this authority, and presents the file `own`.
    fn client(&self, larch: &ServerProcess, own: PathBuf) -> BlockingClient {
        let client_certificate = Some(ClientCertificate { cert_file: own.clone(), key_file: own });
        let tls = TlsOptions { ca_file: Some(self.path("ca")), client_certificate };
        let options = ClientOptions { tls, retries: Retries::NONE, ..ClientOptions::default() };
        BlockingClient::new(format!("https://{}", larch.address()).parse().expect("a URL"), &options)
            .expect("a client")
    }

    /// Returns the status of a push over HTTP.
    fn push(&self, larch: &ServerProcess, file: &str, headers: &[(&str, &str)]) -> u16 {
        let headers = [headers, &[("content-type", "application/json")]].concat();
        let client = self.client(larch, self.path(file));
        let request = build_request("POST", PUSH, &headers, one_line(file).to_string().as_bytes());
        client.wait(client.send(request)).expect("an answer").status().as_u16()
    }

    fn call(
        &self,
        address: SocketAddr,
        file: &str,
        method: &str,
        message: &[u8],
    ) -> Result<(), tonic::Status> {
        let identity = Identity::from_pem(self.read(file), self.read(file));
        let tls =
            ClientTlsConfig::new().ca_certificate(Certificate::from_pem(self.read("ca"))).identity(identity);
        call_grpc_with_tls(address, tls, method, message).map(drop)
    }

    fn push_over_grpc(&self, address: SocketAddr, file: &str) -> Code {
        let entry = [now().nanos().to_string(), "over gRPC".to_owned()];
        let streams = json!({"streams": [{"labels": r#"{app="a"}"#, "entries": [entry]}]});
        let pushed = self.call(address, file, "/logproto.Pusher/Push", &push_request(&streams));
        pushed.map_or_else(|status| status.code(), |()| Code::Ok)
    }

    fn is_member(&self, address: SocketAddr, file: &str) -> bool {
        let answer = self.call(address, file, "/larch.ingest.v1.Ingester/State", b"");
        answer
            .err()
            .is_none_or(|status| status.message() != "this service is only for members of the cluster")
    }
}

fn one_line(line: &str) -> Value {
    json!({"streams": [{"stream": {"app": "a"}, "values": [[now().nanos().to_string(), line]]}]})
}

fn grpc_address(larch: &mut ServerProcess) -> SocketAddr {
    let line = larch.wait_for_line("serving gRPC");
    line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok()).expect("an address")
}

fn is_known(client: &BlockingClient) -> bool {
    let request = build_request("GET", WHOAMI, &[], b"");
    client.wait(client.send(request)).is_ok_and(|answer| answer.status() == 200)
}

fn wait_for_metric(larch: &ServerProcess, files: &str, failed: u8) {
    let line = format!("larch_reload_failed{{files=\"{files}\"}} {failed}\n");
    larch.request_until("/metrics", &[("authorization", &bearer(ADMIN))], |answer| {
        answer.body.contains(&line)
    });
}

#[test]
fn a_certificate_has_the_grants_of_its_exact_names() {
    let authority = Authority::new("first");
    let mut server = Guarded::start(&authority.settings(), GRANTS);
    let grpc = grpc_address(&mut server.larch);
    let larch = &server.larch;
    for (file, status, code) in [
        ("collector", 204, Code::Ok),
        ("agent", 204, Code::Ok),
        ("stranger", 401, Code::Unauthenticated),
        ("node", 401, Code::Unauthenticated),
    ] {
        assert_eq!(authority.push(larch, file, &[]), status, "{file}");
        assert_eq!(authority.push_over_grpc(grpc, file), code, "{file}");
        assert_eq!(authority.push(larch, file, &[("x-larch-forwarded", "1")]), 401, "{file}");
        assert!(!authority.is_member(grpc, file), "{file}");
    }
    assert_eq!(authority.push(larch, "collector", &[("x-scope-orgid", "bank")]), 403);
    for line in ["collector", "over gRPC"] {
        check(&query(larch, ADMIN, "shop", r#"{app="a"}"#), 200, line);
    }
    assert!(!is_known(&authority.client(larch, Authority::new("other").path("collector"))));
}

#[test]
fn only_configured_names_make_members_and_the_others_use_the_secret() {
    let nodes = [node("a", "larch", "a"), node("querier", "larch-querier", "a")];
    for names in ["", "node.test", "elsewhere.test"] {
        let authority = Authority::new("first");
        let flag = format!("-memberlist.member-certificate-names={names}");
        let flags =
            ["-access.file=../access.yaml", "-memberlist.cluster-secret=the-secret-of-this-cluster", &flag];
        let flags = if names.is_empty() { &flags[..2] } else { &flags[..] };
        let mut cluster = Cluster::prepare(&nodes, &authority.settings(), flags);
        std::fs::write(cluster.folder().join("access.yaml"), access_file(GRANTS))
            .expect("write the access file");
        cluster.authorization = Some(bearer(ADMIN));
        for node in nodes {
            cluster.launch(node.name);
        }
        cluster.wait_until_complete();

        let [grpc, _] = cluster.inner_addresses("a");
        assert_eq!(authority.is_member(grpc, "node"), names == "node.test", "{names}");
        assert!(!authority.is_member(grpc, "collector") && !authority.is_member(grpc, "stranger"), "{names}");
        // The querier forwards these with the certificate of the node.
        let querier = cluster.node("querier");
        assert_eq!(
            ["collector", "node"].map(|file| authority.push(querier, file, &[])),
            [204, 401],
            "{names}"
        );
        check(&push_line(querier, ADMIN, "shop", json!({"app": "a"}), "with a key"), 204, "");
        check(&query(querier, ADMIN, "shop", r#"{app="a"}"#), 200, "with a key");

        if names == "node.test" {
            authority.write("node", "broken");
            for files in ["grpc_client_tls", "forwarder_tls"] {
                wait_for_metric(querier, files, 1);
            }
            check(&query(querier, ADMIN, "shop", r#"{app="a"}"#), 200, "collector");
        }
    }
}

#[test]
fn changed_files_replace_the_old_ones_unless_they_are_broken() {
    let [old, new] = ["old", "new"].map(Authority::new);
    let mut server = Guarded::start(&old.settings(), GRANTS);
    let grpc = grpc_address(&mut server.larch);
    let larch = &server.larch;

    let certificate = old.read("node");
    let key = TestCertificate::self_signed(&[]).key;
    let (certificate, _) = certificate.split_once("-----BEGIN PRIVATE").expect("a key");
    old.write("node", &format!("{certificate}{key}"));
    for files in ["http_tls", "grpc_tls"] {
        wait_for_metric(larch, files, 1);
    }
    let connected = old.client(larch, old.path("collector"));
    assert!(is_known(&connected));
    assert_eq!(old.push_over_grpc(grpc, "collector"), Code::Ok);
    assert!(!is_known(&new.client(larch, new.path("collector"))));

    for file in ["ca", "node"] {
        old.write(file, &new.read(file));
    }
    for files in ["http_tls", "grpc_tls"] {
        wait_for_metric(larch, files, 0);
    }
    assert!(is_known(&new.client(larch, new.path("collector"))));
    assert_eq!(new.push_over_grpc(grpc, "collector"), Code::Ok);
    assert!(!is_known(&new.client(larch, old.path("collector"))));
    // Neither its open connection nor a resumed session keeps this client in.
    larch.get_until("/ready", |_| !is_known(&connected));
    assert!(!is_known(&connected));
}

#[test]
fn a_cluster_with_access_control_does_not_start_without_a_secret() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    let seeds = "join_members: ['127.0.0.1:1']";
    for (memberlist, cure) in [
        (seeds.to_owned(), "needs memberlist.cluster_secret"),
        (format!("{seeds}, previous_cluster_secret: bucket"), "needs memberlist.cluster_secret"),
        (format!("{seeds}, cluster_secret: bucket"), "only previous_cluster_secret can be"),
        (format!("{seeds}, cluster_secret: s, previous_cluster_secret: none"), "`none` is no secret"),
    ] {
        let settings = format!("{{common: {{path_prefix: ./data}}, memberlist: {{{memberlist}}}}}");
        // `-verify-config` comes first, because a process that starts by mistake would never end.
        for flags in [&["-verify-config"][..], &[]] {
            let mut command = with_config(binary("larch"), folder.path(), &settings);
            let output = command.arg("-access.file=access.yaml").args(flags).output().expect("larch runs");
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(!output.status.success() && stderr.contains(cure), "{memberlist}: {stderr}");
        }
    }
}

#[test]
fn a_single_process_with_a_bucket_needs_no_secret() {
    let mut cluster = Cluster::prepare(&[node("a", "larch", "a")], "", &["-access.file=../access.yaml"]);
    std::fs::write(cluster.folder().join("access.yaml"), access_file("")).expect("write the access file");
    cluster.launch_single("a");
    let larch = cluster.node("a");
    larch.get_until("/ready", |answer| answer.status == 200);
    check(&push_line(larch, ADMIN, "shop", json!({"app": "a"}), "line"), 204, "");
    let refused =
        larch_tests::call_grpc(cluster.inner_addresses("a")[0], "/larch.ingest.v1.Ingester/State", None, b"");
    assert_eq!(refused.expect_err("a stranger").message(), "this service is only for members of the cluster");
}
