//! Roles describe their current work, and any process collects these descriptions from the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use larch_membership::{Member, ServiceKind};
use larch_proto::{OverviewRequest, OverviewResponse};
use larch_rpc::{CallContext, CallError, Overviews};
use larch_types::Address;

use crate::host::Host;

/// A person waits for the answer, and processes give it from memory.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Fills in the fields of one role. It must not wait.
pub type OverviewPart = Box<dyn Fn(&OverviewRequest, &mut OverviewResponse) + Send + Sync>;

/// Answers for all roles of a process.
pub struct ProcessOverview(pub Vec<OverviewPart>);

/// A process that was asked, and its answer.
pub struct MemberOverview {
    /// Its services of the kinds that were asked for. Never empty.
    pub services: Vec<Member>,
    pub answer: Result<OverviewResponse, CallError>,
}

#[async_trait]
impl Overviews for ProcessOverview {
    async fn overview(
        &self,
        _: CallContext,
        request: OverviewRequest,
    ) -> Result<OverviewResponse, CallError> {
        let mut response = OverviewResponse::default();
        for fill in &self.0 {
            fill(&request, &mut response);
        }
        Ok(response)
    }
}

impl MemberOverview {
    /// A sentence for the user if the process has not answered.
    pub fn warning(&self) -> Option<String> {
        let error = self.answer.as_ref().err()?;
        let roles: Vec<&str> = self.services.iter().map(|service| service.kind.role()).collect();
        // Tenants read this, so it names no host.
        Some(format!("a process ({}) did not answer: {}", roles.join(", "), error.kind().name()))
    }
}

impl Host {
    /// Asks each process that runs one of these services, all at the same time.
    pub async fn overviews(&self, kinds: &[ServiceKind], request: &OverviewRequest) -> Vec<MemberOverview> {
        let mut processes: BTreeMap<Address, Vec<Member>> = BTreeMap::new();
        let view = self.members.view();
        for kind in kinds {
            for member in view.of(*kind) {
                processes.entry(member.address.clone()).or_default().push(member.clone());
            }
        }
        let calls =
            processes.into_iter().map(|(address, services)| {
                let context = CallContext::background(self.env.random.next_u128(), CALL_TIMEOUT);
                let process = self.transport.overviews(&address);
                async move {
                    MemberOverview { services, answer: process.overview(context, request.clone()).await }
                }
            });
        join_all(calls).await
    }
}
