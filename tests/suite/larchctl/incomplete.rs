//! Responses that lack lines, and responses that would be too large.

use std::sync::Arc;

use parking_lot::Mutex;

use super::import::gateway::rewriting;
use super::*;

const SHOP: &str = r#"{app="shop"}"#;

#[test]
fn a_warning_of_the_server_gives_the_result_and_exit_code_1() {
    let larch = Larch::start();
    larch.push(json!({"app": "shop"}), [(START, r#"{"level":"ERROR"}"#.to_owned())]);
    let count = r#"sum(count_over_time({app="shop"}[1h]))"#;
    let cases: [(&str, &[&str]); 7] = [
        ("/rows", &["query", SHOP]),
        ("/rows", &["query", SHOP, "-n0", "--quiet"]),
        ("/context", &["query", SHOP, "-C1"]),
        ("/query_range", &["query", count]),
        ("/rows", &["analyze", SHOP]),
        ("/fields", &["fields", SHOP]),
        ("/volume", &["volume"]),
    ];
    for (path, arguments) in cases {
        let address = rewriting(larch.address(), false, move |target, body| {
            if target.contains(path) {
                body["warnings"] = json!(["a segment is lost"]);
            }
        });
        let Outcome { code, stdout, stderr } = run(larchctl(address, &[arguments, &DAY].concat()));
        assert_eq!(stdout, larch.run(&[arguments, &DAY].concat()).ok());
        assert!(code == Some(1) && stderr.contains("warning: a segment is lost"), "{arguments:?}: {stderr}");
    }
}

#[test]
fn a_stream_that_loki_does_not_list_fails_the_query() {
    let larch = Larch::with_settings("max_entries_limit_per_query: 100", "");
    // A full response has lines of each stream.
    for pod in ["a", "b", "c"] {
        larch.push(json!({"app": "shop", "pod": pod}), (0..40).map(|number| (START, number.to_string())));
    }
    for hidden in ["a", "b", "c"] {
        let loki = rewriting(larch.address(), true, move |target, body| {
            if target.contains("/series") {
                body["data"].as_array_mut().expect("streams").retain(|labels| labels["pod"] != hidden);
            }
        });
        let Outcome { code, stderr, .. } = run(larchctl(loki, &[&["query", SHOP, "-n0"], &DAY[..]].concat()));
        assert!(code == Some(3) && stderr.contains(&format!("pod={hidden:?}")), "{code:?}: {stderr}");
    }
}

#[test]
fn pages_of_long_lines_have_few_rows() {
    const COUNT: usize = 400;
    let larch = Larch::with_settings("per_stream_rate_limit: 0", "");
    for number in 0..COUNT as i64 {
        larch.push(json!({"app": "shop"}), [(START + number * SECOND, "x".repeat(50_000))]);
    }
    for hides_larch in [false, true] {
        let sizes = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&sizes);
        let address =
            rewriting(larch.address(), hides_larch, move |_, body| seen.lock().push(body.to_string().len()));
        let lines = run(larchctl(address, &[&["query", SHOP, "-n0", "-o", "raw"], &DAY[..]].concat())).ok();
        assert_eq!(lines.lines().count(), COUNT);
        let sizes = sizes.lock();
        // Only the first page is read without knowing the length of lines.
        let large = Vec::from_iter(sizes.iter().filter(|size| **size > 5 << 20));
        assert!(large.len() <= 1 && large.iter().all(|size| **size < 7 << 20), "{sizes:?}");
    }
}
