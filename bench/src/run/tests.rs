//! Tests of the parts that need no server.

use std::collections::BTreeSet;
use std::sync::Arc;

use larch_testkit::http::Client;
use serde_json::{Value, json};

use super::check::{ALL_TIMES, check};
use super::dataset::{Case, Dataset, Recipe, Workload};
use super::expected::Expected;
use super::measurement::{Correctness, Measurement};
use super::plot::{Comparison, Panel, draw};
use super::progress::Progress;
use super::queries::{COLD, OUTSIDE_MEAN, PANELS};
use super::query::{Kind, Query, Selector};
use super::row::Row;
use super::single::{Timing, summary_row};
use super::slow_store::SlowStore;
use super::sql;

fn generate(workload: Workload, seed: u64) -> Dataset {
    let recipe = Recipe { workload, seed, bytes: 3 << 20 };
    Dataset::generate(recipe, recipe.bytes, &|_| true, tempfile::tempfile().unwrap(), &Progress::new())
        .unwrap()
}

fn pushes(dataset: &Dataset) -> Vec<Vec<u8>> {
    dataset.pushes.iter().map(|position| dataset.read_push(position).unwrap()).collect()
}

#[test]
fn the_seed_determines_the_pushes() {
    for workload in [Workload::Fleet, Workload::Dense] {
        let first = pushes(&generate(workload, 1));
        assert!(first == pushes(&generate(workload, 1)));
        assert!(first != pushes(&generate(workload, 2)));
    }
}

#[test]
fn each_query_of_the_fleet_finds_rows_and_needles_find_few() {
    let dataset = generate(Workload::Fleet, 1);
    let names: BTreeSet<&str> = dataset.cases.iter().map(|case| case.query.name.as_str()).collect();
    assert_eq!(names.len(), 26);
    assert_eq!(dataset.cases.iter().filter_map(|case| sql::statement(&case.query)).count(), 18);
    for case in dataset.cases.iter().chain(&dataset.burst) {
        let max_rows = if case.query.is_needle() { 3 } else { u64::MAX };
        assert!((1..=max_rows).contains(&case.expected.rows), "{}: {}", case.query.name, case.expected.rows);
    }
}

#[test]
fn the_phases_name_existing_queries() {
    let datasets = [Workload::Fleet, Workload::Dense].map(|workload| generate(workload, 1));
    for name in PANELS.into_iter().chain(COLD).chain(OUTSIDE_MEAN) {
        assert!(
            datasets.iter().flat_map(|dataset| &dataset.cases).any(|case| case.query.name == name),
            "{name}"
        );
    }
}

#[test]
fn the_summary_names_slower_and_failed_queries() {
    let dataset = generate(Workload::Fleet, 1);
    let mut timings = Vec::new();
    for (name, millis, correctness) in [
        ("newest 1000", [40.0, 10.0], Correctness::Right),
        ("needle: uuid", [4.0, 2.0], Correctness::Right),
        ("volume by level", [10.0, 640.0], Correctness::Right),
        ("index stats", [900.0, 1.0], Correctness::Right),
        ("patterns", [1.0, 900.0], Correctness::NotAnswered),
    ] {
        let case = dataset.cases.iter().find(|case| case.query.name == name).unwrap();
        let measure = |millis| Measurement {
            millis: vec![millis],
            correctness: correctness.clone(),
            ..Measurement::new("peer")
        };
        timings.push(Timing { case, measurements: millis.map(measure).into() });
    }
    let texts: Vec<String> = summary_row(&timings, 1).into_iter().map(|(_, text)| text).collect();
    assert_eq!(texts, ["peer", "3", "0.500", "0.08", "newest 1000 (4.00)", "patterns"]);
}

fn case_with_rows_at(kind: Kind, seconds: [u64; 3]) -> Case {
    let selector = Selector { text: "", label: "app", values: &["cart"] };
    let query = Query::new("test", kind, selector, "", "").grouped_by(&["app"]);
    let mut expected = Expected::default();
    for second in seconds {
        let row = Row {
            time: second * 1_000_000_000,
            labels: vec![("app", "cart".to_owned())],
            line: format!("at {second}"),
            fields: vec![("second", second.to_string())],
            level: "info",
            ..Row::default()
        };
        expected.add(&query, &Arc::new(row), 7200);
    }
    Case { query, expected }
}

/// Checks an answer about three rows, at the seconds 1, 3600 and 3601.
#[track_caller]
fn check_answer(kind: Kind, result: Value, problem: &str) {
    let Case { query, expected } = case_with_rows_at(kind, [1, 3600, 3601]);
    let body = json!({"data": {"result": result}}).to_string();
    assert_problem(check(&query, &expected, body.as_bytes(), &ALL_TIMES), problem);
}

/// An empty `problem` means that the answer is right.
#[track_caller]
fn assert_problem(outcome: crate::Result<()>, problem: &str) {
    let found = outcome.err().map(|error| error.to_string()).unwrap_or_default();
    assert!(found.contains(problem) && found.is_empty() == problem.is_empty(), "{found:?}");
}

