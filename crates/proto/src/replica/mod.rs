//! Messages that keep copies of rows on several ingesters.

mod attempt;
mod attempt_set;
mod columns;
mod compare;
mod nodes;

pub use attempt::{AdoptRequest, Attempt, Receipt, ReplicateResponse, SettleRequest, Settlement};
pub use attempt_set::{AttemptId, AttemptSet};
pub use columns::{pack_rows, unpack_rows};
pub use compare::{CompareRequest, CompareResponse, Comparison, LogProgress};
pub use nodes::{MemberFile, NodeReport, NodeStatus};
