//! The twelve queries of the benchmark.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use larch_client::{BlockingClient, Direction, Json, Query, QueryResponse, QueryResult, TimeRange};

use crate::Result;
use crate::bodies::{DAY_SECONDS, START_SECONDS};
use crate::server::connect;

pub(crate) struct NamedQuery {
    pub(crate) name: &'static str,
    step: &'static str,
    /// `TRACE` stands for one of the oldest trace ids.
    text: &'static str,
}

pub(crate) const QUERIES: [NamedQuery; 12] = [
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

const fn query(name: &'static str, step: &'static str, text: &'static str) -> NamedQuery {
    NamedQuery { name, step, text }
}

/// Times and last results, in the order of [`QUERIES`].
#[derive(Default)]
pub(crate) struct Timings {
    times: [Vec<Duration>; QUERIES.len()],
    pub(crate) results: [Option<QueryResult>; QUERIES.len()],
}

impl Timings {
    /// Runs all queries in turns. `goes_on` gets the number of finished rounds.
    pub(crate) fn measure(address: SocketAddr, goes_on: impl Fn(usize) -> bool) -> Result<Self> {
        let client = connect(address)?;
        let trace = oldest_trace(&client)?;
        let mut timings = Self::default();
        while goes_on(timings.times[0].len()) {
            for (number, query) in QUERIES.iter().enumerate() {
                let start = Instant::now();
                let body =
                    ask(&client, &query.text.replace("TRACE", &trace), query.step, Direction::Backward)?;
                timings.times[number].push(start.elapsed());
                timings.results[number] = Some(body.decode()?.result);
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

fn oldest_trace(client: &BlockingClient) -> Result<String> {
    let text = r#"{app="checkout"} | json | line_format "{{.trace_id}}""#;
    if let QueryResult::Streams(streams) = ask(client, text, "1h", Direction::Forward)?.decode()?.result
        && let Some((_, trace)) = streams.first().and_then(|stream| stream.lines.first())
    {
        return Ok(trace.clone());
    }
    Err("the lines have no trace id".into())
}

fn ask(client: &BlockingClient, text: &str, step: &str, direction: Direction) -> Result<Json<QueryResponse>> {
    let query = Query {
        step: Some(step.to_owned()),
        direction: Some(direction),
        skips_cache: true,
        ..Query::new(text)
    };
    Ok(client
        .wait(client.query_range(&query, &TimeRange::new(START_SECONDS, START_SECONDS + DAY_SECONDS)))?)
}
