//! A scan as a table of DataFusion. It asks the frontend for a block whenever DataFusion wants more rows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use datafusion::arrow::array::{ArrayRef, BinaryArray, Int64Array, RecordBatch, TimestampNanosecondArray};
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::catalog::TableProvider;
use datafusion::catalog::streaming::StreamingTable;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::SortExpr;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use larch_proto::sql::{MeasureKind, TableBatch, TableQuestion, TimeOrder, from_engine, to_engine};

use crate::columns::{FIELD, TIME, TIMESTAMP};
use crate::connection::{Connection, NO_NUMBERS};
use crate::functions::encode_values;

/// Columns of groups: the time of their newest row, and their number of rows.
pub(crate) const LAST_TIME: &str = "#last";
pub(crate) const ROWS: &str = "#rows";

/// Rows of a record batch. Functions allocate their results for a whole one.
pub(crate) const BATCH_ROWS: usize = 4096;

/// Rows that share a large value get a copy each, so a record batch also ends at this size.
const BATCH_BYTES: usize = 4 << 20;

#[derive(Debug)]
struct ScanSource {
    unread: Reader,
    is_started: AtomicBool,
}

#[derive(Debug, Clone)]
struct Reader {
    connection: Arc<Connection>,
    index: u32,
    schema: SchemaRef,
    question: TableQuestion,
    /// The current block, and its rows that DataFusion has not got yet.
    batches: Vec<TableBatch>,
    rows: std::vec::IntoIter<PlaceInBatch>,
    is_last: bool,
}

#[derive(Debug, Clone, Copy)]
struct PlaceInBatch {
    time: i64,
    batch: u32,
    row: u32,
}

pub(crate) fn measure_name(index: usize) -> String {
    format!("#measure {}", index + 1)
}

/// `outputs` are the names of the question's outputs.
pub(crate) fn scan_table(
    connection: &Arc<Connection>,
    index: usize,
    question: &TableQuestion,
    outputs: &BTreeSet<String>,
    order: Option<SortExpr>,
) -> Result<Arc<dyn TableProvider>> {
    let mut fields = vec![Field::new(TIMESTAMP, TIME, false)];
    fields.extend(outputs.iter().map(|name| Field::new(name, FIELD, true)));
    if let Some(grouping) = &question.grouping {
        fields.extend([Field::new(LAST_TIME, TIME, false), Field::new(ROWS, DataType::Int64, false)]);
        fields.extend((0..grouping.measures.len()).map(|index| Field::new(measure_name(index), FIELD, true)));
    }
    let schema = Arc::new(Schema::new(fields));
    let unread = Reader {
        connection: Arc::clone(connection),
        index: index as u32,
        schema: Arc::clone(&schema),
        question: question.clone(),
        batches: Vec::new(),
        rows: Vec::new().into_iter(),
        is_last: false,
    };
    let source = Arc::new(ScanSource { unread, is_started: AtomicBool::new(false) });
    Ok(Arc::new(StreamingTable::try_new(schema, vec![source])?.with_sort_order(order.into_iter().collect())))
}

impl PartitionStream for ScanSource {
    fn schema(&self) -> &SchemaRef {
        &self.unread.schema
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let mut reader = self.unread.clone();
        let is_repeated = self.is_started.swap(true, Ordering::Relaxed);
        // The frontend would go on where the first reader is.
        let next = move || {
            if is_repeated {
                Some(internal_err!("a scan is read twice"))
            } else {
                reader.next_batch().transpose()
            }
        };
        let batches = futures_util::stream::iter(std::iter::from_fn(next));
        Box::pin(RecordBatchStreamAdapter::new(Arc::clone(self.schema()), batches))
    }
}

