//! The server's flags among those of a command, output formats, and the exit codes for a failing store.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use super::*;

/// Runs in the folder of the installation, without its configuration.
fn command(installation: &Installation, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_larchctl"));
    command.current_dir(installation.folder.path()).env_clear().args(line.split(' '));
    command
}

#[track_caller]
fn check(command: &mut Command, code: i32, part: &str) -> String {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let text = String::from_utf8([stdout, stderr].concat()).unwrap();
    assert!(status.code() == Some(code) && text.contains(part), "{command:?}: {status}\n{text}");
    text
}

#[test]
fn flags_of_the_server_may_stand_anywhere() {
    let installation = Installation::with_two_segments();
    for (line, part) in [
        ("verify -config.file larch.yaml --tenant t", "2 segments"),
        ("verify --tenant=t --config.file=larch.yaml -ojson", r#""segments": 2"#),
        ("-config.file larch.yaml verify", "2 segments"),
        ("catalog --config.file larch.yaml show", "2 live segments"),
        (
            "verify -common.storage.filesystem.chunks-directory=data -target all -auth_enabled=false",
            "2 segments",
        ),
        // A switch does not take the next word.
        ("backup -config.file=larch.yaml -config.expand-env first", "copied 3 objects"),
        ("backup -config.file=larch.yaml -- -odd.name", "copied 3 objects"),
    ] {
        check(&mut command(&installation, line), 0, part);
    }
    let variable = "LARCH__COMMON__STORAGE__FILESYSTEM__CHUNKS_DIRECTORY";
    check(command(&installation, "verify").env(variable, "data"), 0, "2 segments");
}

#[test]
fn a_mistake_gets_a_short_error() {
    let installation = Installation::with_two_segments();
    for (line, part) in [
        ("verify -config.file", "flag needs a value: -config.file"),
        ("verify -config.file=missing.yaml", "missing.yaml"),
        ("verify -common.path-prefx hush", "common.path_prefix"),
        ("catalog rebuild -config.file=larch.yaml -dry-run", "unexpected argument"),
        ("catalog rebuild -config.file=larch.yaml --dry", "--dry-run"),
        ("backup -config.file=larch.yaml", "<TARGET>"),
        ("backup -config.file=larch.yaml --addr localhost:1 copy", "name the servers with --flush"),
        ("ring status -config.file=larch.yaml", "unexpected argument"),
    ] {
        let text = check(&mut command(&installation, line), 2, part);
        assert!(text.lines().count() < 10 && !text.contains("hush"), "{text}");
    }
}

#[test]
fn variables_for_queries_do_not_narrow_a_command() {
    let installation = Installation::with_two_segments();
    for (line, part) in [("verify", "2 segments"), ("backup copy", "copied 3 objects")] {
        let mut command = command(&installation, line);
        command.arg(&installation.config).envs([("LARCH_TENANT", "other"), ("LARCH_ADDR", "localhost:1")]);
        check(&mut command, 0, part);
    }
}

#[test]
fn json_lines_have_one_item_each() {
    let installation = Installation::with_two_segments();
    installation.with(async |tool: Tool| add(&tool, segment(3, 86_400..86_410, &[], &[]), false).await);
    let text = installation.expect(&["catalog", "show", "-o", "jsonl"], 0, "");
    let day = |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["partition"].clone();
    assert_eq!(Vec::from_iter(text.lines().map(day)), ["19700101", "19700102"]);
    assert_eq!(installation.expect(&["pins", "list", "-o", "jsonl"], 0, ""), "");
}

#[test]
fn a_closed_pipe_changes_no_exit_code() {
    let installation = Installation::with_two_segments();
    for code in [0, 1] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = command(&installation, "verify -config.file=larch.yaml");
        assert_eq!(check(command.stdout(writer), code, ""), "");
        flip(&installation.segment_file(1));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the store's thread ends with the test")]
fn a_failing_store_does_not_look_like_damage() {
    let installation = Installation::with_two_segments();
    for (status, body, code) in [(401, "", 4), (403, "", 4), (400, "", 3), (200, "no XML", 3)] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let settings = format!("common: {{storage: {{s3: {{s3: 'http://key:secret@{address}/bucket'}}}}}}");
        fs::write(installation.folder.path().join("s3.yaml"), settings).unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty())
                    .count();
                drop(write!(stream, "HTTP/1.1 {status} Status\r\nconnection: close\r\n\r\n{body}"));
            }
        });
        for line in ["verify -config.file=s3.yaml", "backup -config.file=larch.yaml s3.yaml"] {
            check(&mut command(&installation, line), code, "list ");
        }
    }
    let mut flush = command(&installation, "backup -config.file=larch.yaml --flush 127.0.0.1:1 copy");
    check(&mut flush, 3, "--flush 127.0.0.1:1: cannot connect");
}
