//! Finds the rows of a chunk that can have the needles of a query, so that others are not sent.

use larch_engine::{LabelNeedles, NeedlePages};
use larch_logql::LabelNeedle;
use larch_proto::NeedleGroup;
use larch_rpc::CallError;
use larch_segment::{Chunk, Decoder, LabelTest, OrdinalSet, ReadError, Selector};
use larch_store::{Needles, StreamIndex, query_label_needles};

use super::visible_rows::Part;
use crate::selection::compile_needles;
use crate::selection::source::Source;

pub(super) struct RowNeedles {
    line: Needles,
    labels: LabelNeedles,
}

/// The streams of one source that have the label of a needle.
pub(super) struct LabelledStreams(Vec<(LabelNeedle, OrdinalSet)>);

impl RowNeedles {
    pub(super) fn new(groups: &[NeedleGroup]) -> Result<Self, CallError> {
        Ok(Self { line: compile_needles(groups)?, labels: LabelNeedles::new(query_label_needles(groups)) })
    }

    /// Call it after selecting streams: a source in memory gets new streams at any time.
    pub(super) fn labelled_streams(&self, source: &Source) -> Result<LabelledStreams, CallError> {
        let mut labelled = Vec::new();
        for needle in self.labels.iter() {
            let streams =
                source.select(&[Selector { name: &needle.name, test: LabelTest::Is(&needle.value) }])?;
            if !streams.is_empty() {
                labelled.push((needle.clone(), streams));
            }
        }
        Ok(LabelledStreams(labelled))
    }

    /// Returns ascending rows. Those outside of `visible` are arbitrary. `None` if the query has no needles.
    pub(super) fn find_rows(
        &self,
        chunk: &Chunk,
        visible: &[Part],
        labelled: &LabelledStreams,
        decoder: &mut Decoder,
    ) -> Result<Option<Vec<u32>>, ReadError> {
        if self.line.is_empty() && self.labels.is_empty() {
            return Ok(None);
        }
        let mut rows: Vec<u32> = (0..chunk.rows() as u32).collect();
        if !self.line.is_empty() {
            rows = self.line.filter_rows(rows, chunk, decoder)?;
        }
        let pages = NeedlePages { lines: chunk, metadata: chunk };
        let rows = self.labels.select_rows(rows, pages, decoder, |needle| {
            let Some((_, streams)) = labelled.0.iter().find(|(known, _)| known == needle) else {
                return Vec::new();
            };
            let parts = visible.iter().filter(|(stream, _)| streams.contains(*stream));
            parts.map(|(_, rows)| rows.start as u32..rows.end as u32).collect()
        })?;
        Ok(Some(rows))
    }
}
