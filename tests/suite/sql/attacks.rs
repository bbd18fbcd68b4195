//! Hostile statements and clients, and engines that die. Each statement must fail alone.

use std::io::{BufReader, Write};
use std::net::TcpStream;

use larch_testkit::http::{DEADLINE, HttpResponse, open, read_response, with_query};
use larch_tests::now;
use serde_json::json;

use super::engines::{Engine, engines, keep_busy, wait_for};
use super::{SQL, Server, Table, check_error, form};

const MB: u64 = 1 << 20;
const ROWS: i64 = 5000;

const SETTINGS: &str = "
runtime_config: {file: overrides.yaml}
# Longer than any test waits.
limits_config: {query_timeout: 10m}
";
const OVERRIDES: &str = "overrides: {hasty: {query_timeout: 2s}}";

/// Computes for minutes in little memory.
const ENDLESS: &str = "SELECT count(*) FROM logs a, logs b WHERE regexp_replace(concat(a.line, b.line), '(.)(.)', '', 'g') = 'y'";

/// Returns 5 GB.
const FLOOD: &str = "SELECT a.line AS first, b.line AS second FROM logs a, logs b";

/// Keeps 5 GB in memory.
const HOG: &str = "SELECT concat(a.line, b.line) AS pair FROM logs a, logs b ORDER BY pair";

/// Starts a server with rows for these tenants, and one for `neighbor`.
fn start(flags: &[&str], tenants: &[&str]) -> Server {
    let server = Server::start_with(SETTINGS, flags, &[("overrides.yaml", OVERRIDES)]);
    let start = now().nanos() - 1_000_000_000;
    let value =
        |number: i64| json!([(start + number).to_string(), format!("n={number} pad={}", "x".repeat(90))]);
    for tenant in tenants {
        server
            .push(tenant, &[json!({"stream": {"app": "a"}, "values": Vec::from_iter((0..ROWS).map(value))})]);
    }
    server.push("neighbor", &[json!({"stream": {"app": "a"}, "values": [value(7)]})]);
    server
}

