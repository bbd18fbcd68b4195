//! A query that exceeds its memory limit fails with a message and does not affect other queries.

use larch_testkit::http::{Client, with_query};
use larch_tests::push_streams;

use super::*;

/// Number of times that each query runs next to the others.
const ROUNDS: usize = 10;

const CROWDED_OUT: &str = "the query needs more memory than other queries leave free";

#[test]
fn large_queries_do_not_affect_others() {
    let server = TestServer::start(&format!("{SETTINGS}querier: {{engine: {{max_memory: 16KB}}}}\n"));
    let row = |n: i64| {
        json!([(server.now.nanos() - n * 1_000_000_000).to_string(), format!("n={n} {}", "x".repeat(100))])
    };
    let large: Vec<Value> = (1..300).map(row).collect();
    let streams = [json!({"stream": {"app": "large"}, "values": large})];
    push_streams(&server.larch, Some("acme"), &streams);
    let too_much = "the query needs more memory than a single query may use (limit: 16KB); ";
    let rows = r#"{"status":"success","data":{"resultType":"streams","result":[{"stream":{"app":"shop","#;
    let counted = r#"{"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[["#;
    let cases = [
        (r#"{app="large"}"#, 400, too_much),
        (r#"count_over_time({app="large"} | logfmt [1h])"#, 400, too_much),
        (r#"{app="shop"}"#, 200, rows),
        (r#"sum(count_over_time({app="large"}[1h]))"#, 200, counted),
    ];
    let address = server.larch.address();
    std::thread::scope(|scope| {
        for (query, status, begins) in cases {
            scope.spawn(move || {
                let mut client = Client::new(address);
                let parameters = [("query", query), ("limit", "300"), ("step", "60")];
                let target = with_query("/loki/api/v1/query_range", parameters);
                for _ in 0..ROUNDS {
                    let answer = client.get(&target, &[("x-scope-orgid", "acme")]).expect("an answer");
                    // Beside other large queries, a large one finds less memory than it may use alone.
                    let is_crowded_out =
                        status == 400 && answer.status == 429 && answer.body.starts_with(CROWDED_OUT);
                    let is_wanted = answer.status == status && answer.body.starts_with(begins);
                    assert!(is_wanted || is_crowded_out, "{query}: {answer:?}");
                }
            });
        }
    });
    server.larch.stop();
}
