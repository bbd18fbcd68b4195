//! The Docker source against a fake daemon, which has podman's whole seconds.

use std::collections::BTreeMap;
use std::convert::Infallible;

use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::routing::get;
use axum::serve::Listener;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, StatusCode};
use larch_types::Timestamp;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::assemble::{Assembler, Cursor};
use super::pieces::Splitter;
use super::*;
use crate::intake::TargetKind;
use crate::sources::harness::{Harness, settings};
use crate::sources::lines::MAX_LINE_BYTES;

/// The stream as in a header, the second, and the text.
type Logged = (u8, i64, &'static str);

const RULES: &str = "[{source_labels: [__meta_docker_container_log_stream], target_label: s},
    {source_labels: [__meta_docker_container_name], regex: /secret, action: drop}]";

fn frame(stream: u8, payload: &str) -> Vec<u8> {
    [&[stream, 0, 0, 0], &(payload.len() as u32).to_be_bytes(), payload.as_bytes()].concat()
}

/// One chunk for each piece from this second on.
fn response(log: &[Logged], since: i64, has_terminal: bool) -> Vec<Vec<u8>> {
    let chunk = |(stream, second, text): &Logged| {
        let payload = format!("{} {text}", jiff::Timestamp::from_second(*second).unwrap());
        if has_terminal { payload.into_bytes() } else { frame(*stream, &payload) }
    };
    log.iter().filter(|piece| piece.1 >= since).map(chunk).collect()
}

/// Reads chunks from a cursor on, and moves it.
fn read(chunks: &[Vec<u8>], has_terminal: bool, cursor: &mut String) -> Vec<String> {
    let mut splitter = Splitter::new(has_terminal);
    let mut pieces = Vec::new();
    chunks.iter().for_each(|chunk| splitter.push(chunk, &mut pieces).unwrap());
    let mut assembler = Assembler::new(Cursor::parse(cursor));
    let lines: Vec<_> = pieces.into_iter().filter_map(|piece| assembler.push(piece)).collect();
    *cursor = assembler.cursor().to_string();
    lines.into_iter().map(|line| line.text).collect()
}

#[test]
fn any_two_interruptions_lose_and_repeat_nothing() {
    let mixed = [
        (1, 10, "same\n"),
        (1, 10, "same\n"),
        (2, 10, "same\n"),
        (2, 10, "slow "),
        (1, 11, "long "),
        (1, 15, "line\n"),
        (1, 15, "same\n"),
        (1, 19, "\n"),
        (2, 19, "end\n"),
        (1, 19, "same\n"),
    ];
    let terminal =
        [(1, 10, "a\r\n"), (1, 10, "long "), (1, 15, "line\r\n"), (1, 15, "a\r\n"), (1, 15, "a\r\n")];
    for (log, has_terminal, lines) in [
        (&mixed[..], false, &["same", "same", "same", "long line", "same", "", "slow end", "same"][..]),
        (&terminal, true, &["a", "long line", "a", "a"]),
    ] {
        for first in 0..=log.len() {
            for second in first..=log.len() {
                let mut cursor = String::new();
                let mut all = Vec::new();
                for end in [first, second, log.len(), log.len()] {
                    let chunks = response(&log[..end], Cursor::parse(&cursor).since, has_terminal);
                    all.extend(read(&chunks, has_terminal, &mut cursor));
                }
                assert_eq!(all, lines, "interrupted after {first} and {second}");
            }
        }
    }
}

#[test]
fn long_lines_of_docker_are_joined_and_cut_however_they_arrive() {
    let part = format!("2026-03-04T05:06:07.000000089Z {}", "x".repeat(16 << 10));
    let end = "2026-03-04T05:06:07.000000089Z !\n";
    let last = "2026-03-04T05:06:08.000000001Z last\n";
    let pieces = [vec![&*part; 2], vec![end], vec![&*part; 40], vec![end, last]].concat();
    for has_terminal in [false, true] {
        let encode = |piece: &&str| if has_terminal { piece.as_bytes().to_vec() } else { frame(1, piece) };
        let whole: Vec<Vec<u8>> = pieces.iter().map(encode).collect();
        let split: Vec<Vec<u8>> = whole.concat().chunks(7).map(<[u8]>::to_vec).collect();
        for chunks in [whole, split] {
            let lines = read(&chunks, has_terminal, &mut String::new());
            assert_eq!(
                lines.iter().map(String::len).collect::<Vec<_>>(),
                [(32 << 10) + 1, MAX_LINE_BYTES, 4]
            );
            assert!(!lines[1].contains('Z'));
        }
    }
}

#[test]
fn survives_mutations() {
    let log = [(1, 10, "a\n"), (2, 11, "b"), (2, 12, "c\n")];
    let [framed, raw] = [false, true].map(|has_terminal| response(&log, 0, has_terminal).concat());
    larch_testkit::fuzz::mutations(&[&framed, &raw], fuzz_docker_logs);
}

