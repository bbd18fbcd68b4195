//! Links of other users must not lead the agent to files that these users cannot read.

use std::fs::{Permissions, hard_link, set_permissions};
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::Path;

use crate::surroundings::{Recorder, agent, write};

const USER: u32 = 12345;

fn file(folder: &Path, name: &str, owner: u32, mode: u32) {
    write(folder, name, &format!("{name}\n"));
    set_permissions(folder.join(name), Permissions::from_mode(mode)).unwrap();
    lchown(folder.join(name), Some(owner), None).unwrap();
}

fn link(folder: &Path, name: &str, owner: u32, target: &str) {
    symlink(target, folder.join(name)).unwrap();
    lchown(folder.join(name), Some(owner), None).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root; `cargo xtask soak` runs it"]
async fn links_lead_only_to_files_that_their_owner_may_read() {
    assert!(rustix::process::geteuid().is_root(), "only root can create the files of another user");
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    for name in ["direct", "chained", "hard", "below/a.log", "pod", "public.1"] {
        file(folder, &format!("root/{name}"), 0, 0o600);
    }
    file(folder, "root/public", 0, 0o644);
    file(folder, "closed/inside", 0, 0o644);
    file(folder, "home/own", USER, 0o600);
    file(folder, "logs/plain.log", 0, 0o600);
    set_permissions(folder.join("closed"), Permissions::from_mode(0o700)).unwrap();
    lchown(folder.join("logs"), Some(USER), None).unwrap();
    link(folder, "logs/direct.log", USER, folder.join("root/direct").to_str().unwrap());
    link(folder, "root/step", 0, "chained");
    link(folder, "logs/chained.log", USER, "../root/step");
    link(folder, "logs/directory", USER, "../root/below");
    link(folder, "logs/inside.log", USER, "../closed/inside");
    link(folder, "logs/public.log", USER, "../root/public");
    link(folder, "logs/own.log", USER, "../home/own");
    link(folder, "logs/pod.log", 0, "../root/pod");
    link(folder, "logs/circle.log", USER, "circle.log");
    hard_link(folder.join("root/hard"), folder.join("logs/hard.log")).unwrap();
    // The agent reads a rotated file only if it is newer than its own start.
    let later = std::time::UNIX_EPOCH + std::time::Duration::from_secs(4_000_000_000);
    std::fs::File::open(folder.join("root/public.1")).unwrap().set_modified(later).unwrap();

    let recorder = Recorder::start().await;
    let url = format!("http://{}", recorder.address);
    let output =
        agent(folder).args(["--once", "--url", &url, "logs/*.log", "logs/*/*.log"]).output().unwrap();
    let rows = recorder.rows(0, folder).await;
    let mut lines: Vec<_> = rows.lines().map(|row| row.rsplit('"').nth(1).unwrap()).collect();
    lines.sort_unstable();
    assert_eq!(lines, ["home/own", "logs/plain.log", "root/pod", "root/public"], "{output:?}");
    assert_eq!(output.status.code(), Some(1));
    let log = String::from_utf8_lossy(&output.stderr);
    for name in ["direct.log", "chained.log", "directory/a.log", "inside.log", "hard.log", "public.1"] {
        assert!(log.lines().any(|line| line.contains(name) && line.contains("a link")), "{name}: {log}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root; `cargo xtask soak` runs it"]
async fn the_file_of_another_user_in_a_shared_directory_is_no_rotated_file() {
    assert!(rustix::process::geteuid().is_root(), "only root can create the files of another user");
    for (pattern, is_matched) in [("logs/app.log", false), ("logs/*", true)] {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path();
        file(folder, "logs/app.log", 0, 0o644);
        file(folder, "logs/app.log.7", USER, 0o644);
        set_permissions(folder.join("logs"), Permissions::from_mode(0o1777)).unwrap();
        let later = std::time::UNIX_EPOCH + std::time::Duration::from_secs(4_000_000_000);
        std::fs::File::open(folder.join("logs/app.log.7")).unwrap().set_modified(later).unwrap();

        let recorder = Recorder::start().await;
        let url = format!("http://{}", recorder.address);
        let output = agent(folder).args(["--once", "--url", &url, pattern]).output().unwrap();
        let rows = recorder.rows(0, folder).await;
        assert_eq!(rows.lines().count(), 1 + usize::from(is_matched), "{rows}");
        assert_eq!(rows.matches(r#"filename="logs/app.log""#).count(), 1, "{rows}");
        assert_eq!(
            String::from_utf8_lossy(&output.stderr).contains("another user"),
            !is_matched,
            "{output:?}"
        );
    }
}
