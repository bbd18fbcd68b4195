//! `repair` with each kind of damage and each source.

use super::damage::{build, flip_at, fresh, segment_key};
use super::*;

fn remove(file: &Path) {
    fs::remove_file(file).unwrap();
}

fn truncate(file: &Path) {
    fs::write(file, b"LARCH").unwrap();
}

fn flip_footer(file: &Path) {
    flip_at(file, |size| size - 50);
}

const DAMAGES: [fn(&Path); 4] = [remove, truncate, flip, flip_footer];

#[track_caller]
fn assert_whole(installation: &Installation, seconds: impl Iterator<Item = i64>) {
    assert_eq!(installation.stored_seconds(), seconds.collect::<Vec<_>>());
    installation.expect(&["verify"], 0, "0 objects are damaged");
    assert!(installation.files("/pins/").is_empty());
}

#[test]
fn a_rebuild_does_not_hide_a_damaged_segment() {
    for damage in DAMAGES {
        let installation = Installation::with_two_segments();
        damage(&installation.segment_file(1));
        let text = installation.expect(&["catalog", "rebuild"], 1, &segment_key(1));
        assert!(text.contains("larchctl repair"), "{text}");
    }
}

/// The first merge is gone too, so its inputs take its place.
#[test]
fn a_merged_segment_is_made_again_from_its_inputs() {
    for damage in DAMAGES {
        let installation = Installation::with_two_segments();
        installation.with(async |tool: Tool| add(&tool, segment(4, 20..30, &[], &[]), false).await);
        installation.swap(&[1, 2], segment(3, 0..20, &[1, 2], &[]));
        installation.swap(&[3, 4], segment(5, 0..30, &[3, 4], &[]));
        damage(&installation.segment_file(3));
        damage(&installation.segment_file(5));
        installation.expect(&["repair", &segment_key(5)], 0, "repaired: merged again from 3 inputs");
        assert_whole(&installation, 0..30);
    }
}

#[test]
fn objects_return_from_a_backup() {
    for damage in DAMAGES {
        let installation = Installation::with_two_segments();
        let backup = installation.back_up();
        let files = [installation.segment_file(1), installation.add_file(2)];
        installation.with(async |tool: Tool| {
            // The next add names the embedded one, so that its loss is noticed.
            let day = larch_proto::Partition::Day(Timestamp::from_secs(0).day());
            tool.catalog.remember_add(&damage::tenant(), day, FactId::from_u128(2));
            add(&tool, segment(3, 20..30, &[], &[]), false).await
        });
        let intact = files.each_ref().map(|file| fs::read(file).unwrap());
        files.iter().for_each(|file| damage(file));
        installation.expect(
            &["repair", "--accept-loss", "--backup", "mistyped"],
            2,
            "open the backup mistyped",
        );
        let text = installation.expect(&["repair", "--backup", &backup], 0, "2 objects were repaired");
        assert_eq!(text.matches("copied from the backup").count(), 2, "{text}");
        assert_eq!(files.map(|file| fs::read(file).unwrap()), intact);
        assert_whole(&installation, 0..30);
    }
}

/// The backup is older than the delete request, and has only the inputs of the rewrite.
#[test]
fn deleted_lines_stay_deleted() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    installation.delete_the_middle();
    remove(&installation.segment_file(3));
    // Without the request, nobody can tell which lines of the inputs were deleted.
    let requests = installation.folder.path().join("data/t/deletes");
    let aside = installation.folder.path().join("x");
    fs::rename(&requests, &aside).unwrap();
    installation.expect(&["repair", "--backup", &backup], 1, "would give up 10 of 10 lines");
    fs::rename(&aside, &requests).unwrap();
    installation.expect(&["repair", "--backup", &backup], 0, "merged again from 2 inputs");
    assert_whole(&installation, (0..5).chain(15..20));
    assert!(!installation.segment_file(1).is_file() && !installation.add_file(2).is_file());
}

