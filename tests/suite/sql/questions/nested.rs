//! The records of a Python backend, whose details are nested or at the top level.

use std::collections::BTreeSet;

use super::*;
use crate::sql::compare::time;

const DETAILS: [&str; 8] =
    ["took_ms", "account", "address", "throttle", "sensitive", "action", "outcome", "job"];

const REFUSED: &str = "Sign-in refused";

fn fields(random: &mut StdRng) -> Value {
    let route = random.random_range(0..14);
    // Some routes never fail.
    let level = if random.random_ratio(route / 3, 20) { "ERROR" } else { "INFO" };
    let took_ms = f64::from(random.random_range(0..400_000)) / 100.0;
    let account = skewed(random, "kim@example.org", 60);
    let address = skewed(random, "192.0.2.", 40);
    let mut fields = match random.random_range(0..12) {
        0 | 1 => json!({"level": "WARNING", "logger": "orchard.accounts",
            "message": format!("{REFUSED}: wrong password"), "account": account, "address": address}),
        2 => {
            json!({"level": "WARNING", "logger": "orchard.throttling", "message": "Throttle blocked a request",
            "address": address, "throttle": skewed(random, "burst-", 4)})
        }
        3 | 4 => json!({"level": "INFO", "logger": "orchard.audit", "message": "Operation recorded",
            "sensitive": random.random_ratio(2, 3), "action": skewed(random, "export-", 5),
            "outcome": if random.random() { "allowed" } else { "denied" }}),
        5 => {
            json!({"level": "CRITICAL", "logger": skewed(random, "orchard.jobs", 2), "message": "Job failed",
            "job": skewed(random, "prune-", 6), "exception": "TimeoutError: no answer"})
        }
        6 => json!({"level": "DEBUG", "logger": skewed(random, "orchard.jobs", 2), "message": "Job done",
            "job": skewed(random, "prune-", 6), "took_ms": took_ms}),
        7 => json!({"level": level, "logger": "orchard.web", "message": "Request began"}),
        _ => {
            json!({"level": level, "logger": "orchard.web", "message": "Request served", "took_ms": took_ms})
        }
    };
    if fields["level"] == "ERROR" {
        fields["exception"] =
            json!({"type": "KeyError", "message": "no crate", "frames": [{"file": "a.py"}]});
    }
    fields["request_id"] =
        json!(random.random_ratio(9, 10).then(|| format!("r-{}", random.random_range(0..300))));
    fields["user_id"] = json!(random.random_ratio(4, 5).then(|| random.random_range(1..30)));
    fields["route"] = json!((route > 0).then(|| format!("GET /crates/{route}")));
    fields["source"] = json!(if random.random() { "accounts" } else { "billing" });
    fields
}

fn line(record: &Record, is_nested: bool) -> Value {
    let mut line = json!({"timestamp": record.time.to_string()});
    for (name, value) in record.fields.as_object().expect("fields") {
        if is_nested && DETAILS.contains(&name.as_str()) {
            line["details"][name] = value.clone();
        } else if name != "source" {
            line[name] = value.clone();
        }
    }
    line
}

fn about_requests(records: &[Record]) -> Vec<Question> {
    let is_timed = |record: &Record| record.is("level", "INFO") && record.has("took_ms");
    let p95 = |records: &[&Record]| {
        let mut times: Vec<f64> = records.iter().filter_map(|record| record.number("took_ms")).collect();
        times.sort_by(f64::total_cmp);
        times[times.len() * 95 / 100]
    };
    let share = |records: &[&Record]| {
        100.0 * records.iter().filter(|record| record.is("level", "ERROR")).count() as f64 / count(records)
    };
    vec![
        Question::descending(
            "# The slowest routes
             SELECT route, AVG(details->>'took_ms'::float) AS avg_ms
             FROM logs
             WHERE level = 'INFO' AND details->>'took_ms' IS NOT NULL
             GROUP BY route ORDER BY avg_ms DESC LIMIT 10;",
            aggregate(records, is_timed, "route", |records| mean(records, "took_ms")),
            1,
        )
        .first(10),
        Question::descending(
            "SELECT route, PERCENTILE(details->>'took_ms'::float, 95) AS p95 # it's the rank, not 0.95
             FROM logs WHERE level = 'INFO' GROUP BY route ORDER BY p95 DESC LIMIT 10;",
            aggregate(records, is_timed, "route", p95),
            1,
        )
        .first(10),
        Question::descending(
            "SELECT route, COUNT(CASE WHEN level = 'ERROR' THEN 1 END) * 100.0 / COUNT(*) AS error_rate
             FROM logs GROUP BY route HAVING error_rate > 1 ORDER BY error_rate DESC;",
            above(1.0, aggregate(records, |_| true, "route", share)),
            1,
        ),
        Question::descending(
            "SELECT route, COUNT(CASE WHEN level = 'ERROR' THEN 1 END) / COUNT(*) * 100 AS error_rate
             FROM logs GROUP BY route
             HAVING COUNT(CASE WHEN level = 'ERROR' THEN 1 END) / COUNT(*) > 0.01 ORDER BY error_rate DESC;",
            above(1.0, aggregate(records, |_| true, "route", share)),
            1,
        ),
    ]
}

