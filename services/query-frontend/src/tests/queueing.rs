//! Tests failing queries and workers, and fair queueing.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::{Either, join_all, select};
use futures_util::{StreamExt, stream};
use larch_limits::LimitsSettings;
use larch_membership::ServiceKind;
use larch_proto::{Assignment, Piece, PullRequest, Question, ReportHead, ResultPart};
use larch_rpc::{CallError, WorkQueue};
use larch_runtime::StopPhase;
use larch_types::{ErrorKind, NodeId, Span};

use super::answers::entries;
use super::harness::{
    Reply, TestFrontend, TestOptions, context, done, nothing, settle, with_default_frontend, with_frontend,
};

const RANGE: &str = "/loki/api/v1/query_range";
const LOGS: &str = r#"{app="x"}"#;

async fn ask(frontend: &TestFrontend) -> (u16, String) {
    ask_as(frontend, "acme").await
}

async fn ask_as(frontend: &TestFrontend, tenant: &str) -> (u16, String) {
    // Each query is different, because identical ones share a result.
    static ASKED: AtomicU32 = AtomicU32::new(0);
    let query = format!(r#"{{app="x", n!="{}"}}"#, ASKED.fetch_add(1, Ordering::Relaxed));
    let answer = frontend.get_as(tenant, RANGE, &[("query", &query)], &[]).await;
    (answer.status, answer.text().to_owned())
}

const TIMED_OUT: &str = "request timed out, decrease the duration of the request or add more label matchers \
                         (prefer exact match over regex match) to reduce the amount of data processed";

#[test]
fn queries_time_out() {
    let limits = LimitsSettings { query_timeout: Span::from_secs(5), ..LimitsSettings::default() };
    with_frontend(TestOptions { limits, ..TestOptions::default() }, async |frontend| {
        let began = tokio::time::Instant::now();
        let text = "request timed out: waited 5s in the queue: no querier is connected";
        assert_eq!(ask(&frontend).await, (504, text.to_owned()));
        assert_eq!(began.elapsed().as_secs(), 5);
        let worker = frontend.worker(1, 1, |_| Reply::Silence);
        let text = "request timed out: waited 5s for a querier that does not answer";
        assert_eq!(ask(&frontend).await, (504, text.to_owned()));
        settle().await;
        let seen = worker.seen(|seen| (seen.pieces.len(), seen.cancelled.clone(), seen.pieces[0].id));
        assert_eq!(seen, (1, vec![seen.2], seen.2), "the worker is told, and the piece before was let go");
        assert!(frontend.metric("loki_query_frontend_queue_length{").is_empty());
    });
}

#[test]
fn a_timeout_of_a_worker_is_a_timeout() {
    with_default_frontend(async |frontend| {
        let error = CallError::new(ErrorKind::Timeout, "deadline exceeded");
        frontend.worker(1, 1, move |_| Reply::Failure(error.clone()));
        assert_eq!(ask(&frontend).await, (504, TIMED_OUT.to_owned()));
    });
}

#[test]
fn cancels_pieces_when_the_client_disconnects() {
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 1, |_| Reply::Silence);
        for gone in 1..=2 {
            let asking = tokio::time::timeout(Duration::from_millis(10), ask(&frontend)).await;
            assert!(asking.is_err(), "answered: {asking:?}");
            settle().await;
            let seen = worker.seen(|seen| (seen.pieces.len(), seen.cancelled.len()));
            assert_eq!(seen, (gone, gone), "it is told, and then takes the next");
        }
        let gone = "loki_query_frontend_queries_total{op=\"query_range\",user=\"acme\",status_code=\"499\"}";
        assert_eq!(frontend.metric(gone), [format!("{gone} 2")]);
        assert_eq!(
            frontend.metric("loki_query_frontend_queries_in_progress"),
            ["loki_query_frontend_queries_in_progress 0"]
        );
    });
}

