//! The records of a Node.js API, asked in the dialect of Seq.

use super::*;
use crate::sql::compare::time;

fn fields(random: &mut StdRng) -> Value {
    let mut fields = match random.random_range(0..8) {
        0 => json!({"level": "error", "message": "Database Timeout", "faultKind": skewed(random, "Fault", 5),
            "faultText": "no answer"}),
        1 => json!({"level": "error", "message": "payment failed"}),
        2 => json!({"level": "info", "message": "audit", "auditRegime": skewed(random, "regime-", 3),
            "auditVerb": random.random_ratio(2, 3).then_some("read")}),
        _ => json!({"level": "info", "message": "request served",
            "method": if random.random() { "GET" } else { "POST" }, "url": skewed(random, "/crates/", 6),
            "status": 200, "tookMs": random.random_range(1..1200)}),
    };
    fields["service"] = json!(if random.random() { "orchard-api" } else { "orchard-worker" });
    fields["flowId"] = json!(format!("f-{}", random.random_range(0..100)));
    fields
}

fn line(record: &Record) -> Value {
    let mut line = record.fields.clone();
    line["timestamp"] = json!(record.time.to_string());
    line
}

/// Seq's clients send the level and the message outside of the properties.
fn event(record: &Record) -> String {
    let mut event = json!({"@t": record.time.to_string()});
    for (name, value) in record.fields.as_object().expect("fields") {
        let name = match name.as_str() {
            "level" => "@l",
            "message" => "@mt",
            name => name,
        };
        event[name] = value.clone();
    }
    format!("{event}\n")
}

fn searches(records: &[Record]) -> Vec<Question> {
    let found = |is_wanted: &dyn Fn(&Record) -> bool| {
        let row = |record: &Record| vec![time(record.time), record.text("level"), record.text("message")];
        let rows: Vec<Row> = records.iter().filter(|record| is_wanted(record)).map(row).collect();
        assert!(!rows.is_empty() && rows.len() < records.len());
        rows
    };
    let is_api = |record: &Record| record.is("service", "orchard-api");
    let of_flow = found(&|record| record.is("flowId", "f-19"));
    vec![
        Question::new(
            "-- All of one service\nselect * from stream where service = 'orchard-api' order by @t desc",
            found(&is_api).into_iter().rev().collect(),
            Order::Column(0),
        ),
        Question::new(
            "select * from stream where service = 'orchard-api' and level = 'error' and message like '%timeout%'",
            found(&|record| is_api(record) && record.mentions("Timeout")),
            Order::Any,
        ),
        Question::new(
            "select * from stream where flowId = 'f-19' order by @t",
            of_flow.clone(),
            Order::Column(0),
        ),
        Question::new("select * from stream where flowId = 'f-19'", of_flow, Order::Any),
        Question::new(
            "select * from stream where tookMs > 1000 -- a second",
            found(&|record| record.number("tookMs") > Some(1000.0)),
            Order::Any,
        ),
        Question::new(
            "select * from stream where auditRegime = 'regime-1' and has(auditVerb)",
            found(&|record| record.is("auditRegime", "regime-1") && record.has("auditVerb")),
            Order::Any,
        ),
        Question::new(
            "select * from stream where level = 'error' and timestamp > now() - interval '1 hour'",
            found(&|record| record.is("level", "error") && record.age < HOUR),
            Order::Any,
        ),
    ]
}

fn charts(records: &[Record]) -> Vec<Question> {
    let is_error = |record: &Record, age| record.is("level", "error") && record.age < age;
    let is_request = |record: &Record| record.has("method") && record.age < HOUR;
    let requests: Vec<&Record> = records.iter().filter(|record| is_request(record)).collect();
    let errors = |age| records.iter().filter(|record| is_error(record, age)).count();
    let speed = |(key, members): (Row, Vec<&Record>)| {
        [key, vec![json!(mean(&members, "tookMs")), json!(members.len())]].concat()
    };
    let single = |statement, value: Value| Question::new(statement, vec![vec![value]], Order::Any);
    let alert =
        "select count(*) as errors from stream where level = 'error' and @t > now() - 5m having count(*) >";
    vec![
        Question::descending(
            "select faultKind, count(*) as count from stream where level = 'error' and @t > now() - 1d
             group by faultKind order by count desc",
            aggregate(records, |record| is_error(record, DAY), "faultKind", count),
            1,
        ),
        Question::descending(
            "select method, url, avg(tookMs) as meanMs, count(*) as requests from stream
             where has(tookMs) and @t > now() - 1h group by method, url order by meanMs desc",
            groups(records, is_request, &["method", "url"]).into_iter().map(speed).collect(),
            2,
        ),
        single("select count(*) from stream where level = 'error' and @t > now() - 1h", json!(errors(HOUR))),
        single(
            "select count(*) from stream where method is not null and @t > now() - 1h",
            json!(requests.len()),
        ),
        single(
            "select avg(tookMs) from stream where tookMs is not null and @t > now() - 1h",
            json!(mean(&requests, "tookMs")),
        ),
        single(&format!("{alert} 10"), json!(errors(5 * MINUTE))),
        Question::new(&format!("{alert} {}", errors(5 * MINUTE)), Vec::new(), Order::Any),
    ]
}

#[test]
fn questions_in_the_dialect_of_seq() {
    let server = Server::start("");
    let records = generate(fields);
    push(&server, "pushed", &records, "service", line);
    let events: String = records.iter().map(event).collect();
    let answer = server.larch.request("POST", "/api/events/raw?clef", &[("x-scope-orgid", "seq")], &events);
    assert_eq!(answer.status, 201, "{answer:?}");
    let questions = Vec::from_iter(searches(&records).into_iter().chain(charts(&records)));
    check_fresh_and_stored(&server, &[("pushed", &questions), ("seq", &questions)]);
}
