//! Awkward rows, and the values that SQL must find in them.

use std::collections::{BTreeMap, BTreeSet};

use larch_types::{Span, Timestamp};
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::pick;

/// Each can be a label, metadata, a field, or several of them. `a.b` is the label or metadata `a_b`.
pub(super) const NAMES: [&str; 7] = ["app", "user", "n", "ok", "a.b", "level", "message"];

/// Fields that stand in for `level` and `message`.
const FALLBACKS: [&str; 3] = ["@l", "@m", "msg"];

const STREAMS: usize = 16;
const ROWS_PER_STREAM: usize = 60;

/// Rows lie on a grid of this many steps, or a nanosecond beside it, so that many have equal times.
const STEPS: i64 = 100;
const STEP: i64 = 1800 * 1_000_000_000;

const INTEGERS: &[&str] = &["0", "1", "2", "7", "-1", "200", "1000"];
const NUMBERS: &[&str] = &["0", "-0", "1", "1.0", "2.5", "2.50", "1e3", "1000", "-1", "0.125"];
const WORDS: &[&str] = &[r#""ann""#, r#""Ann""#, r#""shop""#, r#""error""#, r#""Sign-in Refused""#];
const BOOLEANS: &[&str] = &["true", "false", "null", r#""true""#];
const AWKWARD: &[&str] = &[
    "null",
    r#""""#,
    r#"" ""#,
    r#""7""#,
    r#""007""#,
    r#""NaN""#,
    r#""inf""#,
    r#""null""#,
    r#""\u0061nn""#,
    r#""it was \u0072efused""#,
    r#""say \"ann\"""#,
    r#""a\\b""#,
    r#""a\/b""#,
    r#""two\nlines""#,
    r#""it's 100%_""#,
    r#""a|b.*""#,
    r#""Éclair""#,
    r#""\u00e9clair""#,
    "\"\u{212a}elvin\"",
    r#""日本 🌲""#,
    r#"{"k":"ann"}"#,
    r#"[1,"a"]"#,
    "{}",
];
/// Values as JSON. A field keeps to one list, so that columns get different encodings.
const KINDS: [&[&str]; 6] = [INTEGERS, NUMBERS, WORDS, BOOLEANS, AWKWARD, AWKWARD];

const PLAIN: [&str; 5] = ["user ann was refused", "Éclair n 7", "GET /shop 200", "ok", "\u{212a}elvin"];

/// The documentation does not say which fields these have, but it must always be the same ones.
const MALFORMED: [&str; 12] = [
    r#"{"user":"ann","n":1,"#,
    r#"{"user":"ann","user":"shop","n":2}"#,
    r#"{"user":"ann"} n=7"#,
    r#"  { "user" : "shop" , "a" : { "b" : 7 } }"#,
    r#"{"\u0075ser":"ann","message":"bad \x escape"}"#,
    r#"{"a.b":1,"a":{"b":2},"a_b":7}"#,
    r#"["user","ann"]"#,
    r#"user="ann n=2"#,
    "user=ann user=shop n=",
    "user n=1 =2 ok",
    "12:00 INFO user=ann message=refused",
    "",
];

#[derive(Debug, Clone)]
pub(super) struct Line {
    pub(super) stream: usize,
    pub(super) time: Timestamp,
    pub(super) text: String,
    pub(super) labels: BTreeMap<&'static str, String>,
    pub(super) metadata: BTreeMap<&'static str, String>,
    /// `None` in a malformed line.
    pub(super) fields: Option<BTreeMap<&'static str, String>>,
}

/// The form of similar lines.
struct Shape {
    is_json: bool,
    is_nested: bool,
    fields: Vec<(&'static str, &'static [&'static str])>,
}

impl Line {
    /// A stream with this line alone.
    pub(super) fn to_push(&self) -> Value {
        let object = |pairs: &BTreeMap<&str, String>| {
            Value::from_iter(pairs.iter().map(|(name, value)| (name.replace('.', "_"), json!(value))))
        };
        let mut labels = object(&self.labels);
        labels["service_name"] = json!(format!("s{}", self.stream));
        json!({"stream": labels, "values": [[self.time.nanos().to_string(), self.text, object(&self.metadata)]]})
    }
}

impl Shape {
    fn new(random: &mut StdRng) -> Self {
        let mut fields = Vec::new();
        for name in NAMES.into_iter().chain(FALLBACKS) {
            if random.random_ratio(if NAMES.contains(&name) { 3 } else { 1 }, 5) {
                fields.push((name, pick(random, &KINDS)));
            }
        }
        Self { is_json: random.random_ratio(2, 3), is_nested: random.random(), fields }
    }

    fn line(&self, random: &mut StdRng) -> (String, BTreeMap<&'static str, String>) {
        let mut members = Vec::new();
        let mut fields = BTreeMap::new();
        for &(name, kind) in &self.fields {
            let source = pick(random, kind);
            let text = text_of(source);
            let is_bare = text.chars().all(|c| c.is_alphanumeric() || "-.".contains(c)) && !text.is_empty();
            members.push(match name {
                "a.b" if self.is_json && self.is_nested => format!(r#""a":{{"b":{source}}}"#),
                _ if self.is_json => format!(r#""{name}":{source}"#),
                _ if is_bare => format!("{name}={text}"),
                _ => format!("{name}={}", json!(text)),
            });
            // As in LogQL, an empty value of logfmt counts as none.
            let is_absent = if self.is_json { source == "null" } else { text.is_empty() };
            if !is_absent {
                fields.insert(name, text);
            }
        }
        (if self.is_json { format!("{{{}}}", members.join(",")) } else { members.join(" ") }, fields)
    }
}

/// A text that some rows have.
pub(super) fn text(random: &mut StdRng) -> String {
    let kind = pick(random, &[INTEGERS, NUMBERS, WORDS, WORDS, BOOLEANS, AWKWARD]);
    text_of(pick(random, kind))
}

fn text_of(source: &str) -> String {
    serde_json::from_str(source).unwrap_or_else(|_| source.to_owned())
}

/// A time that some rows have.
pub(super) fn time(random: &mut StdRng, start: Timestamp) -> Timestamp {
    start.plus(Span::from_nanos(random.random_range(0..STEPS) * STEP + pick(random, &[0, 0, 1, -1])))
}

/// Distinct lines in no order, within about two days from `start`.
pub(super) fn lines(random: &mut StdRng, start: Timestamp) -> Vec<Line> {
    let mut streams = Vec::new();
    for _ in 0..STREAMS {
        let labels = pairs(random, &NAMES);
        let in_metadata: Vec<&str> = NAMES.into_iter().filter(|_| random.random_ratio(1, 2)).collect();
        streams.push((labels, in_metadata, [Shape::new(random), Shape::new(random)]));
    }
    let mut lines = Vec::new();
    let mut seen = BTreeSet::new();
    for _ in 0..STREAMS * ROWS_PER_STREAM {
        let stream = random.random_range(0..STREAMS);
        let (labels, in_metadata, shapes) = &streams[stream];
        let (text, fields) = match random.random_range(0..12) {
            0 => (pick(random, &PLAIN).to_owned(), Some(BTreeMap::new())),
            1 => (pick(random, &MALFORMED).to_owned(), None),
            number => {
                let (text, fields) = shapes[usize::from(number < 5)].line(random);
                (text, Some(fields))
            }
        };
        let time = time(random, start);
        let metadata = pairs(random, in_metadata);
        if seen.insert((stream, time, text.clone())) {
            lines.push(Line { stream, time, text, labels: labels.clone(), metadata, fields });
        }
    }
    lines
}

/// Labels or metadata, for a part of the names.
fn pairs(random: &mut StdRng, names: &[&'static str]) -> BTreeMap<&'static str, String> {
    let mut pairs = BTreeMap::new();
    for &name in names {
        let value = text(random);
        if random.random_ratio(1, 5) && !value.is_empty() {
            pairs.insert(name, value);
        }
    }
    pairs
}
