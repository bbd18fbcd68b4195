//! Calls all ingesters that may hold rows, and makes sure that the answers are complete.

mod cluster;
mod deletes;
mod response;
mod watchdog;

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_membership::{Members, ServiceKind};
use larch_role::Host;
use larch_rpc::{CallError, Ingester, TenantContext, Transport, name_wait};
use larch_types::{ErrorKind, NodeId};

use cluster::{Cluster, ClusterRead};
use watchdog::IngesterName;

pub(crate) use response::Response;

pub(crate) struct Ingesters {
    members: Members,
    transport: Arc<dyn Transport>,
    /// `None` if the process runs alone.
    cluster: Option<Cluster>,
}

pub(crate) struct Answer<T> {
    pub(crate) node: NodeId,
    pub(crate) answer: T,
}

impl Ingesters {
    pub(crate) fn new(host: &Host) -> Self {
        let cluster = host.settings.has_cluster().then(|| Cluster::new(host));
        Self { cluster, ..Self::without_cluster(host.members.clone(), Arc::clone(&host.transport)) }
    }

    pub(crate) fn without_cluster(members: Members, transport: Arc<dyn Transport>) -> Self {
        Self { members, transport, cluster: None }
    }

    /// Returns answers that together contain or name every acknowledged row of the tenant.
    ///
    /// Call it before the planner. Rows move from ingesters to the catalog, never back. A plan that is made first
    /// misses a segment that is uploaded just after it, and the ingester no longer returns these rows.
    pub(crate) async fn ask<T: Response, F>(
        &self,
        context: &TenantContext,
        call: impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<Vec<Answer<T>>, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let answers = match &self.cluster {
            Some(cluster) => {
                let read = async { ClusterRead::begin(self, cluster, context).await?.run(&call).await };
                Box::pin(read).await?
            }
            None => {
                let mut answers = BTreeMap::new();
                for member in self.members.view().of(ServiceKind::Ingester) {
                    let answer = call(self.transport.ingester(&member.address));
                    answers.insert(member.node, name_wait(IngesterName(member), answer).await?);
                }
                answers
            }
        };
        if answers.is_empty() {
            return Err(unavailable("empty ring: there is no ingester to ask"));
        }
        Ok(answers.into_iter().map(|(node, answer)| Answer { node, answer }).collect())
    }
}

fn unavailable(text: impl ToString) -> CallError {
    CallError::new(ErrorKind::Unavailable, text.to_string())
}
