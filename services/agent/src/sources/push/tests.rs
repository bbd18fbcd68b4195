//! The push receiver on a real port.

use std::io::Write;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use larch_http::{HttpClient, HttpOptions};
use larch_types::Timestamp;

use super::*;
use crate::intake::Entry;
use crate::sources::harness::{Harness, settings};
use crate::sources::listener::{Bodies, MAX_BODY_BYTES};

const PUSH: &str = "/loki/api/v1/push";
const RAW: &str = "/promtail/api/v1/raw";
const JSON: (&str, &str) = ("content-type", "application/json; charset=utf-8");
const GZIP: (&str, &str) = ("content-encoding", "gzip");
const JSON_BODY: &str = r#"{"streams":[{"stream":{"app":"a","job":"own","__tenant_id__":"x"},
    "values":[["5","one",{"k":"v"}],["6","two"]]},{"stream":{"app":"secret"},"values":[["7","no"]]}]}"#;

async fn receiver(keys: &str) -> Harness {
    let harness = Harness::new("[{source_labels: [app], regex: secret, action: drop}]");
    let server = "{http_listen_address: 127.0.0.1, http_listen_port: 0, grpc_listen_port: 0}";
    let settings = settings(&format!("loki_push_api: {{server: {server}, labels: {{job: p}}, {keys}}}"));
    start(&settings.loki_push_api.unwrap(), &harness.job).await.unwrap();
    harness
}

async fn post(harness: &Harness, path: &str, headers: &[(&str, &str)], body: impl Into<Vec<u8>>) -> u16 {
    let mut request =
        http::Request::post(format!("http://{}{path}", harness.target(TargetKind::Push).unwrap().name));
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let client = HttpClient::new(&HttpOptions::default());
    let request = request.body(body.into().into()).unwrap();
    client.send(request, Duration::from_secs(60), 1 << 20).await.unwrap().status().as_u16()
}

fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let mut field = vec![(number << 3) | 2];
    prost::encoding::encode_varint(bytes.len() as u64, &mut field);
    [&field, bytes].concat()
}

fn protobuf() -> Vec<u8> {
    let pair = [field(1, b"k"), field(2, b"v")].concat();
    let entry = [field(1, &[8, 2, 16, 3]), field(2, b"three"), field(3, &pair)].concat();
    field(1, &[field(1, br#"{app="b",pod="\"1"}"#), field(2, &entry), vec![24, 1]].concat())
}

fn snappy(bytes: &[u8]) -> Vec<u8> {
    snap::raw::Encoder::new().compress_vec(bytes).unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[tokio::test]
async fn all_formats_are_stored_before_the_answer() {
    let harness = receiver("use_incoming_timestamp: true").await;
    assert_eq!(post(&harness, PUSH, &[JSON, GZIP], gzip(JSON_BODY.as_bytes())).await, 204);
    assert_eq!(post(&harness, PUSH, &[("x-scope-orgid", "acme")], snappy(&protobuf())).await, 204);
    assert_eq!(post(&harness, RAW, &[], "four\r\n\nfive").await, 204);
    let show = |entry: &Entry| {
        let time = entry.timestamp.map(Timestamp::nanos);
        format!("{} {time:?} {} {:?}\n", entry.stream.labels(), entry.line, entry.metadata)
    };
    expect_test::expect![[r#"
        {app="a", job="p"} Some(5) one [("k", "v")]
        {app="a", job="p"} Some(6) two []
        {__tenant_id__="acme", app="b", job="p", pod="\"1"} Some(2000000003) three [("k", "v")]
        {job="p"} None four []
        {job="p"} None five []
    "#]]
    .assert_eq(&harness.collected.borrow().entries.iter().map(show).collect::<String>());
}

#[tokio::test]
async fn hostile_bodies_are_refused_whole() {
    let harness = receiver("").await;
    let many_entries = field(1, &[field(1, b"{}"), [18, 0].repeat(300_000)].concat());
    let many_values = format!(r#"{{"streams":[{{"values":[{}["1",""]]}}]}}"#, r#"["1",""],"#.repeat(300_000));
    let many_streams = field(1, &[field(1, b"{}"), field(2, b"")].concat()).repeat(30_000);
    for (path, headers, body, status) in [
        (RAW, &[GZIP][..], gzip(&[b'a'; 1 << 20]).repeat(1000), 413),
        (RAW, &[], vec![b'a'; MAX_BODY_BYTES + 1], 413),
        (RAW, &[], b"a\n".repeat(300_000), 413),
        (PUSH, &[], snappy(&vec![0; MAX_BODY_BYTES + 1]), 413),
        // No snappy block of six bytes has 2 GiB.
        (PUSH, &[], vec![0xff, 0xff, 0xff, 0xff, 0x07, 0], 400),
        (PUSH, &[], snappy(&many_entries), 413),
        (PUSH, &[], snappy(&many_streams), 413),
        (PUSH, &[JSON], many_values.into(), 413),
        (PUSH, &[], JSON_BODY.into(), 400),
        (PUSH, &[], snappy(&protobuf()[..20]), 400),
        (PUSH, &[JSON], JSON_BODY.replace("\"7\"", "\"now\"").into(), 400),
        (PUSH, &[JSON], JSON_BODY.replace("job", "a b").into(), 400),
        (PUSH, &[JSON, ("x-scope-orgid", "..")], JSON_BODY.into(), 400),
        (PUSH, &[JSON, ("content-encoding", "br")], JSON_BODY.into(), 415),
    ] {
        let length = body.len();
        assert_eq!(post(&harness, path, headers, body).await, status, "{path} {headers:?} {length}");
    }
    assert_eq!(post(&harness, PUSH, &[JSON], JSON_BODY).await, 204);
    let times: Vec<_> = harness.collected.borrow().entries.iter().map(|entry| entry.timestamp).collect();
    assert_eq!(times, [None, None]);
}

#[tokio::test]
async fn bodies_share_one_budget() {
    let bodies = Bodies::default();
    let body = || Body::from(vec![0; MAX_BODY_BYTES]);
    let first = bodies.read(body()).await.unwrap();
    let _second = bodies.read(body()).await.unwrap();
    assert_eq!(bodies.read(Body::from("a")).await.unwrap_err(), Refusal::Busy);
    drop(first);
    assert!(bodies.read(body()).await.is_ok());
}
