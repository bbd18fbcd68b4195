//! Exports to a folder of Parquet files, which the server writes for SQL statements.
//!
//! A statement has limits on its time and memory, and a Parquet file cannot be continued. So a part is read in slices of
//! time, each into a file of its own. A slice that has too many rows, or that fails, is halved.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::Path;

use larch_client::{Client, ClientError, Statement};
use larch_logql::{LogExpr, Stage};
use larch_types::{Span, Timestamp};
use serde_json::Value;

use super::checkpoint::{Part, damaged};
use crate::failure::Failure;
use crate::rows::is_too_large;
use crate::sql::{sql_failure, write_body};
use crate::times::Range;

const COUNT: &str = "SELECT count(*) FROM logs WHERE logql($query)";
const ROWS: &str =
    "SELECT timestamp, labels, metadata, line FROM logs WHERE logql($query) ORDER BY timestamp";

/// With labels and metadata, so many usual rows have about 100 MB: less than half the default memory of a statement.
const MAX_FILE_ROWS: u64 = 200_000;

/// Halvings in a row. After so many, the size of the slice is not the cause.
const MAX_FAILURES: u32 = 12;

/// Reads one part of an export.
pub(super) struct PartWriter<'a> {
    client: &'a Client,
    query: &'a LogExpr,
    folder: &'a Path,
    index: usize,
    size: SliceSize,
}

/// Adapts slices to the density of rows and to the limits of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SliceSize {
    nanos: i64,
    max_rows: u64,
}

enum ExportAttempt {
    Written {
        rows: u64,
        bytes: u64,
    },
    TooManyRows,
    /// A shorter slice may succeed. `rows` is known if the count has succeeded.
    Failed {
        rows: Option<u64>,
        failure: Failure,
    },
}

pub(super) fn is_parquet(file: &Path) -> bool {
    file.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("parquet"))
}

/// Refuses stages that would have no effect. A user may rely on them to hide something.
pub(super) fn check_query(query: &LogExpr) -> Result<(), Failure> {
    for stage in &query.pipeline {
        let name = match stage {
            Stage::LineFormat(_) => "line_format",
            Stage::LabelFormat(_) => "label_format",
            Stage::Decolorize => "decolorize",
            Stage::Unpack => "unpack",
            Stage::Drop(_) => "drop",
            Stage::Keep(_) => "keep",
            _ => continue,
        };
        return Err(Failure::Usage(format!(
            "Parquet gets the rows as they are stored, so `{name}` cannot change them: remove it, export to .jsonl, or \
             choose columns with `larchctl sql --save`"
        )));
    }
    Ok(())
}

/// Whether `--force` may remove a folder: it has nothing but the files of an export.
pub(super) fn is_export(folder: &Path) -> bool {
    let is_part = |entry: fs::DirEntry| {
        entry.file_name().as_encoded_bytes().starts_with(b"part-")
            && is_parquet(&entry.path())
            && entry.file_type().is_ok_and(|kind| kind.is_file())
    };
    fs::read_dir(folder).is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(is_part)))
}

/// Moves the complete folder to its place. `bytes` is the size that its files must have.
pub(super) fn publish(folder: &Path, bytes: u64, target: &Path) -> Result<(), Failure> {
    if !folder.is_dir() && target.is_dir() {
        // An earlier run was interrupted after it had moved the folder.
        return Ok(());
    }
    let mut found = 0;
    for entry in fs::read_dir(folder).map_err(|error| damaged(folder, error))? {
        found += entry.and_then(|entry| entry.metadata()).map_err(|error| damaged(folder, error))?.len();
    }
    if found != bytes {
        return Err(damaged(folder, format!("the files have {found} bytes instead of {bytes}")));
    }
    let removed = if is_export(target) { fs::remove_dir_all(target) } else { remove_if_present(target) };
    removed.and_then(|()| fs::rename(folder, target)).map_err(|error| Failure::write(target, error))
}

impl<'a> PartWriter<'a> {
    pub(super) fn new(client: &'a Client, query: &'a LogExpr, folder: &'a Path, index: usize) -> Self {
        let size = SliceSize { nanos: i64::MAX, max_rows: MAX_FILE_ROWS };
        Self { client, query, folder, index, size }
    }

    /// Writes the next slice, and adds it to the part. The part must be saved before the next call.
    pub(super) async fn advance(&mut self, part: &mut Part) -> Result<(), Failure> {
        let whole = part.range();
        let mut failures = 0;
        let start = whole.start.max(Timestamp::from_nanos(part.reached));
        // The name follows from the checkpoint, so a file that was written after the checkpoint is replaced.
        let path = self.folder.join(file_name(self.index, part.rows));
        loop {
            remove_if_present(&path).map_err(|error| Failure::write(&path, error))?;
            self.size.nanos = self.size.nanos.min(whole.end.since(start).nanos());
            let slice = Range { start, end: start.plus(Span::from_nanos(self.size.nanos)) };
            match self.attempt(slice, &path).await? {
                ExportAttempt::Written { rows, bytes } => {
                    part.rows += rows;
                    part.bytes += bytes;
                    part.reached = slice.end.nanos();
                    part.is_read = slice.end == whole.end;
                    self.size.grow(rows);
                    return Ok(());
                }
                ExportAttempt::TooManyRows => self.size.shrink(None),
                ExportAttempt::Failed { failure, .. } if failures == MAX_FAILURES || self.size.nanos == 1 => {
                    return Err(failure);
                }
                ExportAttempt::Failed { rows, .. } => {
                    failures += 1;
                    self.size.shrink(rows);
                }
            }
        }
    }

