use larch_limits::{LimitsSettings, StreamRetention};
use larch_segment::{Columns, Effort, Provenance, Row, Segment, SegmentBuilder};
use larch_types::{NodeId, SegmentId, Span};

use super::*;

const NOW: Timestamp = Timestamp::from_secs(1000 * 3600);

/// A segment with one row per hour before [`NOW`] for each stream. The line is `hour N`.
fn segment(hours: i64) -> (Segment, bytes::Bytes) {
    let mut builder = SegmentBuilder::new();
    for labels in [r#"{app="a"}"#, r#"{app="b"}"#] {
        let stream = builder.stream(&labels.parse().unwrap()).unwrap();
        for hour in 1..=hours {
            let timestamp = NOW.minus(Span::from_hours(hour));
            let line = format!("hour {hour}");
            let user = (hour % 2).to_string();
            let row = Row { timestamp, line: line.as_bytes(), metadata: &[("user", &user)], level: None };
            builder.push(stream, &row, None).unwrap();
        }
    }
    let id = SegmentId::from_u128(1);
    let uploader = NodeId::from_u128(2);
    let provenance = Provenance::fresh(id, uploader);
    let bytes: bytes::Bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes.into();
    (Segment::open(&bytes, bytes.len() as u64).unwrap(), bytes)
}

fn retention(hours: i64, of_b: i64) -> Retention {
    let selector = r#"{app="b"}"#.to_owned();
    let of_b = StreamRetention { selector, priority: 1, period: Span::from_hours(of_b) };
    let retention_period = Span::from_hours(hours);
    Retention::new(&LimitsSettings { retention_period, retention_stream: vec![of_b], ..Default::default() })
        .unwrap()
}

fn delete(id: u128, query: &str, hours: Range<i64>) -> DeletedRows {
    let start = NOW.minus(Span::from_hours(hours.end));
    let end = NOW.minus(Span::from_hours(hours.start));
    DeletedRows::new(DeleteRequestId::from_u128(id), query, (start, end)).unwrap()
}

/// The visible hours of streams `a` and `b`, newest first.
fn visible(hidden: HiddenRows, applied: &[u128]) -> [Vec<i64>; 2] {
    let applied: Vec<DeleteRequestId> = applied.iter().map(|id| DeleteRequestId::from_u128(*id)).collect();
    let (segment, bytes) = segment(8);
    let mut hider = RowHider::new(Arc::new(hidden));
    let mut decoder = Decoder::new();
    let mut found = [Vec::new(), Vec::new()];
    let chunk = segment.chunk_of(&bytes, 0, Columns::ALL).unwrap();
    for run in chunk.streams(&mut decoder).unwrap().to_vec() {
        let id = segment.index().stream_id(run.stream).unwrap();
        let visibility = hider.stream(id, || segment.index().labels(run.stream)).unwrap();
        let is_b = usize::from(visibility.labels.get("app") == Some("b"));
        let mut keep = |rows: Range<usize>| {
            let hours = rows.map(|row| (NOW.nanos() - chunk.times().unwrap()[row]) / 3_600_000_000_000);
            found[is_b].extend(hours);
        };
        hider.visible(&visibility, &chunk, run.range(), &applied, &mut decoder, &mut keep).unwrap();
        found[is_b].reverse();
    }
    found
}

#[test]
fn expired_rows_are_hidden() {
    let all: Vec<i64> = (1..=8).collect();
    assert_eq!(visible(HiddenRows::default(), &[]), [all.clone(), all.clone()]);
    let found = visible(HiddenRows::new(Some(retention(5, 2)), NOW, Vec::new()), &[]);
    assert_eq!(found, [vec![1, 2, 3, 4, 5], vec![1, 2]], "a row expires after its period");
    let found = visible(HiddenRows::new(Some(retention(0, 9)), NOW, Vec::new()), &[]);
    assert_eq!(found, [all.clone(), all]);
}

