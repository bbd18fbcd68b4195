//! Other services of Larch that rulers call.

use std::sync::Arc;
use std::time::Duration;

use larch_membership::{Members, ServiceKind};
use larch_rpc::{CallContext, Deadline, TenantContext, Transport};
use larch_runtime::Env;
use larch_types::{Address, RequestId, TenantId};

#[derive(Clone)]
pub(crate) struct Services {
    pub(crate) env: Env,
    pub(crate) members: Members,
    pub(crate) transport: Arc<dyn Transport>,
    /// The address of this process, whose services are preferred.
    pub(crate) here: Address,
}

impl Services {
    /// Addresses of a service, in the order in which to try them.
    pub(crate) fn addresses(&self, kind: ServiceKind) -> Vec<Address> {
        let view = self.members.view();
        let mut addresses: Vec<Address> = view.active(kind).map(|member| member.address.clone()).collect();
        if !addresses.is_empty() {
            let first = self.env.random.below(addresses.len() as u64) as usize;
            addresses.rotate_left(first);
        }
        addresses.sort_by_key(|address| *address != self.here);
        addresses
    }

    /// The context of a new call.
    pub(crate) fn context(&self, tenant: &TenantId, deadline: Deadline) -> TenantContext {
        let random = &self.env.random;
        let request = RequestId::from_random(random.next_u64());
        let trace = CallContext::background(random.next_u128(), Duration::ZERO).trace;
        TenantContext { tenant: tenant.clone(), call: CallContext { request, trace, deadline } }
    }
}
