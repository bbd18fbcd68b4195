//! The values of SQL: their conversions, their order and their equality.
//!
//! A field has no declared type, so each value brings its own. Queriers and `larch-sql` both compare values, and a statement's
//! answer must not depend on which of them does. This crate must never depend on Arrow or DataFusion, which queriers do not link.

mod compare;
mod extreme;
mod number;
mod set;
mod time;
mod value;

pub use compare::{Rank, compare, equality_hash, equals, identity, spellings};
pub use extreme::Extreme;
pub use number::{Number, Sum};
pub use set::ValueSet;
pub use time::{Time, is_date};
pub use value::Value;
