//! Copies a tenant to another store, for archives, and back.
//!
//! Objects that the other store has are skipped, so a copy can be interrupted and repeated. Every object is verified on
//! its way. A damaged one is reported and left out, and the copy continues.

use std::collections::HashMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_types::DeleteRequestId;

use super::content::{Content, Finding, Problem};
use super::copy_plan::{CopyDirection, CopyPart, CopyPlan, CopyRoute, Object, plan_copy};
use crate::deletes::DeleteDocument;
use crate::key::Folder;
use crate::listing::{ObjectError, list};
use crate::store::ListedObject;

/// Each object is in memory while it is verified. Merged segments have up to 64 MiB.
const PARALLEL_COPIES: usize = 4;

/// Objects may be folded or swept right before they are pinned. Then the copy starts again.
const MAX_PASSES: u32 = 3;

/// The objects of one copy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CopyTotals {
    pub copied: u64,
    pub copied_bytes: u64,
    /// Copied documents of delete requests.
    pub copied_deletes: u64,
    /// Objects that the other store had already.
    pub present: u64,
    /// Objects that are not examined yet.
    pub remaining: u64,
}

/// The result of a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CopyReport {
    pub totals: CopyTotals,
    /// Damaged objects of the source, which were not copied. Sorted by name.
    pub findings: Vec<Finding>,
    /// The delete requests of the source, copied or not.
    pub requests: Vec<DeleteRequestId>,
}

/// When an object of the target counts as present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// If the listing shows it. Then a repeated copy reads almost nothing.
    Listed,
    /// If it is intact.
    Verified,
    /// Always, unless it is a document of a delete request that the listing lacks.
    UnlessNewDelete,
}

enum Outcome {
    Present,
    Copied { bytes: u64, is_delete: bool },
    Damaged(Finding),
}

/// Copies one part of a tenant. `notify` is called after each object. The caller pins the source of an archive.
pub async fn copy_tenant(
    route: CopyRoute<'_>,
    notify: &mut (dyn FnMut(CopyTotals) + Send),
) -> Result<CopyReport, ObjectError> {
    let presence = match route.direction {
        CopyDirection::Archive => Presence::Listed,
        CopyDirection::Restore => Presence::Verified,
    };
    let mut report = copy_once(route, presence, notify).await?;
    for _ in 1..MAX_PASSES {
        let has_missing = report.findings.iter().any(|finding| finding.problem == Problem::Missing);
        if !has_missing || route.direction == CopyDirection::Restore {
            break;
        }
        let CopyReport { totals, findings, .. } = copy_once(route, presence, notify).await?;
        report.totals.copied += totals.copied;
        report.totals.copied_bytes += totals.copied_bytes;
        if std::mem::replace(&mut report.findings, findings) == report.findings {
            break;
        }
    }
    Ok(report)
}

pub(super) async fn copy_once(
    route: CopyRoute<'_>,
    presence: Presence,
    notify: &mut (dyn FnMut(CopyTotals) + Send),
) -> Result<CopyReport, ObjectError> {
    let (to, _, target) = route.to;
    let CopyPlan { batches, obsolete, mut findings } = plan_copy(route).await?;
    let mut sizes: HashMap<String, u64> = HashMap::new();
    for ListedObject { name, info } in list(to, &Folder::tenant(target)).await? {
        sizes.insert(name, info.size);
    }
    let mut totals =
        CopyTotals { remaining: batches.iter().flatten().count() as u64, ..CopyTotals::default() };
    for objects in &batches {
        let copy = |object| copy_object(route, presence, object, &sizes);
        let calls: Vec<_> = objects.iter().map(copy).collect();
        let mut running = stream::iter(calls).buffer_unordered(PARALLEL_COPIES);
        while let Some(outcome) = running.try_next().await? {
            match outcome {
                Outcome::Present => totals.present += 1,
                Outcome::Copied { bytes, is_delete } => {
                    totals.copied += 1;
                    totals.copied_bytes += bytes;
                    totals.copied_deletes += u64::from(is_delete);
                }
                Outcome::Damaged(finding) => findings.push(finding),
            }
            totals.remaining -= 1;
            notify(totals);
        }
    }
    for key in obsolete {
        to.delete(&key).await?;
    }
    findings.sort_by(|one, other| one.object.cmp(&other.object));
    let request = |object: &Object| match object.content {
        Content::Delete(DeleteDocument::Request(id)) => Some(id),
        _ => None,
    };
    Ok(CopyReport { totals, findings, requests: batches.iter().flatten().filter_map(request).collect() })
}

/// `sizes` has the objects of the target.
async fn copy_object(
    route: CopyRoute<'_>,
    presence: Presence,
    object: &Object,
    sizes: &HashMap<String, u64>,
) -> Result<Outcome, ObjectError> {
    let (from, ..) = route.from;
    let (to, ..) = route.to;
    let is_present = match (sizes.get(object.to.name()), presence, route.part) {
        (size, Presence::UnlessNewDelete, _) => size.is_some() || !object.to.name().starts_with("deletes/"),
        (None, ..) => false,
        (Some(_), Presence::Verified, _) => object.content.read(to, &object.to).await?.is_ok(),
        (Some(size), Presence::Listed, CopyPart::Rows) => *size == object.size,
        // An edited rule can have the same size.
        (Some(_), Presence::Listed, CopyPart::Documents) => object.to.name().starts_with("deletes/"),
    };
    if is_present {
        return Ok(Outcome::Present);
    }
    let problem = match object.content.read(from, &object.from).await {
        Ok(Ok(bytes)) => {
            let size = bytes.len() as u64;
            to.put(&object.to, bytes).await?;
            return Ok(Outcome::Copied {
                bytes: size,
                is_delete: matches!(object.content, Content::Delete(_)),
            });
        }
        Ok(Err(problem)) => problem,
        // A bad sector, or an archived object.
        Err(ObjectError::Store(error)) if !error.failure().is_transient() => {
            Problem::Corrupt(error.to_string())
        }
        Err(error) => return Err(error),
    };
    Ok(Outcome::Damaged(Finding { object: object.from.to_string(), problem }))
}