#[test]
fn intact_chunks_are_kept() {
    let installation = Installation::new();
    // Each stream fills a chunk.
    let bytes = build(fresh(1), &[("a", (0..10).collect()), ("b", (10..20).collect())], 60_000);
    let opened = Segment::open(&bytes, bytes.len() as u64).unwrap();
    assert_eq!(opened.totals().chunks, 2);
    let chunk = opened.chunks().position(|chunk| chunk.first_time == Timestamp::from_secs(10)).unwrap();
    let page = opened.pages(chunk as u32, larch_segment::Columns::ALL).pop().unwrap();
    installation.with(async |tool: Tool| add(&tool, bytes, false).await);
    flip_at(&installation.segment_file(1), |_| page.range.start as usize);
    let gap =
        "10 of 20 lines, in:\n    {app=\"b\"} from 1970-01-01T00:00:10Z to 1970-01-01T00:00:19Z\n0 segments";
    installation.expect(&["repair"], 1, &format!("not repaired: --accept-loss would give up {gap}"));
    assert_eq!(live(&installation), [1], "nothing is given up without consent");
    let text = installation.expect(&["repair", "--accept-loss"], 0, &format!("gave up {gap}"));
    assert!(text.contains("0 objects were repaired without loss, 1 with loss"), "{text}");
    assert_whole(&installation, 0..10);
}

#[test]
fn damage_outside_of_chunks_loses_nothing() {
    let installation = Installation::with_two_segments();
    flip_at(&installation.segment_file(1), |_| 0);
    installation.expect(&["repair"], 0, "written again from its chunks");
    assert_whole(&installation, 0..20);
}

#[test]
fn a_segment_without_a_copy_is_dropped_with_consent() {
    let installation = Installation::with_two_segments();
    installation.swap(&[1, 2], segment(3, 0..20, &[1, 2], &[]));
    remove(&installation.segment_file(1));
    remove(&installation.segment_file(3));
    installation.expect(&["repair"], 1, "would give up 10 of 20 lines");
    assert_eq!(live(&installation), [3]);
    let text = installation.expect(&["repair", "--accept-loss", "-o", "json"], 0, "lost");
    let report: serde_json::Value = serde_json::from_str(&text).unwrap();
    let gap = serde_json::json!({
        "streams": r#"streams among {app="a"}"#, "first_time": "1970-01-01T00:00:00Z", "last_time": "1970-01-01T00:00:19Z",
    });
    assert_eq!(report["objects"][0]["loss"], serde_json::json!({"lines": 10, "gaps": [gap]}));
    assert_whole(&installation, 10..20);
    installation.files(".seg").iter().for_each(|file| remove(file));
    remove(&installation.add_file(2));
    installation.expect(&["repair", "--accept-loss"], 0, "gave up 10 of 10 lines");
    assert_whole(&installation, 0..0);
}

/// An add that embeds rows is their only copy. Other facts can be rebuilt.
#[test]
fn a_fact_with_rows_is_dropped_only_with_consent() {
    for damage in [remove, truncate] {
        let installation = Installation::new();
        installation.with(async |tool: Tool| {
            add(&tool, segment(1, 0..10, &[], &[]), false).await?;
            add(&tool, segment(2, 10..20, &[], &[]), true).await?;
            add(&tool, segment(3, 20..30, &[], &[]), true).await
        });
        truncate(&installation.add_file(1));
        damage(&installation.add_file(2));
        installation.expect(&["catalog", "rebuild"], 1, "larchctl repair");
        let gap = "unknown streams from 1970-01-01T00:00:00Z to 1970-01-01T23:59:59.999999999Z";
        installation.expect(&["repair"], 1, gap);
        installation.expect(&["repair", "--accept-loss"], 0, gap);
        assert_whole(&installation, (0..10).chain(20..30));
    }
}

/// Without the swap, the swept inputs look missing.
#[test]
fn a_deleted_swap_loses_nothing() {
    let installation = Installation::with_two_segments();
    installation.swap(&[1, 2], segment(3, 0..20, &[1, 2], &[]));
    remove(&installation.files("/swap-")[0]);
    remove(&installation.segment_file(1));
    installation.expect(&["repair", "--accept-loss"], 0, "repaired: a merged segment has its lines");
    assert_whole(&installation, 0..20);
}

