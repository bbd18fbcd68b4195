//! Writes frozen rows into segment files.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use larch_rpc::CallError;
use larch_runtime::Env;
use larch_segment::{Effort, Provenance, RowParts, SegmentWriter, Totals, WriteError};
use larch_types::{Day, NodeId, SegmentId, TenantId, Timestamp};
use larch_wal::Dir;

use super::metrics::FlushMetrics;
use crate::segment_file::upload_progress::UploadProgress;
use crate::segment_file::{NewFile, SegmentFile, finish, name, remove};
use crate::shared::log::LogError;

/// A segment has rows of one UTC day. The eight days with the most rows get a segment each, and all other days share
/// one.
const MAX_DAYS: usize = 8;

/// Why a flush has failed. The rows stay in memory and in the log.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FlushError {
    #[error("build a segment")]
    Build(#[from] WriteError),
    #[error("write segment files")]
    Write(#[from] io::Error),
    #[error("log the names of segment files")]
    Log(#[from] LogError),
    #[error(transparent)]
    Stopped(#[from] CallError),
}

/// Tenant and writer of segment files.
pub(crate) struct FileOwner<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) node: NodeId,
}

/// Writes and syncs one file for each day. If one fails, none is left. Blocks.
pub(crate) fn write_files(
    dir: &dyn Dir,
    owner: &FileOwner<'_>,
    rows: &RowParts,
    env: &Env,
    metrics: &FlushMetrics,
) -> Result<Vec<Arc<SegmentFile>>, FlushError> {
    let FilePlan { days, has_rest } = plan_files(&rows.days());
    let mut ids: Vec<SegmentId> = days.iter().map(|_| env.new_segment_id()).collect();
    if has_rest {
        ids.push(env.new_segment_id());
    }
    let write = |place: usize| {
        let is_in_file = |time: Timestamp| match days.get(place) {
            Some(day) => time.day() == *day,
            None => !days.contains(&time.day()),
        };
        write_file(dir, owner, rows, ids[place], is_in_file)
    };
    let written = (0..ids.len()).map(write).collect::<Result<Vec<(NewFile, Totals)>, FlushError>>();
    let finished = written.and_then(|files| {
        finish(dir, owner.tenant, files.iter().map(|(file, _)| file.id))?;
        Ok(files)
    });
    let written = finished.inspect_err(|_| remove(dir, owner.tenant, &ids))?;
    let now = env.clock.monotonic();
    let mut files = Vec::with_capacity(written.len());
    for (new, totals) in written {
        let name = name::finished(new.id, owner.tenant);
        let file = SegmentFile::new(new.id, name, new.bytes, now, UploadProgress::default());
        // Queries of other times then need not open the file.
        file.set_times(totals.first_time, totals.last_time);
        metrics.count_file(&totals);
        files.push(Arc::new(file));
    }
    Ok(files)
}

/// The days that get a file each, and whether other days need a shared one.
struct FilePlan {
    days: Vec<Day>,
    has_rest: bool,
}

fn plan_files(rows_by_day: &BTreeMap<Day, usize>) -> FilePlan {
    let mut by_rows: Vec<(Day, usize)> = rows_by_day.iter().map(|(day, rows)| (*day, *rows)).collect();
    by_rows.sort_by_key(|(day, rows)| (std::cmp::Reverse(*rows), *day));
    by_rows.truncate(MAX_DAYS);
    let days = by_rows.into_iter().map(|(day, _)| day).collect();
    FilePlan { days, has_rest: rows_by_day.len() > MAX_DAYS }
}

fn write_file(
    dir: &dyn Dir,
    owner: &FileOwner<'_>,
    rows: &RowParts,
    id: SegmentId,
    is_in_file: impl Fn(Timestamp) -> bool,
) -> Result<(NewFile, Totals), FlushError> {
    let writer = SegmentWriter::new(Provenance::fresh(id, owner.node), Effort::Fresh);
    let mut file = NewFile::create(dir, owner.tenant, id)?;
    let append = |piece: &[u8]| file.append(piece).map_err(FlushError::Write);
    let totals = rows.write(is_in_file, writer, append)?;
    file.sync()?;
    Ok((file, totals))
}
