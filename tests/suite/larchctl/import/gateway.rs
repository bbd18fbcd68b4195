//! Proxies for both servers of an import. They keep their address when the server restarts.

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use larch_testkit::http::{Client, DEADLINE, HttpResponse};
use larch_tests::fake_server::{Request, response, serve};
use parking_lot::{Condvar, Mutex};
use serde_json::{Value, json};

/// All faults occur within so many requests for lines.
pub(super) const FAULT_PERIOD: usize = 40;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Manner {
    /// Hides `/larch/` and adds shard labels.
    Loki,
    /// Also adds warnings, errors and truncated bodies.
    FaultyLoki,
    /// Holds back the answers to imports when [`GatewayState::allowed_imports`] is 0.
    Larch,
}

pub(super) struct Gateway {
    pub(super) address: SocketAddr,
    shared: Arc<(Mutex<GatewayState>, Condvar)>,
}

pub(super) struct GatewayState {
    pub(super) server: SocketAddr,
    /// Requests for lines so far.
    pub(super) reads: usize,
    /// Requests that the server did not answer.
    pub(super) failures: usize,
    pub(super) allowed_imports: usize,
    /// Imports that are stored and wait for their answer. Clearing the list breaks their connections.
    pub(super) held_imports: Vec<TcpStream>,
}

impl Gateway {
    pub(super) fn start(server: SocketAddr, manner: Manner) -> Self {
        let state = GatewayState {
            server,
            reads: 0,
            failures: 0,
            allowed_imports: usize::MAX,
            held_imports: Vec::new(),
        };
        let shared = Arc::new((Mutex::new(state), Condvar::new()));
        let own = Arc::clone(&shared);
        let address = serve(move |request, client| {
            let response = forward(&own.0, manner, request, client);
            own.1.notify_all();
            response
        });
        Self { address, shared }
    }

    pub(super) fn change<T>(&self, change: impl FnOnce(&mut GatewayState) -> T) -> T {
        change(&mut self.shared.0.lock())
    }

    #[track_caller]
    pub(super) fn wait_until(&self, is_reached: impl Fn(&GatewayState) -> bool) {
        let (state, changed) = &*self.shared;
        assert!(!changed.wait_while_for(&mut state.lock(), |state| !is_reached(state), DEADLINE).timed_out());
    }
}

/// A proxy that lets a test change each successful response. `change` also gets the target of the request.
pub(crate) fn rewriting(
    server: SocketAddr,
    hides_larch: bool,
    change: impl Fn(&str, &mut Value) + Send + Sync + 'static,
) -> SocketAddr {
    serve(move |request, _| {
        let target = &request.target;
        if hides_larch && target.starts_with("/larch/") {
            return response(404, "404 page not found");
        }
        let answer = pass_on(request, server).expect("an answer");
        if answer.status != 200 {
            return response(answer.status, &answer.body);
        }
        let mut body = serde_json::from_str(&answer.body).expect("JSON");
        change(target, &mut body);
        response(200, &body.to_string())
    })
}

fn pass_on(request: &Request, server: SocketAddr) -> std::io::Result<HttpResponse> {
    let headers = Vec::from_iter(request.headers().filter(|(name, _)| *name != "content-length"));
    Client::new(server).send(&request.method, &request.target, &headers, &request.body)
}

fn forward(state: &Mutex<GatewayState>, manner: Manner, request: &Request, client: &TcpStream) -> String {
    let Request { method, target, .. } = request;
    if manner != Manner::Larch && target.starts_with("/larch/") {
        return response(404, "404 page not found");
    }
    let server = state.lock().server;
    let Ok(answer) = pass_on(request, server) else {
        state.lock().failures += 1;
        return response(502, "bad gateway");
    };
    let mut state = state.lock();
    if method == "POST" && answer.status == 204 {
        if state.allowed_imports == 0 {
            state.held_imports.push(client.try_clone().expect("a socket"));
            return String::new();
        }
        state.allowed_imports -= 1;
    }
    if manner == Manner::Larch || answer.status != 200 || !target.contains("/query_range") {
        return response(answer.status, &answer.body);
    }
    state.reads += 1;
    let turn = if manner == Manner::FaultyLoki { state.reads % FAULT_PERIOD } else { 0 };
    drop(state);
    with_fault(turn, with_shards(&answer.body))
}

/// Splits each stream in two.
fn with_shards(body: &str) -> Value {
    let mut body: Value = serde_json::from_str(body).expect("JSON");
    let mut shards = Vec::new();
    for mut stream in std::mem::take(body["data"]["result"].as_array_mut().expect("streams")) {
        let values = std::mem::take(stream["values"].as_array_mut().expect("values"));
        let (even, odd): (Vec<_>, Vec<_>) =
            values.into_iter().partition(|value| value[1].as_str().expect("a line").len() % 2 == 0);
        for (values, names) in
            [(even, ["__stream_shard__", "__time_shard__"]), (odd, ["__backfill__", "__backfill_shard__"])]
        {
            let mut shard = stream.clone();
            shard["values"] = values.into();
            names.into_iter().for_each(|name| shard["stream"][name] = json!("1"));
            shards.push(shard);
        }
    }
    body["data"]["result"] = shards.into();
    body
}

fn with_fault(turn: usize, mut body: Value) -> String {
    if turn % 10 == 6 {
        body["data"]["result"] = json!([]);
        body["warnings"] = json!(["some chunks could not be read"]);
    }
    let body = body.to_string();
    let half = &body[..body.floor_char_boundary(body.len() / 2)];
    match turn {
        3 => response(429, "too many outstanding requests"),
        11 => response(200, &body).replace(&body, half),
        // The length fits, as when a proxy has buffered a broken response.
        19 => response(200, half),
        27 => response(500, "failed to get s3 object"),
        33 => response(504, "request timed out"),
        _ => response(200, &body),
    }
}
