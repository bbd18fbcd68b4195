//! Each stage that looks at one line.

use larch_pipeline::Options;
use larch_types::Span;

use crate::source::{Source, check};

#[test]
fn json() {
    let line = r#"{"a":{"b":"x\ty","n":1.50},"k\u0065y":true,"list":[{"id":7}],"nil":null,"trace-id":"t"}"#;
    for (expression, want) in [
        ("a.b", "x\ty"),
        ("a.n", "1.5"),
        ("a", r#"{"b":"x\ty","n":1.50}"#),
        ("key", "true"),
        ("\"trace-id\"", "t"),
        ("list[0].id", "7"),
        ("list[*].id", "[7]"),
        ("nil || a.b", "x\ty"),
        ("nil", line),
        ("a.b.c", line),
    ] {
        check(
            &format!("[json: {{expressions: {{v: '{expression}'}}}}, output: {{source: v}}]"),
            &[line],
            &[want],
        );
    }
    check("[json: {expressions: {trace-id: }}, output: {source: trace-id}]", &[line], &["t"]);
    let nested = "[json: {expressions: {a: }}, json: {source: a, expressions: {n: }}, output: {source: n}]";
    check(nested, &[line], &["1.5"]);
    let broken = ["text", "[1]", r#"{"a":"b""#, r#"{"a":"b",x}"#];
    check("[json: {expressions: {a: }}, output: {source: a}]", &broken, &broken);
    check("[json: {expressions: {a: }, drop_malformed: true}]", &[&broken[..], &["{}"]].concat(), &["{}"]);
}

#[test]
fn json_numbers_have_no_exponent_and_keep_their_digits() {
    for (number, want) in [
        ("200.0", "200"),
        ("200", "200"),
        ("1e-05", "0.00001"),
        ("1.5E3", "1500"),
        ("1772600767.000000089", "1772600767.000000089"),
        ("9007199254740993", "9007199254740993"),
    ] {
        check(
            "[json: {expressions: {n: }}, output: {source: n}]",
            &[&format!(r#"{{"n":{number}}}"#)],
            &[want],
        );
    }
    check("[json: {expressions: {n: 'a[0]'}}, output: {source: n}]", &[r#"{"a":[200.0]}"#], &["200"]);
}

#[test]
fn logfmt_and_regex() {
    let logfmt = "[logfmt: {mapping: {level: , text: msg}}, labels: {level: }, output: {source: text}]";
    check(logfmt, &[r#"level=warn msg="a \"b\"""#, "plain"], &[r#"{job="a", level="warn"} a "b""#, "plain"]);
    let regex = r"[regex: {expression: '^{(?P<n>\d+)(?P<unit>ms)? (?P<text>.*)'}, labels: {n: , unit: }, output: {source: text}]";
    check(regex, &["{12 slow", "{١ other digits"], &[r#"{job="a", n="12"} slow"#, "{١ other digits"]);

    let mut source = Source::new(regex, Options::default());
    source.push(b"{1 before \xff after");
    assert_eq!(source.finish(), ["{job=\"a\", n=\"1\"} before \u{fffd} after"]);
}

#[test]
fn replace() {
    let stages = r"[replace: {expression: 'key=(\w+)', replace: '***'}]";
    check(stages, &["key=a b key=c.", "none"], &["key=*** b key=***.", "none"]);
    check("[replace: {expression: '((a)b)(c)?', replace: '<{{ .Value }}>'}]", &["ab abc"], &["<ab> <ab><c>"]);
    check("[replace: {expression: '(secret) '}]", &["a secret b"], &["a  b"]);
    check("[replace: {expression: '(secret)', replace: '{{ div 1 0 }}'}]", &["a secret"], &["a "]);
    let named = "[replace: {source: job, expression: '(?P<x>a)', replace: '{{ ToUpper .Value }}'}, labels: {job: , x: }]";
    check(named, &["a"], &[r#"{job="A", x="A"} a"#]);
}

#[test]
fn template() {
    for (template, want) in [
        ("{{ .job }}:{{ .Entry | ToUpper }}", "a:LINE"),
        (r#"{{ Replace .Entry "i" "a" -1 }}"#, "lane"),
        (r#"{{ Sha2Hash "ab" "c" }}"#, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
        (r#"{{ Hash "ab" "c" }}"#, "3a985da74fe225b2045c172d6bd390bd855f086e3e9d525b46bfe24511431532"),
        ("{{ now | unixEpoch }}", "1780272000"),
        ("{{ .missing }}", "line"),
    ] {
        check(
            &format!("[template: {{source: v, template: '{template}'}}, output: {{source: v}}]"),
            &["line"],
            &[want],
        );
    }
    check(
        "[template: {source: job, template: '{{ .Value }}b'}, labels: {job: }]",
        &["x"],
        &[r#"{job="ab"} x"#],
    );
    check("[template: {source: job, template: ''}, output: {source: job}]", &["x"], &["x"]);
}

fn timestamp_stages(settings: &str) -> String {
    format!("[regex: {{expression: '(?P<t>.+)'}}, timestamp: {{source: t, {settings}}}]")
}

#[test]
fn timestamp_formats() {
    for (settings, text, want) in [
        ("format: RFC3339", "2026-03-04T06:06:07.5+01:00", "2026-03-04T05:06:07.5Z"),
        ("format: RFC3339Nano", "1999-12-31T23:59:59.0000000019-00:30", "2000-01-01T00:29:59.000000001Z"),
        ("format: RFC1123Z", "Wed, 04 Mar 2026 05:06:07 +0000", "2026-03-04T05:06:07Z"),
        ("format: ANSIC", "Wed Mar  4 05:06:07 2026", "2026-03-04T05:06:07Z"),
        ("format: Unix", "1772600767.000000089", "2026-03-04T05:06:07.000000089Z"),
        ("format: Unix", "1.772600767e9", "2026-03-04T05:06:07Z"),
        ("format: UnixMs", "1772600767500", "2026-03-04T05:06:07.5Z"),
        ("format: UnixUs", "1772600767500000", "2026-03-04T05:06:07.5Z"),
        ("format: UnixNs", "1772600767000000001", "2026-03-04T05:06:07.000000001Z"),
        ("format: '2006-01-02 15:04', location: Europe/Berlin", "2026-07-01 12:00", "2026-07-01T10:00:00Z"),
        ("format: RFC3339, fallback_formats: [ANSIC, Unix]", "1772600767", "2026-03-04T05:06:07Z"),
    ] {
        check(&timestamp_stages(settings), &[text], &[&format!("{want} {text}")]);
    }
    let invalid =
        ["2026-02-30T00:00:00Z", "2026-03-04T24:00:00Z", "9999-01-01T00:00:00Z", "2026-03-04T05:06:07"];
    check(&timestamp_stages("format: RFC3339"), &invalid, &invalid);
}

#[test]
fn local_is_the_zone_of_the_machine() {
    let options = Options { local_zone: Some("Asia/Tokyo"), ..Options::default() };
    let mut source = Source::new(&timestamp_stages("format: '2006-01-02 15', location: Local"), options);
    source.push("2026-03-04 12");
    assert_eq!(source.rows, ["2026-03-04T03:00:00Z 2026-03-04 12"]);
}

#[test]
fn a_time_without_a_year_crosses_new_year() {
    for (now, text, year) in
        [("2027-01-01", "Dec 31", 2026), ("2026-12-31", "Jan  1", 2027), ("2028-03-01", "Feb 29", 2028)]
    {
        let mut source = Source::new(&timestamp_stages("format: Jan _2"), Options::default());
        source.now = format!("{now}T00:00:00Z").parse().unwrap();
        source.push(text);
        assert!(source.rows[0].starts_with(&format!("{year}-")), "{:?}", source.rows);
    }
}

#[test]
fn a_time_without_a_year_crosses_new_year_in_its_zone() {
    for (zone, now, text) in [
        ("Europe/Berlin", "2026-12-31T23:30:00Z", "Jan  1 00:30"),
        ("America/New_York", "2027-01-01T01:00:00Z", "Dec 31 20:00"),
    ] {
        let stages = timestamp_stages(&format!("format: 'Jan _2 15:04', location: {zone}"));
        let mut source = Source::new(&stages, Options::default());
        source.now = now.parse().unwrap();
        source.push(text);
        assert_eq!(source.rows, [format!("{now} {text}")]);
    }
}

#[test]
fn lines_without_a_time() {
    let lines = ["x", "1", "y", "z"];
    let fudged = [
        "x",
        "1970-01-01T00:00:01Z 1",
        "1970-01-01T00:00:01.000000001Z y",
        "1970-01-01T00:00:01.000000002Z z",
    ];
    check(&timestamp_stages("format: Unix"), &lines, &fudged);
    check(&timestamp_stages("format: Unix, action_on_failure: skip"), &lines, &["x", fudged[1], "y", "z"]);
}

#[test]
fn labels_metadata_and_tenants() {
    for (stages, want) in [
        ("labels: {b: job, c: }", r#"{b="a", job="a"} x"#),
        ("static_labels: {b: 1, job: 2}", r#"{b="1", job="2"} x"#),
        ("static_labels: {b: 1}, labeldrop: [job]", r#"{b="1"} x"#),
        ("static_labels: {b: 1}, tenant: {value: t}, labelallow: [b]", r#"{b="1"} <t> x"#),
        ("static_labels: {b: 1, z: 2}, structured_metadata: {z: , c: job}", r#"{b="1"} [c=a] [z=2] x"#),
        ("regex: {expression: '(?P<v>.)(?P<e>)'}, non_indexed_labels: {v: , e: }", "[v=x] x"),
        ("regex: {expression: '(?P<v>.)'}, tenant: {source: v}", "<x> x"),
        ("tenant: {label: job}", "<a> x"),
        ("tenant: {label: other}", "x"),
        ("static_labels: {b: 1}, pack: {labels: [b], ingest_timestamp: false}", r#"{"b":"1","_entry":"x"}"#),
        ("pack: {}", r#"2026-06-01T00:00:00Z {"_entry":"x"}"#),
    ] {
        check(&format!("[{stages}]"), &["x"], &[want]);
    }
    check("[decolorize: {}]", &["\x1b[31mred\x1b[0m", "plain"], &["red", "plain"]);
}

#[test]
fn matching() {
    let nested = r#"
- match:
    selector: '{job="a"} |= "x" !~ "z$"'
    stages:
      - match: {selector: '{job="a"} |= "y"', action: drop}
      - static_labels: {b: 1}
- match: {selector: '{b=""} |= "z"', stages: [tenant: {value: t}]}
"#;
    check(nested, &["x", "xy", "xyz", "y"], &[r#"{b="1", job="a"} x"#, "<t> xyz", "y"]);
}

#[test]
fn dropping() {
    let lines = ["a=1 b=2", "a=2", "b=1"];
    for (conditions, want) in [
        ("source: a", &lines[2..]),
        ("source: a, value: 1", &lines[1..]),
        ("source: [a, b], separator: '-', expression: '^1-2$'", &lines[1..]),
        ("expression: '^a'", &lines[2..]),
        ("longer_than: 3B", &lines[1..]),
        ("source: b, longer_than: 3B", &lines[1..]),
    ] {
        check(&format!("[logfmt: {{mapping: {{a: , b: }}}}, drop: {{{conditions}}}]"), &lines, want);
    }
    let by_age = timestamp_stages("format: RFC3339").replace(']', ", drop: {older_than: 1h}]");
    let times = ["2026-05-31T22:59:59Z", "2026-05-31T23:00:00Z"];
    check(&by_age, &times, &["2026-05-31T23:00:00Z 2026-05-31T23:00:00Z"]);
}

#[test]
fn a_kilobyte_has_1024_bytes() {
    let line = "x".repeat(1024);
    check("[drop: {longer_than: 1kb}]", &[&line, &format!("{line}x")], &[&line]);
}

#[test]
fn sampling_keeps_its_share_and_repeats_its_choice() {
    let kept = |rate: f64| {
        let mut source = Source::new(&format!("[sampling: {{rate: {rate}}}]"), Options::default());
        let mut counts = Vec::new();
        for _ in 0..2000 {
            source.push("the same line");
            counts.push(source.rows.len());
        }
        counts
    };
    assert_eq!((kept(0.0)[1999], kept(1.0)[1999]), (0, 2000));
    assert!((420..580).contains(&kept(0.25)[1999]));
    assert_eq!(kept(0.25), kept(0.25));
}

#[test]
fn limits() {
    check("[limit: {rate: 1, burst: 2, drop: true}]", &["1", "2", "3"], &["1", "2"]);

    let by_label = "[regex: {expression: '(?P<v>[ab])'}, labels: {v: }, \
        limit: {rate: 2, burst: 1, drop: true, by_label_name: v}, labeldrop: [v]]";
    let mut source = Source::new(by_label, Options::default());
    ["a1", "a2", "b1", "c1", "c2"].iter().for_each(|line| source.push(line));
    source.now = source.now.plus(Span::from_millis(500));
    source.push("a3");
    assert_eq!(source.rows, ["a1", "b1", "c1", "c2", "a3"]);
    let counts = [
        r#"logentry_dropped_lines_total{reason="ratelimit_drop_stage"} 1"#,
        r#"logentry_dropped_lines_by_label_total{label_name="v",label_value="a"} 1"#,
    ];
    assert_eq!(source.metrics(), counts);

    let mut source = Source::new("[limit: {rate: 10, burst: 2}]", Options::default());
    (0..2).for_each(|_| source.push("x"));
    assert_eq!(source.runner.paused_until(), None);
    (0..3).for_each(|_| source.push("x"));
    assert_eq!(
        (source.rows.len(), source.runner.paused_until()),
        (5, Some(source.now.plus(Span::from_millis(300))))
    );
}

#[test]
fn metrics() {
    let stages = r#"
- logfmt: {mapping: {took: , level: }}
- metrics:
    bytes: {type: Counter, prefix: my_, max_idle_duration: 1h, config: {match_all: true, count_entry_bytes: true, action: add}}
    errors: {type: Counter, source: level, config: {value: error, action: inc}}
    last: {type: Gauge, source: took, config: {action: set}}
    took: {type: Histogram, config: {buckets: [0.5, 2]}}
"#;
    let mut source = Source::new(stages, Options::default());
    ["took=250ms level=error", "took=3 level=info", "took=soon"].iter().for_each(|line| source.push(line));
    let want = expect_test::expect![[r#"
        my_bytes{job="a"} 48
        promtail_custom_errors{job="a"} 1
        promtail_custom_last{job="a"} 3
        promtail_custom_took_bucket{job="a",le="0.5"} 1
        promtail_custom_took_bucket{job="a",le="2"} 1
        promtail_custom_took_bucket{job="a",le="+Inf"} 2
        promtail_custom_took_sum{job="a"} 3.25
        promtail_custom_took_count{job="a"} 2"#]];
    want.assert_eq(&source.metrics().join("\n"));
    source.now = source.now.plus(Span::from_mins(6));
    assert_eq!(source.metrics(), [r#"my_bytes{job="a"} 48"#]);
}

#[test]
fn tracing_names_the_effect_of_each_stage() {
    let stages = "[logfmt: {mapping: {level: }}, labels: {level: }, decolorize: , labeldrop: [job], drop: {source: level}]";
    let mut source = Source::new(stages, Options::default());
    source.runner.start_tracing();
    source.push("level=warn");
    let want = [
        r#"logfmt: extracted level = "warn""#,
        r#"labels: label level = "warn""#,
        "decolorize: no change",
        "labeldrop: label job is removed",
        "drop: drops the line",
    ];
    assert_eq!(source.runner.take_trace(), want);
}