#[test]
fn retries_after_a_worker_disconnects() {
    with_default_frontend(async |frontend| {
        frontend.worker(1, 1, |_| Reply::Death);
        settle().await;
        let asking = ask(&frontend);
        let helping = async {
            settle().await;
            frontend.worker(2, 1, |_| Reply::Parts(vec![entries(&[(1, "line")]), done()]))
        };
        let ((status, text), helper) = futures_util::future::join(asking, helping).await;
        assert_eq!(status, 200);
        assert!(text.contains("line"));
        assert_eq!(helper.pieces().len(), 1);
        let retried = frontend.metric("loki_query_frontend_retries_sum");
        assert_eq!(retried, ["loki_query_frontend_retries_sum 1.0"]);
    });
}

#[test]
fn gives_up_a_piece_that_crashes_workers() {
    with_default_frontend(async |frontend| {
        for node in 1..=9 {
            frontend.worker(node, 1, |_| Reply::Death);
        }
        settle().await;
        let text = "queriers disconnected 5 times while running a piece of the query";
        assert_eq!(ask(&frontend).await, (503, text.to_owned()));
    });
}

#[test]
fn retries_incomplete_results() {
    with_default_frontend(async |frontend| {
        let tries = AtomicU32::new(0);
        let worker = frontend.worker(1, 1, move |_| {
            let is_first = tries.fetch_add(1, Ordering::Relaxed) == 0;
            let mut parts = vec![entries(&[(1, "line")])];
            if !is_first {
                parts.push(done());
            }
            Reply::Parts(parts)
        });
        let answer = frontend.get(RANGE, &[("query", LOGS)]).await.json();
        assert_eq!(answer["data"]["result"][0]["values"].as_array().unwrap().len(), 1, "not twice");
        assert_eq!(worker.pieces().len(), 2);
    });
}

#[test]
fn retries_unavailable_services() {
    with_default_frontend(async |frontend| {
        let tries = AtomicU32::new(0);
        let worker = frontend.worker(1, 1, move |_| match tries.fetch_add(1, Ordering::Relaxed) {
            0 | 1 => Reply::Failure(CallError::new(ErrorKind::Unavailable, "no ingester is there")),
            _ => Reply::Parts(vec![done()]),
        });
        let began = tokio::time::Instant::now();
        assert_eq!(ask(&frontend).await.0, 200);
        assert_eq!(worker.pieces().len(), 3);
        assert_eq!(began.elapsed().as_millis(), 750, "a quarter of a second, then half of one");
    });
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 1, |_| Reply::Failure(CallError::new(ErrorKind::Internal, "broken")));
        assert_eq!(ask(&frontend).await, (500, "broken".to_owned()));
        assert_eq!(worker.pieces().len(), 1, "another try would break too");
    });
}

#[test]
fn rejects_pieces_when_the_queue_is_full() {
    let mut options = TestOptions::default();
    options.config.frontend.max_outstanding_per_tenant = 2;
    with_frontend(options, async |frontend| {
        let asking = join_all((0..4).map(|_| ask(&frontend)));
        let helping = async {
            settle().await;
            frontend.worker(1, 1, nothing);
        };
        let (answers, ()) = futures_util::future::join(asking, helping).await;
        let statuses: Vec<u16> = answers.iter().map(|(status, _)| *status).collect();
        assert_eq!(statuses, [200, 200, 429, 429]);
        assert_eq!(answers[3].1, "too many outstanding requests");
        assert_eq!(
            frontend.metric("loki_query_frontend_discarded_requests_total{"),
            ["loki_query_frontend_discarded_requests_total{user=\"acme\"} 2"]
        );
        assert_eq!(ask_as(&frontend, "other").await.0, 200);
    });
}

#[test]
fn tenants_take_turns() {
    with_default_frontend(async |frontend| {
        let order = ["a", "a", "a", "a", "b", "a", "b", "c"];
        let asking = join_all(order.map(|tenant| ask_as(&frontend, tenant)));
        let helping = async {
            settle().await;
            frontend.worker(1, 1, nothing)
        };
        let (_, worker) = futures_util::future::join(asking, helping).await;
        let served: Vec<String> =
            worker.pieces().iter().map(|piece| piece.tenants[0].tenant.to_string()).collect();
        assert_eq!(served, ["a", "b", "c", "a", "b", "a", "a", "a"]);
    });
}

