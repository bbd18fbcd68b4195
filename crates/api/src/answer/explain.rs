//! The `explain` object of a response: the pieces of the query, and how each one was run.

use std::time::Duration;

use larch_proto::{AnswerPath, QueryStatistics};
use larch_routes::Nanos;
use larch_routes::answer::{
    Explanation, PieceIngesters, PiecePlan, PieceReads, PieceReport, PieceRows, PieceTimes,
};
use larch_types::Timestamp;

use super::strings::to_text;
use crate::request::Form;

/// One piece of a query.
#[derive(Debug, Clone, PartialEq)]
pub struct ExplainedPiece {
    pub question: &'static str,
    /// Empty for requests without a query, such as `labels`.
    pub query: String,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
    /// Shard index and number of shards. `None` if the piece reads all streams.
    pub shard: Option<(u32, u32)>,
    pub path: AnswerPath,
    /// Reasons why no faster path was possible.
    pub reasons: Vec<String>,
    pub cost: QueryStatistics,
    /// If false, only the times of the cost are written.
    pub shows_scans: bool,
    /// Time in the queue.
    pub queued: Duration,
}

/// Whether the request has `explain=true`.
pub fn explains(form: &Form) -> bool {
    form.get("explain") == "true"
}

const fn path_name(path: AnswerPath) -> &'static str {
    match path {
        AnswerPath::Unknown => "unknown",
        AnswerPath::Cached => "kept",
        AnswerPath::Histograms => "histograms",
        AnswerPath::Columns => "columns",
        AnswerPath::Rows => "rows",
        AnswerPath::Index => "index",
    }
}

pub(super) fn explain(out: &mut Vec<u8>, pieces: &[ExplainedPiece]) {
    let explanation = Explanation { pieces: pieces.iter().map(report).collect() };
    out.extend_from_slice(to_text(&explanation).as_bytes());
}

fn report(piece: &ExplainedPiece) -> PieceReport {
    let cost = &piece.cost;
    let ingesters = PieceIngesters {
        asked: cost.ingesters_asked,
        batches: cost.ingester_batches,
        rows: cost.ingester_rows,
        bytes: cost.ingester_bytes,
    };
    let read = PieceReads {
        chunks: cost.chunks_read,
        pages: cost.pages_read,
        bytes: cost.page_bytes,
        pages_from_cache: cost.pages_from_cache,
        bytes_from_cache: cost.page_bytes_from_cache,
        decompressed_bytes: cost.decompressed_bytes,
    };
    let rows = PieceRows {
        looked_at: cost.rows,
        after_filters: cost.rows_after_filters,
        duplicates: cost.duplicate_rows,
    };
    PieceReport {
        question: piece.question.to_owned(),
        query: piece.query.clone(),
        start: Nanos(piece.start),
        end: Nanos(piece.end),
        shard: piece.shard.map(|(index, count)| format!("{index}_of_{count}")),
        path: path_name(piece.path).to_owned(),
        why_not_faster: piece.reasons.clone(),
        ingesters: piece.shows_scans.then_some(ingesters),
        plan: piece.shows_scans.then(|| plan(cost)),
        read: piece.shows_scans.then_some(read),
        rows: piece.shows_scans.then_some(rows),
        nanoseconds: PieceTimes {
            queued: u64::try_from(piece.queued.as_nanos()).unwrap_or(u64::MAX),
            waited: cost.wait_ns,
            planned: cost.plan_ns,
            fetched: cost.fetch_ns,
            run: cost.run_ns,
        },
    }
}

/// The difference between two steps of the plan is the number of skipped chunks.
fn plan(cost: &QueryStatistics) -> PiecePlan {
    PiecePlan {
        segments: cost.segments_in_range,
        segments_with_chunks: cost.segments_planned,
        chunks: cost.chunks_of_segments,
        skipped_by_time: cost.chunks_of_segments.saturating_sub(cost.chunks_in_time),
        skipped_by_streams: cost.chunks_in_time.saturating_sub(cost.chunks_of_streams),
        skipped_by_filters: cost.chunks_of_streams.saturating_sub(cost.chunks_planned),
        planned: cost.chunks_planned,
        skipped_by_limit: cost.chunks_planned.saturating_sub(cost.chunks_read),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shape_is_stable() {
        let cost = QueryStatistics {
            segments_in_range: 3,
            segments_planned: 2,
            chunks_of_segments: 100,
            chunks_in_time: 60,
            chunks_of_streams: 40,
            chunks_planned: 10,
            chunks_read: 4,
            rows: 7,
            ..QueryStatistics::default()
        };
        let piece = ExplainedPiece {
            question: "logs",
            query: r#"{a="<b>"}"#.to_owned(),
            start: Timestamp::from_nanos(1),
            end: Timestamp::from_nanos(2),
            shard: Some((1, 4)),
            path: AnswerPath::Columns,
            reasons: vec!["kept: it was not asked before".to_owned()],
            cost,
            shows_scans: true,
            queued: Duration::from_nanos(5),
        };
        let mut out = Vec::new();
        explain(&mut out, &[piece.clone(), ExplainedPiece { shard: None, ..piece }]);
        let text = String::from_utf8(out).unwrap();
        let one = concat!(
            r#"{"question":"logs","query":"{a=\"<b>\"}","start":"1","end":"2","shard":SHARD,"path":"columns","#,
            r#""why_not_faster":["kept: it was not asked before"],"#,
            r#""ingesters":{"asked":0,"batches":0,"rows":0,"bytes":0},"#,
            r#""plan":{"segments":3,"segments_with_chunks":2,"chunks":100,"skipped_by_time":40,"#,
            r#""skipped_by_streams":20,"skipped_by_filters":30,"planned":10,"skipped_by_limit":6},"#,
            r#""read":{"chunks":4,"pages":0,"bytes":0,"pages_from_cache":0,"bytes_from_cache":0,"#,
            r#""decompressed_bytes":0},"rows":{"looked_at":7,"after_filters":0,"duplicates":0},"#,
            r#""nanoseconds":{"queued":5,"waited":0,"planned":0,"fetched":0,"run":0}}"#,
        );
        let first = one.replace("SHARD", r#""1_of_4""#);
        let second = one.replace("SHARD", "null");
        assert_eq!(text, format!(r#"{{"pieces":[{first},{second}]}}"#));
    }
}
