//! The receivers accept what the server accepts, and their lines pass the stages and the spool.

use std::net::SocketAddr;
use std::path::Path;

use axum::Router;
use expect_test::expect;
use http::StatusCode;
use larch_decode::wire::{pair, request_of, text};
use larch_testkit::http::Client;
use larch_testkit::process::ServerProcess;
use opentelemetry_proto::tonic::collector::logs::v1::{ExportLogsServiceRequest, ExportLogsServiceResponse};
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use prost::Message;
use serde_json::{Value, json};
use tonic::Code;
use tonic::codec::CompressionEncoding;
use tonic::transport::Endpoint;

use crate::surroundings::{Recorder, agent, serve, write};

const JSON: (&str, &str) = ("content-type", "application/json");
const PROTOBUF: (&str, &str) = ("content-type", "application/x-protobuf");

const OTLP_JOB: &str = r"{job_name: otlp,
    otlp: {http_listen_port: 0, grpc_listen_port: 0, otlp_config: {log_attributes: [{action: drop, attributes: [noise]}]}},
    relabel_configs: [{target_label: site, replacement: east}],
    pipeline_stages: [{replace: {expression: 'password=(\S+)', replace: '***'}}]}";

/// Returns the agent, and the address of the job's receiver.
fn start(folder: &Path, job: &str, server: &str) -> (ServerProcess, SocketAddr) {
    write(folder, "agent.yaml", &format!("scrape_configs: [{job}]"));
    let mut command = agent(folder);
    command.args(["-config.file=agent.yaml", "--url", server]);
    let process = ServerProcess::start(command);
    let line = process.log.iter().find(|line| line.contains("receiving ")).unwrap().clone();
    let address = line.split(' ').find_map(|field| field.strip_prefix("address=")).unwrap();
    (process, address.parse().unwrap())
}

fn post(address: SocketAddr, path: &str, headers: &[(&str, &str)], body: &[u8]) -> u16 {
    tokio::task::block_in_place(|| Client::new(address).post(path, headers, body).unwrap().status)
}

fn export(line: &str, attribute: &str, records: usize) -> ExportLogsServiceRequest {
    let record = LogRecord {
        time_unix_nano: 5_000_000_000,
        severity_text: "WARN".to_owned(),
        body: Some(text(line)),
        attributes: vec![pair("noise", text("1"))],
        ..LogRecord::default()
    };
    let resource = vec![pair("service.name", text("shop")), pair(attribute, text("h"))];
    request_of(resource, InstrumentationScope::default(), vec![record; records])
}

/// Returns the number of rejected records.
async fn call(address: SocketAddr, request: ExportLogsServiceRequest) -> Result<i64, Code> {
    let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    let mut grpc = tonic::client::Grpc::new(channel).send_compressed(CompressionEncoding::Gzip);
    grpc.ready().await.unwrap();
    let path = "/opentelemetry.proto.collector.logs.v1.LogsService/Export".parse().unwrap();
    let codec = tonic_prost::ProstCodec::<_, ExportLogsServiceResponse>::default();
    let response =
        grpc.unary(tonic::Request::new(request), path, codec).await.map_err(|status| status.code())?;
    Ok(response.into_inner().partial_success.map_or(0, |partial| partial.rejected_log_records))
}

