//! Compares the engine with the reference on random sequences of stages, and counts the lines that it rebuilds.

use larch_logql::{Direction, LogParams, Steps, parse_metric};
use larch_testkit::soak;
use larch_types::{Span, Timestamp};

use crate::columns::{Rng, rows};
use crate::rows::SECONDS;
use crate::{logs, metrics};

const PARSERS: [&str; 16] = [
    "| json",
    "| json",
    "| json",
    "| json",
    "| logfmt",
    "| logfmt",
    "| json | logfmt",
    "| logfmt --keep-empty --strict",
    "| logfmt user, took=\"status\"",
    "| json log, user, status=\"a\"",
    "| json status=\"a[0].b\", user=\"a[1]\", took=\"a[2][0]\", log",
    "| json user=\"a.c[1].d\", status=\"user.b\"",
    "| pattern \"<_> <user> of <status>\"",
    "| pattern \"<log> <user> <_>=<status> <_>\"",
    "| pattern \"[<_>] [<user>] status=<status> <log>\"",
    "| regexp \"(?P<user>e[a-z]+) of (?P<status>[0-9]+)?\"",
];

const STAGES: [&str; 38] = [
    "| line_format \"{{.log}}\"",
    "| line_format \"{{.log}}\"",
    "| line_format \"{{.log}}\" |= \"error\"",
    "| line_format \"{{.log}}\" != \"error of\"",
    "| line_format \"{{.log}}\" |~ \"(?i)ERROR of <id\"",
    "| line_format \"{{.user}} status={{.took}}\"",
    "| line_format \"{{div 100 (len .user)}} {{__line__}}\"",
    "| decolorize",
    "|= \"rror\"",
    "|~ \"(?i)\"",
    "!~ \"[12] \"",
    "| log =~ \"(?s).*error of.*\"",
    "| log !~ \"(?s).*(err/or|érror|  of).*\"",
    "| log =~ `.* of C:\\\\user.*`",
    "| log != \"\"",
    "| user = \"error\"",
    "| user != \"u7\"",
    "| user_extracted != \"\" or app = \"a\"",
    "| status > 100",
    "| status = ip(\"10.0.2.0/23\")",
    "| status != ip(\"10.0.3.1\")",
    "| (took < 5 and user =~ \"u.*\") or status = \"7\" or level > 1",
    "| took >= 3s or __error__ =~ \"JSON.*\"",
    "| __error__ = \"\"",
    "| __error__ != \"LabelFilterErr\"",
    "| drop __error__, __error_details__",
    "| drop __error__, __error_details__",
    "| drop user, app",
    "| drop status =~ \"[0-3].*\", trace",
    "| keep user, status, log, took",
    "| keep user =~ \"[ue].*\", status",
    "| label_format user=status",
    "| label_format status=app, app=user",
    "| label_format user=\"{{.user | upper}}\", status=took",
    "| label_format took=\"{{div 100 (len .status)}}\"",
    "| label_format user=\"{{len __line__}}\"",
    "| detected_level = \"info\" or trace != \"\"",
    "| unpack",
];

const SHAPES: [&str; 22] = [
    "sum(count_over_time({}[10s]))",
    "sum by (user) (count_over_time({}[9s]))",
    "sum by (user, status) (count_over_time({}[4s]))",
    "sum by (app, user_extracted, a_b) (rate({}[25s]))",
    "sum by (status) (bytes_over_time({}[9s]))",
    "sum by (user, __error__) (count_over_time({}[9s]))",
    "count(count by (user) (count_over_time({}[9s])))",
    "count(sum by (status, log) (rate({}[20s])))",
    "count by (app) (max by (app, user) (bytes_over_time({}[9s])))",
    "count(count(count_over_time({}[9s]))) + count(sum by (user) (count_over_time({}[9s])) > 1)",
    "topk(2, sum by (user) (count_over_time({}[9s])))",
    "bottomk(3, sum by (status) (rate({}[30s])))",
    "topk(2, count_over_time({} | keep user, app [9s]))",
    "max by (user) (max_over_time({} | unwrap took [9s]))",
    "min by (app) (min_over_time({} | unwrap status | __error__=\"\" [20s]))",
    "topk(1, max by (user) (max_over_time({} | unwrap status | status < 300 | __error__=\"\" [9s])))",
    "max by (took) (max_over_time({} | unwrap took | __error__=\"\" [9s]))",
    "sum by (user) (sum_over_time({} | unwrap status | __error__=\"\" [9s]))",
    "quantile_over_time(0.5, {} | unwrap took | __error__=\"\" [9s]) by (user)",
    "last_over_time({} | unwrap status | __error__=\"\" [3s]) by (app)",
    "absent_over_time({}[2s])",
    "count_over_time({} | keep user [9s])",
];

