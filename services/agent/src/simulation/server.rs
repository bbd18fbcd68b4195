//! A server that merges rows as Larch does: those with equal stream, timestamp, line and metadata are one.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::Response;
use larch_runtime::Env;
use parking_lot::Mutex;
use prost::Message;

use crate::send::Transport;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    pub(super) time: i64,
    pub(super) tenant: String,
    pub(super) labels: String,
    pub(super) line: String,
    metadata: Vec<Vec<u8>>,
}

/// Decides about a push. It stores the rows that it leaves, and answers with a status and a text, or not at all.
type Rule = Box<dyn FnMut(&mut Vec<Row>) -> Option<(u16, &'static str)> + Send>;

pub(super) struct SimServer {
    env: Env,
    pub(super) rows: Mutex<BTreeSet<Row>>,
    rule: Mutex<Option<Rule>>,
    /// Time of a request, and again of its answer.
    pub(super) latency: Mutex<Duration>,
}

#[derive(Message)]
struct Push {
    #[prost(message, repeated, tag = "1")]
    streams: Vec<Stream>,
}

#[derive(Message)]
struct Stream {
    #[prost(string, tag = "1")]
    labels: String,
    #[prost(message, repeated, tag = "2")]
    entries: Vec<Entry>,
}

#[derive(Message)]
struct Entry {
    #[prost(message, required, tag = "1")]
    time: Time,
    #[prost(string, tag = "2")]
    line: String,
    #[prost(bytes = "vec", repeated, tag = "3")]
    metadata: Vec<Vec<u8>>,
}

#[derive(Message)]
struct Time {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int64, tag = "2")]
    nanos: i64,
}

impl SimServer {
    pub(super) fn new(env: Env) -> Self {
        Self {
            env,
            rows: Mutex::default(),
            rule: Mutex::default(),
            latency: Mutex::new(Duration::from_millis(100)),
        }
    }

    pub(super) fn set_rule(
        &self,
        rule: impl FnMut(&mut Vec<Row>) -> Option<(u16, &'static str)> + Send + 'static,
    ) {
        *self.rule.lock() = Some(Box::new(rule));
    }

    pub(super) fn refuse_all(&self, status: u16) {
        self.set_rule(move |rows| {
            rows.clear();
            Some((status, "no"))
        });
    }

    pub(super) fn accept_all(&self) {
        *self.rule.lock() = None;
    }

    /// In the order of their timestamps.
    pub(super) fn lines(&self) -> Vec<String> {
        self.rows.lock().iter().map(|row| row.line.clone()).collect()
    }
}

#[async_trait]
impl Transport for SimServer {
    async fn push(&self, tenant: &str, body: Bytes) -> Result<Response<Bytes>, String> {
        let latency = *self.latency.lock();
        self.env.sleep(latency).await;
        let push = Push::decode(&snap::raw::Decoder::new().decompress_vec(&body).unwrap()[..]).unwrap();
        let mut rows = Vec::new();
        for Stream { labels, entries } in push.streams {
            for Entry { time, line, metadata } in entries {
                let time = time.seconds * 1_000_000_000 + time.nanos;
                rows.push(Row { time, tenant: tenant.to_owned(), labels: labels.clone(), line, metadata });
            }
        }
        let answer = self.rule.lock().as_mut().map_or(Some((204, "")), |rule| rule(&mut rows));
        self.rows.lock().extend(rows);
        self.env.sleep(latency).await;
        let (status, text) = answer.ok_or("connection reset")?;
        Ok(Response::builder().status(status).body(text.into()).unwrap())
    }
}
