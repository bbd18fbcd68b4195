//! Ingest rules in a running server, and `ingest-rules test`.

use std::io::Read;
use std::path::Path;

use expect_test::expect;
use larch_testkit::http::with_query;
use larch_tests::{PUSH, call_grpc, flush_all, push_protobuf, push_request, snappy_literals};
use regex::Regex;

use super::*;

const KEY: &str = "key-5ca1ab1e-0123456789abcdef012345";

const RULES: &str = r#"
    ingest_rules:
      - {name: pings, action: drop, selector: '{} |= "ping"'}
      - {name: secrets, action: redact, patterns: [token, password, card]}
      - {name: people, action: pseudonymize, patterns: [email, ip]}
      - {name: pods, action: move_to_metadata, labels: [pod]}
"#;

const SETTINGS: &str = "
runtime_config: {file: overrides.yaml, period: 50ms}
operational_config:
  limited_log_push_errors: true
  log_push_request: true
  log_push_request_streams: true
  log_service_name_discovery: true
  log_stream_creation: true
  log_duplicate_stream_info: true
distributor: {write_failures_logging: {rate: 1MB}}
ingester: {wal: {disk_full_threshold: 0}}
common: {path_prefix: data}
auth_enabled: false
limits_config: {reject_old_samples: false, import_rate_mb: 1, usage_labels: [owner]}
";

const EMAIL: &str = "zebra7@quagga.example";
const LINE: &str = "canary password=okapi9 to zebra7@quagga.example from 198.51.100.77 paid 4111111111111111";

/// Parts of all secrets. Filters and columns may store the words of a text apart.
const PLANTED: [&str; 6] = ["zebra7", "quagga", "okapi9", "198.51.100", "4111111111111111", "5ca1ab1e"];

const JSON: (&str, &str) = ("content-type", "application/json");
const PUSHER: &str = "/logproto.Pusher/Push";

#[track_caller]
fn assert_clean(place: &str, bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    for secret in PLANTED {
        assert!(
            !text.contains(secret),
            "{place} has {secret}: {:?}",
            text.lines().find(|line| line.contains(secret))
        );
    }
}

/// Searches all files, and the compressed frames in them. Returns whether it has seen a line.
fn search_files(path: &Path) -> bool {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().filter(|entry| search_files(&entry.path())).count() > 0;
    }
    // The server may have removed it since.
    let stored = std::fs::read(path).unwrap_or_default();
    let mut bytes = stored.clone();
    for at in (0..stored.len()).filter(|at| stored[*at..].starts_with(&[0x28, 0xb5, 0x2f, 0xfd])) {
        let frame = zstd::Decoder::with_buffer(&stored[at..]).expect("a decoder");
        // These four bytes need not start a frame.
        drop(frame.single_frame().read_to_end(&mut bytes));
    }
    assert_clean(&path.display().to_string(), &bytes);
    bytes.windows("canary".len()).any(|part| part == b"canary")
}

/// Sends the secrets through every input. Each stores one row.
fn push_valid(larch: &ServerProcess, grpc: SocketAddr) {
    let mut client = larch.client();
    let time = START.to_string();
    let metadata = json!({"db.password": "okapi9", "peer": "198.51.100.77"});
    let labels = json!({"app": EMAIL, "owner": EMAIL, "pod": "198.51.100.77"});
    let values = json!([[time, LINE, metadata], [time, format!("ping {LINE}")]]);
    let streams = |input: &str| json!([{"labels": format!("{{input=\"{input}\", owner=\"{EMAIL}\"}}"), "entries": [[time, LINE, metadata]]}]);
    let protobuf = |input| push_request(&json!({"streams": streams(input)}));
    let attributes = json!([{"key": "service.name", "value": {"stringValue": EMAIL}}]);
    let record = json!({"timeUnixNano": time, "body": {"stringValue": LINE}, "attributes": attributes});
    let otlp = json!({"resourceLogs": [{"resource": {"attributes": attributes}, "scopeLogs": [{"logRecords": [record]}]}]});
    let document = json!({"@t": "2026-10-01T00:00:00Z", "@timestamp": "2026-10-01T00:00:00Z", "@m": LINE, "service": EMAIL,
        "args": json!({"password": "okapi9"}).to_string()});
    for (path, content_type, body) in [
        (PUSH, JSON.1, json!({"streams": [{"stream": labels, "values": values}]}).to_string().into_bytes()),
        (PUSH, "application/x-protobuf", snappy_literals(&protobuf("protobuf"))),
        ("/larch/api/v1/import", "application/x-protobuf", snappy_literals(&protobuf("import"))),
        ("/otlp/v1/logs", JSON.1, otlp.to_string().into_bytes()),
        ("/ingest/clef", JSON.1, document.to_string().into_bytes()),
        ("/elasticsearch/logs/_bulk", JSON.1, format!("{{\"index\":{{}}}}\n{document}\n").into_bytes()),
        (&format!("/larch/api/v1/lines?owner={EMAIL}"), "text/plain", document.to_string().into_bytes()),
    ] {
        let answer = client.post(path, &[("content-type", content_type)], &body).expect("an answer");
        assert!(answer.status < 300, "{path}: {}", answer.body);
    }
    call_grpc(grpc, PUSHER, None, &protobuf("grpc")).expect("a gRPC push");
}

