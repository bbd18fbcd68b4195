//! Replays recorded pushes in every encoding and checks the response and the stored rows.
//!
//! Each case has its own tenant. `conformance/push_not_yet.txt` lists missing features and may only get shorter.
//! `conformance/push_rules.jsonl` contains additional cases that follow from the specification but were not recorded.

use larch_tests::{
    RECORDED_PUSHES, RECORDED_PUSHES_NOT_YET, check_against_list, ids_listed, read_cases, replay_pushes,
    start_larch,
};

const RULES: &str = include_str!("../conformance/push_rules.jsonl");

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./conformance-data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
querier: {multi_tenant_queries_enabled: true}
";

#[test]
fn recorded_pushes_are_answered_and_stored_as_recorded() {
    check_cases("recorded pushes", RECORDED_PUSHES, 140, RECORDED_PUSHES_NOT_YET);
}

#[test]
fn pushes_are_answered_and_stored_by_the_rules() {
    check_cases("pushes by the rules", RULES, 300, "");
}

#[track_caller]
fn check_cases(what: &str, cases: &str, at_least: usize, not_yet: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_larch(folder.path(), SETTINGS);
    let cases = read_cases(cases);
    assert!(cases.len() > at_least, "{} cases", cases.len());
    let outcomes = replay_pushes(&mut [larch.client()], &cases);
    larch.stop();
    check_against_list(what, &outcomes, &ids_listed(not_yet));
}
