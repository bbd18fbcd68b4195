//! OTLP pushes: responses and stored rows.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use larch_decode::wire::{pair, request_of, text};
use larch_limits::LimitsSettings;
use larch_proto::Failure;
use larch_types::{ErrorKind, Span};
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::common::v1::InstrumentationScope;
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use prost::Message;

use super::harness::{Answer, JSON, OTLP, PROTOBUF, TestDistributor, TestOptions, with_distributor};

fn answer(status: u16, text: &str) -> Answer {
    Answer { status, text: text.to_owned() }
}

/// Builds the example request of the documentation with these lines.
fn request(distributor: &TestDistributor, lines: &[&str]) -> ExportLogsServiceRequest {
    let now = distributor.now().nanos() as u64;
    let resource = vec![
        pair("service.name", text("pay")),
        pair("k8s.pod.name", text("pay-1")),
        pair("host.name", text("n7")),
    ];
    let scope = InstrumentationScope {
        name: "lib".to_owned(),
        version: "1.2".to_owned(),
        ..InstrumentationScope::default()
    };
    let record = |line: &&str| LogRecord {
        time_unix_nano: now,
        severity_number: 17,
        severity_text: "ERROR".to_owned(),
        body: Some(text(line)),
        trace_id: vec![0x4b; 16],
        ..LogRecord::default()
    };
    request_of(resource, scope, lines.iter().map(record).collect())
}

fn row(line: &str) -> String {
    let id = "4b".repeat(16);
    format!(
        "{{k8s_pod_name=\"pay-1\", service_name=\"pay\"}} {line} host_name=n7 scope_name=lib scope_version=1.2 \
         severity_number=17 severity_text=ERROR trace_id={id} [error]"
    )
}

fn gzipped(data: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn all_formats_store_the_same_rows() {
    with_distributor(TestOptions::default(), async |distributor| {
        let request = request(&distributor, &["boom", "again"]);
        let message = request.encode_to_vec();
        let json = serde_json::to_vec(&request).unwrap();
        let pushes = [
            (PROTOBUF, None, message.clone()),
            (PROTOBUF, Some("gzip"), gzipped(&message)),
            (PROTOBUF, Some("zstd"), zstd::encode_all(message.as_slice(), 3).unwrap()),
            (PROTOBUF, Some("lz4"), {
                let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
                encoder.write_all(&message).unwrap();
                encoder.finish().unwrap()
            }),
            (JSON, None, json.clone()),
            (JSON, Some("gzip"), gzipped(&json)),
            (("content-type", "application/json; charset=utf-8"), None, json),
        ];
        for (content_type, encoding, body) in pushes {
            let mut headers = vec![content_type];
            headers.extend(encoding.map(|encoding| ("content-encoding", encoding)));
            assert_eq!(distributor.push(OTLP, &headers, body).await, answer(204, ""), "{headers:?}");
            assert_eq!(distributor.rows(), [row("boom"), row("again")], "{headers:?}");
            distributor.ingesters[0].kept.lock().clear();
        }
        let counted = distributor.scraped("loki_distributor_lines_received_total");
        assert_eq!(counted.len(), 1);
        assert!(counted[0].contains("format=\"otlp\"") && counted[0].ends_with(" 14"), "{counted:?}");
    });
}

#[test]
fn returns_rejections_as_a_status() {
    with_distributor(TestOptions::default(), async |distributor| {
        let nothing = "error at least one valid stream is required for ingestion";
        for (headers, body, status, text) in [
            (vec![JSON], "{}", 422, nothing),
            (vec![PROTOBUF], "", 422, nothing),
            (vec![JSON], r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[]}]}]}"#, 422, nothing),
            (vec![JSON], "", 400, "EOF while parsing a value at line 1 column 0"),
            (vec![PROTOBUF], "\x0a", 400, "proto: unexpected end of the message"),
            (vec![], "", 400, "content type:  is not supported"),
            (vec![("content-type", "text/plain")], "", 400, "content type: text/plain is not supported"),
            (
                vec![JSON, ("content-encoding", "deflate")],
                "{}",
                400,
                "unsupported content encoding deflate: only gzip, lz4 and zstd are supported",
            ),
            (vec![JSON, ("content-encoding", "gzip")], "{}", 400, "gzip: invalid data"),
            (
                vec![JSON],
                r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"attributes":[{"key":""}]}]}]}]}"#,
                400,
                "symbolizer lookup: label name is empty",
            ),
        ] {
            assert_eq!(distributor.push(OTLP, &headers, body).await, answer(status, text), "{body}");
        }
        assert_eq!(distributor.rows(), Vec::<String>::new());
        let nobody = distributor.push(OTLP, &[PROTOBUF, ("x-scope-orgid", "")], "").await;
        assert_eq!(nobody, answer(401, "no org id\n"));
    });
}

