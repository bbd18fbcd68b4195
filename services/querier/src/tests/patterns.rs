//! Patterns count each visible row once, wherever it is.

use larch_proto::{PlannedDelete, Question, ResultPart};
use larch_types::{DeleteRequestId, Span, Timestamp};

use super::fakes::{FakeIngester, PushedRow};
use super::harness::{Harness, piece, selector};

/// Lines with `#` for a number, their level, and their pattern. Sorted by level and pattern.
const STATEMENTS: [(&str, &str, &str); 7] = [
    (r#"{"id":#,"msg":"cart is empty"}"#, "error", "<_>cart is empty<_>"),
    (r#"{"id":#,"msg":"paid # in full"}"#, "error", "<_>paid <_> in full<_>"),
    (r#"{"id":#,"log":"retried #","msg":"other"}"#, "error", "<_>retried <_>"),
    (r#"id=# msg="sent # mails" user=ann"#, "info", r#"id=<_> msg="sent <_> mails" user=<_>"#),
    ("order # was accepted in #ms", "info", "order <_> was accepted in <_>"),
    ("ping #", "unknown", "ping <_>"),
    (r#"{"status":#,"user":"ann"}"#, "warn", r#"{"status":<_>,"user":<_>}"#),
];

/// Each statement once a second.
fn rows(seconds: std::ops::Range<i64>) -> Vec<PushedRow> {
    let mut rows = Vec::new();
    for second in seconds {
        for (line, level, _) in STATEMENTS {
            let mut row =
                PushedRow::new("t", r#"{app="a"}"#, second, &line.replace('#', &second.to_string()));
            match level {
                "unknown" => {}
                "warn" => row.metadata = vec![("detected_level".to_owned(), level.to_owned())],
                _ => row.level = Some(level),
            }
            rows.push(row);
        }
    }
    rows
}

/// Asks for the seconds from 10 to 190. `want` has the rows of each statement in the two steps.
async fn check(harness: Harness, want: [u64; 2]) {
    harness.start();
    let question = Question::Patterns { any_of: vec![selector(r#"{app="a"}"#)], step: Span::from_secs(100) };
    let mut piece = piece(1, &["t"], question);
    piece.start = Timestamp::from_secs(10);
    piece.end = Timestamp::from_secs(190);
    let (parts, end) = harness.ask(piece).await;
    end.expect("an answer");
    let [ResultPart::Patterns(patterns)] = parts.as_slice() else { panic!("{parts:?}") };
    let found: Vec<(&str, &str)> =
        patterns.iter().map(|one| (one.level.as_str(), one.text.as_str())).collect();
    assert_eq!(found, STATEMENTS.map(|(_, level, pattern)| (level, pattern)));
    for pattern in patterns {
        let counts = [(Timestamp::EPOCH, want[0]), (Timestamp::from_secs(100), want[1])];
        assert_eq!(pattern.counts, counts, "{}", pattern.text);
    }
    harness.stop().await;
}

#[tokio::test]
async fn copies_count_once() {
    for (of_ingesters, of_segments) in [
        ([0..200, 50..150], [0..0, 0..0]),
        ([0..0, 0..0], [0..200, 0..0]),
        ([150..200, 170..200], [0..120, 80..160]),
    ] {
        let ingesters = (1..).zip(of_ingesters).map(|(node, seconds)| FakeIngester::new(node, rows(seconds)));
        let harness = Harness::new(ingesters.collect());
        for (id, seconds) in (1..).zip(of_segments).filter(|(_, seconds)| !seconds.is_empty()) {
            harness.planner.announce(id, &rows(seconds)).await;
        }
        check(harness, [90, 90]).await;
    }
}

#[tokio::test]
async fn deleted_rows_do_not_count() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.planner.announce(1, &rows(0..200)).await;
    *harness.planner.deletes.lock() = vec![PlannedDelete {
        id: DeleteRequestId::from_u128(1),
        query: r#"{app="a"}"#.to_owned(),
        start: Timestamp::from_secs(20),
        end: Timestamp::from_secs(50),
    }];
    check(harness, [60, 90]).await;
}
