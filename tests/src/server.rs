//! Starts a single server, flushes it, and reads its answers.

use std::path::Path;

use larch_testkit::http::HttpResponse;
use larch_testkit::process::{ServerProcess, with_config};
use serde_json::Value;

use crate::binaries::binary;

/// Starts `larch` in a folder, and waits until it is ready.
pub fn start_larch(folder: &Path, settings: &str) -> ServerProcess {
    ServerProcess::start_ready(with_config(binary("larch"), folder, settings))
}

/// Moves the rows of all tenants into the store.
#[track_caller]
pub fn flush_all(larch: &ServerProcess) {
    let answer = larch.request("POST", "/flush/all", &[], "");
    assert_eq!(answer.status, 204, "{answer:?}");
}

/// The lines in the answer to a log query, stream by stream. Panics if the query has failed.
#[track_caller]
pub fn lines_in(answer: &HttpResponse) -> Vec<String> {
    assert_eq!(answer.status, 200, "{}", answer.body);
    let body: Value = serde_json::from_str(&answer.body).expect(&answer.body);
    let mut lines = Vec::new();
    for stream in body["data"]["result"].as_array().expect("streams") {
        for row in stream["values"].as_array().expect("rows") {
            lines.push(row[1].as_str().expect("a line").to_owned());
        }
    }
    lines
}