#[test]
fn stores_valid_records_next_to_invalid_ones() {
    let limits = LimitsSettings { max_line_size: larch_types::ByteSize::bytes(5), ..Default::default() };
    with_distributor(TestOptions { limits, ..TestOptions::default() }, async |distributor| {
        let body = request(&distributor, &["too long", "good"]).encode_to_vec();
        let text = "max entry size '5' bytes exceeded for stream '{k8s_pod_name=\"pay-1\", \
                    service_name=\"pay\"}' while adding an entry with length '8' bytes";
        assert_eq!(distributor.push(OTLP, &[PROTOBUF], body).await, answer(400, text));
        assert_eq!(distributor.rows(), [row("good")]);
        assert_eq!(distributor.kept()[0].streams[0].entries[0].index, 1, "its place in the push");
    });
}

#[test]
fn temporary_errors_make_collectors_retry() {
    let limits = LimitsSettings { ingestion_rate_mb: 0.0, ..LimitsSettings::default() };
    with_distributor(TestOptions { limits, ..TestOptions::default() }, async |distributor| {
        let body = request(&distributor, &["x"]).encode_to_vec();
        let refused = distributor.push(OTLP, &[PROTOBUF], body).await;
        assert_eq!(refused.status, 429, "{}", refused.text);
        assert!(refused.text.starts_with("ingestion rate limit exceeded for user t "), "{}", refused.text);
    });
    with_distributor(TestOptions::default(), async |distributor| {
        let body = request(&distributor, &["x"]).encode_to_vec();
        for (kind, status) in [
            (ErrorKind::Internal, 503),
            (ErrorKind::Corrupt, 503),
            (ErrorKind::Unavailable, 503),
            (ErrorKind::Timeout, 504),
            (ErrorKind::TooMany, 429),
            (ErrorKind::Invalid, 400),
        ] {
            let failure = Failure { kind, text: "why".to_owned() };
            *distributor.ingesters[0].refuse.lock() = Some(Box::new(move |_| Some(failure.clone())));
            let answered = distributor.push(OTLP, &[PROTOBUF], body.clone()).await;
            assert_eq!((answered.status, answered.text.as_str()), (status, "why"), "{kind:?}");
        }
    });
    with_distributor(TestOptions { ingesters: Some(0), ..TestOptions::default() }, async |distributor| {
        let body = request(&distributor, &["x"]).encode_to_vec();
        assert_eq!(distributor.push(OTLP, &[PROTOBUF], body).await.status, 503, "500 elsewhere");
    });
}

#[test]
fn names_old_rows_in_errors() {
    with_distributor(TestOptions::default(), async |distributor| {
        let mut request = request(&distributor, &["old", "new", "far"]);
        let records = &mut request.resource_logs[0].scope_logs[0].log_records;
        records[0].time_unix_nano = distributor.now().minus(Span::from_days(8)).nanos() as u64;
        records[2].time_unix_nano = u64::MAX;
        let told = distributor.push(OTLP, &[PROTOBUF], request.encode_to_vec()).await;
        assert_eq!(told.status, 400);
        assert!(told.text.contains("has timestamp too old: "), "{}", told.text);
        assert!(told.text.contains("has timestamp too new: 2554-07-21T23:34:33Z"), "{}", told.text);
        assert_eq!(distributor.rows(), [row("new")]);
    });
}
