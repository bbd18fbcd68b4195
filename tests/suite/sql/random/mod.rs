//! Random statements over awkward rows give the same answer with and without pushdown.

mod data;
mod statements;

use std::collections::BTreeMap;

use larch_testkit::soak;
use larch_tests::now;
use larch_types::{Span, Timestamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::compare::{Row, check_none, difference, difference_in_order, rows_of, time};
use super::{Server, Table};
use data::{Line, NAMES};
use statements::{Statement, Writer};

/// Each set of rows has other formats and labels.
const STATEMENTS_PER_SEED: u64 = 200;

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

/// Midnight, so that a seed always puts the same rows into the same days.
fn start() -> Timestamp {
    now().day().start().minus(Span::from_nanos(3 * 86_400 * 1_000_000_000))
}

fn push(server: &Server, tenant: &str, lines: &[Line]) {
    server.push(tenant, &Vec::from_iter(lines.iter().map(Line::to_push)));
}

#[test]
fn pushdown_changes_no_answer() {
    let server = Server::start("");
    let mut problems = Vec::new();
    for seed in soak::seeds(1, 100) {
        let mut writer = Writer { random: StdRng::seed_from_u64(seed), start: start() };
        let tenant = format!("seed-{seed}");
        let lines = data::lines(&mut writer.random, writer.start);
        // A tenth of the lines is both stored and fresh.
        push(&server, &tenant, &lines[..lines.len() * 11 / 20]);
        server.flush();
        push(&server, &tenant, &lines[lines.len() * 9 / 20..]);
        assert_eq!(server.table(&tenant, "SELECT count(*) FROM logs").rows, [[lines.len()]]);
        let mut with_rows = 0;
        for _ in 0..STATEMENTS_PER_SEED {
            let statement = writer.statement();
            match compare(&server, &tenant, &statement) {
                Ok(rows) => with_rows += u64::from(rows > 1),
                Err(problem) => problems.push(format!("seed {seed}: {}\n    {problem}", statement.text)),
            }
        }
        if with_rows < STATEMENTS_PER_SEED / 3 {
            problems.push(format!("seed {seed}: only {with_rows} statements returned several rows"));
        }
    }
    check_none(&problems);
}

/// Returns the number of rows.
fn compare(server: &Server, tenant: &str, statement: &Statement) -> Result<usize, String> {
    let ask = |pushdown: &str| {
        let answer = server.ask(tenant, &statement.text, &[("pushdown", pushdown)]);
        match answer.status {
            200 => Ok(Table::of(&statement.text, &answer)),
            status => Err(format!("pushdown={pushdown}: {status} {}", answer.body)),
        }
    };
    let got = ask("true")?;
    let wanted = ask("false")?;
    if (&got.names, &got.types) != (&wanted.names, &wanted.types) {
        return Err(format!("{:?} {:?}, not {:?} {:?}", got.names, got.types, wanted.names, wanted.types));
    }
    let problem = if statement.is_page {
        difference_in_order(&got.rows, &wanted.rows, 0)
            .or_else(|| difference(&inner_rows(&got.rows), &inner_rows(&wanted.rows)))
    } else {
        difference(&got.rows, &wanted.rows)
    };
    problem.map_or(Ok(got.rows.len()), Err)
}

/// The rows of a page without those of its first and last time, among which a limit may choose.
fn inner_rows(rows: &[Row]) -> Vec<Row> {
    rows.iter().filter(|row| row[0] != rows[0][0] && row[0] != rows[rows.len() - 1][0]).cloned().collect()
}

/// Both sides of the test above find values with the same code.
#[test]
fn each_name_has_its_value_in_fresh_and_stored_rows() {
    let server = Server::start("");
    let mut problems = Vec::new();
    let columns = NAMES.map(|name| format!("{name}, label('{name}'), meta('{name}'), field('{name}')"));
    let statement = format!(
        "SELECT timestamp, service_name, line, meta('detected_level'), {} FROM logs",
        columns.join(", ")
    );
    for seed in soak::seeds(1, 100) {
        let tenant = format!("seed-{seed}");
        let lines = data::lines(&mut StdRng::seed_from_u64(seed), start());
        push(&server, &tenant, &lines);
        let fresh = rows_of(&server.table(&tenant, &statement));
        server.flush();
        let stored = rows_of(&server.table(&tenant, &statement));
        problems.extend(difference(&stored, &fresh).map(|problem| format!("seed {seed}, stored: {problem}")));
        assert_eq!(fresh.len(), lines.len());
        let rows = BTreeMap::from_iter(fresh.iter().map(|row| (json!(row[..3]).to_string(), row)));
        for line in &lines {
            let row = rows[&json!([time(line.time), format!("s{}", line.stream), line.text]).to_string()];
            for (name, got) in NAMES.iter().zip(row[4..].chunks(4)) {
                if let Some(wanted) = values(line, name, &row[3]).filter(|wanted| wanted != got) {
                    problems.push(format!(
                        "seed {seed}: {name} is {}, not {}: {line:?}",
                        json!(got),
                        json!(wanted)
                    ));
                }
            }
        }
    }
    check_none(&problems);
}

/// The value of a name, and its values as label, metadata and field. `None` for a malformed line.
fn values(line: &Line, name: &str, detected_level: &Value) -> Option<[Value; 4]> {
    let fields = line.fields.as_ref()?;
    let [label, metadata, field] = [&line.labels, &line.metadata, fields].map(|place| place.get(name));
    let value = match (label.or(metadata).or(field), name) {
        (Some(value), _) => json!(value),
        (None, "level") => fields.get("@l").map_or(detected_level.clone(), |level| json!(level)),
        (None, "message") => json!(fields.get("@m").or(fields.get("msg")).unwrap_or(&line.text)),
        (None, _) => Value::Null,
    };
    Some([value, json!(label), json!(metadata), json!(field)])
}
