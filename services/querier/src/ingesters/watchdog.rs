//! Tells a slow read from an ingester that hangs or is unreachable.
//!
//! A read may take minutes, so it has no short timeout. Instead, the watchdog probes the ingester while the read waits.

use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use futures_util::stream::try_unfold;
use larch_membership::Member;
use larch_ring::Roster;
use larch_rpc::{CallContext, CallError, CallStream, Transport, name_wait};
use larch_runtime::Env;
use larch_types::ErrorKind;

use crate::suspects::SuspectPeers;

/// Together they detect a failure within 3 s.
const PROBE_EVERY: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long reads avoid an ingester after such a failure. Meanwhile, its backups adopt the rows that it takes.
const SUSPECT_FOR: Duration = Duration::from_secs(15);

pub(crate) struct Watchdog {
    env: Env,
    transport: Arc<dyn Transport>,
    pub(super) suspects: SuspectPeers,
}

/// Names an ingester in errors.
pub(super) struct IngesterName<'a>(pub(super) &'a Member);

impl fmt::Display for IngesterName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the ingester {} at {}", self.0.process.name, self.0.address)
    }
}

impl Watchdog {
    pub(super) fn new(env: Env, transport: Arc<dyn Transport>) -> Self {
        Self { suspects: SuspectPeers::new(env.clone(), SUSPECT_FOR), env, transport }
    }

    /// Waits for a call as long as the ingester answers probes.
    pub(super) async fn watch<T>(
        &self,
        member: &Member,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let call = name_wait(IngesterName(member), call);
        match select(pin!(call), pin!(self.probe(member))).await {
            Either::Left((result, _)) => result,
            Either::Right((error, _)) => {
                self.suspects.add(member.node);
                Err(CallError::new(
                    ErrorKind::Unavailable,
                    format!("the ingester at {} does not answer: {error}", member.address),
                ))
            }
        }
    }

    /// An answer that breaks off fails the piece. The query-frontend repeats it, and the ingester is a suspect by then.
    pub(super) fn watch_stream<T: Send + 'static>(
        self: &Arc<Self>,
        member: &Member,
        stream: CallStream<T>,
    ) -> CallStream<T> {
        let parts =
            try_unfold((Arc::clone(self), member.clone(), stream), |(this, member, mut stream)| async move {
                let part = this.watch(&member, async { stream.next().await.transpose() }).await;
                if part.as_ref().is_err_and(|error| error.kind() == ErrorKind::Unavailable) {
                    this.suspects.add(member.node);
                }
                Ok(part?.map(|part| (part, (this, member, stream))))
            });
        parts.boxed()
    }

    /// Resolves with the first probe that fails.
    async fn probe(&self, member: &Member) -> CallError {
        loop {
            self.env.sleep(PROBE_EVERY).await;
            let context = CallContext::background(self.env.random.next_u128(), PROBE_TIMEOUT);
            if let Err(error) =
                self.transport.replica(&member.address).exchange(context, Roster::default()).await
            {
                return error;
            }
        }
    }
}
