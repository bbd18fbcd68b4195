//! Questions that users ask, written as they write them. Each answer equals a direct computation.

mod flat;
mod nested;

use std::collections::BTreeMap;

use larch_tests::now;
use larch_types::{Span, Timestamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::compare::{Row, check_none, difference, difference_in_order, rows_of};
use super::{Server, Table};

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Ages of records in milliseconds. They keep away from the limits in the questions, because time passes.
const AGES: [(i64, i64); 4] =
    [(0, MINUTE), (6 * MINUTE, 50 * MINUTE), (61 * MINUTE, 23 * HOUR), (25 * HOUR, 3 * DAY)];

const RECORDS: i64 = 1600;

struct Record {
    time: Timestamp,
    /// In milliseconds.
    age: i64,
    fields: Value,
}

struct Question {
    statement: String,
    /// In any order.
    rows: Vec<Row>,
    order: Order,
}

#[derive(Clone, Copy)]
enum Order {
    Any,
    /// This column has the order of the wanted rows.
    Column(usize),
}

impl Record {
    /// A field as SQL returns it.
    fn text(&self, name: &str) -> Value {
        match &self.fields[name] {
            value @ (Value::Null | Value::String(_)) => value.clone(),
            value => json!(value.to_string()),
        }
    }

    fn is(&self, name: &str, text: &str) -> bool {
        self.fields[name] == text
    }

    fn has(&self, name: &str) -> bool {
        !self.fields[name].is_null()
    }

    fn number(&self, name: &str) -> Option<f64> {
        self.fields[name].as_f64()
    }

    fn mentions(&self, text: &str) -> bool {
        self.fields["message"].as_str().is_some_and(|message| message.contains(text))
    }
}

impl Question {
    fn new(statement: &str, rows: Vec<Row>, order: Order) -> Self {
        Self { statement: statement.to_owned(), rows, order }
    }

    /// The wanted rows are sorted by a number, largest first.
    fn descending(statement: &str, mut rows: Vec<Row>, column: usize) -> Self {
        let number = |row: &Row| row[column].as_f64().expect("a number");
        rows.sort_by(|a, b| number(b).total_cmp(&number(a)));
        Self::new(statement, rows, Order::Column(column))
    }

    fn first(mut self, rows: usize) -> Self {
        assert!(self.rows.len() > rows, "the limit has no effect: {}", self.statement);
        self.rows.truncate(rows);
        self
    }

    fn problem(&self, server: &Server, tenant: &str) -> Option<String> {
        let answer = server.ask(tenant, &self.statement, &[]);
        if answer.status != 200 {
            return Some(format!("{} {}", answer.status, answer.body));
        }
        let table = Table::of(&self.statement, &answer);
        let mut rows = rows_of(&table);
        if table.names == ["timestamp", "level", "message", "labels", "metadata", "line"] {
            rows.iter_mut().for_each(|row| row.truncate(3));
        }
        let misplaced = || match self.order {
            Order::Any => None,
            Order::Column(column) => difference_in_order(&rows, &self.rows, column),
        };
        let warning = table.warnings.first().map(|warning| format!("a warning: {warning}"));
        difference(&rows, &self.rows).or_else(misplaced).or(warning)
    }
}

/// Records with distinct times, oldest first.
fn generate(fields: impl Fn(&mut StdRng) -> Value) -> Vec<Record> {
    let mut random = StdRng::seed_from_u64(1);
    let end = Timestamp::from_millis(now().millis());
    let each = RECORDS / AGES.len() as i64;
    let mut records = Vec::new();
    for (youngest, oldest) in AGES {
        for number in 0..each {
            let age = youngest + (oldest - youngest) * number / each;
            let time = end.minus(Span::from_nanos(age * 1_000_000));
            records.push(Record { time, age, fields: fields(&mut random) });
        }
    }
    records.reverse();
    records
}

/// `prefix-0` is the most frequent value, and each further one is rarer.
fn skewed(random: &mut StdRng, prefix: &str, values: u32) -> String {
    format!("{prefix}{}", (random.random::<f64>().powi(3) * f64::from(values)) as u32)
}

/// Pushes one stream for each value of the field `source`.
fn push(server: &Server, tenant: &str, records: &[Record], source: &str, line: impl Fn(&Record) -> Value) {
    let mut streams = Vec::new();
    for (key, members) in groups(records, |_| true, &[source]) {
        let value = |record: &&Record| json!([record.time.nanos().to_string(), line(record).to_string()]);
        let values: Vec<Value> = members.iter().map(value).collect();
        streams.push(json!({"stream": {"service_name": key[0]}, "values": values}));
    }
    server.push(tenant, &streams);
}

fn groups<'r>(
    records: &'r [Record],
    is_wanted: impl Fn(&Record) -> bool,
    keys: &[&str],
) -> Vec<(Row, Vec<&'r Record>)> {
    let mut groups: BTreeMap<String, (Row, Vec<&Record>)> = BTreeMap::new();
    for record in records.iter().filter(|record| is_wanted(record)) {
        let key: Row = keys.iter().map(|name| record.text(name)).collect();
        groups.entry(json!(key).to_string()).or_insert((key, Vec::new())).1.push(record);
    }
    groups.into_values().collect()
}

/// One row for each value of `key`, with a number that is computed from its records.
fn aggregate(
    records: &[Record],
    is_wanted: impl Fn(&Record) -> bool,
    key: &str,
    compute: impl Fn(&[&Record]) -> f64,
) -> Vec<Row> {
    let groups = groups(records, is_wanted, &[key]);
    groups.into_iter().map(|(key, members)| vec![key[0].clone(), json!(compute(&members))]).collect()
}

fn count(records: &[&Record]) -> f64 {
    records.len() as f64
}

fn mean(records: &[&Record], name: &str) -> f64 {
    let numbers: Vec<f64> = records.iter().filter_map(|record| record.number(name)).collect();
    numbers.iter().sum::<f64>() / numbers.len() as f64
}

/// Keeps the rows of [`aggregate`] whose number exceeds the limit.
fn above(limit: f64, mut rows: Vec<Row>) -> Vec<Row> {
    let all = rows.len();
    rows.retain(|row| row[1].as_f64() > Some(limit));
    assert!(!rows.is_empty() && rows.len() < all, "{} of {all} groups are above {limit}", rows.len());
    rows
}

/// Asks the questions of each tenant before and after a flush.
#[track_caller]
fn check_fresh_and_stored(server: &Server, tenants: &[(&str, &[Question])]) {
    let mut problems = Vec::new();
    for rows_are in ["fresh", "stored"] {
        for (tenant, questions) in tenants {
            for question in *questions {
                let describe =
                    |problem| format!("{tenant}, {rows_are}: {}\n    {problem}", question.statement);
                problems.extend(question.problem(server, tenant).map(describe));
            }
        }
        server.flush();
    }
    check_none(&problems);
}
