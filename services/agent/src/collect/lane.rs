//! The parts that all tracks of one job and one client share.
//!
//! Each client reads the files for itself, so one that is down never holds up another.

use std::sync::Arc;

use larch_pipeline::Pipeline;
use larch_types::{Monotonic, Timestamp};

use super::flow::{Flow, Inspector};
use crate::files::{Claims, Disk, Format, Surroundings};
use crate::intake::Board;
use crate::ledger::{Page, TrackKey};
use crate::metrics::Metrics;

/// One entry of `scrape_configs`, as the collector sees it.
pub(crate) struct JobSetup {
    pub(crate) name: Arc<str>,
    /// One for each client. Only the first counts into the exported metrics.
    pub(crate) pipelines: Vec<Arc<Pipeline>>,
    pub(crate) format: Format,
    /// Whether files get the label `service_name` from their path.
    pub(crate) names_services: bool,
    /// Whether the files from before the start are read from their end.
    pub(crate) tails_from_end: bool,
    /// Whether a new path also gets all files that were rotated from it. Those of a pod are few, and are its log.
    pub(crate) reads_all_rotated: bool,
}

pub(super) struct ClientLane {
    pub(super) job: Arc<JobSetup>,
    /// Index of the client, and its name in the ledger.
    pub(super) client: usize,
    pub(super) client_key: String,
    pub(super) claims: Claims,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) board: Board,
    pub(super) metrics: Metrics,
    pub(super) inspector: Option<Inspector>,
}

/// The clocks at the start of a turn.
#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    pub(super) now: Monotonic,
    pub(super) time: Timestamp,
}

impl ClientLane {
    /// Whether its tracks report what all clients have in common.
    pub(super) fn is_first(&self) -> bool {
        self.client == 0
    }

    pub(super) fn owns(&self, key: &TrackKey) -> bool {
        *key.job == *self.job.name && key.client == self.client_key
    }

    pub(super) fn new_flow(&self, id: u64, is_feed: bool, name: &[u8]) -> Flow {
        let job = self.job.name.to_string();
        let client = self.client_key.clone();
        let key = TrackKey { job, client, is_feed, name: name.to_vec() };
        self.restore_flow(Page { id, key: Some(key), ..Page::default() })
    }

    pub(super) fn restore_flow(&self, page: Page) -> Flow {
        Flow::restore(page, &self.job.pipelines[self.client], self.inspector.as_ref())
    }

    pub(super) fn surroundings(&self, Moment { now, time }: Moment) -> Surroundings<'_> {
        Surroundings { disk: &*self.disk, format: &self.job.format, claims: &self.claims, now, time }
    }
}
