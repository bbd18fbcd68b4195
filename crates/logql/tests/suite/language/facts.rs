//! The properties of queries that planners use.

use larch_logql::{
    Expr, LabelNeed, Needle, parse, parse_metric, reach, reads_clock, run_order, scans, split_metric,
};
use larch_types::Span;

/// Renders the needs of a scan as `labels; needles`.
fn describe(query: &str) -> String {
    let expr = parse(query).expect(query);
    let mut out = Vec::new();
    for scan in scans(&expr) {
        let labels = match scan.labels {
            LabelNeed::All => "all".to_owned(),
            LabelNeed::Only(names) => format!("[{}]", names.into_iter().collect::<Vec<_>>().join(" ")),
        };
        let mut needles = Vec::new();
        for any_of in scan.needles.0 {
            let any_of: Vec<String> = any_of.0.iter().map(needle).collect();
            needles.push(any_of.join("|"));
        }
        let errors = if scan.groups_errors { " errors" } else { "" };
        out.push(format!("{labels}{errors}; {}", needles.join(" ")));
    }
    out.join(" + ")
}

/// Renders a needle in quotes, followed by `i` if its case is ignored.
fn needle(needle: &Needle) -> String {
    let case = if needle.ignore_ascii_case { "i" } else { "" };
    format!("{:?}{case}", String::from_utf8_lossy(&needle.bytes))
}

