//! Label policies of writers.

use std::collections::HashMap;
use std::sync::Arc;

use larch_api::Denial;
use larch_logql::{LabelMatcher, RegexError, matcher_regex_bytes};
use larch_proto::{AccessPolicy, Selector};
use larch_runtime::Env;
use larch_types::ErrorKind;
use parking_lot::RwLock;

use crate::error::PushError;
use crate::labels::StreamLabels;

/// Memory of the cache: thousands of usual policies. Beyond it, all entries are dropped.
const MAX_BYTES: u64 = 32 << 20;

/// Memory of a matcher in a key and in its value, besides its texts and its regex.
const MATCHER_OVERHEAD: usize = 256;

/// The compiled selectors of a restricted writer.
pub(crate) struct WritePolicy {
    any_of: Vec<Vec<LabelMatcher>>,
    /// Whether matching needs more than comparing texts.
    pub(crate) is_costly: bool,
    bytes: u64,
}

/// Compiled policies. A collector has the same one in each push.
#[derive(Default)]
pub(crate) struct WritePolicies {
    entries: RwLock<CacheEntries>,
}

#[derive(Default)]
struct CacheEntries {
    by_selectors: HashMap<Vec<Selector>, Arc<WritePolicy>>,
    /// Includes entries that were replaced.
    bytes: u64,
}

impl WritePolicy {
    fn new(selectors: &[Selector]) -> Result<Self, RegexError> {
        let compile = |selector: &Selector| selector.matchers.iter().map(LabelMatcher::new).collect();
        let any_of = selectors.iter().map(compile).collect::<Result<_, RegexError>>()?;
        let matchers = selectors.iter().flat_map(|selector| &selector.matchers);
        let regex_bytes = matcher_regex_bytes(matchers.clone());
        let texts = matchers.map(|matcher| MATCHER_OVERHEAD + 2 * (matcher.name.len() + matcher.value.len()));
        Ok(Self { any_of, is_costly: regex_bytes > 0, bytes: regex_bytes + texts.sum::<usize>() as u64 })
    }

    /// Checks labels as they would be stored: after label rules, and with `service_name`.
    pub(crate) fn allows(&self, stream: &StreamLabels) -> bool {
        let matches = |matcher: &LabelMatcher| {
            matcher.matches(stream.labels.get(matcher.name()).unwrap_or_default().as_bytes())
        };
        !stream.is_internal() && self.any_of.iter().any(|all| all.iter().all(matches))
    }
}

impl WritePolicies {
    /// `None` if the writer may push all streams.
    pub(crate) async fn get(
        &self,
        env: &Env,
        policy: &AccessPolicy,
    ) -> Result<Option<Arc<WritePolicy>>, PushError> {
        let Some(selectors) = policy.selectors() else { return Ok(None) };
        let known = self.entries.read().by_selectors.get(selectors).cloned();
        if known.is_some() {
            return Ok(known);
        }
        let copy = selectors.to_vec();
        // Compiling regexes may take half a second.
        let compiled = env.compute(move || WritePolicy::new(&copy)).await.map_err(|_| PushError::Busy)?;
        let broken =
            |error| Denial::new(ErrorKind::Internal, format!("a selector of the grant is invalid: {error}"));
        let compiled = Arc::new(compiled.map_err(broken)?);
        let mut entries = self.entries.write();
        if entries.bytes + compiled.bytes > MAX_BYTES {
            *entries = CacheEntries::default();
        }
        entries.bytes += compiled.bytes;
        entries.by_selectors.insert(selectors.to_vec(), Arc::clone(&compiled));
        Ok(Some(compiled))
    }
}
