//! Moves reads with costly selectors or filters off the async threads, where they would delay all pushes.

use futures_util::stream::{StreamExt, unfold};
use larch_rpc::{CallError, StreamResponse};
use larch_runtime::{Env, ReadThreads};
use larch_types::{ErrorKind, TenantId};

#[derive(Clone)]
pub(crate) struct CostlyReads(ReadThreads);

impl CostlyReads {
    pub(crate) fn new(env: &Env) -> Self {
        Self(ReadThreads::new(env))
    }

    pub(crate) async fn run<T: Send + 'static>(
        &self,
        tenant: &TenantId,
        is_costly: bool,
        read: impl Future<Output = Result<T, CallError>> + Send + 'static,
    ) -> Result<T, CallError> {
        let done = self.0.run(tenant, || is_costly, read).await;
        done.map_err(|_| {
            CallError::new(ErrorKind::Internal, "reading rows failed; the ingester's log has details")
        })?
    }

    /// Like [`CostlyReads::run`], also for each message of the response.
    pub(crate) async fn stream<H: Send + 'static, T: Send + 'static>(
        &self,
        tenant: TenantId,
        is_costly: bool,
        read: impl Future<Output = Result<StreamResponse<H, T>, CallError>> + Send + 'static,
    ) -> Result<StreamResponse<H, T>, CallError> {
        let StreamResponse { head, body } = self.run(&tenant, is_costly, read).await?;
        if !is_costly {
            return Ok(StreamResponse { head, body });
        }
        let messages = unfold(Some((self.clone(), tenant, body)), |state| async move {
            let (reads, tenant, mut body) = state?;
            let next = async move { Ok((body.next().await, body)) };
            let next = reads.run(&tenant, true, next).await;
            match next {
                Ok((message, body)) => Some((message?, Some((reads, tenant, body)))),
                Err(error) => Some((Err(error), None)),
            }
        });
        Ok(StreamResponse { head, body: messages.boxed() })
    }
}