#[test]
fn reads() {
    for (query, want) in [
        (r#"{a="b"} | json | x="y""#, "all; "),
        (r#"{a="b"} |= "x" or "y" |= "z" != "n" |~ "re""#, r#"all; "x"|"y" "z" "re""#),
        (r#"{a="b"} | json |= "x" | level="e" |= "y""#, r#"all; "x" "y""#),
        // These stages may change the line.
        (r#"{a="b"} |= "x" | line_format "l" |= "y""#, r#"all; "x""#),
        (r#"{a="b"} | unpack |= "y""#, "all; "),
        (r#"{a="b"} | decolorize |= "y""#, "all; "),
        // If one operand can match any line, the other operands are useless as needles.
        (r#"{a="b"} |= "" or "x""#, "all; "),
        (r#"{a="b"} |= ip("::1") or "x""#, "all; "),
        (r#"{a="b"} |= ip("1.2.3.4") or "x""#, r#"all; "1.2.3.4"|"x""#),
        (r#"{a="b"} |> "<_> error <_> code=<_>""#, r#"all; " error " " code=""#),
        (r#"{a="b"} |> "<_>ab" or "c<_>def""#, r#"all; "ab"|"def""#),
        (r#"{a="b"} |~ "code=5\\d\\d.*(get|put)" !~ "x""#, r#"all; "code=5" "get"|"put""#),
        (r#"{a="b"} |~ "(?i)Timeout" or "refused""#, r#"all; "refused"|"timeout"i"#),
        (r#"{a="b"} |~ "a|.*""#, "all; "),
        (r#"{a="b"} |> "<_>" !> "x""#, "all; "),
        (r#"count_over_time({a="b"}[1m])"#, "all; "),
        (r#"bytes_rate({a="b"} | x="y" | drop z [1m])"#, "all; "),
        (r#"count_over_time({a="b"} |= "x" [1m])"#, r#"all; "x""#),
        // The query needs no labels of the parser.
        (r#"sum(count_over_time({a="b"} | json [1m]))"#, "[]; "),
        (r#"sum(bytes_over_time({a="b"} | unpack [1m]))"#, "[]; "),
        (r#"sum(count_over_time({a="b"} | json | x_extracted > 5 [1m]))"#, "[x x_extracted]; "),
        (r#"sum by (l) (rate({a="b"} | logfmt | x="1" or y=2 [1m]))"#, "[l x y]; "),
        (r#"sum by (l) (rate({a="b"} | label_format l=m [1m]))"#, "[l m]; "),
        (r#"sum by (l) (rate({a="b"} | label_format l="{{.m}}" [1m]))"#, "[l m]; "),
        (r#"sum by (l) (rate({a="b"} | label_format l="{{.}}" [1m]))"#, "all; "),
        (r#"sum by (l) (rate({a="b"} | label_format l="{{__line__}}" [1m]))"#, "[l]; "),
        (r#"sum by (l) (rate({a="b"} | label_format l="m" [1m]))"#, "[l]; "),
        (r#"sum without (l) (rate({a="b"} | json [1m]))"#, "all; "),
        (r#"max by (l) (rate({a="b"} | json [1m]))"#, "all; "),
        (r#"sum by (l) (max_over_time({a="b"} | json | unwrap x [1m]))"#, "all; "),
        (r#"max_over_time({a="b"} | json | unwrap x | y=1 [1m]) by (l)"#, "[l x y]; "),
        (r#"sum by (l) (sum_over_time({a="b"} | unwrap x [1m]))"#, "[l x]; "),
        (r#"sum by (__error__) (rate({a="b"} | json [1m]))"#, "[__error__] errors; "),
        (r#"rate({a="b"} | json | __error__="" [1m])"#, "all errors; "),
        (r#"sum(rate({a="b"}[1m])) / sum(bytes_rate({c="d"}[2m]))"#, "[];  + []; "),
        ("1 + vector(1)", ""),
    ] {
        assert_eq!(describe(query), want, "{query}");
    }
}

#[test]
fn how_far_back() {
    for (query, want) in [
        ("vector(1)", None),
        (r#"rate({a="b"}[5m])"#, Some((300, 0, 300))),
        (r#"rate({a="b"}[5m] offset 1h) + rate({a="b"}[10m] offset -1m)"#, Some((3900, -60, 600))),
    ] {
        let found = reach(&parse_metric(query).expect(query));
        let seconds = |span: Span| span.nanos() / 1_000_000_000;
        let found =
            found.map(|found| (seconds(found.back), seconds(found.front), seconds(found.longest_range)));
        assert_eq!(found, want, "{query}");
    }
}

#[test]
fn filters_run_early() {
    for (query, want) in [
        (r#"{a="b"} | json |= "x" | drop y != "z""#, r#"|= "x" | json | drop y!="z""#),
        (
            r#"{a="b"} | json |= "x" | label_format a=b | keep c,d |= "y""#,
            r#"|= "x" |= "y" | json | label_format a=b | keep c,d"#,
        ),
        (r#"{a="b"} | json | x="1" | json |= "x""#, r#"| json | x="1" |= "x" | json"#),
        (
            r#"{a="b"} | decolorize |= "x" | unpack |= "y" | line_format "l" |= "z""#,
            r#"| decolorize |= "x" | unpack |= "y" | line_format "l" |= "z""#,
        ),
    ] {
        let Expr::Log(log) = parse(query).expect(query) else { panic!("{query}") };
        let ordered: Vec<String> = run_order(&log.pipeline).iter().map(ToString::to_string).collect();
        assert_eq!(ordered.join(" "), want);
    }
}

/// Renders each subquery with its merge function, or `whole` if the query cannot be split.
fn describe_subqueries(query: &str, piece: Option<Span>) -> String {
    let metric = parse_metric(query).expect(query);
    let Some(split) = split_metric(&metric, piece) else { return "whole".to_owned() };
    let mut subqueries = Vec::new();
    for subquery in &split.subqueries {
        let parts: Vec<String> = subquery.parts.iter().map(ToString::to_string).collect();
        let how = subquery.merge.map_or_else(|| "whole".to_owned(), |merge| format!("{merge:?}"));
        subqueries.push(format!("{how} {}", parts.join(" ++ ")));
    }
    subqueries.join("; ")
}

#[test]
fn subqueries() {
    for (query, want) in [
        (r#"count_over_time({a="b"} | json [1m])"#, r#"Sum count_over_time({a="b"} | json[1m])"#),
        (r#"rate({a="b"} | drop pod [1m])"#, r#"Sum count_over_time({a="b"} | drop pod[1m])"#),
        (r#"bytes_rate({a="b"}[1m])"#, r#"Sum bytes_over_time({a="b"}[1m])"#),
        (
            r#"min_over_time({a="b"} | unwrap x [1m]) by (y)"#,
            r#"Min min_over_time({a="b"} | unwrap x[1m]) by (y)"#,
        ),
        // Sums of fractions depend on their order.
        (r#"sum_over_time({a="b"} | unwrap x [1m])"#, "whole"),
        (r#"rate({a="b"} | unwrap x [1m])"#, "whole"),
        (r#"quantile_over_time(0.9, {a="b"} | unwrap x [1m])"#, "whole"),
        (r#"avg_over_time({a="b"} | unwrap x [1m])"#, "whole"),
        (r#"absent_over_time({a="b"}[1m])"#, "whole"),
        (
            r#"sum by (c) (rate({a="b"} | json [1m]))"#,
            r#"Sum sum by (c)(count_over_time({a="b"} | json[1m]))"#,
        ),
        // Series with an empty label and series without it form one group, which would add two rates.
        (r#"sum without (c) (rate({a="b"} | json [1m]))"#, "whole"),
        (r#"sum without (c) (rate({a="b"}[1m]))"#, r#"Sum sum without (c)(count_over_time({a="b"}[1m]))"#),
        (
            r#"sum without (c) (count_over_time({a="b"} | json [1m]))"#,
            r#"Sum sum without (c)(count_over_time({a="b"} | json[1m]))"#,
        ),
        // Rows with an error keep all labels, unless a filter drops all of these rows.
        (r#"sum(rate({a="b"} | json | __error__!="x" [1m]))"#, "whole"),
        (r#"sum(rate({a="b"} | json | __error__="" | y > 1 [1m]))"#, "whole"),
        (
            r#"sum(rate({a="b"} | json | y > 1 | __error__="" |= "x" [1m]))"#,
            r#"Sum sum(count_over_time({a="b"} | json | y>1 | __error__="" |= "x"[1m]))"#,
        ),
        (
            r#"max(max_over_time({a="b"} | unwrap x [1m]))"#,
            r#"Max max(max_over_time({a="b"} | unwrap x[1m]))"#,
        ),
        (r#"max(min_over_time({a="b"} | unwrap x [1m]))"#, r#"Min min_over_time({a="b"} | unwrap x[1m])"#),
        // Only for few series: a parser may make many.
        (r#"max(rate({a="b"}[1m]))"#, r#"Sum count_over_time({a="b"}[1m])"#),
        (r#"topk(3, rate({a="b"}[1m]))"#, r#"Sum count_over_time({a="b"}[1m])"#),
        (r#"topk(3, rate({a="b"} | json [1m]))"#, "whole"),
        (
            r#"sort(topk(3, sum by (c) (rate({a="b"}[1m]))))"#,
            r#"Sum sum by (c)(count_over_time({a="b"}[1m]))"#,
        ),
        (r#"topk(3, sort(rate({a="b"}[1m])))"#, "whole"),
        (r#"label_replace(rate({a="b"} | json [1m]), "a", "b", "c", "d") * 2"#, "whole"),
        (r#"rate({a="b"}[1m]) * 2 + vector(1)"#, r#"Sum count_over_time({a="b"}[1m])"#),
        (
            r#"sum(rate({a="b"}[1m])) / avg(avg_over_time({a="b"} | unwrap x [1m]))"#,
            r#"Sum sum(count_over_time({a="b"}[1m])); whole avg(avg_over_time({a="b"} | unwrap x[1m]))"#,
        ),
        ("vector(1)", "whole"),
        ("1", "whole"),
    ] {
        assert_eq!(describe_subqueries(query, None), want, "{query}");
    }
}

#[test]
fn pieces_of_ranges() {
    for (query, want) in [
        (
            r#"count_over_time({a="b"}[150m] offset -10m)"#,
            r#"Sum count_over_time({a="b"}[1h] offset -10m0s) ++ count_over_time({a="b"}[1h] offset 50m0s) ++ count_over_time({a="b"}[30m] offset 1h50m0s)"#,
        ),
        (
            r#"sum by (x) (rate({a="b"}[2h]))"#,
            r#"Sum sum by (x)(count_over_time({a="b"}[1h])) ++ sum by (x)(count_over_time({a="b"}[1h] offset 1h0m0s))"#,
        ),
        (
            r#"max(max_over_time({a="b"} | unwrap y [2h]) by (z))"#,
            r#"Max max(max_over_time({a="b"} | unwrap y[1h]) by (z)) ++ max(max_over_time({a="b"} | unwrap y[1h] offset 1h0m0s) by (z))"#,
        ),
        // The maximum of the sums does not follow from the maxima of the parts.
        (
            r#"max(count_over_time({a="b"}[2h]))"#,
            r#"Sum count_over_time({a="b"}[1h]) ++ count_over_time({a="b"}[1h] offset 1h0m0s)"#,
        ),
        (r#"avg_over_time({a="b"} | unwrap y [3h])"#, "whole"),
        (r#"count_over_time({a="b"}[1h])"#, r#"Sum count_over_time({a="b"}[1h])"#),
        (r#"count_over_time({a="b"}[290y])"#, r#"Sum count_over_time({a="b"}[290y])"#),
    ] {
        let found = describe_subqueries(query, Some(Span::from_hours(1)));
        // The printer shows years as hours.
        assert_eq!(found.replace("2540400h0m0s", "290y"), want, "{query}");
    }
}

#[test]
fn queries_that_read_the_clock() {
    for (query, want) in [
        (r#"{a="b"} | line_format "{{ now | date }}""#, true),
        (r#"{a="b"} | label_format x="{{ .y }}", z="{{ unixEpoch now }}""#, true),
        (r#"count_over_time({a="b"} | label_format x="{{ now }}" [1m])"#, true),
        (r#"{a="now"} |= "now" | line_format "{{ .x }}" | label_format now=x"#, false),
        ("vector(1)", false),
    ] {
        assert_eq!(reads_clock(&parse(query).expect(query)), want, "{query}");
    }
}

#[test]
fn empty_search_boxes_need_no_lines() {
    let is_counted = |filter: &str| {
        let metric = larch_logql::parse_metric(&format!(r#"rate({{a="b"}} {filter} [1m])"#)).expect(filter);
        larch_logql::countable(&metric).is_some()
    };
    for filter in [r#"|= """#, r#"|~ """#, r#"|~ "(?i)""#, r#"|~ "(?i).*.*""#, r#"|~ "a|""#] {
        assert!(is_counted(filter), "{filter}");
    }
    for filter in [r#"!~ """#, r#"|~ ".+""#, r#"|~ "^$""#, r#"|~ "^.*$""#] {
        assert!(!is_counted(filter), "{filter}");
    }
}
