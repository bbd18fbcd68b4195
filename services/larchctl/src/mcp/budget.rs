//! Keeps a call within its limit of scanned bytes.
//!
//! `index/stats` tells the size of the selected streams, which is the most that a query can scan.

use larch_client::{Client, Direction};
use larch_logql::LogExpr;
use larch_types::{ByteSize, Span};

use super::answer::ToolError;
use crate::rows::Selection;
use crate::syntax::selector_of;
use crate::times::Range;

pub(super) const NARROWING: &str =
    "Shorten the time range, or add labels to the selector. The tool `services` lists them with their sizes.";

/// Loki's index knows no shorter time.
const MIN_WINDOW: Span = Span::from_millis(1);

/// The server, and the limits for one call.
pub(super) struct Backend {
    pub(super) client: Client,
    pub(super) max_scan: ByteSize,
    pub(super) timeout: Span,
}

impl Backend {
    /// Bytes of the streams of a query, whatever its filters are.
    pub(super) async fn measure(&self, query: &LogExpr, range: Range) -> Result<u64, ToolError> {
        Ok(self.client.stats(&selector_of(query), &range.parameters()).await?.decode()?.bytes)
    }

    pub(super) fn allows(&self, bytes: u64) -> bool {
        bytes <= self.max_scan.as_u64()
    }

    /// The error for a query that would scan `bytes` in its range.
    pub(super) fn refuse(&self, bytes: u64, range: Range) -> ToolError {
        let [size, limit] = [ByteSize::bytes(bytes), self.max_scan].map(ByteSize::to_iec);
        // Leaves a margin, because logs are not spread evenly.
        let seconds = 0.8 * range.length().as_secs_f64() * self.max_scan.as_u64() as f64 / bytes as f64;
        let fitting = match seconds as u64 {
            0 => String::new(),
            seconds @ ..120 => format!(" On average, {seconds}s fit."),
            seconds @ ..7200 => format!(" On average, {}m fit.", seconds / 60),
            seconds => format!(" On average, {}h fit.", seconds / 3600),
        };
        ToolError::Refused(format!(
            "The selected streams have {size} in this time range, and a call may scan {limit}.{fitting} {NARROWING} \
             Filters after the selector do not lower this size."
        ))
    }

    /// Halves `length` until so much of the selection's beginning has at most `max_bytes`. Returns it with its size.
    pub(super) async fn fit_window(
        &self,
        Selection { query, range, direction }: &Selection,
        mut length: Span,
        max_bytes: u64,
    ) -> Result<Option<(Range, u64)>, ToolError> {
        loop {
            let window = match direction {
                Direction::Forward => Range { end: range.end.min(range.start.plus(length)), ..*range },
                Direction::Backward => Range { start: range.start.max(range.end.minus(length)), ..*range },
            };
            let bytes = self.measure(query, window).await?;
            if bytes <= max_bytes {
                return Ok(Some((window, bytes)));
            }
            length = Span::from_nanos(window.length().nanos() / 2);
            if length < MIN_WINDOW {
                return Ok(None);
            }
        }
    }
}
