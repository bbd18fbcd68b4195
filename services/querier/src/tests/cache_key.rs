//! Cache keys and estimates.

use larch_proto::{AccessPolicy, Direction, Estimate, Piece, Question, ResultPart, ResultSummary};
use larch_types::{Span, Timestamp};

use super::fakes::{FakeIngester, PushedRow};
use super::harness::{Harness, piece, selector};

fn row(second: i64, line: &str) -> PushedRow {
    PushedRow::new("t", r#"{app="a"}"#, second, line)
}

fn questions() -> Vec<Question> {
    let start = Timestamp::from_secs(5);
    let end = Timestamp::from_secs(45);
    let metric = r#"sum(count_over_time({app="a"} |= "x" [10s]))"#.to_owned();
    let any_of = vec![selector(r#"{app="a"}"#)];
    vec![
        Question::Logs {
            query: r#"{app="a"} |= "x""#.to_owned(),
            direction: Direction::Forward,
            limit: 10,
            interval: Span::ZERO,
        },
        Question::Metric { query: metric, start, end, step: Span::from_secs(10) },
        Question::Stats { any_of: any_of.clone() },
        Question::Volume { any_of, target_labels: Vec::new(), by_label_names: false, step: Span::ZERO },
    ]
}

/// Returns the summary, and whether there were parts before it.
async fn ask(harness: &Harness, id: u64, question: &Question, kept: Option<u128>) -> (ResultSummary, bool) {
    let asked = Piece { is_cacheable: true, cached_key: kept, ..piece(id, &["t"], question.clone()) };
    let (parts, end) = harness.ask(asked).await;
    (end.expect("an answer"), !parts.is_empty())
}

#[tokio::test]
async fn an_answer_is_known_by_its_segments() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.planner.announce(1, &[row(10, "x 1"), row(20, "x 2")]).await;
    harness.start();
    let mut id = 0;
    let mut keys = Vec::new();
    for question in questions() {
        id += 10;
        let (first, has_parts) = ask(&harness, id, &question, None).await;
        let key = first.cache_key.expect("a key");
        assert!(has_parts && !first.unchanged);
        let (again, has_parts) = ask(&harness, id + 1, &question, Some(key)).await;
        assert_eq!((again.cache_key, again.unchanged, has_parts), (Some(key), true, false), "{question:?}");
        let (other, has_parts) = ask(&harness, id + 2, &question, Some(key ^ 1)).await;
        assert_eq!((other.cache_key, other.unchanged, has_parts), (Some(key), false, true));
        let whole = piece(id + 3, &["t"], question.clone());
        let unasked = harness.ask(whole).await.1.expect("an answer");
        assert_eq!(unasked.cache_key, None, "nobody wants to know");
        keys.push(key);
    }
    // Late rows are in another segment.
    harness.planner.announce(2, &[row(15, "x 3")]).await;
    for (question, key) in questions().iter().zip(&keys) {
        id += 10;
        let (late, has_parts) = ask(&harness, id, question, Some(*key)).await;
        assert!(
            late.cache_key.is_some_and(|new| new != *key) && !late.unchanged && has_parts,
            "{question:?}"
        );
    }
    keys.sort_unstable();
    keys.dedup();
    assert_eq!(keys.len(), 4, "each question has its own");
    harness.stop().await;
}

#[tokio::test]
async fn each_policy_has_its_own_key() {
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.planner.announce(1, &[row(10, "x 1")]).await;
    harness.start();
    let any_of = |text| AccessPolicy::AnyOf(vec![selector(text)]);
    let mut keys = Vec::new();
    for (id, policy) in
        (1..).zip([AccessPolicy::Unrestricted, any_of(r#"{app="a"}"#), any_of(r#"{app=~"a|b"}"#)])
    {
        let mut asked = Piece { is_cacheable: true, ..piece(id, &["t"], questions().remove(0)) };
        asked.tenants[0].policy = policy;
        let key = harness.ask(asked).await.1.expect("an answer").cache_key.expect("a key");
        assert!(!keys.contains(&key));
        keys.push(key);
    }
    harness.stop().await;
}

#[tokio::test]
async fn what_an_ingester_holds_is_not_kept() {
    let harness = Harness::new(vec![
        FakeIngester::new(1, Vec::new()),
        FakeIngester::new(2, vec![row(30, "x 3"), PushedRow::new("t", r#"{app="b"}"#, 30, "x")]),
    ]);
    harness.planner.announce(1, &[row(10, "x 1")]).await;
    harness.start();
    for (number, question) in questions().into_iter().enumerate() {
        let id = 10 * number as u64;
        let (done, has_parts) = ask(&harness, id, &question, Some(7)).await;
        assert_eq!((done.cache_key, done.unchanged, has_parts), (None, false, true), "{question:?}");
        // This range ends before the rows of the ingester.
        let early =
            Piece { is_cacheable: true, end: Timestamp::from_secs(25), ..piece(id + 1, &["t"], question) };
        assert!(harness.ask(early).await.1.expect("an answer").cache_key.is_some());
    }
    harness.stop().await;
}

#[tokio::test]
async fn estimates_add_up() {
    let harness = Harness::new(vec![
        FakeIngester::new(1, vec![row(30, "x")]),
        FakeIngester::new(2, vec![row(31, "y")]),
    ]);
    harness.planner.announce(1, &[row(10, "x 1")]).await;
    harness.start();
    let question = Question::Estimate { any_of: vec![selector(r#"{app="a"}"#)], needles: Vec::new() };
    let (parts, end) = harness.ask(piece(1, &["t"], question)).await;
    let [ResultPart::Stats(Estimate { chunks, .. })] = parts.as_slice() else { panic!("{parts:?}") };
    assert_eq!((*chunks, end.expect("an answer").statistics.ingesters_asked), (3, 2));
    harness.stop().await;
}
