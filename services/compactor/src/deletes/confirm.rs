//! Makes sure that all readers know a new delete request before it is accepted.

use std::num::NonZeroU32;
use std::time::Duration;

use futures_util::future::join_all;
use larch_membership::{Member, ServiceKind};
use larch_proto::{AccessPolicy, CountedLabels, HistogramRequest, PlanEstimateRequest, PlanScope, Selection};
use larch_role::Host;
use larch_rpc::{CallContext, CallError, Deadline, TenantContext};
use larch_types::{Address, DeleteRequestId, RequestId, TenantId, Timestamp, TraceContext};

/// Time for one try. Readers load the request from the store. All tries together stay below 15 s.
const TIMEOUT: Duration = Duration::from_secs(3);
const TRIES: u32 = 3;
const BETWEEN_TRIES: Duration = Duration::from_secs(1);

/// Returns the readers that did not confirm the request. They may show its rows for a few more minutes.
pub(super) async fn confirm(host: &Host, tenant: &TenantId, id: DeleteRequestId) -> Vec<Address> {
    let mut missing = Vec::new();
    for number in 0..TRIES {
        if number > 0 {
            host.env.sleep(BETWEEN_TRIES).await;
        }
        // Services of this process share what it knows. Members that left do not read any more.
        let view = host.members.view();
        let readers =
            [ServiceKind::Ingester, ServiceKind::Planner].into_iter().flat_map(|kind| view.alive(kind));
        let others: Vec<&Member> = readers.filter(|member| member.address != host.here).collect();
        let calls = others.iter().map(|member| ask(host, tenant, id, member));
        let answers = join_all(calls).await;
        let failed = others.iter().zip(answers).filter(|(_, answer)| answer.is_err());
        missing = failed.map(|(member, _)| member.address.clone()).collect();
        if missing.is_empty() {
            break;
        }
    }
    // One process can have both services.
    missing.sort();
    missing.dedup();
    missing
}

/// Reads nothing, but names the request. A reader that does not know it has to load it first.
async fn ask(host: &Host, tenant: &TenantId, id: DeleteRequestId, member: &Member) -> Result<(), CallError> {
    let nothing = Selection {
        any_of: Vec::new(),
        policy: AccessPolicy::Unrestricted,
        start: Timestamp::EPOCH,
        end: Timestamp::EPOCH,
        shard: None,
    };
    let context = context(host, tenant);
    let deletes_known = vec![id];
    if member.kind == ServiceKind::Planner {
        let announced = Vec::new();
        let max_view_age = larch_store::MAX_VIEW_AGE;
        let scope = PlanScope { selection: nothing, announced, max_view_age, deletes_known };
        let planner = host.transport.planner(&member.address);
        return planner.estimate(context, PlanEstimateRequest { scope, needles: Vec::new() }).await.map(drop);
    }
    let request = HistogramRequest {
        selection: nothing,
        minutes_per_cell: NonZeroU32::MIN,
        deletes_known,
        labels: CountedLabels::default(),
    };
    host.transport.ingester(&member.address).histogram(context, request).await.map(drop)
}

fn context(host: &Host, tenant: &TenantId) -> TenantContext {
    let random = host.env.random.next_u128();
    #[expect(clippy::expect_used, reason = "neither id is 0")]
    let trace = TraceContext::new(random | 1, (random >> 64) as u64 | 1, 0).expect("a trace context");
    let request = RequestId::from_random(random as u64);
    TenantContext {
        tenant: tenant.clone(),
        call: CallContext { request, trace, deadline: Deadline::after(TIMEOUT) },
    }
}
