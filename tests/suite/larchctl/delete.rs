//! `larchctl delete`.

use expect_test::expect_file;
use regex::Regex;

use super::proxy::Proxy;
use super::terminal::run_on_terminal;
use super::*;

const DELETES: &str = "compactor: {retention_enabled: true, delete_request_cancel_period: 24h}";
const QUERY: &str = r#"{app="shop"} |= "user-42""#;
const HOUR: i64 = 3600 * SECOND;

fn create<'a>(query: &'a str, range: &[&'a str], flags: &[&'a str]) -> Vec<&'a str> {
    [&["delete", "create", query], range, flags].concat()
}

/// The lines that a query of the shop returns, an hour around [`DAY`] included.
fn stored_lines(larch: &Larch) -> Vec<String> {
    let start = (START - HOUR).to_string();
    let end = (START + 25 * HOUR).to_string();
    let parameters = [("query", r#"{app="shop"}"#), ("start", &start), ("end", &end)];
    let target = larch_client::with_query("/loki/api/v1/query_range", parameters);
    let answer: Value =
        serde_json::from_str(&larch.process.request("GET", &target, &[], "").body).expect("JSON");
    let rows = larch_client::Row::from_streams(&answer["data"]["result"]).expect("rows");
    let mut lines = Vec::from_iter(rows.into_iter().map(|row| row.line));
    lines.sort();
    lines
}

#[test]
fn a_request_hides_the_counted_lines_until_it_is_cancelled() {
    let larch = Larch::with_settings("", DELETES);
    let lines = [
        (START - 1, "user-42 before"),
        (START, "user-42 first \x1b[2J"),
        (START + HOUR, "user-7"),
        (START + 24 * HOUR - 1, "user-42 last"),
        (START + 24 * HOUR, "user-42 after"),
    ];
    larch.push(json!({"app": "shop"}), lines.map(|(time, line)| (time, line.to_owned())));
    let mut text = String::new();
    let mut record = |arguments: &[&str]| {
        let outcome = larch.run(arguments);
        text.push_str(&format!("$ larchctl {}\n{}\n", arguments.join(" "), outcome.transcript()));
        outcome
    };
    record(&create(QUERY, &[], &["--yes"]));
    record(&create(QUERY, &["--from", "2026-10-01", "--to", "2200-01-01"], &["--yes"]));
    record(&create(r#"rate({app="shop"}[1m])"#, &DAY, &["--yes"]));
    record(&create(QUERY, &DAY, &[]));
    record(&create(QUERY, &DAY, &["--dry-run", "--yes"]));
    record(&["delete", "list"]);
    assert_eq!(stored_lines(&larch).len(), 5);

    let id = record(&create(QUERY, &DAY, &["--yes"])).ok().trim_end().to_owned();
    assert_eq!(stored_lines(&larch), ["user-42 after", "user-42 before", "user-7"]);
    record(&["delete", "list"]);
    record(&["delete", "list", "-o", "jsonl"]);
    record(&["delete", "cancel", &id]);
    record(&["delete", "cancel", &id]);
    assert_eq!(stored_lines(&larch).len(), 5);

    let created = Regex::new(r#"(received +|"created":")[\d-]+[ T][\d:.]+Z?"#).expect("a pattern");
    let text = created.replace_all(&text, "${1}YYYY-MM-DD hh:mm:ss.fff").replace(&id, "THE-ID-1");
    expect_file!["expected/delete.txt"].assert_eq(&text);
}

#[test]
fn the_count_exceeds_the_limits_of_one_query() {
    let mut text = String::new();
    for limit in ["max_query_length: 12h", "max_query_range: 7h"] {
        let larch = Larch::with_settings(&format!("{limit}, max_query_series: 3"), DELETES);
        for pod in 0..12 {
            let lines = [r#"{"user":42}"#, r#"{"user":7}"#, "no JSON"].into_iter().zip(0..);
            let lines = lines.map(|(line, index)| (START + pod * 6 * HOUR + index, line.to_owned()));
            larch.push(json!({"app": "shop", "pod": pod.to_string()}), lines);
        }
        larch.flush();
        let loki = Proxy::like_loki(larch.address()).address;
        let range = ["--from", "2026-10-01", "--to", "2026-10-04T00:00:00.0000005Z"];
        for (stages, lines) in [
            ("", 36),
            ("| json", 36),
            ("| json | user=42", 12),
            (r#"| json | user!="7""#, 24),
            (r#"| json | __error__="""#, 24),
            (r#"|= "nobody""#, 0),
        ] {
            let outcome =
                run(larchctl(loki, &create(&format!(r#"{{app="shop"}} {stages}"#), &range, &["-n"])));
            assert!(
                outcome.stderr.contains(&format!("matches {lines} lines")),
                "{limit} {stages}: {outcome:?}"
            );
            if lines == 24 {
                text.push_str(&format!("{limit} {stages}\n{}\n", outcome.transcript()));
            }
        }
    }
    expect_file!["expected/delete_count.txt"].assert_eq(&text);
}

#[test]
fn a_terminal_is_asked() {
    let larch = Larch::with_settings("", DELETES);
    larch.push(json!({"app": "shop"}), [(START, "user-42".to_owned())]);
    for (answer, want_code, want_lines) in [("\n", 1, 1), ("y\n", 0, 0)] {
        let (code, screen) = run_on_terminal(larch.command(&create(QUERY, &DAY, &[])), answer);
        assert!(screen.contains(&format!("Delete 1 line from {}? [y/N] ", larch.address())), "{screen}");
        assert_eq!((code, stored_lines(&larch).len()), (Some(want_code), want_lines), "{screen}");
    }
}

#[test]
fn a_late_cancellation_needs_force() {
    let larch = Larch::with_settings("deletion_mode: filter-only", &DELETES.replace("24h", "1ns"));
    let id = larch.run(&create(QUERY, &["--since", "1h"], &["--yes"])).ok();
    let refused = larch.run(&["delete", "cancel", id.trim()]);
    assert!(refused.code == Some(1) && refused.stderr.contains("add --force"), "{refused:?}");
    larch.run(&["delete", "cancel", id.trim(), "--force"]).ok();
    assert_eq!(larch.run(&["delete", "list"]).ok(), "");
}

#[test]
fn a_server_without_deletes_names_the_setting() {
    for (limits, settings, code, setting) in [
        ("", "", 3, "`compactor.retention_enabled: true`"),
        ("deletion_mode: disabled", DELETES, 4, "`deletion_mode`"),
    ] {
        let larch = Larch::with_settings(limits, settings);
        for arguments in
            [create(QUERY, &DAY, &["--yes"]), vec!["delete", "list"], vec!["delete", "cancel", "1"]]
        {
            let outcome = larch.run(&arguments);
            assert!(outcome.code == Some(code) && outcome.stderr.contains(setting), "{outcome:?}");
        }
    }
}
