//! Cluster membership: the running services with their addresses, shared by gossip.
//!
//! Gossip tells which services are alive and where. Placement of keys on members is computed by `larch-ring`.

mod fuzz;
mod gate;
mod gossip;
mod member;
mod members;
mod message;
mod record;
mod seal;
mod search;
mod seeds;
mod settings;
mod socket;
mod table;

pub use fuzz::{fuzz_gossip, gossip_examples};
pub use gossip::{Gossip, GossipOptions};
pub use member::{Heartbeat, Member, MemberState, ProcessInfo, ServiceKind};
pub use members::{Members, View};
pub use settings::{BUCKET_SECRET, MemberlistSettings, NO_SECRET};
