//! The positions file: the way from Promtail, and the way on without a ledger.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;

use flate2::write::ZlibEncoder;

use crate::surroundings::{Recorder, agent, write};

/// Writes the positions, and a configuration with one job for `logs/PATTERN`. `more` continues that job.
fn prepare(folder: &Path, pattern: &str, more: &str, positions: &[(&str, u64)]) {
    let logs = folder.join("logs").display().to_string();
    let entries: String = positions.iter().map(|(name, at)| format!("  {logs}/{name}: \"{at}\"\n")).collect();
    write(folder, "state/positions.yaml", &format!("positions:\n{entries}"));
    let targets = format!("[{{labels: {{__path__: '{logs}/{pattern}'}}}}]");
    write(
        folder,
        "agent.yaml",
        &format!("scrape_configs:\n- job_name: app\n  static_configs: {targets}\n{more}"),
    );
}

/// Sends all files to a new server, and returns its lines.
async fn send(folder: &Path) -> Vec<String> {
    send_to(&Recorder::start().await, folder).await.lines().map(line_of).collect()
}

fn line_of(row: &str) -> String {
    row.rsplit('"').nth(1).unwrap().to_owned()
}

/// Returns all rows that the server has.
async fn send_to(recorder: &Recorder, folder: &Path) -> String {
    let url = format!("http://{}", recorder.address);
    let output = agent(folder).args(["-config.file=agent.yaml", "--once", "--url", &url]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    recorder.rows(0, folder).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rotated_files_continue_at_their_positions() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    for (name, text) in [("app.log.2", "a\n"), ("app.log.1", "b\nc\n"), ("app.log", "d\ne\n")] {
        write(folder, &format!("logs/{name}"), text);
    }
    prepare(folder, "app.log*", "", &[("app.log.2", 2), ("app.log.1", 2), ("app.log", 2)]);
    assert_eq!(send(folder).await, ["c", "e"]);

    std::fs::remove_dir_all(folder.join("state/positions.ledger")).unwrap();
    write(folder, "logs/app.log", "d\ne\nf\n");
    assert_eq!(send(folder).await, ["f"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_position_of_a_compressed_file_counts_lines() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    prepare(folder, "*.z", "  decompression: {enabled: true, format: z}", &[("app.z", 2)]);
    std::fs::create_dir(folder.join("logs")).unwrap();
    let file = std::fs::File::create(folder.join("logs/app.z")).unwrap();
    let mut encoder = ZlibEncoder::new(file, flate2::Compression::fast());
    encoder.write_all(b"a\nb\nc\n").unwrap();
    encoder.finish().unwrap();
    assert_eq!(send(folder).await, ["c"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_start_keeps_the_positions() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    write(folder, "logs/app.log", "a\nb\n");
    prepare(folder, "*.log", "", &[("app.log", 2)]);
    // Promtail still runs, and has the port.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let job = format!("{{job_name: app, syslog: {{listen_address: '{}'}}}}", taken.local_addr().unwrap());
    write(folder, "failing.yaml", &format!("scrape_configs: [{job}]"));
    let output = agent(folder).arg("-config.file=failing.yaml").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("job app:"), "{output:?}");
    assert_eq!(send(folder).await, ["b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_directory_starts_from_the_positions_of_the_configuration() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    write(folder, "logs/app.log", "a\nb\n");
    prepare(folder, "*.log", "positions: {filename: promtail.yaml}", &[("app.log", 2)]);
    std::fs::rename(folder.join("state/positions.yaml"), folder.join("promtail.yaml")).unwrap();
    assert_eq!(send(folder).await, ["b"]);

    std::fs::remove_dir_all(folder.join("state/positions.ledger")).unwrap();
    write(folder, "logs/app.log", "a\nb\nc\n");
    assert_eq!(send(folder).await, ["c"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_positions_fill_the_gaps_of_a_damaged_ledger() {
    for is_cut in [false, true] {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path();
        write(folder, "logs/app.log", "a\nb\n");
        prepare(folder, "*.log", "", &[]);
        let recorder = Recorder::start().await;
        send_to(&recorder, folder).await;

        let files = std::fs::read_dir(folder.join("state/positions.ledger")).unwrap();
        let paths = files.map(|entry| entry.unwrap().path());
        let log = paths.filter(|path| path.extension().is_some_and(|end| end == "wal")).max().unwrap();
        let mut bytes = std::fs::read(&log).unwrap();
        let middle = bytes.len() / 2;
        if is_cut {
            bytes.truncate(middle);
        } else {
            bytes[middle] ^= 0xff;
        }
        std::fs::write(log, bytes).unwrap();
        write(folder, "logs/app.log", "a\nb\nc\n");
        // A step that has lost its checkpoint gives the same rows again, which Larch merges.
        let rows = send_to(&recorder, folder).await;
        let mut lines: Vec<_> = rows.lines().collect::<BTreeSet<_>>().into_iter().map(line_of).collect();
        lines.sort();
        assert_eq!(lines, ["a", "b", "c"], "{rows}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tail_from_end_skips_only_the_lines_from_before_the_first_start() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    for (name, text) in [("app.log.1", "a\n"), ("app.log", "b\nc\nunfinished"), ("known.log", "d\ne\n")] {
        write(folder, &format!("logs/{name}"), text);
    }
    prepare(folder, "*.log*", "  tail_from_end: true", &[("known.log", 2)]);
    assert_eq!(send(folder).await, ["e"]);

    write(folder, "logs/app.log", "b\nc\nunfinished line\n");
    write(folder, "logs/known.log", "d\ne\nf\n");
    write(folder, "logs/new.log", "g\n");
    assert_eq!(send(folder).await, ["unfinished line", "f", "g"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn tail_from_end_reads_the_first_file_whole_if_it_appears_later() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    write(folder, "logs/other.txt", "a\n");
    prepare(folder, "*.log", "  tail_from_end: true", &[]);
    assert_eq!(send(folder).await, [""; 0]);

    write(folder, "logs/app.log", "b\n");
    assert_eq!(send(folder).await, ["b"]);
}