#[test]
fn workers_get_at_most_their_concurrency() {
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 3, |_| Reply::Silence);
        let limits = join_all((0..10).map(|_| ask(&frontend)));
        let looking = async {
            settle().await;
            assert_eq!(worker.pieces().len(), 3);
            let lengths = frontend.metric("loki_query_frontend_queue_length{");
            assert_eq!(lengths, ["loki_query_frontend_queue_length{user=\"acme\"} 7"]);
            let clients = frontend.metric("loki_query_frontend_connected_clients");
            assert_eq!(clients, ["loki_query_frontend_connected_clients 1"]);
        };
        drop(select(std::pin::pin!(limits), std::pin::pin!(looking)).await);
    });
}

/// A tenant gets all slots of a worker but two while other tenants are active.
#[test]
fn reserves_two_slots_for_other_tenants() {
    with_default_frontend(async |frontend| {
        let worker = frontend.worker(1, 4, |piece| match piece.tenants[0].tenant.as_str() {
            "small" => Reply::Parts(vec![done()]),
            _ => Reply::Silence,
        });
        let held =
            || worker.pieces().iter().filter(|piece| piece.tenants[0].tenant.as_str() == "large").count();
        let large = join_all((0..9).map(|_| ask_as(&frontend, "large")));
        let looking = async {
            settle().await;
            assert_eq!(held(), 4, "nobody else is there");
        };
        drop(select(std::pin::pin!(large), std::pin::pin!(looking)).await);
        settle().await;
        assert_eq!(ask_as(&frontend, "small").await.0, 200);
        worker.seen(|seen| seen.pieces.clear());
        let large = join_all((0..9).map(|_| ask_as(&frontend, "large")));
        let looking = async {
            settle().await;
            assert_eq!(held(), 2);
            assert_eq!(ask_as(&frontend, "small").await.0, 200, "it need not wait");
            assert_eq!(held(), 2);
            tokio::time::sleep(Duration::from_secs(12)).await;
            assert_eq!(held(), 4, "nobody has come for a while");
        };
        drop(select(std::pin::pin!(large), std::pin::pin!(looking)).await);
    });
}

/// Sets of tenants get no more slots than their first tenant.
#[test]
fn a_new_tenant_gets_a_spare_slot() {
    with_default_frontend(async |frontend| {
        let answer = |piece: &Piece| match piece.tenants[0].tenant.as_str() {
            "new" => Reply::Parts(vec![done()]),
            _ => Reply::Silence,
        };
        let workers = [frontend.worker(1, 4, answer), frontend.worker(2, 4, answer)];
        let held = || workers.iter().map(|worker| worker.pieces().len()).collect::<Vec<_>>();
        let sets: Vec<String> = (0..50).map(|number| format!("a|x{number}")).collect();
        let large = join_all(sets.iter().map(|set| ask_as(&frontend, set)));
        let looking = async {
            settle().await;
            assert_eq!(held(), [4, 4]);
            let others = join_all(["b", "b", "b", "c", "c", "c"].map(|tenant| ask_as(&frontend, tenant)));
            let asking = async {
                settle().await;
                assert_eq!(held(), [6, 6]);
                let began = tokio::time::Instant::now();
                assert_eq!((ask_as(&frontend, "new").await.0, began.elapsed().as_secs()), (200, 0));
            };
            assert!(matches!(select(std::pin::pin!(others), std::pin::pin!(asking)).await, Either::Right(_)));
        };
        assert!(matches!(select(std::pin::pin!(large), std::pin::pin!(looking)).await, Either::Right(_)));
    });
}

