//! Copies a tenant from a directory that no server uses any more to the store that replaces it.

use larch_runtime::Env;
use larch_telemetry::Registry;
use larch_types::TenantId;

use super::content::Finding;
use super::copy::{CopyTotals, Presence, copy_once};
use super::copy_plan::{CopyDirection, CopyPart, CopyRoute};
use super::marks::Mark;
use crate::catalog::{Catalog, MAX_FACT_BYTES};
use crate::deletes::{DELETES_LEASE, Deletes};
use crate::key::{DocumentKind, Folder, Key, parse_document_name};
use crate::listing::{ObjectError, list};
use crate::store::Store;

/// Adds the tenant's objects to those that `to` has, and can be interrupted and repeated. Returns the damaged objects of
/// `from`; the copy is complete only if there are none. `notify` is called after each object with rows.
///
/// Once `from` has [`Mark::Uploaded`], the rules and alerts of `to` are in use, so only rows and delete requests are added.
pub async fn upload_tenant(
    env: &Env,
    (from, to): (&Store, &Store),
    tenant: &TenantId,
    notify: &mut (dyn FnMut(CopyTotals) + Send),
) -> Result<Vec<Finding>, ObjectError> {
    let catalog = |store: &Store| Catalog::new(store.clone(), env.clone(), &Registry::default());
    let from_catalog = catalog(from);
    let to_catalog = catalog(to);
    let route = |direction, part| CopyRoute {
        from: (from, &from_catalog, tenant),
        to: (to, &to_catalog, tenant),
        direction,
        part,
    };
    let may_have_readers = !to.folders(&Folder::tenant(tenant)).await?.is_empty();
    let is_repeated = Mark::Uploaded.is_in(from).await?;

    // As for an archive, the rules of the source win: the target may have an older copy of them.
    let documents = route(CopyDirection::Archive, CopyPart::Documents);
    let presence = if is_repeated { Presence::UnlessNewDelete } else { Presence::Listed };
    let documents = copy_once(documents, presence, &mut |_| {}).await?;
    if !documents.findings.is_empty() {
        return Ok(documents.findings);
    }
    // The target's own log may have taken the numbers of these requests.
    let logged = Deletes::new(to.clone(), env.clone()).complete_log(tenant, &documents.requests).await?;
    if may_have_readers && logged + documents.totals.copied_deletes > 0 {
        env.sleep(DELETES_LEASE).await;
    }
    if !is_repeated {
        copy_alerts(from, to, tenant).await?;
    }

    // As in a restore, segments that the target has removed stay removed.
    let mut rows = copy_once(route(CopyDirection::Restore, CopyPart::Rows), Presence::Listed, notify).await?;
    rows.findings.retain(|finding| finding.problem.is_damage());
    Ok(rows.findings)
}

/// Archives leave out the states of alerts, which are of use only for an hour.
async fn copy_alerts(from: &Store, to: &Store, tenant: &TenantId) -> Result<(), ObjectError> {
    for object in list(from, &Folder::documents(tenant, DocumentKind::Alerts)).await? {
        let Some(parts) = parse_document_name(&object.name) else { continue };
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let key = Key::document(tenant, DocumentKind::Alerts, &parts).map_err(ObjectError::Name)?;
        to.put(&key, from.get(&key, MAX_FACT_BYTES).await?).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::Bytes;
    use larch_segment::{Effort, Provenance, Row, Segment, SegmentBuilder};
    use larch_testkit::sim::{SimStore, run};
    use larch_types::{FactId, NodeId, SegmentId, Timestamp};

    use super::*;
    use crate::backing::Backing;
    use crate::catalog::{NewSegment, SegmentPlace};
    use crate::segments::entry_of;
    use crate::store::StoreOptions;

    fn client(env: &Env, store: &SimStore) -> Store {
        let backing = Backing::other(Arc::new(store.clone()));
        Store::new(backing, StoreOptions::default(), env.clone(), &Registry::default())
    }

    fn catalog(env: &Env, store: &Store) -> Catalog {
        Catalog::new(store.clone(), env.clone(), &Registry::default())
    }

    /// Stores a segment with one row. Those with an odd id are embedded in their add.
    async fn add(env: &Env, store: &Store, tenant: &TenantId, id: u128) {
        let mut builder = SegmentBuilder::new();
        let stream = builder.stream(&r#"{app="a"}"#.parse().unwrap()).unwrap();
        let row = Row { timestamp: Timestamp::from_secs(1), line: b"line", metadata: &[], level: None };
        builder.push(stream, &row, None).unwrap();
        let uploader = NodeId::from_u128(9);
        let provenance = Provenance::fresh(SegmentId::from_u128(id), uploader);
        let bytes: Bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes.into();
        let entry =
            entry_of(&Segment::open(&bytes, bytes.len() as u64).unwrap(), bytes.len() as u64).unwrap();
        let partition = entry.partition;
        let is_embedded = id % 2 == 1;
        if !is_embedded {
            store.put(&Key::segment(tenant, partition, entry.id), bytes.clone()).await.unwrap();
        }
        let new = vec![NewSegment { entry, embedded_bytes: is_embedded.then_some(bytes) }];
        let last = env.clock.monotonic().plus(Duration::from_secs(60));
        catalog(env, store).add(tenant, partition, FactId::from_u128(id), new, last).await.unwrap();
    }

    #[test]
    fn an_upload_resumes_after_each_request_and_keeps_the_rows_of_the_target() {
        for calls in 0.. {
            let (was_cut, _) = run(calls, async |world| {
                let env = &world.env;
                let tenant = "t".parse().unwrap();
                let from = client(env, &SimStore::new(env.clone()));
                let to = client(env, &world.store);
                for (store, id) in [(&from, 1), (&from, 2), (&from, 4), (&to, 5), (&to, 6)] {
                    add(env, store, &tenant, id).await;
                }
                world.fuse.blow_after(calls);
                let was_cut = upload_tenant(env, (&from, &to), &tenant, &mut |_| {}).await.is_err();
                world.fuse.reset();
                assert_eq!(upload_tenant(env, (&from, &to), &tenant, &mut |_| {}).await.unwrap(), []);

                let day = "19700101".parse().unwrap();
                let view = catalog(env, &to).view(&tenant, day, Duration::ZERO).await.unwrap();
                let mut ids: Vec<u128> = view.segments().map(|entry| entry.id.as_u128()).collect();
                ids.sort_unstable();
                assert_eq!((ids, view.missing().len()), (vec![1, 2, 4, 5, 6], 0), "after {calls} calls");
                for entry in view.segments() {
                    to.head(&SegmentPlace::of(&tenant, entry).key).await.unwrap();
                }
                was_cut
            });
            if !was_cut {
                assert!(calls > 10);
                break;
            }
        }
    }
}
