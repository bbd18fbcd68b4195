//! Copies a plan, slice by slice.
//!
//! A slice is read from Loki, and the rows that Larch lacks are imported. It is verified when Larch returns all its rows.
//! A slice that fails is reported, and the others go on.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_client::{Direction, Query, QueryResult, Row, RowPage};
use larch_limits::Retention;
use larch_logql::LogExpr;
use larch_types::{Span, Timestamp};

use super::deletes::Deletes;
use super::identity::{HashedRow, hash_rows, labels_of};
use super::journal::{Checkpoint, Journal};
use super::peer::{PARALLEL_REQUESTS, Peer, optional};
use super::plan::Plan;
use super::prediction::{Expected, Predictor};
use super::tally::Tally;
use super::target::CLOCK_MARGIN;
use crate::failure::Failure;
use crate::process::now;
use crate::push::batch::Batch;
use crate::rows::{FIRST_PAGE_ROWS, PAGE_ROWS, Selection, SliceError, Slices};
use crate::syntax::{counting_query, format_labels};
use crate::terminal::{Progress, counted};
use crate::times::{Range, format_time, format_utc};

/// A slice is held in memory. Only the rows of one nanosecond can be more than a page.
const MAX_SLICE_ROWS: usize = 1_000_000;

pub(super) struct Copier {
    pub(super) source: Peer,
    pub(super) target: Peer,
    pub(super) retention: Retention,
    pub(super) deletes: Deletes,
    pub(super) predictor: Predictor,
    pub(super) only_compares: bool,
    pub(super) journal: RefCell<Journal>,
    pub(super) progress: Progress,
    pub(super) tally: RefCell<Tally>,
}

impl Copier {
    pub(super) async fn run(self, plan: &Plan) -> Result<Tally, Failure> {
        for day in &plan.days {
            let parts = day.parts();
            let before = self.tally.borrow().verified;
            let copies = stream::iter(parts).map(|(selector, hour)| self.copy_hour(selector, hour));
            copies.buffer_unordered(PARALLEL_REQUESTS).try_collect::<()>().await?;
            let lines = self.tally.borrow().verified - before;
            if lines > 0 {
                let date = &format_utc(day.range.start)[.."2026-10-01".len()];
                self.progress.note(format_args!("{date}: verified {}", counted(lines, "line")));
            }
        }
        Ok(self.tally.take())
    }

    async fn copy_hour(&self, selector: &LogExpr, hour: Range) -> Result<(), Failure> {
        let start = hour.start.nanos();
        let nothing = Checkpoint { selector: selector.to_string(), start, upto: start, lines: 0 };
        let earlier = self.journal.borrow_mut().take(&nothing.selector, start);
        let mut done = earlier.filter(|_| !self.only_compares).unwrap_or_else(|| nothing.clone());
        self.count(|tally| tally.resumed += done.lines);
        let range = Range { start: Timestamp::from_nanos(done.upto), ..hour };
        let selection = Selection { query: selector.clone(), range, direction: Direction::Forward };
        let mut slices = Slices::new(&self.source.client, selection);
        let mut lines = done.lines;
        let record_failure = |slice| self.journal.borrow().record_failure(&nothing.selector, slice);
        while !slices.is_finished() {
            let unread = slices.remaining();
            let Some(rows) = self.report(self.read_slice(&mut slices).await)? else {
                record_failure(unread)?;
                self.journal.borrow().record(&done)?;
                break;
            };
            let slice = Range { end: slices.remaining().start, ..unread };
            lines += rows.len() as u64;
            // The checkpoint stays before a slice that has failed. It also stays before skipped rows, because the retention
            // may grow and a delete request may be cancelled.
            match self.report(self.copy_slice(selector, slice, rows).await)? {
                None => record_failure(slice)?,
                Some(0) if done.upto == slice.start.nanos() => {
                    done.upto = slice.end.nanos();
                    done.lines = lines;
                }
                Some(_) => {}
            }
            if slices.is_finished() && self.count_differs(selector, hour, lines).await? {
                record_failure(hour)?;
                done = nothing.clone();
            }
            self.journal.borrow().record(&done)?;
        }
        self.count(|tally| tally.parts += 1);
        Ok(())
    }

