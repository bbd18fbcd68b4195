//! Sums bytes of lines by labels. Copies of a row count once.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use larch_logql::LabelSet;
use larch_proto::{QueryStatistics, SampleSeries, Selector};
use larch_rpc::CallError;
use larch_types::{
    ErrorKind, Labels, Span, StreamId, TENANT_LABEL, TenantId, Timestamp, canonical_pairs, write_canonical,
};

use super::output::{Output, to_pairs};
use super::{samples, statistics};
use crate::counts::{CountResult, CountedStream, count_buckets};
use crate::rows::{Budget, Stream, invalid_stream, result_labels};
use crate::task::Task;

/// How bytes are grouped.
pub(super) struct VolumeGrouping<'a> {
    pub(super) target_labels: &'a [String],
    /// Groups by label names instead of values.
    pub(super) by_label_names: bool,
    /// Zero means a single sum.
    pub(super) step: Span,
}

impl VolumeGrouping<'_> {
    /// Number of the bucket. Buckets start at multiples of the step since 1970.
    fn bucket(&self, time: Timestamp) -> i64 {
        if self.step.is_zero() { 0 } else { time.nanos().div_euclid(self.step.nanos().max(1)) }
    }
}

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    grouping: &VolumeGrouping<'_>,
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let mut volumes = Volumes::new(task, any_of, grouping);
    let has_several_tenants = task.context.has_several_tenants();
    let CountResult { counts, mut rows, ranges, heads } =
        count_buckets(&task.context, any_of, grouping.step, task.range).await?;
    let mut places = Vec::new();
    for (CountedStream { tenant, text, .. }, cells) in counts.by_stream() {
        volumes.find(&result_pairs(has_several_tenants, tenant, text)?, &mut places)?;
        for one in cells {
            volumes.add(&places, one.cell.time, one.cell.line_bytes)?;
        }
    }
    drop(counts);
    while let Some(batch) = rows.next_batch().await? {
        for row in &batch {
            if ranges.contains(row.stream.id, row.timestamp) {
                volumes.add_row(&row.stream, row.timestamp, row.line.len() as u64)?;
            }
        }
    }
    samples::send(volumes.into_series(), output).await?;
    Ok(statistics::of_rows(&rows, &heads, rows.totals().rows, 0))
}

/// Label names and values of a stream.
type Pairs<'a> = Vec<(Cow<'a, str>, Cow<'a, str>)>;

/// Labels of a stored stream as they appear in the result. With one tenant, they borrow from the text,
/// because there may be a million streams.
fn result_pairs<'a>(
    has_several_tenants: bool,
    tenant: &TenantId,
    text: &'a str,
) -> Result<Pairs<'a>, CallError> {
    if has_several_tenants {
        return Ok(owned_pairs(&result_labels(has_several_tenants, tenant, text)?));
    }
    let pairs = canonical_pairs(text).map_err(|error| invalid_stream(&error))?;
    Ok(pairs.into_iter().map(|(name, value)| (Cow::Borrowed(name), value)).collect())
}

fn owned_pairs(labels: &Labels) -> Pairs<'static> {
    let owned = |text: &str| Cow::Owned(text.to_owned());
    labels.iter().map(|label| (owned(&label.name), owned(&label.value))).collect()
}

/// Memory of one sum.
const CELL_BYTES: usize = 48;

struct Volumes<'a> {
    grouping: &'a VolumeGrouping<'a>,
    /// `None` means all labels.
    names: Option<BTreeSet<&'a str>>,
    /// Number of the bucket that contains the start of the piece.
    first_bucket: i64,
    max_series: usize,
    /// Indexes of the series to which the rows of a stream are added.
    of_stream: HashMap<StreamId, Vec<usize>>,
    /// Indexes by canonical labels.
    places: HashMap<String, usize>,
    /// Labels, and bytes by bucket. Buckets are numbered from the first one.
    series: Vec<(LabelSet, BTreeMap<u32, u64>)>,
    /// Buffer for canonical labels.
    text: String,
    budget: Budget,
}

impl<'a> Volumes<'a> {
    fn new(task: &Task, any_of: &'a [Selector], grouping: &'a VolumeGrouping<'a>) -> Self {
        Self {
            grouping,
            names: grouping_labels(any_of, grouping),
            first_bucket: grouping.bucket(task.range.0),
            max_series: task.max_series,
            of_stream: HashMap::new(),
            places: HashMap::new(),
            series: Vec::new(),
            text: String::new(),
            budget: task.context.budget(),
        }
    }

