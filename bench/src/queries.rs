//! The twelve queries of the benchmark.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use larch_testkit::http::{Client, with_query};
use serde_json::Value;

use crate::Result;
use crate::bodies::{DAY_SECONDS, START_SECONDS};
use crate::server::body_of;

pub(crate) struct Query {
    pub(crate) name: &'static str,
    step: &'static str,
    /// `TRACE` stands for one of the oldest trace ids.
    text: &'static str,
}

pub(crate) const QUERIES: [Query; 12] = [
    query("one trace id", "1h", r#"{env=~".+"} |= "TRACE""#),
    query("text that no line contains", "1h", r#"{env=~".+"} |= "zzqqxx-not-there""#),
    query("newest 100 rows of a stream", "1h", r#"{app="checkout", pod="checkout-3"}"#),
    query("newest 100 rows with a filter", "1h", r#"{app=~".+"} |= "upstream timeout""#),
    query("count all by job", "5m", r#"sum by (job) (count_over_time({job=~".+"}[5m]))"#),
    query("count a substring", "1h", r#"sum(count_over_time({env="prod"} |= "error" [1h]))"#),
    query("the same without case", "1h", r#"sum(count_over_time({env="prod"} |~ "(?i)error" [1h]))"#),
    query(
        "count a regex",
        "1h",
        r#"sum(count_over_time({job=~"openssh|linux"} |~ "Failed password.*from \\d+" [1h]))"#,
    ),
    query(
        "json, filter, by status",
        "1h",
        r#"sum by (status) (count_over_time({app=~".+"} | json | status >= 400 [1h]))"#,
    ),
    query(
        "json, quantile",
        "1h",
        r#"quantile_over_time(0.99, {app=~".+"} | json | unwrap duration_ms [1h]) by (app)"#,
    ),
    query(
        "json, top users",
        "24h",
        r#"topk(10, sum by (user_id) (count_over_time({app="checkout"} | json | keep user_id [24h])))"#,
    ),
    query(
        "pattern, by level",
        "1h",
        r#"sum by (lvl) (count_over_time({job="apache"} | pattern "[<_>] [<lvl>] <_>" [1h]))"#,
    ),
];

const fn query(name: &'static str, step: &'static str, text: &'static str) -> Query {
    Query { name, step, text }
}

/// Times and last results, in the order of [`QUERIES`].
#[derive(Default)]
pub(crate) struct Timings {
    times: [Vec<Duration>; QUERIES.len()],
    pub(crate) results: [Value; QUERIES.len()],
}

impl Timings {
    /// Runs all queries in turns. `goes_on` gets the number of finished rounds.
    pub(crate) fn measure(address: SocketAddr, goes_on: impl Fn(usize) -> bool) -> Result<Self> {
        let (mut client, mut timings) = (Client::new(address), Self::default());
        let oldest =
            ask(&mut client, r#"{app="checkout"} | json | line_format "{{.trace_id}}""#, "1h", "forward")?;
        let oldest = result_of(&oldest)?;
        let trace = oldest[0]["values"][0][1].as_str().ok_or("the lines have no trace id")?;
        while goes_on(timings.times[0].len()) {
            for (number, query) in QUERIES.iter().enumerate() {
                let start = Instant::now();
                let body = ask(&mut client, &query.text.replace("TRACE", trace), query.step, "backward")?;
                timings.times[number].push(start.elapsed());
                timings.results[number] = result_of(&body)?;
            }
        }
        timings.times.iter_mut().for_each(|times| times.sort_unstable());
        Ok(timings)
    }

    pub(crate) fn median_millis(&self, query: usize) -> f64 {
        let times = &self.times[query];
        1000.0 * times[times.len() / 2].as_secs_f64()
    }
}

fn ask(client: &mut Client, query: &str, step: &str, direction: &str) -> Result<String> {
    let (start, end) = (START_SECONDS.to_string(), (START_SECONDS + DAY_SECONDS).to_string());
    let parameters =
        [("query", query), ("start", &start), ("end", &end), ("step", step), ("direction", direction)];
    body_of(
        client.get(&with_query("/loki/api/v1/query_range", parameters), &[("cache-control", "no-cache")])?,
    )
}

fn result_of(body: &str) -> Result<Value> {
    Ok(serde_json::from_str::<Value>(body)?["data"]["result"].take())
}
