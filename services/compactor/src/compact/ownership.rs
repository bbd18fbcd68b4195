//! Divides tenants and days among the compactors.
//!
//! Each tenant has one owner. The days of a large tenant rotate through all compactors, in the order of the ring:
//!
//! ```text
//!                              Mon  Tue  Wed  Thu
//! merges and retention          a    b    c    a
//! delete requests               a    a    a    a      a owns the tenant
//! ```
//!
//! Delete requests stay with the owner, so their reports never rely on the word of another compactor. While compactors
//! disagree about their members, a day has two of them or none. The first stores rows twice until the next merge, and the
//! second delays work.

use larch_membership::ServiceKind;
use larch_proto::Partition;
use larch_ring::Ring;
use larch_types::{ByteSize, NodeId, RingKey, Span, TenantId};

use super::CompactContext;

/// Stored size from which a tenant is large. One core merges so much in less than half an hour. For smaller tenants, help is
/// not worth a listing by each compactor in each round.
pub(crate) const LARGE_TENANT: ByteSize = ByteSize::gib(10);

/// The parts of a tenant that belong to this compactor.
pub(super) struct Ownership {
    node: NodeId,
    /// All compactors, beginning with the owner of the tenant. Empty until one has joined.
    compactors: Vec<NodeId>,
}

/// The work of this compactor on one day.
#[derive(Debug, Clone, Copy, Hash)]
pub(super) struct Duties {
    /// It merges segments and applies retention.
    pub(super) owns_day: bool,
    /// It applies delete requests.
    pub(super) owns_tenant: bool,
}

impl Ownership {
    pub(super) fn of(context: &CompactContext, tenant: &TenantId) -> Self {
        let view = context.members.view();
        let ring = Ring::new(view.active(ServiceKind::Compactor).map(|member| member.node));
        let compactors = ring.replicas(RingKey::of(tenant, "", None), usize::MAX);
        Self { node: context.node, compactors }
    }

    pub(super) fn owns_tenant(&self) -> bool {
        self.compactors.first().is_none_or(|owner| *owner == self.node)
    }

    pub(super) fn duties(&self, partition: Partition, is_large: bool) -> Duties {
        let owns_tenant = self.owns_tenant();
        let owns_day = match partition {
            Partition::Day(day) if is_large && !self.compactors.is_empty() => {
                let number = day.start().nanos().div_euclid(Span::from_days(1).nanos());
                self.compactors[number.rem_euclid(self.compactors.len() as i64) as usize] == self.node
            }
            Partition::Day(_) | Partition::Wide => owns_tenant,
        };
        Duties { owns_day, owns_tenant }
    }
}
