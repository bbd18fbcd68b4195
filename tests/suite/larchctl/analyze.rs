//! `analyze`: its figures equal a direct computation, wherever the records come from.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::SocketAddr;
use std::time::{SystemTime, UNIX_EPOCH};

use expect_test::expect_file;
use serde_json::{Value, json};

use super::proxy::Proxy;
use super::{DAY, Larch, Outcome, SECOND, START, larchctl, run, run_with_input};

/// Messages, and whether each is suspicious, a refused sign-in, and about throttling.
const MESSAGES: [(&str, [bool; 3]); 7] = [
    ("Request served", [false, false, false]),
    ("Sign-in refused: wrong password", [false, true, false]),
    ("Sign-in refused: INVALID code", [true, true, false]),
    ("Job FAILED", [true, false, false]),
    ("Unauthorized access", [true, false, false]),
    ("Throttle blocked a request", [true, false, true]),
    ("Sign-in accepted", [false, false, false]),
];

const OTHER_LINES: [&str; 3] = ["Starting worker", "{\"level\":\"ERROR\",", "[1,2]"];

struct Event {
    second: i64,
    level: &'static str,
    message: usize,
    user: Option<u64>,
    route: Option<String>,
    exception: Option<String>,
    took_ms: Option<f64>,
    address: Option<String>,
}

/// One event every ten seconds from [`START`].
fn generate() -> Vec<Event> {
    let mut seed = 7_u64;
    let mut below = move |limit: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % limit
    };
    let event = |number: i64| Event {
        second: number * 10,
        level: ["DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"][below(5) as usize],
        message: below(7) as usize,
        user: (below(4) > 0).then(|| [7, 70, 8][below(3) as usize]),
        route: (below(4) > 0).then(|| format!("GET /{}", below(8))),
        exception: (below(4) > 0).then(|| format!("Error{}", below(7))),
        // Sums of quarters are exact in any order.
        took_ms: (below(3) > 0).then(|| below(8000) as f64 / 4.0),
        address: (below(5) > 0).then(|| format!("192.0.2.{}", below(12))),
    };
    (0..1200).map(event).collect()
}

impl Event {
    fn time(&self) -> String {
        format!(
            "2026-10-01T{:02}:{:02}:{:02}.000Z",
            self.second / 3600,
            self.second / 60 % 60,
            self.second % 60
        )
    }

    /// Alternates between the layouts of `details`, and between the ways to have no type of exception.
    fn nested(&self) -> String {
        let exception = match &self.exception {
            Some(name) => json!({"type": name, "message": "bad", "frames": []}),
            None if self.second % 30 == 0 => json!("WorkerError: bad"),
            None => Value::Null,
        };
        let mut record = json!({"timestamp": self.time(), "level": self.level, "message": MESSAGES[self.message].0,
            "user_id": self.user, "route": self.route, "exception": exception});
        let details = if self.second % 20 == 0 { &mut record["details"] } else { &mut record };
        details["took_ms"] = json!(self.took_ms);
        details["address"] = json!(self.address);
        record.to_string()
    }

    fn flat(&self) -> String {
        let level = self.level.to_lowercase().replace("critical", "fatal");
        let message =
            MESSAGES[self.message].0.replace("Sign-in refused", "bad login").replace("Throttle", "429");
        json!({"at": self.time(), "severity": level, "msg": message, "uid": self.user, "url": self.route,
            "faultKind": self.exception, "tookMs": self.took_ms, "ip": self.address})
        .to_string()
    }
}

fn lines(events: &[Event], write: fn(&Event) -> String) -> Vec<(i64, String)> {
    let records = events.iter().map(|event| (START + event.second * SECOND, write(event)));
    OTHER_LINES.map(|line| (START, line.to_owned())).into_iter().chain(records).collect()
}

fn file(events: &[Event], write: fn(&Event) -> String) -> String {
    lines(events, write).into_iter().map(|(_, line)| line + "\n").collect()
}

