//! Placement: maps keys to the members that own them, and tells which ingesters a query needs.
//!
//! The result depends only on the arguments. `larch-membership` provides the list of members.
//!
//! Three zones keep every row, so a query can do without one of them:
//!
//! ```
//! use std::collections::BTreeSet;
//! use larch_ring::{Candidate, NodeInfo, Roster, RosterState, shuffle_shard};
//! use larch_types::NodeId;
//!
//! let nodes = [(1, "a"), (2, "b"), (3, "c")].map(|(id, zone)| Candidate { node: NodeId::from_u128(id), zone });
//! let sets = shuffle_shard(&"acme".parse()?, &nodes, 1, 3);
//! let [primary, backup, _] = sets[0][..] else { panic!("one replica in each zone") };
//!
//! let mut roster = Roster::default();
//! for Candidate { node, zone } in nodes {
//!     let info = NodeInfo { name: String::new(), zone: zone.to_owned(), replication_factor: 3 };
//!     roster.add(node, RosterState::Registered, &info);
//! }
//! assert!(roster.can_spare(&BTreeSet::from([primary])));
//! assert!(!roster.can_spare(&BTreeSet::from([primary, backup])));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod ring;
mod roster;
mod settings;
mod shard;

pub use ring::{MemberShare, Ring};
pub use roster::{NodeInfo, Roster, RosterEntry, RosterState, quorum};
pub use settings::RingSettings;
pub use shard::{Candidate, shuffle_shard};
