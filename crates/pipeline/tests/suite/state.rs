//! Timeouts, and the state that a checkpoint saves.

use larch_pipeline::{Options, Runner, fuzz_pipeline};
use larch_types::Span;

use crate::source::{AUTOMATIC, Source};

#[test]
fn only_expire_ends_an_entry_by_time() {
    let mut source = Source::new("[multiline: {firstline: '^a', max_wait_time: 2s}]", Options::default());
    ["x", "a"].iter().for_each(|line| source.push(line));
    source.now = source.now.plus(Span::from_hours(1));
    source.push("b");
    let deadline = source.now.plus(Span::from_secs(2));
    assert_eq!((source.runner.deadline(), source.runner.held_from()), (Some(deadline), Some(2)));
    source.expire(deadline.minus(Span::from_nanos(1)));
    assert_eq!(source.rows, ["x"]);
    source.expire(deadline);
    assert_eq!(source.rows, ["x", "a\nb"]);
    assert_eq!((source.runner.deadline(), source.runner.held_from()), (None, None));
}

#[test]
fn ordinary_lines_are_not_held_and_parts_never_time_out() {
    let mut source = Source::of(None, AUTOMATIC);
    ["INFO ready", r#"{"level":"error"}"#].iter().for_each(|line| source.push(line));
    assert_eq!((source.rows.len(), source.runner.save().len()), (2, 0));
    source.push("2026-03-04T05:06:07Z stdout P a");
    source.expire(source.now.plus(Span::from_days(1)));
    assert_eq!((source.rows.len(), source.runner.deadline()), (2, None));
}

#[test]
fn held_lines_survive_a_change_of_the_stages() {
    let mut old = Source::new("[multiline: {firstline: '^a'}]", Options::default());
    old.push("a secret");
    let hide = "replace: {expression: '(secret)', replace: x}";
    for (stages, want) in [
        (format!("[decolorize: , multiline: {{firstline: '^a'}}, {hide}]"), &["a x\nb"][..]),
        (format!("[{hide}]"), &["a x", "b"]),
    ] {
        let mut new = Source::new(&stages, Options::default());
        new.runner = Runner::restore(&new.pipeline, &old.runner.save()).unwrap();
        new.restart();
        new.push("b");
        assert_eq!(new.finish(), want);
    }
}

fn saved_state() -> Vec<u8> {
    let mut source = Source::of(None, AUTOMATIC);
    source.push("2026-03-04T05:06:07Z stdout P a");
    source.runner.save()
}

#[test]
fn a_part_of_a_state_is_refused() {
    let saved = saved_state();
    let pipeline = Source::of(None, AUTOMATIC).pipeline;
    assert!((1..saved.len()).all(|len| Runner::restore(&pipeline, &saved[..len]).is_err()));
}

#[test]
fn fuzz() {
    let corpus: [&[u8]; 5] = [
        b"2026-03-04T05:06:07.5Z stdout P a\n2026-03-04T05:06:07+01:00 stderr F:x Error\n2026-03-04T05:06:07Z stderr F  at b",
        br#"{"log":"{\"level\":\"INFO\",\"a\":{\"time\":1.5e9},\"list\":[1]}\n","stream":"stdout","time":"2026-03-04T05:06:07Z"}"#,
        b"1772600767.5 WARN user=\"a\" key=b \x1b[0m\n\nTraceback (most recent call last):\n a\nE: b",
        b"panic: a\n\nmain.f()\n\tb\n/a.js:1\nc\n^",
        &saved_state(),
    ];
    larch_testkit::fuzz::mutations(&corpus, fuzz_pipeline);
}
