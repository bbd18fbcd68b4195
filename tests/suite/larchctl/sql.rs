//! `sql` and exports to Parquet, against servers that follow a script or lack the engine. `sql/command_line.rs` has the engine.

use std::collections::BTreeMap;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::sync_channel;

use larch_testkit::http::DEADLINE;
use larch_tests::fake_server::{Request, response, serve};
use larch_types::Timestamp;

use super::proxy::Proxy;
use super::terminal::{Terminal, run_on_terminal};
use super::*;

const MINUTE: i64 = 60 * SECOND;

/// A response that lacks its last chunk.
const BROKEN: &str = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n4\r\na\n1\n\r\n";

fn form_of(request: &Request) -> BTreeMap<String, String> {
    url::form_urlencoded::parse(&request.body).into_owned().collect()
}

fn one_value(value: impl Into<Value>) -> String {
    let data = json!({"columns": [{"name": "value", "type": "text"}], "rows": [[value.into()]]});
    response(200, &json!({"data": data}).to_string())
}

fn names_in(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).expect("a folder").flatten();
    let mut names = Vec::from_iter(entries.map(|entry| entry.file_name().to_string_lossy().into_owned()));
    names.sort();
    names
}

#[test]
fn a_server_without_sql_says_what_is_missing() {
    let larch = Larch::with_settings("", "sql: {binary: missing}");
    let loki = Proxy::like_loki(larch.address()).address;
    for (address, want) in [(larch.address(), "--features engine"), (loki, "It is a Loki")] {
        for arguments in [&["sql", "SELECT 1"][..], &["export", r#"{app="shop"}"#, "shop.parquet"]] {
            let mut command = larchctl(address, arguments);
            command.current_dir(larch.folder.path());
            let Outcome { code, stderr, .. } = run(command);
            assert!(code == Some(3) && stderr.contains(want), "{arguments:?}: {stderr}");
        }
        let mut agent = mcp::Agent::start(address, &[]);
        let answer = agent.call("sql", json!({"query": "SELECT 1"}));
        assert!(answer.is_error && answer.text.contains("has no SQL"), "{}", answer.text);
        agent.finish();
    }
}

#[test]
fn impossible_requests_are_refused_without_a_server() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(folder.path().join("own.parquet")).expect("a folder");
    for name in ["old.csv", "own.parquet/notes.txt"] {
        std::fs::write(folder.path().join(name), "").expect("a file");
    }
    let command = |arguments: &[&str]| {
        let mut command = larchctl(SocketAddr::from(([127, 0, 0, 1], 1)), arguments);
        command.current_dir(folder.path());
        command
    };
    let cases: [(&[&str], &str); 10] = [
        (&["sql", "# nothing"], "there is no statement"),
        (&["sql", "SELECT 1", "--param", "id"], "write a name and a value"),
        (&["sql", "SELECT 1", "--save", "old.csv"], "--force replaces it"),
        (&["sql", "SELECT 1", "--save", "new.csv.gz"], "name one in the ending"),
        (&["sql", "SELECT 1", "--save", "/dev/null", "-o", "csv", "--force"], "needs a regular file"),
        (&["sql", "SELECT 1; SELECT 2", "-o", "csv"], "run each on its own"),
        (&["sql", "--file", "missing.sql"], "missing.sql: "),
        (&["export", r#"{a="b"} | line_format "x""#, "new.parquet"], "`line_format` cannot change them"),
        (&["export", r#"{a="b"}"#, "new.parquet.zst"], "compressed already"),
        (&["export", r#"{a="b"}"#, "own.parquet", "--force"], "has other files"),
    ];
    for (arguments, want) in cases {
        let Outcome { code, stderr, .. } = run(command(arguments));
        assert!(code == Some(2) && stderr.contains(want), "{arguments:?}: {stderr}");
    }
    let (code, screen) = run_on_terminal(command(&["sql", "SELECT 1", "-o", "parquet"]), "");
    assert!(code == Some(2) && screen.contains("add --save FILE"), "{screen}");
    assert_eq!(names_in(folder.path()), ["old.csv", "own.parquet"]);
}

#[test]
fn a_result_that_breaks_off_fails_is_not_retried_and_leaves_no_file() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let address = serve(move |_, _| {
        counter.fetch_add(1, Ordering::SeqCst);
        BROKEN.to_owned()
    });
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("old.csv");
    std::fs::write(&file, "old").expect("a file");
    for (flags, want) in
        [(["-o", "csv", "-q"], "a\n1\n"), (["--save", file.to_str().expect("UTF-8"), "--force"], "")]
    {
        let Outcome { code, stdout, stderr } =
            run(larchctl(address, &[&["sql", "SELECT 1", "--retries", "3"][..], &flags].concat()));
        assert!(code == Some(3) && stderr.contains("the result is incomplete"), "{stderr}");
        assert_eq!(stdout, want);
    }
    assert_eq!(requests.load(Ordering::SeqCst), 2);
    assert_eq!(names_in(folder.path()), ["old.csv"]);
    assert_eq!(std::fs::read_to_string(&file).expect("the file"), "old");
}

#[test]
fn the_prompt_outlasts_errors_and_cancellations_and_remembers_statements() {
    let (sender, events) = sync_channel(2);
    let address = serve(move |request, mut client| match form_of(request)["query"].as_str() {
        "slow" => {
            sender.send("began").expect("the test waits");
            drop(client.read_to_end(&mut Vec::new()));
            sender.send("closed").expect("the test waits");
            String::new()
        }
        "wrong" => response(400, "line 1, column 2: a mistake"),
        statement => one_value(statement.to_uppercase().replace('\n', "+")),
    });
    let home = tempfile::tempdir().expect("a folder");
    let start = || {
        let mut command = larchctl(address, &["sql"]);
        command.env("HOME", home.path());
        let mut terminal = Terminal::start(command);
        terminal.wait_for("sql> ");
        terminal
    };
    let mut terminal = start();
    let mut enter = |keys: &str, shown: &[&str]| {
        terminal.press(keys);
        shown.iter().for_each(|text| terminal.wait_for(text));
    };
    enter("wrong;\r", &["a mistake\r\n  wrong\r\n   ^", "sql> "]);
    enter("forget this\r", &["...> "]);
    enter("\x03", &["sql> "]);
    enter("slow;\r", &[]);
    assert_eq!(events.recv_timeout(DEADLINE), Ok("began"));
    terminal.interrupt();
    assert_eq!(events.recv_timeout(DEADLINE), Ok("closed"));
    terminal.wait_for("Cancelled.");
    terminal.wait_for("sql> ");
    for (keys, shown) in [("select ';'\r", "...> "), ("exit;\r", "SELECT ';'+EXIT"), ("", "sql> ")] {
        terminal.press(keys);
        terminal.wait_for(shown);
    }
    terminal.press("\\q\r");
    assert_eq!(terminal.finish().0, Some(0));

    let history = std::fs::metadata(home.path().join(".local/state/larch/sql_history")).expect("the history");
    assert_eq!(history.permissions().mode() & 0o777, 0o600);
    for leave in ["\x04", "exit\r"] {
        let mut terminal = start();
        terminal.press("\x1b[A\r");
        terminal.wait_for("SELECT ';'+EXIT");
        terminal.wait_for("sql> ");
        terminal.press(leave);
        assert_eq!(terminal.finish().0, Some(0));
    }
}

/// The server has a row in each minute, and its "Parquet" lists these minutes.
#[test]
fn an_export_halves_slices_that_fail_and_continues_after_a_failure() {
    let files = AtomicUsize::new(0);
    let address = serve(move |request, _| {
        if !request.target.ends_with("/sql") {
            return response(404, "404 page not found");
        }
        let form = form_of(request);
        let [start, end] =
            ["start", "end"].map(|name| form[name].parse::<Timestamp>().expect("a time").nanos());
        let minutes =
            Vec::from_iter((0..1440).filter(|minute| (start..end).contains(&(START + minute * MINUTE))));
        match (form["format"].as_str(), minutes.len()) {
            ("json", 80..) => response(504, "request timed out"),
            ("json", rows) => one_value(rows),
            (_, 40..) => response(504, "request timed out"),
            (_, 20..) => BROKEN.to_owned(),
            _ if files.fetch_add(1, Ordering::SeqCst) == 30 => response(500, "a fault"),
            _ => response(200, &String::from_iter(minutes.iter().map(|minute| format!("{minute}\n")))),
        }
    });
    let folder = tempfile::tempdir().expect("a folder");
    let target = folder.path().join("shop.parquet");
    let arguments = [&["export", r#"{app="shop"}"#, target.to_str().expect("UTF-8")][..], &DAY].concat();
    let first = run(larchctl(address, &arguments));
    assert!(first.code == Some(3) && first.stderr.contains("a fault"), "{first:?}");
    assert_eq!(names_in(folder.path()), ["shop.parquet.unfinished"]);

    let Outcome { code, stderr, .. } = run(larchctl(address, &arguments));
    assert!(
        code == Some(0) && stderr.contains("Continuing after") && stderr.contains("1,440 lines"),
        "{stderr}"
    );
    assert_eq!(names_in(folder.path()), ["shop.parquet"]);
    let read = |name: &String| std::fs::read_to_string(target.join(name)).expect("a file");
    let want = String::from_iter((0..1440).map(|minute| format!("{minute}\n")));
    assert_eq!(String::from_iter(names_in(&target).iter().map(read)), want);
}

#[test]
fn an_export_gives_up_if_even_short_slices_time_out() {
    let address =
        serve(|request, _| response(if request.target.ends_with("/sql") { 504 } else { 404 }, "late"));
    let folder = tempfile::tempdir().expect("a folder");
    let target = folder.path().join("shop.parquet");
    let outcome = run(larchctl(address, &["export", r#"{app="shop"}"#, target.to_str().expect("UTF-8")]));
    assert!(outcome.code == Some(3) && outcome.stderr.contains("504"), "{outcome:?}");
}