/// A tenant that may use one worker gets no other one, even if its worker disconnects.
#[test]
fn a_tenant_can_be_limited_to_some_workers() {
    let mut options = TestOptions::default();
    options.limits.max_queriers_per_tenant = 1;
    options.limits.query_timeout = Span::from_secs(40);
    options.config.frontend.querier_forget_delay = Span::from_secs(20);
    with_frontend(options, async |frontend| {
        let mut workers: Vec<_> = (1..=3).map(|node| frontend.worker(node, 1, nothing)).collect();
        settle().await;
        for tenant in ["a", "a", "a", "b", "c", "d", "e", "f"] {
            assert_eq!(ask_as(&frontend, tenant).await.0, 200);
        }
        let served = |worker: &Arc<super::harness::Worker>, tenant: &str| {
            worker.pieces().iter().filter(|piece| piece.tenants[0].tenant.as_str() == tenant).count()
        };
        let mut of_a: Vec<usize> = workers.iter().map(|worker| served(worker, "a")).collect();
        of_a.sort_unstable();
        assert_eq!(of_a, [0, 0, 3]);
        let busy = workers.iter().filter(|worker| !worker.pieces().is_empty()).count();
        assert!(busy > 1, "tenants differ");
        workers.clear();
    });
    with_frontend(
        TestOptions {
            limits: LimitsSettings { max_query_capacity: 0.5, ..LimitsSettings::default() },
            ..TestOptions::default()
        },
        async |frontend| {
            let worker = frontend.worker(1, 1, nothing);
            assert_eq!(ask(&frontend).await.0, 200, "half of one is one");
            assert_eq!(worker.pieces().len(), 1);
        },
    );
}

#[test]
fn disconnected_workers_keep_their_place() {
    for (forget, took) in [(0, 0), (20, 20)] {
        let mut options = TestOptions::default();
        options.limits.max_queriers_per_tenant = 1;
        options.config.frontend.querier_forget_delay = Span::from_secs(forget);
        with_frontend(options, async |frontend| {
            frontend.worker(1, 1, |_| Reply::Death);
            frontend.worker(2, 1, nothing);
            settle().await;
            // One of them runs on the first worker, which crashes.
            let mut longest = 0;
            for tenant in ["a", "b", "c", "d", "e", "f", "g", "h"] {
                let began = tokio::time::Instant::now();
                assert_eq!(ask_as(&frontend, tenant).await.0, 200);
                longest = longest.max(began.elapsed().as_secs());
            }
            assert!(longest == took || longest == took + 1, "{forget}: {longest}");
        });
    }
}

/// Returns the next assignment, for tests that act as the worker.
async fn next_piece(assignments: &mut larch_rpc::CallStream<Assignment>) -> Piece {
    match assignments.next().await {
        Some(Ok(Assignment::Piece(piece))) => *piece,
        other => panic!("no piece: {other:?}"),
    }
}

async fn report(queue: &dyn WorkQueue, head: ReportHead, parts: Vec<ResultPart>) -> bool {
    let parts = stream::iter(parts.into_iter().map(Ok)).boxed();
    queue.report(context(60), head, parts).await.expect("an answer").wanted
}

#[test]
fn a_worker_reconnects_after_its_deadline() {
    with_default_frontend(async |frontend| {
        let queue = frontend.queue();
        let request = PullRequest { worker: NodeId::from_u128(1), concurrency: 1 };
        let working = async {
            let mut first = queue.pull(context(2), request).await.unwrap();
            let piece = next_piece(&mut first).await;
            let ended = first.next().await;
            assert!(matches!(&ended, Some(Err(error)) if error.kind() == ErrorKind::Timeout), "{ended:?}");
            drop(first);
            tokio::time::sleep(Duration::from_secs(5)).await;
            let second = queue.pull(context(60), request).await.unwrap();
            let head = ReportHead { piece: piece.id, worker: request.worker };
            assert!(report(&*queue, head, vec![done()]).await, "it is still its own");
            drop(second);
        };
        let (answer, ()) = futures_util::future::join(ask(&frontend), working).await;
        assert_eq!(answer.0, 200);
    });
}