    /// Reads until the time advances. The rows of one nanosecond may come stream by stream.
    async fn read_slice(&self, slices: &mut Slices) -> Result<Vec<Row>, Failure> {
        let before = slices.remaining();
        let mut rows = Vec::new();
        while slices.remaining() == before {
            if rows.len() > MAX_SLICE_ROWS {
                let lines = counted(MAX_SLICE_ROWS as u64, "line");
                let time = format_time(before.start);
                return Err(Failure::Problems(format!(
                    "Loki: more than {lines} share the time {time}, which is too many to copy"
                )));
            }
            rows.extend(self.source.ask(&self.progress, async || slices.next(PAGE_ROWS).await).await?);
        }
        Ok(rows)
    }

    /// Larch is read first. That saves the import of lines that were sent to both servers, and also keeps them single if
    /// their sender has set `detected_level`, which Loki's response does not tell.
    ///
    /// Returns the number of rows that it skips because they are expired or deleted.
    async fn copy_slice(&self, selector: &LogExpr, slice: Range, rows: Vec<Row>) -> Result<usize, Failure> {
        let read = rows.len();
        let mut rows = hash_rows(rows);
        self.count(|tally| tally.internal += (read - rows.len()) as u64);
        let mut known = HashSet::new();
        rows.retain(|row| known.insert(row.hash));
        let expected = self.predictor.predict(selector, &mut rows);
        self.count(|tally| tally.dropped += (known.len() - rows.len()) as u64);
        let mut skipped = self.skip_expired(&mut rows);
        let extra = self.remove_stored(selector, slice, &expected, &mut rows).await?;
        self.count(|tally| tally.extra += extra);
        skipped += self.skip_deleted(&mut rows);
        let mut refusal = None;
        if !rows.is_empty() && !self.only_compares {
            let sent = rows.len();
            refusal = self.import(&rows).await?;
            self.remove_stored(selector, slice, &expected, &mut rows).await?;
            self.count(|tally| tally.copied += (sent - rows.len()) as u64);
            // Retries can take minutes.
            skipped += self.skip_expired(&mut rows);
        }
        let Some(row) = rows.first().map(HashedRow::as_stored) else { return Ok(skipped) };
        self.count(|tally| tally.missing += rows.len() as u64);
        Err(Failure::Problems(format!(
            "Larch lacks {}, the first at {} in {}{}",
            counted(rows.len() as u64, "line"),
            format_time(row.timestamp),
            format_labels(&row.labels),
            refusal.map(|text| format!("\n  {text}")).unwrap_or_default()
        )))
    }

    /// Removes the rows that Larch returns, and counts them as verified. Returns the number of its rows that are not expected.
    async fn remove_stored(
        &self,
        selector: &LogExpr,
        slice: Range,
        expected: &Expected,
        rows: &mut Vec<HashedRow>,
    ) -> Result<u64, Failure> {
        let mut stored = HashMap::new();
        let extra = self.find_stored(selector, slice, expected, &mut stored).await?;
        for other in &expected.more_selectors {
            self.find_stored(other, slice, expected, &mut stored).await?;
        }
        let is_complete =
            |hash: &u128| stored.get(hash).map(HashSet::len) >= expected.counts.get(hash).copied();
        let verified = rows.extract_if(.., |row| is_complete(&row.hash)).count();
        self.count(|tally| tally.verified += verified as u64);
        Ok(extra)
    }

    /// Adds the hash of each expected row to those with its comparable hash. Returns the number of other rows.
    async fn find_stored(
        &self,
        selector: &LogExpr,
        slice: Range,
        expected: &Expected,
        stored: &mut HashMap<u128, HashSet<u128>>,
    ) -> Result<u64, Failure> {
        let mut extra = 0;
        let mut cursor = None::<String>;
        // A page with as many rows as the slice has a size that fits in memory.
        let limit = Some((expected.counts.len() + 1).clamp(FIRST_PAGE_ROWS, PAGE_ROWS) as u64);
        let query = Query { limit, direction: Some(Direction::Forward), ..Query::new(selector.to_string()) };
        loop {
            let request = async || self.read_stored(&query, slice, cursor.as_deref()).await;
            let page = self.target.ask(&self.progress, request).await?;
            for row in hash_rows(page.rows) {
                let comparable = self.predictor.comparable_hash(&row);
                if expected.counts.contains_key(&comparable) {
                    stored.entry(comparable).or_default().insert(row.hash);
                } else {
                    extra += 1;
                }
            }
            cursor = page.next;
            if cursor.is_none() {
                return Ok(extra);
            }
        }
    }

