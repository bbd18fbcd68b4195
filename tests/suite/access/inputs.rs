//! The inputs for Seq, Elasticsearch, OTLP, plain lines and browsers: their keys, their ports, and their durability.

use std::io::{Read, Write};
use std::net::SocketAddr;

use larch_testkit::http::{Client, DEADLINE, open};
use larch_tests::{call_grpc, node, protobuf_field};

use super::*;

const GRPC: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";
const LINES: &str = "/larch/api/v1/lines?service_name=web";
const PORTS: &str = "otlp_listen_port: 0, seq_listen_port: 0, elasticsearch_listen_port: 0";
const SHOP: (&str, &str) = ("origin", "https://shop.example");

/// Path and body of a request for each HTTP input. Each has one record of the service, with its name as the message.
fn requests(service: &str) -> [(String, String); 5] {
    let time = now().to_string();
    let record = |name: &str| json!({"@t": time, "@m": name, "service": service});
    let event = json!({"Timestamp": time, "MessageTemplate": "events", "Properties": {"service": service}});
    [
        ("/ingest/clef".to_owned(), record("clef").to_string()),
        ("/api/events/raw".to_owned(), json!({"Events": [event]}).to_string()),
        ("/elasticsearch/logs/_bulk".to_owned(), format!("{{\"index\":{{}}}}\n{}\n", record("bulk"))),
        ("/elasticsearch/logs/_doc/1".to_owned(), record("document").to_string()),
        (format!("/larch/api/v1/lines?service_name={service}"), record("lines").to_string()),
    ]
}

/// An `ExportLogsServiceRequest` with one record.
fn export(line: &str, nanos: i64) -> Vec<u8> {
    let body = protobuf_field(5, &protobuf_field(1, line.as_bytes()));
    let record = [&[0x09][..], &nanos.to_le_bytes(), &body].concat();
    protobuf_field(1, &protobuf_field(2, &protobuf_field(2, &record)))
}

fn address_of(larch: &mut ServerProcess, name: &str) -> SocketAddr {
    let text = format!("serving {name}");
    let line = larch.log.iter().find(|line| line.contains(&text)).cloned();
    let line = line.unwrap_or_else(|| larch.wait_for_line(&text));
    line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok()).expect("an address")
}

fn count_rows(answer: &HttpResponse) -> usize {
    let streams = parse(answer)["data"]["result"].as_array().cloned().expect("streams");
    streams.iter().map(|stream| stream["values"].as_array().expect("rows").len()).sum()
}

#[test]
fn acknowledged_records_survive_a_crash_and_retries_add_none() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = format!("auth_enabled: false\nserver: {{{PORTS}}}");
    let requests = requests("web");
    let time = now().nanos();
    for round in 0..3 {
        let mut larch = start_in(folder.path(), "larch", &settings, &[]);
        let stored = count_rows(&query(&larch, "", "", r#"{service_name=~".+"}"#));
        assert_eq!(stored, if round == 0 { 0 } else { 8 });
        for (path, body) in &requests {
            let answer = larch.request("POST", path, &[], body);
            assert!(answer.status < 300, "{path}: {answer:?}");
        }
        let ports = [address_of(&mut larch, "OTLP"), address_of(&mut larch, "gRPC"), larch.address()];
        for (number, port) in ports.into_iter().enumerate() {
            let partial = call_grpc(port, GRPC, None, &export(&format!("otlp {number}"), time));
            assert!(partial.expect("a response").is_empty());
        }
        larch.kill();
    }
}

#[test]
fn extra_ports_serve_only_their_input() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    let settings = format!(
        "{{common: {{path_prefix: ./data}}, ingester: {{wal: {{disk_full_threshold: 0}}}}, access: {{file: access.yaml}},
          auth_enabled: false, server: {{http_path_prefix: /logs, {PORTS}}}}}"
    );
    let mut larch = ServerProcess::start(with_config(binary("larch"), folder.path(), &settings));
    larch.get_until("/logs/ready", |answer| answer.status == 200);
    let key = bearer(ADMIN);
    let event = json!({"@t": now().to_string()}).to_string();
    for (port, has_key, method, path, body, status) in [
        ("Seq", false, "GET", "/", "", 200),
        ("Seq", false, "GET", "/api/events", "", 200),
        ("Seq", false, "POST", "/api/events/raw?clef", event.as_str(), 401),
        ("Seq", true, "POST", "/api/events/raw?clef", &event, 201),
        ("Seq", true, "GET", "/metrics", "", 404),
        ("Elasticsearch", true, "HEAD", "/", "", 200),
        ("Elasticsearch", false, "GET", "/", "", 401),
        ("Elasticsearch", true, "GET", "/_cat/health", "", 200),
        ("Elasticsearch", true, "POST", "/logs/_doc", "{}", 201),
        ("Elasticsearch", true, "GET", "/loki/api/v1/labels", "", 404),
        ("Elasticsearch", true, "GET", "/../metrics", "", 301),
        ("OTLP", true, "POST", "/v1/logs", "{}", 422),
        ("OTLP", true, "GET", "/metrics", "", 404),
        ("HTTP", true, "POST", "/logs/logs/_doc", "{}", 404),
        ("HTTP", true, "HEAD", "/logs/ready", "", 405),
    ] {
        let mut headers = vec![("content-type", "application/json")];
        headers.extend(has_key.then_some(("authorization", key.as_str())));
        let answer = Client::new(address_of(&mut larch, port)).send(method, path, &headers, body.as_bytes());
        assert_eq!(answer.expect("a response").status, status, "{port} {method} {path}");
    }
}

