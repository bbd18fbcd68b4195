//! Charges a request to the account of its connection until it is authenticated.

use std::sync::Arc;

use axum::body::Body;
use http::{Extensions, HeaderMap, Request, Response};
use http_body::Body as HttpBody;
use parking_lot::Mutex;

use super::HEADER_BYTES;
use super::account::Account;
use super::turns::Debt;

/// The task of a request, with the state of all middleware.
const REQUEST_BYTES: usize = 16 << 10;

/// Logs, redirects and refusals copy parts of a head.
const HEAD_COPIES: usize = 2;

/// A larger head stays charged after authentication, because no endpoint bounds it, and a key may be public.
const LARGE_HEAD_BYTES: usize = 64 << 10;

/// Ends the charge when it is dropped.
pub(crate) struct RequestCharge(Progress);

/// Extension of a request. Handlers may keep it beyond the end of the request.
#[derive(Clone)]
struct Progress {
    account: Account,
    bytes: usize,
    has_large_head: bool,
    stage: Arc<Mutex<Stage>>,
}

/// A request moves only forward, and may skip stages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Undecided,
    Answered,
    Authenticated,
    Ended,
}

/// Takes a request out of the budget for anonymous clients, unless its head is large. Its endpoint must bound its memory
/// from here on.
pub fn mark_authenticated(request: &Extensions) {
    if let Some(progress) = request.get::<Progress>() {
        progress.advance(Stage::Authenticated);
    }
}

impl RequestCharge {
    pub(crate) fn new<B>(account: &Account, request: &mut Request<B>) -> Self {
        let uri = request.uri();
        let target = uri.path_and_query().map_or(0, |target| target.as_str().len());
        let host = uri.authority().map_or(0, |host| host.as_str().len());
        let head = request.method().as_str().len() + host + target + header_bytes(request.headers());
        let bytes = REQUEST_BYTES + HEAD_COPIES * head;
        account.change(|balance| {
            balance.request_bytes += bytes;
            balance.undecided += 1;
            // HTTP/2 can repeat a header of 4 KB with one byte, so the received bytes do not tell the work.
            balance.charge(0, REQUEST_BYTES + head);
        });
        let stage = Arc::new(Mutex::new(Stage::Undecided));
        let progress =
            Progress { account: account.clone(), bytes, has_large_head: head > LARGE_HEAD_BYTES, stage };
        request.extensions_mut().insert(progress.clone());
        Self(progress)
    }

    /// Whether the head has made the buffers of its connection grow. They never shrink.
    pub(crate) fn has_large_head(&self) -> bool {
        self.0.has_large_head
    }

    /// Charges the response, unless the request was authenticated. It may wait in the buffers of HTTP/2, TLS or the kernel.
    pub(crate) fn answer(&self, response: &Response<Body>) {
        if self.0.advance(Stage::Answered) {
            let body = usize::try_from(response.body().size_hint().lower()).unwrap_or(0);
            self.0.account.keep(header_bytes(response.headers()) + body);
        }
    }
}

impl Drop for RequestCharge {
    fn drop(&mut self) {
        self.0.advance(Stage::Ended);
    }
}

impl Progress {
    /// Returns false if the request has reached this stage before.
    fn advance(&self, next: Stage) -> bool {
        let mut stage = self.stage.lock();
        if next <= *stage {
            return false;
        }
        let last = std::mem::replace(&mut *stage, next);
        let release = if self.has_large_head { Stage::Ended } else { Stage::Authenticated };
        self.account.change(|balance| {
            if last == Stage::Undecided {
                balance.undecided -= 1;
            }
            if last == Stage::Authenticated {
                balance.authenticated -= 1;
            }
            if last < release && next >= release {
                balance.request_bytes -= self.bytes;
            }
            if next == Stage::Authenticated {
                balance.authenticated += 1;
                balance.was_authenticated = true;
                balance.kept_bytes = 0;
                balance.debt = Debt::default();
            }
        });
        true
    }
}

fn header_bytes(headers: &HeaderMap) -> usize {
    headers.iter().map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len()).sum()
}
