//! Finds all tenants that have rows.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join;
use larch_membership::ServiceKind;
use larch_proto::OverviewRequest;
use larch_role::Host;
use larch_types::TenantId;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use crate::grant::exact_tenant;

/// As long as the ingesters may take.
const LISTING_TIME: Duration = Duration::from_secs(3);

#[derive(Default, Clone)]
pub(crate) struct TenantList {
    pub(crate) tenants: BTreeSet<TenantId>,
    /// Whether the caller may also name other tenants.
    pub(crate) is_open: bool,
    pub(crate) warnings: Vec<String>,
}

/// The listing that is under way. Its route has no limit on requests in flight, so all callers share it.
#[derive(Default)]
pub(crate) struct SharedListing(Mutex<Weak<OnceCell<TenantList>>>);

impl SharedListing {
    /// Runs `find` unless a listing is under way.
    pub(crate) async fn get(&self, find: impl Future<Output = TenantList>) -> TenantList {
        let listing = {
            let mut current = self.0.lock();
            let listing = current.upgrade().filter(|listing| !listing.initialized()).unwrap_or_default();
            *current = Arc::downgrade(&listing);
            listing
        };
        Box::pin(listing.get_or_init(|| find)).await.clone()
    }
}

/// The rows of a new tenant are only in the memory of ingesters.
pub(crate) async fn find_tenants(host: &Host) -> TenantList {
    let request = OverviewRequest { tenant: None, lists_tenants: true };
    let stored = tokio::time::timeout(LISTING_TIME, host.catalog.tenants());
    let (stored, ingesters) =
        Box::pin(join(stored, host.overviews(&[ServiceKind::Ingester], &request))).await;
    let mut list = TenantList { is_open: true, ..TenantList::default() };
    match stored {
        Ok(Ok(tenants)) => list.tenants.extend(tenants),
        Ok(Err(_)) | Err(_) => list.warnings.push("the object store did not list its tenants".to_owned()),
    }
    for ingester in &ingesters {
        list.warnings.extend(ingester.warning());
        let names = ingester.answer.iter().flat_map(|answer| &answer.tenants);
        list.tenants.extend(names.filter_map(|name| exact_tenant(name).ok()));
    }
    list
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn find(name: &str) -> TenantList {
        tokio::task::yield_now().await;
        TenantList { warnings: vec![name.to_owned()], ..TenantList::default() }
    }

    #[tokio::test]
    async fn callers_share_a_listing_only_while_it_runs() {
        let shared = SharedListing::default();
        let (first, second) = join(shared.get(find("first")), shared.get(find("second"))).await;
        let later = shared.get(find("later")).await;
        assert_eq!([first.warnings, second.warnings, later.warnings].concat(), ["first", "first", "later"]);
    }
}
