//! Typed calls. Each fails with [`ClientError::Status`](crate::ClientError::Status) unless the server reports success.

mod call;
mod fields;
mod operate;
mod read;
mod results;
mod write;

pub use call::Json;
pub use fields::{FieldQuery, FieldsResponse, TopField, TopFields, TopValue};
pub use operate::Ring;
pub use read::{Direction, Query, TimeRange};
pub use results::{LabelSet, List, Point, QueryResponse, QueryResult, Sample, Series, Stream};
pub use write::PushFormat;
