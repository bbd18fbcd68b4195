//! Writes the result of a statement. All formats have the same five types.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, RecordBatch};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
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
use crate::functions::to_seconds;

/// A browser or a terminal can still show this many rows, and the frontend can hold them.
pub(crate) const MAX_JSON_ROWS: usize = 10_000;

/// A statement that fails before it has this much output still gets an HTTP status.
const PART_BYTES: usize = 256 << 10;

/// A row group stays in memory until it is complete.
const ROW_GROUP_BYTES: usize = 16 << 20;

/// Sends all that is written as messages.
struct Parts<'c>(&'c Connection);

/// Reads the result, and returns the number of its rows.
pub(crate) fn write_result(
    connection: &Connection,
    format: Format,
    schema: &Schema,
    batches: impl Iterator<Item = Result<RecordBatch>>,
) -> Result<u64> {
    let fields =
        schema.fields().iter().map(|field| Field::new(field.name(), output_type(field.data_type()).0, true));
    let (shown, mut rows) = (Arc::new(Schema::new(fields.collect::<Vec<_>>())), 0);
    let batches = batches.map(|batch| {
        let batch = batch?;
        rows += batch.num_rows();
        if format == Format::Json && rows > MAX_JSON_ROWS {
            return exec_err!("the result has more than 10,000 rows; add LIMIT, or use the format jsonl, csv, arrow or parquet");
        }
        let arrays = batch.columns().iter().map(convert).collect::<Result<_>>()?;
        Ok(RecordBatch::try_new(Arc::clone(&shown), arrays)?)
    });
    let mut out = BufWriter::with_capacity(PART_BYTES, Parts(connection));
    let written = write_batches(&mut Unflushed(&mut out), format, schema, &shown, batches);
    // Dropping the buffer would send it, also after an error.
    let (mut parts, rest) = out.into_parts();
    written?;
    parts.write_all(&rest.unwrap_or_default())?;
    Ok(rows as u64)
}

fn write_batches(
    out: &mut (impl Write + Send),
    format: Format,
    schema: &Schema,
    shown: &SchemaRef,
    mut batches: impl Iterator<Item = Result<RecordBatch>>,
) -> Result<()> {
    let json = json::WriterBuilder::new().with_explicit_nulls(true);
    match format {
        Format::Json | Format::Unspecified => {
            let describe =
                |field: &Arc<Field>| json!({"name": field.name(), "type": output_type(field.data_type()).1});
            write!(
                out,
                "\"columns\":{},\"rows\":",
                json!(schema.fields().iter().map(describe).collect::<Vec<_>>())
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

/// The type of a column in the result, and its name in the format `json`.
fn output_type(data_type: &DataType) -> (DataType, &'static str) {
    match data_type {
        DataType::Boolean => (DataType::Boolean, "boolean"),
        DataType::Timestamp(..) | DataType::Date32 | DataType::Date64 => {
            (DataType::Timestamp(TimeUnit::Nanosecond, Some("UTC".into())), "timestamp")
        }
        _ if data_type.is_integer() => (DataType::Int64, "integer"),
        _ if data_type.is_numeric() || matches!(data_type, DataType::Duration(_)) => {
            (DataType::Float64, "float")
        }
        _ => (DataType::Utf8, "text"),
    }
}

fn convert(array: &ArrayRef) -> Result<ArrayRef> {
    match array.data_type() {
        DataType::Duration(_) => to_seconds(array),
        other => Ok(cast(array, &output_type(other).0)?),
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
