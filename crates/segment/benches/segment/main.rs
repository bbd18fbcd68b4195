//! Measures writing, compression and search of segments.
//!
//! `cargo bench -p larch-segment -- FILE [ROUNDS]`. FILE contains push bodies, each a 4-byte little-endian
//! length and a snappy-compressed protobuf push request. All work runs on one thread, and times are CPU times
//! of the process. Other load on the machine still affects caches and clock speed, so each step runs in
//! several rounds (3 by default), and the fastest one counts.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a benchmark prints its results")]
#![expect(clippy::unwrap_used, reason = "a benchmark may panic on invalid input")]

mod input;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use larch_segment::{
    Arena, ArenaLimits, BuiltSegment, Chunk, Columns, Decoder, Effort, FrozenArena, LabelTest, Provenance,
    PushPart, Row, RowPart, RowParts, RowStamp, Segment, SegmentBuilder, SegmentWriter, Selector, Substring,
    WriteError, inspect,
};
use larch_types::{Labels, NodeId, PushStamp, SegmentId, StreamId, Timestamp};
use memchr::memmem;

use crate::input::{Push, Stream, load};

/// The allocator of the production binaries. The system allocator would return each 1 MiB page to the kernel.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Raw bytes after which an ingester flushes.
const FLUSH_BYTES: usize = 64 << 20;

/// Rare literals: numbers in the middle of lines, middles of ids, rare words.
const RARE_LITERALS: [&str; 4] =
    ["user_id\":777", "generation 77", "feed", "Failed password for invalid user mira"];

fn main() {
    let files: Vec<String> = std::env::args().skip(1).filter(|arg| !arg.starts_with("--")).collect();
    let Some(file) = files.first() else {
        eprintln!(
            "no file given. Usage: cargo bench -p larch-segment -- FILE [ROUNDS]; FILE contains push bodies, each a \
                 4-byte little-endian length and a snappy-compressed protobuf push request"
        );
        return;
    };
    let rounds = files.get(1).map_or(3, |rounds| rounds.parse().unwrap());
    let pushes = load(file);
    let raw: usize = pushes.iter().flat_map(|push| &push.streams).map(Stream::raw_bytes).sum();
    println!("{} pushes, {:.1} MiB raw", pushes.len(), mib(raw as u64));
    index_of_many_streams();
    arena_of_many_streams(100_000);
    arena_of_many_streams(1_000_000);
    let flushes = fill(&pushes, raw, rounds);
    let fresh = write_fresh(&flushes, raw, rounds);
    search(&fresh, &pushes, raw, rounds);
    let merged = write_merged(&flushes, raw, rounds);
    drop(flushes);
    stamps_of_small_pushes(&pushes);
    search(&[merged], &pushes, raw, rounds);
}

// === Measurements

