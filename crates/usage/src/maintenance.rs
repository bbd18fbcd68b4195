//! Verifies the stored usage, and copies it to another store.

use larch_runtime::Env;
use larch_store::{CopyTotals, Finding, Key, ObjectError, ObjectInfo, Problem, Store};

use crate::format::Damage;
use crate::objects::{Fetched, current, fetch, list_days};

/// Reads all objects with usage, and returns the damaged ones.
pub async fn check_usage(env: &Env, store: &Store) -> Result<Vec<Finding>, ObjectError> {
    let mut findings = Vec::new();
    for (day, objects) in list_days(store).await? {
        for (name, info) in current(&objects) {
            findings.extend(verify(env, store, name.key(day), info).await?.err());
        }
    }
    Ok(findings)
}

/// Copies the objects that `to` lacks, or has in an older or damaged form. It leaves out those that are damaged in `from`,
/// and returns them. It can be interrupted and repeated.
pub async fn copy_usage(
    env: &Env,
    (from, to): (&Store, &Store),
    totals: &mut CopyTotals,
) -> Result<Vec<Finding>, ObjectError> {
    let present = list_days(to).await?;
    let mut findings = Vec::new();
    for (day, objects) in list_days(from).await? {
        for (name, info) in current(&objects) {
            let (Fetched { key, bytes }, revision) = match verify(env, from, name.key(day), info).await? {
                Ok(intact) => intact,
                Err(finding) => {
                    findings.push(finding);
                    continue;
                }
            };
            if let Some(other) = present.get(&day).and_then(|objects| objects.get(&name))
                && verify(env, to, key.clone(), *other).await?.is_ok_and(|(_, other)| other >= revision)
            {
                totals.present += 1;
                continue;
            }
            to.put(&key, bytes.unwrap_or_default()).await?;
            totals.copied += 1;
            totals.copied_bytes += info.size;
        }
    }
    Ok(findings)
}

/// Returns an intact object with its revision.
async fn verify(
    env: &Env,
    store: &Store,
    key: Key,
    info: ObjectInfo,
) -> Result<Result<(Fetched, u64), Finding>, ObjectError> {
    let name = key.to_string();
    let object = fetch(store, key, info).await?;
    let decoded = env.compute(move || object.decode(None).map(|content| (object, content.revision))).await;
    let invalid = |problem: String| ObjectError::Document { key: name.clone(), problem };
    match decoded.map_err(|error| invalid(error.to_string()))? {
        Ok(intact) => Ok(Ok(intact)),
        Err(other @ Damage::Version(_)) => {
            Err(ObjectError::OtherFormat { key: name, problem: other.to_string() })
        }
        Err(damage) => {
            let text = format!("{damage}; restore it from a backup, or delete it and lose its usage");
            Ok(Err(Finding { object: name, problem: Problem::Corrupt(text) }))
        }
    }
}
