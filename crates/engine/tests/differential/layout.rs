//! Spreads test rows over segments and a list of loose rows, then runs queries over all of them.

use std::collections::HashMap;

use bytes::Bytes;
use larch_engine::{
    ChunkPages, ChunkRows, ColumnSet, Coverage, Deduplicator, KnownStream, LogQuery, LooseRow, MetricQuery,
    Overlaps, ReadFailure, StreamLabels, StreamRows, StreamTable, TieFinder,
};
use larch_logql::{Direction, EvalError, LabelNeed, LogEvaluation, MetricAnswer, QueryBudget};
use larch_segment::{
    Chunk, Column, Columns, Decoder, Effort, Provenance, ReadError, Row, RowFinder, RowStamp, Segment,
    SegmentBuilder, SeriesSpan, SpanPlace,
};
use larch_types::{ByteSize, Labels, NodeId, PushStamp, SegmentId, StreamId, Timestamp};

use crate::rows::{HOLDERS, HeldRow};

/// The holder whose rows are not in a segment.
const LOOSE: u8 = 0;

pub(crate) struct Layout<'r> {
    loose: Vec<(&'r HeldRow, u128)>,
    segments: Vec<(Segment, Bytes)>,
    range: (Timestamp, Timestamp),
}

impl<'r> Layout<'r> {
    pub(crate) fn new(rows: &'r [HeldRow], range: (Timestamp, Timestamp)) -> Self {
        let of = |holder: u8| {
            let held = rows.iter().filter_map(move |row| {
                row.copies.iter().find(|copy| copy.holder == holder).map(|copy| (row, copy.stamp))
            });
            held.collect::<Vec<_>>()
        };
        let mut loose = of(LOOSE);
        loose.retain(|(row, _)| row.is_in(range));
        loose.sort_by_key(|(row, _)| row.time);
        let mut segments = Vec::new();
        for holder in 1..HOLDERS {
            let held = of(holder);
            if !held.is_empty() {
                segments.push(build(holder, &held));
            }
        }
        Self { loose, segments, range }
    }

    /// Runs a metric query. Chunks are dealt to the accumulators of several threads in turn. Also returns the
    /// number of rows whose lines were rebuilt.
    pub(crate) fn answer(
        &self,
        query: &MetricQuery,
        ranges: &[usize],
        threads: usize,
    ) -> Result<(MetricAnswer, u64), ReadFailure> {
        let mut streams = Streams { table: StreamTable::default(), needed: query.labels_to_read() };
        let seen = Deduplicator::default();
        let mut accumulators: Vec<_> = (0..threads).map(|_| query.new_accumulator()).collect();
        let covered = self.covered(&mut streams);
        let mut ties = TieFinder::new(&QueryBudget::new(ByteSize::mib(1)));
        ties.add_rows(
            self.read_loose(query, ranges, &covered, &mut streams, &mut accumulators[0], &seen)?.into_iter(),
        )?;
        let mut all = covered;
        for (row, _) in &self.loose {
            let stream = streams.of(row.stream, &row.labels).place;
            let time = row.time.nanos();
            all.push(Coverage { stream, source: u32::MAX, first: time, last: time });
        }
        // The querier knows only the first and last time of each source.
        let mut overlaps = Overlaps::of(merge_coverage(all));
        if !query.needs_whole_lines(ranges) {
            for (segment, bytes, number) in self.sorted_chunks(Direction::Forward) {
                let times = fetch_if(segment, bytes, number, |column| column == Column::Times);
                ties.add_chunk(&self.chunk_rows(segment, number, &mut streams, &overlaps), &times)?;
            }
            let all = std::mem::take(&mut overlaps);
            TieFinder::find(vec![ties], &all, &mut overlaps);
        }
        let mut decoder = Decoder::new();
        let mut turn = 0;
        for (segment, bytes) in &self.segments {
            for number in 0..segment.chunks().len() as u32 {
                turn += 1;
                let rows = self.chunk_rows(segment, number, &mut streams, &overlaps);
                let out = &mut accumulators[turn % threads];
                let mut needed = query.columns_to_read(ranges, &rows);
                let has_metadata =
                    segment.directory(number).all_pages().any(|page| page.column == Column::Shapes);
                if query.read_index(ranges, &rows, has_metadata, out)? {
                    continue;
                }
                loop {
                    needed = query.with_known_columns(needed);
                    let chunk = fetch(segment, bytes, number, needed);
                    match query.read_chunk(ranges, &rows, &chunk, &mut decoder, out, &seen) {
                        Ok(_) => break,
                        Err(ReadFailure::Chunk(ReadError::NotFetched(_))) => {
                            needed = query
                                .more_columns(ranges, needed, &chunk, &mut decoder)
                                .expect("more columns")
                        }
                        Err(failure) => return Err(failure),
                    }
                }
            }
        }
        let rebuilt = accumulators.iter().map(|one| one.rebuilt_rows().total()).sum();
        let answer = query.finish(accumulators, &streams.table, || true)?;
        Ok((answer.expect("an answer, because the query is not stopped"), rebuilt))
    }

