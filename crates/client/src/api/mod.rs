//! Typed calls. Each fails with [`ClientError::Status`](crate::ClientError::Status) unless the server reports success.

mod call;
mod deletes;
mod explore;
mod fields;
mod keys;
mod operate;
mod read;
mod results;
mod rows;
mod rules;
mod sql;
mod write;

pub use call::Json;
pub use deletes::{CancelForce, CreatedDelete, DeleteReport, DeleteRequest};
pub use explore::{DetectedField, Pattern, Stats, VolumeQuery};
pub use fields::{FieldQuery, FieldsResponse, TopField, TopFields, TopValue};
pub use keys::{Caller, CreatedKey, Grant, ListedKey, NewKey};
pub use operate::Ring;
pub use read::{Direction, Query, TimeRange};
pub use results::{LabelSet, List, Point, QueryResponse, QueryResult, Sample, Series, Stream};
pub(crate) use rows::CATEGORIZE;
pub use rows::{Row, RowContext, RowPage};
pub use sql::{SqlStream, SqlTable, Statement};
pub use write::PushFormat;
