//! Compares the engine with the reference on random fields and random pipelines. Names and values come from small sets, so
//! that fields, metadata and labels of streams often collide.

use larch_logql::{Direction, LogParams, Steps};
use larch_types::{Labels, Span, StreamId, Timestamp};
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::rows::{Copy, HeldRow, SECONDS};
use crate::{logs, metrics};

const ROWS: usize = 200;

const STREAMS: [&str; 3] = [r#"{app="x"}"#, r#"{a="7", app="y"}"#, r#"{app="y", b_c="ann"}"#];
const KEYS: [&str; 8] = ["a", "a", "b", "b", "b_c", "c", "a_extracted", "__error__"];
const NAMES: [&str; 10] = ["a", "a", "a", "b", "b", "b", "b_c", "c", "a_extracted", "detected_level"];

/// `#` is a number and `@` a word.
const VALUES: [&str; 20] = [
    "#",
    "#",
    "#",
    "#.#",
    "-0#",
    "1e#",
    "true",
    "null",
    r#""@""#,
    r#""@""#,
    r##""#""##,
    r#""""#,
    r##""#ms""##,
    r#""@ b=#""#,
    r#""\u0037""#,
    r#""@\n""#,
    r#""10.0.0.#""#,
    r#"[#,"@"]"#,
    r#"{"c":#}"#,
    r#"{"c":"@","a":#}"#,
];
const WORDS: [&str; 7] = ["ann", "x b=7 y", "bo", "7", "é", "NaN", "{"];

const PARSERS: [&str; 20] = [
    "| json",
    "| json",
    "| json",
    "| json",
    "| logfmt",
    "| logfmt",
    "| logfmt",
    "| json | logfmt",
    "| logfmt | json",
    "",
    r#"| json N="b.c", N="a""#,
    r#"| json N="[\"a\"]""#,
    r#"| json N="b[0]""#,
    "| logfmt --keep-empty",
    "| logfmt --strict",
    r#"| logfmt N, N="c""#,
    r#"| pattern "<_> <a> <b>""#,
    r#"| pattern "a <b>/<c>""#,
    r#"| pattern "<a>ms<_>/<b>""#,
    r#"| pattern "<_>/b <a>/<_>""#,
];
const STAGES: [&str; 20] = [
    "",
    "",
    "| drop __error__, __error_details__",
    "| drop __error__",
    r#"| __error__="""#,
    "| N > 3",
    "| N <= 7",
    "| N == 7",
    r#"| N != """#,
    r#"| N = "7""#,
    r#"| N = "ann" or N > 5"#,
    r#"| N =~ "a.*|1""#,
    "| N > 5ms",
    r#"| N = ip("10.0.0.0/29")"#,
    "| drop N",
    r#"| drop N="7""#,
    "| keep N, N",
    "| label_format N=b",
    r#"| label_format N="{{.a}}x""#,
    r#"|= "7""#,
];
const SHAPES: [&str; 9] = [
    "sum by (N) (count_over_time(L [9s]))",
    "sum by (N, app) (count_over_time(L [30s]))",
    "sum(count_over_time(L [9s]))",
    "sum by (N) (bytes_over_time(L [9s]))",
    "sum by (__error__, N) (count_over_time(L [9s]))",
    r#"sum by (app) (sum_over_time(L | unwrap N | __error__="" [9s]))"#,
    r#"quantile_over_time(0.7, L | unwrap N | __error__="" [9s]) by (N)"#,
    r#"max_over_time(L | unwrap duration(N) | __error__="" [20s]) by (app)"#,
    "last_over_time(L | unwrap N [20s]) by (app)",
];

/// A line with placeholders: JSON, logfmt, logfmt behind a time, or plain text.
fn template() -> impl Strategy<Value = String> {
    (prop::collection::vec((select(&KEYS[..]), select(&VALUES[..])), 1..4), 0..6).prop_map(
        |(pairs, syntax)| {
            let join =
                |pair: fn(&(&str, &str)) -> String, gap| pairs.iter().map(pair).collect::<Vec<_>>().join(gap);
            match syntax {
                0..3 => format!("{{{}}}", join(|(key, value)| format!(r#""{key}":{value}"#), ",")),
                3 => join(|(key, value)| format!("{key}={value}"), " "),
                4 => format!("2026-10-01 00:00:1# {}", join(|(key, value)| format!("{key}={value}"), " ")),
                _ => join(|(key, value)| format!("{key} {}", value.trim_matches('"')), "/"),
            }
        },
    )
}

fn query() -> impl Strategy<Value = (String, String)> {
    let stage = || select(&STAGES[..]);
    let later = prop_oneof![3 => Just(""), 1 => select(&PARSERS[..])];
    let names = prop::collection::vec(select(&NAMES[..]), 16);
    (select(&PARSERS[..]), stage(), later, stage(), select(&SHAPES[..]), names).prop_map(
        |(parser, one, later, two, shape, names)| {
            let mut names = names.into_iter();
            let mut fill = |text: &str| -> String {
                text.chars()
                    .map(|c| if c == 'N' { names.next().expect("a name").to_owned() } else { c.to_string() })
                    .collect()
            };
            let log = fill(&format!(r#"{{app=~".+"}} {parser} {one} {later} {two}"#));
            (fill(shape).replace('L', &log), log)
        },
    )
}

/// `limit` is the number of distinct numbers, and decides whether their columns are dictionaries.
fn rows(templates: &[String], metadata: Option<Index>, limit: usize, mut seed: u64) -> Vec<HeldRow> {
    let mut below = |bound: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % bound
    };
    let mut rows = Vec::new();
    let words = 1 + below(WORDS.len());
    for number in 0..ROWS {
        let mut line = String::new();
        for c in templates[below(templates.len())].chars() {
            match c {
                '#' => line += &below(limit).to_string(),
                '@' => line += WORDS[below(words)],
                _ => line.push(c),
            }
        }
        let labels: Labels = STREAMS[below(STREAMS.len())].parse().expect("labels");
        let pair = metadata
            .filter(|_| below(2) == 0)
            .map(|name| (name.get(&KEYS).to_string(), below(limit).to_string()));
        rows.push(HeldRow {
            stream: StreamId::of(&labels),
            labels,
            time: Timestamp::from_nanos(number as i64 * SECONDS * 1_000_000_000 / ROWS as i64),
            line: line.into_bytes(),
            metadata: pair.into_iter().collect(),
            level: [None, Some("7"), Some("info")][below(3)],
            copies: vec![Copy { holder: 1 + (2 * number / ROWS) as u8, stamp: number as u128 }],
        });
    }
    rows
}

/// `line` gets the number of the row. Not all lines may be rebuilt.
fn check_lines(query: &str, line: fn(usize) -> String) {
    let mut rows = rows(&[String::new()], None, 1, 0);
    rows.iter_mut().enumerate().for_each(|(number, row)| row.line = line(number).into_bytes());
    let start = Timestamp::EPOCH;
    let end = Timestamp::from_secs(SECONDS);
    let rebuilt = metrics::check(query, Steps::at(end), &rows, (start, end), 1).expect("equal answers");
    assert!(rebuilt < ROWS as u64, "{query}");
}

#[test]
fn a_value_with_a_pair_is_no_example_for_others() {
    let query = r#"sum by (level) (count_over_time({app="x"} | json | logfmt | msg != "" [2m]))"#;
    check_lines(query, |row| {
        if row < 20 { r#"{"msg":"a level=error b"}"#.into() } else { format!(r#"{{"msg":"hi {row}"}}"#) }
    });
}

#[test]
fn literal_text_can_give_the_sample() {
    let query = r#"sum(sum_over_time({app="x"} | pattern "<a> <_>" | logfmt | unwrap a [2m]))"#;
    check_lines(query, |row| format!("5 a={row}"));
}

proptest! {
    #[test]
    fn random_pipelines_match_the_reference(
        templates in prop::collection::vec(template(), 1..4),
        queries in prop::collection::vec(query(), 3),
        metadata in prop::option::weighted(0.3, any::<Index>()),
        limit in select(&[2_usize, 9, 300][..]),
        seed in any::<u64>(),
    ) {
        let rows = rows(&templates, metadata, limit, seed);
        let start = Timestamp::EPOCH;
        let end = Timestamp::from_secs(SECONDS);
        let steps = Steps::range(Timestamp::from_secs(5), end, Span::from_secs(9)).expect("steps");
        let params = LogParams { start, end, direction: Direction::Backward, limit: ROWS, interval: Span::ZERO, now: start };
        for (metric, log) in queries {
            metrics::check(&metric, steps, &rows, (start, end), 1)?;
            logs::check(&log, params, &rows, 1)?;
        }
    }
}
