//! Sends pushes and queries to Larch or to VictoriaLogs, with the same client.

use std::net::SocketAddr;
use std::ops::Range;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use larch_client::with_query;
use larch_testkit::http::build_request;
use prost::bytes::Bytes;

use super::dataset::Workload;
use super::query::{Kind, Query};
use crate::Result;
use crate::server::connect;

/// VictoriaLogs accepts only numbers as tenants.
const TENANT: (&str, &str) = ("x-scope-orgid", "0");

const NO_CACHE: (&str, &str) = ("cache-control", "no-cache");

/// A server may refuse a push for a minute.
const PUSH_PAUSE: Duration = Duration::from_millis(100);
const PUSH_TRIES: usize = 600;

#[derive(Clone, Copy)]
pub(super) struct Target {
    pub(super) address: SocketAddr,
    pub(super) is_peer: bool,
}

pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) body: Bytes,
    /// From connecting until the last byte of the body.
    pub(super) millis: f64,
}

impl Target {
    /// Asks for a range of seconds. Larch bypasses its result cache, and the peer has none.
    pub(super) fn ask(self, query: &Query, range: &Range<u64>) -> Result<Answer> {
        let limit = if let Kind::Logs(limit) = query.kind { Some(limit) } else { None };
        let mut parameters = vec![("start", range.start.to_string()), ("end", range.end.to_string())];
        let path = if self.is_peer {
            parameters.push(("query", query.logsql.clone()));
            parameters.extend(limit.map(|limit| ("limit", limit.to_string())));
            "/select/logsql/query".to_owned()
        } else {
            parameters.push(("query", query.logql.clone()));
            parameters.push(("step", query.step.to_string()));
            parameters.push(("limit", limit.unwrap_or(1000).to_string()));
            format!("/loki/api/v1/{}", query.endpoint())
        };
        let path = with_query(&path, parameters.iter().map(|(name, value)| (*name, value.as_str())));
        let headers = [TENANT, NO_CACHE, ("x-loki-response-encoding-flags", "categorize-labels")];
        self.send("GET", &path, &headers, b"")
    }

    /// Asks Larch for a range of seconds.
    pub(super) fn ask_sql(self, statement: &str, range: &Range<u64>) -> Result<Answer> {
        let start = range.start.to_string();
        let end = range.end.to_string();
        let path = with_query("/larch/api/v1/sql", [("query", statement), ("start", &start), ("end", &end)]);
        self.send("GET", &path, &[TENANT, NO_CACHE], b"")
    }

    /// Repeats a push while the server is overloaded, as agents do. Returns the milliseconds of all tries.
    pub(super) fn push(self, workload: Workload, body: &[u8]) -> Result<f64> {
        let path = match (self.is_peer, workload) {
            (false, _) => "/loki/api/v1/push",
            (true, Workload::Fleet) => "/insert/loki/api/v1/push?_msg_field=msg",
            (true, Workload::Dense) => "/insert/loki/api/v1/push",
        };
        let mut millis = 0.0;
        for _ in 0..PUSH_TRIES {
            let answer =
                self.send("POST", path, &[TENANT, ("content-type", "application/x-protobuf")], body)?;
            millis += answer.millis;
            if !matches!(answer.status, 429 | 503) {
                answer.success()?;
                return Ok(millis);
            }
            sleep(PUSH_PAUSE);
            millis += PUSH_PAUSE.as_secs_f64() * 1000.0;
        }
        Err(format!("{} has refused a push {PUSH_TRIES} times", self.address).into())
    }

    /// Sends a request without a body, which must succeed.
    pub(super) fn call(self, method: &str, path: &str) -> Result<String> {
        let answer = self.send(method, path, &[TENANT], b"")?;
        Ok(String::from_utf8_lossy(answer.success()?).into_owned())
    }

    /// Each request has its own connection, so that none is closed for being idle while another server has its turn.
    fn send(self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Result<Answer> {
        let client = connect(self.address)?;
        let request = build_request(method, path, headers, body);
        let start = Instant::now();
        let response = client.wait(client.send(request))?;
        let millis = start.elapsed().as_secs_f64() * 1000.0;
        Ok(Answer { status: response.status().as_u16(), body: response.into_body(), millis })
    }
}

impl Answer {
    /// Returns the body, or an error with its first line.
    pub(super) fn success(&self) -> Result<&[u8]> {
        if self.status / 100 == 2 {
            return Ok(&self.body[..]);
        }
        let text = String::from_utf8_lossy(&self.body);
        Err(format!("status {}: {:.200}", self.status, text.lines().next().unwrap_or_default()).into())
    }
}

/// Runs `work` with each number below `count` on its own thread. Returns all results, or the first error.
pub(super) fn in_parallel<T: Send>(count: usize, work: impl Fn(usize) -> Result<T> + Sync) -> Result<Vec<T>> {
    let work = &work;
    scope(|scope| {
        let threads: Vec<_> = (0..count).map(|number| scope.spawn(move || work(number))).collect();
        threads.into_iter().map(|thread| thread.join().map_err(|_| "a client panicked")?).collect()
    })
}
