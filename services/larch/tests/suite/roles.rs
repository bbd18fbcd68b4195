//! Starts the binary of each role.

use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use larch_testkit::process::{ServerProcess, with_config};
use tokio_tungstenite::tungstenite::{Message, client};

/// A file for all roles has the blocks of other roles, and may name another target.
const SHARED: &str = "target: all\ncommon: {path_prefix: ./data}\ningester: {}\nruler: {}\nfrontend: {}\n";

fn start(binary: &str, role: &str, folder: &Path) -> ServerProcess {
    let mut command = with_config(Command::new(binary), folder, SHARED);
    command.arg(format!("-target={role}"));
    let larch = ServerProcess::start(command);
    assert_eq!(larch.get_until("/ready", |answer| answer.status == 200).body, "ready\n");
    larch
}

#[test]
fn each_binary_starts_and_stops() {
    for (role, binary) in [
        ("compactor", env!("CARGO_BIN_EXE_larch-compactor")),
        ("distributor", env!("CARGO_BIN_EXE_larch-distributor")),
        ("index-gateway", env!("CARGO_BIN_EXE_larch-index-gateway")),
        ("ingester", env!("CARGO_BIN_EXE_larch-ingester")),
        ("querier", env!("CARGO_BIN_EXE_larch-querier")),
        ("query-frontend", env!("CARGO_BIN_EXE_larch-query-frontend")),
        ("ruler", env!("CARGO_BIN_EXE_larch-ruler")),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let larch = start(binary, role, folder.path());
        let services = larch.get("/services").body;
        assert!(services.lines().any(|line| line == format!("{role} => Running")), "{services}");
        let (status, log) = larch.stop();
        assert!(status.success(), "{log:#?}");
    }
}

#[test]
fn a_distributor_alone_checks_pushes() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start(env!("CARGO_BIN_EXE_larch-distributor"), "distributor", folder.path());
    let json = [("Content-Type", "application/json"), ("X-Scope-OrgID", "acme")];
    let pushed = larch.request("POST", "/loki/api/v1/push", &json, "{}");
    let text = "error at least one valid stream is required for ingestion\n";
    assert_eq!((pushed.status, pushed.body.as_str()), (422, text));
    let pushed = larch.request("POST", "/api/prom/push", &json[..1], "{}");
    assert_eq!((pushed.status, pushed.body.as_str()), (401, "no org id\n"));
    assert_eq!(larch.request("GET", "/loki/api/v1/push", &json, "").status, 405);
    let (status, log) = larch.stop();
    assert!(status.success(), "{log:#?}");
}

/// An open websocket does not delay the shutdown, and the client learns why its tail ends.
#[test]
fn tails_are_websockets() {
    let folder = tempfile::tempdir().expect("a folder");
    let binary = Command::new(env!("CARGO_BIN_EXE_larch-querier"));
    let command = with_config(binary, folder.path(), "auth_enabled: false\ncommon: {path_prefix: ./data}\n");
    let larch = ServerProcess::start(command);
    larch.get_until("/ready", |answer| answer.status == 200);
    let url = format!("ws://{}/loki/api/v1/tail?query=%7Bapp%3D%22a%22%7D", larch.address());
    let stream = TcpStream::connect(larch.address()).expect("a connection");
    let (mut socket, _) = client(url, stream).expect("a websocket");
    let reason = loop {
        match socket.read().expect("a message") {
            Message::Close(Some(frame)) => break frame.reason.to_string(),
            Message::Ping(_) => {}
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(reason, "empty ring: there is no ingester to ask");
    let refused = larch.get("/loki/api/v1/tail?query=%7Bapp%3D%22a%22%7D");
    assert_eq!((refused.status, refused.body.as_str()), (400, "Bad Request\n"));
    let (status, log) = larch.stop();
    assert!(status.success(), "{log:#?}");
}
