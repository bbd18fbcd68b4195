//! The parts of an event that its line needs.

use k8s_openapi::api::core::v1::{EventSource, ObjectReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::{Metadata, NamespaceResourceScope, Resource};
use kube::api::ObjectMeta;
use serde::Deserialize;

use super::fields::{read_metadata, read_time};

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Event {
    #[serde(deserialize_with = "read_metadata")]
    pub(super) metadata: ObjectMeta,
    pub(super) involved_object: ObjectReference,
    pub(super) action: Option<String>,
    pub(super) reporting_instance: Option<String>,
    pub(super) reporting_component: Option<String>,
    pub(super) source: Option<EventSource>,
    pub(super) reason: Option<String>,
    #[serde(rename = "type")]
    pub(super) type_: Option<String>,
    pub(super) message: Option<String>,
    pub(super) count: Option<i32>,
    pub(super) series: Option<Series>,
    #[serde(deserialize_with = "read_time")]
    pub(super) last_timestamp: Option<Time>,
    #[serde(deserialize_with = "read_time")]
    pub(super) event_time: Option<Time>,
}

/// Newer reporters count the occurrences here.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Series {
    pub(super) count: Option<i32>,
    #[serde(deserialize_with = "read_time")]
    pub(super) last_observed_time: Option<Time>,
}

impl Resource for Event {
    const API_VERSION: &'static str = "v1";
    const GROUP: &'static str = "";
    const KIND: &'static str = "Event";
    const VERSION: &'static str = "v1";
    const URL_PATH_SEGMENT: &'static str = "events";
    type Scope = NamespaceResourceScope;
}

impl Metadata for Event {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
