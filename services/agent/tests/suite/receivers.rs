//! The receivers accept what the server accepts, and their lines pass the stages and the spool.

use std::net::SocketAddr;
use std::path::Path;

use expect_test::expect;
use larch_decode::wire::{pair, request_of, text};
use larch_testkit::http::Client;
use larch_testkit::process::ServerProcess;
use opentelemetry_proto::tonic::collector::logs::v1::{ExportLogsServiceRequest, ExportLogsServiceResponse};
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use prost::Message;
use tonic::Code;
use tonic::codec::CompressionEncoding;
use tonic::transport::Endpoint;

use crate::surroundings::{Recorder, agent, write};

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
    let mut process = ServerProcess::start(command);
    let line = process.wait_for_line("receiving ");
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

async fn call(address: SocketAddr, request: ExportLogsServiceRequest) -> Result<(), Code> {
    let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    let mut grpc = tonic::client::Grpc::new(channel).send_compressed(CompressionEncoding::Gzip);
    grpc.ready().await.unwrap();
    let path = "/opentelemetry.proto.collector.logs.v1.LogsService/Export".parse().unwrap();
    let codec = tonic_prost::ProstCodec::<_, ExportLogsServiceResponse>::default();
    grpc.unary(tonic::Request::new(request), path, codec).await.map(drop).map_err(|status| status.code())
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
    let (process, address) = start(folder.path(), OTLP_JOB, "127.0.0.1:1");
    let body = export("http password=a", "host.name", 1).encode_to_vec();
    assert_eq!(post(address, "/v1/logs", &[PROTOBUF, ("x-scope-orgid", "acme")], &body), 200);
    let body = r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":"7000000000","body":{"stringValue":"json"}}]}]}]}"#;
    assert_eq!(post(address, "/otlp/v1/logs", &[JSON], body.as_bytes()), 200);
    assert_eq!(call(address, export("grpc password=b", "host.name", 1)).await, Ok(()));

    assert_eq!(post(address, "/v1/logs", &[PROTOBUF], b"\x0a\x05"), 400);
    // Each record would get a copy of the long name.
    assert_eq!(
        call(address, export("large", &"a".repeat(100_000), 1000)).await,
        Err(Code::ResourceExhausted)
    );
    drop(process);

    let recorder = Recorder::start().await;
    let _process = start(folder.path(), OTLP_JOB, &recorder.address.to_string());
    expect![[r#"
        "acme" {service_name="shop", site="east"} host_name=h severity_text=WARN 1970-01-01T00:00:05Z "http password=***"
        {service_name="shop", site="east"} host_name=h severity_text=WARN 1970-01-01T00:00:05.000000001Z "grpc password=***"
        {service_name="unknown_service", site="east"} 1970-01-01T00:00:07Z "json"
    "#]].assert_eq(&recorder.rows(3, folder.path()).await);
}