fn about_security(records: &[Record]) -> Vec<Question> {
    let is_refused = |record: &Record| record.mentions(REFUSED);
    let is_throttled = |record: &Record| record.mentions("Throttle blocked");
    let operation = |record: &Record| {
        vec![time(record.time), record.text("user_id"), record.text("action"), record.text("outcome")]
    };
    let sensitive = records.iter().rev().filter(|record| record.fields["sensitive"] == true);
    vec![
        // The alias is also the name of a field.
        Question::new(
            "SELECT details->>'account' AS user_id, COUNT(*) AS attempts FROM logs
             WHERE message LIKE '%sign-in refused%' GROUP BY user_id HAVING COUNT(*) > 5;",
            above(5.0, aggregate(records, is_refused, "account", count)),
            Order::Any,
        ),
        Question::descending(
            "SELECT details->>'address' AS address, COUNT(*) AS attempts FROM logs
             WHERE message LIKE '%sign-in refused%' AND timestamp > NOW() - INTERVAL '1 hour'
             GROUP BY address HAVING attempts > 5 ORDER BY attempts DESC;",
            above(5.0, aggregate(records, |record| is_refused(record) && record.age < HOUR, "address", count)),
            1,
        ),
        Question::descending(
            "SELECT details->>'address', COUNT(*) FROM logs WHERE message LIKE '%throttle%'
             GROUP BY details->>'address' ORDER BY COUNT(*) DESC;",
            aggregate(records, is_throttled, "address", count),
            1,
        ),
        Question::descending(
            "SELECT details->>'throttle' AS route, COUNT(*) AS count FROM logs
             WHERE message LIKE '%throttle blocked%' AND timestamp > NOW() - INTERVAL '24 hours'
             GROUP BY route ORDER BY count DESC;",
            aggregate(records, |record| is_throttled(record) && record.age < DAY, "throttle", count),
            1,
        ),
        Question::new(
            "SELECT timestamp, user_id, details->>'action' AS action, details->>'outcome' AS outcome FROM logs
             WHERE details->>'sensitive' = 'true' ORDER BY timestamp DESC LIMIT 100;",
            sensitive.map(operation).collect(),
            Order::Column(0),
        )
        .first(100),
    ]
}

fn about_jobs(records: &[Record]) -> Vec<Question> {
    let has_failed = |record: &Record| {
        record.is("logger", "orchard.jobs0") && record.mentions("Job failed") && record.age < DAY
    };
    let is_timed = |record: &Record| record.has("job") && record.has("took_ms");
    vec![
        Question::descending(
            "SELECT details->>'job' AS job, COUNT(*) AS failures FROM logs
             WHERE logger = 'orchard.jobs0' AND message LIKE '%job failed%'
               AND timestamp > NOW() - INTERVAL '24 hours'
             GROUP BY job ORDER BY failures DESC;",
            aggregate(records, has_failed, "job", count),
            1,
        ),
        Question::descending(
            "SELECT details->>'job' AS job, AVG(details->>'took_ms'::float) AS took_ms FROM logs
             WHERE logger LIKE '%jobs%' AND details->>'took_ms' IS NOT NULL
             GROUP BY job ORDER BY took_ms DESC;",
            aggregate(records, is_timed, "job", |records| mean(records, "took_ms")),
            1,
        ),
    ]
}

/// LogQL cannot ask these.
fn across_records(records: &[Record]) -> Vec<Question> {
    let mut joined = Vec::new();
    let mut ranked = Vec::new();
    for (key, members) in groups(records, |record| record.has("request_id"), &["request_id"]) {
        for first in members.iter().filter(|record| record.is("source", "accounts") && record.age < DAY) {
            for second in members.iter().filter(|record| record.is("source", "billing")) {
                let seconds = json!((first.age - second.age) as f64 / 1000.0);
                let row = vec![key[0].clone(), first.text("route"), second.text("message"), seconds];
                joined.extend(second.is("level", "ERROR").then_some(row));
            }
        }
    }
    for (key, members) in groups(records, |record| record.has("took_ms"), &["route"]) {
        let mut times: Vec<f64> = members.iter().filter_map(|record| record.number("took_ms")).collect();
        times.sort_by(|a, b| b.total_cmp(a));
        ranked.extend((0..3).map(|place| vec![key[0].clone(), json!(times[place]), json!(place + 1)]));
    }
    let users = |records: &[&Record]| {
        BTreeSet::from_iter(records.iter().filter_map(|record| record.fields["user_id"].as_u64())).len()
            as f64
    };
    assert!(joined.len() > 20, "{joined:?}");
    vec![
        Question::new(
            "SELECT a.request_id, a.route, b.message, b.timestamp - a.timestamp AS seconds
             FROM logs a JOIN logs b ON a.request_id = b.request_id
             WHERE a.service_name = 'accounts' AND a.timestamp > now() - 1d
               AND b.service_name = 'billing' AND b.level = 'ERROR'",
            joined,
            Order::Any,
        ),
        Question::new(
            "SELECT * FROM (
               SELECT route, details->>'took_ms'::float AS ms,
                      row_number() OVER (PARTITION BY route ORDER BY details->>'took_ms' DESC) AS place
               FROM logs WHERE has(details->>'took_ms')
             ) WHERE place <= 3",
            ranked,
            Order::Any,
        ),
        Question::new(
            "SELECT details->>'address' AS address, count(DISTINCT user_id) FROM logs GROUP BY address",
            aggregate(records, |_| true, "address", users),
            Order::Any,
        ),
    ]
}

fn questions(records: &[Record]) -> Vec<Question> {
    [about_requests, about_security, about_jobs, across_records]
        .iter()
        .flat_map(|list| list(records))
        .collect()
}

#[test]
fn questions_about_nested_records() {
    let server = Server::start("");
    let records = generate(fields);
    push(&server, "nested", &records, "source", |record| line(record, true));
    push(&server, "top", &records, "source", |record| line(record, false));
    let mut at_the_top = questions(&records);
    for question in &mut at_the_top {
        for name in DETAILS {
            question.statement = question.statement.replace(&format!("details->>'{name}'"), name);
        }
    }
    check_fresh_and_stored(&server, &[("nested", &questions(&records)), ("top", &at_the_top)]);
}
