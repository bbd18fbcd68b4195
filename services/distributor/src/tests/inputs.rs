//! Pushes of the clients of Seq, Elasticsearch and OTLP over gRPC, and plain lines.
//!
//! `testdata/clients` has requests as the real clients sent them. The one for gRPC is written like HTTP/1.1.

use std::io::Write;
use std::path::Path;

use axum::body::Body;
use bytes::Bytes;
use expect_test::expect;
use flate2::write::GzEncoder;
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use larch_decode::fuzz_otlp_grpc;
use larch_decode::wire::{pair, request_of, text};
use larch_limits::{BlockedUntil, LimitsSettings};
use larch_types::{ByteSize, Span, Timestamp};
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceResponse;
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use prost::Message;
use serde_json::{Value, json};
use tonic::{Code, Status};
use tower::ServiceExt;

use super::harness::{TestDistributor, TestOptions, with_distributor};
use super::mutations;
use crate::settings::{DistributorSettings, InputSettings};

const GRPC: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";
const LINES: &str = "/larch/api/v1/lines";
const BULK: &str = "/elasticsearch/logs/_bulk";

struct Reply {
    status: u16,
    /// With the trailers.
    headers: HeaderMap,
    body: Bytes,
}

impl Reply {
    fn json(&self) -> Value {
        assert_eq!(self.headers["content-type"], "application/json");
        serde_json::from_slice(&self.body).unwrap()
    }

    fn text(&self) -> String {
        format!("{} {}", self.status, String::from_utf8_lossy(&self.body))
    }

    fn grpc(&self) -> Status {
        Status::from_header_map(&self.headers).unwrap()
    }

    fn item_statuses(&self) -> Vec<u64> {
        let answer = self.json();
        let items =
            answer["items"].as_array().unwrap().iter().flat_map(|item| item.as_object().unwrap().values());
        items.map(|item| item["status"].as_u64().unwrap()).collect()
    }
}

async fn send(
    distributor: &TestDistributor,
    request: http::request::Builder,
    body: impl Into<Body>,
) -> Reply {
    let request = request.header("x-scope-orgid", "t").body(body.into()).unwrap();
    let (head, body) = distributor.router.clone().oneshot(request).await.unwrap().into_parts();
    let collected = body.collect().await.unwrap();
    let mut headers = head.headers;
    headers.extend(collected.trailers().cloned().unwrap_or_default());
    Reply { status: head.status.as_u16(), headers, body: collected.to_bytes() }
}

async fn post(distributor: &TestDistributor, path: &str, body: impl Into<Body>) -> Reply {
    send(distributor, Request::post(path), body).await
}

fn recorded(client: &str) -> (http::request::Builder, Vec<u8>) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/clients/{client}.http"));
    let bytes = std::fs::read(file).unwrap();
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n").unwrap();
    let mut lines = std::str::from_utf8(&bytes[..end]).unwrap().lines();
    let first: Vec<&str> = lines.next().unwrap().split(' ').collect();
    let request = Request::builder().method(first[0]).uri(first[1]);
    let headers = lines.map(|line| line.split_once(": ").unwrap());
    (headers.fold(request, |request, (name, value)| request.header(name, value)), bytes[end + 4..].to_vec())
}