#[test]
fn wrong_samples_are_noticed() {
    for (kind, values, problem) in [
        (Kind::Count, json!([[3600, "2"], [7200, "1"]]), ""),
        (Kind::Count, json!([[3600, "1"], [7200, "2"]]), "Some(1.0) instead of Some(2.0)"),
        (Kind::Count, json!([[3600, "2"]]), "at 7200000 ms: None"),
        (Kind::Count, json!([[0, "1"], [3600, "2"], [7200, "1"]]), "instead of None"),
        (Kind::P99("second"), json!([[3600, "3564.01"], [7200, "3601"]]), ""),
        (Kind::P99("second"), json!([[3600, "3600"], [7200, "3601"]]), "at 3600000 ms"),
        (Kind::VolumeRange, json!([[3599.999, "4"], [7200, "14"]]), ""),
        (Kind::Volume, json!([[7200, "17"]]), "instead of Some(18.0)"),
    ] {
        check_answer(kind, json!([{"metric": {"app": "cart"}, "values": values}]), problem);
    }
}

#[test]
fn wrong_rows_are_noticed() {
    let row = |second: u64, line: &str| json!([format!("{second}000000000"), line, {"structuredMetadata": {"detected_level": "info"}}]);
    for (values, problem) in [
        (vec![row(3601, "at 3601"), row(3600, "at 3600")], ""),
        (vec![row(3601, "at 3601")], "3600000000000 is missing"),
        (vec![row(3601, "at 3601"), row(1, "at 1")], "is not expected"),
        (vec![row(3600, "at 3600"), row(3601, "at 3601")], "out of order"),
        (vec![row(3601, "at 3601"), row(3600, "other")], "the line"),
    ] {
        check_answer(Kind::Logs(2), json!([{"stream": {"app": "cart"}, "values": values}]), problem);
    }
}

#[test]
fn wrong_sql_answers_are_noticed() {
    let hour = |hour: u8, value: f64| json!([format!("1970-01-01T0{hour}:00:00Z"), "cart", value]);
    let row = |clock: &str, labels: &str, line: &str| {
        json!([format!("1970-01-01T{clock}Z"), "info", line, labels, "{}", line])
    };
    let cart = r#"{"app":"cart"}"#;
    for (kind, rows, problem) in [
        (Kind::Count, vec![hour(1, 1.0), hour(0, 2.0)], ""),
        (Kind::Count, vec![hour(1, 2.0), hour(2, 1.0)], "at 0 ms: None"),
        (Kind::Count, vec![hour(0, 2.0), hour(1, 1.0), hour(1, 1.0)], "distinct groups"),
        (Kind::P99("second"), vec![hour(0, 3599.0), hour(1, 3601.0)], ""),
        (Kind::P99("second"), vec![hour(0, 3563.02), hour(1, 3601.0)], "instead of Some(3599.0)"),
        (Kind::Logs(1), vec![row("01:00:01", cart, "at 3601")], ""),
        (Kind::Logs(2), vec![row("01:00:01", cart, "at 3601")], "rows: 1 instead of 2"),
        (Kind::Logs(1), vec![row("00:59:59", cart, "at 3599")], "the time"),
        (Kind::Logs(1), vec![row("01:00:01", "{}", "at 3601")], "app: None"),
        (Kind::Logs(1), vec![row("01:00:01", cart, "other")], "the line"),
    ] {
        let body = json!({"data": {"rows": rows}}).to_string();
        assert_problem(sql::check(&case_with_rows_at(kind, [1, 3599, 3601]), body.as_bytes()), problem);
    }
}

#[test]
fn the_plot_shows_wins_and_losses() {
    let comparisons = [("a<b", Some(2.0)), ("loss", Some(3000.0)), ("tie", Some(21.0)), ("none", None)]
        .map(|(name, larch)| Comparison { name: name.to_owned(), larch, peer: Some(20.0) });
    let panel =
        Panel { title: "fleet".to_owned(), note: "pushes".to_owned(), comparisons: comparisons.into() };
    let svg = draw(&[panel], &["two cores".to_owned()]);
    for part in
        ["a&lt;b", "10.0× faster", "150.0× slower", "as fast", "without an answer", ">10 s<", "two cores"]
    {
        assert!(svg.contains(part), "{part} in {svg}");
    }
    // The legend has one of each.
    assert_eq!((svg.matches("<circle").count(), svg.matches("<path class=\"peer\"").count()), (4, 5));
}

#[test]
fn the_slow_store_serves_a_directory() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("a")).unwrap();
    std::fs::write(dir.path().join("a/b"), "012345").unwrap();
    let store = SlowStore::start(dir.path()).unwrap();
    let mut client = Client::new(store.address);
    assert_eq!(client.send("PUT", "/logs/a/c", &[], b"new").unwrap().status, 200);
    for (path, range, status, part) in [
        ("/logs/a/b", "bytes=1-2", 206, "12"),
        ("/logs/a/b", "bytes=-2", 206, "45"),
        ("/logs/a/c", "bytes=1-", 206, "ew"),
        ("/logs/a/d", "bytes=1-", 404, ""),
        ("/logs?list-type=2&delimiter=%2F", "", 200, "<Prefix>a/</Prefix>"),
        ("/logs?list-type=2&prefix=a%2F", "", 200, "<Key>a/b</Key><Size>6</Size>"),
    ] {
        let response = client.get(path, &[("range", range)]).unwrap();
        let is_right = if status == 200 { response.body.contains(part) } else { response.body == part };
        assert!(response.status == status && is_right, "{path}: {response:?}");
    }
    assert_eq!(store.requests(), 7);
}