/// The errors of these pushes would quote the secrets.
fn push_invalid(larch: &ServerProcess, grpc: SocketAddr) {
    let mut client = larch.client();
    let time = START.to_string();
    let stream = |labels: String, time: &str| json!({"labels": labels, "entries": [[time, LINE]]});
    for stream in [
        stream(format!("{{a={EMAIL}}}"), &time),
        stream(format!("{{a=\"b\", a=\"{EMAIL}\"}}"), &time),
        stream(format!("{{a=\"{EMAIL}\"}}"), &i64::MAX.to_string()),
        stream(format!("{{a=\"{EMAIL} {}\"}}", "x".repeat(3000)), &time),
    ] {
        let streams = [stream];
        assert_eq!(push_protobuf(&mut client, &[], &streams).expect("an answer").status, 400);
        call_grpc(grpc, PUSHER, None, &push_request(&json!({"streams": streams}))).expect_err("a refusal");
    }
    for (path, body) in [
        (PUSH, json!({"streams": [{"stream": {"a": "b"}, "values": [[EMAIL, LINE]]}]}).to_string()),
        ("/otlp/v1/logs", json!({"resourceLogs": EMAIL}).to_string()),
        ("/ingest/clef", json!({"@t": EMAIL}).to_string()),
        ("/api/events/raw", json!({"Events": [EMAIL, {"Timestamp": EMAIL}]}).to_string()),
        ("/elasticsearch/logs/_bulk", format!("{{\"index\":{{}}}}\n\"{EMAIL}\"\n\"{EMAIL}\"\n")),
    ] {
        client.post(path, &[JSON], body.as_bytes()).expect("an answer");
    }
}

/// Returns the number of stored rows, after it has searched everything that the server shows.
fn search_answers(larch: &ServerProcess) -> usize {
    let mut rows = 0;
    let times = [START.to_string(), (START + 1).to_string()];
    for selector in [r#"{service_name=~".+"}"#, r#"{input="import"}"#] {
        let get = |path: &str, name: &str| {
            let answer =
                larch.get(&with_query(path, [(name, selector), ("start", &times[0]), ("end", &times[1])]));
            assert_eq!(answer.status, 200, "{}", answer.body);
            assert_clean(path, answer.body.as_bytes());
            answer.body
        };
        get("/loki/api/v1/series", "match[]");
        rows += get("/loki/api/v1/query_range", "query").matches("canary").count();
    }
    for path in [
        "/metrics",
        "/config",
        "/config/tenant/v1/limits",
        "/larch/api/v1/import",
        "/larch/api/v1/usage?by=label",
    ] {
        let answer = larch.get(path);
        assert_eq!(answer.status, 200, "{path}: {}", answer.body);
        assert_clean(path, answer.body.as_bytes());
    }
    rows
}