#[derive(Clone, Default)]
struct FakeContainer {
    is_running: bool,
    runs: u32,
    is_history: bool,
    is_brief: bool,
    log: Vec<Logged>,
}

#[derive(Default)]
struct Host {
    containers: BTreeMap<String, FakeContainer>,
    /// Filters and `Authorization` of the last list.
    asked: String,
    /// The next request for logs gets no answer.
    is_stuck: bool,
    /// The actions and ids of all events with a text.
    events: Vec<(&'static str, &'static str)>,
    /// Lists of all containers wait, as they do in a busy daemon.
    is_busy: bool,
    /// Numbers of inspections and lists of one container, and of requests for logs.
    descriptions: usize,
    followers: usize,
}

type Daemon = watch::Sender<Host>;

async fn list(
    State(daemon): State<Daemon>,
    Query(query): Query<BTreeMap<String, String>>,
    headers: HeaderMap,
) -> String {
    let is_of_one = query["filters"].contains("\"id\"");
    if !is_of_one {
        drop(daemon.subscribe().wait_for(|host| !host.is_busy).await);
    }
    daemon.send_if_modified(|host| {
        host.descriptions += usize::from(is_of_one);
        host.asked = format!("{} {:?}", query["filters"], headers.get("authorization"));
        false
    });
    let describe = |(name, container): (&String, &FakeContainer)| {
        let networks = json!({"front": {"NetworkID": "n1", "IPAddress": "10.0.0.2"}, "spare": null});
        let ports = json!([{"PrivatePort": 80, "PublicPort": 8080, "IP": "::", "Type": "tcp"}]);
        json!({"Id": name, "Names": [format!("/{name}")], "Labels": {"a.b/c": "d"}, "HostConfig": null,
            "State": if container.is_running { "running" } else { "stopped" }, "Status": container.runs.to_string(),
            "Ports": container.is_running.then_some(ports),
            "NetworkSettings": {"Networks": networks}})
    };
    daemon.borrow().containers.iter().map(describe).collect::<Value>().to_string()
}

async fn inspect(State(daemon): State<Daemon>, Path(id): Path<String>) -> Result<String, StatusCode> {
    let container = daemon.borrow().containers.get(&id).cloned().ok_or(StatusCode::NOT_FOUND)?;
    daemon.send_if_modified(|host| {
        host.descriptions += 1;
        false
    });
    let finished = if container.is_history { "2001-01-01T00:00:00Z" } else { "2200-01-01T00:00:00Z" };
    let state = json!({"Running": container.is_running, "StartedAt": container.runs.to_string(), "FinishedAt": finished});
    Ok(json!({"State": state, "Config": {"Tty": false}, "HostConfig": {"AutoRemove": container.is_brief}})
        .to_string())
}

async fn logs(
    State(daemon): State<Daemon>,
    Path(id): Path<String>,
    Query(query): Query<BTreeMap<String, i64>>,
) -> Result<Body, StatusCode> {
    if daemon.send_if_modified(|host| std::mem::take(&mut host.is_stuck)) {
        return std::future::pending().await;
    }
    let container = daemon.borrow().containers.get(&id).cloned().ok_or(StatusCode::NOT_FOUND)?;
    let since = query["since"];
    let follows = query["follow"] == 1;
    daemon.send_if_modified(|host| {
        host.followers += 1;
        false
    });
    // Like Docker, it answers after the start, and keeps the log open when the container is removed.
    if container.is_brief {
        drop(daemon.subscribe().wait_for(|host| !host.containers.contains_key(&id)).await);
        return Ok(response(&container.log, since, false).concat().into());
    }
    let next = move |(mut changes, id, sent): (watch::Receiver<Host>, String, usize)| async move {
        let is_quiet = |own: &FakeContainer| follows && own.is_running && own.log.len() == sent;
        let host = changes.wait_for(|host| !host.containers.get(&id).is_some_and(is_quiet)).await.ok()?;
        // Like podman, it ends a response that follows without the last lines.
        let piece = *host.containers.get(&id).filter(|own| own.is_running || !follows)?.log.get(sent)?;
        drop(host);
        Some((response(&[piece], since, false).concat(), (changes, id, sent + 1)))
    };
    Ok(Body::from_stream(stream::unfold((daemon.subscribe(), id, 0), next).map(Ok::<_, Infallible>)))
}

async fn events(State(daemon): State<Daemon>) -> Body {
    let next = async |(mut changes, sent): (watch::Receiver<Host>, usize)| {
        let mut text = "{}\n".to_owned();
        if changes.borrow().events.len() == sent {
            changes.changed().await.ok()?;
        }
        let events = changes.borrow().events.clone();
        for (action, id) in &events[sent..] {
            text += &format!("{}\n", json!({"Action": action, "Actor": {"ID": id}}));
        }
        Some((text, (changes, events.len())))
    };
    Body::from_stream(stream::unfold((daemon.subscribe(), 0), next).map(Ok::<_, Infallible>))
}

