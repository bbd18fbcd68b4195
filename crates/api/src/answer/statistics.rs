//! The `stats` object of a response, with all keys that Loki has.

use std::time::Duration;

use larch_proto::{AnswerPath, QueryStatistics};

use super::explain::{ExplainedPiece, explain};
use super::numbers::{fraction, whole};

/// Cost of a query.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Statistics {
    /// Summed over all pieces.
    pub cost: QueryStatistics,
    /// Time from the start of the query to its answer.
    pub exec: Duration,
    /// Time in the queue, summed over all pieces.
    pub queue: Duration,
    /// Rows or points in the response.
    pub entries: u64,
    pub splits: u64,
    pub shards: u64,
    /// Lookups in the result cache.
    pub results_asked: u64,
    /// Lookups that found a result.
    pub results_found: u64,
    pub results_bytes: u64,
    /// The pieces in the order in which they were queued, for requests with `explain=true`.
    pub explained: Option<Vec<ExplainedPiece>>,
}

impl Statistics {
    /// The part that a caller with a label policy may see. Streams share chunks and text filters, so the number of chunks
    /// or bytes that a search reads can confirm a guessed word in a hidden stream.
    #[must_use]
    pub fn without_scans(&self) -> Self {
        let hide = |piece: &ExplainedPiece| ExplainedPiece {
            shows_scans: false,
            // Both depend on the segments, and reasons quote numbers of rows.
            path: AnswerPath::Unknown,
            reasons: Vec::new(),
            ..piece.clone()
        };
        let explained = self.explained.as_ref().map(|pieces| pieces.iter().map(hide).collect());
        Self { exec: self.exec, queue: self.queue, entries: self.entries, explained, ..Self::default() }
    }

    /// Bytes of all lines and metadata that were read.
    pub fn bytes(&self) -> u64 {
        self.cost.line_bytes.saturating_add(self.cost.metadata_bytes)
    }

    pub fn bytes_per_second(&self) -> u64 {
        per_second(self.bytes(), self.exec)
    }

    pub fn rows_per_second(&self) -> u64 {
        per_second(self.cost.rows, self.exec)
    }
}

fn per_second(amount: u64, time: Duration) -> u64 {
    let seconds = time.as_secs_f64();
    // The query took less time than the clock can measure.
    if seconds > 0.0 { (amount as f64 / seconds) as u64 } else { 0 }
}

/// Precision of fractions. Loki uses six digits in answers with streams, and all digits elsewhere.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fractions {
    SixDigits,
    Shortest,
}

/// Names of Loki's caches. Larch reports its page cache as `chunk`.
const CACHES: [&str; 10] = [
    "chunk",
    "index",
    "result",
    "statsResult",
    "volumeResult",
    "seriesResult",
    "labelResult",
    "instantMetricResult",
    "logResult",
    "taskResult",
];

pub(super) fn statistics(out: &mut Vec<u8>, stats: &Statistics, fractions: Fractions) {
    out.extend_from_slice(b"{\"summary\":");
    summary(out, stats, fractions);
    let cost = &stats.cost;
    out.extend_from_slice(b",\"querier\":{\"store\":");
    store(out, &Store::of_segments(cost));
    member(out, ",\"querierExecTime\":", cost.run_ns);
    out.extend_from_slice(b"},\"ingester\":{");
    member(out, "\"totalReached\":", cost.ingesters_asked);
    out.extend_from_slice(b",\"totalChunksMatched\":0");
    member(out, ",\"totalBatches\":", cost.ingester_batches);
    member(out, ",\"totalLinesSent\":", cost.ingester_rows);
    out.extend_from_slice(b",\"store\":");
    store(out, &Store::of_ingesters(cost));
    out.extend_from_slice(b"},\"cache\":{");
    for (index, name) in CACHES.into_iter().enumerate() {
        let separator = if index == 0 { "\"" } else { ",\"" };
        out.extend_from_slice(separator.as_bytes());
        out.extend_from_slice(name.as_bytes());
        out.extend_from_slice(b"\":");
        cache(out, name, stats);
    }
    out.extend_from_slice(b"},\"index\":{");
    member(out, "\"totalChunks\":", cost.chunks_planned);
    member(out, ",\"postFilterChunks\":", cost.chunks_read);
    out.extend_from_slice(b",\"shardsDuration\":0,\"usedBloomFilters\":false");
    member(out, ",\"totalStreams\":", cost.streams);
    member(out, ",\"chunkRefsLookupTime\":", cost.plan_ns);
    out.extend_from_slice(b",\"bloomFilterTime\":0}}");
    if let Some(explained) = &stats.explained {
        out.extend_from_slice(b",\"explain\":");
        explain(out, explained);
    }
}

