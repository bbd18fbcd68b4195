//! Format of the log's records.
//!
//! Each record is one byte for its kind, one byte for the length of the tenant's name, the name, and a body. Numbers are
//! little-endian; a segment id takes 16 bytes. A flush record of tenant `acme` that lists one file:
//!
//! ```text
//! 02 04 "acme" <upto: 8 bytes> <file id: 16 bytes>
//! ```
//!
//! | kind | record | body |
//! |---|---|---|
//! | 1 | push | the `AppendRequest` that the ingester received, with its push stamp |
//! | 2 | flush | the position up to which the tenant's pushes are in segment files, and the ids of all its files that are not uploaded; it replaces the tenant's previous flush record |
//! | 3 | hand-over | the id of a file, and the catalog entry of its segment: the object store has all rows of the file |
//! | 4 | upload start | the id of a file, and the id under which its segment is uploaded |
//! | 5 | forget | ids of files whose segments are not named to queries any more |
//! | 6 | attempt | a push in a cluster: the compressed `Attempt` that the ingester received |
//! | 7 | settlement | attempts that need no backup any more, and the segments with their rows |
//!
//! The main log has the kinds 1 to 6, and the backup log has 6 and 7. Replay takes a record that it cannot decode for
//! damage, so a change of these bytes needs a new version of the log format in `larch_wal`.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use larch_proto::{
    AppendRequest, Attempt, InvalidMessage, SegmentEntry, Settlement, WalPosition, unpack_rows, wire,
};
use larch_runtime::BufferPool;
use larch_types::{InvalidTenant, SegmentId, TenantId};
use prost::Message;

const PUSH: u8 = 1;
const FLUSH: u8 = 2;
const HAND_OVER: u8 = 3;
const UPLOAD_START: u8 = 4;
const FORGET: u8 = 5;
const ATTEMPT: u8 = 6;
const SETTLEMENT: u8 = 7;

const ID_BYTES: usize = size_of::<u128>();

/// A decoded record.
#[derive(Debug, PartialEq)]
pub(crate) struct Record {
    pub(crate) tenant: TenantId,
    pub(crate) content: Content,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Content {
    Push(AppendRequest, PushOrigin),
    Flush(FlushRecord),
    HandOver(HandOverRecord),
    UploadStart(UploadStartRecord),
    Forget(Vec<SegmentId>),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PushOrigin {
    /// The distributor of a process without a cluster.
    Local,
    /// A distributor has chosen this node as the primary.
    Primary(Attempt),
    /// The backup log.
    Adopted(Attempt),
}

/// A decoded record of the backup log.
#[derive(Debug, PartialEq)]
pub(crate) enum BackupRecord {
    Copy { tenant: TenantId, attempt: Attempt },
    Settlement(Settlement),
}

/// All segment files of a tenant that are not uploaded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FlushRecord {
    /// Pushes up to this position are in the files or in the object store.
    pub(crate) upto: WalPosition,
    pub(crate) files: Vec<SegmentId>,
}

/// The segment of a file is in the object store and in the catalog.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct HandOverRecord {
    pub(crate) file: SegmentId,
    pub(crate) entry: SegmentEntry,
}

/// From here on, the object store may have an object with this segment id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UploadStartRecord {
    pub(crate) file: SegmentId,
    pub(crate) segment: SegmentId,
}

