//! The journal never keeps a later import from copying a line.

use super::*;

const RETENTION: &str = "compactor: {retention_enabled: true, delete_request_cancel_period: 24h}";

#[test]
fn expired_lines_are_copied_once_the_retention_is_longer() {
    let source = Larch::with_settings(SOURCE, "");
    source.push(json!({"env": "dev"}), [(now().nanos() - 48 * HOUR, "old".to_owned())]);
    let rule = r#"retention_stream: [{selector: '{env="dev"}', period: 1d}]"#;
    let short = Larch::with_settings(&format!("{TARGET}, {rule}"), RETENTION);
    let long = Larch::with_settings(TARGET, "");
    let larch = Gateway::start(short.address(), Manner::Larch);
    let arguments = ["--since", "3d", "--yes", "--addr", &larch.address.to_string()];
    let step = || run(import(&short, source.address(), &arguments)).ok();
    assert!(step().contains("1 line skipped: beyond the retention"));
    larch.change(|state| state.server = long.address());
    assert_eq!(step(), "Verified 1 line: 1 copied, 0 in Larch already.\n");
}

#[test]
fn lines_of_a_delete_request_are_skipped_until_it_is_cancelled() {
    let source = Larch::with_settings(SOURCE, "");
    let target = Larch::with_settings(TARGET, RETENTION);
    let lines = [(START, "user-42"), (START, "user-7"), (START + HOUR, "user-42")];
    for app in ["shop", "blog"] {
        source.push(json!({"app": app}), lines.map(|(time, line)| (time, line.to_owned())));
    }
    let query = r#"{app="shop"} |= "user-42""#;
    let id = target
        .run(&["delete", "create", query, "--from", "2026-10-01", "--to", "2026-10-01 01:00", "--yes"])
        .ok();
    let step = || run(import(&target, source.address(), &[&DAY[..], &["--yes"]].concat())).ok();
    assert_eq!(
        step(),
        "Verified 5 lines: 5 copied, 0 in Larch already.\n1 line skipped: hidden by a delete request in Larch.\n"
    );
    target.run(&["delete", "cancel", id.trim_end()]).ok();
    let report = step();
    assert!(report.starts_with("Verified 4 lines: 1 copied, 3 in Larch already.\n"), "{report}");
}

#[test]
fn a_failed_slice_is_copied_by_an_import_with_another_start_and_selector() {
    let source = Larch::with_settings(SOURCE, "");
    let target = Larch::with_settings(TARGET, "");
    let push_at =
        |labels, minute: i64| source.push(labels, [(START + minute * 60 * SECOND, "line".to_owned())]);
    let step = |from, flag| {
        run(import(&target, source.address(), &["--from", from, "--to", "2026-10-01 02:00", flag]))
    };
    push_at(json!({"job": "cron"}), 70);
    step("2026-10-01 01:05", "--yes").ok();
    push_at(json!({"job": "cron"}), 80);
    // This label changes the selector of the first stream, in a range that includes its line.
    push_at(json!({"app": "shop"}), 10);
    assert_eq!(step("2026-10-01", "--verify").code, Some(1));
    assert_eq!(step("2026-10-01 01:05", "--yes").ok(), "Verified 2 lines: 1 copied, 1 in Larch already.\n");
}