    /// Like `answer` for a log query. Also returns the number of chunks that were not read.
    pub(crate) fn entries(
        &self,
        query: &LogQuery,
        direction: Direction,
        threads: usize,
    ) -> Result<(LogEvaluation, usize), ReadFailure> {
        let mut streams = Streams { table: StreamTable::default(), needed: LabelNeed::All };
        let mut decoder = Decoder::new();
        let mut accumulators: Vec<_> = (0..threads).map(|_| query.entries()).collect();
        let pairs: Vec<_> = self.loose.iter().map(|(row, _)| row.pairs()).collect();
        let loose = self.loose.iter().zip(&pairs).map(|((row, stamp), pairs)| row.input(pairs, *stamp));
        query.read_rows(loose, &mut accumulators[0])?;
        // Each chunk counts as a source: chunks have no copies, but the order of their rows can matter.
        let mut all = self.covered_by(&mut streams, |_, number| number);
        for (row, _) in &self.loose {
            let stream = streams.of(row.stream, &row.labels).place;
            let time = row.time.nanos();
            all.push(Coverage { stream, source: u32::MAX, first: time, last: time });
        }
        let overlaps = Overlaps::of(all);
        let mut unread = 0;
        for (turn, (segment, bytes, number)) in self.sorted_chunks(direction).into_iter().enumerate() {
            let info = segment.directory(number).info();
            if !query.wants(info.first_time, info.last_time) {
                unread += 1;
                continue;
            }
            let rows = self.chunk_rows(segment, number, &mut streams, &overlaps);
            let first =
                fetch_if(segment, bytes, number, |column| column.is_of_lines() || column == Column::Times);
            let survivors = query.survivors(&rows, &first, &mut decoder)?;
            if survivors.is_empty() {
                continue;
            }
            let out = &mut accumulators[turn % threads];
            let mut needed =
                ColumnSet { times: true, metadata: u64::MAX, levels: true, ..ColumnSet::default() };
            let mut rest = fetch(segment, bytes, number, needed);
            let pages = ChunkPages { first: &first, rest: &rest };
            let mut taken = query.read_survivors(&rows, &survivors, pages, &mut decoder, out);
            if matches!(taken, Err(ReadFailure::Chunk(ReadError::NotFetched(_)))) {
                needed.stamps = true;
                rest = fetch(segment, bytes, number, needed);
                let pages = ChunkPages { first: &first, rest: &rest };
                taken = query.read_survivors(&rows, &survivors, pages, &mut decoder, out);
            }
            taken?;
        }
        Ok((query.merge(accumulators)?, unread))
    }

    /// All chunks in the order of the answer.
    fn sorted_chunks(&self, direction: Direction) -> Vec<(&Segment, &Bytes, u32)> {
        let mut chunks: Vec<(i64, (&Segment, &Bytes, u32))> = Vec::new();
        for (segment, bytes) in &self.segments {
            for (number, info) in segment.chunks().enumerate() {
                let first = match direction {
                    Direction::Forward => info.first_time.nanos(),
                    Direction::Backward => -info.last_time.nanos(),
                };
                chunks.push((first, (segment, bytes, number as u32)));
            }
        }
        chunks.sort_by_key(|(first, _)| *first);
        chunks.into_iter().map(|(_, chunk)| chunk).collect()
    }

    fn covered(&self, streams: &mut Streams) -> Vec<Coverage> {
        self.covered_by(streams, |segment, _| segment)
    }

    /// `source_of` gets the number of the segment and the number of the chunk among all chunks.
    fn covered_by(&self, streams: &mut Streams, source_of: impl Fn(u32, u32) -> u32) -> Vec<Coverage> {
        let mut covered = Vec::new();
        let mut chunk = 0;
        for (source, (segment, _)) in self.segments.iter().enumerate() {
            for (number, info) in segment.chunks().enumerate() {
                let source = source_of(source as u32, chunk);
                chunk += 1;
                for run in spans(segment, number as u32) {
                    let labels = segment.index().labels(run.0).expect("labels");
                    let stream = streams.of(StreamId::of(&labels), &labels).place;
                    let first = info.first_time.nanos();
                    let last = info.last_time.nanos();
                    covered.push(Coverage { stream, source, first, last });
                }
            }
        }
        covered
    }