#[test]
fn planted_secrets_reach_no_file_log_or_answer() {
    let folder = tempfile::tempdir().expect("a folder");
    let overrides = folder.path().join("overrides.yaml");
    let data = folder.path().join("data");
    let write = |text: &str| {
        std::fs::write(folder.path().join("new"), text).expect("overrides");
        std::fs::rename(folder.path().join("new"), &overrides).expect("a rename");
    };
    let start = || {
        let mut command = with_config(binary("larch"), folder.path(), SETTINGS);
        command.arg("-log.level=debug");
        ServerProcess::start_ready(command)
    };
    write("overrides: {}");
    let mut larch = start();
    let line = larch.wait_for_line("serving gRPC");
    let grpc =
        line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok()).expect("an address");
    let valid = format!("overrides:\n  fake:\n    ingest_rules_key: {KEY}{RULES}");
    write(&valid);
    larch.get_until("/larch/api/v1/import", |answer| answer.body.contains("secrets"));
    // Invalid rules name their line, and the old ones stay.
    write(&valid.replace("patterns: [email, ip]", "patterns: [email], feilds: [ip]"));
    assert!(larch.wait_for_line("overrides.yaml:7").contains("feilds"));
    write(&valid.replace("labels: [pod]", "labels: []"));
    assert!(larch.wait_for_line("overrides.yaml:8").contains("name the labels to move"));
    write(&valid);

    push_valid(&larch, grpc);
    push_valid(&larch, grpc);
    push_invalid(&larch, grpc);
    assert!(search_files(&data), "the write-ahead log was searched");
    assert_eq!(search_answers(&larch), 8);
    flush_all(&larch);
    let log = larch.stop().1.join("\n");
    assert!(log.contains("write operation failed") && log.contains("push request stream"), "{log}");
    assert_clean("the log", log.as_bytes());
    search_files(&data);

    // Only the server can decode the columns and the index of segments.
    std::fs::remove_dir_all(data.join("wal")).expect("a write-ahead log");
    assert_eq!(search_answers(&start()), 8);
}

#[test]
fn lines_that_differ_only_in_a_secret_stay_distinct_in_one_series() {
    let rules =
        format!("ingest_rules_key: {KEY}, ingest_rules: [{{name: r, action: redact, patterns: [password]}}]");
    let larch = Larch::with_settings(&rules, "");
    for pin in [1, 2, 3, 1, 2] {
        larch.push(json!({"app": "shop"}), [(START, format!("level=info pin={pin}"))]);
    }
    let count = [
        "query",
        r#"count_over_time({app="shop"}[1m])"#,
        "--instant",
        "--to",
        "2026-10-01 00:00:01",
        "-o",
        "raw",
    ];
    assert_eq!(larch.run(&count).ok(), "3\n");
}

#[test]
fn rules_are_tried_on_a_file_and_on_stored_lines() {
    let larch = Larch::start();
    let rules = format!("overrides:\n  acme:\n    ingest_rules_key: {KEY}{RULES}");
    std::fs::write(larch.folder.path().join("rules.yaml"), &rules).expect("rules");
    std::fs::write(larch.folder.path().join("typo.yaml"), rules.replace("action: drop", "action: sample"))
        .expect("rules");
    let tags = Regex::new(r"(redacted|anon):\w+").expect("a pattern");
    let show = |outcome: Outcome| tags.replace_all(&outcome.transcript(), "$1:…").into_owned();

    let lines = "started\nping\n{\"to\":\"kim@example.org\",\"pin\":1234}\n";
    expect![[r#"
        dropped by pings
        - ping
        changed by secrets, people
        - {"to":"kim@example.org","pin":1234}
        + {"to":"[anon:…]","pin":"[redacted:…]"}

        Of 3 lines, 1 dropped, 1 changed, 0 refused.
        RULE     ACTION            LINES  BYTES
        pings    drop                  1    4 B
        secrets  redact                1   35 B
        people   pseudonymize          1   35 B
        pods     move_to_metadata      0    0 B
        exit 0
    "#]]
    .assert_eq(&show(run_with_input(larch.command(&["ingest-rules", "test", "rules.yaml"]), lines)));

    larch.push(json!({"app": "shop", "pod": "a"}), [(START, "level=info".to_owned())]);
    let stored = larch
        .run(&[&["ingest-rules", "test", "rules.yaml", "--query", r#"{app="shop"}"#], &DAY[..]].concat())
        .ok();
    assert!(
        stored.contains(r#"+ {app="shop", service_name="shop"} {detected_level="info", pod="a"} level=info"#),
        "{stored}"
    );

    let typo = larch.run(&["ingest-rules", "test", "typo.yaml"]);
    assert!(
        typo.code == Some(2) && typo.stderr.contains("typo.yaml:5") && typo.stderr.contains("keep"),
        "{typo:?}"
    );
}