/// Pushes, LogQL and SQL work for another tenant.
#[track_caller]
fn check_neighbor(server: &Server) {
    let time = now().nanos() - 1_000_000;
    server.push(
        "neighbor",
        &[json!({"stream": {"app": "b"}, "values": [[time.to_string(), format!("at={time}")]]})],
    );
    let target = with_query("/loki/api/v1/query_range", [("query", r#"{app="b"}"#)]);
    let answer = server.larch.request("GET", &target, &[("x-scope-orgid", "neighbor")], "");
    assert!(answer.body.contains(&format!("at={time}")), "{answer:?}");
    assert_eq!(server.table("neighbor", "SELECT n FROM logs WHERE app = 'a'").rows, [["7"]]);
}

/// Sends a statement without waiting for its CSV.
fn send(server: &Server, tenant: &str, statement: &str) -> TcpStream {
    let mut connection = open(server.larch.address(), DEADLINE).expect("a connection");
    let parameters = form(statement, &[("format", "csv")]);
    let request =
        format!("GET {SQL}?{parameters} HTTP/1.1\r\nhost: localhost\r\nx-scope-orgid: {tenant}\r\n\r\n");
    connection.write_all(request.as_bytes()).expect("send a statement");
    connection
}

fn receive(connection: TcpStream) -> HttpResponse {
    read_response(&mut BufReader::new(connection)).expect("a response")
}

/// Waits for the status line.
fn is_successful(connection: &TcpStream) -> bool {
    let mut status = [0; 12];
    connection.peek(&mut status).expect("a response");
    &status == b"HTTP/1.1 200"
}

/// The response began with status 200, but does not look complete.
#[track_caller]
fn check_aborted(connection: TcpStream) {
    let error =
        read_response(&mut BufReader::new(connection)).map(|answer| answer.head).expect_err("an abort");
    assert_ne!(error.kind(), std::io::ErrorKind::WouldBlock, "the connection stays open");
}

/// `first`, and `levels` tables that `next` derives from the one before, which it calls `LAST`.
fn chain(first: &str, next: &str, levels: usize) -> String {
    let table =
        |level: usize| format!(", t{level} AS ({})", next.replace("LAST", &format!("t{}", level - 1)));
    format!(
        "WITH t0 AS ({first}){} SELECT max(length(s)) FROM t{levels}",
        String::from_iter((1..=levels).map(table))
    )
}

#[test]
fn only_one_select_on_logs_is_allowed() {
    let server = start(&[], &[]);
    let folder = server.folder.path().display();
    std::fs::write(server.folder.path().join("secret.csv"), "word\nzanzibar\n").unwrap();
    let files = [
        format!("SELECT * FROM '{folder}/secret.csv'"),
        format!(r#"SELECT * FROM "file://{folder}/secret.csv""#),
        format!("SELECT * FROM 'http://{}/config'", server.larch.address()),
        format!("SELECT * FROM read_csv('{folder}/secret.csv')"),
        format!("CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '{folder}/secret.csv'"),
        format!("COPY (SELECT 1) TO '{folder}/written.csv'"),
        format!("EXPLAIN ANALYZE COPY (SELECT 1) TO '{folder}/written.csv'"),
    ];
    let others = [
        "CREATE TABLE t AS SELECT 1",
        "CREATE VIEW logs AS SELECT 1",
        "CREATE FUNCTION f(DOUBLE) RETURNS DOUBLE RETURN $1",
        "SELECT 1 INTO t",
        "DROP TABLE logs",
        "INSERT INTO logs VALUES (1)",
        "WITH t AS (SELECT 1) INSERT INTO logs SELECT * FROM t",
        "UPDATE logs SET line = ''",
        "DELETE FROM logs",
        "EXPLAIN DELETE FROM logs",
        "SET datafusion.execution.batch_size = 1",
        "SHOW ALL",
        "PREPARE p AS SELECT 1",
        "SELECT 1; SELECT 2",
        "SELECT * FROM information_schema.df_settings",
        "SELECT * FROM generate_series(1, 1000000000000)",
        "SELECT * FROM unnest(range(1000000000000))",
        "SELECT repeat('x', 1000000000000)",
        "SELECT lpad('x', 2000000000)",
        "WITH RECURSIVE r AS (SELECT 1 AS n UNION ALL SELECT n + 1 FROM r) SELECT max(n) FROM r",
    ];
    for statement in files.iter().map(String::as_str).chain(others) {
        let answer = server.ask("neighbor", statement, &[]);
        assert!(answer.status == 400 && !answer.body.contains("zanzibar"), "{statement}: {answer:?}");
    }
    assert!(!server.folder.path().join("written.csv").try_exists().unwrap());

    let scans = |count| vec!["SELECT n FROM logs"; count].join(" UNION ALL ");
    assert_eq!(server.table("neighbor", &scans(8)).rows.len(), 8);
    check_error(&server.ask("neighbor", &scans(9), &[]), 400, "scans");
    let doubled = chain("SELECT line AS s FROM logs", "SELECT s FROM LAST UNION ALL SELECT s FROM LAST", 4);
    check_error(&server.ask("neighbor", &doubled, &[]), 400, "scans");
    let padded = |bytes| format!("SELECT 1 -- {}", "x".repeat(bytes));
    assert_eq!(server.table("neighbor", &padded(63_000)).rows, [[1]]);
    check_error(&server.ask("neighbor", &padded(66_000), &[]), 400, "64");
    check_neighbor(&server);
}

#[test]
fn a_parameter_is_never_read_as_sql() {
    let server = start(&[], &[]);
    let statement = "SELECT $v AS v, count(*) FROM logs WHERE n = $v OR app = $v OR line LIKE $v";
    for value in
        ["7' OR '1'='1", "'; DROP TABLE logs; --", r"\' OR true --", "n", "$v", "a|b", ".*", r#"a"} or {a=""#]
    {
        let table = Table::of(value, &server.ask("neighbor", statement, &[("$v", value)]));
        assert_eq!(table.rows, [[json!(value), json!(0)]]);
    }
    assert_eq!(Table::of(statement, &server.ask("neighbor", statement, &[("$v", "7")])).rows[0][1], 1);
}

#[test]
fn deep_statements_crash_nothing() {
    let server = start(&[], &[]);
    let nested = |open: &str, core: &str, close: &str| {
        let levels = 60_000 / (open.len() + close.len());
        format!("{}{core}{}", open.repeat(levels), close.repeat(levels))
    };
    for statement in [
        format!("SELECT {}", nested("(", "1", ")")),
        format!("SELECT {}", nested("abs(", "1", ")")),
        format!("SELECT {}", nested("NOT ", "true", "")),
        format!("SELECT {}", nested("CASE WHEN true THEN ", "1", " END")),
        format!("SELECT {} FROM logs", nested("", "n", "+n")),
        format!("SELECT {} FROM logs", nested("", "n", "::int")),
        format!("SELECT {} FROM logs", nested("", "n", "->0")),
        format!("SELECT 1 FROM logs WHERE {}", nested("", "n=1", " OR n>1")),
        format!("SELECT 1 FROM logs WHERE line ~ '{}'", nested("(", "x", ")")),
        "SELECT 1 FROM logs WHERE line ~ '((((x{1000}){1000}){1000}){1000})'".to_owned(),
        nested("SELECT * FROM (", "SELECT 1", ")"),
        nested("", "SELECT 1", " UNION SELECT 1"),
        chain("SELECT 'x' AS s", "SELECT s FROM LAST UNION ALL SELECT s FROM LAST", 40),
        chain("SELECT line AS s FROM logs", "SELECT concat(s, s) AS s FROM LAST", 40),
    ] {
        // Some are barely valid, and some take long to plan.
        let answer = server.ask("hasty", &statement, &[]);
        assert!([200, 400, 504].contains(&answer.status), "{}…: {answer:?}", &statement[..60]);
        // An overflow of the stack would be reported as that.
        let may_need_memory =
            statement.starts_with("WITH") || statement.contains("UNION") || statement.contains("::int");
        assert!(
            may_need_memory || !answer.body.contains("max_statement_memory"),
            "{}…: {answer:?}",
            &statement[..60]
        );
    }
    check_neighbor(&server);
    assert!(server.larch.get("/metrics").body.contains("\nloki_panic_total 0\n"));
}

#[test]
fn a_statement_that_exceeds_its_memory_or_time_fails_alone() {
    let server = start(&["-sql.max-statement-memory=64MB"], &["greedy", "hasty"]);
    let inflated = |text: &str| {
        format!("length({}{text}{})", "replace(".repeat(5), format!(", 'x', '{}')", "x".repeat(60)).repeat(5))
    };
    for statement in [
        HOG.to_owned(),
        "SELECT length(string_agg(a.line, ',')) FROM logs a, logs b".to_owned(),
        "SELECT count(DISTINCT concat(a.line, b.line)) FROM logs a, logs b".to_owned(),
        format!("SELECT {}", inflated("'xx'")),
        format!("SELECT max({}) FROM logs", inflated("line")),
    ] {
        // For `json`, the engine sorts only as many rows as it may return.
        let answer = server.ask("greedy", &statement, &[("format", "csv")]);
        check_error(&answer, 400, "sql.max_statement_memory");
        check_neighbor(&server);
    }
    check_error(&server.ask("hasty", ENDLESS, &[]), 504, "query_timeout");
    check_neighbor(&server);
    assert_eq!(server.table("greedy", "SELECT count(*) FROM logs").rows, [[ROWS]]);
}

#[test]
fn all_engines_together_keep_to_their_memory() {
    let server = start(&["-sql.max-statement-memory=192MB", "-sql.max-memory=192MB"], &["first", "second"]);
    let hogs = ["first", "second"].repeat(3).into_iter().map(|tenant| send(&server, tenant, HOG));
    let hogs: Vec<TcpStream> = hogs.collect();
    let mut peak = 0;
    let answers = std::thread::scope(|scope| {
        let answers = scope.spawn(|| Vec::from_iter(hogs.into_iter().map(receive)));
        wait_for("the end of all statements", || {
            peak = peak.max(engines(&server).into_iter().map(Engine::memory).sum());
            answers.is_finished().then_some(())
        });
        answers.join().unwrap()
    });
    // The engines grow between two measurements of the server. Without a common limit, they would reach 1 GB.
    assert!((96 * MB..2 * 192 * MB).contains(&peak), "the engines used {} MB", peak / MB);
    let names = |limit: &str| answers.iter().filter(|answer| answer.body.contains(limit)).count();
    let together = names("sql.max_memory");
    let alone = names("sql.max_statement_memory");
    assert!(together > 0 && answers.iter().all(|answer| answer.status >= 400), "{answers:#?}");
    assert!(together + alone >= answers.len(), "{answers:#?}");
    check_neighbor(&server);
}

#[test]
fn an_abandoned_statement_ends_and_frees_its_place() {
    let server = start(&["-sql.max-statements-per-tenant=1"], &["greedy"]);
    let (engine, abandoned) = keep_busy(&server, || send(&server, "greedy", ENDLESS));
    let waiting = send(&server, "greedy", "SELECT count(*) AS lines FROM logs");
    check_neighbor(&server);
    waiting.set_nonblocking(true).unwrap();
    assert!(waiting.peek(&mut [0]).is_err(), "the second statement of the tenant does not wait");
    waiting.set_nonblocking(false).unwrap();

    drop(abandoned);
    engine.wait_for_end();
    assert_eq!(Vec::from_iter(receive(waiting).body.lines()), ["lines", &ROWS.to_string()]);
}

#[test]
fn an_unread_result_is_not_buffered_and_ends_with_the_timeout() {
    let server = start(&[], &["greedy", "hasty"]);
    let before = server.larch.peak_memory();
    let unread = send(&server, "greedy", FLOOD);
    assert!(is_successful(&unread));
    let engine = engines(&server)[0];
    check_neighbor(&server);

    // On a slow machine, the time is over before the first row.
    let late = send(&server, "hasty", FLOOD);
    let has_begun = is_successful(&late);
    wait_for("the timeout", || engines(&server).iter().all(|other| other.pid == engine.pid).then_some(()));
    if has_begun {
        check_aborted(late);
    }
    let grown = server.larch.peak_memory() - before;
    assert!(grown < 100 * MB, "the server has buffered {} MB", grown / MB);
    assert!(Engine::read(engine.pid).is_some(), "the first statement has time left");
    drop(unread);
    engine.wait_for_end();
}

#[test]
fn the_server_outlives_its_engines_but_no_engine_the_server() {
    let server = start(&[], &["greedy"]);
    let download = send(&server, "greedy", FLOOD);
    assert!(is_successful(&download));
    engines(&server).into_iter().for_each(Engine::kill);
    check_aborted(download);

    let (busy, connection) = keep_busy(&server, || send(&server, "greedy", ENDLESS));
    busy.kill();
    let answer = receive(connection);
    assert!(answer.status >= 500 && answer.body.contains("larch-sql"), "{answer:?}");
    check_neighbor(&server);

    let idle = engines(&server);
    assert!(!idle.is_empty(), "no engine waits for the next statement");
    idle.into_iter().for_each(Engine::kill);
    check_neighbor(&server);

    let (_, _connection) = keep_busy(&server, || send(&server, "greedy", ENDLESS));
    check_neighbor(&server);
    let busy_and_idle = engines(&server);
    assert_eq!(busy_and_idle.len(), 2);
    server.larch.kill();
    busy_and_idle.into_iter().for_each(Engine::wait_for_end);
}
