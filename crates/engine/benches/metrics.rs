//! Measures metric queries over chunks in memory.
//!
//! `cargo bench -p larch-engine [-- ROUNDS]` generates JSON, logfmt and plain text logs. It runs each query
//! on one thread and prints the CPU time of the fastest round. The default is 5 rounds.

#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]
#![expect(clippy::unwrap_used, reason = "a benchmark may panic")]

use std::fs;

use bytes::Bytes;
use larch_engine::{
    ChunkRows, Deduplicator, KnownStream, MetricQuery, StreamLabels, StreamRows, StreamTable,
};
use larch_logql::{EvalLimits, Steps, parse_metric};
use larch_segment::{Chunk, Columns, Decoder, Effort, Provenance, Row, RowStamp, Segment, SegmentBuilder};
use larch_types::{ByteSize, Labels, NodeId, PushStamp, SegmentId, Span, StreamId, Timestamp};

/// The allocator of the binaries.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const STREAMS: usize = 8;
const ROWS: usize = 40_000;
const HOURS: i64 = 4;

const QUERIES: [(&str, &str, &str); 9] = [
    (
        "json, filter, by status",
        "json",
        "sum by (status) (count_over_time({app=~\".+\"} | json | status >= 400 [1h]))",
    ),
    (
        "json, quantile",
        "json",
        "quantile_over_time(0.99, {app=~\".+\"} | json | unwrap duration_ms [1h]) by (app)",
    ),
    ("json, average", "json", "avg_over_time({app=~\".+\"} | json | unwrap duration_ms [1h]) by (app)"),
    (
        "json, top users",
        "json",
        "topk(10, sum by (user_id) (count_over_time({app=~\".+\"} | json | keep user_id [4h])))",
    ),
    (
        "logfmt, by level",
        "logfmt",
        "sum by (level) (count_over_time({app=~\".+\"} | logfmt | org < 250 [1h]))",
    ),
    (
        "pattern, by level",
        "text",
        "sum by (lvl) (count_over_time({app=~\".+\"} | pattern \"[<_>] [<lvl>] <_>\" [1h]))",
    ),
    ("substring", "json", "sum(count_over_time({app=~\".+\"} |= \"error\" [1h]))"),
    ("substring, no case", "json", "sum(count_over_time({app=~\".+\"} |~ \"(?i)ERROR\" [1h]))"),
    ("regex", "text", "sum(count_over_time({app=~\".+\"} |~ \"worker.*slot \\\\d+\" [1h]))"),
];

fn main() {
    let rounds = std::env::args().skip(1).find_map(|arg| arg.parse().ok()).unwrap_or(5);
    println!("{:<26} {:>9} {:>9} {:>12}", "query", "ns/row", "MB/s raw", "by columns");
    for kind in ["json", "logfmt", "text"] {
        let data = Data::new(kind);
        for (name, _, query) in QUERIES.iter().filter(|(_, of, _)| *of == kind) {
            measure(name, query, &data, rounds);
        }
    }
}

fn measure(name: &str, text: &str, data: &Data, rounds: usize) {
    let metric = parse_metric(text).unwrap();
    let start = Timestamp::from_secs(0);
    let steps = Steps::range(start, start.plus(Span::from_hours(HOURS)), Span::from_hours(1)).unwrap();
    let limits = EvalLimits { max_series: 100_000, max_range: None, max_memory: ByteSize::mib(1024) };
    let mut best = f64::INFINITY;
    let mut by_columns = 0;
    for _ in 0..rounds {
        let query = MetricQuery::new(&metric, steps, start, &limits).unwrap();
        let seen = Deduplicator::default();
        let mut accumulator = query.new_accumulator();
        let mut decoder = Decoder::new();
        let start = cpu_seconds();
        for (number, rows) in data.rows.iter().enumerate() {
            let chunk = data.chunk(number as u32);
            query.read_chunk(&[0], rows, &chunk, &mut decoder, &mut accumulator, &seen).unwrap();
            chunk.recycle(&mut decoder);
        }
        by_columns = (STREAMS * ROWS) as u64 - accumulator.rebuilt_rows().total();
        query.finish(vec![accumulator], &data.table, || true).unwrap().unwrap();
        best = best.min(cpu_seconds() - start);
    }
    let rows = (STREAMS * ROWS) as f64;
    let by_columns = 100.0 * by_columns as f64 / rows;
    println!(
        "{name:<26} {:>9.1} {:>9.0} {by_columns:>10.0} %",
        best * 1e9 / rows,
        data.raw as f64 / best / 1e6
    );
}

/// One segment.
struct Data {
    segment: Segment,
    bytes: Bytes,
    table: StreamTable,
    rows: Vec<ChunkRows>,
    raw: usize,
}

