//! The steps that upload one segment file.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_proto::SegmentEntry;
use larch_rpc::CallError;
use larch_segment::Segment;
use larch_store::{EMBED_BELOW_BYTES, Key, NewSegment, Source, entry_of, partition_of};
use larch_types::{ErrorKind, FactId, Monotonic, SegmentId, TenantId};

use super::Uploader;
use super::error::UploadError;
use super::file_source::FileSource;
use super::queue::Task;
use super::rewrite::{RewriteError, rewrite};
use crate::record::{HandOverRecord, UploadStartRecord, encode_hand_over, encode_upload_start};
use crate::segment_file::handed_over::HandedOverSegment;
use crate::segment_file::upload_progress::{UPLOAD_VALID_FOR, UploadStart};
use crate::segment_file::{OpenFile, SegmentFile};

/// A segment as it goes into the object store.
struct Object {
    entry: SegmentEntry,
    /// `None` for a large file that is uploaded as it is.
    bytes: Option<Bytes>,
}

/// The id of an upload, and until when the segment may be added to the catalog.
struct Ticket {
    segment: SegmentId,
    deadline: Monotonic,
}

/// Uploads the file and hands it over. Returns the catalog entry.
///
/// # Cancel safety
/// The finished steps stay. The next try continues from there or repeats a step.
pub(super) async fn upload(uploader: &Uploader, task: &Task) -> Result<SegmentEntry, UploadError> {
    let progress = &task.file.upload;
    let entry = match progress.entry() {
        Some(entry) => entry,
        None => {
            let storing = tokio::time::timeout(uploader.settings.timeout, store(uploader, task));
            let entry = storing.await.map_err(|_| UploadError::Timeout)??;
            progress.set_entry(entry.clone());
            entry
        }
    };
    hand_over(uploader, task, entry.clone()).await?;
    Ok(entry)
}

/// Puts the segment into the object store and the catalog, unless an earlier try did.
async fn store(uploader: &Uploader, task: &Task) -> Result<SegmentEntry, UploadError> {
    let env = &uploader.shared.env;
    let open = uploader.shared.files.open(&task.file).await.map_err(UploadError::File)?;
    let ticket = match task.file.upload.start() {
        None => start(uploader, task, open.id()).await?,
        Some(start_record) => match start_record.deadline(env.clock.monotonic()) {
            Some(deadline) => Ticket { segment: start_record.segment, deadline },
            // Too late to add it. An earlier request may have succeeded although its answer was lost.
            None => match find_entry(uploader, task, &open, start_record.segment).await? {
                Some(entry) => return Ok(entry),
                None => start(uploader, task, env.new_segment_id()).await?,
            },
        },
    };
    if ticket.segment == open.id() {
        return put(uploader, task, &open, ticket).await;
    }
    let permit = uploader.rewrites.enter().await.ok_or(UploadError::RewritesPaused)?;
    let entry = put(uploader, task, &open, ticket).await?;
    permit.succeed();
    Ok(entry)
}

/// Logs the id of the upload before the first request is sent, so that a restart can find out whether it has succeeded.
async fn start(uploader: &Uploader, task: &Task, segment: SegmentId) -> Result<Ticket, UploadError> {
    let record = encode_upload_start(&task.tenant.id, UploadStartRecord { file: task.file.id(), segment });
    let logged = uploader.shared.log.write(record).await?;
    let at = uploader.shared.env.clock.monotonic();
    task.file.upload.set_start(UploadStart { segment, at: Some(at), logged });
    Ok(Ticket { segment, deadline: at.plus(UPLOAD_VALID_FOR) })
}

/// Sends the segment and adds it to the catalog. A small segment travels inside its catalog entry.
async fn put(
    uploader: &Uploader,
    task: &Task,
    open: &OpenFile,
    ticket: Ticket,
) -> Result<SegmentEntry, UploadError> {
    let Ticket { segment, deadline } = ticket;
    // The object comes before its catalog entry, because planners read every segment that the catalog lists.
    let new = put_object(uploader, &task.tenant.id, &task.file, open, segment).await?;
    let partition = new.entry.partition;
    let fact = fact_id(segment);
    let clock = &uploader.shared.env.clock;
    let started = clock.monotonic();
    let added = uploader.catalog.add(&task.tenant.id, partition, fact, vec![new.clone()], deadline).await;
    let status = added.as_ref().map_or_else(|error| error.kind().http(), |_| 200);
    uploader.metrics.count_catalog_request(status, clock.monotonic().since(started));
    let added = added.map_err(UploadError::Add)?;
    Ok(added.into_iter().next().unwrap_or(new.entry))
}