    /// Writes a file with only the columns, because readers fail on a folder without files. Returns its size.
    pub(super) async fn write_empty(&self, Range { start, .. }: Range) -> Result<u64, Failure> {
        let instant = Range { start, end: start.plus(Span::from_nanos(1)) };
        let statement = self.statement(&format!("{ROWS} LIMIT 0"), instant);
        let result = self.client.stream_sql(&statement, "parquet").await.map_err(sql_failure)?;
        write_body(result.body, &self.folder.join(file_name(self.index, 0))).await
    }

    async fn attempt(&mut self, slice: Range, path: &Path) -> Result<ExportAttempt, Failure> {
        let counted = match self.client.sql(&self.statement(COUNT, slice)).await {
            Ok(counted) => counted,
            Err(error) => return judge(error, None),
        };
        let rows = counted.rows.first().and_then(|row| row.first()).and_then(Value::as_u64);
        let rows = rows.ok_or_else(|| Failure::Server("the server returned no count of lines".to_owned()))?;
        if rows > self.size.max_rows && self.size.nanos > 1 {
            return Ok(ExportAttempt::TooManyRows);
        }
        // The server would refuse the file.
        if let Some(warning) = counted.warnings.first() {
            return Err(Failure::Server(format!("{warning}; an export to .jsonl gets the other rows")));
        }
        if rows == 0 {
            return Ok(ExportAttempt::Written { rows, bytes: 0 });
        }
        let result = match self.client.stream_sql(&self.statement(ROWS, slice), "parquet").await {
            Ok(result) => result,
            Err(error) => return judge(error, Some(rows)),
        };
        let bytes = match write_body(result.body, path).await {
            Err(failure @ Failure::Server(_)) => {
                return Ok(ExportAttempt::Failed { rows: Some(rows), failure });
            }
            written => written?,
        };
        let synced = File::open(self.folder).and_then(|folder| folder.sync_all());
        synced.map_err(|error| Failure::write(self.folder, error))?;
        Ok(ExportAttempt::Written { rows, bytes })
    }

    fn statement(&self, text: &str, range: Range) -> Statement {
        let parameters = vec![("query".to_owned(), self.query.to_string())];
        Statement { text: text.to_owned(), parameters, range: range.parameters(), max_bytes_read: None }
    }
}

impl SliceSize {
    /// `failed_rows` is the size of a slice that the server could count, but not send.
    fn shrink(&mut self, failed_rows: Option<u64>) {
        self.nanos = (self.nanos / 2).max(1);
        self.max_rows = failed_rows.map_or(self.max_rows, |rows| rows.div_ceil(2).min(self.max_rows));
    }

    /// The limit on rows recovers slowly, because each failure may cost a whole timeout.
    fn grow(&mut self, rows: u64) {
        if rows <= self.max_rows / 2 {
            self.nanos = self.nanos.saturating_mul(2);
        }
        self.max_rows = MAX_FILE_ROWS.min(self.max_rows + self.max_rows / 8 + 1);
    }
}

fn judge(error: ClientError, rows: Option<u64>) -> Result<ExportAttempt, Failure> {
    let needs_less = is_too_large(&error)
        || matches!(&error, ClientError::Timeout { .. })
        || matches!(&error, ClientError::Status { text, .. } if text.contains("memory"));
    let failure = sql_failure(error);
    if needs_less { Ok(ExportAttempt::Failed { rows, failure }) } else { Err(failure) }
}

/// Names sort by time: `part-0003-000000200000.parquet` follows the first 200,000 rows of its part.
fn file_name(part: usize, rows_before: u64) -> String {
    format!("part-{part:04}-{rows_before:012}.parquet")
}

fn remove_if_present(file: &Path) -> std::io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn publishing_replaces_only_an_export_and_only_with_all_files() {
        let root = tempfile::tempdir().unwrap();
        let [folder, target] = ["files", "shop.parquet"].map(|name| root.path().join(name));
        let old = target.join(file_name(1, 0));
        let own = target.join("notes.txt");
        for path in [&folder.join(file_name(0, 0)), &old, &own] {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "abc").unwrap();
        }
        assert!(publish(&folder, 3, &target).is_err() && own.is_file() && old.is_file());
        fs::remove_file(&own).unwrap();
        assert!(publish(&folder, 6, &target).is_err() && old.is_file());
        for _run in 0..2 {
            publish(&folder, 3, &target).unwrap();
            assert!(target.join(file_name(0, 0)).is_file() && !old.is_file());
        }
    }
}
