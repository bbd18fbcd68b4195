//! `export` writes each line once, however often it is killed.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use larch_testkit::http::DEADLINE;
use larch_testkit::soak;

use super::import::gateway::rewriting;
use super::proxy::Proxy;
use super::terminal::run_on_terminal;
use super::*;

const ALL: &str = r#"{app="shop"}"#;

/// Three lines share each timestamp.
fn row(number: i64) -> (i64, String) {
    let line = format!(
        r#"{{"number":{number},"level":"info","route":"/orders/{}","took_ms":{}}}"#,
        number * 7919 % 10_007,
        number % 313
    );
    (START + number / 3 * 1_000_000, line)
}

fn fill(count: i64) -> Larch {
    let larch = Larch::with_settings("per_stream_rate_limit: 1GB, per_stream_rate_limit_burst: 1GB", "");
    for pod in 0..2 {
        larch.push(json!({"app": "shop", "pod": pod.to_string()}), (pod..count).step_by(2).map(row));
    }
    larch
}

fn export(address: SocketAddr, file: &Path, flags: &[&str]) -> Command {
    larchctl(address, &[&["export", ALL, file.to_str().expect("UTF-8")], flags, &DAY].concat())
}

#[track_caller]
fn check_content(file: &Path, count: i64) {
    let mut text = String::new();
    let bytes = std::fs::read(file).expect("the file");
    let mut reader: Box<dyn Read> = match file.extension().and_then(|ending| ending.to_str()) {
        Some("zst") => Box::new(zstd::Decoder::new(&bytes[..]).expect("a decoder")),
        Some("gz") => Box::new(flate2::read::MultiGzDecoder::new(&bytes[..])),
        _ => Box::new(&bytes[..]),
    };
    reader.read_to_string(&mut text).expect("text");
    let mut rows = Vec::new();
    for line in text.lines() {
        let record: Value = serde_json::from_str(line).expect("JSON");
        let time: larch_types::Timestamp =
            record["timestamp"].as_str().expect("a time").parse().expect("RFC 3339");
        rows.push((time.nanos(), record["line"].as_str().expect("a line").to_owned()));
    }
    assert!(rows.is_sorted_by_key(|(time, _)| *time));
    let mut want = Vec::from_iter((0..count).map(row));
    rows.sort();
    want.sort();
    assert!(rows == want, "{} lines instead of {count}", rows.len());
}

/// The parts in the checkpoint that have lines.
fn saved_parts(file: &Path) -> Vec<Value> {
    let text =
        std::fs::read(file.with_added_extension("unfinished").join("checkpoint.json")).unwrap_or_default();
    let checkpoint: Value = serde_json::from_slice(&text).unwrap_or_default();
    checkpoint["parts"].as_array().into_iter().flatten().filter(|part| part["rows"] != 0).cloned().collect()
}

/// Kills an export as soon as its checkpoint has more than `rows` lines. Returns their new number.
fn kill_after(mut command: Command, file: &Path, rows: u64) -> u64 {
    let mut child = command.stderr(Stdio::null()).spawn().expect("it starts");
    for _ in 0..DEADLINE.as_millis() {
        let saved = saved_parts(file).iter().filter_map(|part| part["rows"].as_u64()).sum();
        if saved > rows {
            child.kill().and_then(|()| child.wait()).expect("it ends");
            return saved;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    child.kill().and_then(|()| child.wait()).expect("it ends");
    panic!("the export makes no progress");
}

#[test]
fn an_export_survives_kills() {
    let larch = fill(soak::size(40_000, 1_000_000));
    for (address, name) in
        [(larch.address(), "larch.jsonl"), (Proxy::like_loki(larch.address()).address, "loki.jsonl.zst")]
    {
        let file = larch.folder.path().join(name);
        let mut rows = 0;
        for _ in 0..3 {
            rows = kill_after(export(address, &file, &["--parallel=8"]), &file, rows);
            larch.flush();
        }
        let other = run(larchctl(address, &["export", ALL, file.to_str().expect("UTF-8"), "--since", "5m"]));
        assert!(other.code == Some(2) && other.stderr.contains("has other arguments"), "{other:?}");
        let last = run(export(address, &file, &[]));
        assert!(last.code == Some(0) && last.stderr.starts_with("Continuing after"), "{last:?}");
        check_content(&file, soak::size(40_000, 1_000_000));
        assert!(!file.with_added_extension("unfinished").is_dir());
    }
}

#[test]
fn an_export_continues_in_the_middle_of_a_part() {
    const COUNT: i64 = 24_000;
    let larch = fill(COUNT);
    for hides_larch in [false, true] {
        let file = larch.folder.path().join("shop.jsonl");
        std::fs::write(&file, "an older export").expect("a file");
        let is_broken = Arc::new(AtomicBool::new(true));
        let watched = file.clone();
        let breaks = Arc::clone(&is_broken);
        let address = rewriting(larch.address(), hides_larch, move |_, body| {
            if breaks.load(Ordering::SeqCst) && !saved_parts(&watched).is_empty() {
                *body = json!("broken");
            }
        });
        let command = || export(address, &file, &["--force", "--parallel=1"]);
        assert_eq!(run(command()).code, Some(3));
        let parts = saved_parts(&file);
        assert!(parts.len() == 1 && parts[0]["is_read"] == false, "{parts:?}");
        is_broken.store(false, Ordering::SeqCst);

        // The checkpoint has the same length, but is of a day long ago.
        let stale = run(larchctl(address, &["export", ALL, file.to_str().expect("UTF-8"), "--since", "1d"]));
        assert!(stale.code == Some(2) && stale.stderr.contains("more than a day ago"), "{stale:?}");

        let last = run(command());
        let first_line = last.stderr.lines().next().unwrap_or_default();
        assert!(
            last.code == Some(0)
                && first_line.starts_with("Continuing after")
                && first_line.ends_with("from 2026-10-01 00:00:00 to 2026-10-02 00:00:00."),
            "{last:?}"
        );
        check_content(&file, COUNT);
    }
}

#[test]
fn an_export_shows_its_progress_and_can_be_pushed() {
    let larch = fill(3000);
    let other = Larch::start();
    let file = larch.folder.path().join("shop.jsonl.gz");
    let (code, screen) = run_on_terminal(export(larch.address(), &file, &[]), "");
    assert!(code == Some(0) && screen.contains('░') && screen.contains("Exported 3,000 lines"), "{screen}");
    let again = run(export(larch.address(), &file, &[]));
    assert!(again.code == Some(2) && again.stderr.contains("--force"), "{again:?}");

    // The original server gets copies, which it merges.
    for server in [&larch, &other] {
        server.run(&["push", "--exported", file.to_str().expect("UTF-8")]).ok();
    }
    for server in [&larch, &other] {
        let outcome = run(export(server.address(), &file, &["--force"]));
        assert_eq!((outcome.code, outcome.stderr.lines().count()), (Some(0), 1), "{outcome:?}");
        check_content(&file, 3000);
    }
    run(export(Larch::start().address(), &file, &["--force"])).ok();
    check_content(&file, 0);
}
