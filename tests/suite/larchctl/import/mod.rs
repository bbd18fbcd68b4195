//! `import loki`, from a Larch behind a proxy that acts as a Loki.

pub(super) mod gateway;
mod resume;
mod rules;

use std::collections::BTreeSet;

use expect_test::expect_file;
use gateway::{FAULT_PERIOD, Gateway, Manner};
use larch_testkit::http::{Client, with_query};
use larch_testkit::soak;
use larch_tests::fake_server::{response, serve};
use larch_tests::{
    Cluster, Node, REPLICATED, node, now, push_request, push_streams, read_cases, snappy_literals, text,
};
use regex::Regex;

use super::terminal::run_on_terminal;
use super::*;

const HOUR: i64 = 3600 * SECOND;

/// Streams of an old Loki have no `service_name`.
const SOURCE: &str = "discover_service_name: [], per_stream_rate_limit: 0";
const TARGET: &str = "import_rate_mb: 1000, per_stream_rate_limit: 0";

/// Only [`read`] needs this limit.
const READABLE_TARGET: &str =
    "import_rate_mb: 1000, per_stream_rate_limit: 0, max_entries_limit_per_query: 1000000";

/// Labels of the stream, time, line and metadata.
type Line = (Value, i64, String, Value);

fn push_history(larch: &Larch, lines: &[Line]) {
    for lines in lines.chunks(5000) {
        let stream = |lines: &[Line]| {
            let values =
                lines.iter().map(|(_, time, line, metadata)| json!([time.to_string(), line, metadata]));
            json!({"stream": lines[0].0, "values": Vec::from_iter(values)})
        };
        let streams = Vec::from_iter(lines.chunk_by(|one, other| one.0 == other.0).map(stream));
        push_streams(&larch.process, None, &streams);
    }
}

/// The lines of a response with `categorize-labels`.
fn lines_of(body: &Value) -> Vec<Line> {
    let mut lines = Vec::new();
    for stream in body["data"]["result"].as_array().expect("streams") {
        for value in stream["values"].as_array().expect("values") {
            let [time, line] = [0, 1].map(|index| value[index].as_str().expect("a text").to_owned());
            lines.push((
                stream["stream"].clone(),
                time.parse().expect("a time"),
                line,
                value[2]["structuredMetadata"].clone(),
            ));
        }
    }
    lines
}

fn read(mut client: Client, selector: &str, start: i64, end: i64) -> Vec<Line> {
    let [start, end] = [start, end].map(|time| time.to_string());
    let parameters = [("query", selector), ("start", &start), ("end", &end), ("limit", "1000000")];
    let headers = [("x-loki-response-encoding-flags", "categorize-labels"), ("x-scope-orgid", "t")];
    let answer =
        client.get(&with_query("/loki/api/v1/query_range", parameters), &headers).expect("an answer");
    assert_eq!(answer.status, 200, "{}", answer.body);
    lines_of(&serde_json::from_str(&answer.body).expect("JSON"))
}

fn sorted<'a>(lines: impl IntoIterator<Item = &'a Line>) -> Vec<String> {
    let format = |(labels, time, line, metadata): &Line| {
        let [labels, metadata] = [labels, metadata].map(|pairs| {
            BTreeSet::from_iter(
                pairs.as_object().expect("pairs").iter().map(|(name, value)| format!("{name}={value}")),
            )
        });
        format!("{time} {labels:?} {line} {metadata:?}")
    };
    let mut texts = Vec::from_iter(lines.into_iter().map(format));
    texts.sort();
    texts
}

fn import(target: &Larch, source: SocketAddr, arguments: &[&str]) -> Command {
    let mut command = target.command(&["import", "loki"]);
    command.env("LOKI_ADDR", source.to_string()).args(arguments);
    command
}

/// Kills a server, and starts it again after a request has missed it.
fn restart(Larch { process, folder }: Larch, gateway: &Gateway, meanwhile: impl FnOnce()) -> Larch {
    process.kill();
    meanwhile();
    gateway.wait_until(|state| state.failures > 0);
    let settings = std::fs::read_to_string(folder.path().join("larch.yaml")).expect("the settings");
    let process = start_larch(folder.path(), &settings);
    gateway.change(|state| state.server = process.address());
    Larch { process, folder }
}