    /// Returns the streams and times of the contested rows.
    fn read_loose(
        &self,
        query: &MetricQuery,
        ranges: &[usize],
        covered: &[Coverage],
        streams: &mut Streams,
        out: &mut larch_engine::MetricAccumulator,
        seen: &Deduplicator,
    ) -> Result<Vec<(u32, i64)>, EvalError> {
        let pairs: Vec<_> = self.loose.iter().map(|(row, _)| row.pairs()).collect();
        let mut rows = Vec::new();
        for ((row, stamp), pairs) in self.loose.iter().zip(&pairs) {
            let stream = streams.of(row.stream, &row.labels).place;
            let time = row.time.nanos();
            let holds = |one: &Coverage| one.stream == stream && one.first <= time && time <= one.last;
            let is_tied = self.loose.iter().filter(|(other, _)| other.time == row.time).count() > 1;
            let is_contested = covered.iter().any(holds);
            rows.push(LooseRow { stream, row: row.input(pairs, *stamp), is_contested, is_tied });
        }
        query.read_rows(ranges, &rows, out, seen)?;
        Ok(rows
            .iter()
            .filter(|row| row.is_contested)
            .map(|row| (row.stream, row.row.timestamp().nanos()))
            .collect())
    }

    fn chunk_rows(
        &self,
        segment: &Segment,
        number: u32,
        streams: &mut Streams,
        overlaps: &Overlaps,
    ) -> ChunkRows {
        let mut of_streams = Vec::new();
        let mut finder = RowFinder::new(segment);
        for (ordinal, span) in spans(segment, number) {
            let labels = segment.index().labels(ordinal).expect("labels");
            let stream = streams.of(StreamId::of(&labels), &labels);
            let SpanPlace { first_row, line_bytes } = finder.place(ordinal, &span).expect("a place");
            let contested = overlaps.of_stream(stream.place).cloned();
            let rows = span.rows;
            let first = span.first_time.nanos();
            let last = span.last_time.nanos();
            of_streams.push(StreamRows {
                stream,
                first_row,
                rows,
                first,
                last,
                is_cut: false,
                line_bytes,
                contested,
            });
        }
        ChunkRows { streams: of_streams, order: number, start: self.range.0, end: self.range.1 }
    }
}

/// Merges the coverage of each stream and source into one range.
fn merge_coverage(covered: Vec<Coverage>) -> Vec<Coverage> {
    let mut ranges: HashMap<(u32, u32), Coverage> = HashMap::new();
    for one in covered {
        let known = ranges.entry((one.stream, one.source)).or_insert(one);
        known.first = known.first.min(one.first);
        known.last = known.last.max(one.last);
    }
    ranges.into_values().collect()
}

/// The streams of a chunk, and their rows in it.
fn spans(segment: &Segment, number: u32) -> Vec<(u32, SeriesSpan)> {
    let mut found = Vec::new();
    for stream in 0..segment.index().streams() {
        let spans = segment.index().spans(stream).expect("spans");
        found.extend(spans.into_iter().filter(|span| span.chunk == number).map(|span| (stream, span)));
    }
    found
}

fn fetch(segment: &Segment, bytes: &Bytes, number: u32, needed: ColumnSet) -> Chunk {
    let pages = needed.pages(&segment.directory(number));
    fetch_if(segment, bytes, number, |column| pages.iter().any(|page| page.column == column))
}

fn fetch_if(segment: &Segment, bytes: &Bytes, number: u32, is_needed: impl Fn(Column) -> bool) -> Chunk {
    let mut fetched = Vec::new();
    for page in segment.pages(number, Columns::ALL) {
        if is_needed(page.column) {
            let range = page.range.start as usize..page.range.end as usize;
            fetched.push((page, bytes.slice(range)));
        }
    }
    segment.chunk(number, fetched)
}

fn build(id: u8, rows: &[(&HeldRow, u128)]) -> (Segment, Bytes) {
    let mut builder = SegmentBuilder::new();
    for (row, stamp) in rows {
        let stream = builder.stream(&row.labels).expect("a stream");
        let pairs = row.pairs();
        let shown = Row { timestamp: row.time, line: &row.line, metadata: &pairs, level: row.level };
        let stamp = RowStamp { stamp: PushStamp(*stamp), index: 0 };
        builder.push(stream, &shown, Some(stamp)).expect("a row");
    }
    let id = SegmentId::from_u128(id.into());
    let uploader = NodeId::from_u128(1);
    let provenance = Provenance::fresh(id, uploader);
    let bytes = Bytes::from(builder.finish(provenance, Effort::Fresh).expect("a segment").bytes);
    (Segment::open(&bytes, bytes.len() as u64).expect("a valid segment"), bytes)
}

struct Streams {
    table: StreamTable,
    /// Plans leave out the other labels.
    needed: LabelNeed,
}

impl Streams {
    fn of(&mut self, id: StreamId, labels: &Labels) -> KnownStream {
        let is_needed = |name: &str| match &self.needed {
            LabelNeed::All => true,
            LabelNeed::Only(names) => names.contains(name),
        };
        let needed =
            labels.iter().map(|label| (&*label.name, &*label.value)).filter(|(name, _)| is_needed(name));
        let text = Labels::from_pairs(needed).expect("labels").canonical();
        self.table.find_or_add(id, || StreamLabels::new("t".parse().expect("a tenant"), text, None)).clone()
    }
}
