//! Domain types shared by all crates: tenants, labels, streams, times, sizes and error kinds.
//! Identifiers are validated when they are created, so that other code can rely on them.
//!
//! This crate does no I/O, reads no clock, draws no random numbers and knows no wire format. Only settings
//! values (`Span`, `ByteSize`, `Secret`) implement serde; domain types deliberately do not.
//!
//! ```
//! use larch_types::{ByteSize, Labels, Span, StreamId, TenantId};
//!
//! let tenant: TenantId = "team.a".parse()?;
//! assert_eq!(tenant.key(), "team%2Ea");
//! assert!("..".parse::<TenantId>().is_err());
//!
//! // A stream has one text and one id, in whatever order its labels arrive.
//! let labels = Labels::from_pairs([("pod", "p1"), ("app", "shop")])?;
//! assert_eq!(labels.canonical(), r#"{app="shop", pod="p1"}"#);
//! assert_eq!(StreamId::of(&labels), StreamId::of_canonical(&labels.canonical()));
//!
//! assert_eq!("1h30m".parse::<Span>()?, Span::from_mins(90));
//! assert_eq!("256KB".parse::<ByteSize>()?, ByteSize::kib(256));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod address;
mod error;
mod ids;
mod labels;
mod labels_text;
mod matcher;
mod nearest;
mod quote;
mod quote_table;
mod request;
mod row_order;
mod secret;
mod setting;
mod size;
mod span;
mod stream;
mod tenant;
mod tenant_label;
mod time;

pub use address::{Address, InvalidAddress};
pub use error::{ErrorKind, KindRow, with_causes};
pub use ids::{DeleteRequestId, FactId, InvalidId, NodeId, PushStamp, SegmentId};
pub use labels::{InvalidLabels, Label, Labels, write_canonical};
pub use labels_text::{canonical_pairs, for_each_canonical_pair};
pub use matcher::{MatchOp, Matcher};
pub use nearest::nearest;
pub use quote::{quote_into, quoted};
pub use request::{InvalidRequestId, InvalidTraceContext, RequestId, TraceContext, fuzz_trace_context};
pub use row_order::{Direction, RowOrder};
pub use secret::Secret;
pub use setting::{InvalidSetting, NamedFile, Section, ensure};
pub use size::{ByteSize, InvalidByteSize};
pub use span::{InvalidSpan, Span};
pub use stream::{RingKey, StreamId, StreamOrder, StreamShard, WriteShard};
pub use tenant::{InvalidTenant, TenantId, TenantSet};
pub use tenant_label::{ORIGINAL_TENANT_LABEL, TENANT_LABEL};
pub use time::{Day, InvalidDay, InvalidTimestamp, Monotonic, Timestamp};
