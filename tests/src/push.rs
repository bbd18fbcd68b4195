//! Simple pushes for most tests. Without a tenant, no tenant header is sent.

use std::io;

use larch_testkit::http::{Client, HttpResponse};
use larch_testkit::process::ServerProcess;
use serde_json::{Value, json};

use crate::clock::now;
use crate::encode::{push_request, snappy_literals};

pub const PUSH: &str = "/loki/api/v1/push";

/// Keeps a push of short lines below the default limits of its size.
const ROWS_PER_PUSH: usize = 5_000;

/// A stream for a JSON push. Each row is a time in nanoseconds and a line.
pub fn json_stream<L: AsRef<str>>(labels: &Value, rows: impl IntoIterator<Item = (i64, L)>) -> Value {
    let values = rows.into_iter().map(|(time, line)| json!([time.to_string(), line.as_ref()]));
    json!({"stream": labels, "values": Vec::from_iter(values)})
}

/// Sends one push, which must succeed.
#[track_caller]
pub fn push_streams(larch: &ServerProcess, tenant: Option<&str>, streams: &[Value]) {
    let answer = push_json(&mut larch.client(), tenant, streams).expect("an answer");
    assert_eq!(answer.status, 204, "{}", answer.body);
}

/// Sends any number of rows to one stream. All pushes must succeed.
#[track_caller]
pub fn push_rows<L: AsRef<str>>(
    larch: &ServerProcess,
    tenant: Option<&str>,
    labels: &Value,
    rows: impl IntoIterator<Item = (i64, L)>,
) {
    let mut rows = rows.into_iter().peekable();
    while rows.peek().is_some() {
        push_streams(larch, tenant, &[json_stream(labels, rows.by_ref().take(ROWS_PER_PUSH))]);
    }
}

/// Sends lines to `{app="a"}`. The first has the current time, and each further one is a microsecond older.
#[track_caller]
pub fn push_lines<L: AsRef<str>>(
    larch: &ServerProcess,
    tenant: Option<&str>,
    lines: impl IntoIterator<Item = L>,
) {
    let end = now().nanos();
    let times = (0..).map(|number| end - number * 1_000);
    push_rows(larch, tenant, &json!({"app": "a"}), times.zip(lines));
}

/// Sends a line with the current time to `{app="a"}`, and returns the answer, also a refusal.
pub fn try_push_line(larch: &ServerProcess, tenant: Option<&str>, line: &str) -> HttpResponse {
    let stream = json_stream(&json!({"app": "a"}), [(now().nanos(), line)]);
    push_json(&mut larch.client(), tenant, &[stream]).expect("an answer")
}

/// Pushes streams as JSON, each with `stream` and `values`.
pub fn push_json(client: &mut Client, tenant: Option<&str>, streams: &[Value]) -> io::Result<HttpResponse> {
    let body = json!({"streams": streams}).to_string();
    let mut headers = vec![("content-type", "application/json")];
    headers.extend(tenant.map(|tenant| ("x-scope-orgid", tenant)));
    client.post(PUSH, &headers, body.as_bytes())
}

/// Pushes streams as protobuf, each with `labels` and `entries`, like Promtail.
pub fn push_protobuf(
    client: &mut Client,
    headers: &[(&str, &str)],
    streams: &[Value],
) -> io::Result<HttpResponse> {
    let body = snappy_literals(&push_request(&json!({"streams": streams})));
    let mut all = vec![("content-type", "application/x-protobuf")];
    all.extend_from_slice(headers);
    client.post(PUSH, &all, &body)
}
