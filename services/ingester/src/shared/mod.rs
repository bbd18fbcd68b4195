//! The state that the parts of the ingester share: the node's id, its log, the limits on memory and disk, and the
//! tenants.

pub(crate) mod capacity;
pub(crate) mod log;
pub(crate) mod node;

use std::sync::Arc;

use larch_runtime::{Env, Scope};

use crate::seal::Sealer;
use crate::segment_file::SegmentFiles;
use crate::tenants::Tenants;
use capacity::Capacity;
use log::IngesterLog;
use node::Node;

pub(crate) struct Shared {
    pub(crate) env: Env,
    pub(crate) node: Node,
    pub(crate) tenants: Arc<Tenants>,
    pub(crate) log: Arc<IngesterLog>,
    pub(crate) files: Arc<SegmentFiles>,
    pub(crate) capacity: Capacity,
    pub(crate) sealer: Sealer,
}

/// Runs a task, and drops it at any of its awaits when the scope is cancelled.
pub(crate) fn spawn_until_cancelled(
    scope: &Scope,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    let inner = scope.clone();
    let task = Box::pin(task);
    scope.spawn(name, async move {
        inner.until_cancelled(task).await;
    });
}