/// Why a record with a valid checksum cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RecordError {
    #[error("unknown record kind {0}")]
    Kind(u8),
    #[error("the record is too short")]
    Short,
    #[error("invalid tenant in the record")]
    Tenant(#[source] InvalidTenant),
    #[error("the record's message cannot be decoded")]
    Wire(#[source] prost::DecodeError),
    #[error("invalid push in the record")]
    Push(#[source] InvalidMessage),
    #[error("invalid catalog entry in the record")]
    Entry(#[source] InvalidMessage),
}

pub(crate) fn encode_push(tenant: &TenantId, request: &AppendRequest, buffers: &BufferPool) -> Bytes {
    let mut record = buffers.empty(head_bytes(tenant) + request.encoded_len());
    put_head(&mut record, PUSH, tenant);
    request.encode(&mut record);
    buffers.share(record)
}

pub(crate) fn encode_attempt(tenant: &TenantId, attempt: &Attempt) -> Bytes {
    encode_message(ATTEMPT, tenant, &wire::ingest::Attempt::from(attempt.clone()))
}

pub(crate) fn encode_backup(record: &BackupRecord) -> Bytes {
    match record {
        BackupRecord::Copy { tenant, attempt } => encode_attempt(tenant, attempt),
        BackupRecord::Settlement(settlement) => encode_message(
            SETTLEMENT,
            &settlement.tenant,
            &wire::ingest::Settlement::from(settlement.clone()),
        ),
    }
}

fn encode_message(kind: u8, tenant: &TenantId, message: &impl Message) -> Bytes {
    let mut record = start(kind, tenant, message.encoded_len());
    put_message(&mut record, message);
    record.freeze()
}

pub(crate) fn encode_flush(tenant: &TenantId, flush: &FlushRecord) -> Bytes {
    let mut record = start(FLUSH, tenant, size_of::<u64>() + flush.files.len() * ID_BYTES);
    record.put_u64_le(flush.upto.0);
    put_ids(&mut record, &flush.files);
    record.freeze()
}

pub(crate) fn encode_hand_over(tenant: &TenantId, hand_over: &HandOverRecord) -> Bytes {
    let message = wire::types::SegmentEntry::from(hand_over.entry.clone());
    let mut record = start(HAND_OVER, tenant, ID_BYTES + message.encoded_len());
    put_ids(&mut record, &[hand_over.file]);
    put_message(&mut record, &message);
    record.freeze()
}

pub(crate) fn encode_upload_start(tenant: &TenantId, upload: UploadStartRecord) -> Bytes {
    let mut record = start(UPLOAD_START, tenant, 2 * ID_BYTES);
    put_ids(&mut record, &[upload.file, upload.segment]);
    record.freeze()
}

pub(crate) fn encode_forget(tenant: &TenantId, files: &[SegmentId]) -> Bytes {
    let mut record = start(FORGET, tenant, files.len() * ID_BYTES);
    put_ids(&mut record, files);
    record.freeze()
}

#[expect(clippy::expect_used, reason = "a growing buffer takes every message")]
fn put_message(record: &mut impl BufMut, message: &impl Message) {
    message.encode(record).expect("the buffer grows");
}

fn put_ids(record: &mut BytesMut, ids: &[SegmentId]) {
    for id in ids {
        record.put_u128_le(id.as_u128());
    }
}

/// A record with its head and room for `body_bytes`.
fn start(kind: u8, tenant: &TenantId, body_bytes: usize) -> BytesMut {
    let mut record = BytesMut::with_capacity(head_bytes(tenant) + body_bytes);
    put_head(&mut record, kind, tenant);
    record
}

fn head_bytes(tenant: &TenantId) -> usize {
    2 + tenant.as_str().len()
}

fn put_head(record: &mut impl BufMut, kind: u8, tenant: &TenantId) {
    let name = tenant.as_str().as_bytes();
    record.put_u8(kind);
    // A tenant id has at most 150 bytes.
    record.put_u8(name.len() as u8);
    record.put_slice(name);
}

/// Removes the kind and the tenant from the start of a record.
fn take_head(record: &mut Bytes) -> Result<(u8, TenantId), RecordError> {
    if record.len() < 2 {
        return Err(RecordError::Short);
    }
    let kind = record.get_u8();
    if !(PUSH..=SETTLEMENT).contains(&kind) {
        return Err(RecordError::Kind(kind));
    }
    let name = record.get_u8() as usize;
    if record.len() < name {
        return Err(RecordError::Short);
    }
    let name = record.split_to(name);
    let tenant = String::from_utf8_lossy(&name).parse().map_err(RecordError::Tenant)?;
    Ok((kind, tenant))
}

pub(crate) fn decode_backup(mut record: Bytes) -> Result<BackupRecord, RecordError> {
    match take_head(&mut record)? {
        (ATTEMPT, tenant) => Ok(BackupRecord::Copy { tenant, attempt: decode_attempt(record)? }),
        (SETTLEMENT, _) => {
            let message = wire::ingest::Settlement::decode(record).map_err(RecordError::Wire)?;
            message.try_into().map(BackupRecord::Settlement).map_err(RecordError::Entry)
        }
        (other, _) => Err(RecordError::Kind(other)),
    }
}

/// The lines of a push are not copied: they keep pointing into the record.
pub(crate) fn decode(mut record: Bytes) -> Result<Record, RecordError> {
    let (kind, tenant) = take_head(&mut record)?;
    let content = match kind {
        PUSH => Content::Push(decode_push(record)?, PushOrigin::Local),
        ATTEMPT => {
            let attempt = decode_attempt(record)?;
            Content::Push(
                unpack_rows(&attempt.rows).map_err(RecordError::Push)?,
                PushOrigin::Primary(attempt),
            )
        }
        FLUSH => Content::Flush(decode_flush(record)?),
        HAND_OVER => Content::HandOver(decode_hand_over(record)?),
        UPLOAD_START => Content::UploadStart(decode_upload_start(record)?),
        FORGET => Content::Forget(decode_ids(record)?),
        other => return Err(RecordError::Kind(other)),
    };
    Ok(Record { tenant, content })
}

/// Whether the record is about segment files. Checks only the kind, so that a reader of these records need not decode
/// the pushes.
pub(crate) fn is_about_files(record: &[u8]) -> bool {
    record.first().is_some_and(|kind| (FLUSH..=FORGET).contains(kind))
}

/// The tenant's name if the record is a push. Does not decode the push.
pub(crate) fn tenant_of_push(record: &[u8]) -> Option<&[u8]> {
    match record {
        [PUSH | ATTEMPT, length, rest @ ..] => rest.get(..usize::from(*length)),
        _ => None,
    }
}

fn decode_push(body: Bytes) -> Result<AppendRequest, RecordError> {
    let message = wire::ingest::AppendRequest::decode(body).map_err(RecordError::Wire)?;
    message.try_into().map_err(RecordError::Push)
}

fn decode_attempt(body: Bytes) -> Result<Attempt, RecordError> {
    wire::ingest::Attempt::decode(body).map_err(RecordError::Wire)?.try_into().map_err(RecordError::Push)
}

fn decode_flush(mut body: Bytes) -> Result<FlushRecord, RecordError> {
    if body.len() < size_of::<u64>() {
        return Err(RecordError::Short);
    }
    let upto = WalPosition(body.get_u64_le());
    Ok(FlushRecord { upto, files: decode_ids(body)? })
}

fn decode_hand_over(mut body: Bytes) -> Result<HandOverRecord, RecordError> {
    if body.len() < ID_BYTES {
        return Err(RecordError::Short);
    }
    let file = SegmentId::from_u128(body.get_u128_le());
    let message = wire::types::SegmentEntry::decode(body).map_err(RecordError::Wire)?;
    Ok(HandOverRecord { file, entry: message.try_into().map_err(RecordError::Entry)? })
}

fn decode_upload_start(body: Bytes) -> Result<UploadStartRecord, RecordError> {
    match decode_ids(body)?.as_slice() {
        [file, segment] => Ok(UploadStartRecord { file: *file, segment: *segment }),
        _ => Err(RecordError::Short),
    }
}

fn decode_ids(mut body: Bytes) -> Result<Vec<SegmentId>, RecordError> {
    if !body.len().is_multiple_of(ID_BYTES) {
        return Err(RecordError::Short);
    }
    let mut ids = Vec::with_capacity(body.len() / ID_BYTES);
    while body.has_remaining() {
        ids.push(SegmentId::from_u128(body.get_u128_le()));
    }
    Ok(ids)
}

#[cfg(test)]
mod tests;