    async fn read_stored(
        &self,
        query: &Query,
        slice: Range,
        cursor: Option<&str>,
    ) -> Result<RowPage, SliceError> {
        let page = self.target.client.rows(query, &slice.parameters(), cursor).await?;
        if page.warnings.is_empty() { Ok(page) } else { Err(SliceError::warned(slice, &page.warnings)) }
    }

    /// Returns the first refusal of lines that exceed a limit. Larch stores the other lines of such an import.
    async fn import(&self, rows: &[HashedRow]) -> Result<Option<String>, Failure> {
        let mut batch = Batch::default();
        let mut refusal = None;
        for (index, HashedRow { row, .. }) in rows.iter().enumerate() {
            batch.add(&row.labels, row.timestamp, row.line.as_bytes(), &row.metadata);
            if batch.is_full() || index + 1 == rows.len() {
                let body = Bytes::from(batch.take_body()?);
                match self
                    .target
                    .ask(&self.progress, async || self.target.client.import(body.clone()).await)
                    .await
                {
                    Err(Failure::Usage(text)) => refusal = refusal.or(Some(text)),
                    result => result?,
                }
            }
        }
        Ok(refusal)
    }

    fn skip_expired(&self, rows: &mut Vec<HashedRow>) -> usize {
        let Some(shortest) = self.retention.shortest() else { return 0 };
        let soon = now().plus(CLOCK_MARGIN);
        let is_expired = |row: &Row| {
            let expiry = labels_of(row).and_then(|labels| self.retention.expiry(&labels, soon));
            expiry.is_some_and(|expiry| row.timestamp < expiry)
        };
        let expired = rows
            .extract_if(.., |old| old.row.timestamp < soon.minus(shortest) && is_expired(old.as_stored()))
            .count();
        self.count(|tally| tally.expired += expired as u64);
        expired
    }

    fn skip_deleted(&self, rows: &mut Vec<HashedRow>) -> usize {
        let deleted = rows.extract_if(.., |hashed| self.deletes.hide(hashed.as_stored())).count();
        self.count(|tally| tally.deleted += deleted as u64);
        deleted
    }

    /// Compares the number of lines that Loki has returned with its own count. A difference fails no slice, because Loki
    /// may count a replicated line twice.
    async fn count_differs(&self, selector: &LogExpr, hour: Range, lines: u64) -> Result<bool, Failure> {
        let query = Query::new(counting_query(selector, &[], hour.length()));
        // The range of a metric query includes its end and excludes its start.
        let time = format_utc(hour.end.minus(Span::from_nanos(1)));
        let request = async || {
            optional(
                self.source.client.query_instant(&query, Some(&time)).await.and_then(|json| json.decode()),
            )
        };
        let count = match self.source.ask(&self.progress, request).await?.map(|response| response.result) {
            Some(QueryResult::Vector(samples)) => {
                samples.first().map_or(Some(0.0), |sample| sample.point.value.parse::<f64>().ok())
            }
            _ => None,
        };
        match count.map(|count| count as u64) {
            None => self.count(|tally| tally.refused_counts += 1),
            Some(count) if count != lines => {
                self.count(|tally| tally.differing_counts += 1);
                let [start, end] = [hour.start, hour.end].map(format_time);
                let count = counted(count, "line");
                self.progress.note(format_args!(
                    "Loki counts {count} of {selector} from {start} to {end}, but returned {lines}"
                ));
                return Ok(true);
            }
            Some(_) => {}
        }
        Ok(false)
    }

    /// Shows the problem of a slice, and returns `None` for it. Other failures end the import.
    fn report<T>(&self, result: Result<T, Failure>) -> Result<Option<T>, Failure> {
        let Err(Failure::Problems(problem)) = &result else { return result.map(Some) };
        self.progress.note(problem);
        self.count(|tally| tally.failed_slices += 1);
        Ok(None)
    }

    fn count(&self, change: impl FnOnce(&mut Tally)) {
        let mut tally = self.tally.borrow_mut();
        change(&mut tally);
        self.progress
            .set(tally.parts, format!("{} verified", counted(tally.verified + tally.resumed, "line")));
    }
}
