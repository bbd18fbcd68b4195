use larch_logql::BudgetError;
use larch_types::ByteSize;
use proptest::prelude::*;

use super::*;

fn mine(lines: &[String], memory: ByteSize) -> Result<Vec<(String, u64)>, EvalError> {
    let fields = ["log".to_owned(), "msg".to_owned()];
    let mut mask = Vec::new();
    let mut counts = PatternCounts::new(&QueryBudget::new(memory));
    for line in lines {
        mask_line(line.as_bytes(), &fields, &mut mask);
        counts.add("info", &mask, [(0, 1)])?;
    }
    Ok(counts.finish()?.into_iter().map(|pattern| (pattern.text, pattern.counts[0].1)).collect())
}

#[track_caller]
fn check(lines: &[String], want: &[(&str, u64)]) {
    let found = mine(lines, ByteSize::mib(64)).unwrap();
    let found: Vec<(&str, u64)> = found.iter().map(|(text, rows)| (text.as_str(), *rows)).collect();
    assert_eq!(found, want);
}

/// A different word without digits for each number.
fn name(number: u32) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'a')).collect()
}

/// Each line this often, with a different name for `NAME` each time.
fn repeat(lines: &[(&str, u32)]) -> Vec<String> {
    let mut all = Vec::new();
    for (line, count) in lines {
        all.extend((0..*count).map(|number| line.replace("NAME", &name(number))));
    }
    all
}

#[test]
fn numbers_and_values_become_wildcards() {
    for (line, want) in [
        ("order 17 took 3ms", "order <_> took <_>"),
        ("2026-01-02 10:00:01  INFO [pool-3] größe: 1 2 3", "<_>  INFO [<_>] größe: <_>"),
        ("GET /users/17 from 10.0.0.1", "GET <_> from <_>"),
        ("failed\n\tat Shop.pay", "failed<_>"),
        ("in Shop.<init> again", "in Shop.<<_>> again"),
        (
            r#"level=info msg="order 17" err="a \" b" none= x=y"#,
            r#"level=<_> msg="order <_>" err=<_> none= x=<_>"#,
        ),
        ("level=info msg=started", "level=<_> msg=started"),
        ("level=info then words", "level=info then words"),
        (r#"{"x":{"msg":"inner"},"y":["}"], "msg" : "paid 3 times"}"#, "<_>paid <_> times<_>"),
        (r#"{"msg":"second","log":"first\n"}"#, "<_>first<_>"),
        (r#"{"msg":7,"user":{"name":"ann"},"plan":"free"}"#, r#"{"msg":<_>,"user":<_>,"plan":<_>}"#),
        (r#"{"id":7,"user":{"name":"ann"}}"#, r#"{"id":<_>,"user":<_>"#),
        (r#"{"msg":"cut off"#, r#"{"msg":"cut off"#),
    ] {
        check(&[line.to_owned()], &[(want, 1)]);
    }
    check(&[format!("body {}", "x".repeat(200))], &[("body <_>", 1)]);
    check(&["abc ".repeat(1000)], &[(format!("{}<_>", "abc ".repeat(128)).as_str(), 1)]);
    check(&[String::new(), "17 18".to_owned()], &[]);
}

#[test]
fn words_that_vary_become_wildcards() {
    for (lines, want) in [
        (
            &[("user NAME logged in", 50), ("user NAME logged out", 40)][..],
            &[("user <_> logged in", 50), ("user <_> logged out", 40)][..],
        ),
        // Rare words stay together.
        (
            &[("order was paid", 30), ("order was lost", 20), ("order was late", 15)],
            &[("order was <_>", 35), ("order was paid", 30)],
        ),
        (&[("disk is full", 2), ("cache was cleared", 1)], &[("disk is full", 2), ("cache was cleared", 1)]),
        // Only frequent numbers make a position a value.
        (&[("job main ended", 90), ("job 17 ended", 10)], &[("job <_> ended", 100)]),
        (&[("job main ended", 90), ("job 17 ended", 1)], &[("job main ended", 90), ("job <_> ended", 1)]),
        // Keys make no messages similar.
        (
            &[(r#"a=1 b=2 msg="disk full""#, 2), (r#"a=1 b=2 msg="cache cleared""#, 1)],
            &[(r#"a=<_> b=<_> msg="disk full""#, 2), (r#"a=<_> b=<_> msg="cache cleared""#, 1)],
        ),
        // More masks than are kept at once.
        (&[("user NAME logged in", 25_000)], &[("user <_> logged in", 25_000)]),
    ] {
        check(&repeat(lines), want);
    }
}

#[test]
fn memory_is_bounded() {
    let lines = repeat(&[("disk is full", 30), ("NAME NAME", 30_000)]);
    assert_eq!(mine(&lines, ByteSize::mib(6)).unwrap()[0], ("disk is full".to_owned(), 30));
    assert_eq!(mine(&lines, ByteSize::mib(1)), Err(BudgetError::Memory(ByteSize::mib(1)).into()));
}

fn fits(pattern: &str, line: &str) -> bool {
    let parts: Vec<&str> = pattern.split("<_>").collect();
    let [first, middle @ .., last] = parts.as_slice() else { return pattern == line };
    let Some(mut rest) = line.strip_prefix(first) else { return false };
    for part in middle {
        let Some(at) = rest.find(part) else { return false };
        rest = &rest[at + part.len()..];
    }
    rest.ends_with(last)
}

proptest! {
    #[test]
    fn every_line_is_counted_by_a_pattern_that_fits(
        lines in prop::collection::vec(r#"(x |x=|\{"x":|\{"msg":"x )([ab1é ,=:"}\[\\\n]|msg){0,12}"#, 1..80),
    ) {
        let found = mine(&lines, ByteSize::mib(64)).unwrap();
        prop_assert_eq!(found.iter().map(|(_, rows)| *rows).sum::<u64>(), lines.len() as u64);
        for line in &lines {
            prop_assert!(found.iter().any(|(pattern, _)| fits(pattern, line)), "{:?} in {:?}", line, found);
        }
        let reversed: Vec<String> = lines.into_iter().rev().collect();
        prop_assert_eq!(mine(&reversed, ByteSize::mib(64)).unwrap(), found);
    }
}