fn serve(listener: impl Listener<Addr: std::fmt::Debug>) -> Daemon {
    let daemon = Daemon::default();
    let router = axum::Router::new()
        .route("/containers/json", get(list))
        .route("/containers/{id}/json", get(inspect))
        .route("/containers/{id}/logs", get(logs))
        .route("/networks", get(async || r#"[{"Id": "n1", "Scope": "local", "Labels": null}]"#))
        .route("/events", get(events))
        .with_state(daemon.clone());
    larch_runtime::Scope::default().spawn("daemon", async { axum::serve(listener, router).await.unwrap() });
    daemon
}

fn change(daemon: &Daemon, name: &str, is_running: bool, log: &[Logged]) {
    daemon.send_modify(|host| {
        let container = host.containers.entry(name.to_owned()).or_default();
        container.runs += u32::from(!container.is_running);
        container.is_running = is_running;
        container.log.extend(log);
    });
}

#[tokio::test]
async fn containers_are_read_once_through_their_restarts_and_those_of_the_agent() {
    let folder = tempfile::tempdir().unwrap();
    let mut harness = Harness::new(RULES);
    let socket = folder.path().join("docker.sock");
    let daemon = serve(tokio::net::UnixListener::bind(&socket).unwrap());
    // Both find the same containers, and only events are fast enough for this test.
    let config = format!("{{host: 'unix://{}', refresh_interval: 1h}}", socket.display());
    let configs = settings(&format!("docker_sd_configs: [{config}, {config}]")).docker_sd_configs;
    let history =
        FakeContainer { is_history: true, log: vec![(1, 1, "history\n")], ..FakeContainer::default() };
    daemon.send_modify(|host| drop(host.containers.insert("old".to_owned(), history)));
    change(&daemon, "secret", true, &[(1, 10, "dropped\n")]);
    change(&daemon, "web", true, &[(1, 10, "same\n"), (2, 10, "a\n")]);
    start(&configs, &harness.job).unwrap();
    harness.lines_until("a").await;
    change(&daemon, "web", false, &[(1, 10, "same\n"), (1, 10, "no newline")]);
    harness.lines_until("no newline").await;
    change(&daemon, "web", true, &[(1, 10, "second run\n")]);
    harness.lines_until("second run").await;

    harness.restart().await;
    change(&daemon, "web", false, &[(1, 10, "same\n"), (1, 11, "while down\n")]);
    start(&configs, &harness.job).unwrap();
    harness.lines_until("while down").await;
    change(&daemon, "job", false, &[(1, 12, "brief\n")]);
    let lines = harness.lines_until("brief").await.join("|").replace("{s=\"stdout\"} ", "");
    assert_eq!(lines, r#"same|{s="stderr"} a|same|no newline|second run|same|while down|brief"#);
    assert_eq!(harness.collected.borrow().entries[0].timestamp, Some(Timestamp::from_secs(10)));

    daemon.send_modify(|host| drop(host.containers.remove("web")));
    harness.until(|all| !all.cursors.contains_key("web") && all.cursors.contains_key("job")).await;
}

#[tokio::test]
async fn a_remote_daemon_gets_filters_and_credentials_and_a_cursor_of_promtail_counts() {
    let harness = Harness::new(RULES);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let yaml = format!(
        "docker_sd_configs: [{{host: 'tcp://{}', filters: [{{name: label, values: [a=b]}}],
            basic_auth: {{username: u, password: p}}}}]",
        listener.local_addr().unwrap()
    );
    let daemon = serve(listener);
    change(&daemon, "web", true, &[(1, 10, "sent\n"), (1, 11, "new\n")]);
    harness.collected.send_modify(|all| drop(all.cursors.insert("web".to_owned(), "11".to_owned())));
    start(&settings(&yaml).docker_sd_configs, &harness.job).unwrap();
    assert_eq!(harness.lines_until("new").await.len(), 1);
    assert_eq!(daemon.borrow().asked, r#"{"label":["a=b"]} Some("Basic dTpw")"#);
    let discovered = format!("{:#?}\n", harness.target(TargetKind::Docker).unwrap().discovered);
    expect_test::expect![[r#"
        {
            "__address__": "10.0.0.2:80",
            "__meta_docker_container_id": "web",
            "__meta_docker_container_label_a_b_c": "d",
            "__meta_docker_container_name": "/web",
            "__meta_docker_network_id": "n1",
            "__meta_docker_network_ingress": "false",
            "__meta_docker_network_internal": "false",
            "__meta_docker_network_ip": "10.0.0.2",
            "__meta_docker_network_name": "front",
            "__meta_docker_network_scope": "local",
            "__meta_docker_port_private": "80",
            "__meta_docker_port_public": "8080",
            "__meta_docker_port_public_ip": "::",
        }
    "#]]
    .assert_eq(&discovered);
}

/// Starts the source. The daemon has no containers yet.
async fn connect(rules: &str) -> (Harness, Daemon) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let yaml = format!("docker_sd_configs: [{{host: 'tcp://{}'}}]", listener.local_addr().unwrap());
    let harness = Harness::new(rules);
    start(&settings(&yaml).docker_sd_configs, &harness.job).unwrap();
    (harness, serve(listener))
}

#[tokio::test]
async fn a_new_request_starts_before_an_unfinished_line() {
    let (harness, daemon) = connect("[]").await;
    change(&daemon, "web", true, &[(2, 10, "slow "), (1, 20, "a\n")]);
    harness.lines_until("a").await;
    change(&daemon, "web", false, &[(2, 30, "line\n"), (1, 30, "b\n")]);
    assert_eq!(harness.lines_until("b").await, ["{} a", "{} slow line", "{} b"]);
}

#[tokio::test]
async fn a_container_that_was_dropped_for_its_port_is_not_read_after_it_stops() {
    let rules = "[{source_labels: [__meta_docker_port_private], regex: '80', action: drop}]";
    let (harness, daemon) = connect(rules).await;
    change(&daemon, "secret", true, &[(1, 10, "dropped\n")]);
    harness.poll(|harness| harness.target(TargetKind::Dropped)).await;
    change(&daemon, "secret", false, &[]);
    change(&daemon, "task", false, &[(1, 10, "kept\n")]);
    assert_eq!(harness.lines_until("kept").await, ["{} kept"]);
    assert_eq!(harness.target(TargetKind::Docker).unwrap().name, "task");
}

#[tokio::test]
async fn a_container_that_is_removed_before_the_next_list_is_read_or_reported() {
    let (harness, daemon) = connect(RULES).await;
    daemon.send_modify(|host| host.is_busy = true);
    for (index, name) in ["secret", "brief"].into_iter().enumerate() {
        let container =
            FakeContainer { is_brief: true, log: vec![(1, 10, name)], ..FakeContainer::default() };
        daemon.send_modify(|host| {
            host.containers.insert(name.to_owned(), container);
            host.events.push(("create", name));
        });
        let is_asked = |host: &Host| host.descriptions >= 2 * (index + 1) && host.followers > index;
        harness.poll(|_| is_asked(&daemon.borrow()).then_some(())).await;
        daemon.send_modify(|host| {
            host.containers.clear();
            host.events.extend([("start", name), ("destroy", name)]);
        });
    }
    daemon.send_modify(|host| {
        host.events.extend([("create", "missed"), ("start", "missed"), ("destroy", "missed")]);
        host.is_busy = false;
    });
    assert_eq!(harness.lines_until("brief").await, [r#"{s="stdout"} brief"#]);
    harness.poll(|harness| (harness.metric("vanished") == 1).then_some(())).await;
}

#[tokio::test]
async fn a_container_that_was_followed_and_printed_nothing_is_not_reported() {
    let (harness, daemon) = connect("[]").await;
    change(&daemon, "silent", true, &[]);
    let is_running = |harness: &Harness| harness.target(TargetKind::Docker)?.details.get("running").cloned();
    harness.poll(is_running).await;
    tokio::time::pause();
    tokio::time::advance(std::time::Duration::from_secs(2)).await;
    tokio::time::resume();
    daemon.send_modify(|host| host.containers.clear());
    harness.poll(|harness| is_running(harness).is_none_or(|running| running == "false").then_some(())).await;
    assert_eq!(harness.metric("vanished"), 0);
}

#[tokio::test]
async fn a_request_without_an_answer_is_repeated() {
    let (harness, daemon) = connect("[]").await;
    daemon.send_modify(|host| host.is_stuck = true);
    change(&daemon, "web", true, &[(1, 10, "a\n")]);
    drop(daemon.subscribe().wait_for(|host| !host.is_stuck).await);
    tokio::time::pause();
    tokio::time::advance(std::time::Duration::from_hours(1)).await;
    tokio::time::resume();
    harness.lines_until("a").await;
}

#[tokio::test]
async fn a_missing_daemon_is_reported() {
    let harness = Harness::new("[]");
    start(&settings("docker_sd_configs: [{host: 'unix:///none'}]").docker_sd_configs, &harness.job).unwrap();
    let error = harness.poll(|harness| harness.target(TargetKind::Discovery)?.error).await;
    assert!(error.starts_with("cannot connect to unix:///none") && error.contains("mount"), "{error}");
}
