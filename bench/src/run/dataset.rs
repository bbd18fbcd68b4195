//! Generates the pushes of a workload, and with them the right result of each query.

use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::scope;

use super::expected::Expected;
use super::progress::{Progress, Step};
use super::query::Query;
use super::random::Random;
use super::row::{HOUR_SECONDS, Row, encode};
use super::{dense, fleet, queries};
use crate::Result;
use crate::bodies::{DAY_SECONDS, NANOS_PER_SECOND, START_SECONDS};

/// More threads would wait for the disk.
const MAX_THREADS: usize = 8;

/// Pushes that a thread may be ahead of the file.
const PENDING_PUSHES: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Workload {
    Fleet,
    Dense,
}

/// Determines all rows. They come in batches, each of which is one push.
#[derive(Clone, Copy)]
pub(super) struct Recipe {
    pub(super) workload: Workload,
    pub(super) seed: u64,
    /// Of lines and metadata.
    pub(super) bytes: usize,
}

/// A query with its right result.
pub(super) struct Case {
    pub(super) query: Query,
    pub(super) expected: Expected,
}

pub(super) struct Dataset {
    /// The queried range in seconds. It contains all rows.
    pub(super) range: Range<u64>,
    pub(super) rows: usize,
    pub(super) bytes: usize,
    pub(super) cases: Vec<Case>,
    /// Drilldown's queries for the fields of a service.
    pub(super) burst: Vec<Case>,
    /// The positions of the pushes in the file.
    pub(super) pushes: Vec<Range<u64>>,
    file: File,
}

/// A summary of the rows of one thread.
#[derive(Default)]
struct Totals {
    rows: usize,
    bytes: usize,
    expected: Vec<Expected>,
}

impl Workload {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Fleet => "fleet",
            Self::Dense => "dense",
        }
    }

    fn seconds(self) -> u64 {
        match self {
            Self::Fleet => 7 * DAY_SECONDS,
            Self::Dense => DAY_SECONDS,
        }
    }

    /// The number of batches that hold this many bytes.
    fn batches(self, bytes: usize) -> usize {
        bytes.div_ceil(match self {
            Self::Fleet => fleet::BATCH_BYTES,
            Self::Dense => dense::BATCH_BYTES,
        })
    }
}

impl Recipe {
    /// Encodes a push that follows the end of the workload. Each one covers `nanos`.
    pub(super) fn later_push(self, number: usize, nanos: u64) -> Result<Vec<u8>> {
        let start = self.end() * NANOS_PER_SECOND + number as u64 * nanos;
        encode(&self.batch_at(self.batches() + number, start..start + nanos))
    }

    fn end(self) -> u64 {
        START_SECONDS + self.workload.seconds()
    }

    fn batches(self) -> usize {
        self.workload.batches(self.bytes)
    }

    fn times(self, batch: usize) -> Range<u64> {
        let nanos = self.workload.seconds() * NANOS_PER_SECOND / self.batches() as u64;
        let start = START_SECONDS * NANOS_PER_SECOND + batch as u64 * nanos;
        start..start + nanos
    }

    fn batch(self, number: usize) -> Vec<Row> {
        self.batch_at(number, self.times(number))
    }

    fn batch_at(self, number: usize, times: Range<u64>) -> Vec<Row> {
        let random = Random::new(self.seed, number);
        match self.workload {
            Workload::Fleet => fleet::batch(&random, times),
            Workload::Dense => dense::batch(&random, times),
        }
    }

    /// The needles come from the middle of the batches.
    fn queries(self, batches: &Range<usize>) -> Result<Vec<Query>> {
        let mut later_half = batches.start.midpoint(batches.end)..batches.end;
        let queries = later_half.find_map(|number| match self.workload {
            Workload::Fleet => queries::of_fleet(&self.batch(number)),
            Workload::Dense => queries::of_dense(&self.batch(number)),
        });
        Ok(queries.ok_or("the rows contain no needle: use a larger --size")?)
    }
}