#[test]
fn keys_and_their_selectors_apply_in_any_process_of_a_cluster() {
    let cluster = start_cluster(&[node("all", "larch", "a"), node("other", "larch-querier", "a")], "", "");
    let other = cluster.node("other");
    let grant = json!({"tenants": ["shop"], "roles": ["write"], "selectors": [r#"{service_name="web"}"#]});
    let key = create_key(other, grant);
    let api_key = format!("ApiKey {key}");
    for ((path, own), (foreign_path, foreign)) in requests("web").into_iter().zip(requests("bank")) {
        let is_elasticsearch = path.starts_with("/elasticsearch");
        let header =
            if is_elasticsearch { ("authorization", api_key.as_str()) } else { ("x-seq-apikey", &*key) };
        assert_eq!(other.request("POST", &path, &[], &own).status, 401, "{path}");
        assert!(other.request("POST", &path, &[header], &own).status < 300, "{path}");
        let status = if path.ends_with("_bulk") { 200 } else { 403 };
        check(&other.request("POST", &foreign_path, &[header], &foreign), status, "outside the selectors");
    }
    assert_eq!(count_rows(&query(other, ADMIN, "shop", r#"{service_name=~".+"}"#)), 5);
}

#[test]
fn any_process_forwards_otlp_over_grpc() {
    let cluster = Cluster::start(&[node("all", "larch", "a"), node("other", "larch-querier", "a")], "");
    let [grpc, _] = cluster.inner_addresses("other");
    let other = cluster.node("other");
    for (number, port) in [grpc, other.address()].into_iter().enumerate() {
        let call = |message: &[u8]| call_grpc(port, GRPC, Some("shop"), message);
        assert!(call(&export(&format!("line {number}"), now().nanos())).expect("success").is_empty());
        let partial = call(&export("old", 1)).expect("partial success");
        assert!(String::from_utf8_lossy(&partial).contains("too old"), "{partial:?}");
        assert_eq!(call(b"\xff").expect_err("no message").code(), tonic::Code::InvalidArgument);
    }
    assert_eq!(count_rows(&query(other, "", "shop", r#"{service_name=~".+"}"#)), 2);
}

#[test]
fn pages_of_configured_origins_can_only_push() {
    let Guarded { larch, folder: _folder } =
        Guarded::start("server: {push_origins: ['https://shop.example']}", "");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["write"]}));
    let from = |origin, method, path, header| {
        larch.request(method, path, &[origin, ("sec-fetch-site", "cross-site"), header], "line")
    };
    let writer = bearer(&key);
    let admin = bearer(ADMIN);
    let writer = ("authorization", writer.as_str());
    let admin = ("authorization", admin.as_str());
    let asks = ("access-control-request-headers", "authorization");

    let preflight = from(SHOP, "OPTIONS", LINES, asks);
    assert_eq!(
        (preflight.status, preflight.header("access-control-allow-headers")),
        (204, Some("authorization"))
    );
    let pushed = from(SHOP, "POST", LINES, writer);
    assert_eq!((pushed.status, pushed.header("access-control-allow-origin")), (204, Some(SHOP.1)));
    assert_eq!(pushed.header("access-control-allow-credentials"), None);
    check(&from(SHOP, "POST", LINES, admin), 403, "the key of a page is public");
    // A browser adds a password that its user once typed. This one is `any:` and the key ADMIN.
    let typed = "Basic YW55OmxhcmNoXzAwMDAwMDAwMDAwMDAwYWRfMDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWYwMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZg==";
    check(&from(SHOP, "POST", LINES, ("authorization", typed)), 401, "no credential");

    let evil = ("origin", "https://evil.example");
    for (origin, method, path, header) in [
        (evil, "OPTIONS", LINES, asks),
        (evil, "POST", LINES, writer),
        (SHOP, "OPTIONS", "/loki/api/v1/labels", asks),
        (SHOP, "GET", "/loki/api/v1/labels", admin),
        (SHOP, "POST", "/larch/api/v1/import", admin),
        (SHOP, "POST", "/flush", admin),
    ] {
        let answer = from(origin, method, path, header);
        let is_refused = [403, 405].contains(&answer.status);
        assert!(is_refused && answer.header("access-control-allow-origin").is_none(), "{path}: {answer:?}");
    }
    assert_eq!(count_rows(&query(&larch, ADMIN, "shop", r#"{service_name="web"}"#)), 1);
}

#[test]
fn rsyslog_gets_a_broken_connection_instead_of_a_refusal() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch =
        start_in(folder.path(), "larch", "auth_enabled: false\nlimits_config: {ingestion_rate_mb: 0}", &[]);
    let is_complete = |agent: &str| {
        let mut connection = open(larch.address(), DEADLINE).expect("a connection");
        let head = "POST /elasticsearch/logs/events HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n";
        write!(connection, "{head}{agent}Content-Length: 2\r\n\r\n{{}}").expect("a request");
        let mut response = String::new();
        drop(connection.read_to_string(&mut response));
        response.contains("content-length") || response.ends_with("0\r\n\r\n")
    };
    assert!(is_complete("User-Agent: Vector\r\n") && !is_complete(""));
}
