//! Client that pushes lines to a release and counts them.
//!
//! It goes through the proxy of the API server, which picks a ready pod of the Service for each request. A forwarded
//! port would end with its pod.

use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::thread::{scope, sleep};
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{Daemon, free_address, now, query};
use crate::failure::Failure;
use crate::http::call;

/// Streams of each push, with one line each.
const STREAMS: u64 = 20;

const PAUSE: Duration = Duration::from_millis(200);

/// Time for Kubernetes to add a ready pod to its Service.
const SERVICE_DELAY: Duration = Duration::from_secs(10);

/// Whether requests may fail during a step. An answer must never be wrong.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Failures {
    Allowed,
    Forbidden,
}

pub(super) struct Client {
    _proxy: Daemon,
    address: SocketAddr,
    /// Path of the namespace's Services in the proxy.
    services: String,
    pub(super) scheme: &'static str,
    acknowledged: u64,
    /// A push that failed. It may be stored all the same, so it is repeated until it succeeds, as an agent would.
    unacknowledged: Option<String>,
}

impl Client {
    pub(super) fn connect(namespace: &str) -> Result<Self, Failure> {
        let address = free_address()?;
        let services = format!("/api/v1/namespaces/{namespace}/services");
        let mut kubectl = Command::new("kubectl");
        kubectl.args([
            "proxy",
            &format!("--port={}", address.port()),
            &format!("--accept-paths=^{services}/"),
        ]);
        let proxy = Daemon::start(kubectl.stdout(Stdio::null()))?;
        Ok(Self { _proxy: proxy, address, services, scheme: "http", acknowledged: 0, unacknowledged: None })
    }

    /// Pushes and queries while a step runs. Afterwards, a push must work and all lines must be there.
    pub(super) fn during(
        &mut self,
        name: &str,
        failures: Failures,
        step: impl FnOnce() -> Result<(), Failure> + Send,
    ) -> Result<(), Failure> {
        let start = now();
        let mut rounds = 0;
        let mut failed = 0;
        let mut slowest = Duration::ZERO;
        let seconds = || now().saturating_sub(start).as_secs();
        let load = scope(|scope| {
            let step = scope.spawn(step);
            let mut ended = None;
            loop {
                let sent = now();
                ended = ended.or(step.is_finished().then_some(sent));
                let errors = self.push_and_count()?;
                rounds += 1;
                failed += errors.len();
                slowest = slowest.max(now().saturating_sub(sent));
                let is_overdue = ended.is_some_and(|ended| sent > ended + SERVICE_DELAY);
                match errors.into_iter().next() {
                    Some(error) if failures == Failures::Forbidden || is_overdue => {
                        // A failed step is the likely cause.
                        let at = seconds();
                        step.join().map_err(|_| Failure::new("it panicked"))??;
                        return Err(Failure::new(format!("after {at} s: {error}")));
                    }
                    None if ended.is_some() => {
                        return step.join().map_err(|_| Failure::new("it panicked"))?;
                    }
                    _ => sleep(PAUSE),
                }
            }
        });
        load.map_err(|failure| Failure::new(format!("{name}: {failure}")))?;
        println!(
            "ok: {name}: {} s, {failed} of {} requests failed, slowest push and query {slowest:.1?}, all {} lines",
            seconds(),
            2 * rounds,
            self.acknowledged
        );
        Ok(())
    }

    /// Moves the lines of one process behind the Service to its store.
    pub(super) fn flush(&self) -> Result<(), Failure> {
        call(self.address, "POST", &self.path("/flush/all"), "").map(drop)
    }

    /// Sum of the samples of a metric, in one process behind the Service.
    pub(super) fn metric(&self, name: &str) -> Result<f64, Failure> {
        let page = call(self.address, "GET", &self.path("/metrics"), "")?;
        let samples = page.lines().filter(|line| line.split([' ', '{']).next() == Some(name));
        Ok(samples.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
    }

    /// Up to 5,000 lines of the last hour.
    pub(super) fn lines(&self, expression: &str) -> Result<Vec<String>, Failure> {
        let streams =
            query(self.address, &self.path("/loki/api/v1/query_range?since=1h&limit=5000&"), expression)?;
        let rows = streams.iter().filter_map(|stream| stream["values"].as_array()).flatten();
        Ok(rows.filter_map(|row| row[1].as_str().map(str::to_owned)).collect())
    }

    /// Returns the errors of the two requests, and fails for a wrong answer.
    fn push_and_count(&mut self) -> Result<Vec<Failure>, Failure> {
        let mut errors = Vec::new();
        let body = self.unacknowledged.take().unwrap_or_else(|| push_body(self.acknowledged));
        match call(self.address, "POST", &self.path("/loki/api/v1/push"), &body) {
            Ok(_) => self.acknowledged += STREAMS,
            Err(error) => {
                errors.push(error);
                self.unacknowledged = Some(body);
            }
        }
        let path = self.path(&format!("/loki/api/v1/query?time={}&", (now() + PAUSE).as_nanos()));
        match query(self.address, &path, r#"sum(count_over_time({app="test"}[3h]))"#) {
            Ok(series) => {
                let found = series.first().and_then(|series| series["value"][1].as_str()).unwrap_or("0");
                let most = self.acknowledged + if self.unacknowledged.is_some() { STREAMS } else { 0 };
                if !found.parse().is_ok_and(|found: u64| (self.acknowledged..=most).contains(&found)) {
                    return Err(Failure::new(format!(
                        "a query counts {found} of {} lines",
                        self.acknowledged
                    )));
                }
            }
            Err(error) => errors.push(error),
        }
        Ok(errors)
    }

    fn path(&self, path: &str) -> String {
        format!("{}/{}:larch:3100/proxy{path}", self.services, self.scheme)
    }
}

fn push_body(earlier: u64) -> String {
    let values = json!([[now().as_nanos().to_string(), format!("line after {earlier} others")]]);
    let stream =
        |number: u64| json!({"stream": {"app": "test", "part": number.to_string()}, "values": values});
    json!({"streams": (0..STREAMS).map(stream).collect::<Vec<Value>>()}).to_string()
}
