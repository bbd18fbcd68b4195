//! The commands that read, against Larch and against its stand-in for Loki.

use std::fmt::Write;
use std::io::Read;

use expect_test::expect_file;
use larch_tests::Receiver;

use super::proxy::Proxy;
use super::terminal::run_on_terminal;
use super::*;

const SHOP: &str = r#"{app="shop"}"#;
const ERRORS: &str = r#"{app="shop"} |= "refused""#;
const COUNT: &str = r#"sum by (pod) (count_over_time({app="shop"}[20s]))"#;
const MINUTE: [&str; 4] = ["--from", "2026-10-01", "--to", "2026-10-01 00:01"];

/// Two pods of a shop write a line every second, and a third stream has awkward ones.
fn shop() -> Larch {
    let larch = Larch::start();
    for (pod, count) in [("a", 60), ("b", 30)] {
        let line = |n: i64| match (pod, n) {
            ("a", 10 | 12 | 16 | 40) | ("b", 11) => {
                format!("level=error msg=\"order {n} refused\" status=500")
            }
            _ => format!("level=info msg=\"order {n} accepted\" status=200"),
        };
        larch.push(
            json!({"app": "shop", "pod": pod}),
            (0..count).map(|n| (START + n * SECOND + 1_000_000, line(n))),
        );
    }
    let odd = ["\x1b[2Jcleared\rand back", "two\n\tlines, \"quoted\""];
    larch.push(json!({"app": "odd"}), (START..).zip(odd.map(str::to_owned)));
    larch
}

/// Runs each command on the first minute.
fn transcript(address: SocketAddr, commands: &[&[&str]]) -> String {
    let mut text = String::new();
    for arguments in commands {
        let outcome = run(larchctl(address, &[arguments, &MINUTE[..]].concat()));
        writeln!(text, "$ {}\n{}", arguments.join(" "), outcome.transcript()).expect("a string");
    }
    text
}