fn assert_metric(process: &ServerProcess, line: &str) {
    let page = tokio::task::block_in_place(|| process.get("/metrics")).body;
    assert!(page.lines().any(|own| own == line), "{line} is not in {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn json_may_be_as_sloppy_as_for_the_server() {
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let job =
        "{job_name: push, loki_push_api: {server: {http_listen_port: 0}, use_incoming_timestamp: true}}";
    let (_process, address) = start(folder.path(), job, &recorder.address.to_string());
    let cases: [(&str, &[u8]); 4] = [
        (r#""latin""#, b"gr\xfcn"),
        (r#""emoji""#, br"half \ud83d"),
        (r#""tab""#, b"a\tb"),
        ("7", b"number"),
    ];
    for (label, line) in cases {
        let start = format!(r#"{{"streams":[{{"stream":{{"case":{label}}},"values":[["1000000000",""#);
        let body = [start.as_bytes(), line, br#""]]}]}"#].concat();
        assert_eq!(post(address, "/loki/api/v1/push", &[JSON], &body), 204, "{label}");
    }
    expect![[r#"
        {case="7"} 1970-01-01T00:00:01.000000003Z "number"
        {case="emoji"} 1970-01-01T00:00:01.000000001Z "half ���"
        {case="latin"} 1970-01-01T00:00:01Z "gr�n"
        {case="tab"} 1970-01-01T00:00:01.000000002Z "a\tb"
    "#]]
    .assert_eq(&recorder.rows(4, folder.path()).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn otlp_passes_the_stages_and_outlasts_an_outage_and_a_kill() {
    let folder = tempfile::tempdir().unwrap();
    let (mut process, address) = start(folder.path(), OTLP_JOB, "127.0.0.1:1");
    let body = export("http password=a", "host.name", 1).encode_to_vec();
    assert_eq!(post(address, "/v1/logs", &[PROTOBUF, ("x-scope-orgid", "acme")], &body), 200);
    let body = r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":"7000000000","body":{"stringValue":"json"}}]}]}]}"#;
    assert_eq!(post(address, "/otlp/v1/logs", &[JSON], body.as_bytes()), 200);
    assert_eq!(call(address, export("grpc password=b", "host.name", 1)).await, Ok(0));

    assert_eq!(post(address, "/v1/logs", &[PROTOBUF], b"\x0a\x05"), 400);
    // Each record would get a copy of the long name.
    assert_eq!(
        call(address, export("large", &"a".repeat(100_000), 1000)).await,
        Err(Code::ResourceExhausted)
    );
    assert_metric(&process, r#"larch_agent_receiver_requests_total{job="otlp",status_code="413"} 1"#);
    process.wait_for_line("a request is refused");
    drop(process);

    let recorder = Recorder::start().await;
    let _process = start(folder.path(), OTLP_JOB, &recorder.address.to_string());
    expect![[r#"
        "acme" {service_name="shop", site="east"} host_name=h severity_text=WARN 1970-01-01T00:00:05Z "http password=***"
        {service_name="shop", site="east"} host_name=h severity_text=WARN 1970-01-01T00:00:05.000000001Z "grpc password=***"
        {service_name="unknown_service", site="east"} 1970-01-01T00:00:07Z "json"
    "#]].assert_eq(&recorder.rows(3, folder.path()).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_batch_of_the_collector_passes() {
    const RECORDS: usize = 8192;
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let (_process, address) = start(folder.path(), OTLP_JOB, &recorder.address.to_string());
    let attributes = |prefix: &str, count: usize, value: &str| {
        Vec::from_iter((0..count).map(|number| pair(&format!("{prefix}.{number}"), text(value))))
    };
    let record =
        LogRecord { time_unix_nano: 5, attributes: attributes("own", 20, "a"), ..LogRecord::default() };
    let resource = attributes("shared", 32, &"b".repeat(100));
    let request = request_of(resource, InstrumentationScope::default(), vec![record; RECORDS]);
    assert_eq!(call(address, request).await, Ok(0));
    let rows = recorder.rows(RECORDS, folder.path()).await;
    let is_whole = |row: &&str| row.matches(" own_").count() == 20 && row.matches("shared_").count() == 32;
    assert_eq!(rows.lines().filter(is_whole).count(), RECORDS);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_of_one_stream_keep_their_own_resource_and_scope() {
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let job =
        "{job_name: otlp, otlp: {http_listen_port: 0, grpc_listen_port: 0, discover_service_name: [team],
        default_resource_attributes_as_index_labels: [team]}}";
    let (_process, address) = start(folder.path(), job, &recorder.address.to_string());
    let mut request = ExportLogsServiceRequest::default();
    for (resource, scope) in [("k8s.pod.name", "a"), ("k8s.pod.name", "b"), ("team", ""), ("host", "")] {
        let resource = vec![pair("team", text("shop")), pair(resource, text("shop"))];
        let scope = InstrumentationScope { name: scope.to_owned(), ..InstrumentationScope::default() };
        let record = LogRecord { time_unix_nano: 1, ..LogRecord::default() };
        request.resource_logs.extend(request_of(resource, scope, vec![record; 2]).resource_logs);
    }
    assert_eq!(call(address, request).await, Ok(0));
    expect![[r#"
        {service_name="shop", team="shop"} 1970-01-01T00:00:00.000000005Z ""
        {service_name="shop", team="shop"} 1970-01-01T00:00:00.000000006Z ""
        {service_name="shop", team="shop"} host=shop 1970-01-01T00:00:00.000000007Z ""
        {service_name="shop", team="shop"} host=shop 1970-01-01T00:00:00.000000008Z ""
        {service_name="shop", team="shop"} k8s_pod_name=shop scope_name=a 1970-01-01T00:00:00.000000001Z ""
        {service_name="shop", team="shop"} k8s_pod_name=shop scope_name=a 1970-01-01T00:00:00.000000002Z ""
        {service_name="shop", team="shop"} k8s_pod_name=shop scope_name=b 1970-01-01T00:00:00.000000003Z ""
        {service_name="shop", team="shop"} k8s_pod_name=shop scope_name=b 1970-01-01T00:00:00.000000004Z ""
    "#]]
    .assert_eq(&recorder.rows(8, folder.path()).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_records_are_reported_and_the_others_stored() {
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let (mut process, address) = start(folder.path(), OTLP_JOB, &recorder.address.to_string());
    let mut nameless = export("grpc", "host", 3);
    nameless.resource_logs[0].scope_logs[0].log_records[1].attributes.push(pair("", text("a")));
    assert_eq!(post(address, "/v1/logs", &[PROTOBUF], &nameless.encode_to_vec()), 400);
    assert_eq!(call(address, nameless).await, Ok(1));

    let mut body = export("latin", "host", 2).encode_to_vec();
    let label = body.windows(4).position(|bytes| bytes == b"shop").unwrap();
    body[label] = 0xfc;
    body.extend(export("http", "host", 1).encode_to_vec());
    let answer = tokio::task::block_in_place(|| Client::new(address).post("/v1/logs", &[PROTOBUF], &body));
    let answer = ExportLogsServiceResponse::decode(&answer.unwrap().bytes[..]).unwrap();
    assert_eq!(answer.partial_success.unwrap().rejected_log_records, 2);

    assert_metric(&process, r#"larch_agent_source_errors_total{source="otlp",reason="invalid_record"} 3"#);
    process.wait_for_line("records are dropped");
    let rows = recorder.rows(3, folder.path()).await;
    let mut lines = Vec::from_iter(rows.lines().filter_map(|row| row.rsplit(' ').next()));
    lines.sort_unstable();
    assert_eq!(lines, [r#""grpc""#, r#""grpc""#, r#""http""#]);
}

/// The server would refuse the agent's whole push, with the lines of all other senders.
#[tokio::test(flavor = "multi_thread")]
async fn a_push_that_would_spoil_others_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let job = "{job_name: push, loki_push_api: {server: {http_listen_port: 0}}}";
    let (_process, address) = start(folder.path(), job, "127.0.0.1:1");
    for (labels, metadata, status) in [(1, "a.b", 204), (1, "", 400), (1, "...", 400), (1001, "a", 400)] {
        let stream: Value = (0..labels).map(|number| (format!("a{number}"), "b")).collect();
        let body = json!({"streams": [{"stream": stream, "values": [["1", "line", {metadata: "c"}]]}]});
        let answer = post(address, "/loki/api/v1/push", &[JSON], body.to_string().as_bytes());
        assert_eq!(answer, status, "{labels} {metadata}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_wait_while_the_key_has_several_tenants() {
    let folder = tempfile::tempdir().unwrap();
    let refusal = "no org id: the credential has several tenants, so name one in X-Scope-OrgID";
    let server = serve(Router::new().fallback(async move || (StatusCode::BAD_REQUEST, refusal))).await;
    let (mut process, address) = start(folder.path(), OTLP_JOB, &server.to_string());
    assert_eq!(call(address, export("kept", "host", 1)).await, Ok(0));
    let warning = tokio::task::block_in_place(|| process.wait_for_line("no org id"));
    assert!(warning.contains("a push failed") && warning.contains("tenant_id"), "{warning}");
}
