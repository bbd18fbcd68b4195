//! Counting the fields of chunks gives the same result as parsing each row.

use std::collections::BTreeSet;

use bytes::Bytes;
use larch_engine::{
    ChunkRows, FieldCounter, FieldCounts, FieldQuery, LooseRow, StreamLabels, StreamRows, StreamTable,
};
use larch_logql::{InputRow, QueryBudget, parse_log};
use larch_segment::{Columns, Decoder, Effort, Provenance, Row, Segment, SegmentBuilder};
use larch_types::{ByteSize, Labels, NodeId, PushStamp, RowOrder, SegmentId, StreamId, Timestamp};

/// Enough for each kind of line to get columns.
const ROWS: usize = 1200;

/// `~` stands for a number with few values, and `%` for one with many.
const LINES: [&str; 8] = [
    r#"{"app":"x~","user":{"id":%,"plan":"p~"},"tags":[~],"none":null,"ok":true}"#,
    r#"{"status":~,"status":"twice","msg":"caf\u00e9 \"~\"","empty":"","trace":"t~"}"#,
    r#"{"user":{"plan":"p~"},"user_plan":"second","a b":~.5}"#,
    r#"status=~ msg="a \"b\" ~" path=c:\~ empty= trace=é~"#,
    r#"status=~ took=%ms"#,
    r#"{"broken":~ status=~"#,
    r#"plain line with user=u~ in it"#,
    r#"nothing to see in %"#,
];

const METADATA: [&[(&str, &str)]; 3] = [&[], &[("trace", "abc")], &[("app", "other"), ("pod", "p")]];

fn count(query: &str, read: impl FnOnce(&FieldQuery, &mut FieldCounter)) -> FieldCounts {
    let expr = parse_log(query).expect(query);
    let budget = QueryBudget::new(ByteSize::mib(64));
    let query = FieldQuery::new(&expr, BTreeSet::new(), Timestamp::EPOCH, &budget).expect("a valid query");
    let mut counter = query.new_counter();
    read(&query, &mut counter);
    FieldCounter::merge(vec![counter]).expect("enough memory")
}

/// Stores rows of one stream in one chunk.
fn store(labels: &Labels, rows: &[LooseRow<'_>]) -> (larch_segment::Chunk, ChunkRows) {
    let mut builder = SegmentBuilder::new();
    for LooseRow { row, .. } in rows {
        let stream = builder.stream(labels).expect("a stream");
        let row =
            Row { timestamp: row.timestamp(), line: row.line, metadata: row.metadata, level: row.level };
        builder.push(stream, &row, None).expect("a row");
    }
    let provenance = Provenance::fresh(SegmentId::from_u128(1), NodeId::from_u128(1));
    let bytes = Bytes::from(builder.finish(provenance, Effort::Fresh).expect("a segment").bytes);
    let segment = Segment::open(&bytes, bytes.len() as u64).expect("a valid segment");
    let mut pages = Vec::new();
    for page in segment.pages(0, Columns::ALL) {
        let range = page.range.start as usize..page.range.end as usize;
        pages.push((page, bytes.slice(range)));
    }
    let stored = || StreamLabels::new("t".parse().expect("a tenant"), labels.canonical(), None);
    let streams = vec![StreamRows {
        stream: StreamTable::default().find_or_add(StreamId::of(labels), stored).clone(),
        first_row: 0,
        rows: rows.len() as u32,
        first: i64::MIN,
        last: i64::MAX,
        is_cut: false,
        line_bytes: None,
        contested: None,
    }];
    (segment.chunk(0, pages), ChunkRows { streams, order: 0, start: Timestamp::MIN, end: Timestamp::MAX })
}

#[test]
fn columns_agree_with_rows() {
    let labels = Labels::from_pairs([("app", "shop")]).expect("labels");
    let line =
        |n: usize| LINES[n % LINES.len()].replace('~', &(n % 5).to_string()).replace('%', &n.to_string());
    let lines: Vec<String> = (0..ROWS).map(line).collect();
    let mut rows = Vec::new();
    for (n, line) in lines.iter().enumerate() {
        let row = InputRow {
            stream: StreamId::of(&labels),
            labels: &labels,
            order: RowOrder { timestamp: Timestamp::from_secs(n as i64), stamp: PushStamp(0), index: 0 },
            line: line.as_bytes(),
            metadata: METADATA[n % METADATA.len()],
            level: n.is_multiple_of(7).then_some("error"),
        };
        rows.push(LooseRow { stream: 0, row, is_contested: false, is_tied: false });
    }
    let (chunk, planned) = store(&labels, &rows);
    for (query, name, value, want) in [
        (r#"{app="shop"}"#, "msg", "café \"1\"", 30),
        (r#"{app="shop"} |= "plan" | json"#, "user_plan", "p2", 60),
        (r#"{app="shop"} | trace="abc""#, "trace_extracted", "é3", 10),
        (r#"{app="shop"} != "took" | json | user_id < 40"#, "user_id", "32", 1),
    ] {
        let of_rows = count(query, |query, counter| query.read_rows(&rows, counter).expect("counts"));
        let of_chunk = count(query, |query, counter| {
            query.read_chunk(&planned, &chunk, &mut Decoder::new(), counter).expect("counts");
        });
        assert_eq!(of_chunk, of_rows, "{query}");
        let field = of_rows.fields.iter().find(|field| field.name == name).expect(name);
        assert!(field.values.contains(&(value.to_owned(), want)), "{query}: {field:?}");
    }
}

/// Of a column with very many values, most are only counted. Those with an invalid escape are empty, and must not count.
#[test]
fn values_with_invalid_escapes_do_not_count_in_large_columns() {
    let labels = Labels::from_pairs([("app", "shop")]).expect("labels");
    for template in [r#"{"path":"c:\~%"}"#, r#"path="c:\~%" level=info"#] {
        let line = |n: usize| template.replace('~', ["t", "q"][n % 2]).replace('%', &n.to_string());
        let lines: Vec<String> = (0..3000).map(line).collect();
        let mut rows = Vec::new();
        for (n, line) in lines.iter().enumerate() {
            let order = RowOrder { timestamp: Timestamp::from_secs(n as i64), stamp: PushStamp(0), index: 0 };
            let stream = StreamId::of(&labels);
            let row = InputRow {
                stream,
                labels: &labels,
                order,
                line: line.as_bytes(),
                metadata: &[],
                level: None,
            };
            rows.push(LooseRow { stream: 0, row, is_contested: false, is_tied: false });
        }
        let (chunk, planned) = store(&labels, &rows);
        let query = r#"{app="shop"}"#;
        let of_rows = count(query, |query, counter| query.read_rows(&rows, counter).expect("counts"));
        let of_chunk = count(query, |query, counter| {
            query.read_chunk(&planned, &chunk, &mut Decoder::new(), counter).expect("counts");
        });
        let rows_of = |counts: &FieldCounts| {
            counts.fields.iter().find(|field| field.name == "path").expect("the field").rows
        };
        assert_eq!(rows_of(&of_chunk), rows_of(&of_rows), "{template}");
    }
}
