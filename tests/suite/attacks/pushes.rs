//! Pushes that are far larger in memory than on the wire.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use larch_testkit::http::{Client, HttpResponse, with_query};
use larch_tests::{PUSH, Socket, gzip, now, protobuf_field};

use super::withstand;

#[test]
fn decompression_bomb() {
    withstand("decompression bomb", None, |larch, scale| {
        let body = bomb(scale.pick(200, 1_500));
        println!("push of {} KiB", body.len() >> 10);
        let headers =
            [("content-type", "application/json"), ("content-encoding", "gzip"), ("x-scope-orgid", "large")];
        let answer = larch.client().post(PUSH, &headers, &body).expect("an answer");
        assert!((400..500).contains(&answer.status), "{answer:?}");
    });
}

#[test]
fn invented_policies() {
    withstand("invented policies", None, |larch, scale| {
        let mut client = larch.client();
        let policy = "p".repeat(8 << 10);
        let many = streams((0..scale.pick(6_000, 250_000)).map(|number| format!(r#""a":"{number}""#)));
        let answer = push(&mut client, &[("x-loki-ingestion-policy", &policy)], many.as_bytes());
        assert!(answer.body.contains("maximum active stream limit exceeded"), "{answer:?}");
        let one = streams([r#""a":"0""#.to_owned()]);
        for number in 0..scale.pick(20, 10_000) {
            let name = format!("p{number}");
            let headers = [("x-loki-ingestion-policy", name.as_str()), ("user-agent", &name)];
            assert_eq!(push(&mut client, &headers, one.as_bytes()).status, 204);
        }
        let metrics = larch.get("/metrics").body;
        assert!(!metrics.contains(r#"policy="p"#) && !metrics.contains(r#"tenant="other""#));
    });
}

#[test]
fn large_labels_of_internal_streams() {
    withstand("large labels of internal streams", None, |larch, scale| {
        let mut client = larch.client();
        let value = "x".repeat(1_000_000);
        let mut statuses = Vec::new();
        for number in 0..scale.pick(3, 1_800) {
            let body = streams([format!(r#""__pattern__":"{number}","app":"a","large":"{value}""#)]);
            statuses.push(push(&mut client, &[], body.as_bytes()).status);
        }
        let query = with_query("/loki/api/v1/series", [("match[]", r#"{app="a"}"#)]);
        let answer = client.get(&query, &[TENANT]).expect("an answer");
        assert!(statuses.iter().all(|status| *status == 400), "{statuses:?}");
        assert!(answer.status == 200 && !answer.body.contains("large"), "{:.300}", answer.body);
    });
}

/// Each stream has 43 KB of labels, which the limits on labels allow.
#[test]
fn many_streams_with_long_labels() {
    withstand("many streams with long labels", None, |larch, scale| {
        let mut client = larch.client();
        let name = "n".repeat(1_000);
        let value = "v".repeat(2_048);
        let labels = |stream: usize| {
            let long: Vec<String> = (0..14).map(|n| format!(r#""{name}_{stream}_{n}":"{value}""#)).collect();
            format!(r#""app":"a",{}"#, long.join(","))
        };
        for batch in 0..scale.pick(6, 50) {
            let answer =
                push(&mut client, &[], streams((batch * 100..(batch + 1) * 100).map(labels)).as_bytes());
            let is_refused = answer.status == 429 && answer.body.contains("the labels of all active streams");
            assert!(
                if batch < 4 { answer.status == 204 } else { is_refused },
                "{batch}: {:.300}",
                answer.body
            );
        }
        let query = with_query("/loki/api/v1/series", [("match[]", r#"{app="a"}"#)]);
        let answer = client.get(&query, &[TENANT]).expect("an answer");
        assert!(matches!(answer.status, 200 | 400), "{:.300}", answer.body);
    });
}

/// Each record gets its own copy of an attribute that is not UTF-8.
#[test]
fn copies_of_a_resource_attribute() {
    withstand("copies of a resource attribute", None, |larch, scale| {
        let value = protobuf_field(1, &[&[0xff][..], &vec![b'x'; 60_000]].concat());
        let attribute = [protobuf_field(1, b"large"), protobuf_field(2, &value)].concat();
        let records = protobuf_field(2, &[]).repeat(scale.pick(25_000, 200_000));
        let logs = [protobuf_field(1, &protobuf_field(1, &attribute)), protobuf_field(2, &records)].concat();
        let headers = [("content-type", "application/x-protobuf"), TENANT];
        let answer = larch.client().post("/otlp/v1/logs", &headers, &protobuf_field(1, &logs));
        assert_eq!(answer.expect("an answer").status, 413);
    });
}

/// Each body has a few kilobytes, and each of its rows is too old.
#[test]
fn small_bodies_with_many_rows() {
    withstand("small bodies with many rows", None, |larch, scale| {
        let rows = vec![r#"["1",""]"#; scale.pick(20_000, 200_000)].join(",");
        let body = gzip(format!(r#"{{"streams":[{{"stream":{{"a":"b"}},"values":[{rows}]}}]}}"#).as_bytes());
        std::thread::scope(|scope| {
            for _ in 0..scale.pick(8, 40) {
                let mut client = larch.client();
                let body = &body;
                scope.spawn(move || {
                    let status = push(&mut client, &[("content-encoding", "gzip")], body).status;
                    assert!(matches!(status, 400 | 503), "{status}");
                });
            }
        });
    });
}

/// Each body has a short line and megabytes of white space. The ingester buffers the pushes of a tenant with a tail.
#[test]
fn padded_bodies_under_a_tail() {
    withstand("padded bodies under a tail", None, |larch, scale| {
        let target = with_query("/loki/api/v1/tail", [("query", r#"{app="a"}"#)]);
        let mut tail = Socket::open(larch.address(), &target, &[TENANT]);
        let mut client = larch.client();
        let padding = " ".repeat(scale.pick(4, 15) << 20);
        let mut push_padded = |count: usize| {
            for _ in 0..count {
                let body = streams([r#""app":"a""#.to_owned()]) + &padding;
                assert_eq!(push(&mut client, &[], body.as_bytes()).status, 204);
            }
        };
        push_padded(10);
        tail.rows(10);
        let before = larch.peak_memory();
        let count = scale.pick(50, 200);
        push_padded(count);
        let grown = larch.peak_memory().saturating_sub(before);
        assert!(grown < (count * padding.len() / 2) as u64, "the server keeps {} MiB", grown >> 20);
    });
}

const TENANT: (&str, &str) = ("x-scope-orgid", "hostile");

fn push(client: &mut Client, headers: &[(&str, &str)], body: &[u8]) -> HttpResponse {
    let headers = [&[("content-type", "application/json"), TENANT], headers].concat();
    client.post(PUSH, &headers, body).expect("an answer")
}

/// A JSON push with one row for each set of labels.
fn streams(labels: impl IntoIterator<Item = String>) -> String {
    let now = now().nanos();
    let stream = |labels| format!(r#"{{"stream":{{{labels}}},"values":[["{now}","x"]]}}"#);
    format!(r#"{{"streams":[{}]}}"#, labels.into_iter().map(stream).collect::<Vec<_>>().join(","))
}

/// A JSON push of this size before compression. 1,500 MB compress to about 14 MB.
fn bomb(megabytes: usize) -> Vec<u8> {
    let row = format!(r#"["{}","{}"],"#, now().nanos(), "a line that is repeated ".repeat(40));
    let rows = row.repeat((1 << 20) / row.len());
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(br#"{"streams":[{"stream":{"app":"a"},"values":["#).expect("write to memory");
    for _ in 0..megabytes {
        encoder.write_all(rows.as_bytes()).expect("write to memory");
    }
    encoder.write_all(format!(r#"["{}","end"]]}}]}}"#, now().nanos()).as_bytes()).expect("write to memory");
    encoder.finish().expect("write to memory")
}