impl Reader {
    fn next_batch(&mut self) -> Result<Option<RecordBatch>> {
        while self.rows.len() == 0 {
            self.batches.clear();
            if self.is_last {
                return Ok(None);
            }
            self.read_block()?;
        }
        let mut rows = Vec::new();
        let mut bytes = 0;
        while rows.len() < BATCH_ROWS
            && bytes < BATCH_BYTES
            && let Some(place) = self.rows.next()
        {
            let batch = &self.batches[place.batch as usize];
            let row = place.row as usize;
            bytes += batch.texts.iter().filter_map(|column| column.get(row)).map(str::len).sum::<usize>();
            rows.push((batch, row));
        }
        Ok(Some(RecordBatch::try_new(Arc::clone(&self.schema), to_arrays(&rows, &self.question))?))
    }

    fn read_block(&mut self) -> Result<()> {
        self.connection.send(from_engine::Kind::Read(self.index))?;
        let to_engine::Kind::Block(block) = self.connection.receive()? else {
            return internal_err!("expected a block");
        };
        if lacks_numbers(&block.batches, &self.question) {
            self.connection.warn(NO_NUMBERS)?;
        }
        let is_newest_first = self.question.order() == TimeOrder::NewestFirst;
        let cutoff = block.batches.iter().find_map(|batch| batch.cutoff_ns);
        let is_inside = |time: i64| {
            cutoff.is_none_or(|cutoff| if is_newest_first { time >= cutoff } else { time <= cutoff })
        };
        let mut rows = Vec::new();
        for (number, batch) in (0..).zip(&block.batches) {
            let places = (0..).zip(&batch.times_ns).map(|(row, time)| PlaceInBatch {
                time: *time,
                batch: number,
                row,
            });
            rows.extend(places.filter(|place| is_inside(place.time)));
        }
        if self.question.order() != TimeOrder::Unspecified {
            // The stable sort keeps the rows of a stream with equal times in the order of their pushes.
            rows.sort_by_key(|place| place.time);
        }
        if is_newest_first {
            rows.reverse();
        }
        self.rows = rows.into_iter();
        self.batches = block.batches;
        self.is_last = block.is_last;
        Ok(())
    }
}

/// A value that a damaged batch lacks becomes NULL, which the columns of times and counts refuse.
fn to_arrays(rows: &[(&TableBatch, usize)], question: &TableQuestion) -> Vec<ArrayRef> {
    let times = |of: fn(&TableBatch) -> &[i64]| -> ArrayRef {
        Arc::new(
            rows.iter()
                .map(|(batch, row)| of(batch).get(*row).copied())
                .collect::<TimestampNanosecondArray>(),
        )
    };
    let mut arrays = vec![times(|batch| &batch.times_ns)];
    for index in 0..question.outputs.len() {
        arrays.push(encode_values::<i32>(rows.iter().map(|(batch, row)| {
            let column = batch.texts.get(index)?;
            column.value(*column.codes.get(*row)?)
        })));
    }
    let Some(grouping) = &question.grouping else { return arrays };
    arrays.push(times(|batch| &batch.last_times_ns));
    arrays.push(Arc::new(
        rows.iter().map(|(batch, row)| Some(batch.counts.get(*row)?.cast_signed())).collect::<Int64Array>(),
    ));
    for index in 0..grouping.measures.len() {
        let totals =
            rows.iter().map(|(batch, row)| batch.totals.get(index)?.totals.get(*row)?.value.as_ref());
        arrays.push(Arc::new(totals.collect::<BinaryArray>()));
    }
    arrays
}

/// Whether a block has a sum of a column that has values, but no numbers.
fn lacks_numbers(batches: &[TableBatch], question: &TableQuestion) -> bool {
    let measures = question.grouping.iter().flat_map(|grouping| &grouping.measures);
    measures.enumerate().any(|(index, measure)| {
        let mut sums = batches.iter().filter_map(|batch| batch.totals.get(index)).flat_map(|all| &all.totals);
        measure.kind() == MeasureKind::Sum
            && batches.iter().any(|batch| batch.found.contains(&measure.column))
            && sums.all(|sum| sum.value.is_none())
    })
}
