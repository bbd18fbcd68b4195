//! The answers of queries.

use std::sync::Arc;

use larch_types::{RowOrder, StreamId, Timestamp};

use crate::eval::{Identity, LabelSet};
use crate::stage::{Category, Row};

/// The answer of a metric query.
#[derive(Debug, Clone, PartialEq)]
pub enum MetricAnswer {
    /// The series of a range query, sorted by labels.
    Matrix(Vec<Series>),
    /// The samples of an instant query, sorted by labels unless the query sorts.
    Vector(Vec<Sample>),
    /// The number of an instant query without series.
    Scalar(f64),
}

/// A row that passed the pipeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRow {
    pub timestamp: Timestamp,
    pub line: Box<[u8]>,
    pub labels: EntryLabels,
}

/// Identifies the stored row of a row in the answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Origin {
    pub stream: StreamId,
    pub identity: Identity,
}

/// A row of the answer, with the order of its first copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderedRow {
    pub origin: Origin,
    pub order: RowOrder,
    pub row: LogRow,
}

/// The labels of a row by origin. Each name is in one set only.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct EntryLabels {
    pub stream: Arc<LabelSet>,
    pub metadata: LabelSet,
    /// Labels that stages have made.
    pub parsed: LabelSet,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Sample {
    pub labels: Arc<LabelSet>,
    pub value: f64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Series {
    pub labels: Arc<LabelSet>,
    /// Sorted by time.
    pub points: Vec<(Timestamp, f64)>,
}

impl EntryLabels {
    /// Collects the labels of a row after its pipeline.
    pub(crate) fn of(row: &Row<'_>) -> Self {
        let all = row.labels().sorted();
        let of = |category: Category| {
            let labels = all.iter().filter(|label| label.category == category);
            LabelSet::from_pairs(labels.map(|label| (label.name, String::from_utf8_lossy(label.value))))
        };
        Self {
            stream: Arc::new(of(Category::Stream)),
            metadata: of(Category::Metadata),
            parsed: of(Category::Parsed),
        }
    }

    /// All labels as one set.
    pub fn all(&self) -> LabelSet {
        let sets = [&*self.stream, &self.metadata, &self.parsed];
        LabelSet::from_pairs(
            sets.into_iter().flatten().map(|label| (label.name.clone(), label.value.clone())),
        )
    }
}