/// The output of `--report all -o jsonl`.
fn compute(events: &[Event], filter: impl Fn(&Event) -> bool) -> String {
    let passed = Vec::from_iter(events.iter().filter(|event| filter(event)));
    let errors = Vec::from_iter(passed.iter().filter(|event| ["ERROR", "CRITICAL"].contains(&event.level)));
    let of_kind = |kind: usize| passed.iter().filter(move |event| MESSAGES[event.message].1[kind]);
    let mut durations = Vec::from_iter(passed.iter().filter_map(|event| event.took_ms));
    durations.sort_by(f64::total_cmp);
    let count = durations.len();
    let figure =
        |section: &str, name: &str, value: Value| json!({"section": section, "name": name, "value": value});
    let mut figures = vec![
        figure("records", "read", json!(events.len())),
        figure("records", "passed", json!(passed.len())),
        figure("records", "skipped", json!(OTHER_LINES.len())),
        figure("errors", "count", json!(errors.len())),
    ];
    figures.extend(top_five("exception_types", errors.iter().map(|event| &event.exception), 0));
    figures.extend(top_five(
        "routes",
        errors.iter().map(|event| &event.route).filter(|route| route.is_some()),
        0,
    ));
    figures.extend([
        figure("durations", "count", json!(count)),
        figure("durations", "mean", json!(durations.iter().sum::<f64>() / count as f64)),
        figure("durations", "min", json!(durations[0])),
        figure("durations", "max", json!(durations[count - 1])),
        figure("durations", "p95", json!(durations[count * 95 / 100])),
        figure("durations", "p99", json!(durations[count * 99 / 100])),
        figure("security", "suspicious", json!(of_kind(0).count())),
        figure("security", "refused", json!(of_kind(1).count())),
        figure("security", "throttled", json!(of_kind(2).count())),
    ]);
    let addresses = of_kind(1).map(|event| &event.address).filter(|address| address.is_some());
    figures.extend(top_five("addresses", addresses, 3));
    figures.iter().map(|figure| format!("{figure}\n")).collect()
}

fn top_five<'a>(section: &str, names: impl Iterator<Item = &'a Option<String>>, above: i64) -> Vec<Value> {
    let mut counts = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_insert(0) += 1);
    let mut counts = Vec::from_iter(counts.into_iter().filter(|(_, count)| *count > above));
    counts.sort_by_key(|(_, count)| -count);
    counts
        .iter()
        .take(5)
        .map(|(name, count)| json!({"section": section, "name": name, "value": count}))
        .collect()
}

/// Runs without a server.
fn analyze(arguments: &[&str], input: &str) -> Outcome {
    let mut command = larchctl(SocketAddr::from(([127, 0, 0, 1], 1)), &["analyze"]);
    command.args(arguments);
    run_with_input(command, input)
}

fn figures(arguments: &[&str], input: &str) -> String {
    analyze(&[&["--report", "all", "-o", "jsonl"], arguments].concat(), input).ok()
}

