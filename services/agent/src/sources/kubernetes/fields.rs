//! Reads the metadata and the times of pods and events.
//!
//! One object that cannot be read fails its whole list. The types of `k8s_openapi` refuse the last day of the year 9999, which
//! Kubernetes accepts from the author of any object.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{OwnerReference, Time};
use kube::api::ObjectMeta;
use serde::{Deserialize, Deserializer};

/// Leaves out `managedFields`, which is large, and has times of the author's choice.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct UsedMetadata {
    namespace: Option<String>,
    name: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    #[serde(default, deserialize_with = "read_time")]
    creation_timestamp: Option<Time>,
    labels: Option<BTreeMap<String, String>>,
    annotations: Option<BTreeMap<String, String>>,
    owner_references: Option<Vec<OwnerReference>>,
}

pub(super) fn read_metadata<'de, D: Deserializer<'de>>(input: D) -> Result<ObjectMeta, D::Error> {
    let used = UsedMetadata::deserialize(input)?;
    Ok(ObjectMeta {
        namespace: used.namespace,
        name: used.name,
        uid: used.uid,
        resource_version: used.resource_version,
        creation_timestamp: used.creation_timestamp,
        labels: used.labels,
        annotations: used.annotations,
        owner_references: used.owner_references,
        ..ObjectMeta::default()
    })
}

/// A time that no line can have counts as missing.
pub(super) fn read_time<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Time>, D::Error> {
    let time = Option::<String>::deserialize(input)?.and_then(|text| text.parse().ok()).map(Time);
    Ok(time.filter(|time| i64::try_from(time.0.as_nanosecond()).is_ok()))
}
