//! Replays recorded queries against the built binary. The results must not depend on where the rows are (memory, files
//! or object storage), nor on crashes and repeated pushes.
//!
//! `conformance/known.md` lists intended differences, `conformance/not_yet.txt` missing features. Both lists may only
//! get shorter.

use std::path::Path;

use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{
    RecordedQueries, binary, flush_all, now, push_batches, push_rows, recorded_rows, start_larch,
};
use larch_types::Timestamp;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

/// Tenant of the recording.
const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./conformance-data, replication_factor: 1}
# However full the disk of the test is.
ingester: {keep_handed_over: 1s, sealing: {cpu_share: 0}, wal: {disk_full_threshold: 0}}
querier: {multi_tenant_queries_enabled: true}
limits_config:
  reject_old_samples: false
  max_query_length: 0
  volume_enabled: true
  deletion_mode: filter-and-delete
";

/// Rows of the dataset.
const TENANTS: [&str; 2] = ["acme", "globex"];

/// Small pieces, all possible results cached, and an on-disk cache for stored data.
const FINELY_SPLIT: &str = "
chunk_store_config: {disk_cache: {directory: ./cache}}
query_range: {cache_results: true, cache_instant_metric_results: true}
limits_config:
  tsdb_max_bytes_per_shard: 48KB
  split_queries_by_interval: 30m
  split_instant_metric_queries_by_interval: 5m
  split_metadata_queries_by_interval: 30m
";

#[test]
fn all_recorded_answers_come_back_from_memory_and_from_the_store() {
    let folder = tempfile::tempdir().expect("a folder");
    let queries = RecordedQueries::read();
    let larch = start_larch(folder.path(), SETTINGS);
    push_batches(&mut larch.client(), recorded_rows().iter());
    queries.check("with rows in memory", &mut [larch.client()]);
    flush_all(&larch);
    queries.check("with stored rows", &mut [larch.client()]);
}

/// Queries between the pushes leave many sealed parts, and repeated pushes put rows into two of them.
#[test]
fn recorded_answers_come_back_from_sealed_rows() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = with_config(binary("larch"), folder.path(), SETTINGS);
    command.args(["-ingester.sealing.min-size=1B", "-ingester.sealing.cpu-share=1"]);
    let larch = ServerProcess::start_ready(command);
    let rows = recorded_rows();
    let mut random = StdRng::seed_from_u64(1);
    for number in 0..rows.len() {
        push_batches(&mut larch.client(), rows[number..=number].iter());
        if random.random_bool(0.5) {
            for tenant in TENANTS {
                assert_eq!(
                    larch.request("GET", "/loki/api/v1/labels", &[("x-scope-orgid", tenant)], "").status,
                    200
                );
            }
        }
        if random.random_bool(0.2) {
            push_batches(&mut larch.client(), std::iter::once(&rows[random.random_range(0..=number)]));
        }
    }
    larch.get_until("/metrics", |answer| {
        answer
            .body
            .lines()
            .any(|line| line.starts_with("larch_ingester_seals_total ") && !line.ends_with(" 0"))
    });
    RecordedQueries::share(3).check("with sealed rows", &mut [larch.client()]);
    larch.stop();
}

