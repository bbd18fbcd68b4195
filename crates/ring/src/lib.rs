//! Placement: maps keys to the members that own them, and tells which ingesters a query needs.
//!
//! The result depends only on the arguments. `larch-membership` provides the list of members.

mod ring;
mod roster;
mod settings;
mod shard;

pub use ring::{MemberShare, Ring};
pub use roster::{NodeInfo, NodeState, Roster, RosterEntry, quorum};
pub use settings::RingSettings;
pub use shard::{Candidate, shuffle_shard};