/// Accepts records of any time.
fn with_limits(limits: LimitsSettings) -> TestOptions {
    let limits = LimitsSettings {
        reject_old_samples: false,
        creation_grace_period: Span::from_days(36_500),
        ..limits
    };
    TestOptions { limits, ..TestOptions::default() }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn frame(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

fn export(records: Vec<LogRecord>) -> Vec<u8> {
    request_of(vec![pair("service.name", text("web"))], InstrumentationScope::default(), records)
        .encode_to_vec()
}

#[test]
fn recorded_requests_are_stored_and_their_retries_are_the_same_rows() {
    with_distributor(with_limits(LimitsSettings::default()), async |distributor| {
        let mut seen = String::new();
        for client in [
            "seqlog",
            "seqlog-clef",
            "seq-logging",
            "winston-seq",
            "elasticsearch",
            "elasticsearch8",
            "elasticsearch8-single",
            "rsyslog-bulk",
            "rsyslog-single",
            "winston-loki",
            "otlp-grpc",
        ] {
            let (request, body) = recorded(client);
            let reply = send(&distributor, request, body).await;
            if client.starts_with("elasticsearch") {
                assert_eq!(reply.headers["x-elastic-product"], "Elasticsearch");
                reply.json();
            }
            let answer =
                if client == "otlp-grpc" { format!("{:?}", reply.grpc().code()) } else { reply.text() };
            seen += &format!("{client}: {}\n  {}\n", answer.trim(), distributor.rows().join("\n  "));

            distributor.world.env.sleep(Span::from_secs(5).to_std()).await;
            let (request, body) = recorded(client);
            send(&distributor, request, body).await;
            let kept = std::mem::take(&mut *distributor.ingesters[0].kept.lock());
            assert_eq!(kept[0].1.streams, kept[1].1.streams, "{client}");
        }
        expect![[r#"
            seqlog: 201 {"MinimumLevelAccepted":null}
              {service_name="peer", source="seq"} {"level":"WARNING","message":"record 0 sent","message_template":"record {number} sent","Application":"peer","LoggerName":"shop","number":0,"cart":{"items": 2},"padding":"x","ThreadId":139955452066688,"ThreadName":"MainThread"} [warn]
              {service_name="peer", source="seq"} {"level":"WARNING","message":"record 1 sent","message_template":"record {number} sent","Application":"peer","LoggerName":"shop","number":1,"cart":{"items": 2},"padding":"x","ThreadId":139955452066688,"ThreadName":"MainThread"} [warn]
            seqlog-clef: 201 {"MinimumLevelAccepted":null}
              {service_name="peer", source="seq"} {"level":"WARNING","message":"record 0 sent","message_template":"record {number} sent","Application":"peer","LoggerName":"shop","number":0,"cart":{"items": 2},"padding":"x","ThreadId":140604707285888,"ThreadName":"MainThread"} [warn]
              {service_name="peer", source="seq"} {"level":"WARNING","message":"record 1 sent","message_template":"record {number} sent","Application":"peer","LoggerName":"shop","number":1,"cart":{"items": 2},"padding":"x","ThreadId":140604707285888,"ThreadName":"MainThread"} [warn]
            seq-logging: 201 {"MinimumLevelAccepted":null}
              {service_name="peer", source="seq"} {"level":"Warning","message":"record 0 sent","message_template":"record {number} sent","exception":"Error: no stock","number":0,"Application":"peer","padding":"x"} [warn]
              {service_name="peer", source="seq"} {"level":"Warning","message":"record 1 sent","message_template":"record {number} sent","number":1,"Application":"peer","padding":"x"} [warn]
            winston-seq: 201 {"MinimumLevelAccepted":null}
              {service_name="peer", source="seq"} {"level":"warn","message":"record 0 sent","service":"peer","padding":"x"} [warn]
              {service_name="peer", source="seq"} {"level":"warn","message":"record 1 sent","service":"peer","padding":"x"} [warn]
            elasticsearch: 200 {"took":0,"errors":false,"items":[{"index":{"status":201}},{"index":{"status":201}}]}
              {index="logs", service_name="unknown_service"} {"@timestamp":"2026-12-26T18:55:03.368516+00:00","message":"record 1 sent","padding":"x"} [unknown]
              {index="logs", service_name="unknown_service"} {"@timestamp":"2026-12-26T18:55:03.368556+00:00","message":"record 2 sent","padding":"x"} [unknown]
            elasticsearch8: 200 {"took":0,"errors":false,"items":[{"index":{"status":201}},{"index":{"status":201}}]}
              {index="logs", service_name="unknown_service"} {"@timestamp":"2026-12-26T18:55:04.296445+00:00","message":"record 1 sent","padding":"x"} [unknown]
              {index="logs", service_name="unknown_service"} {"@timestamp":"2026-12-26T18:55:04.296457+00:00","message":"record 2 sent","padding":"x"} [unknown]
            elasticsearch8-single: 201 {"_index":"logs","_id":"","_version":1,"result":"created"}
              {index="logs", service_name="unknown_service"} {"@timestamp":"2026-12-26T18:55:04.204344+00:00","message":"record 0 sent","padding":"x"} [unknown]
            rsyslog-bulk: 200 {"took":0,"errors":false,"items":[{"index":{"status":201}},{"index":{"status":201}}]}
              {index="system", service_name="unknown_service"} {"message":"record 0 sent","fromhost":"shop-1","facility":"local0","priority":"notice","timereported":"2026-12-26T18:55:06.629710+00:00","timegenerated":"2026-12-26T18:55:06.629710+00:00"} [unknown]
              {index="system", service_name="unknown_service"} {"message":"record 1 sent","fromhost":"shop-1","facility":"local0","priority":"notice","timereported":"2026-12-26T18:55:06.629723+00:00","timegenerated":"2026-12-26T18:55:06.629723+00:00"} [unknown]
            rsyslog-single: 201 {"_index":"system","_id":"","_version":1,"result":"created"}
              {index="system", service_name="unknown_service"} {"message":"record 0 sent","fromhost":"shop-1","facility":"local0","priority":"notice","timereported":"2026-12-26T18:55:09.656119+00:00","timegenerated":"2026-12-26T18:55:09.656119+00:00"} [unknown]
            winston-loki: 204
              {app="peer", level="warn", service_name="peer"} record 0 sent {"service":"peer","padding":"x","level":"warn"} level=warn padding=x service=peer [warn]
              {app="peer", level="warn", service_name="peer"} record 1 sent {"service":"peer","padding":"x","level":"warn"} level=warn padding=x service=peer [warn]
            otlp-grpc: Ok
              {service_name="peer"} record 0 sent padding=x scope_name=shop severity_text=WARN [warn]
              {service_name="peer"} record 1 sent padding=x scope_name=shop severity_text=WARN [warn]
        "#]].assert_eq(&seen);
    });
}

#[test]
fn each_item_has_the_status_of_its_own_document() {
    let limits = LimitsSettings {
        max_line_size: ByteSize::bytes(30),
        max_label_value_length: 20,
        ..Default::default()
    };
    with_distributor(with_limits(limits), async |distributor| {
        let long = "x".repeat(25);
        let items = [
            (json!({"index": {"_index": "a"}}), json!({"n": 0})),
            (json!({"index": {"_index": long}}), json!({"n": 1})),
            (json!({"create": {}}), json!({"n": 2})),
            (json!({"index": {"_index": "a"}}), json!({"n": long})),
            (json!({"index": {}}), json!("text")),
            (json!({"index": {"_index": "a"}}), json!({"n": 5})),
        ];
        let body = items.map(|(action, document)| format!("{action}\n{document}\n")).concat();
        let reply = post(&distributor, BULK, body.clone()).await;
        expect![[r#"
            200 {"took":0,"errors":true,"items":[{"index":{"status":201}},
            {"index":{"status":400,"error":{"type":"illegal_argument_exception","reason":"stream '{index=\"xxxxxxxxxxxxxxxxxxxxxxxxx\", service_name=\"unknown_service\"}' has label value too long: 'xxxxxxxxxxxxxxxxxxxxxxxxx'"}}},
            {"create":{"status":201}},
            {"index":{"status":400,"error":{"type":"illegal_argument_exception","reason":"max entry size '30' bytes exceeded for stream '{index=\"a\", service_name=\"unknown_service\"}' while adding an entry with length '33' bytes"}}},
            {"index":{"status":400,"error":{"type":"illegal_argument_exception","reason":"record 5 is invalid: it is no JSON object"}}},
            {"index":{"status":201}}]}"#]].assert_eq(&reply.text().replace("},{", "},\n{"));
        assert_eq!(distributor.rows().len(), 3);
        assert_eq!(distributor.scraped(r#"loki_discarded_samples_total{reason="invalid_record""#).len(), 1);

        let reply = post(&distributor, BULK, body.repeat(400)).await;
        assert_eq!(reply.item_statuses(), [201, 400, 201, 400, 400, 201].repeat(400));
    });
}

#[test]
fn other_calls_of_elasticsearch_store_nothing() {
    with_distributor(TestOptions::default(), async |distributor| {
        for path in
            ["logs/_search", "_ingest/pipeline/a", "logs/_update/1", "logs/events/_search", "_ilm/policy/a"]
        {
            let reply = post(&distributor, &format!("/elasticsearch/{path}"), "{}").await;
            assert_eq!((reply.status, &reply.json()["status"]), (400, &json!(400)), "{path}");
        }
        assert_eq!(post(&distributor, "/elasticsearch/logs/_doc", "[]").await.status, 400);
        assert!(distributor.kept().is_empty());

        post(&distributor, "/elasticsearch/logs/_create/7?refresh=true", "{\n}").await;
        post(&distributor, "/elasticsearch/old/events/_bulk", "{\"index\":{}}\n{}").await;
        expect![[r#"
            [
                "{index=\"logs\", service_name=\"unknown_service\"} {\n} document_id=7 [unknown]",
                "{index=\"old\", service_name=\"unknown_service\"} {} [unknown]",
            ]
        "#]]
        .assert_debug_eq(&distributor.rows());
    });
}

#[test]
fn settings_and_parameters_choose_the_fields() {
    let inputs = InputSettings {
        elasticsearch_message_field: "message".to_owned(),
        elasticsearch_label_fields: vec!["host.name".to_owned()],
        ..InputSettings::default()
    };
    let settings = DistributorSettings { inputs, ..Default::default() };
    with_distributor(
        TestOptions { settings, ..with_limits(LimitsSettings::default()) },
        async |distributor| {
            let record = r#"{"message":"a","msg":"b","host":{"name":"h"},"at":"2026-03-04T07:06:07"}"#;
            let options = "_message_field=msg&_label_fields=app=message&_time_field=at&_time_offset=+02:00";
            for path in ["/elasticsearch/logs/_doc".to_owned(), format!("{LINES}?env=a%20b&{options}")] {
                assert!(post(&distributor, &path, record).await.status < 300);
            }
            expect![[r#"
                [
                    "{host_name=\"h\", index=\"logs\", service_name=\"unknown_service\"} a at=2026-03-04T07:06:07 host={\"name\":\"h\"} msg=b [unknown]",
                    "{app=\"a\", env=\"a b\", service_name=\"a\"} b host={\"name\":\"h\"} message=a [unknown]",
                ]
            "#]].assert_debug_eq(&distributor.rows());
            assert_eq!(
                distributor.kept()[1].streams[0].entries[0].timestamp,
                Timestamp::from_secs(1_772_600_767)
            );

            let mut refusals = String::new();
            for query in ["a.b=1", "a=1&a=2", "__backfill__=1", "_time_offset=CET", "_label_fields=__a__=b"] {
                refusals += &post(&distributor, &format!("{LINES}?{query}"), "line").await.text();
            }
            expect![[r#"
                400 invalid parameter: "a.b" is no name for a label: use letters, digits and underscores
                400 invalid parameter: "a" is given twice
                400 invalid parameter: "__backfill__" is none of _time_field, _time_offset, _message_field and _label_fields
                400 invalid parameter: _time_offset: "CET" is no offset such as +02:00
                400 invalid parameter: _label_fields: "__a__=b" is neither a field nor label=field
            "#]].assert_eq(&refusals);
            let many: String = (0..300).map(|number| format!("a{number}=&")).collect();
            let reply = post(&distributor, &format!("{LINES}?{many}"), "line").await;
            assert_eq!(reply.text(), "400 invalid parameter: the URL has more than 256 labels\n");
        },
    );
}

#[test]
fn seq_reports_bad_events_and_stores_the_others() {
    with_distributor(TestOptions::default(), async |distributor| {
        let body = format!(
            "{{\"@t\":\"{}\",\"@m\":\"new\"}}\n{{}}\n{{\"@t\":\"2001-01-01T00:00:00Z\"}}",
            distributor.now()
        );
        let reply = post(&distributor, "/api/events/raw?clef", body).await;
        let error = reply.json()["Error"].to_string();
        assert!(
            reply.status == 400 && error.contains("record 2 is invalid") && error.contains("too old"),
            "{error}"
        );
        assert!(error.contains("`limits_config.reject_old_samples: false`"), "{error}");
        assert_eq!(distributor.rows().len(), 1);
        assert_eq!(post(&distributor, "/api/events/raw", r#"{"Events":[]}"#).await.status, 201);
    });
}

#[test]
fn a_message_gets_no_copy_of_a_field_that_rules_hide() {
    let rule =
        json!({"name": "r", "action": "redact", "patterns": ["password"], "fields": ["ssn", "patient.name"]});
    let limits = json!({"ingest_rules": [rule], "ingest_rules_key": "0123456789abcdef0123456789abcdef"});
    with_distributor(with_limits(serde_json::from_value(limits).unwrap()), async |distributor| {
        let event = json!({
            "@t": 1_790_000_000, "@mt": "{user} has {NewPassword} and {ssn:0} as {@patient}", "@r": ["plum!"],
            "user": "ann", "NewPassword": "plum!", "ssn": "plum!", "patient": {"name": "plum!"},
        });
        assert_eq!(post(&distributor, "/ingest/clef", event.to_string()).await.status, 201);
        let row = distributor.rows().concat();
        assert!(row.contains("ann has {NewPassword} and {ssn:") && !row.contains("plum!"), "{row}");
    });
}

#[test]
fn records_that_are_equal_after_a_cut_stay_apart() {
    let limits = json!({"max_line_size": "30B", "max_line_size_truncate": true});
    with_distributor(with_limits(serde_json::from_value(limits).unwrap()), async |distributor| {
        let record = |number| format!("{{\"ts\":1790000000,\"text\":\"the same start\",\"n\":{number}}}\n");
        let body: String = (0..3).map(record).collect();
        assert_eq!(post(&distributor, &format!("{LINES}?app=a"), body).await.status, 204);
        let rows = &distributor.kept()[0].streams[0].entries;
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row.timestamp.nanos() % 1000)), [0, 1, 2]);
    });
}

#[test]
fn otlp_reports_partial_success() {
    with_distributor(TestOptions::default(), async |distributor| {
        let good = LogRecord { time_unix_nano: distributor.now().nanos() as u64, ..LogRecord::default() };
        let old = LogRecord { time_unix_nano: 1, ..good.clone() };
        let nameless = LogRecord { attributes: vec![pair("", text("a"))], ..good.clone() };
        let message = gzip(&export(vec![good, old.clone(), nameless, old]));
        let reply =
            send(&distributor, Request::post(GRPC).header("grpc-encoding", "gzip"), frame(1, &message)).await;
        let partial = ExportLogsServiceResponse::decode(&reply.body[5..]).unwrap().partial_success.unwrap();
        assert_eq!((reply.grpc().code(), partial.rejected_log_records), (Code::Ok, 3));
        assert!(partial.error_message.contains("too old"), "{partial:?}");
        assert_eq!(distributor.rows().len(), 1);

        for (encoding, body, code) in [
            ("gzip", frame(0, &[]), Code::Ok),
            ("snappy", frame(1, &[]), Code::Unimplemented),
            ("identity", frame(0, &[0xff]), Code::InvalidArgument),
            ("identity", frame(0, &[]).repeat(2), Code::InvalidArgument),
        ] {
            let reply = send(&distributor, Request::post(GRPC).header("grpc-encoding", encoding), body).await;
            assert_eq!(reply.grpc().code(), code);
        }
    });
    mutations(&[recorded("otlp-grpc").1], fuzz_otlp_grpc);
}

/// `google.rpc.Status`, with details of the type `RetryInfo`.
#[derive(Clone, PartialEq, Message)]
struct RichStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(message, repeated, tag = "3")]
    details: Vec<Detail>,
}

#[derive(Clone, PartialEq, Message)]
struct Detail {
    #[prost(string, tag = "1")]
    type_url: String,
    #[prost(bytes, tag = "2")]
    value: Vec<u8>,
}

#[test]
fn a_rate_limit_makes_each_client_retry() {
    let limits = LimitsSettings { ingestion_rate_mb: 0.0, ..Default::default() };
    with_distributor(with_limits(limits), async |distributor| {
        for (client, status) in [("winston-seq", 503), ("elasticsearch", 429), ("rsyslog-single", 429)] {
            let (request, body) = recorded(client);
            let reply = send(&distributor, request, body).await;
            assert_eq!(
                (reply.status, reply.headers["retry-after"].to_str().unwrap()),
                (status, "60"),
                "{client}"
            );
        }
        let status = post(&distributor, GRPC, recorded("otlp-grpc").1).await.grpc();
        let a_minute = vec![0x0a, 2, 0x08, 60];
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert_eq!(
            status.metadata().get_bin("google.rpc.retryinfo-bin").unwrap().to_bytes().unwrap(),
            a_minute
        );
        let detail =
            Detail { type_url: "type.googleapis.com/google.rpc.RetryInfo".to_owned(), value: a_minute };
        assert_eq!(
            RichStatus::decode(status.details()).unwrap(),
            RichStatus { code: 8, details: vec![detail] }
        );
    });
}

#[test]
fn blocked_records_are_not_acknowledged() {
    for (configured, item, seq) in [(260, 403, 403), (429, 429, 503), (200, 201, 201)] {
        let limits = LimitsSettings {
            block_ingestion_until: BlockedUntil::new(Timestamp::MAX.minus(Span::from_days(1))),
            block_ingestion_status_code: configured,
            ..Default::default()
        };
        with_distributor(with_limits(limits), async move |distributor| {
            assert_eq!(post(&distributor, BULK, "{\"index\":{}}\n{}").await.item_statuses(), [item]);
            assert_eq!(post(&distributor, "/ingest/clef", recorded("seqlog-clef").1).await.status, seq);
            assert!(distributor.kept().is_empty());
        });
    }
}

#[test]
fn compression_bombs_are_refused() {
    let bomb = zstd::bulk::compress(&vec![b'\n'; 20 << 20], 1).unwrap();
    with_distributor(TestOptions::default(), async |distributor| {
        for path in [LINES, BULK, "/elasticsearch/logs/_doc", "/ingest/clef", "/api/events/raw"] {
            let reply =
                send(&distributor, Request::post(path).header("content-encoding", "zstd"), bomb.clone())
                    .await;
            assert_eq!(reply.status, 413, "{path}");
        }
        let request = Request::post(GRPC).header("grpc-encoding", "zstd");
        let status = send(&distributor, request, frame(1, &bomb)).await.grpc();
        assert!(status.code() == Code::InvalidArgument && status.message().contains("too large"), "{status}");

        let short_lines = zstd::bulk::compress(&b"a\n".repeat(400_000), 1).unwrap();
        let reply =
            send(&distributor, Request::post(LINES).header("content-encoding", "zstd"), short_lines).await;
        assert_eq!(reply.status, 413);
    });
}
