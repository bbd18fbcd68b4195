//! Typed calls. Each fails with [`ClientError::Status`](crate::ClientError::Status) unless the server reports success.

mod call;
mod deletes;
mod explore;
mod keys;
mod operate;
mod read;
mod results;
mod rows;
mod rules;
mod sql;
mod write;

pub(crate) use call::request;
pub use call::{Json, Parameter};
pub use deletes::{CancelForce, CreatedDelete};
pub use explore::VolumeQuery;
pub use keys::CreatedKey;
pub use operate::Ring;
pub use read::{Direction, Query, TimeRange};
pub use results::QueryResponse;
pub use rows::{Row, RowContext, RowPage};
pub use sql::{SqlStream, SqlTable, Statement};
pub use write::PushFormat;
