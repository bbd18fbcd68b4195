//! Skipping chunks and rows never changes an answer.
//!
//! One querier reads hostile rows from segments, with all needles. Another gets them from the fake ingester, which
//! ignores label needles, and runs the reference pipeline for each of them.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use larch_proto::{Direction, Question};
use larch_types::{Span, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use super::fakes::{FakeIngester, PushedRow};
use super::harness::{Harness, piece};

const SEGMENTS: usize = 40;
const QUERIES: u64 = 1000;

/// Each name occurs as a label, as metadata and as a field.
const NAMES: [&str; 5] = ["user", "user", "user_extracted", "id", "detected_level"];

/// Values, and ways to write them in a line. Some are near misses. The first two have half a surrogate pair.
const VALUES: [(&str, &[&[u8]]); 15] = [
    ("lonely half", &[br"lonely\ud800half", br"lonely\udfff\udfffhalf"]),
    ("smile\u{10400}", &[br"smile\ud800\ue000"]),
    ("alice77", &[b"alice77", br"\u0061lice77", br"alic\u006577", b"malice777", br"x\nalice77"]),
    ("first\nsecond", &[br"first\nsecond", br"first\u000asecond", br"first\\nsecond"]),
    (
        "broken words",
        &[b"broken words", b"broken\xffwords", b"broken\xef\xbf\xbdwords", br"broken\ufffdwords"],
    ),
    ("smile\u{1f600}", &[br"smile\ud83d\ude00", b"smile\xf0\x9f\x98\x80"]),
    ("/orders/\"newest\"", &[br#"\/orders\/\"newest\""#, br#"/orders/\u0022newest\u0022"#]),
    ("driver's", &[b"driver's", br"driver\'s"]),
    ("C:\\network share", &[br"C:\\network share", b"C:\\network\xffshare"]),
    ("22.104.197.16", &[b"22.104.197.16", b"122.104.197.160", br"22\u002e104.197.16", b"1.22.104.197.16.5"]),
    (
        "01234567-89ab-4def-8123-456789abcdef",
        &[b"01234567-89ab-4def-8123-456789abcdef", br"01234567\u002d89ab-4def-8123-456789abcde\u0066"],
    ),
    (
        "chen.kim313@a.org;li+wu@b.io",
        &[
            b"chen.kim313@a.org;li+wu@b.io",
            br"chen\u002ekim313\u0040a.org\u003bli+wu@b.io",
            b"x.chen.kim313@a.org;li+wu@b.io",
            br"\nchen.kim313@a.org;li+wu@b.io",
        ],
    ),
    ("12345678", &[b"12345678", b"912345678", br"1234567\u0038", b"12345678.0"]),
    ("colored", &[b"colored", b"col\x1b[31mored"]),
    ("error", &[b"error", b"ERROR"]),
];

/// `N` stands for a name and `V` for a value.
const LINES: [&str; 11] = [
    r#"{"N":"V"}"#,
    r#"{"N":"V"}"#,
    r#"{"N":V,"n":7}"#,
    r#"{"a":{"N":"V"},"list":["V"],"n":"x"}"#,
    r#"{"n":1,"N":"V","N":"other" broken"#,
    r#"{"_entry":"{\"N\":\"V\"}","N":"V"}"#,
    r#"N="V" n=7"#,
    r#"n=x N=V"#,
    r#"\ a=\"b N="V"\"#,
    "from V to",
    "fromVto",
];

const STAGES: [&str; 22] = [
    "",
    "",
    "",
    "| json",
    "| json",
    "| json",
    r#"| json N="a.N""#,
    r#"| json N="list[0]""#,
    r#"| json N="N""#,
    "| logfmt",
    "| logfmt",
    r#"| logfmt N="user""#,
    r#"| pattern "from <N> to""#,
    r#"| regexp "from ?(?P<N>.*?) ?to""#,
    "| unpack",
    "| decolorize",
    r#"| line_format "id={{.user}}""#,
    "| label_format id=user",
    r#"| label_format user="{{.id | lower}}""#,
    "| drop user",
    "| keep app, id",
    "| n > 5",
];

/// `V` stands for a quoted value, `R` for a regex of two values, and `S` for a regex that finds a part of one.
const FILTERS: [&str; 15] = [
    "| N=~S",
    "| N=~S or N=V",
    r#"| line_format "{{.N}}" |~ S"#,
    "| N=V",
    "| N=V",
    "| N=V",
    "| N=V",
    "| N=~R",
    "| N=V or N=V",
    "| (N=V and n > 5) or N=V",
    "| N=V or n > 5",
    r#"| N=V and app="a""#,
    r#"| __error__="LabelFilterErr" | N!=V"#,
    "|= V",
    "|= V or V",
];

/// The same cases in every run.
struct Choices(u64);

impl Choices {
    fn below(&mut self, bound: usize) -> usize {
        self.0 += 1;
        (xxh3_64(&self.0.to_le_bytes()) % bound as u64) as usize
    }

    fn pick<T: Copy>(&mut self, list: &[T]) -> T {
        list[self.below(list.len())]
    }
}

fn random_row(choices: &mut Choices, second: i64) -> PushedRow {
    let app = choices.pick(&["a", "b", "c"]);
    let name = choices.pick(&NAMES);
    let value = choices.pick(&["alice77", "12345678", "error"]);
    let label = if choices.below(4) == 0 { format!(r#", {name}="{value}""#) } else { String::new() };
    // A chunk with half a surrogate pair is never skipped for a field, so it would hide mistakes.
    let first = if choices.below(6) == 0 { 0 } else { 2 };
    let name = choices.pick(&NAMES);
    let (_, spellings) = choices.pick(&VALUES[first..]);
    let mut line = Vec::new();
    for byte in choices.pick(&LINES).bytes() {
        match byte {
            b'N' => line.extend_from_slice(name.as_bytes()),
            b'V' => line.extend_from_slice(choices.pick(spellings)),
            _ => line.push(byte),
        }
    }
    let mut row = PushedRow::new("t", &format!(r#"{{app="{app}"{label}}}"#), second, "");
    row.line = Bytes::from(line);
    for _ in 0..choices.pick(&[0, 0, 0, 1, 2]) {
        row.metadata.push((choices.pick(&NAMES).to_owned(), choices.pick(&VALUES).0.to_owned()));
    }
    row.level = choices.pick(&[None, Some("error")]);
    row
}

/// Rows that no query selects. They end the chunk of each app, and make templates worthwhile.
fn filler() -> Vec<PushedRow> {
    let mut rows = Vec::new();
    for app in ["a", "b", "c"] {
        let labels = format!(r#"{{app="{app}", filler="yes"}}"#);
        let line = |second: i64| format!("took {second} ms {}", "-".repeat(500));
        rows.extend((0..300).map(|second| PushedRow::new("t", &labels, second, &line(second))));
    }
    rows
}

fn random_question(choices: &mut Choices) -> Question {
    let mut parts = vec![choices.pick(&STAGES), choices.pick(&STAGES), choices.pick(&FILTERS)];
    if choices.below(8) == 0 {
        parts.extend([choices.pick(&STAGES), choices.pick(&FILTERS)]);
    }
    let quoted = |text: &str| serde_json::to_string(text).unwrap();
    let mut query = r#"{app=~".+", filler=""} "#.to_owned();
    for character in parts.join(" ").chars() {
        match character {
            'N' => query.push_str(choices.pick(&NAMES)),
            'V' => query.push_str(&quoted(choices.pick(&VALUES).0)),
            'R' => query.push_str(&quoted(choices.pick(&["alice77|colored", "(broken words|12345678)"]))),
            'S' => {
                let letters: Vec<char> = choices.pick(&VALUES).0.chars().collect();
                let part = String::from_iter(&letters[choices.below(3)..letters.len() - choices.below(2)]);
                query.push_str(&quoted(&format!(r"(?{}).*\Q{part}\E.*", choices.pick(&["s", "si"]))));
            }
            _ => query.push(character),
        }
    }
    if choices.below(4) == 0 {
        let query = format!("sum by (app) (count_over_time({query} | drop __error__ [1h]))");
        let time = Timestamp::from_secs(3600);
        return Question::Metric { query, start: time, end: time, step: Span::ZERO };
    }
    let direction = choices.pick(&[Direction::Forward, Direction::Backward]);
    Question::Logs { query, direction, limit: choices.pick(&[2, 1000]), interval: Span::ZERO }
}

#[tokio::test]
async fn answers_are_the_same_without_skipping() {
    let mut choices = Choices(0);
    let skipping = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    skipping.planner.uses_needles.store(true, Ordering::Relaxed);
    let mut all: Vec<PushedRow> = Vec::new();
    for segment in 0..SEGMENTS {
        let has_filler = segment < 5;
        let mut rows = Vec::new();
        for _ in 0..if has_filler { 15 } else { 5 } {
            rows.push(random_row(&mut choices, (1 + all.len() + rows.len()) as i64));
        }
        all.extend(rows.iter().cloned());
        if has_filler {
            rows.extend(filler());
        }
        skipping.planner.announce(segment as u128 + 1, &rows).await;
    }
    let plain = Harness::new(vec![FakeIngester::new(1, all)]);
    skipping.start();
    plain.start();
    let mut skipped = 0;
    let mut skipped_and_found = 0;
    for number in 0..QUERIES {
        let question = random_question(&mut choices);
        let (want, want_end) = plain.ask(piece(number, &["t"], question.clone())).await;
        let (found, end) = skipping.ask(piece(number, &["t"], question.clone())).await;
        assert_eq!(found, want, "{question:?}");
        assert!(want_end.is_ok() && end.is_ok(), "{question:?}: {want_end:?} {end:?}");
        let statistics = end.unwrap().statistics;
        let has_skipped = statistics.chunks_planned < SEGMENTS as u64 * 3 / 4;
        skipped += u64::from(has_skipped);
        skipped_and_found += u64::from(has_skipped && statistics.rows_after_filters > 0);
    }
    assert!(skipped > QUERIES / 4 && skipped_and_found > QUERIES / 8, "{skipped}, {skipped_and_found}");
    skipping.stop().await;
    plain.stop().await;
}
