//! The journal reader on files that these tests write. `cargo xtask peers` compares it with systemd's own tools.

use std::path::Path;

use super::*;
use crate::sources::harness::{Harness, settings};

/// Sequence number, microseconds, and fields separated by `|`.
type Written<'a> = (u64, u64, &'a str);

/// Builds a file with arrays of two entries. Long fields are compressed: with zstd if it is compact, else with LZ4.
fn build(sequence: u8, is_compact: bool, entries: &[Written<'_>]) -> Vec<u8> {
    fn put(file: &mut [u8], at: usize, value: u64) {
        file[at..at + 8].copy_from_slice(&value.to_le_bytes());
    }
    fn append(file: &mut Vec<u8>, kind: [u8; 2], head_bytes: usize, payload: &[u8]) -> usize {
        let at = file.len();
        file.extend(kind);
        file.resize(at + head_bytes, 0);
        file.extend(payload);
        put(file, at + 8, (head_bytes + payload.len()) as u64);
        at
    }
    let item = |offset: usize, bytes: usize| (offset as u128).to_le_bytes()[..bytes].to_vec();
    let mut file = b"LPKSHHRH".to_vec();
    file.resize(256, 0);
    file[12] = if is_compact { 16 } else { 0 };
    file[87] = sequence;
    let mut link = 176;
    for pair in entries.chunks(2) {
        let mut array = Vec::new();
        for (number, micros, fields) in pair {
            let mut items = Vec::new();
            for field in fields.split('|').map(str::as_bytes) {
                let (flags, payload) = match (field.len() > 100, is_compact) {
                    (false, _) => (0, field.to_vec()),
                    (true, true) => (4, zstd::encode_all(field, 1).unwrap()),
                    (true, false) => (2, [item(field.len(), 8), lz4_flex::block::compress(field)].concat()),
                };
                let offset = append(&mut file, [1, flags], if is_compact { 72 } else { 64 }, &payload);
                items.extend(item(offset, if is_compact { 4 } else { 16 }));
            }
            let entry = append(&mut file, [3, 0], 64, &items);
            for (at, value) in [(entry + 16, number), (entry + 24, micros), (160, number), (192, micros)] {
                put(&mut file, at, *value);
            }
            array.extend(item(entry, if is_compact { 4 } else { 8 }));
        }
        let array = append(&mut file, [6, 0], 24, &array);
        put(&mut file, link, array as u64);
        link = array + 16;
    }
    put(&mut file, 152, entries.len() as u64);
    file
}

fn write(folder: &Path, name: &str, sequence: u8, entries: &[Written<'_>]) {
    std::fs::write(folder.join(name), build(sequence, sequence % 2 == 1, entries)).unwrap();
}

/// Reads up to the end. The cursor passes through its text, as at a restart.
fn messages(folder: &Path, cursor: &mut String, oldest_micros: u64) -> Vec<String> {
    let mut all = Vec::new();
    loop {
        let mut parsed = Cursor::parse(cursor);
        let batch = reader::read(&[folder.to_owned()], &mut parsed, oldest_micros);
        *cursor = parsed.to_string();
        if batch.entries.is_empty() {
            return all;
        }
        all.extend(batch.entries.iter().map(|(_, fields)| to_line(&fields.pairs[0].1)));
    }
}

#[test]
fn each_entry_is_read_once_through_rotations_and_steps_of_the_clock() {
    let folder = tempfile::tempdir().unwrap();
    let cursor = &mut String::new();
    let folder = folder.path();
    let system = [(1, 10, "M=old"), (2, 50, "M=a"), (4, 50, "M=c"), (5, 60, "M=d")];
    write(folder, "system.journal", 1, &system[..3]);
    write(folder, "user.journal", 1, &[(3, 50, "M=b")]);
    assert_eq!(messages(folder, cursor, 20), ["a", "b", "c"]);

    write(folder, "system@1.journal~", 1, &system);
    write(folder, "system.journal", 1, &[(6, 30, "M=after the step")]);
    assert_eq!(messages(folder, cursor, 20), ["d", "after the step"]);

    std::fs::create_dir(folder.join("remote")).unwrap();
    write(folder, "remote/late.journal", 2, &[(1, 25, "M=other machine")]);
    assert_eq!(messages(folder, cursor, 20), ["other machine"]);
    assert_eq!(cursor.matches("s=").count(), 2);
    std::fs::remove_dir_all(folder.join("remote")).unwrap();
    assert!(messages(folder, cursor, 20).is_empty());
    assert_eq!(cursor, "s=00000000000000000000000000000001;i=6;t=0");
}

#[test]
fn a_cursor_of_promtail_covers_all_sequences() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), "a.journal", 1, &[(9, 16, "M=sent"), (10, 16, "M=a")]);
    write(folder.path(), "b.journal", 2, &[(1, 15, "M=sent"), (2, 17, "M=b")]);
    let cursor = &mut "s=00000000000000000000000000000001;i=9;b=ab;m=1;t=10;x=2".to_owned();
    assert_eq!(messages(folder.path(), cursor, 0), ["a", "b"]);
}

