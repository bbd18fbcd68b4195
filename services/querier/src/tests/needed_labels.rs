//! Plans leave out the labels that a query does not use. Errors, retention and delete requests need them anyway.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use larch_limits::{LimitsSettings, OperationalSettings, StreamRetention};
use larch_proto::{PlannedDelete, Question, ResultPart};
use larch_role::TenantLimits;
use larch_types::{DeleteRequestId, Span, Timestamp};

use super::fakes::{FakeIngester, PushedRow};
use super::harness::{Harness, now, piece, selector};

fn instant(query: &str, at: Timestamp) -> Question {
    Question::Metric { query: query.to_owned(), start: at, end: at, step: Span::ZERO }
}

/// The answer or its error text, if a segment has the first `stored` rows and an ingester the others.
async fn answer(query: &str, stored: usize) -> Result<Vec<ResultPart>, String> {
    let mut rows = Vec::new();
    for (second, pod, size) in [(1, "p", "2"), (2, "q", "3"), (3, "q", "0"), (4, "q", "large")] {
        let mut row = PushedRow::new("t", &format!(r#"{{app="a", pod="{pod}"}}"#), second, "line");
        row.metadata = vec![("size".to_owned(), size.to_owned()), ("user".to_owned(), "ann".to_owned())];
        rows.push(row);
    }
    let harness = Harness::new(vec![FakeIngester::new(1, rows[stored..].to_vec())]);
    if stored > 0 {
        harness.planner.announce(1, &rows[..stored]).await;
    }
    harness.start();
    let (parts, end) = harness.ask(piece(1, &["t"], instant(query, Timestamp::from_secs(60)))).await;
    harness.stop().await;
    end.map(|_| parts).map_err(|error| error.text().to_owned())
}

/// Rows of ingesters always have all labels, so their answer is the reference.
#[tokio::test]
async fn a_row_with_an_error_keeps_all_labels() {
    let by_app = r#"sum by (app) (count_over_time({app="a"} | size > 1 [1m]))"#;
    let text = answer(by_app, 4).await.unwrap_err();
    for part in ["LabelFilterErr", r#"pod="q""#, r#"size="large""#, r#"user="ann""#] {
        assert!(text.contains(part), "{text}");
    }
    let by_error = r#"sum by (__error__) (count_over_time({app="a"} | size > 1 [1m]))"#;
    let without_errors = r#"sum by (app) (count_over_time({app="a"} | size > 1 | __error__="" [1m]))"#;
    for query in [by_app, by_error, without_errors] {
        let want = answer(query, 0).await;
        for stored in [3, 4] {
            assert_eq!(answer(query, stored).await, want, "{query} with {stored} stored rows");
        }
    }
}

/// Two pods have an old and a new row of four bytes each. The old row of one pod is hidden.
#[tokio::test]
async fn rows_are_hidden_by_labels_that_the_query_does_not_use() {
    let hidden = r#"{pod="p"}"#.to_owned();
    let ago = |hours| now().minus(Span::from_hours(hours));
    let mut rows = Vec::new();
    for labels in [r#"{app="a", pod="p"}"#, r#"{app="a", pod="q"}"#] {
        rows.extend(
            [5, 1].map(|hours| PushedRow { timestamp: ago(hours), ..PushedRow::new("t", labels, 0, "line") }),
        );
    }
    for is_deleted in [false, true] {
        let mut harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
        if is_deleted {
            let id = DeleteRequestId::from_u128(1);
            let query = hidden.clone();
            harness.planner.deletes.lock().push(PlannedDelete {
                id,
                query,
                start: Timestamp::EPOCH,
                end: ago(3),
            });
        } else {
            let rule = StreamRetention { selector: hidden.clone(), priority: 1, period: Span::from_hours(3) };
            let limits = LimitsSettings { retention_stream: vec![rule], ..LimitsSettings::default() };
            Arc::get_mut(&mut harness.deps).unwrap().limits =
                TenantLimits::new(limits, OperationalSettings::default()).with_retention(true);
            harness.planner.refuses_histograms.store(true, Ordering::Relaxed);
        }
        harness.planner.announce(1, &rows).await;
        harness.start();
        let any_of = vec![selector(r#"{app="a"}"#)];
        let cases = [
            (instant(r#"sum by (app) (count_over_time({app="a"}[6h]))"#, now()), 3.0),
            (instant(r#"sum by (app) (bytes_over_time({app="a"} |= "line" [6h]))"#, now()), 12.0),
            (
                Question::Volume {
                    any_of,
                    target_labels: Vec::new(),
                    by_label_names: false,
                    step: Span::ZERO,
                },
                12.0,
            ),
        ];
        for (id, (question, want)) in (1..).zip(cases) {
            let (parts, end) = harness.ask(piece(id, &["t"], question)).await;
            end.unwrap();
            let [ResultPart::Samples(series)] = parts.as_slice() else { panic!("{parts:?}") };
            assert_eq!(series[0].values, [want], "piece {id}, deleted: {is_deleted}");
        }
        harness.stop().await;
    }
}
