//! Tests large responses: they are streamed within limits and stop when the client disconnects.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::body::Body;
use bytes::Bytes;
use http::Request;
use http_body_util::BodyExt;
use larch_proto::{EntryBatch, Piece, ResultEntry, ResultLabels, ResultPart};
use larch_types::Timestamp;

use super::answers::pairs;
use super::harness::{Reply, TestFrontend, done, with_default_frontend};

const ROWS: usize = 400;
const LINE_BYTES: usize = 5000;
/// One buffered part, one more row, and the JSON around rows.
const LARGEST_FRAME: usize = (64 << 10) + 2 * LINE_BYTES;

/// A line that counts when it is dropped.
struct Line {
    text: Vec<u8>,
    gone: Arc<AtomicUsize>,
}

impl AsRef<[u8]> for Line {
    fn as_ref(&self) -> &[u8] {
        &self.text
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        self.gone.fetch_add(1, Ordering::Relaxed);
    }
}

fn rows(gone: &Arc<AtomicUsize>) -> ResultPart {
    let labels = ResultLabels { stream: pairs(&[("app", "x")]), ..ResultLabels::default() };
    let entry = |number: usize| {
        let text = format!("{number} {}", "y".repeat(LINE_BYTES)).into_bytes();
        let line = Bytes::from_owner(Line { text, gone: Arc::clone(gone) });
        let timestamp = Timestamp::from_secs(1000 + ROWS as i64 - number as i64);
        ResultEntry { stream: 0, labels: 0, timestamp, line }
    };
    let entries = (0..ROWS).map(entry).collect();
    ResultPart::Entries(EntryBatch { places: Vec::new(), streams: Vec::new(), labels: vec![labels], entries })
}

fn request(encoding: &str) -> Request<Body> {
    let uri = format!("/loki/api/v1/query_range?query=%7Bapp%3D%22x%22%7D&limit={ROWS}");
    let request = Request::get(uri).header("x-scope-orgid", "acme").header("accept-encoding", encoding);
    request.body(Body::empty()).unwrap()
}

/// Runs a test with rows that are counted when they are dropped.
fn with_rows(test: impl AsyncFnOnce(TestFrontend, Arc<AtomicUsize>)) {
    with_default_frontend(async |frontend| {
        let gone = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&gone);
        frontend.worker(1, 1, move |_: &Piece| Reply::Parts(vec![rows(&count), done()]));
        test(frontend, gone).await;
    });
}

#[test]
fn releases_rows_while_streaming() {
    with_rows(async |frontend, gone| {
        let response = frontend.respond(request("identity")).await;
        assert_eq!(response.status(), 200);
        assert!(!response.headers().contains_key("content-length"));
        let mut body = response.into_body();
        let mut text = Vec::new();
        while let Some(frame) = body.frame().await {
            let piece = frame.unwrap().into_data().unwrap();
            assert!(piece.len() <= LARGEST_FRAME, "{}", piece.len());
            text.extend_from_slice(&piece);
            // Serialized rows are in memory only as text.
            let written = text.len() / (LINE_BYTES + 100);
            assert!(gone.load(Ordering::Relaxed) >= written.min(ROWS), "{written}");
        }
        let answer: serde_json::Value = serde_json::from_slice(&text).unwrap();
        let values = answer["data"]["result"][0]["values"].as_array().unwrap();
        assert_eq!(values.len(), ROWS);
        let packed = frontend.ask(request("gzip")).await;
        assert_eq!(packed.header("content-encoding"), "gzip");
        let mut unpacked = Vec::new();
        std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(&packed.body[..]), &mut unpacked)
            .unwrap();
        let unpacked: serde_json::Value = serde_json::from_slice(&unpacked).unwrap();
        assert_eq!(unpacked["data"]["result"], answer["data"]["result"]);
    });
}

#[test]
fn stops_serializing_when_the_client_disconnects() {
    for encoding in ["identity", "gzip"] {
        with_rows(async |frontend, gone| {
            let mut body = frontend.respond(request(encoding)).await.into_body();
            body.frame().await.unwrap().unwrap();
            let written = gone.load(Ordering::Relaxed);
            assert!(written < ROWS, "{encoding}: {written}");
            drop(body);
            assert_eq!(gone.load(Ordering::Relaxed), ROWS, "{encoding}: nothing is held for it");
        });
    }
}
