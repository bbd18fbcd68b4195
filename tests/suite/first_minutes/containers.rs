//! Runs Loki's files that name no `path_prefix`. A new working directory stands for a new container.

use larch_testkit::process::with_config;
use larch_tests::push_rows;

use super::*;

const LINE: &str = "order 17 accepted";

/// Ways to name a local store, with the place of the log. `VOLUME` outlives the container.
const STORES: [(&str, &str); 4] = [
    ("storage_config: {filesystem: {directory: VOLUME/chunks}}", "wal"),
    ("common: {storage: {filesystem: {chunks_directory: VOLUME/chunks/}}}", "wal"),
    ("storage_config: {object_store: {filesystem: {dir: VOLUME}}}", ".local/wal"),
    (
        "storage_config: {named_stores: {filesystem: {old: {directory: VOLUME/data}}}}
schema_config: {configs: [{from: 2024-01-01, store: tsdb, object_store: old, schema: v13}]}",
        "data/.local/wal",
    ),
];

fn command(container: &Path, volume: &Path, settings: &str) -> std::process::Command {
    let settings = settings.replace("VOLUME", &volume.display().to_string());
    let mut command = with_config(binary("larch"), container, &format!("auth_enabled: false\n{settings}"));
    command.arg("-ingester.wal.disk-full-threshold=0");
    command
}

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a folder")
}

#[test]
fn a_killed_container_leaves_its_lines_on_the_volume() {
    for (settings, log) in STORES {
        let volume = folder();
        let old = folder();
        let larch = ServerProcess::start_ready(command(old.path(), volume.path(), settings));
        let time = now().nanos();
        push_rows(&larch, None, &json!({"app": "shop"}), [(time, LINE)]);
        larch.kill();

        let new = folder();
        let larch = ServerProcess::start_ready(command(new.path(), volume.path(), settings));
        check_line(&larch, &time.to_string());
        assert!(volume.path().join(log).is_dir(), "{settings}");
        assert_eq!(std::fs::read_dir(new.path()).expect("the folder").count(), 1, "only the configuration");
        larch.stop();
    }
}

#[test]
fn a_log_in_the_working_directory_stays_in_use_and_a_stop_uploads_it() {
    let settings = STORES[0].0;
    let volume = folder();
    let old = folder();
    let mut earlier = command(old.path(), volume.path(), settings);
    earlier.arg("-ingester.wal.dir=wal");
    let larch = ServerProcess::start_ready(earlier);
    let time = now().nanos();
    push_rows(&larch, None, &json!({"app": "shop"}), [(time, LINE)]);
    assert!(!larch.log.concat().contains("ingester.wal.dir"), "{:#?}", larch.log);
    larch.kill();

    let larch = ServerProcess::start_ready(command(old.path(), volume.path(), settings));
    check_line(&larch, &time.to_string());
    let log = larch.stop().1.concat();

    let new = folder();
    let larch = ServerProcess::start_ready(command(new.path(), volume.path(), settings));
    check_line(&larch, &time.to_string());
    larch.stop();
    assert!(log.contains("ingester.wal.dir: is not set"), "{log}");
}

#[test]
fn other_state_follows_the_store_and_a_bucket_gets_a_warning() {
    let volume = folder();
    let container = folder();
    let shown = |settings: &str| {
        let mut command = command(container.path(), volume.path(), settings);
        let output = command.args(["-verify-config", "-print-config-stderr"]).output().expect("larch runs");
        let volume = volume.path().canonicalize().expect("the volume");
        String::from_utf8_lossy(&output.stderr).replace(&volume.display().to_string(), "VOLUME")
    };
    let local = format!("{}\ningester: {{wal: {{dir: chosen}}}}", STORES[0].0);
    let bucket = "storage_config: {aws: {bucketnames: logs, region: eu-central-1}}";
    for (settings, parts) in [
        (&*local, ["path_prefix: VOLUME\n", "dir: VOLUME/ruler-wal\n", "flush_on_shutdown: false\n"]),
        (bucket, ["ingester.wal.dir: is not set", "dir: wal\n", "flush_on_shutdown: true\n"]),
    ] {
        let text = shown(settings);
        assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in {text}");
    }
    std::fs::create_dir(container.path().join("ruler-wal")).expect("a folder");
    assert!(shown(&local).contains("dir: ruler-wal\n"));
}

/// `/dev` is a mount of its own. Nothing is written there.
#[test]
#[cfg(target_os = "linux")]
fn a_log_on_another_mount_than_the_store_gets_a_warning() {
    let volume = folder();
    let container = folder();
    for (setting, parts) in [
        ("ingester: {wal: {dir: /dev/larch}}", ["on another mount", "flush_on_shutdown: true\n"]),
        ("common: {path_prefix: /dev/larch}", ["on another mount", "flush_on_shutdown: true\n"]),
        ("target: all,compactor", ["is not set", "path_prefix: VOLUME\n"]),
    ] {
        let mut command = command(container.path(), volume.path(), &format!("{}\n{setting}", STORES[0].0));
        let output = command.args(["-verify-config", "-print-config-stderr"]).output().expect("larch runs");
        let volume = volume.path().canonicalize().expect("the volume");
        let text = String::from_utf8_lossy(&output.stderr).replace(&volume.display().to_string(), "VOLUME");
        assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in {text}");
    }
}
