//! Finds the selectors that cover all streams of each day, and estimates their size.

use std::fmt;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_client::Query;
use larch_logql::LogExpr;
use larch_types::{ByteSize, MatchOp, Matcher, Span, Timestamp};
use serde_json::Value;

use super::identity::{INTERNAL_LABELS, SHARD_LABELS};
use super::peer::{PARALLEL_REQUESTS, Peer, optional};
use crate::failure::Failure;
use crate::terminal::{Progress, counted};
use crate::times::{Range, format_time};

pub(super) struct Plan {
    range: Range,
    /// The newest comes first. A segment holds one day, so days are copied one after another.
    pub(super) days: Vec<DayPlan>,
}

/// One UTC day, or the part of it that is in the range.
pub(super) struct DayPlan {
    pub(super) range: Range,
    /// Each stream of the day matches exactly one of them.
    selectors: Vec<LogExpr>,
    /// `None` if Loki's index has no statistics.
    bytes: Option<u64>,
}

impl Plan {
    pub(super) async fn make(source: &Peer, range: Range) -> Result<Self, Failure> {
        let ranges = split(range, Span::from_days(1));
        let progress = Progress::new(ranges.len() as u64);
        let mut planned =
            stream::iter(ranges).map(|day| DayPlan::make(source, &progress, day)).buffered(PARALLEL_REQUESTS);
        let mut days = Vec::new();
        while let Some(day) = planned.try_next().await? {
            days.push(day);
            progress.set(days.len() as u64, "listing streams".to_owned());
        }
        Ok(Self { range, days })
    }

    pub(super) fn count_parts(&self) -> u64 {
        self.days.iter().map(|day| day.parts().len() as u64).sum()
    }
}

impl DayPlan {
    async fn make(source: &Peer, progress: &Progress, range: Range) -> Result<Self, Failure> {
        let client = &source.client;
        let times = range.parameters();
        let names = source.ask(progress, async || client.labels(&times).await?.decode()).await?;
        let mut day = Self { range, selectors: Vec::new(), bytes: Some(0) };
        for selector in cover(names.items) {
            // Most selectors are empty. One request for the day saves three for each hour.
            let query = Query { limit: Some(1), ..Query::new(selector.to_string()) };
            let page =
                source.ask(progress, async || optional(client.query_rows(&query, &times).await)).await?;
            if page.is_some_and(|page| page.rows.is_empty() && page.warnings.is_empty()) {
                continue;
            }
            let stats =
                source.ask(progress, async || optional(client.stats(&query.text, &times).await)).await?;
            let bytes =
                stats.and_then(|stats| serde_json::from_str::<Value>(stats.text()).ok()?["bytes"].as_u64());
            day.bytes = day.bytes.zip(bytes).map(|(sum, bytes)| sum.saturating_add(bytes));
            day.selectors.push(selector);
        }
        Ok(day)
    }

    /// Each selector with each hour, newest first.
    pub(super) fn parts(&self) -> Vec<(&LogExpr, Range)> {
        let mut parts = Vec::new();
        for hour in split(self.range, Span::from_hours(1)) {
            parts.extend(self.selectors.iter().map(|selector| (selector, hour)));
        }
        parts
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = match self.days.iter().map(|day| day.bytes).sum() {
            Some(bytes) => format!("about {}", ByteSize::bytes(bytes).to_iec()),
            None => "unknown, because Loki has no statistics for some days".to_owned(),
        };
        let filled = self.days.iter().filter(|day| !day.selectors.is_empty()).count();
        writeln!(f, "  time: {} to {}", format_time(self.range.start), format_time(self.range.end))?;
        writeln!(f, "  days: {filled} of {} with lines", counted(self.days.len() as u64, "day"))?;
        writeln!(f, "  size: {size}")?;
        write!(
            f,
            "Loki hides lines that are older than its max_query_lookback without a warning. Check that limit."
        )
    }
}

/// Returns `{a=~".+"}`, `{b=~".+", a=""}` and so on. Old streams may lack `service_name`, but most have it.
fn cover(mut names: Vec<String>) -> Vec<LogExpr> {
    // Loki's older index lists `__name__`, which no stream has.
    let is_own =
        |name: &str| name == "__name__" || SHARD_LABELS.contains(&name) || INTERNAL_LABELS.contains(&name);
    names.retain(|name| !is_own(name));
    names.sort_by_key(|name| (name != "service_name", name.clone()));
    names.dedup();
    let matcher =
        |name: &String, op, value: &str| Matcher { name: name.clone(), op, value: value.to_owned() };
    let mut selectors = Vec::new();
    for (index, name) in names.iter().enumerate() {
        let mut matchers = vec![matcher(name, MatchOp::Regex, ".+")];
        matchers.extend(names[..index].iter().map(|earlier| matcher(earlier, MatchOp::Equal, "")));
        selectors.push(LogExpr { matchers, pipeline: Vec::new() });
    }
    selectors
}

/// Whether no stream can match both selectors of [`cover`]. They may come from different plans.
pub(super) fn are_disjoint(one: &str, other: &str) -> bool {
    let [Ok(one), Ok(other)] = [one, other].map(larch_logql::parse_log) else { return false };
    // One of them then requires the label, and the other its absence.
    one.matchers
        .iter()
        .any(|left| other.matchers.iter().any(|right| left.name == right.name && left.op != right.op))
}

/// Cuts a range at the multiples of `step` since 1970. The newest piece comes first.
fn split(mut range: Range, step: Span) -> Vec<Range> {
    let mut pieces = Vec::new();
    while !range.is_empty() {
        let start =
            Timestamp::from_nanos((range.end.nanos() - 1) / step.nanos() * step.nanos()).max(range.start);
        pieces.push(Range { start, end: range.end });
        range.end = start;
    }
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_do_not_overlap() {
        let names = ["job", "__stream_shard__", "service_name", "__pattern__", "app"].map(str::to_owned);
        assert_eq!(
            Vec::from_iter(cover(names.into()).iter().map(LogExpr::to_string)),
            [
                r#"{service_name=~".+"}"#,
                r#"{app=~".+", service_name=""}"#,
                r#"{job=~".+", service_name="", app=""}"#
            ]
        );
    }
}
