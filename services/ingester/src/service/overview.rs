//! The ingester's part of the overview of its process. It is empty during the replay.

use std::sync::Arc;

use larch_proto::Uploads;
use larch_role::OverviewPart;

use super::IngesterService;
use crate::ingester::Ingester;

pub(crate) fn overview(service: &Arc<IngesterService>) -> OverviewPart {
    let service = Arc::downgrade(service);
    Box::new(move |request, response| {
        let Some(service) = service.upgrade() else { return };
        let Ok(ingester) = service.ingester() else { return };
        let tenants = &ingester.shared.tenants;
        if request.lists_tenants {
            response.tenants = tenants.all().iter().map(|tenant| tenant.id.to_string()).collect();
        }
        if let Some(tenant) = request.tenant.as_ref().and_then(|id| tenants.find(id)) {
            response.active_streams = tenant.streams.counts().active as u64;
        }
        // This visits the files of all tenants, so the requests that a tenant can cause go without it.
        if request.tenant.is_none() && !request.lists_tenants {
            response.uploads = Some(uploads(ingester));
        }
    })
}

fn uploads(ingester: &Ingester) -> Uploads {
    let shared = &ingester.shared;
    let files = shared.tenants.all().into_iter().flat_map(|tenant| tenant.rows.files());
    let waiting_since: Vec<_> = files.map(|file| file.since).collect();
    let now = shared.env.clock.monotonic();
    Uploads {
        waiting: waiting_since.len() as u64,
        waiting_bytes: shared.capacity.disk.waiting(),
        oldest_seconds: waiting_since.iter().min().map_or(0, |since| now.since(*since).as_secs()),
        is_failing: shared.capacity.disk.has_upload_failure(),
    }
}