#[test]
fn a_worker_that_does_not_reconnect_loses_its_pieces() {
    with_default_frontend(async |frontend| {
        let queue = frontend.queue();
        let request = PullRequest { worker: NodeId::from_u128(1), concurrency: 1 };
        let working = async {
            let mut first = queue.pull(context(2), request).await.unwrap();
            let piece = next_piece(&mut first).await;
            first.next().await;
            drop(first);
            let helper = frontend.worker(2, 1, nothing);
            tokio::time::sleep(Duration::from_secs(20)).await;
            assert_eq!(helper.pieces().len(), 1);
            let head = ReportHead { piece: piece.id, worker: request.worker };
            assert!(!report(&*queue, head, vec![done()]).await, "somebody else has answered");
        };
        let (answer, ()) = futures_util::future::join(ask(&frontend), working).await;
        assert_eq!(answer.0, 200);
    });
}

#[test]
fn ignores_reports_of_other_workers() {
    with_default_frontend(async |frontend| {
        let queue = frontend.queue();
        let request = PullRequest { worker: NodeId::from_u128(1), concurrency: 1 };
        let working = async {
            let mut pull = queue.pull(context(60), request).await.unwrap();
            let piece = next_piece(&mut pull).await;
            let stranger = ReportHead { piece: piece.id, worker: NodeId::from_u128(2) };
            assert!(!report(&*queue, stranger, vec![done()]).await);
            let unknown = ReportHead { piece: larch_proto::PieceId(999), worker: request.worker };
            assert!(!report(&*queue, unknown, vec![done()]).await);
            let head = ReportHead { piece: piece.id, worker: request.worker };
            assert!(report(&*queue, head, vec![done()]).await);
            assert!(!report(&*queue, head, vec![done()]).await, "answered is answered");
        };
        let (answer, ()) = futures_util::future::join(ask(&frontend), working).await;
        assert_eq!(answer.0, 200);
    });
}

#[test]
fn a_second_pull_replaces_the_first() {
    with_default_frontend(async |frontend| {
        let queue = frontend.queue();
        let request = PullRequest { worker: NodeId::from_u128(1), concurrency: 1 };
        let mut first = queue.pull(context(60), request).await.unwrap();
        let mut second = queue.pull(context(60), request).await.unwrap();
        assert!(first.next().await.is_none());
        drop(first);
        let working = async {
            let piece = next_piece(&mut second).await;
            let head = ReportHead { piece: piece.id, worker: request.worker };
            assert!(report(&*queue, head, vec![done()]).await);
        };
        let (answer, ()) = futures_util::future::join(ask(&frontend), working).await;
        assert_eq!(answer.0, 200);
    });
}

#[test]
fn registers_the_queue_while_it_runs() {
    with_default_frontend(async |frontend| {
        frontend.worker(1, 1, nothing);
        assert_eq!(ask(&frontend).await.0, 200);
        let address = frontend.address();
        for phase in StopPhase::ALL {
            for module in &frontend.modules {
                module.stop(phase).await;
            }
            let is_found = frontend.host.members.view().of(ServiceKind::WorkQueue).count() == 1;
            assert_eq!(is_found, phase < StopPhase::Leave, "{phase:?}");
        }
        assert_eq!(ask(&frontend).await, (503, "the query-frontend is shutting down".to_owned()));
        let request = PullRequest { worker: NodeId::from_u128(1), concurrency: 1 };
        let gone = frontend.host.transport.work_queue(&address).pull(context(1), request).await;
        assert_eq!(gone.err().map(|error| error.kind()), Some(ErrorKind::Unavailable));
    });
}

