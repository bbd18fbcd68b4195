use expect_test::{Expect, expect};
use jiff::tz::Offset;
use larch_types::Timestamp;

use super::*;
use crate::fuzz::{fuzz_bulk, fuzz_plain_lines, fuzz_seq};
use crate::pushed::PushedLabels;
use crate::tests::mutations;

const EVENTS: &str = r#"{"Events":[
    {"Timestamp":"2026-03-04 05:06:07.719082+00:00","Level":"warn","MessageTemplate":"Order {id} of {@cart}",
     "Exception":"no stock","TraceId":"ab","SpanId":null,"Properties":{"id":7,"cart":{"n":"a\"b"},"@x":1,"0":2}},
    7, {"Level":"Error"}, {"Timestamp":"2026-03-04T05:06:08Z","Properties":[]},
    {"Timestamp":"2026-03-04T06:06:09\u002B01:00","MessageTemplate":"plain","Properties":null}]}"#;

const CLEF: &str = r#"{"@t":"2026-03-04T05:06:07Z","@m":"Test","service":"web","level":"info"}
{"@t":"2026-03-04T05:06:07Z","@l":"Error","@mt":"took {ms:0.0}","@r":["1.5"],"ms":1.49,"@@t":1}
{"@t":"2026-03-04T05:06:07Z","@l":"Error","@mt":"x","level":1,"_level":2,"message":3}
{"@t":"2026-03-04T05:06:07Z","@m":"cut
{"@t":"yesterday"}"#;

const BULK: &str = r#"{"index":{"_index":"logs"}}
{"@timestamp":"2026-03-04T05:06:07Z","message":"a","service":{"name":"web"}}
{"delete":{"_index":"logs","_id":"1"}}
{"create":{"_id":"1","_index":"logs"}}
{"@timestamp":"2026-03-04T05:06:07Z","message":"a"}
{"update":{"_id":"1"}}
{"doc":{}}
{"index":{}}
{"message":"no index"}
{"index":{"_index":"logs"}}
["secret"]
{"index":{"_index":"logs"}}
"#;

fn options() -> RecordOptions {
    let fields = ["service_name=service.name", "service_name=service"];
    RecordOptions {
        label_fields: fields.map(|field| LabelField::parse(field).unwrap()).into(),
        time_fields: vec!["@timestamp".to_owned(), "time".to_owned()],
        ..RecordOptions::default()
    }
}

fn decode(format: RecordFormat, options: &RecordOptions, body: &[u8]) -> Result<Decoded, DecodeError> {
    let context = RecordContext { options, now: Timestamp::from_secs(1), allows_metadata: true, rules: None };
    read_records(&Bytes::copy_from_slice(body), format, context, &Allowance::of(1 << 20))
}

/// Shows each record in the order of the request.
#[track_caller]
fn check(format: RecordFormat, options: &RecordOptions, body: impl AsRef<[u8]>, want: Expect) {
    let decoded = match decode(format, options, body.as_ref()) {
        Ok(decoded) => decoded,
        Err(error) => return want.assert_eq(&error.to_string()),
    };
    let text = |bytes: &Bytes| String::from_utf8(bytes.to_vec()).unwrap();
    let mut records = Vec::new();
    for PushedStream { labels, entries } in &decoded.streams {
        let PushedLabels::Pairs(labels) = labels else { panic!("{labels:?}") };
        let labels: Vec<String> = labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        for entry in entries {
            let nanos = entry.time.timestamp().unwrap().nanos();
            let pairs =
                entry.metadata.iter().map(|pair| format!(" {}={}", text(&pair.name), text(&pair.value)));
            let labels = labels.join(",");
            let pairs = pairs.collect::<String>();
            records.push((entry.record, format!("{nanos} [{labels}] {}{pairs}\n", text(&entry.line))));
        }
    }
    let refused =
        |invalid: &InvalidRecord| (invalid.record.unwrap(), format!("refused: {}\n", invalid.reason));
    records.extend(decoded.invalid.iter().map(refused));
    records.sort();
    want.assert_eq(&records.into_iter().map(|(_, text)| text).collect::<String>());
}

#[test]
fn events_of_seq() {
    check(
        RecordFormat::SeqEvents,
        &options(),
        EVENTS,
        expect![[r#"
        1772600767719082000 [] {"level":"warn","message":"Order 7 of {\"n\":\"a\\\"b\"}","message_template":"Order {id} of {@cart}","exception":"no stock","trace_id":"ab","id":7,"cart":{"n":"a\"b"},"@x":1,"0":2}
        refused: it is no JSON object
        refused: it needs a time such as 2026-03-04T05:06:07Z, in @t or Timestamp
        refused: it is no JSON object
        1772600769000000000 [] {"level":"Information","message":"plain"}
    "#]],
    );
    check(
        RecordFormat::SeqEvents,
        &options(),
        CLEF,
        expect![[r#"expected {"Events":[…]}; for CLEF, add ?clef to the URL"#]],
    );
    check(
        RecordFormat::SeqEvents,
        &options(),
        r#"{"Events":"secret"}"#,
        expect![[r#"expected {"Events":[…]}; for CLEF, add ?clef to the URL"#]],
    );
    check(
        RecordFormat::SeqEvents,
        &options(),
        r#"{"Events":[{"#,
        expect!["EOF while parsing an object at line 1 column 12"],
    );
}

#[test]
fn clef() {
    check(
        RecordFormat::Clef,
        &options(),
        CLEF,
        expect![[r#"
        1772600767000000000 [service_name=web] {"message":"Test","service":"web","level":"info"}
        1772600767000000000 [] {"level":"Error","message":"took 1.5","message_template":"took {ms:0.0}","ms":1.49,"@t":1}
        1772600767000000000 [] {"level":"Error","message":"x","_level":1,"__level":2,"_message":3}
        refused: it is no valid JSON: EOF while parsing a string at line 1 column 38
        refused: it needs a time such as 2026-03-04T05:06:07Z, in @t or Timestamp
    "#]],
    );
    check(
        RecordFormat::Clef,
        &options(),
        "\u{feff}{\n \"@t\": \"2026-03-04T05:06:07Z\"\n}\n",
        expect![[r#"
        1772600767000000000 [] {"level":"Information"}
    "#]],
    );
}

#[test]
fn templates() {
    let few = r#""a":"x\ny","b":[1,"\\"],"0":null"#.to_owned();
    let many = (0..40).fold(few.clone(), |all, number| format!(r#"{all},"p{number}":1"#));
    for (template, renderings, want) in [
        ("{a} {$b} {0}", "[]", "x\ny [1,\"\\\\\"] null"),
        ("{{a}} {{{a}}} }", "[]", "{a} {x\ny} }"),
        ("{missing} {} {a {b", "[]", "{missing} {} {a {b"),
        ("{0,-5} {0:000}", r#"["007"]"#, "null 007"),
        ("{0:000}", r#"["unrelated","texts"]"#, "null"),
        ("é{é}", "7", "é{é}"),
    ] {
        for properties in [&few, &many] {
            let event = format!(r#"{{"@t":1790000000,"@mt":"{template}","@r":{renderings},{properties}}}"#);
            let decoded = decode(RecordFormat::Clef, &options(), event.as_bytes()).unwrap();
            let line: serde_json::Value =
                serde_json::from_slice(&decoded.streams[0].entries[0].line).unwrap();
            assert_eq!(line["message"], want);
        }
    }
}

#[test]
fn a_template_cannot_multiply_its_properties() {
    let event =
        format!(r#"{{"@t":1790000000,"@mt":"{}","a":"{}"}}"#, "{a}".repeat(30_000), "x".repeat(90_000));
    let decoded = decode(RecordFormat::Clef, &options(), event.as_bytes()).unwrap();
    assert!(decoded.streams[0].entries[0].line.len() < 4 * event.len());
}

#[test]
fn space_in_a_value_is_not_read_for_each_hole() {
    let event = format!(r#"{{"@t":1790000000,"@mt":"{}","a":[{}]}}"#, "{a}".repeat(100), "\t".repeat(10_000));
    let decoded = decode(RecordFormat::Clef, &options(), event.as_bytes()).unwrap();
    let line = String::from_utf8_lossy(&decoded.streams[0].entries[0].line);
    assert_eq!(line.matches("[]").count(), 2);
}

#[test]
fn a_time_does_not_depend_on_the_one_before() {
    let east = Some(Offset::constant(2));
    let mut reader = time::TimeReader::new(east);
    for second in ["2026-03-04T05:06:07", "2026-03-04 05:06:08", "2026-13-04T05:06:07", "2999-01-01T00:00:00"]
    {
        for zone in ["Z", "+01:00", "", r"\u002B03:00", "x"] {
            for fraction in [".5", ".007", ".123456789", ".1234567891", ".", "", ".0"] {
                let value = format!("\"{second}{fraction}{zone}\"");
                assert_eq!(reader.read(&value), time::read_time(&value, east), "{value}");
            }
        }
    }
}

#[test]
fn bulk_requests() {
    check(
        RecordFormat::Bulk,
        &options(),
        BULK,
        expect![[r#"
        1772600767000000000 [index=logs,service_name=web] {"@timestamp":"2026-03-04T05:06:07Z","message":"a","service":{"name":"web"}}
        refused: logs cannot be updated or deleted here: use the action index or create
        1772600767000000000 [index=logs] {"@timestamp":"2026-03-04T05:06:07Z","message":"a"} document_id=1
        refused: logs cannot be updated or deleted here: use the action index or create
        refused: it needs an index of 1 to 255 bytes, in its action or in the path
        refused: it is no JSON object
        refused: no document follows its action
    "#]],
    );
    let with_index = RecordOptions { index: "path".to_owned(), ..options() };
    check(
        RecordFormat::Bulk,
        &with_index,
        "{\"index\":{}}\r\n{}\r\n\n{\"index\":{}}\n{}",
        expect![[r#"
        1000000000 [index=path] {}
        1000000001 [index=path] {}
    "#]],
    );
    check(
        RecordFormat::Bulk,
        &with_index,
        "{\"index\":{}}\n{}\n{\"message\":\"a\"}\n",
        expect![[r#"action 2 is invalid: expected a line such as {"index":{"_index":"logs"}}"#]],
    );
}

#[test]
fn a_message_field_loses_no_other_field() {
    let body = r#"{"time":1790000000,"msg":"a\tb","log.level":"info","order":{"id":7},"none":null}
{"time":1790000001,"other":"no message"}
{"time":1790000002,"msg":"one name for two fields","a.b":1,"a_b":2}
{"time":1790000003,"msg":"a field without a name","":1}"#;
    check(
        RecordFormat::Lines,
        &RecordOptions { message_field: "msg".to_owned(), ..options() },
        body,
        expect![[r#"
            1790000000000000000 [] a	b log_level=info order={"id":7}
            1790000001000000000 [] {"time":1790000001,"other":"no message"}
            1790000002000000000 [] {"time":1790000002,"msg":"one name for two fields","a.b":1,"a_b":2}
            1790000003000000000 [] {"time":1790000003,"msg":"a field without a name","":1}
        "#]],
    );
}

#[test]
fn lines_arrays_and_text() {
    let options = RecordOptions { labels: vec![("service_name".to_owned(), "url".to_owned())], ..options() };
    check(
        RecordFormat::Lines,
        &options,
        b"  text\r\n\n{\"service\":\"field\"}\n{broken\nnot \xff utf-8",
        expect![[r#"
            1000000000 [service_name=url]   text
            1000000001 [service_name=url] {"service":"field"}
            1000000002 [service_name=url] {broken
            1000000003 [service_name=url] not � utf-8
        "#]],
    );
    check(
        RecordFormat::Json,
        &options,
        r#" [ {"time":1790000000} , "a\"b",7 ]"#,
        expect![[r#"
        1790000000000000000 [service_name=url] {"time":1790000000}
        1000000005 [service_name=url] a"b
        1000000006 [service_name=url] 7
    "#]],
    );
    check(
        RecordFormat::Json,
        &options,
        "{\n \"time\": 1790000000\n}\n",
        expect![[r#"
        1790000000000000000 [service_name=url] {
         "time": 1790000000
        }
    "#]],
    );
    check(
        RecordFormat::Json,
        &options,
        "[1] is text\n{}\n",
        expect![[r#"
        1000000007 [service_name=url] [1] is text
        1000000008 [service_name=url] {}
    "#]],
    );
}

#[test]
fn times() {
    let east = Some(Offset::constant(2));
    for (value, offset, want) in [
        (r#""2026-03-04T05:06:07.5Z""#, east, Some(1_772_600_767_500_000_000)),
        (r#""2026-03-04 05:06:07,500""#, None, Some(1_772_600_767_500_000_000)),
        (r#""2026-03-04T07:06:07.5""#, east, Some(1_772_600_767_500_000_000)),
        ("1772600767.5", None, Some(1_772_600_767_500_000_000)),
        ("1772600767500", None, Some(1_772_600_767_500_000_000)),
        ("1772600767500001", None, Some(1_772_600_767_500_001_000)),
        (r#""1772600767500000001""#, None, Some(1_772_600_767_500_000_001)),
        ("1.7726007675E9", None, Some(1_772_600_767_500_000_000)),
        ("1.7726e+12", None, Some(1_772_600_000_000_000_000)),
        ("1.5e-3", None, None),
        (r#""2026-03-04T06:06:07.5+01:00[Europe/Berlin]""#, None, Some(1_772_600_767_500_000_000)),
        (r#""2026-03-04T06:06:07.5[Europe/Berlin]""#, None, None),
        (r#""2026-03-04""#, None, None),
        ("0.25", None, None),
        ("-177260076", None, None),
        ("{}", None, None),
    ] {
        let nanos = time::read_time(value, offset).map(|time| time.timestamp().unwrap().nanos());
        assert_eq!(nanos, want, "{value}");
    }
    let body = r#"{"@timestamp":"soon","time":1790000000}"#;
    check(
        RecordFormat::Lines,
        &options(),
        body,
        expect![[r#"
        1790000000000000000 [] {"@timestamp":"soon","time":1790000000}
    "#]],
    );
    check(
        RecordFormat::Lines,
        &RecordOptions { is_time_strict: true, ..options() },
        body,
        expect![[r#"
        refused: its field "@timestamp" is neither RFC 3339 nor a number since 1970
    "#]],
    );
}

#[test]
fn equal_records_stay_distinct_and_a_retry_gives_the_same_rows() {
    let options = options();
    let times = |body: &str| -> Vec<i64> {
        let streams = decode(RecordFormat::Lines, &options, body.as_bytes()).unwrap().streams;
        streams[0].entries.iter().map(|entry| entry.time.timestamp().unwrap().nanos() % 1_000).collect()
    };
    let timed =
        ["a", "b", "a", "a"].map(|text| format!("{{\"time\":1790000000,\"m\":\"{text}\"}}\n")).concat();
    assert_eq!([times(&timed), times(&timed)], [[0, 0, 1, 2]; 2]);
    assert_eq!([times("ok\nok"), times("ok\nok")], [[0, 1], [2, 3]], "the clock stands still");
    let event = |nanos: u64| format!("{{\"@t\":{}}}\n", 1_790_000_000_000_000_000 + nanos);
    for (sent, want) in
        [([0, 0, 0, 2, 500, 500], [0, 1, 2, 3, 500, 501]), ([500, 0, 500, 0, 9, 1], [500, 0, 501, 1, 9, 2])]
    {
        let streams =
            decode(RecordFormat::Clef, &options, sent.map(event).concat().as_bytes()).unwrap().streams;
        let nanos = streams[0].entries.iter().map(|entry| entry.time.timestamp().unwrap().nanos() % 1_000);
        assert_eq!(Vec::from_iter(nanos), want);
    }
}

#[test]
fn records_and_their_copies_count_against_the_allowance() {
    let too_many = |format, body: String| {
        let options = RecordOptions { index: "logs".to_owned(), ..options() };
        let context =
            RecordContext { options: &options, now: Timestamp::MIN, allows_metadata: true, rules: None };
        let refused = read_records(&body.into(), format, context, &Allowance::of(100)).unwrap_err();
        assert_eq!(refused, DecodeError::TooMany { max: 100 }, "{format:?}");
    };
    too_many(RecordFormat::Lines, "a\n".repeat(101));
    too_many(RecordFormat::Json, format!("[{}1]", "1,".repeat(101)));
    too_many(RecordFormat::Clef, "a\n".repeat(101));
    too_many(RecordFormat::Bulk, "{\"delete\":{}}\n".repeat(101));
    too_many(RecordFormat::SeqEvents, format!("{{\"Events\":[{}1]}}", "1,".repeat(101)));

    let options = RecordOptions { labels: vec![("a".to_owned(), "x".repeat(1 << 20))], ..options() };
    let streams: String = (0..200).map(|number| format!("{{\"service\":{number}}}\n")).collect();
    assert_eq!(
        decode(RecordFormat::Lines, &options, streams.as_bytes()).unwrap_err(),
        DecodeError::TooManyCopies
    );
}

#[test]
fn damaged_bodies() {
    let corpus = |bodies: &[&str]| Vec::from_iter(bodies.iter().map(|body| body.as_bytes().to_vec()));
    mutations(&corpus(&[EVENTS, CLEF]), fuzz_seq);
    mutations(&corpus(&[BULK]), fuzz_bulk);
    mutations(&corpus(&[BULK, r#"[{"time":1790000000.5,"message":"\u00e9"},"a"]"#]), fuzz_plain_lines);
}
