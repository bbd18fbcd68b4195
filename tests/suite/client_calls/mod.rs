//! Sends the requests of real clients, with their parameters and headers, to the built binary.

mod canary;
mod collector;
mod drilldown;
mod grafana;
mod logcli;
mod lokitool;
mod shippers;
mod tail;

use larch_testkit::http::{HttpResponse, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{gunzip, push_streams, start_larch};
use larch_types::Timestamp;
use serde_json::Value;

const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
";

/// A server and one kind of client.
struct TestServer {
    _folder: tempfile::TempDir,
    larch: ServerProcess,
    /// Headers of every request.
    headers: Vec<(&'static str, &'static str)>,
}

impl TestServer {
    fn start(settings: &str, headers: &[(&'static str, &'static str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let larch = start_larch(folder.path(), settings);
        Self { _folder: folder, larch, headers: headers.to_vec() }
    }

    fn get(&self, path: &str, parameters: &[(&str, &str)]) -> HttpResponse {
        self.larch.request("GET", &with_query(path, parameters.iter().copied()), &self.headers, "")
    }

    /// Returns the decompressed and parsed body of a successful response.
    #[track_caller]
    fn json(&self, path: &str, parameters: &[(&str, &str)]) -> Value {
        let answer = self.get(path, parameters);
        assert_eq!(answer.status, 200, "{path} {parameters:?}: {answer:?}");
        assert_eq!(answer.header("content-type"), Some("application/json; charset=UTF-8"), "{answer:?}");
        let text = text_of(&answer);
        serde_json::from_str(&text).expect(&text)
    }

    /// Returns `data.result` of a response.
    #[track_caller]
    fn result(&self, path: &str, parameters: &[(&str, &str)]) -> Value {
        self.json(path, parameters)["data"]["result"].take()
    }

    fn push(&self, streams: &[Value]) {
        push_streams(&self.larch, None, streams);
    }

    fn stop(self) {
        self.larch.stop();
    }
}

fn text_of(answer: &HttpResponse) -> String {
    if answer.header("content-encoding") == Some("gzip") {
        return String::from_utf8(gunzip(&answer.bytes)).expect("UTF-8");
    }
    answer.body.clone()
}

/// Returns the time some seconds earlier, in nanoseconds.
fn before(time: Timestamp, seconds: i64) -> i64 {
    time.nanos() - seconds * 1_000_000_000
}