#[test]
fn filters_combine() {
    let events = generate();
    let input = file(&events, Event::nested);
    assert_eq!(figures(&[], &input), compute(&events, |_| true));
    assert_eq!(figures(&["--user", "7"], &input), compute(&events, |event| event.user == Some(7)));
    assert_eq!(figures(&["--level", "error"], &input), compute(&events, |event| event.level == "ERROR"));
    assert_eq!(figures(&["--to", "2026-10-01 01:00"], &input), compute(&events, |event| event.second < 3600));
    let all = [
        "--contains",
        "SIGN-in",
        "--user",
        "7",
        "--level",
        "ERROR",
        "--since",
        "2h",
        "--to",
        "2026-10-01 03:00",
    ];
    let filter = |event: &Event| {
        [1, 2, 6].contains(&event.message)
            && (event.user, event.level) == (Some(7), "ERROR")
            && (3600..10_800).contains(&event.second)
    };
    assert_eq!(figures(&all, &input), compute(&events, filter));
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the command reads the real clock")]
fn an_age_counts_from_now() {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let input =
        String::from_iter([1, 30, 50].map(|hours| format!("{{\"timestamp\":{}}}\n", now - hours * 3600)));
    for (age, passed) in [("2h", 1), ("2d", 2)] {
        let report = analyze(&["--since", age, "-o", "csv"], &input).ok();
        assert!(report.contains(&format!("records,passed,{passed}\n")), "{report}");
    }
}

#[test]
fn users_name_their_fields_and_messages() {
    let events = generate();
    let flags = "--time-field at --level-field severity --message-field msg --user-field uid --route-field url \
                 --exception-field faultKind --duration-field tookMs --address-field ip --error-levels error,fatal \
                 --refused-pattern ^bad.login --throttled-pattern 429 --suspicious-pattern fail|invalid|unauth|429 \
                 --user 8 --from 2026-10-01T00:30 --to 2026-10-02";
    assert_eq!(
        figures(&Vec::from_iter(flags.split(' ')), &file(&events, Event::flat)),
        compute(&events, |event| event.user == Some(8) && event.second >= 1800)
    );
}

#[test]
fn reads_compressed_files_and_exports() {
    let events = generate();
    let folder = tempfile::tempdir().unwrap();
    let exported = |(time, line): &(i64, String)| {
        let record = json!({"timestamp": time.to_string(), "labels": {"app": "shop"}, "line": line});
        format!("{record}\n")
    };
    let lines = lines(&events, Event::nested);
    let export = String::from_iter(lines[..600].iter().map(exported));
    let mut gzip = Vec::new();
    // Appending to a compressed file adds a member.
    for part in lines[600..].chunks(400) {
        let mut encoder = flate2::write::GzEncoder::new(&mut gzip, flate2::Compression::fast());
        part.iter().for_each(|(_, line)| write!(encoder, "{line}\r\n\n").unwrap());
        encoder.finish().unwrap();
    }
    let [first, second] = ["export", "log"].map(|name| folder.path().join(name).display().to_string());
    std::fs::write(&first, zstd::encode_all(export.as_bytes(), 1).unwrap()).unwrap();
    std::fs::write(&second, &gzip).unwrap();
    let arguments = [&first, &second, "--from", "2026-10-01 00:10", "--to", "2026-10-02"];
    assert_eq!(figures(&arguments, ""), compute(&events, |event| event.second >= 600));

    std::fs::write(&second, &gzip[..gzip.len() - 20]).unwrap();
    let outcome = analyze(&arguments, "");
    assert_eq!((outcome.code, outcome.stdout.as_str()), (Some(2), ""));
    assert!(outcome.stderr.contains(&second), "{}", outcome.stderr);
}

#[test]
fn reads_from_larch_and_loki() {
    let events = generate();
    let larch = Larch::with_settings("max_entries_limit_per_query: 500", "");
    larch.push(json!({"app": "shop"}), lines(&events, Event::nested));
    larch.push(json!({"app": "other"}), lines(&events[..10], Event::nested));
    for address in [larch.address(), Proxy::like_loki(larch.address()).address] {
        let arguments = ["analyze", r#"{app="shop"}"#, "--report", "all", "-o", "jsonl", "--user", "7"];
        let output = run(larchctl(address, &[&arguments[..], &DAY].concat())).ok();
        assert_eq!(output, compute(&events, |event| event.user == Some(7)));

        let arguments = ["analyze", r#"{app="other"}"#, "--route-field", "app", "-o", "csv"];
        let output = run(larchctl(address, &[&arguments[..], &DAY].concat())).ok();
        assert!(output.contains("\nroutes,other,"), "labels stand in for fields: {output}");
    }
}

#[test]
fn texts() {
    let records = file(&generate(), Event::nested);
    let too_long = json!({"level": "ERROR", "message": "x".repeat(5 << 20)});
    let odd = format!("{too_long}\n{}", json!({"level": "ERROR", "route": "/\u{1b}[2J\n", "took_ms": "0.5"}));
    let mut transcript = String::new();
    for (arguments, input) in [
        ("", &records),
        ("--report speed,security", &records),
        ("--top 8 --exception-field exception.type,exception -o csv", &records),
        ("--report security --refused-above 500", &records),
        ("--report all --contains nowhere", &records),
        ("--report errors,speed", &odd),
        ("--since 1d", &odd),
        ("missing.log", &odd),
        ("{app=\"shop\"} app.log", &odd),
        ("--refused-pattern (", &odd),
    ] {
        let outcome = analyze(&Vec::from_iter(arguments.split_whitespace()), input);
        transcript.push_str(&format!(
            "$ {}\n{}\n",
            format!("analyze {arguments}").trim(),
            outcome.transcript()
        ));
    }
    expect_file!["expected/analyze.txt"].assert_eq(&transcript);
}