#[test]
fn recorded_answers_come_back_wherever_the_rows_are() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || start_larch(folder.path(), SETTINGS);
    let queries = RecordedQueries::share(0);
    let check = |larch: &ServerProcess, rows_are: &str| {
        queries.check(&format!("with rows {rows_are}"), &mut [larch.client()]);
    };

    let larch = start();
    push_batches(&mut larch.client(), recorded_rows().iter());
    check(&larch, "in memory");
    larch.kill();
    let larch = start();
    check(&larch, "read back from the log");
    let flushed = larch.request("POST", "/flush", &[], "");
    assert_eq!(flushed.status, 204, "{}", flushed.body);
    check(&larch, "on their way into files and into the store");
    for tenant in TENANTS {
        let flushed = larch.request("POST", "/flush/tenant", &[("x-scope-orgid", tenant)], "");
        assert_eq!(flushed.status, 204, "{}", flushed.body);
    }
    check(&larch, "handed over");
    push_batches(&mut larch.client(), recorded_rows().iter());
    check(&larch, "in the store, and pushed again");
    larch.kill();
    let larch = start();
    check(&larch, "in the store and in the log");
    larch.stop();
    // Simulates a node that was away for a long time and finds none of its files.
    std::fs::remove_dir_all(folder.path().join("conformance-data/wal")).expect("remove the log");
    let larch = start();
    check(&larch, "in the store alone");
    larch.stop();
    let settings = SETTINGS.replace("limits_config:\n", FINELY_SPLIT);
    let start = || start_larch(folder.path(), &settings);
    let larch = start();
    check(&larch, "in the store, and queries split as finely as they can be");
    check(&larch, "in answers that were kept");
    let counted = |larch: &ServerProcess, name: &str, label: &str| -> u64 {
        let metrics = larch.get("/metrics").body;
        let lines = metrics.lines().filter(|line| line.starts_with(name) && line.contains(label));
        lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
    };
    assert!(counted(&larch, "loki_query_frontend_shards_total", "metric") > 16);
    // Results for future times are not cached.
    if now() > Timestamp::from_secs(1_790_830_000) {
        assert!(counted(&larch, "larch_query_frontend_results_cache_requests_total", "hit") > 16);
    }
    larch.stop();
    let larch = start();
    check(&larch, "on the disk of the reader");
    let from_disk = counted(&larch, "larch_segment_cache_requests_total", "\"disk\"");
    assert!(from_disk > 5, "{from_disk} footers and pages");
    assert_eq!(counted(&larch, "larch_segment_disk_cache_damaged_total", ""), 0);
    larch.stop();
    damage(&folder.path().join("cache"));
    let larch = start();
    check(&larch, "in the store, and wrong on the disk of the reader");
    let damaged = counted(&larch, "larch_segment_disk_cache_damaged_total", "");
    // A range that two readers request at once counts twice above, but is damaged once.
    assert!(damaged > from_disk / 2, "{damaged} of {from_disk}");
    larch.stop();
}

/// Flips one bit in every 32 bytes of all entries. The tables at the end of the files stay intact.
fn damage(directory: &Path) {
    for file in std::fs::read_dir(directory).expect("the directory of the cache") {
        let path = file.expect("a file").path();
        let mut bytes = std::fs::read(&path).expect("the bytes of the file");
        let table = bytes.len().checked_sub(16).and_then(|at| bytes.get(at..at + 4)?.try_into().ok());
        let table = table.map_or(0, u32::from_le_bytes) as usize;
        for byte in bytes[..table].iter_mut().skip(24).step_by(32) {
            *byte ^= 1;
        }
        std::fs::write(&path, bytes).expect("write the file");
    }
}

/// Above, the segments are small and embedded in the catalog. Here each one is a separate object, because additional
/// rows are flushed with them. Each tenant has two.
#[test]
fn recorded_answers_come_back_from_objects_of_their_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || start_larch(folder.path(), SETTINGS);
    let queries = RecordedQueries::share(1);
    let check = |larch: &ServerProcess, rows_are: &str| {
        queries.check(&format!("with rows {rows_are}"), &mut [larch.client()]);
    };
    let mut random = StdRng::seed_from_u64(20_261_130);
    let larch = start();
    let batches = recorded_rows();
    // Streams with rows in both segments.
    for first in [0, 1] {
        push_batches(&mut larch.client(), batches.iter().skip(first).step_by(2));
        for tenant in TENANTS {
            push_noise(&larch, tenant, &mut random);
            let flushed = larch.request("POST", "/flush/tenant", &[("x-scope-orgid", tenant)], "");
            assert_eq!(flushed.status, 204, "{}", flushed.body);
        }
    }
    let objects = objects_of_their_own(&folder.path().join("conformance-data"));
    assert_eq!(objects, 2 * TENANTS.len(), "objects of their own");
    check(&larch, "handed over as objects");
    larch.kill();
    std::fs::remove_dir_all(folder.path().join("conformance-data/wal")).expect("remove the log");
    let larch = start();
    check(&larch, "in objects alone, and nothing in memory");
    larch.stop();
}