#[test]
fn exports_query_metrics() {
    with_default_frontend(async |frontend| {
        let rows = Arc::new(AtomicU32::new(0));
        let counted = Arc::clone(&rows);
        frontend.worker(1, 1, move |piece: &Piece| {
            counted.fetch_add(1, Ordering::Relaxed);
            assert!(matches!(piece.question, Question::Logs { .. }));
            nothing(piece)
        });
        assert_eq!(ask(&frontend).await.0, 200);
        frontend.get(RANGE, &[("query", "{")]).await;
        let mut queries = frontend.metric("loki_query_frontend_queries_total{");
        queries.sort();
        let line = |status| {
            format!(
                "loki_query_frontend_queries_total{{op=\"query_range\",user=\"acme\",status_code=\"{status}\"}} 1"
            )
        };
        assert_eq!(queries, [line(200), line(400)]);
        let latency = "loki_logql_querystats_latency_seconds_count";
        let labels = "{status_code=\"200\",type=\"limited\",range=\"range\"}";
        assert_eq!(frontend.metric(latency), [format!("{latency}{labels} 1")]);
        assert_eq!(
            frontend.metric("loki_query_scheduler_enqueue_count{"),
            ["loki_query_scheduler_enqueue_count{user=\"acme\",level=\"\"} 1"]
        );
        assert_eq!(rows.load(Ordering::Relaxed), 1);
    });
}

/// Returns the log lines about queries.
fn query_lines(trace: &larch_testkit::sim::Trace) -> Vec<String> {
    let is_query = |line: &&String| line.contains("metrics.go") || line.contains("slow query");
    trace.lines().iter().filter(is_query).cloned().collect()
}

#[test]
fn logs_one_line_per_query() {
    let trace = with_default_frontend(async |frontend| {
        frontend.worker(1, 1, nothing);
        let parameters =
            [("query", r#"{app="x"} |= "y""#), ("start", "100"), ("end", "3700"), ("limit", "7")];
        let headers = [("x-query-tags", "Source=logcli")];
        frontend.get_as("a|b", RANGE, &parameters, &headers).await;
        frontend.get(RANGE, &[("query", "{")]).await;
    });
    let lines = query_lines(&trace);
    assert_eq!(lines.len(), 1, "a query that is none is not worth a line: {lines:#?}");
    for field in [
        "component=\"frontend\"",
        "org_id=\"a|b\"",
        "latency=\"fast\"",
        "query_type=\"filter\"",
        "range_type=\"range\"",
        "length=\"1h0m0s\"",
        "status=200",
        "limit=7",
        "total_bytes=\"0B\"",
        "source=\"logcli\"",
    ] {
        assert!(lines[0].contains(field), "{field} is not in {}", lines[0]);
    }
}

#[test]
fn logs_statistics_and_headers_if_enabled() {
    let headers = [
        ("X-Grafana-User", "ann"),
        ("Authorization", "secret"),
        ("Cookie", "secret"),
        ("Proxy-Authorization", "secret"),
        ("X-Larch-Identity", "secret"),
    ];
    for tells in [false, true] {
        let mut options = TestOptions::default();
        options.config.frontend.query_stats_enabled = tells;
        options.config.frontend.log_queries_longer_than = Span::from_secs(-1);
        options.config.frontend.log_query_request_headers = headers.map(|(name, _)| name.to_owned()).into();
        let trace = with_frontend(options, async |frontend| {
            frontend.worker(1, 1, nothing);
            let answer = frontend.get_as("acme", RANGE, &[("query", LOGS)], &headers).await;
            let timing = answer.header("server-timing");
            if tells {
                assert!(timing.starts_with("querier_wall_time;dur=0, response_time;dur="), "{timing}");
            } else {
                assert_eq!(timing, "");
            }
        });
        let told = |text: &str| {
            trace.lines().iter().any(|line| line.contains(text) && line.contains("x-grafana-user=ann"))
        };
        assert!(told("slow query detected"), "{:#?}", trace.lines());
        assert_eq!(told("query stats"), tells);
        assert!(!trace.lines().iter().any(|line| line.contains("secret")));
    }
}

#[test]
fn logs_slow_queries() {
    for (threshold, told) in [(0, false), (-1, true), (3, true), (10, false)] {
        let mut options = TestOptions::default();
        options.limits.query_timeout = Span::from_secs(5);
        options.config.frontend.log_queries_longer_than = Span::from_secs(threshold);
        let trace = with_frontend(options, async |frontend| assert_eq!(ask(&frontend).await.0, 504));
        let lines = query_lines(&trace);
        assert_eq!(lines.iter().any(|line| line.contains("slow query detected")), told, "{lines:#?}");
    }
}
