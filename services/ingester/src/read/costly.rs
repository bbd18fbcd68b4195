//! Moves reads with costly selectors or filters off the async threads, where they would delay all pushes.

use futures_util::stream::{StreamExt, unfold};
use larch_logql::needs_automaton;
use larch_proto::{NeedleGroup, Selection};
use larch_rpc::{CallError, StreamResponse};
use larch_runtime::{Env, ReadThreads};
use larch_types::{ErrorKind, TenantId};

/// Each matcher or needle is another pass over labels or lines. Handwritten queries have a few.
const MAX_CHEAP_TERMS: usize = 32;

/// A longer regex may take more than a millisecond to parse.
const MAX_CHEAP_BYTES: usize = 2 << 10;

#[derive(Clone)]
pub(crate) struct CostlyReads(ReadThreads);

/// Whether compiling and applying the selection and the needles may take much longer than reading the rows.
pub(crate) fn is_costly(selection: &Selection, needles: &[NeedleGroup]) -> bool {
    let selectors = selection.any_of.iter().chain(selection.policy.iter().flat_map(|policy| &policy.any_of));
    let mut matchers = selectors.flat_map(|selector| &selector.matchers);
    let needles = needles.iter().flat_map(|group| &group.any_of).map(|needle| needle.text.len());
    let lengths = matchers.clone().map(|matcher| matcher.value.len()).chain(needles);
    lengths.clone().count() > MAX_CHEAP_TERMS
        || lengths.sum::<usize>() > MAX_CHEAP_BYTES
        || matchers.any(needs_automaton)
}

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

#[cfg(test)]
mod tests {
    use larch_proto::Selector;
    use larch_types::Timestamp;

    use super::*;

    #[test]
    fn common_selectors_are_cheap() {
        let many = format!(r#"{{a="b"{}}}"#, r#",a!="c""#.repeat(MAX_CHEAP_TERMS));
        for (selector, want) in
            [(r#"{a="b", c=~".+", d!~"x|y", e=~".*"}"#, false), (r"{a=~`\pL{100}`}", true), (&many, true)]
        {
            let any_of = vec![Selector { matchers: larch_logql::parse_selector(selector).unwrap() }];
            let selection =
                Selection { any_of, policy: None, start: Timestamp::MIN, end: Timestamp::MAX, shard: None };
            assert_eq!(is_costly(&selection, &[]), want, "{selector}");
        }
    }
}