    fn add_row(&mut self, stream: &Stream, time: Timestamp, line_bytes: u64) -> Result<(), CallError> {
        let places = match self.of_stream.remove(&stream.id) {
            Some(places) => places,
            None => {
                let mut places = Vec::new();
                self.find(&owned_pairs(stream.labels()), &mut places)?;
                self.budget.take(CELL_BYTES * (places.len() + 1))?;
                places
            }
        };
        self.add(&places, time, line_bytes)?;
        self.of_stream.insert(stream.id, places);
        Ok(())
    }

    /// Adds bytes to the bucket of this time in each series.
    fn add(&mut self, places: &[usize], time: Timestamp, line_bytes: u64) -> Result<(), CallError> {
        let bucket = u32::try_from(self.grouping.bucket(time) - self.first_bucket).unwrap_or(u32::MAX);
        for place in places {
            let sums = &mut self.series[*place].1;
            if !sums.contains_key(&bucket) {
                self.budget.take(CELL_BYTES)?;
            }
            *sums.entry(bucket).or_default() += line_bytes;
        }
        Ok(())
    }

    /// Finds the series of a stream. There is none if the stream lacks a target label.
    fn find(&mut self, labels: &Pairs<'_>, places: &mut Vec<usize>) -> Result<(), CallError> {
        places.clear();
        let has = |wanted: &String| wanted != TENANT_LABEL && labels.iter().any(|(name, _)| name == wanted);
        if !self.grouping.target_labels.iter().all(has) {
            return Ok(());
        }
        // Volumes are never grouped by tenant.
        let is_named =
            |name: &str| name != TENANT_LABEL && self.names.as_ref().is_none_or(|names| names.contains(name));
        let named: Vec<(&str, &str)> = labels
            .iter()
            .filter(|(name, _)| is_named(name))
            .map(|(name, value)| (&**name, if self.grouping.by_label_names { "" } else { &**value }))
            .collect();
        if self.grouping.by_label_names {
            for label in named.chunks(1) {
                places.push(self.place(label)?);
            }
        } else {
            places.push(self.place(&named)?);
        }
        Ok(())
    }

    fn place(&mut self, labels: &[(&str, &str)]) -> Result<usize, CallError> {
        self.text.clear();
        write_canonical(&mut self.text, labels.iter().copied());
        if let Some(place) = self.places.get(&self.text) {
            return Ok(*place);
        }
        if self.series.len() == self.max_series {
            let text =
                format!("the query hit the max number of series limit (limit: {} series)", self.max_series);
            return Err(CallError::new(ErrorKind::Invalid, text));
        }
        self.budget.take(
            CELL_BYTES + labels.iter().map(|(n, v)| 2 * (n.len() + v.len()) + CELL_BYTES).sum::<usize>(),
        )?;
        let place = self.series.len();
        self.places.insert(self.text.clone(), place);
        self.series.push((LabelSet::from_pairs(labels.iter().copied()), BTreeMap::new()));
        Ok(place)
    }

    /// Sorted by labels.
    fn into_series(mut self) -> Vec<SampleSeries> {
        self.series.sort_by(|(left, _), (right, _)| left.cmp(right));
        let mut series = Vec::with_capacity(self.series.len());
        for (labels, sums) in self.series {
            let (steps, values) = sums.into_iter().map(|(bucket, bytes)| (bucket, bytes as f64)).unzip();
            series.push(SampleSeries { labels: to_pairs(&labels), steps, values, remainders: Vec::new() });
        }
        series
    }
}

/// Returns the labels to group by, or `None` for all labels. Without target labels, a volume by values uses
/// the labels in the selectors.
fn grouping_labels<'a>(any_of: &'a [Selector], grouping: &VolumeGrouping<'a>) -> Option<BTreeSet<&'a str>> {
    let mut names: BTreeSet<&str> = grouping.target_labels.iter().map(String::as_str).collect();
    if names.is_empty() && !grouping.by_label_names {
        for matcher in any_of.iter().flat_map(|selector| &selector.matchers) {
            names.insert(&matcher.name);
        }
        names.remove(TENANT_LABEL);
    }
    (!names.is_empty()).then_some(names)
}