/// Sends the segment, unless it is small enough for its catalog entry.
pub(super) async fn put_object(
    uploader: &Uploader,
    tenant: &TenantId,
    file: &Arc<SegmentFile>,
    open: &OpenFile,
    segment: SegmentId,
) -> Result<NewSegment, UploadError> {
    let Object { entry, bytes } = object(uploader, file, open, segment).await?;
    let key = Key::segment(tenant, entry.partition, segment);
    match bytes {
        Some(bytes) if entry.object_bytes < EMBED_BELOW_BYTES => {
            return Ok(NewSegment { entry, embedded_bytes: Some(bytes) });
        }
        Some(bytes) => uploader.store.put(&key, bytes).await?,
        None => uploader.store.put_source(&key, &FileSource::new(&uploader.shared.files, file)).await?,
    }
    Ok(NewSegment { entry, embedded_bytes: None })
}

/// The catalog fact about a segment has the segment's id, so that it can be found without a search.
pub(super) const fn fact_id(segment: SegmentId) -> FactId {
    FactId::from_u128(segment.as_u128())
}

/// Looks for an entry that an earlier try has added.
async fn find_entry(
    uploader: &Uploader,
    task: &Task,
    open: &OpenFile,
    segment: SegmentId,
) -> Result<Option<SegmentEntry>, UploadError> {
    let totals = open.segment().totals();
    let partition = partition_of(totals.first_time, totals.last_time);
    let tenant = &task.tenant.id;
    let added = uploader.catalog.find_add(tenant, partition, fact_id(segment)).await;
    let added = added.map_err(UploadError::Find)?.unwrap_or_default();
    if let Some(entry) = added.into_iter().find(|entry| entry.id == segment) {
        return Ok(Some(entry));
    }
    // Facts are merged after a while. The view includes them.
    let view = uploader.catalog.view(tenant, partition, Duration::ZERO).await;
    let view = view.map_err(UploadError::Find)?;
    if let Some(entry) = view.segments().find(|entry| entry.id == segment) {
        return Ok(Some(entry.clone()));
    }
    if view.is_removed(segment) {
        // A compaction has moved the rows to another segment, which planners know.
        return Ok(Some(SegmentEntry { id: segment, ..entry_of(open.segment(), task.file.bytes)? }));
    }
    Ok(None)
}

/// Reads a small file into memory, and rewrites the file if the segment gets another id.
async fn object(
    uploader: &Uploader,
    file: &Arc<SegmentFile>,
    open: &OpenFile,
    segment: SegmentId,
) -> Result<Object, UploadError> {
    let has_own_id = segment == open.id();
    let is_small = file.bytes < EMBED_BELOW_BYTES;
    let source = FileSource::new(&uploader.shared.files, file);
    let whole = if has_own_id && !is_small { None } else { Some(read_all(&source).await?) };
    let file = Arc::clone(file);
    let stored = open.clone();
    let make = move || -> Result<Object, UploadError> {
        match whole {
            Some(whole) if !has_own_id => {
                let bytes: Bytes = rewrite(stored.segment(), &whole, segment)?.bytes.into();
                let length = bytes.len() as u64;
                let written = Segment::open(&bytes, length).map_err(RewriteError::Open)?;
                Ok(Object { entry: entry_of(&written, length)?, bytes: Some(bytes) })
            }
            bytes => Ok(Object { entry: entry_of(stored.segment(), file.bytes)?, bytes }),
        }
    };
    uploader.shared.files.run(|_| make()).await.map_err(UploadError::File)?
}

async fn read_all(source: &FileSource) -> Result<Bytes, UploadError> {
    let length = usize::try_from(source.size()).unwrap_or(usize::MAX);
    let read = source.read(0, length).await;
    read.map_err(|error| UploadError::File(CallError::new(ErrorKind::Internal, error.to_string())))
}

/// Logs that the store has the segment. From here on, queries get its name instead of the rows.
async fn hand_over(uploader: &Uploader, task: &Task, entry: SegmentEntry) -> Result<(), UploadError> {
    let record = HandOverRecord { file: task.file.id(), entry };
    let logged = uploader.shared.log.write(encode_hand_over(&task.tenant.id, &record)).await?;
    let since = uploader.shared.env.clock.monotonic();
    let segment = Arc::new(HandedOverSegment::new(Arc::clone(&task.file), record.entry, since, logged));
    // Backups discard their copies when they are settled. So settle last: all segments of the flush are in the catalog
    // by now, and this node names them to queries even after a crash.
    if let Some(attempts) = task.tenant.rows.hand_over(Arc::clone(&segment)) {
        uploader.outbox.add(&task.tenant.id, attempts);
    }
    uploader.shared.capacity.disk.finish_upload(task.file.bytes);
    uploader.handed_over.add(&task.tenant, segment);
    task.file.upload.finish();
    Ok(())
}
