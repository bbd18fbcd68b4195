//! `testdata` has a sample log. A change that cannot read it needs a new version of the format.

use std::fs;
use std::path::Path;

use larch_testkit::sim::run;

use super::support::{Records, directory, files, read, small_files, start};

fn golden_records() -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    for number in 0..20_u8 {
        records.push(vec![number; usize::from(number) * 20]);
    }
    // Contains the mark and is therefore masked.
    records.push(b"\xf5larch\r\n is not the end".to_vec());
    records
}

#[test]
fn the_sample_log_is_read() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata");
    // For a new version, delete the folder.
    if !folder.try_exists().unwrap() {
        fs::create_dir_all(&folder).unwrap();
        for (name, bytes) in written() {
            fs::write(folder.join(name), bytes).unwrap();
        }
        panic!("{} was missing and is written now: commit it", folder.display());
    }
    let mut stored = Vec::new();
    for entry in fs::read_dir(&folder).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        stored.push((name, fs::read(entry.path()).unwrap()));
    }
    assert!(stored.len() > 3, "several files and the node");
    let (found, replayed) = read(&directory(&stored));
    let expected: Records = (1..).zip(golden_records()).collect();
    assert_eq!(found, expected);
    assert_eq!(replayed.corruptions + replayed.torn_bytes, 0);
}

fn written() -> Vec<(String, Vec<u8>)> {
    let (written, _) = run(1, async |world| {
        let mut log = start(world.wal_dir.clone(), small_files(), &world.env);
        for record in golden_records() {
            log.append(&record).await.unwrap();
        }
        log.close().await;
        files(&world.wal_dir)
    });
    written
}