#[test]
fn larch_and_loki_give_the_same_output() {
    let commands: &[&[&str]] = &[
        &["query", ERRORS],
        &["query", SHOP, "--limit=2"],
        &["query", SHOP, "-n2", "--reverse", "--labels", "detected_level,pod"],
        &["query", r#"{pod="a"}"#, "-n2", "--forward", "--no-labels"],
        &["query", ERRORS, "-C1"],
        &["query", r#"{pod="a"} |= "refused" | logfmt | line_format "{{.msg}}""#, "-B1", "-A2", "-o", "raw"],
        &["query", r#"{pod="b"} |= "refused" | logfmt"#, "-A1", "-o", "jsonl"],
        &["query", r#"{app="odd"}"#],
        &["query", r#"{app="odd"}"#, "-o", "jsonl"],
        &["query", r#"{app="odd"} |= "two""#, "-o", "csv"],
        &["query", r#"{app="none"}"#],
        &["query", COUNT, "--step", "20s"],
        &["query", COUNT, "--step", "1m", "-o", "jsonl"],
        &["query", COUNT, "--step", "1m", "-o", "csv"],
        &["labels"],
        &["labels", "pod", "--selector", SHOP, "-o", "jsonl"],
        &["series"],
        &["series", SHOP, "-o", "jsonl"],
        &["patterns", SHOP],
        &["stats", SHOP],
        &["volume"],
        &["volume", SHOP, "--by", "pod", "-o", "csv"],
        &["volume", SHOP, "--step", "30s"],
    ];
    let larch = shop();
    let direct = transcript(larch.address(), commands);
    expect_file!["expected/read.txt"].assert_eq(&direct);
    assert_eq!(transcript(Proxy::like_loki(larch.address()).address, commands), direct);
}

#[test]
fn fields_and_explanations() {
    let larch = shop();
    let mut text = transcript(larch.address(), &[&["fields", SHOP], &["fields", SHOP, "status", "user"]]);
    text += &transcript(Proxy::like_loki(larch.address()).address, &[&["fields", SHOP]]);
    larch.flush();
    let explained = transcript(larch.address(), &[&["explain", ERRORS]]);
    // Durations and the size of compressed pages vary.
    text += &regex::Regex::new(r"(?m)^(logs.*|estimate.*|bytes read) +[\d.]+( ?\w*B)?$")
        .expect("a pattern")
        .replace_all(&explained, |found: &regex::Captures<'_>| format!("{} …", found[1].trim_end()));
    expect_file!["expected/fields.txt"].assert_eq(&text);
}

#[test]
fn lines_with_one_timestamp_come_back_once_each() {
    let larch = Larch::start();
    let lines = |numbers: std::ops::Range<i64>, time| numbers.map(move |n| (time, format!("line {n:05}")));
    larch.push(json!({"app": "one"}), lines(0..20_000, START));
    for pod in 0..5 {
        larch.push(
            json!({"app": "many", "pod": pod.to_string()}),
            lines(pod * 4000..pod * 4000 + 4000, START),
        );
    }
    larch.push(json!({"app": "many"}), lines(20_000..20_010, START).chain(lines(20_010..20_020, START + 1)));
    let loki = Proxy::like_loki(larch.address()).address;
    let read = |address, app: &str, flags: &[&str]| {
        run(larchctl(address, &[&["query", &format!("{{app={app:?}}}"), "-o", "raw"], flags, &DAY].concat()))
    };
    let want = |count| Vec::from_iter(lines(0..count, 0).map(|(_, line)| line));
    assert!(read(larch.address(), "one", &["-n0"]).ok().lines().eq(want(20_000)));
    assert!(read(larch.address(), "one", &["-n0", "-r"]).ok().lines().rev().eq(want(20_000)));
    larch.flush();
    assert!(read(larch.address(), "one", &["-n12000"]).ok().lines().eq(&want(20_000)[8000..]));
    for (address, limit) in
        [(larch.address(), "-n0"), (larch.address(), "-n30000"), (loki, "-n0"), (loki, "-n30000")]
    {
        let mut got = Vec::from_iter(read(address, "many", &[limit]).ok().lines().map(str::to_owned));
        got.sort();
        assert!(got == want(20_020), "{limit}: {} lines", got.len());
    }
    let refused = read(loki, "one", &["-n0"]);
    assert!(
        refused.code == Some(3) && refused.stderr.contains("raise its limit max_entries_limit_per_query"),
        "{refused:?}"
    );

    // As with `| head -1`.
    let mut command = larch.command(&[&["query", r#"{app="one"}"#, "-n0"], &DAY[..]].concat());
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    child.stdout.take().expect("its stdout").read_exact(&mut [0]).expect("a byte");
    let output = child.wait_with_output().expect("it ends");
    assert_eq!((output.status.code(), output.stderr), (Some(0), Vec::new()));
}

#[test]
fn mistakes_get_short_errors_and_their_exit_code() {
    let server = Receiver::start();
    let mut text = String::new();
    let cases: [(u16, &[&str]); 16] = [
        (200, &["query", r#"{app="shop"} |= error"#]),
        (200, &["query", "{app=shop}"]),
        (200, &["query", "error"]),
        (200, &["query", SHOP, "--sinse", "1h"]),
        (200, &["query", SHOP, "--from", "noon"]),
        (200, &["query", SHOP, "--from", "2026-10-02", "--to", "2026-10-01"]),
        (200, &["query", COUNT, "-C2"]),
        (200, &["tail", COUNT]),
        (200, &["stats", ERRORS]),
        (200, &["qery", SHOP]),
        (200, &["fmt", r#"sum(rate({app="shop"}|="error"[5m]))by(pod)"#]),
        (200, &["push", "-l", "app"]),
        (200, &["push", "missing.log"]),
        (401, &["labels"]),
        (403, &["query", SHOP]),
        (500, &["--tenant", "team", "series"]),
    ];
    for (status, arguments) in cases {
        server.set_status(status);
        writeln!(
            text,
            "$ {}\n{}",
            arguments.join(" "),
            run(larchctl(server.address(), arguments)).transcript()
        )
        .expect("a string");
    }
    expect_file!["expected/mistakes.txt"].assert_eq(&text);
    assert!(server.requests().last().is_some_and(|request| request.head.contains("x-scope-orgid: team")));
    for arguments in [&["labels"][..], &["push"], &["tail", SHOP], &["query", SHOP, "-n0"]] {
        let outcome = run(larchctl(([127, 0, 0, 1], 1).into(), arguments));
        assert!(outcome.code == Some(3) && outcome.stderr.contains("cannot connect"), "{outcome:?}");
    }
}

#[test]
fn a_terminal_gets_colours_and_charts_but_no_control_characters() {
    let larch = shop();
    let mut text = String::new();
    let cases: [(&[&str], &str); 4] = [
        (&["query", r#"{pod="b"} |~ "1[01] \\w+""#], ""),
        (&["query", r#"{pod="b"} |= "refused""#], "1"),
        (&["query", r#"{app="odd"}"#, "-o", "raw"], ""),
        (&["query", COUNT, "--step", "5s"], "1"),
    ];
    for (arguments, no_color) in cases {
        let mut command = larch.command(&[arguments, &MINUTE].concat());
        command.env("NO_COLOR", no_color);
        let (code, screen) = run_on_terminal(command, "");
        assert_eq!(code, Some(0), "{screen}");
        writeln!(text, "$ NO_COLOR={no_color} {}\n{}", arguments.join(" "), screen.replace('\x1b', "␛"))
            .expect("a string");
    }
    expect_file!["expected/terminal.txt"].assert_eq(&text);
}

#[test]
fn times_are_local() {
    let larch = shop();
    let mut command =
        larch.command(&["query", ERRORS, "--from", "2026-10-01 02:00:30", "--to", "2026-10-01T00:01:00Z"]);
    command.env("TZ", "Europe/Berlin");
    assert!(run(command).ok().starts_with("2026-10-01 02:00:40.001 "));
}

#[test]
fn shells_complete_labels_and_man_has_pages() {
    let larch = Larch::start();
    larch.push(json!({"app": "shop"}), [(larch_tests::now().nanos() - SECOND, "line".to_owned())]);
    assert!(larch.run(&["completion", "bash"]).ok().contains("LARCHCTL_COMPLETE"));
    let address = larch.address().to_string();
    for (command, typed, want) in
        [("query", "{a", r#"{app=""#), ("tail", r#"{app=""#, SHOP), ("labels", "ser", "service_name")]
    {
        let mut command =
            larchctl(([127, 0, 0, 1], 1).into(), &["--", "larchctl", command, "--addr", &address, typed]);
        command.env("LARCHCTL_COMPLETE", "bash").env("_CLAP_COMPLETE_INDEX", "4");
        assert_eq!(run(command).ok(), want);
    }
    assert!(larch.run(&["man"]).ok().contains(".TH larchctl 1"));
    larch.run(&["man", "pages"]).ok();
    assert!(
        std::fs::read_to_string(larch.folder.path().join("pages/larchctl-query.1"))
            .expect("a page")
            .contains("since")
    );
}

#[test]
fn habits_from_logcli_work_or_get_a_cure() {
    let larch = Larch::start();
    larch.run(&["labels", "-q"]).ok();
    larch.run(&["stats", SHOP, "--quiet"]).ok();
    for (words, cure) in
        [(&["instant-query", SHOP][..], "query --instant"), (&["query", SHOP, "--timezone=UTC"], "TZ=UTC")]
    {
        let outcome = larch.run(words);
        assert!(outcome.code == Some(2) && outcome.stderr.contains(cure), "{}", outcome.stderr);
    }
}