fn replace_by_other_json(file: &Path) {
    fs::write(file, r#"{"version":1,"quiry":"{app=\"a\"}"}"#).unwrap();
}

fn break_query(file: &Path) {
    fs::write(file, fs::read_to_string(file).unwrap().replace("app=", "app<")).unwrap();
}

#[test]
fn a_damaged_delete_request_returns_from_a_backup() {
    for damage in [remove, truncate, replace_by_other_json, break_query] {
        let installation = Installation::with_two_segments();
        installation.delete_the_middle();
        let backup = installation.back_up();
        damage(&installation.delete_file("data", "/request"));
        installation.expect(&["verify"], 1, "  t/deletes/");
        installation.expect(&["repair"], 1, "--accept-loss would give up this delete request");
        installation.expect(&["repair", "--backup", &backup], 0, "copied from the backup");
        assert_eq!(installation.logged_deletes("t"), 1);
        assert_whole(&installation, (0..5).chain(15..20));
    }
}

#[test]
fn documents_of_a_delete_request_are_given_up_with_consent() {
    for (name, in_force) in [("/request", 0), ("/log/0", 1), ("/report", 1)] {
        let installation = Installation::with_two_segments();
        installation.delete_the_middle();
        replace_by_other_json(&installation.delete_file("data", name));
        installation.expect(&["repair"], 1, "--accept-loss would give up");
        installation.expect(&["repair", "--accept-loss"], 0, "gave up");
        assert_whole(&installation, (0..5).chain(15..20));
        assert_eq!(installation.deletes_in_force("t"), in_force, "{name}");
    }
}

#[test]
fn a_lost_delete_request_can_be_sent_again() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    installation.delete_the_middle();
    fs::remove_dir_all(installation.delete_file("data", "/request").parent().unwrap()).unwrap();
    installation.expect(&["repair", "--accept-loss"], 0, "may show until you send it again");
    installation.create_delete("t", 78);
    assert_eq!(installation.deletes_in_force("t"), 1);
    // Nobody can tell any more which lines of the inputs the lost request has removed.
    remove(&installation.segment_file(3));
    installation.expect(&["repair", "--backup", &backup], 1, "would give up 10 of 10 lines");
}

#[test]
fn an_interrupted_loss_needs_consent_again() {
    let installation = Installation::with_two_segments();
    installation.swap(&[1, 2], segment(3, 0..20, &[1, 2], &[]));
    let backup = installation.back_up();
    let swaps = installation.files("/data/t/cat/");
    remove(&installation.segment_file(1));
    remove(&installation.segment_file(3));
    installation.expect(&["repair", "--accept-loss"], 0, "gave up 10 of 20 lines");
    // The smaller segment is uploaded, but its swap is not.
    installation
        .files("/data/t/cat/")
        .iter()
        .filter(|file| !swaps.contains(file))
        .for_each(|file| remove(file));
    installation.expect(&["repair"], 1, "would give up 10 of 20 lines");
    installation.expect(&["repair", "--backup", &backup], 0, "copied from the backup");
    let mut seconds = installation.stored_seconds();
    seconds.dedup();
    assert_eq!(seconds, (0..20).collect::<Vec<_>>());
}

#[test]
fn a_mistyped_object_is_an_error() {
    let installation = Installation::with_two_segments();
    installation.swap(&[1], segment(3, 0..10, &[1], &[]));
    let add = |id| format!("t/cat/19700101/add-{}", FactId::from_u128(id));
    for known in [segment_key(1), segment_key(3), add(1), add(2)] {
        installation.expect(&["repair", &known], 0, "0 are still damaged");
    }
    for unknown in [segment_key(4), add(4), segment_key(3).replace("19700101", "19700102")] {
        installation.expect(&["repair", &unknown], 1, &format!("{unknown}: the catalog does not name"));
    }
}