/// The store has merged, separate and embedded segments, each with rows that no other one has.
#[test]
fn recorded_answers_come_back_after_a_rebuild_and_a_restore() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("conformance-data");
    let start = |interval: &str| {
        let settings = format!("{SETTINGS}compactor: {{compaction_interval: {interval}}}");
        start_larch(folder.path(), &settings)
    };
    let larchctl = |arguments: &[&str]| {
        let mut command = binary("larchctl");
        let command = command.current_dir(folder.path()).args(arguments).arg("-config.file=larch.yaml");
        command.output().expect("larchctl starts")
    };
    let queries = RecordedQueries::share(2);
    let batches = recorded_rows();
    let mut random = StdRng::seed_from_u64(1);
    let push = |larch: &ServerProcess, part| {
        push_batches(&mut larch.client(), batches.iter().skip(part).step_by(14))
    };

    let larch = start("200ms");
    for part in 0..12 {
        push(&larch, part);
        flush_all(&larch);
    }
    larch.get_until("/metrics", |answer| answer.body.contains(r#"segments_total{action="merged"}"#));
    larch.stop();
    let larch = start("24h");
    push(&larch, 12);
    push_noise(&larch, TENANTS[0], &mut random);
    flush_all(&larch);
    // Only the backup flushes these rows.
    push(&larch, 13);
    std::fs::create_dir(folder.path().join("backup")).expect("a folder");
    let backup = larchctl(&["backup", "--flush", &larch.address().to_string(), "backup"]);
    assert!(backup.status.success(), "{backup:?}");
    larch.kill();

    std::fs::remove_dir_all(data.join("wal")).expect("remove the log");
    assert!(remove_catalog(&data) >= 2, "a swap and an add");
    let rebuild = larchctl(&["catalog", "rebuild"]);
    assert!(rebuild.status.success(), "{rebuild:?}");
    let larch = start("24h");
    queries.check("after a rebuild", &mut [larch.client()]);
    larch.kill();

    std::fs::remove_dir_all(&data).expect("wipe everything");
    let restore = larchctl(&["restore", "backup"]);
    assert!(restore.status.success(), "{restore:?}");
    let larch = start("24h");
    queries.check("after a restore", &mut [larch.client()]);
}

/// Deletes all catalog objects except adds that embed their segment, and returns their number.
fn remove_catalog(path: &Path) -> usize {
    if path.is_dir() {
        let entries = std::fs::read_dir(path).expect("a folder");
        return entries.map(|entry| remove_catalog(&entry.expect("an entry").path())).sum();
    }
    let name = path.to_string_lossy();
    // An add has the id of its segment.
    let segment = name.replace("/cat/", "/seg/").replace("/add-", "/") + ".seg";
    if !name.contains("/cat/") || (name.contains("/add-") && !Path::new(&segment).is_file()) {
        return 0;
    }
    std::fs::remove_file(path).expect("delete an object");
    1
}

/// Pushes half a megabyte of random data, nine hours after the last row, so that the segment is too large to be
/// embedded.
fn push_noise(larch: &ServerProcess, tenant: &str, random: &mut StdRng) {
    let time = Timestamp::from_secs(1_790_856_000).nanos();
    let mut line =
        || -> String { (0..10_000).map(|_| char::from(random.random_range(b' '..=b'~'))).collect() };
    push_rows(larch, Some(tenant), &json!({"app": "noise"}), (0..50).map(|_| (time, line())));
}

fn objects_of_their_own(folder: &Path) -> usize {
    let mut count = 0;
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            // Skips segment files beside the log, which have other names.
            count += if path.ends_with("wal") { 0 } else { objects_of_their_own(&path) };
        } else {
            count += usize::from(path.extension().is_some_and(|extension| extension == "seg"));
        }
    }
    count
}