impl Dataset {
    /// Writes the pushes with the newest `bytes` of the recipe to an empty file, each after its length.
    /// It has cases only for the queries whose name `is_wanted`, because their results take time to compute.
    pub(super) fn generate(
        recipe: Recipe,
        bytes: usize,
        is_wanted: &dyn Fn(&str) -> bool,
        file: File,
        progress: &Progress,
    ) -> Result<Self> {
        let batches = recipe.batches().saturating_sub(recipe.workload.batches(bytes))..recipe.batches();
        let step = progress.step(format!("generate {}", recipe.workload.name()), batches.len());
        let mut queries = recipe.queries(&batches)?;
        queries.retain(|query| is_wanted(&query.name));
        let listed = queries.len();
        if recipe.workload == Workload::Fleet {
            queries.extend(queries::of_burst());
        }
        let (pushes, totals) = write_pushes(recipe, &batches, &queries, &file, &step)?;
        let mut cases: Vec<Case> =
            queries.into_iter().map(|query| Case { query, expected: Expected::default() }).collect();
        let mut rows = 0;
        let mut bytes = 0;
        for part in totals {
            rows += part.rows;
            bytes += part.bytes;
            for (case, expected) in cases.iter_mut().zip(part.expected) {
                case.expected.merge(&case.query, expected);
            }
        }
        let burst = cases.split_off(listed);
        let start = recipe.times(batches.start).start / NANOS_PER_SECOND / HOUR_SECONDS * HOUR_SECONDS;
        Ok(Self { range: start..recipe.end(), rows, bytes, cases, burst, pushes, file })
    }

    pub(super) fn read_push(&self, position: &Range<u64>) -> Result<Vec<u8>> {
        let mut body = vec![0; usize::try_from(position.end - position.start)?];
        self.file.read_exact_at(&mut body, position.start)?;
        Ok(body)
    }
}

/// The threads take the batches in turns, so the file does not depend on their number.
fn write_pushes(
    recipe: Recipe,
    batches: &Range<usize>,
    queries: &[Query],
    mut file: &File,
    step: &Step<'_>,
) -> Result<(Vec<Range<u64>>, Vec<Totals>)> {
    let count = std::thread::available_parallelism()?.get().min(MAX_THREADS);
    scope(|scope| {
        let mut threads = Vec::new();
        let mut receivers = Vec::new();
        for thread in 0..count {
            let (sender, receiver) = sync_channel::<Vec<u8>>(PENDING_PUSHES);
            let own = batches.clone().skip(thread).step_by(count);
            threads.push(scope.spawn(move || generate_batches(recipe, own, queries, &sender)));
            receivers.push(receiver);
        }
        let mut pushes = Vec::new();
        let mut offset = 0_u64;
        for receiver in receivers.iter().cycle().take(batches.len()) {
            // A thread that has failed returns its error below.
            let Ok(body) = receiver.recv() else { break };
            let len = u32::try_from(body.len())?;
            file.write_all(&len.to_le_bytes())?;
            file.write_all(&body)?;
            let start = offset + 4;
            offset = start + u64::from(len);
            pushes.push(start..offset);
            step.advance()?;
        }
        drop(receivers);
        let mut totals = Vec::new();
        for thread in threads {
            totals.push(thread.join().map_err(|_| "a generator panicked")??);
        }
        // Otherwise the system would write the file while a server is measured.
        file.sync_all()?;
        Ok((pushes, totals))
    })
}

fn generate_batches(
    recipe: Recipe,
    batches: impl Iterator<Item = usize>,
    queries: &[Query],
    pushes: &SyncSender<Vec<u8>>,
) -> Result<Totals> {
    let mut totals = Totals::default();
    totals.expected.resize_with(queries.len(), Expected::default);
    for number in batches {
        let rows = recipe.batch(number);
        pushes.send(encode(&rows)?)?;
        for row in rows {
            let row = Arc::new(row);
            totals.rows += 1;
            totals.bytes += row.size();
            for (query, expected) in queries.iter().zip(&mut totals.expected) {
                expected.add(query, &row, recipe.end());
            }
        }
    }
    Ok(totals)
}
