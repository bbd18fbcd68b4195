//! The labels of the rows of an answer, by origin.

use larch_logql::{Direction, LogParams, LogRow, Steps, parse};
use larch_types::{Labels, Span, Timestamp};

use super::rows::{Answer, LIMITS, OwnedRow, evaluate};

/// Renders each row with its second, and the labels of its stream, its metadata and its stages.
fn rows(query: &str) -> Vec<String> {
    let mut rows = Vec::new();
    for (second, pod, line) in [(1, "b", "lvl=x"), (2, "a!", "lvl=x"), (3, "a", "lvl=y"), (4, "b", "lvl=x")] {
        let labels = Labels::from_pairs([("pod", pod)]).expect("labels");
        let mut row = OwnedRow::new(labels, Timestamp::from_secs(second), 0, line.as_bytes());
        row.metadata.push(("user".to_owned(), "bob".to_owned()));
        rows.push(row);
    }
    let end = Timestamp::from_secs(10);
    let params = LogParams {
        start: Timestamp::EPOCH,
        end,
        direction: Direction::Backward,
        limit: 10,
        interval: Span::ZERO,
        now: end,
    };
    let expr = parse(query).expect(query);
    let answer = evaluate(&expr, params, Steps::at(end), &LIMITS, &rows);
    let Ok(Answer::Rows(rows)) = answer else { panic!("{answer:?}") };
    let render = |row: &LogRow| {
        let seconds = row.timestamp.nanos() / 1_000_000_000;
        let labels = &row.labels;
        format!("{seconds} {} m{} p{}", labels.stream, labels.metadata, labels.parsed)
    };
    rows.iter().map(render).collect()
}

#[test]
fn parsed_labels_are_apart_from_streams_and_metadata() {
    assert_eq!(
        rows(r#"{pod=~".+"} | logfmt"#),
        [
            r#"4 {pod="b"} m{user="bob"} p{lvl="x"}"#,
            r#"3 {pod="a"} m{user="bob"} p{lvl="y"}"#,
            r#"2 {pod="a!"} m{user="bob"} p{lvl="x"}"#,
            r#"1 {pod="b"} m{user="bob"} p{lvl="x"}"#,
        ]
    );
}

#[test]
fn stages_replace_and_drop_labels_of_any_origin() {
    assert_eq!(
        rows(r#"{pod=~".+"} | logfmt | lvl="x" | label_format user="eve""#),
        [
            r#"4 {pod="b"} m{} p{lvl="x", user="eve"}"#,
            r#"2 {pod="a!"} m{} p{lvl="x", user="eve"}"#,
            r#"1 {pod="b"} m{} p{lvl="x", user="eve"}"#,
        ]
    );
    assert_eq!(rows(r#"{pod="b"} | drop pod"#), [r#"4 {} m{user="bob"} p{}"#, r#"1 {} m{user="bob"} p{}"#]);
}