fn fill(pushes: &[Push], raw: usize, rounds: usize) -> Vec<Arc<FrozenArena>> {
    let parts: Vec<(StreamId, Vec<Row<'_>>)> = pushes
        .iter()
        .flat_map(|push| push.streams.iter().map(move |stream| (push, stream)))
        .map(|(push, stream)| {
            (StreamId::of(&stream.labels), stream.rows.iter().map(|row| row_of(push, row)).collect())
        })
        .collect();
    let (flushes, memory) = best("push into the arena and flush", raw, rounds, || fill_once(pushes, &parts));
    println!("arena: {:.3} bytes of memory for a raw byte held", memory as f64 / raw as f64);
    flushes
}

fn fill_once(pushes: &[Push], parts: &[(StreamId, Vec<Row<'_>>)]) -> (Vec<Arc<FrozenArena>>, usize) {
    let arena = Arena::new(ArenaLimits { row_bytes: 4 * FLUSH_BYTES, stream_bytes: FLUSH_BYTES });
    let mut flushes = Vec::new();
    let mut memory = 0;
    let mut parts = parts.iter();
    for (number, push) in pushes.iter().enumerate() {
        let mut first_index = 0;
        for (stream, (id, rows)) in push.streams.iter().zip(&mut parts) {
            let stamp = PushStamp(number as u128);
            let part = PushPart { labels: &stream.labels, id: *id, stamp, first_index, rows };
            arena.apply(&part);
            first_index += rows.len() as u32;
        }
        if arena.usage().raw_bytes >= FLUSH_BYTES || number + 1 == pushes.len() {
            memory += arena.usage().memory_bytes;
            flushes.extend(arena.freeze().map(Arc::new));
        }
    }
    (flushes, memory)
}

fn row_of<'a>(push: &'a Push, (time, line): &(i64, Range<usize>)) -> Row<'a> {
    let timestamp = Timestamp::from_nanos(*time);
    Row { timestamp, line: &push.body[line.clone()], metadata: &[], level: None }
}

/// Size of the stamps column if agents push often. Each push has this many rows of a stream. Stamps consist
/// of milliseconds and a low half, which is either random per push or belongs to one of ten distributors.
fn stamps_of_small_pushes(pushes: &[Push]) {
    for (rows_at_once, makers) in
        [(1, 10), (10, 10), (100, 10), (1, u64::MAX), (10, u64::MAX), (100, u64::MAX)]
    {
        let mut builder = SegmentBuilder::new();
        let mut random = 0x2545_f491_4f6c_dd1d_u64;
        for stream in pushes[..pushes.len().min(100)].iter().flat_map(|push| &push.streams) {
            let place = builder.stream(&stream.labels).unwrap();
            for rows in stream.rows.chunks(rows_at_once) {
                random =
                    random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                let millis = rows[rows.len() - 1].0 as u64 / 1_000_000 + (random >> 32) % 500;
                let low = (random % makers).wrapping_mul(0x9e37_79b9_7f4a_7c15);
                let stamp = PushStamp(u128::from(millis) << 80 | u128::from(low));
                for (index, (time, _)) in rows.iter().enumerate() {
                    let timestamp = Timestamp::from_nanos(*time);
                    let row = Row { timestamp, line: &time.to_le_bytes(), metadata: &[], level: None };
                    let index = (random >> 40) as u32 % 100 + index as u32;
                    builder.push(place, &row, Some(RowStamp { stamp, index })).unwrap();
                }
            }
        }
        let object = Bytes::from(builder.finish(provenance(0), Effort::Fresh).unwrap().bytes);
        let segment = Segment::open(&object, object.len() as u64).unwrap();
        let rows = segment.totals().rows;
        let sizes = inspect(&segment).sizes;
        let stamps = sizes.iter().find(|size| size.section.is_some_and(|section| section.name() == "stamps"));
        let bytes = stamps.unwrap().bytes as f64 / rows as f64;
        println!(
            "stamps, {rows_at_once} rows of a stream a push, {makers} low halves: {bytes:.2} bytes a row"
        );
    }
}

fn write_fresh(flushes: &[Arc<FrozenArena>], raw: usize, rounds: usize) -> Vec<Bytes> {
    let objects = best("fresh: sort, encode, index, filter", raw, rounds, || {
        let write = |(number, flush): (usize, &Arc<FrozenArena>)| write(flush, provenance(number));
        flushes.iter().enumerate().map(write).collect::<Vec<BuiltSegment>>()
    });
    objects.into_iter().map(sizes_of(flushes.len())).collect()
}

/// Writes all rows to one segment, as a merge does.
fn write_merged(flushes: &[Arc<FrozenArena>], raw: usize, rounds: usize) -> Bytes {
    let mut built = None;
    let mut fastest = f64::INFINITY;
    for _ in 0..rounds {
        let builder = collect(flushes);
        let watch = Watch::start();
        built = Some(builder.finish(provenance(0), Effort::Merged).unwrap());
        fastest = fastest.min(watch.seconds());
    }
    report("merged: sort, encode, index, filter", fastest, raw);
    sizes_of(1)(built.unwrap())
}

fn collect(flushes: &[Arc<FrozenArena>]) -> SegmentBuilder {
    let mut builder = SegmentBuilder::new();
    let mut decoder = Decoder::new();
    for flush in flushes {
        let snapshot = flush.snapshot();
        for chunk in snapshot.chunks() {
            let stamps = chunk.stamps(&mut decoder).unwrap();
            let lines = chunk.lines(&mut decoder).unwrap();
            for run in chunk.streams(&mut decoder).unwrap() {
                let stream = builder.stream(&snapshot.labels(run.stream)).unwrap();
                for row in run.range() {
                    let timestamp = Timestamp::from_nanos(chunk.times().unwrap()[row]);
                    let line = Row { timestamp, line: lines.get(row), metadata: &[], level: None };
                    builder.push(stream, &line, stamps.get(row)).unwrap();
                }
            }
        }
    }
    builder
}

/// Adds up sizes by section and prints them after the last of `count` segments.
fn sizes_of(count: usize) -> impl FnMut(BuiltSegment) -> Bytes {
    let mut sizes: BTreeMap<String, u64> = BTreeMap::new();
    let mut seen = 0;
    let mut total = 0;
    move |built| {
        let object = Bytes::from(built.bytes);
        let segment = Segment::open(&object, object.len() as u64).unwrap();
        for size in inspect(&segment).sizes {
            let name = size.section.map_or("unknown", |section| section.name()).to_owned();
            *sizes.entry(name).or_default() += size.bytes;
        }
        seen += 1;
        total += object.len() as u64;
        if seen == count {
            println!("{count} segments, {:.2} MiB:", mib(total));
            for (name, bytes) in &sizes {
                println!("  {name:14} {:9.3} MiB", mib(*bytes));
            }
        }
        object
    }
}

fn search(objects: &[Bytes], pushes: &[Push], raw: usize, rounds: usize) {
    let segments: Vec<Segment> =
        objects.iter().map(|object| Segment::open(object, object.len() as u64).unwrap()).collect();
    let chunks: usize = segments.iter().map(|segment| segment.chunks().len()).sum();
    let rows: u64 = segments.iter().map(|segment| segment.totals().rows).sum();
    println!("{} segments with {chunks} chunks and {rows} rows", segments.len());
    for literal in RARE_LITERALS {
        let what = format!("scan for {literal:?}");
        let found = best(&what, raw, rounds, || scan(&segments, objects, literal.as_bytes()));
        println!("  in {:.3} % of lines", found as f64 / rows as f64 * 100.0);
    }
    best("rebuild all lines", raw, rounds, || {
        for_each_chunk(&segments, objects, |chunk, decoder| chunk.lines(decoder).unwrap().buffer().len())
    });
    let present = trace_id(pushes);
    for (what, needle) in [("present", present.as_str()), ("absent", "00112233445566778899aabbccddeeff")] {
        let (touched, millis) = repeated(|| {
            let each = segments.iter().zip(objects);
            each.map(|(segment, object)| candidates(segment, object, needle)).sum::<usize>()
        });
        println!("{what} trace id: {touched} of {chunks} chunks, {millis:.2} ms");
    }
}

/// Finds the matching lines and reads them.
fn scan(segments: &[Segment], objects: &[Bytes], needle: &[u8]) -> usize {
    let substring = Substring::new(needle);
    for_each_chunk(segments, objects, |chunk, decoder| {
        let rows = chunk.rows_with(&substring, decoder).unwrap();
        std::hint::black_box(chunk.pick_lines(&rows, decoder).unwrap());
        rows.len()
    })
}

fn for_each_chunk(
    segments: &[Segment],
    objects: &[Bytes],
    each: impl Fn(&Chunk, &mut Decoder) -> usize,
) -> usize {
    let mut decoder = Decoder::new();
    let mut sum = 0;
    for (segment, object) in segments.iter().zip(objects) {
        for chunk in 0..segment.chunks().len() as u32 {
            let columns = Columns { lines: true, ..Columns::default() };
            let chunk = segment.chunk_of(object, chunk, columns).unwrap();
            sum += each(&chunk, &mut decoder);
        }
    }
    sum
}

fn candidates(segment: &Segment, object: &Bytes, needle: &str) -> usize {
    let probe = segment.filter().unwrap().substring(needle.as_bytes());
    let pages: Vec<Bytes> =
        probe.ranges().map(|range| object.slice(range.start as usize..range.end as usize)).collect();
    probe.chunks(&pages).unwrap().len()
}

/// A trace id from the second half of the pushes.
fn trace_id(pushes: &[Push]) -> String {
    let finder = memmem::Finder::new(b"\"trace_id\":\"");
    for push in &pushes[pushes.len() / 2..] {
        if let Some(at) = finder.find(&push.body) {
            let start = at + finder.needle().len();
            return String::from_utf8_lossy(&push.body[start..start + 32]).into_owned();
        }
    }
    "no trace id in this file".to_owned()
}

fn index_of_many_streams() {
    let mut builder = SegmentBuilder::new();
    for number in 0..100_000 {
        let stream = builder.stream(&many_labels(number)).unwrap();
        builder.push(stream, &short_row(number), None).unwrap();
    }
    let object = Bytes::from(builder.finish(provenance(0), Effort::Fresh).unwrap().bytes);
    for_each_selector(|what, selector| {
        let (spans, millis) = repeated(|| {
            let segment = Segment::open(&object, object.len() as u64).unwrap();
            let set = segment.index().select(&[selector]).unwrap();
            set.iter().map(|stream| segment.index().spans(stream).unwrap().len()).sum::<usize>()
        });
        println!("index of 100,000 streams, opened for the question, {what}: {spans} spans, {millis:.2} ms");
    });
}

fn arena_of_many_streams(count: u32) {
    let arena = Arena::new(ArenaLimits { row_bytes: usize::MAX, stream_bytes: usize::MAX });
    let labels: Vec<Labels> = (0..count).map(many_labels).collect();
    let watch = Watch::start();
    for (number, labels) in labels.iter().enumerate() {
        let rows = [short_row(number as u32)];
        let id = StreamId::of(labels);
        let stamp = PushStamp(number as u128);
        arena.apply(&PushPart { labels, id, stamp, first_index: 0, rows: &rows });
    }
    let micros = watch.seconds() * 1e6 / f64::from(count);
    let held = arena.usage();
    let bytes = held.stream_bytes / held.streams;
    println!(
        "arena of {count} streams: {bytes} bytes and {micros:.2} microseconds a stream with its first row"
    );
    let snapshot = arena.snapshot();
    for_each_selector(|what, selector| {
        let (streams, millis) = repeated(|| snapshot.select(&[selector]).len());
        println!("arena of {count} streams, {what}: {streams} streams, {millis:.2} ms");
    });
}

fn many_labels(number: u32) -> Labels {
    Labels::from_pairs([
        ("app", format!("app-{}", number % 200)),
        ("env", ["prod", "staging"][number as usize % 2].to_owned()),
        ("pod", format!("pod-{:08x}", number.wrapping_mul(2_654_435_761))),
    ])
    .unwrap()
}

fn short_row(number: u32) -> Row<'static> {
    Row { timestamp: Timestamp::from_nanos(i64::from(number)), line: b"x", metadata: &[], level: None }
}