/// Without the addresses, which change, and the size, which depends on the format of segments.
fn transcript(command: Command) -> String {
    let varying = Regex::new(r"127\.0\.0\.1:\d+|about [\d.]+ \w+").expect("a pattern");
    varying.replace_all(&run(command).transcript(), "…").into_owned() + "\n"
}

/// Eight hours around [`START`]. Some lines are at the first and the last nanosecond of an hour.
fn history(count: i64) -> Vec<Line> {
    let streams = [
        json!({"service_name": "shop", "env": "prod"}),
        json!({"app": "old \"one\"", "env": "prod"}),
        json!({"env": "prod", "job": "cron"}),
    ];
    let mut lines = Vec::new();
    for labels in streams {
        let spread = (0..count / 3).map(|number| number * (8 * HOUR / (count / 3)));
        for (number, offset) in spread.chain([HOUR - 1, HOUR, 8 * HOUR - 1]).enumerate() {
            let metadata =
                if number % 3 == 0 { json!({"user": format!("ü{}", number % 100)}) } else { json!({}) };
            lines.push((
                labels.clone(),
                START - 4 * HOUR + offset,
                format!("level=warn order {number}\n\t\"paid\""),
                metadata,
            ));
        }
    }
    for number in 0..20_000 {
        let labels = json!({"service_name": "burst", "env": "prod", "pod": (number / 2500).to_string()});
        lines.push((labels, START + 123, format!("level=warn {number}"), json!({})));
    }
    lines
}

