//! Prints matches with their neighbours in the same stream, as grep does with `-A`, `-B` and `-C`.

use std::collections::HashMap;
use std::sync::Arc;

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_client::{Client, LabelSet, Row, RowContext};
use larch_logql::LogExpr;

use super::printer::{Role, RowPrinter};
use crate::failure::Failure;
use crate::rows::read_context;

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

pub(super) struct Around {
    before: usize,
    after: usize,
    /// The last printed row of each stream, as it is stored.
    printed: HashMap<Arc<LabelSet>, Row>,
    /// The stream of the very last one.
    last_stream: Option<Arc<LabelSet>>,
}

/// Adjacent rows of a stream.
struct Group<'a> {
    stream: Arc<LabelSet>,
    /// Whether it begins right after the last printed row of its stream.
    is_sequel: bool,
    /// Each as it is stored, and as the query returned it if it is a match.
    rows: Vec<(Row, Option<&'a Row>)>,
}

impl AroundArgs {
    /// `None` if the user wants only the matches.
    pub(super) fn start(self) -> Option<Around> {
        self.context.or(self.before_context).or(self.after_context)?;
        let [before, after] =
            [self.before_context, self.after_context].map(|count| count.or(self.context).unwrap_or(0).into());
        Some(Around { before, after, printed: HashMap::new(), last_stream: None })
    }
}

impl Around {
    /// Matches must arrive oldest first.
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
            if self.printed.len() > MAX_STREAMS {
                self.printed.clear();
            }
            for group in self.join(matches, contexts) {
                let previous = self.last_stream.replace(Arc::clone(&group.stream));
                if previous.is_some_and(|previous| !group.is_sequel || previous != group.stream) {
                    printer.separate()?;
                }
                for (stored, matched) in &group.rows {
                    printer.print(
                        matched.unwrap_or(stored),
                        if matched.is_some() { Role::Match } else { Role::Neighbour },
                    )?;
                }
            }
            printer.out.flush()?;
        }
        Ok(())
    }

    fn join<'a>(&mut self, matches: &'a [Row], contexts: Vec<RowContext>) -> Vec<Group<'a>> {
        let mut groups: Vec<Group<'a>> = Vec::new();
        let mut open: HashMap<Arc<LabelSet>, usize> = HashMap::new();
        for (matched, RowContext { before, row, after, .. }) in matches.iter().zip(contexts) {
            let stored = row.unwrap_or_else(|| matched.clone());
            let (stream, extra) = (Arc::clone(&stored.labels), before.len().saturating_sub(self.before));
            let mut rows = Vec::from_iter(before.into_iter().chain([stored.clone()]).chain(after));
            let overlap = self.printed.get(&stream).and_then(|last| rows.iter().position(|row| row == last));
            self.printed.extend(rows.last().map(|last| (Arc::clone(&stream), last.clone())));
            rows.drain(..overlap.map_or(extra, |place| place + 1));
            let place = match open.get(&stream) {
                Some(place) if overlap.is_some() => *place,
                _ if rows.is_empty() => continue,
                _ => {
                    groups.push(Group {
                        stream: Arc::clone(&stream),
                        is_sequel: overlap.is_some(),
                        rows: Vec::new(),
                    });
                    groups.len() - 1
                }
            };
            open.insert(stream, place);
            let group = &mut groups[place].rows;
            group.extend(rows.into_iter().map(|row| (row, None)));
            if let Some((_, role)) = group.iter_mut().rfind(|(row, _)| *row == stored) {
                *role = Some(matched);
            }
        }
        groups
    }
}

/// Stays below the default of `max_entries_limit_per_query`.
fn count() -> clap::builder::RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(..=1000)
}
