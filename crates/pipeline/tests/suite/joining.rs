//! The framing of runtimes, `multiline`, and stack traces.

use larch_pipeline::Options;

use crate::source::{AUTOMATIC, Source, check, check_with};

const TIME: &str = "2026-03-04T05:06:07.5Z";

fn cri(rest: &str) -> String {
    format!("{TIME} {rest}")
}

fn row(stream: &str, text: &str) -> String {
    format!(r#"{TIME} {{job="a", stream="{stream}"}} {text}"#)
}

fn docker(log: &str) -> String {
    format!(r#"{{"log":"{log}","stream":"stdout","attrs":{{"a":"b"}},"time":"{TIME}"}}"#)
}

/// Checks the stage and the detection.
#[track_caller]
fn check_framing(stage: &str, lines: &[String], want: &[String]) {
    let lines: Vec<_> = lines.iter().map(String::as_str).collect();
    let want: Vec<_> = want.iter().map(String::as_str).collect();
    check(&format!("[{stage}: {{}}]"), &lines, &want);
    check_with(|| Source::of(None, AUTOMATIC), &lines, &want);
    check_with(|| Source::new(&format!("[{stage}: {{}}]"), AUTOMATIC), &lines, &want);
}

#[test]
fn cri_records() {
    let nested = cri("stderr F inner");
    let lines = [
        cri("stdout F a b"),
        cri("stderr F:tag c"),
        cri("stdout F"),
        cri(&format!("stdout F {nested}")),
        "plain".into(),
    ];
    let want =
        [row("stdout", "a b"), row("stderr", "c"), row("stdout", ""), row("stdout", &nested), "plain".into()];
    check_framing("cri", &lines, &want);
    check(
        "[cri: {}, regex: {source: content, expression: '(?P<v>..)'}, output: {source: v}]",
        &[&cri("stdout P a"), &cri("stdout F bc")],
        &[&row("stdout", "ab")],
    );
}

#[test]
fn parts_of_stdout_and_stderr_interleave() {
    let lines =
        ["stdout P a", "stderr P x", "stdout P b", "stderr F y", "stderr F z", "stdout F c", "stdout P end"]
            .map(cri);
    check_framing(
        "cri",
        &lines,
        &[row("stderr", "xy"), row("stderr", "z"), row("stdout", "abc"), row("stdout", "end")],
    );
}

#[test]
fn docker_records() {
    let part = "x".repeat(16 << 10);
    let lines =
        [docker(r"a \u003c\r\n"), docker(&part), docker(r"y\n"), docker("last"), r#"{"log":"other"}"#.into()];
    let want =
        [row("stdout", "a <"), row("stdout", &format!("{part}y")), row("stdout", "last"), lines[4].clone()];
    check_framing("docker", &lines, &want);
}

#[test]
fn an_endless_line_is_cut_between_characters() {
    let mut source = Source::new(
        "[cri: {max_partial_line_size: 4, max_partial_line_size_truncate: true}]",
        Options::default(),
    );
    ["stdout P abc", "stdout P äd", "stdout P e", "stdout F f", "stdout F next"]
        .iter()
        .for_each(|rest| source.push(cri(rest)));
    assert_eq!(source.finish(), [row("stdout", "abc"), row("stdout", "next")]);
    assert_eq!(source.metrics(), ["larch_agent_cut_lines_total 1"]);
}

#[test]
fn the_remains_of_a_power_cut_are_counted_and_skipped() {
    let whole = cri("stdout F whole");
    for (line, rows) in [
        ("2026-03-04T05:0".to_owned(), 1),
        (cri("std"), 1),
        (format!("2026-03-04T05:0{whole}"), 2),
        (format!("{}{whole}", cri("stde")), 2),
        (format!("\0\0\0{whole}"), 2),
        (format!("{}\0\0{whole}", cri("stdout F hal")), 2),
    ] {
        let mut source = Source::of(None, AUTOMATIC);
        source.push(&whole);
        source.push(&line);
        assert_eq!(source.finish(), vec![row("stdout", "whole"); rows], "{line}");
        assert_eq!(source.metrics(), ["larch_agent_damaged_records_total 1"], "{line}");
    }
    // In another file, a date is a line.
    check_with(|| Source::of(None, AUTOMATIC), &["2026-03-04"], &["2026-03-04"]);
}

#[test]
fn a_number_among_plain_lines_is_no_torn_record() {
    check("[cri: {}]", &["404", "2026-03-04"], &["404", "2026-03-04"]);
    let lines = [cri("stdout F a"), "plain".into(), "404".into()];
    check_framing("cri", &lines, &[row("stdout", "a"), "plain".into(), "404".into()]);
}

#[test]
fn multiline() {
    let stages = r"[multiline: {firstline: '^\[', max_lines: 3}]";
    check(
        stages,
        &["x", "y", "[1", "a", "[2", "b", "c", "d", "e", "[3"],
        &["x", "y", "[1\na", "[2\nb\nc", "d\ne", "[3"],
    );
    let small = Options { max_line_bytes: 5, ..AUTOMATIC };
    check_with(|| Source::new(stages, small), &["[1", "ab", "c"], &["[1\nab", "c"]);

    let lines = ["stdout F [1", "stderr F [2", "stdout F a", "stderr F b"].map(cri);
    let lines = lines.each_ref().map(String::as_str);
    check_with(
        || Source::new(stages, AUTOMATIC),
        &lines,
        &[&row("stdout", "[1\na"), &row("stderr", "[2\nb")],
    );
}

const TRACES: [&str; 9] = [
    "Exception in thread \"main\" java.lang.IllegalStateException: empty\n\tat shop.Cart.pay(Cart.java:7)\n\
     Caused by: java.sql.SQLException: refused\n  Detail: full\n\tat db.Pool.get(Pool.java:1)\n\t... 3 more",
    "12:00 ERROR request failed\n\njava.io.IOException: closed\n\tat shop.Cart.save(Cart.java:9)\n\
     \tSuppressed: java.io.IOException\n\t\t... 8 common frames omitted",
    "ERROR:root:no stock\nTraceback (most recent call last):\n  File \"a.py\", line 1, in <module>\n    f()\n    ^^^\nKeyError: 'x'\n\n\
     During handling of the above exception, another exception occurred:\n\n\
     Traceback (most recent call last):\n  File \"a.py\", line 3, in <module>\nshop.NoStock",
    "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\nValueError: bad",
    "panic: runtime error: invalid memory address\n[signal SIGSEGV: segmentation violation]\n\ngoroutine 1 [running]:\n\
     main.(*Cart).Pay(0x0, {0x1, 0x2})\n\t/app/main.go:8 +0x1d\ncreated by main.main in goroutine 1\n\t/app/main.go:3\nexit status 2",
    "2026/03/04 http: panic serving 10.0.0.1:4: boom\ngoroutine 7 [running]:\nnet/http.(*conn).serve.func1()\n\t/go/server.go:1 +0xbe",
    "TypeError: x is not a function\n    at pay (/app/cart.js:3:9)\n    at async main (/app/index.js:1:1)",
    "Error: ENOENT: no such file\n    at open (node:fs:1:1) {\n  errno: -2,\n  code: 'ENOENT'\n}",
    "/app/index.js:3\nthrow new Error('x');\n^\n\nError: x\n    at main (/app/index.js:3:7)\n\nNode.js v22.1.0",
];

#[test]
fn stack_traces_become_one_entry() {
    for trace in TRACES {
        let lines: Vec<&str> =
            ["INFO before"].into_iter().chain(trace.lines()).chain(["", "INFO after"]).collect();
        check_with(|| Source::of(None, AUTOMATIC), &lines, &["INFO before", trace, "", "INFO after"]);
    }
}

#[test]
fn stack_traces_stay_within_their_stream() {
    let mut source = Source::of(None, AUTOMATIC);
    for line in TRACES[0].lines() {
        source.push(cri(&format!("stderr F {line}")));
        source.push(cri("stdout F tick"));
    }
    let rows = source.finish();
    assert_eq!(rows[..6], vec![row("stdout", "tick"); 6]);
    assert_eq!(rows[6..], [row("stderr", TRACES[0])]);
}

#[test]
fn other_lines_stay_apart() {
    let lines = [
        "ERROR one",
        "ERROR one",
        "  indented",
        "java.io.IOException: a",
        "java.io.IOException: a",
        "ERROR two",
        "",
        "TypeError: alone",
        "/etc/app.conf:3",
        "next",
        "panic: no",
        "call(1)",
        "done",
        r#"{"level":"error"}"#,
    ];
    check_with(|| Source::of(None, AUTOMATIC), &lines, &lines);
}

#[test]
fn a_long_stack_trace_is_split() {
    let small = Options { max_line_bytes: 12, ..AUTOMATIC };
    check_with(
        || Source::of(None, small),
        &["Error", " at a", " at b", " at c"],
        &["Error\n at a", " at b\n at c"],
    );
}
