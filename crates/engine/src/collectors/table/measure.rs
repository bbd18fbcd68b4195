//! Counts, sums and extremes of one column, for each group of a batch.

use larch_logql::{EvalError, Memory};
use larch_proto::sql::{MeasureKind, TextColumn, Total, TotalColumn};
use larch_values::{Extreme, Number, Rank, Sum, Value};

/// About the size of a group's total, both in memory and in a message.
const TOTAL_BYTES: usize = 48;

#[derive(Debug)]
pub(super) struct Totals {
    kind: MeasureKind,
    /// By group. Each kind uses one of these lists.
    counts: Vec<u64>,
    sums: Vec<Sum>,
    /// Encoded by [`Extreme`]. Empty for NULL.
    extremes: Vec<Vec<u8>>,
    /// It never shrinks, although an extreme may be replaced by a shorter one.
    bytes: usize,
}

impl Totals {
    pub(super) const fn new(kind: MeasureKind) -> Self {
        Self { kind, counts: Vec::new(), sums: Vec::new(), extremes: Vec::new(), bytes: 0 }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// `groups` has the group of each row, of which there are `count`. `copies` pays for values that are copied.
    pub(super) fn add_rows(
        &mut self,
        column: &TextColumn,
        groups: impl Iterator<Item = u32>,
        count: usize,
        copies: &mut Memory,
    ) -> Result<(), EvalError> {
        self.bytes += (count - self.counts.len() - self.sums.len() - self.extremes.len()) * TOTAL_BYTES;
        let values = (0..=column.ends.len() as u32).map(|code| column.value(code));
        let numbers = values.clone().map(|value| value?.to_number());
        let rows = column.codes.iter().zip(groups).map(|(code, group)| (*code as usize, group as usize));
        match self.kind {
            MeasureKind::Values | MeasureKind::Numbers | MeasureKind::Unspecified => {
                let is_counted: Vec<bool> = match self.kind {
                    MeasureKind::Numbers => numbers.map(|number| number.is_some()).collect(),
                    _ => values.map(|value| value.is_some()).collect(),
                };
                self.counts.resize(count, 0);
                for (code, group) in rows {
                    self.counts[group] += u64::from(is_counted[code]);
                }
            }
            MeasureKind::Sum => {
                let numbers: Vec<Option<Number>> = numbers.collect();
                self.sums.resize(count, Sum::default());
                for (code, group) in rows {
                    if let Some(number) = numbers[code] {
                        self.sums[group].add(number);
                    }
                }
            }
            MeasureKind::Min | MeasureKind::Max => {
                let numbers: Vec<_> = numbers.map(|number| number.map(Value::Number)).collect();
                self.add_extremes(&numbers, rows, count, copies)?;
            }
            MeasureKind::MinValue | MeasureKind::MaxValue => {
                self.add_extremes(&values.collect::<Vec<_>>(), rows, count, copies)?;
            }
        }
        Ok(())
    }

    /// Returns the totals, and begins again without groups.
    pub(super) fn take(&mut self) -> TotalColumn {
        let Self { counts, sums, extremes, .. } = std::mem::replace(self, Self::new(self.kind));
        let counts = counts.iter().map(|count| Some(Value::Number(Number::Integer((*count).into()))));
        let sums = sums.iter().map(|sum| sum.total().map(Value::Number));
        let values = counts.chain(sums).chain(extremes.iter().map(|bytes| Extreme::decode(bytes)));
        TotalColumn {
            totals: values.map(|value| Total { value: value.map(|one| one.to_bytes().into()) }).collect(),
        }
    }

    /// `values` are by code, and `rows` have a code and a group.
    fn add_extremes(
        &mut self,
        values: &[Option<Value<'_>>],
        rows: impl Iterator<Item = (usize, usize)>,
        count: usize,
        copies: &mut Memory,
    ) -> Result<(), EvalError> {
        let is_min = matches!(self.kind, MeasureKind::Min | MeasureKind::MinValue);
        let wanted = if is_min { Extreme::Min } else { Extreme::Max };
        let ranks: Vec<Option<Rank<'_>>> = values.iter().map(|value| value.map(Rank::of)).collect();
        // By group: the code of its extreme among these rows.
        let mut best = vec![0; count];
        for (code, group) in rows {
            let known = best[group];
            let is_better = match (ranks[code], ranks[known]) {
                (None, _) => false,
                (_, None) => true,
                (Some(rank), Some(other)) if rank != other => wanted.prefers(rank, other),
                // Equal texts have one spelling.
                (Some(Rank::Text(_)), _) => false,
                _ => {
                    code != known
                        && wanted.prefers_by_order(
                            &values[code].map(Value::to_bytes),
                            &values[known].map(Value::to_bytes),
                        )
                }
            };
            if is_better {
                best[group] = code;
            }
        }
        self.extremes.resize(count, Vec::new());
        let mut bytes = Vec::new();
        for (extreme, code) in self.extremes.iter_mut().zip(best) {
            let Some(value) = values[code] else { continue };
            bytes.clear();
            wanted.encode(value, &mut bytes);
            if extreme.is_empty() || wanted.prefers_by_order(&bytes, extreme) {
                let growth = bytes.len().saturating_sub(extreme.len());
                copies.take(growth)?;
                self.bytes += growth;
                extreme.clone_from(&bytes);
            }
        }
        Ok(())
    }
}
