//! Streamed responses that begin with a head.

use crate::check::{missing, required};
use crate::wire::{ingest, plan};
use crate::{
    ChunkBatch, HistogramBatch, InvalidMessage, PlanHead, PlannedSegment, ReadBatch, ReadHead, TextBatch,
};

/// Message of such a stream. `larch-rpc` ensures that there is exactly one head, at the beginning.
#[derive(Debug, Clone, PartialEq)]
pub enum Part<H, B> {
    Head(H),
    Body(B),
}

// === conversions ===

/// Converts a message whose `oneof part` is a head or one kind of body. The generated types share no trait.
macro_rules! convert_part {
    ($message:ty, $one_of:ty, $head:ty, $variant:ident($body:ty), $field:literal) => {
        impl From<Part<$head, $body>> for $message {
            fn from(part: Part<$head, $body>) -> Self {
                type Wire = $one_of;
                let part = match part {
                    Part::Head(head) => Wire::Head(head.into()),
                    Part::Body(body) => Wire::$variant(body.into()),
                };
                Self { part: Some(part) }
            }
        }

        impl TryFrom<$message> for Part<$head, $body> {
            type Error = InvalidMessage;

            fn try_from(part: $message) -> Result<Self, InvalidMessage> {
                type Wire = $one_of;
                match part.part.ok_or_else(|| missing("part"))? {
                    Wire::Head(head) => required("head", Some(head)).map(Part::Head),
                    Wire::$variant(body) => required($field, Some(body)).map(Part::Body),
                }
            }
        }
    };
}

convert_part!(ingest::LabelsPart, ingest::labels_part::Part, ReadHead, Batch(TextBatch), "batch");
convert_part!(ingest::HistogramPart, ingest::histogram_part::Part, ReadHead, Batch(HistogramBatch), "batch");
convert_part!(plan::PlanPart, plan::plan_part::Part, PlanHead, Segment(PlannedSegment), "segment");
convert_part!(plan::LabelsPart, plan::labels_part::Part, PlanHead, Batch(TextBatch), "batch");
convert_part!(plan::HistogramPart, plan::histogram_part::Part, PlanHead, Batch(HistogramBatch), "batch");

impl From<Part<ReadHead, ReadBatch>> for ingest::ReadPart {
    fn from(part: Part<ReadHead, ReadBatch>) -> Self {
        use ingest::read_part::Part as Wire;
        let part = match part {
            Part::Head(head) => Wire::Head(head.into()),
            Part::Body(ReadBatch::Rows(batch)) => Wire::Batch(batch.into()),
            Part::Body(ReadBatch::Chunks(batch)) => {
                Wire::Chunks(ingest::ChunkBatch { plan: Some(batch.plan.into()), pages: batch.pages })
            }
        };
        Self { part: Some(part) }
    }
}

impl TryFrom<ingest::ReadPart> for Part<ReadHead, ReadBatch> {
    type Error = InvalidMessage;

    fn try_from(part: ingest::ReadPart) -> Result<Self, InvalidMessage> {
        use ingest::read_part::Part as Wire;
        match part.part.ok_or_else(|| missing("part"))? {
            Wire::Head(head) => required("head", Some(head)).map(Part::Head),
            Wire::Batch(batch) => required("batch", Some(batch)).map(ReadBatch::Rows).map(Part::Body),
            Wire::Chunks(ingest::ChunkBatch { plan, pages }) => {
                let plan: PlannedSegment = required("chunks.plan", plan)?;
                if plan.pages().count() != pages.len() {
                    return Err(InvalidMessage::new("chunks.pages", "their number differs from the plan"));
                }
                Ok(Part::Body(ReadBatch::Chunks(Box::new(ChunkBatch { plan, pages }))))
            }
        }
    }
}