const RANGE: (Timestamp, Timestamp) = (Timestamp::EPOCH, Timestamp::from_secs(SECONDS));

fn steps() -> Steps {
    Steps::range(Timestamp::from_secs(5), RANGE.1, Span::from_secs(9)).expect("steps")
}

fn pipeline(rng: &mut Rng) -> String {
    let mut text = "{app=~\".+\"}".to_owned();
    for place in 0..1 + rng.below(5) {
        let is_parser = rng.below(8) < if place == 0 { 7 } else { 2 };
        text += " ";
        text += rng.one_of(if is_parser { &PARSERS } else { &STAGES });
    }
    // Most queries would otherwise fail at their first row with an error.
    text + rng.one_of(&[" ", " | __error__=\"\" ", " | drop __error__ "])
}

#[test]
fn random_stages_match_the_reference() {
    soak::seeds(100, 20_000).check_in_parallel(|seed| {
        let mut rng = Rng::new(seed);
        let forms = Vec::from_iter(if seed % 2 == 0 { 28..35 } else { 0..34 });
        let rows = rows(&mut rng, &forms);
        for _ in 0..4 {
            let log = pipeline(&mut rng);
            let metric = rng.one_of(&SHAPES).replace("{}", &log);
            parse_metric(&metric).expect("a valid query");
            let threads = 1 + rng.below(2);
            metrics::check(&metric, steps(), &rows, RANGE, threads).expect("the same series");
            let params = LogParams {
                start: RANGE.0,
                end: RANGE.1,
                direction: Direction::Backward,
                limit: [5, 1000][rng.below(2)],
                interval: Span::ZERO,
                now: Timestamp::EPOCH,
            };
            logs::check(&log, params, &rows, threads).expect("the same rows");
        }
    });
}

#[test]
fn everyday_queries_rebuild_no_line() {
    let count = |stages: &str| format!("sum by (user) (count_over_time({{app=~\".+\"}} {stages} [9s]))");
    let cases = [
        (28, count("|~ \"(?i)\" |~ \".*\" | json"), false),
        (28, count("| json | log =~ \"(?s).*error.*\""), false),
        (28, count("| json | line_format \"{{.log}}\" |= \"error\""), false),
        (29, count("| json | line_format \"{{.log}}\" | json | __error__=\"\""), false),
        (30, count("| json | logfmt | drop __error__, __error_details__").replace("user", "cipher"), false),
        (31, count("| json user=\"a[0].b\""), false),
        (25, count("| pattern \"[<_>] [<user>] <_>\""), false),
        (34, "count(count by (user) (count_over_time({app=~\".+\"} | json [9s])))".to_owned(), false),
        (34, "max by (user) (max_over_time({app=~\".+\"} | json | unwrap took [9s]))".to_owned(), false),
        (28, count("| regexp \"took (?P<user>.)\""), true),
    ];
    for (form, query, rebuilds) in cases {
        let rows = rows(&mut Rng::new(0), &[form]);
        let rebuilt = metrics::check(&query, steps(), &rows, RANGE, 1).expect("the same series");
        assert_eq!(rebuilt > 0, rebuilds, "{query}: {rebuilt} lines");
    }
}

#[test]
fn hostile_lines_match_the_reference() {
    let distinct = r#"count(count by (a) (count_over_time({app=~".+"} | json [9s])))"#;
    let pairs = r#"sum(count_over_time({app=~".+"} | logfmt | a="1" [9s]))"#;
    // The second has an invalid key, behind which the parser goes on at the next blank.
    for (query, line) in [(distinct, r#"{"a":"W","__error__":"x"}"#), (pairs, "\u{fffd}W=\"x a=1")] {
        let mut rows = rows(&mut Rng::new(0), &[0]);
        for (number, row) in rows.iter_mut().enumerate() {
            let word =
                String::from_iter([number / 26, number % 26].map(|letter| char::from(b'a' + letter as u8)));
            row.line = line.replace('W', &word).into_bytes();
        }
        metrics::check(query, steps(), &rows, RANGE, 1).expect("the same answer");
    }
}
