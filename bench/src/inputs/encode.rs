//! Records of a web service, and their bodies for each input.

use jiff::Timestamp;
use prost::encoding::{bytes, fixed64};
use serde_json::json;

use crate::bodies::{NANOS_PER_SECOND, START_SECONDS};
use crate::run::random::Random;

/// Records in one request, all of one service. About 300 KB.
pub(super) const BATCH_RECORDS: usize = 1_000;
const SERVICES: usize = 8;
const TEMPLATE: &str = "{method} {url} answered {status}";

pub(super) struct Record {
    nanos: u64,
    /// RFC 3339.
    time: String,
    service: String,
    level: &'static str,
    message: String,
    /// The members of a JSON object, without its braces.
    properties: String,
}

/// One record in twenty has an email address and an IP address.
pub(super) fn records(batch: usize) -> Vec<Record> {
    let random = Random::new(1, batch);
    let service = format!("shop-{}", batch % SERVICES);
    let mut millis = START_SECONDS * 1_000 + (batch * BATCH_RECORDS) as u64;
    let record = |_| {
        // As in JavaScript, several records have the same millisecond.
        millis += random.below(2) as u64;
        let method = random.pick(&["GET", "GET", "POST"]);
        let status = random.pick_skewed(&[200, 201, 404, 500]);
        let url = format!("/api/{}/{}", random.pick(&["orders", "carts", "crates"]), random.skewed(100_000));
        let flow = random.hex(32);
        let took = random.latency(20.0);
        let user = random.skewed(10_000);
        let mut properties = format!(
            r#""service":"{service}","flowId":"{flow}","method":"{method}","url":"{url}","status":{status},"tookMs":{took:.1},"user":{{"id":{user},"plan":"basic"}}"#
        );
        if random.below(20) == 0 {
            properties +=
                &format!(r#","account":"user{user}@example.org","address":"192.0.2.{}""#, user % 256);
        }
        Record {
            nanos: millis * (NANOS_PER_SECOND / 1_000),
            time: format!("{:.3}", Timestamp::from_millisecond(millis.cast_signed()).unwrap_or_default()),
            service: service.clone(),
            level: if status == 500 { "error" } else { "info" },
            message: format!("{method} {url} answered {status}"),
            properties,
        }
    };
    (0..BATCH_RECORDS).map(record).collect()
}

fn line(Record { time, level, message, properties, .. }: &Record) -> String {
    format!(r#"{{"timestamp":"{time}","level":"{level}","message":"{message}",{properties}}}"#)
}

fn join(records: &[Record], separator: &str, encode: impl Fn(&Record) -> String) -> String {
    records.iter().map(encode).collect::<Vec<_>>().join(separator)
}

pub(super) fn loki(records: &[Record]) -> Vec<u8> {
    let values = join(records, ",", |record| json!([record.nanos.to_string(), line(record)]).to_string());
    let service = &records[0].service;
    format!(r#"{{"streams":[{{"stream":{{"service_name":"{service}"}},"values":[{values}]}}]}}"#).into()
}

pub(super) fn lines(records: &[Record]) -> Vec<u8> {
    join(records, "\n", line).into()
}

pub(super) fn bulk(records: &[Record]) -> Vec<u8> {
    join(records, "", |record| format!("{{\"index\":{{\"_index\":\"logs\"}}}}\n{}\n", line(record))).into()
}

pub(super) fn clef(records: &[Record]) -> Vec<u8> {
    let event = |Record { time, level, properties, .. }: &Record| {
        format!(r#"{{"@t":"{time}","@l":"{level}","@mt":"{TEMPLATE}",{properties}}}"#)
    };
    join(records, "\n", event).into()
}

pub(super) fn seq_events(records: &[Record]) -> Vec<u8> {
    let event = |Record { time, level, properties, .. }: &Record| {
        format!(
            r#"{{"Timestamp":"{time}","Level":"{level}","MessageTemplate":"{TEMPLATE}","Properties":{{{properties}}}}}"#
        )
    };
    format!(r#"{{"Events":[{}]}}"#, join(records, ",", event)).into()
}

/// A gRPC frame. The body of each record is the line, so that the server stores the same rows.
pub(super) fn otlp(records: &[Record]) -> Vec<u8> {
    let field = |number: u32, content: Vec<u8>| {
        let mut encoded = Vec::new();
        bytes::encode(number, &content, &mut encoded);
        encoded
    };
    let mut scope = Vec::new();
    for record in records {
        let mut encoded = field(5, field(1, line(record).into()));
        fixed64::encode(1, &record.nanos, &mut encoded);
        scope.extend(field(2, encoded));
    }
    let service = [field(1, "service.name".into()), field(2, field(1, records[0].service.clone().into()))];
    let message = field(1, [field(1, field(1, service.concat())), field(2, scope)].concat());
    [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat()
}
