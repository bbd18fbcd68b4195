//! Cluster membership: the running services with their addresses, shared by gossip.
//!
//! Gossip tells which services are alive and where. Placement of keys on members is computed by `larch-ring`.
//!
//! A process publishes its own services and reads views of all. [`Gossip`] adds the services of other processes.
//!
//! ```
//! use larch_membership::{MemberState, Members, ServiceKind};
//! use larch_types::NodeId;
//!
//! let members = Members::default();
//! let node = NodeId::from_u128(1);
//! members.join(ServiceKind::Ingester, node, "10.0.0.7:9095".parse()?);
//! assert_eq!(members.view().active(ServiceKind::Ingester).count(), 1);
//!
//! // An ingester that leaves takes no pushes, but still answers queries.
//! members.publish(ServiceKind::Ingester, node, "10.0.0.7:9095".parse()?, MemberState::Leaving);
//! let view = members.view();
//! assert_eq!(view.active(ServiceKind::Ingester).count(), 0);
//! assert_eq!(view.alive(ServiceKind::Ingester).count(), 1);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod cipher;
mod fuzz;
mod gate;
mod gossip;
mod member;
mod members;
mod message;
mod record;
mod search;
mod seeds;
mod settings;
mod socket;
mod table;

pub use fuzz::{fuzz_gossip, gossip_examples};
pub use gossip::{Gossip, GossipOptions};
pub use member::{Heartbeat, Member, MemberState, ProcessInfo, ServiceKind};
pub use members::{Members, View};
pub use settings::{BUCKET_SECRET, MemberlistSettings};
