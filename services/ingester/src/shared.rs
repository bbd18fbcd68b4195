//! The state that the five parts of the ingester share.

use std::sync::Arc;

use larch_runtime::Env;

use crate::capacity::Capacity;
use crate::log::IngesterLog;
use crate::node::Node;
use crate::seal::Sealer;
use crate::segment_file::SegmentFiles;
use crate::tenants::Tenants;

pub(crate) struct Shared {
    pub(crate) env: Env,
    pub(crate) node: Node,
    pub(crate) tenants: Arc<Tenants>,
    pub(crate) log: Arc<IngesterLog>,
    pub(crate) files: Arc<SegmentFiles>,
    pub(crate) capacity: Capacity,
    pub(crate) sealer: Sealer,
}