#[test]
fn deleted_rows_are_hidden() {
    let all: Vec<i64> = (1..=8).collect();
    let deletes = || {
        vec![
            delete(1, r#"{app="a"}"#, 2..4),
            delete(2, r#"{app=~".+"} |= "7""#, 0..9),
            delete(3, r#"{app="b"} | user="1""#, 0..4),
        ]
    };
    let hidden = |deletes| HiddenRows::new(None, NOW, deletes);
    assert_eq!(visible(hidden(deletes()), &[]), [vec![1, 2, 5, 6, 8], vec![2, 4, 5, 6, 8]]);
    assert_eq!(visible(hidden(deletes()), &[1, 3]), [vec![1, 2, 3, 4, 5, 6, 8], vec![1, 2, 3, 4, 5, 6, 8]]);
    assert_eq!(visible(hidden(deletes()), &[1, 2, 3]), [all.clone(), all]);
    let both = HiddenRows::new(Some(retention(6, 6)), NOW, deletes());
    assert_eq!(visible(both, &[]), [vec![1, 2, 5, 6], vec![2, 4, 5, 6]]);
}

#[test]
fn ranges_without_hidden_rows_are_known() {
    let hidden = HiddenRows::new(Some(retention(5, 9)), NOW, vec![delete(1, r#"{app="a"}"#, 2..3)]);
    let hours = |hours: i64| NOW.minus(Span::from_hours(hours));
    assert!(!hidden.touches(hours(2), hours(1)) && hidden.touches(hours(3), hours(1)));
    assert!(!hidden.may_expire(hours(5)) && hidden.may_expire(hours(6)));
    assert!(DeletedRows::new(DeleteRequestId::from_u128(1), "rate({a=\"b\"}[1m])", (NOW, NOW)).is_err());
}

/// The visible rows of each stream, or the error.
fn try_visible(filter: RowFilter, budget: &Arc<QueryBudget>) -> Vec<Result<usize, String>> {
    let delete = DeletedRows::of(DeleteRequestId::from_u128(1), Arc::new(filter), (Timestamp::EPOCH, NOW));
    let mut hider = RowHider::new(Arc::new(HiddenRows::new(None, NOW, vec![delete]))).within(budget);
    let (segment, bytes) = segment(8);
    let mut decoder = Decoder::new();
    let chunk = segment.chunk_of(&bytes, 0, Columns::ALL).unwrap();
    let mut found = Vec::new();
    for run in chunk.streams(&mut decoder).unwrap().to_vec() {
        let id = segment.index().stream_id(run.stream).unwrap();
        let visibility = hider.stream(id, || segment.index().labels(run.stream)).unwrap();
        let mut rows = 0;
        let done = hider
            .visible(&visibility, &chunk, run.range(), &[], &mut decoder, &mut |part| rows += part.len());
        assert!(done.is_ok() || rows == 0);
        found.push(done.map(|()| rows).map_err(|error| error.to_string()));
    }
    found.sort();
    found
}

#[test]
fn a_filter_without_budget_decides_about_no_row() {
    let plenty = QueryBudget::new(MATCH_MEMORY);
    let too_large = "delete request 00000001 cannot be applied: the delete requests of the tenant need too much memory \
                     together; cancel it, or query another time range";
    let failed = Err(too_large.to_owned());
    assert_eq!(try_visible(RowFilter::new(r#"{app="a"}"#, 0), &plenty), [Ok(8), failed.clone()]);
    assert_eq!(try_visible(RowFilter::new(r#"{app=~"a"} |= "x""#, 0), &plenty), [failed.clone(), failed]);
    assert!(try_visible(RowFilter::new("{", u64::MAX), &plenty).iter().all(Result::is_err));
    let long = RowFilter::new(r#"{app="a"} | line_format `{{repeat 999999 "x"}}` != "y""#, u64::MAX);
    let found = try_visible(long, &QueryBudget::new(ByteSize::bytes(1000)));
    assert!(matches!(&found[..], [Ok(8), Err(text)] if text.contains("needs more memory")), "{found:?}");
}

#[test]
fn a_template_at_its_limit_decides_about_no_row() {
    let visible = |stages: &str| {
        let filter = RowFilter::new(&format!(r#"{{app="a"}} | {stages}"#), u64::MAX);
        try_visible(filter, &QueryBudget::new(MATCH_MEMORY))
    };
    let want =
        "delete request 00000001 cannot be applied: a template of the delete request exceeds its limits";
    for stages in [
        r#"line_format `{{count "." (repeat 200000 "x")}}` |~ "^[0-9]{6}$""#,
        r#"line_format `{{range 2000000}}{{end}}` | drop __error__"#,
        r#"line_format `{{count (repeat 20000 ".") "x"}}`"#,
        r#"line_format `{{count (print "\\pL{100}") "x"}}`"#,
        r#"label_format x=`{{repeat 5000000 "x"}}`, y=`{{div 1 0}}` | x="x""#,
        // Only case folding makes this one expensive.
        r#"line_format `{{range 13}}{{count (print "(?i)[ -\\x{10ffff}]") "x"}}{{end}}`"#,
    ] {
        let found = visible(stages);
        assert!(matches!(&found[..], [Ok(8), Err(text)] if text.starts_with(want)), "{stages}: {found:?}");
    }
    // Other errors are part of the query's answer.
    assert_eq!(visible(r#"line_format `{{div 1 0}}` | __error__="""#), [Ok(8), Ok(8)]);
}
