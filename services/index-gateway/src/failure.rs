//! Converts storage errors to call errors that name the affected object.

use larch_proto::SegmentEntry;
use larch_rpc::CallError;
use larch_segment::Corrupt;
use larch_store::{FilterPanic, SegmentError};
use larch_types::{ErrorKind, TenantId};

pub(crate) fn failed(error: &SegmentError) -> CallError {
    CallError::new(error.kind(), error.to_string())
}

pub(crate) fn corrupt(tenant: &TenantId, entry: &SegmentEntry, error: Corrupt) -> CallError {
    failed(&SegmentError::in_page(tenant, entry, error))
}

pub(crate) fn panicked(error: FilterPanic) -> CallError {
    CallError::new(ErrorKind::Internal, error.to_string())
}
