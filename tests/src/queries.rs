//! Recorded queries, and the rows that they are about.

use std::collections::BTreeSet;

use larch_testkit::http::{Client, with_query};
use larch_testkit::recorded::difference;
use larch_testkit::soak;
use serde_json::{Value, json};

use crate::cases::{check_against_list, ids_in_table, ids_listed, read_cases, text};
use crate::push::push_json;

const CASES: &str = include_str!("../conformance/cases.jsonl");
const DATASET: &str = include_str!("../conformance/dataset.jsonl");
const KNOWN: &str = include_str!("../conformance/known.md");
const NOT_YET: &str = include_str!("../conformance/not_yet.txt");

/// Recorded queries with their responses.
#[derive(Debug)]
pub struct RecordedQueries {
    cases: Vec<Value>,
    /// Ids of cases that are expected to differ.
    listed: BTreeSet<String>,
}

impl RecordedQueries {
    pub fn read() -> Self {
        let cases = read_cases(CASES);
        assert!(cases.len() > 500, "{} cases", cases.len());
        let mut listed = ids_in_table(KNOWN);
        listed.extend(ids_listed(NOT_YET));
        Self { cases, listed }
    }

    /// One of six shares of the cases, or all of them in a soak. For tests that repeat them in many states of a server.
    pub fn share(number: usize) -> Self {
        let shares = soak::size(6, 1);
        let all = Self::read();
        let cases = Vec::from_iter(all.cases.into_iter().skip(number % shares).step_by(shares));
        let mut listed = all.listed;
        listed.retain(|id| cases.iter().any(|case| text(case, "id") == id));
        Self { cases, listed }
    }

    /// Sends all queries, to one server after another in turn. Fails unless exactly the listed cases differ.
    #[track_caller]
    pub fn check(&self, what: &str, clients: &mut [Client]) {
        let mut outcomes = Vec::new();
        for (number, case) in self.cases.iter().enumerate() {
            let (status, body) = ask(&mut clients[number % clients.len()], case);
            let query = &case["params"]["query"];
            let difference = difference(case, status, &body).map(|text| format!("{query}\n    {text}"));
            outcomes.push((text(case, "id").to_owned(), difference));
        }
        check_against_list(what, &outcomes, &self.listed);
    }
}

/// The rows that recorded queries are about, in batches for [`push_batches`].
pub fn recorded_rows() -> Vec<Value> {
    read_cases(DATASET)
}

pub fn push_batches<'b>(client: &mut Client, batches: impl Iterator<Item = &'b Value>) {
    for batch in batches {
        let mut values = Vec::new();
        for value in batch["values"].as_array().expect("values") {
            let has_metadata = value[2].as_object().is_some_and(|metadata| !metadata.is_empty());
            values.push(if has_metadata { value.clone() } else { json!([value[0], value[1]]) });
        }
        let stream = json!({"stream": batch["stream"], "values": values});
        let answer = push_json(client, Some(text(batch, "tenant")), &[stream]).expect("an answer");
        assert_eq!(answer.status, 204, "{}", answer.body);
    }
}

fn ask(client: &mut Client, case: &Value) -> (u16, Value) {
    let mut headers = Vec::new();
    let mut parameters = Vec::new();
    for (name, value) in case["params"].as_object().expect("parameters") {
        let values = value.as_array().cloned().unwrap_or_else(|| vec![value.clone()]);
        for value in values {
            let value = value.as_str().expect("a text").to_owned();
            match name.strip_prefix("_header:") {
                Some(header) => headers.push((header, value)),
                None => parameters.push((name.as_str(), value)),
            }
        }
    }
    let tenant = text(case, "tenant");
    if !tenant.is_empty() {
        headers.push(("x-scope-orgid", tenant.to_owned()));
    }
    let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let parameters = parameters.iter().map(|(name, value)| (*name, value.as_str()));
    match client.get(&with_query(text(case, "path"), parameters), &headers) {
        Ok(answer) => {
            let body = serde_json::from_str(&answer.body).unwrap_or(Value::String(answer.body));
            (answer.status, body)
        }
        Err(error) => (0, Value::String(format!("no answer: {error}"))),
    }
}