fn summary(out: &mut Vec<u8>, stats: &Statistics, fractions: Fractions) {
    let seconds = |out: &mut Vec<u8>, time: Duration| match fractions {
        Fractions::SixDigits => fraction(out, (time.as_secs_f64() * 1e6).round() / 1e6),
        Fractions::Shortest => fraction(out, time.as_secs_f64()),
    };
    member(out, "{\"bytesProcessedPerSecond\":", stats.bytes_per_second());
    member(out, ",\"linesProcessedPerSecond\":", stats.rows_per_second());
    member(out, ",\"totalBytesProcessed\":", stats.bytes());
    member(out, ",\"totalLinesProcessed\":", stats.cost.rows);
    out.extend_from_slice(b",\"execTime\":");
    seconds(out, stats.exec);
    out.extend_from_slice(b",\"queueTime\":");
    seconds(out, stats.queue);
    out.extend_from_slice(b",\"subqueries\":0");
    member(out, ",\"totalEntriesReturned\":", stats.entries);
    member(out, ",\"splits\":", stats.splits);
    member(out, ",\"shards\":", stats.shards);
    member(out, ",\"totalPostFilterLines\":", stats.cost.rows_after_filters);
    member(out, ",\"totalStructuredMetadataBytesProcessed\":", stats.cost.metadata_bytes);
    out.push(b'}');
}

/// Reads from segments, or from ingesters.
#[derive(Default)]
struct Store {
    chunks: u64,
    chunks_read: u64,
    fetch_ns: u64,
    plan_ns: u64,
    head_bytes: u64,
    head_rows: u64,
    bytes: u64,
    rows: u64,
    stored_bytes: u64,
    duplicates: u64,
    rows_after_filters: u64,
    metadata_bytes: u64,
}

impl Store {
    fn of_segments(cost: &QueryStatistics) -> Self {
        Self {
            chunks: cost.chunks_planned,
            chunks_read: cost.chunks_read,
            fetch_ns: cost.fetch_ns,
            plan_ns: cost.plan_ns,
            bytes: cost.line_bytes.saturating_add(cost.metadata_bytes).saturating_sub(cost.ingester_bytes),
            rows: cost.rows.saturating_sub(cost.ingester_rows),
            stored_bytes: cost.page_bytes,
            duplicates: cost.duplicate_rows,
            rows_after_filters: cost.rows_after_filters,
            metadata_bytes: cost.metadata_bytes,
            ..Self::default()
        }
    }

    fn of_ingesters(cost: &QueryStatistics) -> Self {
        Self { head_bytes: cost.ingester_bytes, head_rows: cost.ingester_rows, ..Self::default() }
    }
}

fn store(out: &mut Vec<u8>, store: &Store) {
    member(out, "{\"totalChunksRef\":", store.chunks);
    member(out, ",\"totalChunksDownloaded\":", store.chunks_read);
    member(out, ",\"chunksDownloadTime\":", store.fetch_ns);
    out.extend_from_slice(b",\"queryReferencedStructuredMetadata\":false,\"queryUsedV2Engine\":false");
    member(out, ",\"chunk\":{\"headChunkBytes\":", store.head_bytes);
    member(out, ",\"headChunkLines\":", store.head_rows);
    member(out, ",\"decompressedBytes\":", store.bytes);
    member(out, ",\"decompressedLines\":", store.rows);
    member(out, ",\"compressedBytes\":", store.stored_bytes);
    member(out, ",\"totalDuplicates\":", store.duplicates);
    member(out, ",\"postFilterLines\":", store.rows_after_filters);
    out.extend_from_slice(b",\"headChunkStructuredMetadataBytes\":0");
    member(out, ",\"decompressedStructuredMetadataBytes\":", store.metadata_bytes);
    member(out, "},\"chunkRefsFetchTime\":", store.plan_ns);
    out.extend_from_slice(
        b",\"congestionControlLatency\":0,\"pipelineWrapperFilteredLines\":0,\"dataobj\":{\
          \"prePredicateDecompressedRows\":0,\"prePredicateDecompressedBytes\":0,\
          \"prePredicateDecompressedStructuredMetadataBytes\":0,\"postPredicateRows\":0,\
          \"postPredicateDecompressedBytes\":0,\"postPredicateStructuredMetadataBytes\":0,\
          \"postFilterRows\":0,\"pagesScanned\":0,\"pagesDownloaded\":0,\"pagesDownloadedBytes\":0,\
          \"pageBatches\":0,\"totalRowsAvailable\":0,\"totalPageDownloadTime\":0,\"wireBytesTransferred\":0}}",
    );
}

fn cache(out: &mut Vec<u8>, name: &str, stats: &Statistics) {
    let cost = &stats.cost;
    let (found, asked, bytes) = match name {
        "chunk" => (cost.pages_from_cache, cost.pages_read, cost.page_bytes_from_cache),
        "result" => (stats.results_found, stats.results_asked, stats.results_bytes),
        _ => (0, 0, 0),
    };
    member(out, "{\"entriesFound\":", found);
    member(out, ",\"entriesRequested\":", asked);
    out.extend_from_slice(b",\"entriesStored\":0");
    member(out, ",\"bytesReceived\":", bytes);
    out.extend_from_slice(b",\"bytesSent\":0,\"requests\":0,\"downloadTime\":0,\"queryLengthServed\":0}");
}

fn member(out: &mut Vec<u8>, name: &str, value: u64) {
    out.extend_from_slice(name.as_bytes());
    whole(out, value);
}
