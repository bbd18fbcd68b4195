//! A client that pushes numbered lines and checks every answer against what it has pushed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use http::Request;
use larch_runtime::Random;
use larch_testkit::http::with_query;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::disks::Rows;
use super::machine::Machine;

pub(crate) const TENANTS: [&str; 2] = ["acme", "o'neill"];

/// A midnight some days before the simulation starts. Rows lie on both sides, so that a flush writes two files.
const MIDNIGHT: u64 = 1_766_793_600;

/// Enough streams to reach every primary.
pub(crate) const STREAMS: u64 = 24;

/// Clones share the model.
#[derive(Clone, Default)]
pub(crate) struct Client {
    models: Arc<Mutex<[Model; 2]>>,
    /// Whether three rows in a row have the same stream and time.
    pub(crate) has_ties: bool,
    /// Follows the number in the line of [`LARGE_ROW`].
    filler: Arc<str>,
}

/// The row that can be too large for a segment inside the catalog.
const LARGE_ROW: u64 = 2;

/// The number of all expired rows.
const EXPIRED: u64 = u64::MAX;

/// Log queries with the same result. Ingesters answer the first two with rows, and the others with sealed chunks.
pub(crate) const SEARCHES: [(&str, &str); 4] =
    [("", "backward"), (r#"|= "<""#, "forward"), (r#"!= "<>""#, "backward"), (r#"!= "<>""#, "forward")];

/// A way to add up all rows of a tenant.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Total {
    path: &'static str,
    query: &'static str,
    /// Where the sum is in the response; `*` stands for all items of a list.
    place: &'static str,
    is_bytes: bool,
}

const SAMPLES: &str = "/data/result*/value/1";

/// Histograms can answer those without a filter.
pub(crate) const TOTALS: [Total; 8] = [
    total("query", r#"sum(count_over_time({app!=""}[10m]))"#, SAMPLES, false),
    total("query", r#"sum(count_over_time({app!=""} |= "<" [10m]))"#, SAMPLES, false),
    total("query", r#"600 * rate({app!=""}[10m])"#, SAMPLES, false),
    total("query", r#"sum(bytes_over_time({app!=""}[10m]))"#, SAMPLES, true),
    total("query", r#"bytes_over_time({app!=""} |= "<" [10m])"#, SAMPLES, true),
    total("index/volume", r#"{app!=""}"#, SAMPLES, true),
    total("index/stats", r#"{app!=""}"#, "/entries", false),
    total("index/stats", r#"{app!=""}"#, "/bytes", true),
];

const fn total(path: &'static str, query: &'static str, place: &'static str, is_bytes: bool) -> Total {
    Total { path, query, place, is_bytes }
}

/// The rows of one tenant. A row's number determines its stream, time and line.
#[derive(Default)]
struct Model {
    /// All rows below this number were sent.
    sent: u64,
    acknowledged: BTreeSet<u64>,
    /// Rows of delete requests, and those of accepted ones.
    maybe_deleted: BTreeSet<u64>,
    deleted: BTreeSet<u64>,
    /// The first rows of the pushes that had each row.
    pushes: BTreeMap<u64, Vec<u64>>,
    pushed_bytes: u64,
    /// Pairs of rows with the same time, in the order of an earlier answer.
    ties: BTreeSet<(u64, u64)>,
}

impl Model {
    /// Checks the order of two rows with the same stream and time. A repeated push may move a row, because the clocks of
    /// distributors differ.
    fn check_tie(&mut self, first: u64, second: u64) {
        if let ([one], [other]) = (&self.pushes[&first][..], &self.pushes[&second][..]) {
            assert!(
                one != other || first < second,
                "rows {first} and {second} are not in the order of their push"
            );
            assert!(!self.ties.contains(&(second, first)), "rows {first} and {second} have changed places");
            self.ties.insert((first, second));
        }
    }
}

impl Client {
    /// Fills one row with text that does not compress, so that its segments get objects of their own.
    pub(crate) fn add_large_row(&mut self, random: &Random) {
        self.filler =
            (0..360_000).map(|_| char::from(b'?' + random.below(64) as u8)).collect::<String>().into();
    }

    /// Pushes new rows. Returns whether they were acknowledged.
    pub(crate) async fn push(&self, gateway: &Router, tenant: usize, count: u64) -> bool {
        let first = self.models.lock()[tenant].sent;
        self.models.lock()[tenant].sent += count;
        self.push_rows(gateway, tenant, first..first + count).await
    }

    /// Pushes the last rows again, as a client does after an error.
    pub(crate) async fn repeat(&self, gateway: &Router, tenant: usize, count: u64) -> bool {
        let end = self.models.lock()[tenant].sent;
        end == 0 || self.push_rows(gateway, tenant, end.saturating_sub(count)..end).await
    }

    async fn push_rows(&self, gateway: &Router, tenant: usize, rows: std::ops::Range<u64>) -> bool {
        let mut lines = Vec::new();
        for row in rows.clone() {
            let model = &mut self.models.lock()[tenant];
            let line = self.line(row);
            model.pushes.entry(row).or_default().push(rows.start);
            model.pushed_bytes += line.len() as u64;
            lines.push((if self.has_ties { row / 3 } else { row }, line));
        }
        let status = push_lines(gateway, tenant, lines).await;
        assert!(status == 204 || status == 429 || status >= 500, "{status}");
        if status == 204 {
            self.models.lock()[tenant].acknowledged.extend(rows);
        }
        status == 204
    }

    /// Deletes a row, which need not exist yet.
    pub(crate) async fn delete(&self, compactor: &Router, tenant: usize, row: u64) {
        self.models.lock()[tenant].maybe_deleted.insert(row);
        let path = with_range("/loki/api/v1/delete", &format!(r#"{{app!=""}} |= "<{row}>""#));
        if send(compactor, Request::post(path), TENANTS[tenant], String::new()).await.0 == 204 {
            self.models.lock()[tenant].deleted.insert(row);
        }
    }

    /// Returns the rows, or the text of a server error. Panics if the answer is wrong. `search` is an index in [`SEARCHES`].
    pub(crate) async fn query(
        &self,
        gateway: &Router,
        tenant: usize,
        search: usize,
    ) -> Result<BTreeSet<u64>, String> {
        let acknowledged = self.models.lock()[tenant].acknowledged.clone();
        let deleted = self.models.lock()[tenant].deleted.clone();
        let (filter, direction) = SEARCHES[search];
        let path = with_range("/loki/api/v1/query_range", &format!(r#"{{app!=""}} {filter}"#))
            + "&limit=5000&direction="
            + direction;
        let mut found = BTreeSet::new();
        for stream in get(gateway, tenant, path).await?["data"]["result"].as_array().expect("streams") {
            let mut values: Vec<&Value> = stream["values"].as_array().expect("values").iter().collect();
            if direction == "backward" {
                values.reverse();
            }
            assert!(values.is_sorted_by_key(|value| value[0].as_str()), "rows are not sorted by time");
            let row_of = |value: &Value| number_of(value[1].as_str().expect("a line").as_bytes());
            for (place, value) in values.iter().enumerate() {
                let row = row_of(value);
                assert!(found.insert(row), "row {row} is returned twice");
                assert!(value[1] == self.line(row), "row {row} has changed");
                for earlier in values[..place].iter().filter(|earlier| earlier[0] == value[0]) {
                    self.models.lock()[tenant].check_tie(row_of(earlier), row);
                }
            }
        }
        let model = &self.models.lock()[tenant];
        let lost: Vec<_> =
            acknowledged.difference(&found).filter(|row| !model.maybe_deleted.contains(row)).collect();
        assert!(lost.is_empty(), "acknowledged rows of {} are missing: {lost:?}", TENANTS[tenant]);
        assert!(found.is_disjoint(&deleted), "deleted rows are returned: {deleted:?}");
        assert!(found.iter().all(|row| *row < model.sent), "unknown or expired rows are returned");
        Ok(found)
    }

    /// Like [`Client::query`], for a sum over all rows.
    pub(crate) async fn total(&self, gateway: &Router, tenant: usize, total: Total) -> Result<u64, String> {
        let acknowledged = self.models.lock()[tenant].acknowledged.clone();
        let deleted = self.models.lock()[tenant].deleted.clone();
        let path = with_range(&format!("/loki/api/v1/{}", total.path), total.query);
        let sum =
            sum_at(&get(gateway, tenant, format!("{path}&time={}", MIDNIGHT + 300)).await?, total.place);
        let model = &self.models.lock()[tenant];
        let least = self.sum(total, acknowledged.difference(&model.maybe_deleted).copied());
        let possible = least..=self.sum(total, (0..model.sent).filter(|row| !deleted.contains(row)));
        assert!(
            possible.contains(&sum),
            "{total:?} of {} is {sum}, but {possible:?} are possible",
            TENANTS[tenant]
        );
        Ok(sum)
    }

    /// The right answer if the tenant has these rows.
    pub(crate) fn sum(&self, total: Total, rows: impl Iterator<Item = u64>) -> u64 {
        rows.map(|row| if total.is_bytes { self.line(row).len() as u64 } else { 1 }).sum()
    }

    /// The acknowledged rows that nobody tried to delete.
    pub(crate) fn durable_rows(&self, tenant: usize) -> Rows {
        let model = &self.models.lock()[tenant];
        model.acknowledged.difference(&model.maybe_deleted).map(|row| (tenant, *row)).collect()
    }

    pub(crate) fn may_vanish(&self, tenant: usize, row: u64) -> bool {
        row == EXPIRED || self.models.lock()[tenant].maybe_deleted.contains(&row)
    }

    /// The number of the next new row.
    pub(crate) fn next_row(&self, tenant: usize) -> u64 {
        self.models.lock()[tenant].sent
    }

    pub(crate) fn pushed_bytes(&self) -> u64 {
        self.models.lock().iter().map(|model| model.pushed_bytes).sum()
    }

    fn line(&self, row: u64) -> String {
        format!("<{row}>{}", if row == LARGE_ROW { &self.filler } else { "" })
    }
}

/// The number at the start of a line.
pub(crate) fn number_of(line: &[u8]) -> u64 {
    let digits = line[1..].split(|byte| *byte == b'>').next().expect("a number");
    String::from_utf8_lossy(digits).parse().expect("a number")
}

/// Pushes rows without telling the model. Returns the status.
pub(crate) async fn push_lines(gateway: &Router, tenant: usize, lines: Vec<(u64, String)>) -> u16 {
    let mut streams = Vec::new();
    for (row, line) in lines {
        let time = format!("{}000000000", MIDNIGHT - 100 + row * 37 % 200);
        streams.push(json!({"stream": {"app": format!("{}-app", row % STREAMS)}, "values": [[time, line]]}));
    }
    push_streams(gateway, TENANTS[tenant], streams).await
}

/// Pushes a row that is days past its retention, so no query may return it.
pub(crate) async fn push_expired(gateway: &Router, tenant: usize) -> bool {
    let value = [format!("{MIDNIGHT}000000000"), format!("<{EXPIRED}>")];
    push_streams(gateway, TENANTS[tenant], vec![json!({"stream": {"app": "expired"}, "values": [value]})])
        .await
        == 204
}

/// Pushes one row to each stream of a tenant that the model does not know.
pub(crate) async fn push_tiny_streams(gateway: &Router, tenant: &str, streams: u64) -> u16 {
    let stream = |pod: u64| json!({"stream": {"pod": pod.to_string()}, "values": [[format!("{MIDNIGHT}000000000"), "started"]]});
    push_streams(gateway, tenant, (0..streams).map(stream).collect()).await
}

async fn push_streams(gateway: &Router, tenant: &str, streams: Vec<Value>) -> u16 {
    let request = Request::post("/loki/api/v1/push").header("content-type", "application/json");
    send(gateway, request, tenant, json!({"streams": streams}).to_string()).await.0
}

pub(crate) async fn post(machine: &Machine, path: &str) {
    let (status, text) = send(&machine.process().http, Request::post(path), TENANTS[0], String::new()).await;
    assert_eq!(status, 204, "{path}: {text}");
}

fn with_range(path: &str, query: &str) -> String {
    let start = (MIDNIGHT - 300).to_string();
    let end = (MIDNIGHT + 300).to_string();
    with_query(path, [("query", query), ("start", &start), ("end", &end)])
}

fn sum_at(body: &Value, place: &str) -> u64 {
    if let Some((list, inner)) = place.split_once('*') {
        return body
            .pointer(list)
            .and_then(Value::as_array)
            .expect("a list")
            .iter()
            .map(|item| sum_at(item, inner))
            .sum();
    }
    let number = body.pointer(place).expect("a number").to_string();
    number.trim_matches('"').parse::<f64>().expect("a number").round() as u64
}

async fn get(gateway: &Router, tenant: usize, path: String) -> Result<Value, String> {
    let (status, text) = send(gateway, Request::get(path), TENANTS[tenant], String::new()).await;
    if status >= 500 {
        return Err(text);
    }
    Ok(serde_json::from_str(&text).expect(&text))
}

async fn send(router: &Router, request: http::request::Builder, tenant: &str, body: String) -> (u16, String) {
    let request = request.header("x-scope-orgid", tenant).body(Body::from(body)).expect("a request");
    let response = router.clone().oneshot(request).await.expect("a response");
    let status = response.status().as_u16();
    assert!(status != 503 || response.headers().contains_key("retry-after"));
    let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
    (status, String::from_utf8_lossy(&body).into_owned())
}