impl Data {
    fn new(kind: &str) -> Self {
        let mut builder = SegmentBuilder::new();
        let mut table = StreamTable::default();
        let mut known = Vec::new();
        let mut raw = 0;
        let mut state = 7_u64;
        for number in 0..STREAMS {
            let labels: Labels =
                format!("{{app=\"{}\", pod=\"p{number}\"}}", ["a", "b"][number % 2]).parse().unwrap();
            let stream = builder.stream(&labels).unwrap();
            known.push(
                table
                    .find_or_add(StreamId::of(&labels), || {
                        StreamLabels::new("t".parse().unwrap(), labels.canonical(), None)
                    })
                    .clone(),
            );
            for row in 0..ROWS as i64 {
                let line = line(kind, &mut state);
                raw += line.len();
                let timestamp = Timestamp::from_nanos(row * HOURS * 3_600_000_000_000 / ROWS as i64);
                let row = Row { timestamp, line: line.as_bytes(), metadata: &[], level: None };
                builder.push(stream, &row, Some(RowStamp { stamp: PushStamp(1), index: 0 })).unwrap();
            }
        }
        let id = SegmentId::from_u128(1);
        let uploader = NodeId::from_u128(1);
        let provenance = Provenance::fresh(id, uploader);
        let bytes = Bytes::from(builder.finish(provenance, Effort::Fresh).unwrap().bytes);
        let segment = Segment::open(&bytes, bytes.len() as u64).unwrap();
        let rows = chunk_rows(&segment, &known);
        Self { segment, bytes, table, rows, raw }
    }

    fn chunk(&self, number: u32) -> Chunk {
        let mut fetched = Vec::new();
        for page in self.segment.pages(number, Columns::ALL) {
            let range = page.range.start as usize..page.range.end as usize;
            fetched.push((page, self.bytes.slice(range)));
        }
        self.segment.chunk(number, fetched)
    }
}

fn chunk_rows(segment: &Segment, known: &[KnownStream]) -> Vec<ChunkRows> {
    let start = Timestamp::EPOCH;
    let end = Timestamp::from_secs(HOURS * 3600);
    let mut chunks: Vec<ChunkRows> = (0..segment.chunks().len() as u32)
        .map(|order| ChunkRows { streams: Vec::new(), order, start, end })
        .collect();
    let mut next = vec![0; chunks.len()];
    for ordinal in 0..segment.index().streams() {
        let id = StreamId::of(&segment.index().labels(ordinal).unwrap());
        let stream = known.iter().find(|stream| stream.id == id).unwrap();
        for span in segment.index().spans(ordinal).unwrap() {
            let chunk = span.chunk as usize;
            let first_row = &mut next[span.chunk as usize];
            chunks[chunk].streams.push(StreamRows {
                stream: stream.clone(),
                first_row: *first_row,
                rows: span.rows,
                first: span.first_time.nanos(),
                last: span.last_time.nanos(),
                is_cut: false,
                line_bytes: None,
                contested: None,
            });
            *first_row += span.rows;
        }
    }
    chunks
}

fn line(kind: &str, state: &mut u64) -> String {
    let mut below = |bound: u64| {
        // Xorshift.
        *state ^= *state << 13;
        *state ^= *state >> 7;
        *state ^= *state << 17;
        (*state >> 8) % bound
    };
    let (level, status) = [("info", 200), ("info", 200), ("warn", 404), ("error", 502)][below(4) as usize];
    let method = ["GET", "POST", "PUT"][below(3) as usize];
    let user = below(20_000);
    let took = below(90);
    let cents = below(100);
    let id = below(1 << 50);
    match kind {
        "json" => format!(
            r#"{{"level":"{level}","msg":"request completed","method":"{method}","path":"/api/v1/orders/{}","status":{status},"duration_ms":{took}.{cents:02},"bytes":{},"user_id":{user},"client_ip":"10.0.{}.{}","trace_id":"{id:016x}{user:016x}","request_id":"req-{id}"}}"#,
            below(5000),
            below(90_000),
            below(64),
            below(255)
        ),
        "logfmt" => format!(
            "ts=2026-10-01T10:{:02}:{:02}.{:03}Z level={level} caller=queue.go:{} msg=\"request served\" method={method} status={status} duration={took}.{cents:02}ms org={} traceID={id:016x}{user:016x}",
            below(60),
            below(60),
            below(1000),
            below(400),
            below(500)
        ),
        _ => format!(
            "[Thu Oct 01 10:{:02}:{:02} 2026] [{level}] {}",
            below(60),
            below(60),
            if took % 2 == 0 {
                format!("mod_jk child workerEnv in error state {}", user % 9)
            } else {
                format!("worker {user} in slot {}", took % 20)
            }
        ),
    }
}

/// CPU time of the process, which has only one thread.
fn cpu_seconds() -> f64 {
    let text = fs::read_to_string("/proc/self/schedstat").unwrap();
    text.split(' ').next().unwrap().parse::<f64>().unwrap() / 1e9
}
