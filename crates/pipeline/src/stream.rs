//! Labels that many lines share.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use larch_types::{Labels, write_canonical};
use xxhash_rust::xxh3::xxh3_128;

pub(crate) const TENANT_LABEL: &str = "__tenant_id__";

/// A set of labels with the texts that a push needs, which are built once.
#[derive(Debug, PartialEq, Eq)]
pub struct Stream {
    id: u128,
    labels: Labels,
    text: String,
}

impl Stream {
    pub fn new(labels: Labels) -> Arc<Self> {
        let mut text = String::new();
        let public = labels.iter().filter(|label| !label.name.starts_with("__"));
        write_canonical(&mut text, public.map(|label| (&*label.name, &*label.value)));
        Arc::new(Self { id: xxh3_128(labels.canonical().as_bytes()), labels, text })
    }

    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Text such as `{app="shop"}`, without the labels whose names start with `__`.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The value of the label `__tenant_id__`.
    pub fn tenant(&self) -> Option<&str> {
        self.labels.get(TENANT_LABEL)
    }

    /// A hash of all labels, including the tenant. It is the same in every process.
    pub fn id(&self) -> u128 {
        self.id
    }
}

impl Hash for Stream {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id.hash(state);
    }
}
