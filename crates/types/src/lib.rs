//! Domain types shared by all crates: tenants, labels, streams, entries, times, sizes and error kinds.
//! Identifiers are validated when they are created, so that other code can rely on them.
//!
//! This crate does no I/O, reads no clock, draws no random numbers and knows no wire format. Only settings
//! values (`Span`, `ByteSize`, `Secret`) implement serde; domain types deliberately do not.

mod address;
mod caps;
mod entry;
mod error;
mod ids;
mod labels;
mod labels_text;
mod matcher;
mod quote;
mod quote_table;
mod request;
mod secret;
mod setting;
mod size;
mod span;
mod stream;
mod tenant;
mod tenant_label;
mod time;

pub use address::{Address, InvalidAddress};
pub use caps::{MAX_TENANT_ID_BYTES, MAX_TENANTS_PER_REQUEST};
pub use entry::{Entry, Metadata, RowOrder};
pub use error::{ErrorKind, KindRow};
pub use ids::{FactId, InvalidId, NodeId, PushStamp, SegmentId, TombstoneId};
pub use labels::{InvalidLabels, Label, Labels, write_canonical};
pub use labels_text::canonical_pairs;
pub use matcher::{MatchOp, Matcher};
pub use quote::{quote_into, quoted};
pub use request::{InvalidRequestId, InvalidTraceContext, RequestId, TraceContext, fuzz_trace_context};
pub use secret::Secret;
pub use setting::{InvalidSetting, NamedFile, Section, ensure};
pub use size::{ByteSize, InvalidByteSize};
pub use span::{InvalidSpan, Span};
pub use stream::{RingKey, StreamId, StreamOrder, StreamShard, WriteShard};
pub use tenant::{InvalidTenant, TenantId, TenantSet};
pub use tenant_label::{ORIGINAL_TENANT_LABEL, TENANT_LABEL};
pub use time::{Day, InvalidDay, InvalidTimestamp, Monotonic, Timestamp};
