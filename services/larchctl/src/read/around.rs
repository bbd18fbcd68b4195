//! Prints matches with their neighbours in the same stream, as grep does with `-A`, `-B` and `-C`.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_client::{Client, LabelSet, Row, RowContext};
use larch_logql::LogExpr;
use larch_types::Timestamp;

use super::printer::{RowPrinter, RowRole};
use crate::failure::Failure;
use crate::rows::read_context;
use crate::terminal::{counted, note};

/// Limit for the rows that are joined into groups before they are printed.
const ROWS_AT_ONCE: usize = 20_000;

/// Each match needs a request.
const PARALLEL_REQUESTS: usize = 4;

/// Beyond so many streams, a group may repeat lines of an earlier one.
const MAX_STREAMS: usize = 20_000;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct AroundArgs {
    /// Also prints so many lines of the same stream after each match
    #[arg(short = 'A', long, value_name = "N", value_parser = count())]
    after_context: Option<u16>,
    /// The same before each match
    #[arg(short = 'B', long, value_name = "N", value_parser = count())]
    before_context: Option<u16>,
    /// The same before and after each match
    #[arg(short = 'C', long, value_name = "N", value_parser = count())]
    context: Option<u16>,
}

#[derive(Default)]
pub(super) struct Around {
    before: usize,
    after: usize,
    /// Joined, and not printed yet.
    groups: Vec<Group>,
    /// The index of each stream's last group, if it can grow.
    open: HashMap<Arc<LabelSet>, usize>,
    /// Rows that were joined since groups were last printed.
    new_rows: usize,
    /// The last joined row of each stream, as it is stored.
    last_rows: HashMap<Arc<LabelSet>, Row>,
    /// The stream of the last printed group.
    last_stream: Option<Arc<LabelSet>>,
    /// Matches that were not found among the stored rows.
    unplaced: u64,
    warnings: BTreeSet<String>,
}

/// Adjacent rows of a stream.
struct Group {
    /// Empty for a match that stands alone.
    stream: Arc<LabelSet>,
    /// Whether it begins right after the previous group of its stream.
    is_sequel: bool,
    /// Each as it is stored, and as the query returned it if it is a match.
    rows: Vec<(Row, Option<Row>)>,
}

impl AroundArgs {
    /// `None` if the user wants only the matches.
    pub(super) fn start(self) -> Option<Around> {
        self.context.or(self.before_context).or(self.after_context)?;
        let [before, after] =
            [self.before_context, self.after_context].map(|count| count.or(self.context).unwrap_or(0).into());
        Some(Around { before, after, ..Around::default() })
    }
}

impl Around {
    /// Matches must arrive oldest first. [`Self::finish`] prints the last of them.
    pub(super) async fn print(
        &mut self,
        client: &Client,
        query: &LogExpr,
        matches: &[Row],
        printer: &mut RowPrinter,
    ) -> Result<(), Failure> {
        for matches in matches.chunks(ROWS_AT_ONCE / (self.before + self.after + 2)) {
            // One more row before shows whether a group touches the previous one.
            let reads =
                matches.iter().map(|row| read_context(client, query, row, self.before + 1, self.after));
            let contexts: Vec<RowContext> =
                stream::iter(reads).buffered(PARALLEL_REQUESTS).try_collect().await?;
            if self.last_rows.len() > MAX_STREAMS {
                self.last_rows.clear();
            }
            for (matched, context) in matches.iter().zip(contexts) {
                self.join(matched, context);
            }
            if let Some(last) = matches.last().filter(|_| self.new_rows >= ROWS_AT_ONCE) {
                let undecided = self.take_undecided(last.timestamp);
                self.print_groups(printer)?;
                self.open.extend(undecided.iter().map(|group| Arc::clone(&group.stream)).zip(0..));
                self.groups = undecided;
            }
        }
        Ok(())
    }

    /// Returns the warnings of the server.
    pub(super) fn finish(mut self, printer: &mut RowPrinter) -> Result<BTreeSet<String>, Failure> {
        self.print_groups(printer)?;
        if self.unplaced > 0 {
            note(format_args!(
                "{} printed without neighbours: deleted meanwhile, or changed by the query and not alone at its timestamp.",
                counted(self.unplaced, "line")
            ));
        }
        Ok(self.warnings)
    }

    fn join(&mut self, matched: &Row, RowContext { before, row, after, warnings }: RowContext) {
        self.warnings.extend(warnings);
        let Some(stored) = row else {
            self.unplaced += 1;
            return self.add_alone(matched);
        };
        let stream = Arc::clone(&stored.labels);
        let extra = before.len().saturating_sub(self.before);
        let mut rows = Vec::from_iter(before.into_iter().chain([stored.clone()]).chain(after));
        let overlap = self.last_rows.get(&stream).and_then(|last| rows.iter().position(|row| row == last));
        self.last_rows.extend(rows.last().map(|last| (Arc::clone(&stream), last.clone())));
        rows.drain(..overlap.map_or(extra, |place| place + 1));
        self.new_rows += rows.len();
        let place = self.open.get(&stream).copied().filter(|_| overlap.is_some()).unwrap_or_else(|| {
            let is_sequel = overlap.is_some();
            self.groups.push(Group { stream: Arc::clone(&stream), is_sequel, rows: Vec::new() });
            self.groups.len() - 1
        });
        self.open.insert(stream, place);
        let group = &mut self.groups[place].rows;
        group.extend(rows.into_iter().map(|row| (row, None)));
        match group.iter_mut().rfind(|(row, _)| *row == stored) {
            Some((_, role)) => *role = Some(matched.clone()),
            // It has been printed as a neighbour.
            None => self.add_alone(matched),
        }
    }

    fn add_alone(&mut self, matched: &Row) {
        let rows = vec![(matched.clone(), Some(matched.clone()))];
        self.groups.push(Group { stream: Arc::default(), is_sequel: false, rows });
        self.open.remove(&matched.labels);
        self.new_rows += 1;
    }

    /// Splits off the neighbours that may turn out to be matches, as far as they fit in memory. `reached` is the time of the
    /// last known match.
    fn take_undecided(&mut self, reached: Timestamp) -> Vec<Group> {
        let mut undecided = Vec::new();
        let mut room = ROWS_AT_ONCE;
        for (place, Group { stream, is_sequel, rows }) in self.groups.iter_mut().enumerate() {
            let last_decided = rows.iter().rposition(|(row, role)| role.is_some() || row.timestamp < reached);
            let start = last_decided.map_or(0, |last| last + 1);
            if self.open.get(&*stream) == Some(&place) && (1..=room).contains(&(rows.len() - start)) {
                room -= rows.len() - start;
                let is_sequel = *is_sequel || start > 0;
                undecided.push(Group { stream: Arc::clone(stream), is_sequel, rows: rows.split_off(start) });
            }
        }
        undecided
    }

    fn print_groups(&mut self, printer: &mut RowPrinter) -> Result<(), Failure> {
        self.open.clear();
        self.new_rows = 0;
        for group in self.groups.drain(..).filter(|group| !group.rows.is_empty()) {
            let previous = self.last_stream.replace(Arc::clone(&group.stream));
            if previous.is_some_and(|previous| !group.is_sequel || previous != group.stream) {
                printer.separate()?;
            }
            for (stored, matched) in &group.rows {
                let role = if matched.is_some() { RowRole::Match } else { RowRole::Neighbour };
                printer.print(matched.as_ref().unwrap_or(stored), role)?;
            }
        }
        printer.out.flush()
    }
}

/// Stays below the default of `max_entries_limit_per_query`.
fn count() -> clap::builder::RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(..=1000)
}
