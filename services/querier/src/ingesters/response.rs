//! The parts of an ingester's response that a read of the cluster inspects.

use std::sync::Arc;

use larch_membership::Member;
use larch_proto::{Estimate, ReadHead};
use larch_rpc::StreamResponse;

use super::watchdog::Watchdog;

/// The response of an ingester.
pub(crate) trait Response {
    fn head(&mut self) -> Option<&mut ReadHead>;

    /// Makes the rest of the response fail if the ingester stops answering.
    fn watched(self, watchdog: &Arc<Watchdog>, member: &Member) -> Self;
}

impl<B: Send + 'static> Response for StreamResponse<ReadHead, B> {
    fn head(&mut self) -> Option<&mut ReadHead> {
        Some(&mut self.head)
    }

    fn watched(self, watchdog: &Arc<Watchdog>, member: &Member) -> Self {
        Self { head: self.head, body: watchdog.watch_stream(member, self.body) }
    }
}

/// An estimate has no head, so it may leave out ingesters that have just joined.
impl Response for Estimate {
    fn head(&mut self) -> Option<&mut ReadHead> {
        None
    }

    fn watched(self, _: &Arc<Watchdog>, _: &Member) -> Self {
        self
    }
}