fn for_each_selector(each: impl Fn(&str, Selector<'_>)) {
    let contains = |pod: &str| pod.contains("00f");
    each("app=\"app-7\"", Selector { name: "app", test: LabelTest::Is("app-7") });
    each("one pod", Selector { name: "pod", test: LabelTest::Is("pod-9e3779b1") });
    each("a predicate over all pods", Selector { name: "pod", test: LabelTest::Passes(&contains) });
}

fn write(flush: &Arc<FrozenArena>, provenance: Provenance) -> BuiltSegment {
    let mut bytes = Vec::new();
    let put = |piece: &[u8]| {
        bytes.extend_from_slice(piece);
        Ok::<(), WriteError>(())
    };
    let parts = RowParts(vec![RowPart::Plain(Arc::clone(flush))]);
    let totals = parts.write(|_| true, SegmentWriter::new(provenance, Effort::Fresh), put).unwrap();
    BuiltSegment { bytes, totals }
}

fn provenance(number: usize) -> Provenance {
    Provenance::fresh(SegmentId::from_u128(number as u128 + 1), NodeId::from_u128(1))
}

// === Time

/// Average time in milliseconds over many runs, as the kernel's CPU clock ticks coarsely.
fn repeated(mut run: impl FnMut() -> usize) -> (usize, f64) {
    const TIMES: usize = 100;
    let watch = Watch::start();
    let mut result = 0;
    for _ in 0..TIMES {
        result = run();
    }
    (result, watch.seconds() * 1000.0 / TIMES as f64)
}

/// Reports the fastest round and returns the result of the last.
fn best<T>(what: &str, raw: usize, rounds: usize, mut run: impl FnMut() -> T) -> T {
    let mut fastest = f64::INFINITY;
    let mut result = None;
    for _ in 0..rounds {
        drop(result.take());
        let watch = Watch::start();
        result = Some(run());
        fastest = fastest.min(watch.seconds());
    }
    report(what, fastest, raw);
    result.unwrap()
}

fn report(what: &str, seconds: f64, raw: usize) {
    println!("{what}: {seconds:.3} s, {:.0} MB/s", mib(raw as u64) / seconds);
}

/// CPU time of this process.
struct Watch(u64);

impl Watch {
    fn start() -> Self {
        Self(Self::now())
    }

    fn seconds(&self) -> f64 {
        (Self::now() - self.0) as f64 / 1e9
    }

    /// CPU time of the only thread in nanoseconds, from the kernel.
    fn now() -> u64 {
        let text = fs::read_to_string("/proc/self/schedstat").unwrap();
        text.split(' ').next().unwrap().parse().unwrap()
    }
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