#[test]
fn history_arrives_once_despite_faults_and_kills() {
    let count: i64 = soak::size(3000, 1_000_000);
    let mut lines = history(count);
    let source = Larch::with_settings(SOURCE, "");
    let target = Larch::with_settings(READABLE_TARGET, "");
    let (older, newer) = lines.split_at(lines.len() / 2);
    push_history(&source, older);
    source.flush();
    push_history(&source, newer);
    let is_live = |line: &&Line| line.0["service_name"] == "shop" && line.1 > START + 5 * HOUR / 2;
    push_history(&target, &Vec::from_iter(lines.iter().filter(is_live).cloned()));

    let loki = Gateway::start(source.address(), Manner::FaultyLoki);
    let larch = Gateway::start(target.address(), Manner::Larch);
    let mut command =
        import(&target, loki.address, &["--from", "2026-09-30 20:00", "--to", "2026-10-01 04:00", "--yes"]);
    command.env("LARCH_ADDR", larch.address.to_string()).stdout(Stdio::piped());
    // Each kill happens while an import is stored and not answered, so the command cannot have ended.
    // A step is longer than the three imports that a killed command may still have under way.
    let step = 4 + count as usize / 20_000;
    let allow = |imports| {
        larch.change(|state| {
            state.allowed_imports = imports;
            state.held_imports = Vec::new();
        })
    };
    let wait = || larch.wait_until(|state| !state.held_imports.is_empty());
    allow(step + 2);
    let mut child = command.spawn().expect("larchctl starts");
    wait();
    child.kill().and_then(|()| child.wait()).expect("larchctl is killed");
    allow(step);
    let child = command.spawn().expect("larchctl starts");
    wait();
    let target = restart(target, &larch, || allow(step));
    wait();
    let _source = restart(source, &loki, || allow(usize::MAX));
    let output = child.wait_with_output().expect("larchctl ends");
    let report = String::from_utf8_lossy(&output.stdout).replace(',', "");
    assert!(output.status.success(), "{report}");
    assert!(loki.change(|state| state.reads) > FAULT_PERIOD);

    let shape = Regex::new(r"^Verified (\d+) lines: .*\n(\d+) lines not read again.*\n$").expect("a pattern");
    let (_, numbers) = shape.captures(&report).expect(&report).extract::<2>();
    assert_eq!(
        numbers.map(|number| number.parse::<usize>().expect("a number")).iter().sum::<usize>(),
        lines.len()
    );
    lines.iter_mut().for_each(|line| line.3["detected_level"] = json!("warn"));
    for start in (START - 4 * HOUR..START + 4 * HOUR).step_by(HOUR as usize / 2) {
        let end = start + HOUR / 2;
        let want = sorted(lines.iter().filter(|line| (start..end).contains(&line.1)));
        let found = sorted(&read(target.process.client(), r#"{env="prod"}"#, start, end));
        assert!(found == want, "{} of {} lines from {start}: {:?}", found.len(), want.len(), found.first());
    }
}

#[test]
fn reports_what_differs_and_copies_it_later() {
    let source = Larch::with_settings(&format!("{SOURCE}, max_entries_limit_per_query: 100"), "");
    let target = Larch::with_settings(&format!("{TARGET}, max_line_size: 20"), "");
    let loki = Gateway::start(source.address(), Manner::Loki);
    let shop = json!({"service_name": "shop"});
    let other = json!({"job": "other"});
    let step = |arguments: &[&str]| transcript(import(&target, loki.address, &[&DAY, arguments].concat()));
    source
        .push(shop.clone(), (0..250).map(|number| (START + number * 60 * SECOND, format!("order {number}"))));
    source.push(json!({"__aggregated_metric__": "shop", "job": "loki"}), [(START, "count=1".to_owned())]);
    target.push(shop.clone(), [(START, "order 0".to_owned()), (START, "only here".to_owned())]);
    let mut text = step(&[]) + &step(&["--yes"]);
    source.push(shop, [(START + 90 * SECOND, "late".to_owned())]);
    text += &(step(&["--yes"]) + &step(&["--verify"]) + &step(&["--yes"]) + &step(&["--verify"]));

    let next_day = ["--from", "2026-10-02", "--to", "2026-10-02 01:00", "--yes"];
    let mut lines = vec![(START + 24 * HOUR, "x".repeat(21)), (START + 24 * HOUR, "short".to_owned())];
    lines.extend((0..100).map(|number| (START + 24 * HOUR + SECOND, format!("tied {number}"))));
    source.push(other, lines);
    text += &transcript(import(&target, loki.address, &next_day));
    expect_file!["../expected/import.txt"].assert_eq(&text);
}

#[test]
fn verifies_more_lines_with_one_timestamp_than_a_query_of_larch_returns() {
    let source = Larch::with_settings(SOURCE, "");
    let target = Larch::with_settings(&format!("{TARGET}, max_entries_limit_per_query: 100"), "");
    source.push(json!({"app": "shop"}), (0..250).map(|number| (START, format!("tied {number}"))));
    let report = run(import(&target, source.address(), &[&DAY[..], &["--yes"]].concat())).ok();
    assert_eq!(report, "Verified 250 lines: 250 copied, 0 in Larch already.\n");
}

#[test]
fn refuses_before_it_reads() {
    let off = Larch::start();
    let target = Larch::with_settings(
        "import_rate_mb: 1, retention_period: 30d",
        "compactor: {retention_enabled: true}",
    );
    let loki = Gateway::start(off.address(), Manner::Loki).address;
    let denying = serve(|_, _| response(401, "no org id"));
    let commands = [
        import(&off, target.address(), &["--since", "1h"]),
        import(&target, target.address(), &["--since", "1h", "--source-tenant", "ignored"]),
        import(&target, loki, &["--from", "2020-01-01"]),
        import(&target, loki, &["--since", "1h", "--source-tenant", "a|b"]),
        import(&target, target.address(), &["--since", "1h", "--addr", &loki.to_string()]),
        import(&target, denying, &["--since", "1h"]),
        import(&target, loki, &["--since", "1h", "--yes"]),
    ];
    expect_file!["../expected/import_refusals.txt"].assert_eq(&commands.map(transcript).concat());
}

#[test]
fn asks_shows_progress_and_skips_expired_streams() {
    let source = Larch::with_settings(SOURCE, "");
    let retention = r#"retention_period: 3d, retention_stream: [{selector: '{env="dev"}', period: 1d}]"#;
    let target =
        Larch::with_settings(&format!("{TARGET}, {retention}"), "compactor: {retention_enabled: true}");
    for env in ["dev", "prod"] {
        source.push(json!({"env": env}), [(now().nanos() - 48 * HOUR, "old".to_owned())]);
    }
    let command = || import(&target, source.address(), &["--since", "3d"]);
    let (code, screen) = run_on_terminal(command(), "n\n");
    assert!(
        code == Some(1) && screen.contains("Start? [y/N]") && screen.contains("nothing was copied"),
        "{screen}"
    );
    let (code, screen) = run_on_terminal(command(), "y\n");
    assert!(code == Some(0) && screen.contains("% ") && screen.contains(" lines verified"), "{screen}");
    let report = "Verified 1 line: 1 copied, 0 in Larch already.\n1 line skipped: beyond the retention of their stream in Larch.\n";
    assert!(screen.ends_with(report), "{screen}");
}

#[test]
fn copies_the_recorded_responses_of_loki() {
    let mut cases = read_cases(include_str!("../../../conformance/cases.jsonl"));
    cases.retain(|case| case["feature"] == "categorize");
    assert_eq!(cases.len(), 4);
    let target = Larch::with_settings(READABLE_TARGET, "");
    for case in cases {
        let body = case["expect"]["body"].clone();
        let want = lines_of(&body);
        let loki = serve(move |request, _| match request.target.split('?').next() {
            Some("/loki/api/v1/labels") => response(200, r#"{"data":["service_name"]}"#),
            Some("/loki/api/v1/query_range") => response(200, &body.to_string()),
            Some("/loki/api/v1/query") => {
                response(200, r#"{"data":{"resultType":"vector","result":[{"metric":{},"value":[1,"6"]}]}}"#)
            }
            _ => response(404, "404 page not found"),
        });
        let arguments =
            ["--from", "2026-10-01", "--to", "2026-10-01 01:00", "--yes", "--journal", text(&case, "id")];
        let outcome = run(import(&target, loki, &arguments));
        assert!(
            outcome.stderr.contains("size: unknown") && outcome.stderr.contains("Loki counts 6 lines"),
            "{outcome:?}"
        );
        assert!(outcome.ok().contains("1 hourly count in Loki different"));
        let selector = format!("{{service_name={}}}", want[0].0["service_name"]);
        assert_eq!(sorted(&read(target.process.client(), &selector, START, START + HOUR)), sorted(&want));
    }
}

#[test]
fn a_cluster_forwards_imports_and_merges_them_with_live_lines() {
    let gateway =
        Node { target: "distributor,query-frontend,querier,index-gateway", ..node("gateway", "larch", "a") };
    let nodes = [
        gateway,
        node("a", "larch-ingester", "a"),
        node("b", "larch-ingester", "b"),
        node("c", "larch-ingester", "c"),
    ];
    let limits = "limits_config: {import_rate_mb: 1, max_global_streams_per_user: 1, max_entries_limit_per_query: 1000000}";
    let cluster = Cluster::start_with(&nodes, limits, &REPLICATED);
    let mut client = cluster.node("a").client();
    let recent = now().nanos();
    let old = now().nanos() - 20 * 24 * HOUR;
    let level = json!({"detected_level": "error"});
    let streams = json!({"streams": [
        {"labels": r#"{env="prod"}"#, "entries": [[old.to_string(), "old", level]]},
        {"labels": r#"{env="prod", service_name="shop"}"#, "entries": [[recent.to_string(), "an error", level]]},
    ]});
    let headers = [("content-type", "application/x-protobuf"), ("x-scope-orgid", "t")];
    let answer = client
        .post("/larch/api/v1/import", &headers, &snappy_literals(&push_request(&streams)))
        .expect("an answer");
    assert_eq!(answer.status, 204, "{}", answer.body);
    let shop = json!({"env": "prod", "service_name": "shop"});
    let live = json!({"stream": shop, "values": [[recent.to_string(), "an error"]]});
    assert_eq!(push_json(&mut client, Some("t"), &[live]).expect("an answer").status, 204);
    let want = [
        (json!({"env": "prod"}), old, "old".to_owned(), level.clone()),
        (shop, recent, "an error".to_owned(), level),
    ];
    assert_eq!(sorted(&read(client, r#"{env="prod"}"#, old, recent + 1)), sorted(&want));
}