#[test]
fn compressed_fields_are_cut_and_damage_stops_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let long = format!("M={}", "x".repeat(1 << 20));
    write(folder.path(), "lz4.journal", 2, &[(1, 1, &long)]);
    let mut bytes = build(1, true, &[(1, 2, "M=lost"), (2, 3, &long), (3, 4, "M=last")]);
    // The type of the first entry, which follows its only field.
    bytes[256 + 72 + "M=lost".len()] = 0;
    std::fs::write(folder.path().join("zstd.journal"), bytes).unwrap();
    std::fs::write(folder.path().join("zeros.journal"), [0; 4096]).unwrap();
    let lengths: Vec<usize> =
        messages(folder.path(), &mut String::new(), 0).iter().map(String::len).collect();
    assert_eq!(lengths, [256 << 10, 256 << 10, 4]);
    let problem = reader::read(&[folder.path().to_owned()], &mut Cursor::default(), 0).problem.unwrap();
    assert!(problem.contains("zeros.journal: it is not a journal file"), "{problem}");
}

#[test]
fn an_entry_with_a_damaged_number_does_not_hide_the_rest_of_its_file() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), "system.journal", 1, &[(1, 1, "M=a"), (1 << 40, 2, "M=damaged"), (3, 3, "M=b")]);
    assert_eq!(messages(folder.path(), &mut String::new(), 0), ["a", "b"]);
}

#[test]
fn the_cursor_waits_for_a_file_while_descriptors_are_short() {
    let folder = tempfile::tempdir().unwrap();
    let mut cursor = Cursor::default();
    write(folder.path(), "system.journal", 1, &[(2, 2, "M=b")]);
    write(folder.path(), "user.journal", 1, &[(1, 1, "M=a")]);
    let open = |path: &Path| {
        if path.ends_with("user.journal") {
            Err(rustix::io::Errno::MFILE.into())
        } else {
            std::fs::File::open(path)
        }
    };
    let batch = reader::read_with(open, &[folder.path().to_owned()], &mut cursor, 0);
    assert!(batch.problem.unwrap().contains("limit of open files"));
    assert_eq!(messages(folder.path(), &mut cursor.to_string(), 0), ["a", "b"]);
}

#[tokio::test]
async fn fields_become_labels_and_a_restart_resumes() {
    let mut harness = Harness::new("[{action: labelmap, regex: '__journal_(priority_keyword)'}]");
    let folder = tempfile::tempdir().unwrap();
    let now = harness.job.env.clock.now().nanos() as u64 / 1000;
    let entries = [
        (1, now - 8 * 3_600_000_000, "U=a|PRIORITY=3|MESSAGE=too old"),
        (2, now, "U=c|PRIORITY=3|MESSAGE=no match"),
        (3, now, "U=a|PRIORITY=3"),
        (4, now, "U=a|MESSAGE=no labels"),
        (5, now, "U=b|PRIORITY=3|MESSAGE=one"),
        (6, now, "U=a|PRIORITY=6|MESSAGE=two"),
    ];
    let block = format!("path: {}, matches: U=a U=b", folder.path().display());
    write(folder.path(), "system.journal", 1, &entries[..5]);
    start(&settings(&format!("journal: {{{block}}}")).journal.unwrap(), &harness.job);
    assert_eq!(harness.lines_until("one").await, [r#"{priority_keyword="error"} one"#]);
    assert_eq!((harness.metric("no_message"), harness.metric("empty_labels")), (1, 1));

    harness.restart().await;
    write(folder.path(), "system.journal", 1, &entries);
    start(&settings(&format!("journal: {{{block}, json: true}}")).journal.unwrap(), &harness.job);
    assert_eq!(harness.lines_until(r#"{"MESSAGE":"two","PRIORITY":"6","U":"a"}"#).await.len(), 2);
}

#[test]
fn survives_mutations() {
    let long = format!("M={}", "x".repeat(200));
    let entries = [(1, 1, "A=b|C=d"), (2, 2, long.as_str()), (3, 3, "E=")];
    larch_testkit::fuzz::mutations(&[&build(1, true, &entries), &build(1, false, &entries)], fuzz_journal);
}
