//! Writes the result of a statement.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::arrow::json::writer::{JsonArray, LineDelimited};
use datafusion::arrow::{csv, ipc, json};
use datafusion::common::exec_err;
use datafusion::error::{DataFusionError, Result};
use larch_proto::sql::{Format, from_engine};
use parquet::arrow::ArrowWriter;
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::WriterProperties;
use serde_json::json;

use crate::connection::Connection;
use crate::shown::{convert, needs_values, shown_schema, type_name};

/// A browser or a terminal can still show this many rows, and the frontend can hold them.
pub(crate) const MAX_JSON_ROWS: usize = 10_000;

/// A statement that fails before it has this much output still gets an HTTP status.
const PART_BYTES: usize = 256 << 10;

/// A row group stays in memory until it is complete.
const ROW_GROUP_BYTES: usize = 16 << 20;

/// The first rows of a result tell the types of computed values. Besides their number, this limits their size.
const HEAD_BYTES: usize = 16 << 20;

/// The first rows of a result.
struct FirstBatches {
    batches: Vec<RecordBatch>,
    is_complete: bool,
}

/// Sends all that is written as messages.
struct Parts<'c>(&'c Connection);

/// Reads the result, and returns the number of its rows.
pub(crate) fn write_result(
    connection: &Connection,
    format: Format,
    schema: &Schema,
    batches: impl Iterator<Item = Result<RecordBatch>>,
) -> Result<u64> {
    let mut batches = batches.fuse();
    let head = read_head(schema, format, &mut batches)?;
    let shown = shown_schema(schema, &head.batches, head.is_complete, format)?;
    let mut rows = 0;
    let batches = head.batches.into_iter().map(Ok).chain(batches);
    let batches = batches.map(|batch| {
        let batch = batch?;
        rows += batch.num_rows();
        if format == Format::Json && rows > MAX_JSON_ROWS {
            return exec_err!("the result has more than 10,000 rows; add LIMIT, or use the format jsonl, csv, arrow or parquet");
        }
        let columns = batch.columns().iter().zip(shown.fields());
        let arrays = columns.map(|(array, field)| convert(array, field, format)).collect::<Result<_>>()?;
        Ok(RecordBatch::try_new(Arc::clone(&shown), arrays)?)
    });
    let mut out = BufWriter::with_capacity(PART_BYTES, Parts(connection));
    let written = write_batches(&mut Unflushed(&mut out), format, &shown, batches);
    // Dropping the buffer would send it, also after an error.
    let (mut parts, rest) = out.into_parts();
    written?;
    parts.write_all(&rest.unwrap_or_default())?;
    Ok(rows as u64)
}

/// Reads nothing if all types are known.
fn read_head(
    schema: &Schema,
    format: Format,
    batches: &mut impl Iterator<Item = Result<RecordBatch>>,
) -> Result<FirstBatches> {
    let mut head = FirstBatches { batches: Vec::new(), is_complete: false };
    let is_needed = schema.fields().iter().any(|field| needs_values(field, format));
    let mut rows = 0;
    let mut bytes = 0;
    while is_needed && rows <= MAX_JSON_ROWS && bytes < HEAD_BYTES && !head.is_complete {
        match batches.next().transpose()? {
            Some(batch) => {
                rows += batch.num_rows();
                bytes += batch.get_array_memory_size();
                head.batches.push(batch);
            }
            None => head.is_complete = true,
        }
    }
    Ok(head)
}

fn write_batches(
    out: &mut (impl Write + Send),
    format: Format,
    shown: &SchemaRef,
    mut batches: impl Iterator<Item = Result<RecordBatch>>,
) -> Result<()> {
    let json = json::WriterBuilder::new().with_explicit_nulls(true);
    match format {
        Format::Json | Format::Unspecified => {
            let describe =
                |field: &Arc<Field>| json!({"name": field.name(), "type": type_name(field.data_type())});
            write!(
                out,
                "\"columns\":{},\"rows\":",
                json!(shown.fields().iter().map(describe).collect::<Vec<_>>())
            )?;
            let mut writer = json.with_struct_mode(json::StructMode::ListOnly).build::<_, JsonArray>(out);
            batches.try_for_each(|batch| Ok::<_, DataFusionError>(writer.write(&batch?)?))?;
            Ok(writer.finish()?)
        }
        Format::JsonLines => {
            let mut writer = json.build::<_, LineDelimited>(out);
            batches.try_for_each(|batch| Ok(writer.write(&batch?)?))
        }
        Format::Csv => {
            let mut writer = csv::Writer::new(out);
            // A result without rows has a header too.
            writer.write(&RecordBatch::new_empty(Arc::clone(shown)))?;
            batches.try_for_each(|batch| Ok(writer.write(&batch?)?))
        }
        Format::Arrow => {
            let mut writer = ipc::writer::StreamWriter::try_new(out, shown)?;
            batches.try_for_each(|batch| Ok::<_, DataFusionError>(writer.write(&batch?)?))?;
            Ok(writer.finish()?)
        }
        Format::Parquet => {
            let to_error = |error| DataFusionError::External(Box::new(error));
            let properties =
                WriterProperties::builder().set_compression(Compression::ZSTD(ZstdLevel::default())).build();
            let mut writer =
                ArrowWriter::try_new(out, Arc::clone(shown), Some(properties)).map_err(to_error)?;
            for batch in batches {
                writer.write(&batch?).map_err(to_error)?;
                if writer.memory_size() > ROW_GROUP_BYTES {
                    writer.flush().map_err(to_error)?;
                }
            }
            writer.close().map(drop).map_err(to_error)
        }
    }
}

impl Write for Parts<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = &bytes[..bytes.len().min(PART_BYTES)];
        self.0.send(from_engine::Kind::Output(part.to_vec().into()))?;
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Keeps the writers of Arrow from flushing the buffer after each batch.
struct Unflushed<W>(W);

impl<W: Write> Write for Unflushed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
