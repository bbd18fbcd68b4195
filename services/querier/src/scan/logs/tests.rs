//! A cancelled query stops reading chunks. The test counts chunks instead of measuring time.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use larch_engine::{ChunkRows, KnownStream, LogQuery, StreamLabels, StreamRows};
use larch_logql::{EvalLimits, LogParams, parse_log};
use larch_proto::{Direction, Partition, SegmentEntry};
use larch_runtime::Env;
use larch_segment::{
    ChunkDirectory, Columns, Decoder, Effort, PageRef, Provenance, Row, RowStamp, Segment, SegmentBuilder,
};
use larch_store::{Backing, Catalog, ChunkStoreSettings, Segments, Store, StoreOptions};
use larch_telemetry::Registry;
use larch_types::{ByteSize, Labels, NodeId, PushStamp, SegmentId, Span, StreamId, Timestamp};

use super::chunks::LogChunk;
use super::step::{LogChunkWork, process_chunks};
use crate::cpu::Cpu;
use crate::metrics::Metrics;
use crate::rows::{ChunkPlace, Read, Reader, SegmentTotals};
use crate::scan::threads::Thread;
use crate::scan::totals::ChunkTotals;

const ROWS: u32 = 50;

/// Builds a segment with one stream and one chunk.
fn segment(labels: &Labels) -> (Bytes, SegmentEntry) {
    let mut builder = SegmentBuilder::new();
    let stream = builder.stream(labels).unwrap();
    for second in 0..ROWS {
        let timestamp = Timestamp::from_secs(second.into());
        let row = Row { timestamp, line: b"a line", metadata: &[], level: None };
        builder.push(stream, &row, Some(RowStamp { stamp: PushStamp(1), index: second })).unwrap();
    }
    let id = SegmentId::from_u128(1);
    let uploader = NodeId::from_u128(1);
    let provenance = Provenance::fresh(id, uploader);
    let bytes: Bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes.into();
    let entry = SegmentEntry {
        id,
        partition: Partition::Wide,
        first: Timestamp::EPOCH,
        last: Timestamp::from_secs(ROWS.into()),
        rows: ROWS.into(),
        raw_bytes: 0,
        uploader,
        object_bytes: bytes.len() as u64,
        footer_offset: 0,
        footer_bytes: 0,
        embedded: None,
        label_summaries: Vec::new(),
        deletes_applied: Vec::new(),
        format_version: larch_segment::FORMAT_VERSION,
    };
    (bytes, entry)
}

fn reader(totals: &SegmentTotals) -> Arc<Reader> {
    let env = Env::system();
    let registry = Registry::default();
    let store = Store::new(Backing::memory(), StoreOptions::default(), env.clone(), &registry);
    let catalog = Catalog::new(store, env.clone(), &registry);
    let segments = Segments::new(catalog, &ChunkStoreSettings::default(), &registry);
    let read = Read {
        labels: Arc::new(larch_proto::CountedLabels::All),
        any_of: Vec::new(),
        start: Timestamp::EPOCH,
        end: Timestamp::from_secs(1000),
        needles: Vec::new(),
        direction: Direction::Forward,
        limit: 0,
    };
    let cpu = Cpu::new(&env, Metrics::new(&registry).panics, None);
    let deadline = larch_rpc::Deadline::after(std::time::Duration::from_mins(10));
    Arc::new(
        Reader::new(segments, "t".parse().unwrap(), &read, cpu, Arc::clone(&totals.counters), deadline)
            .unwrap(),
    )
}

/// Chunks whose pages have all been fetched.
fn works(count: usize, query: &LogQuery, totals: &SegmentTotals) -> Vec<LogChunkWork> {
    let labels: Labels = r#"{app="a"}"#.parse().unwrap();
    let (bytes, entry) = segment(&labels);
    let opened = Segment::open(&bytes, bytes.len() as u64).unwrap();
    let reader = reader(totals);
    let entry = Arc::new(entry);
    let stored = StreamLabels::new("t".parse().unwrap(), labels.canonical(), None);
    let known = KnownStream { place: 0, id: StreamId::of(&labels), stored };
    let pages: Vec<(PageRef, Bytes)> = opened
        .pages(0, Columns::ALL)
        .into_iter()
        .map(|page| (page.clone(), bytes.slice(page.range.start as usize..page.range.end as usize)))
        .collect();
    let mut works = Vec::new();
    for _ in 0..count {
        let encoded = opened.directory(0).encoded();
        let directory = ChunkDirectory::decode(&encoded, bytes.len() as u64).unwrap();
        let stream = known.clone();
        let streams = vec![StreamRows {
            first: i64::MIN,
            last: i64::MAX,
            is_cut: false,
            line_bytes: None,
            stream,
            first_row: 0,
            rows: ROWS,
            contested: None,
        }];
        let start = Timestamp::EPOCH;
        let end = Timestamp::from_secs(1000);
        let chunk = LogChunk {
            reader: Arc::clone(&reader),
            place: Arc::new(ChunkPlace { entry: Arc::clone(&entry), directory }),
            rows: ChunkRows { streams, order: 0, start, end },
            first: start,
            last: Timestamp::from_secs(ROWS.into()),
        };
        let mut work = LogChunkWork::new(chunk, query);
        work.add(pages.clone());
        works.push(work);
    }
    works
}

/// Cancels a query over ten chunks after `most` of them. Returns how many were read.
fn read_until(most: u64) -> u64 {
    let params = LogParams {
        start: Timestamp::EPOCH,
        end: Timestamp::from_secs(1000),
        direction: Direction::Forward,
        limit: 1000,
        interval: Span::ZERO,
        now: Timestamp::EPOCH,
    };
    let limits = EvalLimits { max_series: 1, max_range: None, max_memory: ByteSize::mib(16) };
    let query = LogQuery::new(&parse_log(r#"{app="a"}"#).unwrap(), params, &limits).unwrap();
    let totals = SegmentTotals::default();
    let works = works(10, &query, &totals);
    let mut thread = Thread { result: query.entries(), decoder: Decoder::new() };
    let is_stopped = || totals.counters.chunks.load(Ordering::Relaxed) >= most;
    let incomplete = process_chunks(works, &query, &mut thread, &ChunkTotals::default(), is_stopped);
    assert!(incomplete.is_ok_and(|incomplete| incomplete.is_empty()), "no other pages are needed");
    let shown = query.merge(vec![thread.result]).unwrap().finish().len();
    let read = totals.counters.chunks.load(Ordering::Relaxed);
    // All chunks have the same rows.
    assert_eq!(shown, if read == 0 { 0 } else { ROWS as usize });
    read
}

#[test]
fn a_query_that_nobody_waits_for_reads_no_further_chunk() {
    for (most, read) in [(0, 0), (1, 1), (4, 4), (100, 10)] {
        assert_eq!(read_until(most), read, "stopped at {most}");
    }
}
